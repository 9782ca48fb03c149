"""Read glacier outlines and other polygons, in the same way for a pair, a study and a region.

Files may include older outlines, rock or lakes; the ice of one survey is selected. Downloads come
from the first address that has them, and are kept in the user's cache.
"""

import io
import json
import re
import sys
import tempfile
import warnings
import zipfile
from collections.abc import Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path, PurePosixPath
from typing import Any, TypeAlias
from urllib.parse import urlsplit

import geopandas as gpd
import numpy as np
import pandas as pd
import requests
import shapely
from odc.geo.geobox import GeoBox
from tqdm import tqdm

from gdiv.base.errors import LIMITS, FixableError, LimitError, check_limit, counted, listed
from gdiv.base.files import hash_file, hash_parts, read_text, redacted, retry, short_message
from gdiv.base.home import expanding_home
from gdiv.catalog import Glacier, Services, built_in_catalog, load_catalog
from gdiv.scenes.dates import DateError, parse_date
from gdiv.scenes.files.locations import VECTOR_SUFFIXES, cache_folder
from gdiv.scenes.grid import box_polygon, grid_crs

#: A file, or shapes with a CRS.
Shapes: TypeAlias = str | Path | gpd.GeoDataFrame | gpd.GeoSeries
#: Distance from the images beyond which shapes are not needed, m; far above any margin of the ice.
REACH = 10_000
#: Shapes with more vertices are simplified by this fraction of a pixel, since the time to find the
#: ground around a traced outline grows faster than the number of its vertices.
DENSE = 50_000
TOLERANCE = 0.02
#: Types of shapes that may contain an area.
POLYGONS = ("Polygon", "MultiPolygon", "GeometryCollection")
#: Columns of the identifier in the Randolph Glacier Inventory, versions 5 to 7, in lower case.
RGI_COLUMNS = ("rgiid", "rgi_id")
#: Column with the layer of each shape, in files with several.
LAYER = "gdiv_layer"
#: Words in the names of layers.
ICE = re.compile(r"glaci|gletsch|ghiacc|(?<![a-z])(ice|eis)")
ROCK = re.compile(r"(?<![a-z])(?<!without.)(?<!no.)((bed)?rock|nunata|outcrop|fels|roche)")
STABLE = re.compile(r"(?<![a-z])(stable|static|off.?(ice|glacier)|ice.?free|(non|no).?(ice|glac))")
OTHER = re.compile(r"(?<![a-z])(lake|water|moraine|forefield|aoi|b?box|study|catchm)")
#: Class or name of a polygon of rock, which GLIMS calls intrnl_rock, and of other ground.
ROCK_CLASS = r"(intrnl_|internal.|bed)?(rock|nunatak|outcrop)s?[\W\d_]*"
OTHER_CLASS = r"(lake|water|moraine|stable(.ground)?)s?[\W\d_]*"
#: Columns with the date of a survey: of GLIMS and the RGI, then others, except dates of editing.
DATE_COLUMNS = (
    r"src_date|bgndate",
    r"(?!.*(creat|edit|modif|update|release|publ|subm)).*(date|datum|year|jahr|ann[eéo]|epoch).*",
    r"yr|survey|time|timestamp|begin",
    rf"{LAYER}|name",
)
#: Columns that identify a glacier in GLIMS, the RGI and the Swiss inventory.
ID_COLUMNS = r"glac_id|glims_?id|rgi_?id|sgi.?id"
#: Two outlines are of one glacier if they share this fraction of the smaller. Neighbours in an
#: inventory share only slivers.
MIN_OVERLAP = 0.5
#: Seconds without a response after which a download is abandoned.
TIMEOUT = 30
#: Bytes that are written at a time.
PIECE = 2**16


class VectorError(FixableError, ValueError):
    """A vector file cannot be used; the message names it and the fix."""


@expanding_home
def read_outline(path: str | Path | list[str], glacier: Glacier, grid: GeoBox) -> gpd.GeoDataFrame:
    """Read the outlines within a grid.

    Parameters
    ----------
    path : str, Path or list of str
        Vector file or URL, or several that are tried in turn; zip archives are supported. Downloads
        are cached.
    glacier : gdiv.catalog.Glacier
        Glacier with the box and the identifier in the Randolph Glacier Inventory. If the file
        contains that identifier, only the glacier's own polygon is kept, otherwise all ice.
    grid : odc.geo.geobox.GeoBox
        Grid of the study.

    Returns
    -------
    geopandas.GeoDataFrame
        Polygons in the projection of the grid.

    Raises
    ------
    ValueError
        If the file cannot be read, or no outline overlaps the grid.
    """
    own, _ = _read_ice(path, glacier, grid)
    if own.empty:
        raise VectorError(
            f"outline {path} has nothing within the study's box {list(glacier.bbox)}; "
            f"check its CRS and position"
        )
    return own[["geometry"]]


def read_other_ice(
    path: str | Path | list[str], glacier: Glacier, grid: GeoBox
) -> gpd.GeoDataFrame:
    """Read the outlines that `read_outline` leaves out, which are not stable ground either."""
    _, other = _read_ice(path, glacier, grid)
    return other[["geometry"]]


def _read_ice(
    path: str | Path | list[str], glacier: Glacier, grid: GeoBox
) -> tuple[gpd.GeoDataFrame, gpd.GeoDataFrame]:
    """Outlines of the glacier and of others within a grid."""
    # The box is in degrees; geopandas converts it to the projection of the file.
    box = gpd.GeoSeries([box_polygon(glacier.bbox)], crs=4326)
    try:
        location = fetch_outlines(outline_addresses(path, load_catalog().services))
    except Exception as error:
        raise VectorError(
            f"outline {redacted(str(path))} could not be read ({redacted(str(error))}); "
            f"put an outline.geojson beside the scenes' items.json"
        ) from error
    when = middle_of_years(glacier.years.validation)
    ice = read_polygons(location, "outline", grid, when=when, bbox=box)
    ice = ice[ice.intersects(shapely.box(*grid.boundingbox))]
    for name in ice.columns:
        if glacier.rgi and name.lower() in RGI_COLUMNS and glacier.rgi in set(ice[name]):
            own = ice[name] == glacier.rgi
            return ice[own], ice[~own]
    return ice, ice[:0]


def middle_of_years(years: Sequence[int]) -> datetime:
    """Find the time halfway between season years, for which the outline of a study is selected."""
    first, last = datetime(min(years), 7, 1), datetime(max(years), 7, 1)
    return first + (last - first) / 2


def read_area(
    source: Shapes, kind: str, grid: GeoBox, when: datetime | None = None
) -> gpd.GeoDataFrame:
    """Read polygons as `read_polygons` does; at least one must lie within the grid."""
    polygons = read_polygons(source, kind, grid, when=when)
    if not polygons.intersects(shapely.box(*grid.boundingbox)).any():
        raise VectorError(
            f"{_name(source, kind)} has no polygon within the images; check its shapes, CRS and "
            f"position"
        )
    return polygons


def read_polygons(
    path: Shapes, kind: str, grid: GeoBox, *, when: datetime | None = None, **options: Any
) -> gpd.GeoDataFrame:
    """Read and repair the polygons in and near a grid, in its projection; there may be none.

    `kind` names the content in messages. Of an "outline", the survey nearest to `when`, or the
    latest, is read, without its rock. `options` are passed to `geopandas.read_file`.
    """
    shapes = read_shapes(path, kind, **options).to_crs(grid_crs(grid).to_wkt())
    left, bottom, right, top = grid.boundingbox
    window = left - REACH, bottom - REACH, right + REACH, top + REACH
    # Far from its zone, a projection gives infinite coordinates.
    shapes = shapes[shapes.bounds.abs().max(axis=1) < float("inf")]
    shapes = shapes[shapes.envelope.intersects(shapely.box(*window))]
    if shapes.count_coordinates().sum() > LIMITS["vertices"][0]:  # such as an ice sheet
        shapes = shapes.set_geometry(shapes.clip_by_rect(*window))
    name = _name(path, kind)
    counts = shapes.count_coordinates()
    _check_vertices(counts.sum(), name)
    outlines = shapes.geometry.copy()
    dense = counts > DENSE
    outlines[dense] = outlines[dense].simplify(TOLERANCE * abs(grid.resolution.x), False)
    polygons = _select(shapes.set_geometry(outlines), kind, when, name)
    return polygons.explode(index_parts=False)


def read_inventory(path: Shapes, when: datetime) -> gpd.GeoDataFrame:
    """Read one row per glacier in the CRS of the file, as `read_polygons` reads an outline."""
    shapes = read_shapes(path, "outline")
    name = _name(path, "outline")
    _check_vertices(max(shapes.count_coordinates(), default=0), name)
    return _select(shapes, "outline", when, name)


def _select(
    shapes: gpd.GeoDataFrame, kind: str, when: datetime | None, name: str
) -> gpd.GeoDataFrame:
    """Valid polygons; of an outline, the ice of one survey."""
    polygons = _valid_polygons(shapes)
    return _valid_polygons(select_ice(polygons, when, name)) if kind == "outline" else polygons


def _valid_polygons(shapes: gpd.GeoDataFrame) -> gpd.GeoDataFrame:
    """Repaired shapes with an area, without the lines and points that a repair may leave."""
    valid = shapes.make_valid()
    mixed = valid.geom_type == "GeometryCollection"
    valid[mixed] = valid[mixed].buffer(0)
    return shapes.set_geometry(valid)[valid.geom_type.isin(POLYGONS) & ~valid.is_empty]


def _check_vertices(count: int, name: str) -> None:
    try:
        check_limit("vertices", count, name)
    except LimitError as error:
        raise VectorError(str(error)) from None


def _name(source: object, kind: str) -> str:
    return f"{kind} {redacted(str(source))}" if isinstance(source, str | Path) else kind


def read_shapes(
    source: Shapes, kind: str, types: Sequence[str] = POLYGONS, **options: Any
) -> gpd.GeoDataFrame:
    """Read the layers of some `kind` of content, and check that they have a CRS and the `types`."""
    name = _name(source, kind)
    if isinstance(source, shapely.Geometry):
        raise VectorError(f"{name} is a shape without a CRS; pass a GeoDataFrame or a file")
    if not isinstance(source, str | Path | gpd.GeoDataFrame | gpd.GeoSeries):
        raise VectorError(
            f"{name} is a {type(source).__name__}; pass a GeoDataFrame or a vector file. A raster "
            f"mask goes into masks= of velocity_from_pair or velocity_from_stack"
        )
    without_crs = VectorError(
        f"{name} has no CRS; add its .prj file, or assign the one it was drawn in with geopandas, "
        f"such as set_crs(4326) for degrees"
    )
    if isinstance(source, gpd.GeoSeries):
        source = gpd.GeoDataFrame(geometry=source)
    try:
        is_read = isinstance(source, gpd.GeoDataFrame)
        shapes: gpd.GeoDataFrame = (
            source if is_read else read_vector(source, types=types, **options)
        )
    except VectorError as error:
        raise VectorError(f"{kind} {error}") from None
    except Exception as error:  # each driver raises its own errors
        if re.search("Must pass either crs|naive geometries", str(error)):
            raise without_crs from None
        raise VectorError(
            f"{name} could not be read: {redacted(str(error))}; check its path and its format"
        ) from None
    if shapes.crs is None:
        raise without_crs
    found = set(shapes.geom_type[~shapes.is_empty].dropna())
    if found and not found & set(types):
        wanted = types[0].lower()
        raise VectorError(
            f"{name} has {', '.join(sorted(found))} but no {wanted}s; convert them to {wanted}s"
        )
    return select_layers(shapes.reset_index(drop=True), kind, name)


def read_vector(
    path: str | Path, *, types: Sequence[str] = POLYGONS, **options: Any
) -> gpd.GeoDataFrame:
    """Read a vector file or URL; a local GeoJSON may have any encoding that `read_text` reads.

    Layers, or files of a zip archive, with shapes of `types` are joined and named in `LAYER`.
    """
    file = Path(path)
    if file.exists() and not (file.is_file() or file.is_dir()):
        raise VectorError(f"{path} is not a regular file")  # reading a pipe would block forever
    if file.suffix.lower() in (".json", ".geojson") and file.is_file():
        text = read_text(path)
        # GDAL needs a kilobyte for each vertex of a feature, so they are counted first.
        _check_vertices(text.count("[") // max(text.count('"Feature"'), 1), str(path))
        try:
            return gpd.read_file(io.BytesIO(text.encode("utf-8")), **options)
        except Exception:  # its message names a file in memory, and no line
            raise VectorError(
                f"{path} is not a valid GeoJSON ({_fault_in_json(text)}); export it again"
            ) from None
    is_zip = file.suffix.lower() == ".zip" and file.is_file()
    layers = [
        (name, gpd.read_file(location, layer=name, **options))
        for location in (_within_zip(file) if is_zip else [str(path)])
        # Tables, such as the styles of QGIS, have no type.
        for name in gpd.list_layers(location).dropna(subset="geometry_type").name
    ]
    if not layers:
        raise VectorError(f"{path} contains no shapes")
    chosen = [(name, layer) for name, layer in layers if layer.geom_type.isin(types).any()]
    if len(chosen) < 2:
        return (chosen or layers)[0][1]
    crs = chosen[0][1].crs
    # Without its empty columns, a layer does not affect their type.
    named = [layer.dropna(axis=1, how="all").assign(**{LAYER: name}) for name, layer in chosen]
    return pd.concat([layer.to_crs(crs) for layer in named], ignore_index=True)


def _fault_in_json(text: str) -> str:
    """Reason why a text is not GeoJSON, with the line number if it is not JSON either."""
    try:
        json.loads(text)
    except ValueError as error:
        return str(error)
    return "GDAL finds no features in it"


def _within_zip(path: Path) -> list[str]:
    """Paths of the vector files of one format in a zip archive, including their folders."""
    with zipfile.ZipFile(path) as archive:
        names = [name for name in sorted(archive.namelist()) if not name.startswith("__MACOSX")]
    for suffix in VECTOR_SUFFIXES:
        if found := [name for name in names if name.lower().endswith(suffix)]:
            return [f"/vsizip/{{{path.resolve()}}}/{name}" for name in found]
    raise VectorError(f"{path} contains no vector file ({', '.join(VECTOR_SUFFIXES)})")


def select_layers(shapes: gpd.GeoDataFrame, kind: str, name: str) -> gpd.GeoDataFrame:
    """Select layers by their names, and state the choice in a warning.

    An "outline" omits lakes, moraines and stable ground; "stable ground" prefers layers so named.
    """
    layers = list(shapes[LAYER].unique()) if LAYER in shapes else []
    if len(layers) < 2:
        return shapes
    wanted = {"outline": ("ice", ""), "stable ground": ("stable", "rock")}.get(kind, ())
    used = layers
    if any(_content(layer) in wanted for layer in layers):
        used = [layer for layer in layers if _content(layer) in (*wanted, "rock")]
    unused = [layer for layer in layers if layer not in used]
    rest = f"; left out by their names: {listed(unused)}" if unused else ""
    warnings.warn(f"{name}: layers read as {kind}: {listed(used)}{rest}", stacklevel=2)
    return shapes[shapes[LAYER].isin(used)]


def select_ice(shapes: gpd.GeoDataFrame, when: datetime | None, name: str) -> gpd.GeoDataFrame:
    """Select each glacier's survey nearest to `when`, or its latest, and subtract its rock."""
    shapes = shapes.reset_index(drop=True)
    is_rock = pd.Series(False, shapes.index)
    is_other = is_rock.copy()
    for column in _columns(shapes, r"line_type|type|class|category|kind|name"):
        is_rock |= column.astype(str).str.fullmatch(ROCK_CLASS, case=False)
        is_other |= column.astype(str).str.fullmatch(OTHER_CLASS, case=False)
    for column in _columns(shapes, LAYER):
        is_rock |= column.map(_content) == "rock"
    for column in _columns(shapes, "line_type"):  # GLIMS also has lakes, debris and basins
        if (column == "glac_bound").any():
            is_other |= (column != "glac_bound") & column.notna() & ~is_rock
    is_ice = ~is_rock & ~is_other
    if not is_ice.any():
        return shapes
    if is_other.any():
        count = counted(is_other.sum(), "polygon")
        warnings.warn(f"{name}: left out as lakes or other ground: {count}", stacklevel=2)
    dates = _survey_dates(shapes)
    ice = _nearest_surveys(shapes[is_ice], dates[is_ice], when, name)
    rock = shapes.geometry[is_rock]
    if rock.empty:
        return ice
    # Rock of another survey may be covered by ice in this one.
    is_general = ~dates[is_rock].isin(dates[is_ice].dropna())
    outlines = ice.geometry.copy()
    for label, outline in ice.geometry.items():
        near = rock.index[rock.sindex.query(outline, "intersects")]
        near = near[is_general[near] | (dates[near] == dates[label])]
        if len(near):
            outlines[label] = outline.difference(rock[near].union_all())
    warnings.warn(f"{name}: rock is subtracted from the ice", stacklevel=2)
    return ice.set_geometry(outlines)[~outlines.is_empty]


def _content(layer: str) -> str:
    """Content of a layer by its name; empty if the name gives no hint."""
    words = {"stable": STABLE, "ice": ICE, "rock": ROCK, "other": OTHER}
    # "glacier_rock" and "glacier lakes" are not ice, but "rock glacier" is.
    found = [(m.end(), key) for key, word in words.items() for m in word.finditer(layer.lower())]
    return "stable" if STABLE.search(layer.lower()) else max(found, default=(0, ""))[1]


def _columns(shapes: pd.DataFrame, pattern: str) -> list[pd.Series]:
    return [values for name, values in shapes.items() if re.fullmatch(pattern, str(name).lower())]


def _survey_dates(shapes: pd.DataFrame) -> pd.Series:
    """Date of each shape from the first column that has one; NaT without."""
    dates = pd.Series(pd.NaT, shapes.index, "datetime64[s]")
    for pattern in DATE_COLUMNS:
        for column in _columns(shapes, pattern):
            texts = column[dates.isna()].astype(str)
            parsed = texts.map({text: _survey_date(text) for text in texts.unique()})
            dates = dates.fillna(parsed.astype(dates.dtype))
    return dates


def _survey_date(text: str) -> datetime | None:
    """Day in a text, or the middle of the year in it, as in "outline_1850" or 20039999."""
    with suppress(DateError):
        return parse_date(text)
    year = re.search(r"(?<!\d)(1[6-9]\d\d|20\d\d)(\d{4})?(?!\d)", text)
    return datetime(int(year[1]), 7, 1) if year else None


def _nearest_surveys(
    ice: gpd.GeoDataFrame, dates: pd.Series, when: datetime | None, name: str
) -> gpd.GeoDataFrame:
    """Outlines without those of which another survey is nearer in time."""
    if len(ice) < 2:
        return ice
    days = dates.dt.strftime("%Y-%m-%d").fillna("no date").to_numpy()
    identified = _columns(ice, ID_COLUMNS)
    owners = next(iter(identified + _columns(ice, "name|glac_name")), pd.Series("", ice.index))
    # One survey of a glacier may have several polygons, which are kept or left out together.
    surveys = list(zip(owners.fillna("").astype(str), days, strict=True))
    rivals: dict[tuple[str, str], set[tuple[str, str]]] = {survey: set() for survey in surveys}
    has_nested = False
    for one, other in _overlapping(ice.geometry.to_numpy()):
        if days[one] != days[other]:
            rivals[surveys[one]].add(surveys[other])
            rivals[surveys[other]].add(surveys[one])
        is_other_glacier = bool(identified) and surveys[one] != surveys[other]
        has_nested |= days[one] == days[other] == "no date" and not is_other_glacier
    if has_nested:
        warnings.warn(
            f"{name}: polygons overlap and have no dates, so all count as ice; if they are of "
            f"several surveys, add a column year",
            stacklevel=2,
        )
    distances = (dates - np.datetime64(when or datetime.max, "s")).abs()
    kept: set[tuple[str, str]] = set()
    glaciers = set()
    for number in np.argsort(distances.to_numpy(), kind="stable"):  # undated ones come last
        survey = surveys[number]
        if not (rivals[survey] & kept or (identified and survey[0] and survey[0] in glaciers)):
            kept.add(survey)
            glaciers.add(survey[0])
    is_kept = np.array([survey in kept for survey in surveys])
    if not is_kept.all():
        shown = np.array([day.removesuffix("-07-01") for day in days])
        warnings.warn(
            f"{name} has outlines of several dates; used: {listed(sorted(shown[is_kept]))}, "
            f"{'nearest to the scenes' if when else 'the latest'}; left out: "
            f"{listed(sorted(shown[~is_kept]))}",
            stacklevel=2,
        )
    return ice[is_kept]


def _overlapping(outlines: np.ndarray) -> list[tuple[int, int]]:
    inner_points = shapely.STRtree(shapely.point_on_surface(outlines))
    outer, inner = inner_points.query(outlines, "contains")
    outer, inner = outer[outer != inner], inner[outer != inner]
    areas = shapely.area(outlines)
    shared = shapely.area(shapely.intersection(outlines[outer], outlines[inner]))
    is_same = shared > MIN_OVERLAP * np.minimum(areas[outer], areas[inner])
    return list(zip(outer[is_same], inner[is_same], strict=True))


def outline_addresses(outline: str | Path | Sequence[str], services: Services) -> list[str]:
    """List the addresses to try; the folders of `services` replace the built-in ones."""
    built_in = built_in_catalog().services.outlines or []
    addresses = []
    for address in [str(outline)] if isinstance(outline, str | Path) else outline:
        folder, _, name = address.rpartition("/")
        if f"{folder}/" in built_in:
            addresses += [f"{each.rstrip('/')}/{name}" for each in services.outlines or []]
        else:
            addresses.append(address)
    return list(dict.fromkeys(addresses))


def fetch_outlines(addresses: Sequence[str], sha256: str | None = None) -> str:
    """Find the first file that is on this machine or else download one, or raise an OSError.

    A location that is not one file, such as the URL of a bare shapefile, is returned unchanged.
    """
    faults = []
    for address in sorted(addresses, key=lambda each: _is_url(each) and not _cached(each, sha256)):
        try:
            if _is_url(address):
                return str(_cached(address, sha256) or _download(address, sha256))
            if "://" not in address and not address.startswith("/vsi"):
                Path(address).stat()
                _verify(Path(address), sha256)
            return address
        except (OSError, ValueError) as error:
            reason = str(error) if type(error) is ValueError else short_message(error)
            faults.append(f"{redacted(address)} ({reason})")
    raise OSError("; ".join(faults) or "services.outlines is switched off in the catalog")


def _is_url(address: str) -> bool:
    return address.startswith(("http://", "https://")) and not address.endswith(".shp")


def _verify(path: Path, sha256: str | None) -> None:
    if sha256 and (actual := hash_file(path)) != sha256:
        raise ValueError(f"its SHA-256 is {actual}, not the outline_sha256 of the catalog")


def _cache_of(address: str) -> Path:
    return cache_folder("outlines", hash_parts(address)[:16])


def _cached(address: str, sha256: str | None) -> Path | None:
    """Earlier download that still has the checksum with which its name begins."""
    files = _cache_of(address).glob(f"{sha256 or '*'}-*")
    return next((file for file in files if file.name.startswith(hash_file(file))), None)


def _download(address: str, sha256: str | None) -> Path:
    name = PurePosixPath(urlsplit(address).path).name
    folder = _cache_of(address)
    with tempfile.TemporaryDirectory(dir=folder) as scratch:
        partial = Path(scratch, "download")
        retry(lambda: _transfer(address, partial))
        with partial.open("rb") as file:
            is_page = file.read(PIECE).lstrip().lower().startswith((b"<!doctype html", b"<html"))
        if is_page or (name.endswith(".zip") and not zipfile.is_zipfile(partial)):
            raise ValueError("the response is a web page or a damaged archive")
        _verify(partial, sha256)
        return partial.replace(folder / f"{hash_file(partial)}-{name}")


def _transfer(address: str, target: Path) -> None:
    """Copy a URL to a file; a ValueError means that another attempt would not help."""
    with requests.get(address, stream=True, timeout=TIMEOUT) as response, target.open("wb") as file:
        if response.status_code in (401, 403, 404, 410):
            raise ValueError(f"HTTP {response.status_code}")
        response.raise_for_status()
        size = int(response.headers.get("Content-Length", 0)) or None
        with tqdm(
            desc="outlines", total=size, unit="B", unit_scale=True, file=sys.stdout, delay=1
        ) as bar:
            for piece in response.iter_content(PIECE):
                bar.update(file.write(piece))
