"""Find a glacier and its neighbours by a name, an identifier, a position or an outline."""

import re
import warnings
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import TypeAlias, TypeVar

import geopandas as gpd

from gdiv.base.files import redacted, short_message
from gdiv.base.home import expanding_home
from gdiv.catalog import Inventory, Services, load_catalog
from gdiv.scenes.files.locations import VECTOR_SUFFIXES
from gdiv.scenes.inventory.by_parts import ParquetReader, advise_on_pyarrow
from gdiv.scenes.inventory.by_regions import RegionReader
from gdiv.scenes.inventory.gazetteer import name_countries
from gdiv.scenes.inventory.namesakes import select_named
from gdiv.scenes.inventory.tables import (
    NEAR,
    InventoryError,
    Reader,
    box_around,
    measure_area,
    nearest_outline,
    parse_identifier,
)
from gdiv.scenes.masks import SURROUNDINGS
from gdiv.scenes.outlines import Shapes, read_inventory

Result = TypeVar("Result")
#: A name, an identifier, a longitude and a latitude, or an outline.
Place: TypeAlias = Shapes | tuple[float, float]
POSITION = re.compile(r"([-+]?\d+(?:\.\d*)?)[,\s]+([-+]?\d+(?:\.\d*)?)")
#: An identifier of GLIMS names a point on its glacier, in thousandths of a degree.
GLIMS = re.compile(r"G(\d{6})E(\d{5})([NS])", re.I)
DEGREES = r"(\d+(?:\.\d*)?)[°\s]*([NSEWnsew])"
HEMISPHERES = re.compile(rf"{DEGREES}[,\s]*{DEGREES}")
#: Distance within which a glacier is suggested for a position beside the ice, m; about a valley.
SUGGESTED = 20_000
#: Part of an outline along other ice from which it is a sector; valley glaciers touch only at cols.
DIVIDED = 0.2
#: Gap up to which outlines touch, degrees; about a metre.
TOUCHING = 1e-5
#: Evidence of surges, by its code in the inventory.
SURGES = {2: "probable", 3: "observed"}


@dataclass(frozen=True, eq=False, repr=False)
class FoundGlacier:
    """A glacier with its `outline` and those of its `neighbours`, in degrees."""

    name: str
    outline: gpd.GeoDataFrame
    neighbours: gpd.GeoDataFrame
    identifier: str = ""
    country: str = ""
    credit: str = "given by the user"

    @property
    def centre(self) -> tuple[float, float]:
        """Longitude and latitude of a point on the ice."""
        point = self.outline.union_all().representative_point()
        return point.x, point.y

    @property
    def label(self) -> str:
        """Name, with the identifier if that differs."""
        is_named = self.identifier not in ("", self.name)
        return f"{self.name} ({self.identifier})" if is_named else self.name

    def __repr__(self) -> str:
        position = "at {:.3f},{:.3f}".format(*self.centre)
        parts = (self.label, self.country, f"{measure_area(self.outline):.2f} km²", position)
        return ", ".join(filter(None, parts))


@expanding_home
def find_glacier(glacier: Place) -> FoundGlacier:
    """Find the outline of a glacier and of its neighbours in the Randolph Glacier Inventory.

    The addresses are those of ``services.inventory`` in the catalog. Whatever is read is cached.

    Parameters
    ----------
    glacier : str, tuple of float, path or geopandas.GeoDataFrame
        A name, perhaps as "NAME, COUNTRY"; an identifier of RGI 6, RGI 7 or GLIMS; a longitude and
        a latitude on the ice, in degrees; or your own polygons, which all count as the glacier.

    Returns
    -------
    FoundGlacier
        ``name``, ``identifier``, ``country``, and the GeoDataFrames ``outline`` and ``neighbours``.

    Raises
    ------
    InventoryError
        If no glacier fits, or several do; the message lists the candidates.

    Examples
    --------
    >>> gdiv.find_glacier("Hintereisferner").outline.plot()  # doctest: +SKIP
    """
    services = load_catalog().services
    if isinstance(glacier, tuple | list):
        glacier = ",".join(f"{degrees:f}" for degrees in glacier)
    if is_outline(glacier):
        return read_own_glacier(glacier, services, datetime.now())
    text = _as_position(str(glacier).strip())
    _check_request(text)
    inventory = services.inventory or Inventory.model_construct()
    return _from_any_copy(lambda reader: _look_up(text, reader, inventory), services)


def is_outline(glacier: object) -> bool:
    """Check whether a glacier is given by shapes or their file, and not by a name or a position."""
    if isinstance(glacier, str | int):  # papermill converts digits
        return str(glacier).lower().endswith((*VECTOR_SUFFIXES, ".gdb"))
    return not isinstance(glacier, tuple | list)


def read_own_glacier(shapes: Shapes, services: Services, when: datetime) -> FoundGlacier:
    """Read the user's outline nearest to a date; all ice of the inventory is its neighbour."""
    outline = read_inventory(shapes, when).to_crs(4326)[["geometry"]]
    if outline.empty:
        raise InventoryError("the outline has no polygon; give one, or the name of the glacier")
    name = Path(shapes).stem if isinstance(shapes, str | Path) else "glacier"
    glacier = FoundGlacier(name, outline, outline[:0])
    box = box_around(outline.geometry, SURROUNDINGS)
    try:
        return replace(glacier, neighbours=_from_any_copy(lambda each: each.within(box), services))
    except (InventoryError, ModuleNotFoundError):
        warnings.warn(
            "no inventory was read, so neighbouring ice counts as stable ground; exclude it with "
            "--unstable FILE",
            stacklevel=2,
        )
        return glacier


def _as_position(text: str) -> str:
    """Write a GLIMS identifier, or degrees with hemispheres, as LON,LAT; other texts stay."""
    if match := GLIMS.fullmatch(text):
        east, north = int(match[1]) / 1000, int(match[2]) / 1000
        return f"{(east + 180) % 360 - 180:.3f},{-north if match[3] in 'Ss' else north:.3f}"
    if HEMISPHERES.fullmatch(text):
        parts = {side.upper(): number for number, side in re.findall(DEGREES, text)}
        signed = [f"{'-' * (side in 'WS')}{parts[side]}" for side in "EWNS" if side in parts]
        return ",".join(signed) if len(parts.keys() & "EW") == 1 else text
    return text


def _check_request(text: str) -> None:
    if match := POSITION.fullmatch(text):
        if abs(float(match[1])) > 180 or abs(float(match[2])) > 90:
            raise InventoryError(f"{text} is no position; give LON,LAT in degrees: 10.76,46.80")
    elif re.match(r"rgi\s?\d", text, re.IGNORECASE) and not parse_identifier(text):
        raise InventoryError(
            f"{text} is no identifier of a glacier in RGI 6 or 7; they have the form "
            f"RGI60-11.01238 or RGI2000-v7.0-G-11-01706"
        )
    elif not any(map(str.isalpha, text.partition(",")[0])):
        raise InventoryError(
            f"{text!r} is no glacier; give a name, an RGI identifier, LON,LAT or a file of outlines"
        )


def _from_any_copy(read: Callable[[Reader], Result], services: Services) -> Result:
    """Read from the first copy of the inventory that works."""
    readers: dict[str, Reader] = {}
    if inventory := services.inventory:
        readers |= {each: ParquetReader(each, inventory.names) for each in inventory.glaciers}
        if inventory.regions and services.outlines:
            readers["the regions of RGI 6"] = RegionReader(inventory, services.outlines)
    faults: list[str] = []
    for address, reader in readers.items():
        if faults:
            warnings.warn(f"cannot read {faults[-1]}; trying {redacted(address)}", stacklevel=3)
        try:
            return read(reader)
        except (OSError, ValueError, RuntimeError) as error:
            faults.append(f"{redacted(address)} ({short_message(error)})")
            if isinstance(reader, ParquetReader):
                faults[-1] += advise_on_pyarrow()
    raise InventoryError(
        f"the inventory cannot be read: {'; '.join(faults) or 'it is switched off'}. Check the "
        f"network and services.inventory in the catalog, or give a file with the outline"
    )


def _look_up(text: str, reader: Reader, inventory: Inventory) -> FoundGlacier:
    if match := POSITION.fullmatch(text):
        outline = _select_at(reader, float(match[1]), float(match[2]))
    elif identifier := parse_identifier(text):
        outline = reader.select(identifier)
    else:
        outline = select_named(text, reader, inventory)
    if outline.empty:
        raise InventoryError(f"the inventory has no outline of {text}; check it, or give LON,LAT")
    row = outline.iloc[0]
    if row.surge_type in SURGES:
        warnings.warn(
            f"surges of this glacier are {SURGES[row.surge_type]}, but a stack assumes a steady "
            f"pattern of flow; choose --years without a surge",
            stacklevel=2,
        )
    around = reader.within(box_around(outline.geometry, SURROUNDINGS))
    _warn_of_sector(outline, around[around.rgi_id != row.rgi_id])
    year = str(row.src_date)[:4]
    columns = ["rgi_id", "name", "geometry"]
    return FoundGlacier(
        name=_name_of(outline),
        outline=outline[columns],
        neighbours=around.loc[around.rgi_id != row.rgi_id, columns],
        identifier=row.rgi_id,
        country=name_countries(outline.representative_point(), inventory.countries)[0],
        credit=f"mapped in {year}, {reader.credit}" if year.isdigit() else reader.credit,
    )


def _warn_of_sector(outline: gpd.GeoDataFrame, others: gpd.GeoDataFrame) -> None:
    """Warn if much of the edge is an ice divide; the inventory cuts ice caps into their basins."""
    edge = outline.make_valid().union_all().buffer(0).boundary
    shared = others.make_valid().map(lambda ice: ice.buffer(TOUCHING).intersection(edge).length)
    if sum(shared) > DIVIDED * edge.length:
        warnings.warn(
            f"this outline of {measure_area(outline):.1f} km² is one basin of a larger body of "
            f"ice; "
            "for a whole ice cap, give a file with all its outlines, or use gdiv region",
            stacklevel=3,
        )


def _name_of(outline: gpd.GeoDataFrame) -> str:
    return " ".join("".join(outline["name"].dropna()).split()) or outline.rgi_id.iloc[0]


def _select_at(reader: Reader, longitude: float, latitude: float) -> gpd.GeoDataFrame:
    outline = nearest_outline(reader, longitude, latitude, SUGGESTED)
    hint = "the inventory lacks the ice sheets, which need a file with an outline"
    if len(outline):
        metres = outline.metres.iloc[0]
        hint = f"the nearest is {outline.rgi_id.iloc[0]}, {metres:.0f} m away"
        if 0 < metres <= NEAR:
            warnings.warn(f"the position is on no glacier; {hint}", stacklevel=2)
        if metres <= NEAR:
            return outline
    elif abs(longitude) <= 90 and len(nearest_outline(reader, latitude, longitude)):
        hint = f"the longitude comes first: {latitude:g},{longitude:g}"
    raise InventoryError(f"no glacier at longitude {longitude:g}, latitude {latitude:g}; {hint}")
