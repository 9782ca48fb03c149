"""Write the catalog of a region: an entry for each chosen glacier of a file of outlines."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import geopandas as gpd
import pandas as pd
import yaml

from gdiv.archives.choose import find_climate
from gdiv.base.errors import StudyError, listed
from gdiv.base.escaping import key_of
from gdiv.base.files import hash_file, read_text
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.safe_writing import remove_parts, replacing, write_shapes
from gdiv.catalog import Season
from gdiv.geo.grid import box_polygon, choose_projection
from gdiv.geo.masks import SURROUNDINGS
from gdiv.geo.outlines import RGI_COLUMNS, middle_of_years, read_inventory
from gdiv.inventory.namesakes import match_names, suggest_names
from gdiv.jobs.by_name import parse_season
from gdiv.jobs.catalog_entry import describe_area, make_entry
from gdiv.jobs.output_folder import Replaced
from gdiv.maps.areas import SQUARE_METRES_PER_KM2
from gdiv.region.folders import ATLAS

#: Default minimum area of a glacier, km².
MIN_AREA = 1.0
#: Columns with the name of a glacier, in lower case.
NAME_COLUMNS = ("name", "glac_name", "display_name", "glacier", "glacier_name")
#: Highest expected speed, m/yr, which sets the colours of maps.
MAX_SPEED = 200
#: Equal-area projection used to measure outlines.
EQUAL_AREA = 6933


class Selection(NamedTuple):
    """The glaciers and the seasons of a region."""

    years: Sequence[int] = ()  # the first and the last season
    season: Sequence[str] | None = None  # its first and last day; by default that of the place
    min_area: float = MIN_AREA
    only: str = ""  # glaciers of any area, as for `select_glaciers`

    def describe(self) -> str:
        """State the selection for the first line of its catalog."""
        parts = [f"{self.years[0]} to {self.years[-1]}", f"at least {self.min_area:g} km²"]
        if self.season:
            parts.append(" to ".join(self.season))
        if self.only:
            parts.append(f"only {' '.join(self.only.split())}")
        return ", ".join(parts)


def write_region_catalog(outlines: Path, catalog: Path, selection: Selection) -> None:
    """Write a catalog of the glaciers in a file of outlines; keep one of the same selection."""
    if len(set(selection.years)) < 2:
        raise StudyError("give a first and a later season, such as --years 2020 2021")
    made_of = f"{outlines.name} ({hash_file(outlines)[:8]}), {selection.describe()}"
    header = f"# Glaciers of {made_of}. Written by gdiv; edit the entries as you like.\n"
    if not catalog.exists():
        entries = describe_glaciers(outlines, catalog.parent / "outlines", selection)
        described = {FORMAT_KEY: FORMAT, "glaciers": entries}
        content = yaml.safe_dump(described, sort_keys=False, allow_unicode=True)
        with replacing(catalog) as partial:
            partial.write_text(header + content, encoding="utf-8")
    elif not read_text(catalog).startswith(header):
        raise StudyError(
            f"{catalog} was made with other options ({read_text(catalog).splitlines()[0]}); use "
            f"another folder, or move the catalog away"
        )
    print(f"catalog: {catalog}")


def describe_glaciers(
    outlines: Path, folder: Path, selection: Selection
) -> dict[str, dict[str, Any]]:
    """Make catalog entries by key for a selection of glaciers, largest first.

    `outlines` is a file such as a region of the Randolph Glacier Inventory; those of each glacier
    and its neighbours are written to `folder`.
    """
    years, days, min_area, only = selection
    season = parse_season(days) if days else None
    ice = read_inventory(outlines, middle_of_years(years)).to_crs(4326)
    ice = ice.assign(km2=ice.to_crs(EQUAL_AREA).area / SQUARE_METRES_PER_KM2).reset_index(drop=True)
    ice["label"] = _read_names(ice)
    ice["identifier"] = _identifiers(ice)
    is_chosen = select_glaciers(only, ice[["label", "identifier"]]) if only else ice.km2 >= min_area
    chosen = ice[is_chosen].sort_values("km2", ascending=False)
    if chosen.empty:
        raise StudyError(
            f"{outlines} has no glacier of at least {min_area:g} km²; lower --min-area"
        )
    rule = f"named {only}" if only else f"of at least {min_area:g} km²"
    print(f"glaciers {rule}: {len(chosen)} of {len(ice)}")
    folder.mkdir(parents=True, exist_ok=True)
    replaced = Replaced(folder.parent)
    entries: dict[str, dict[str, Any]] = {}
    for row in chosen.itertuples():
        key = key_of(str(row.identifier))
        if key in entries or key in (folder.name, ATLAS):  # names may differ by case or signs alone
            key += f"-{row.Index + 1}"
        entry = _describe_row(row, years, season)
        around = ice[ice.intersects(box_polygon(entry["bbox"]))]
        file = folder / f"{key}.gpkg"
        columns = {"RGIId": around.identifier, "geometry": around.geometry}
        replaced.set_aside([f"{folder.name}/{file.name}"])  # the user may have edited it
        write_shapes(gpd.GeoDataFrame(columns, crs=4326), file, driver="GPKG")
        entries[key] = entry | {"outline": str(file.resolve())}
    remove_parts(folder, [f"{key}.gpkg" for key in entries])
    return entries


def _read_names(ice: gpd.GeoDataFrame) -> "pd.Series[str]":
    """Name of each glacier from the first column that has one; empty without."""
    names = pd.Series("", ice.index)
    for column in ice.columns[ice.columns.str.lower().isin(NAME_COLUMNS)]:
        texts = ice[column].map(lambda name: "" if pd.isna(name) else " ".join(str(name).split()))
        names = names.where(names != "", texts)
    return names


def _identifiers(ice: gpd.GeoDataFrame) -> list[str]:
    """Identifiers of the inventory, else names, else numbers; repeated ones are counted."""
    values = ice.label.where(ice.label != "", [f"glacier-{n + 1}" for n in range(len(ice))])
    for name in ice.columns:
        if name.lower() in RGI_COLUMNS and ice[name].notna().all():
            values = ice[name].astype(str)
            break
    repeated = values.groupby(values).cumcount()
    return [f"{v}-{n + 1}" if n else v for v, n in zip(values, repeated, strict=True)]


def select_glaciers(only: str, names: pd.DataFrame) -> "pd.Series[bool]":
    """Mark the rows that have one of some names, separated by commas, in any of their columns."""
    spellings = names.stack()
    chosen = pd.Series(False, names.index)
    for name in map(str.strip, only.strip(", ").split(",")):
        matches = match_names(name, spellings) & (spellings != "")
        if not matches.any():
            similar = suggest_names(name, spellings) or spellings[spellings != ""]
            raise StudyError(
                f"--only: no glacier is named {name!r}; the file has {listed(similar)}"
            )
        chosen |= matches.groupby(level=0).any()
    return chosen


def _describe_row(row: Any, years: Sequence[int], season: Season | None) -> dict[str, Any]:
    """Make the entry of one outline, by default with the season of its climate."""
    point = row.geometry.representative_point()
    climate = find_climate(point.x, point.y)
    area = describe_area(
        row.label or row.identifier,
        gpd.GeoSeries([row.geometry], crs=4326),
        SURROUNDINGS,
        season or Season(start=climate.start, end=climate.end),
        choose_projection(point.x, point.y),
    )
    seasons = range(years[0], years[-1] + 1)
    return make_entry(area, seasons, MAX_SPEED) | {"rgi": str(row.identifier)}
