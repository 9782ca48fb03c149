"""Find and read outlines and other polygons in any vector file, for a pair, a study or a region."""

import io
import json
import re
import zipfile
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.errors import LIMITS, InputError, LimitError, check_limit, redacted, short_message
from gdiv.base.files import expand_home
from gdiv.base.installation import environment
from gdiv.catalog import Glacier, Services, built_in_catalog, load_catalog
from gdiv.geo.downloads import fetch_file, refuse_password
from gdiv.geo.grid import box_polygon, grid_crs
from gdiv.geo.ice_selection import LAYER, select_ice, select_layers

#: Suffixes of vector files and of tables, in order of preference.
VECTOR_SUFFIXES = (".shp", ".gpkg", ".geojson", ".json", ".fgb", ".kml", ".kmz", ".gml", ".zip")
TABLE_SUFFIXES = (".csv", ".xlsx", ".xlsm", ".tsv", ".txt", ".xls", ".ods")

#: Usual name of the table with the dates and orbits of files.
SCENE_LIST = "scenes.csv"

#: Usual name of each companion, and its other suffixes.
COMPANION_NAMES = {
    "outline.geojson": VECTOR_SUFFIXES,
    "stable.geojson": VECTOR_SUFFIXES,
    "rock.geojson": VECTOR_SUFFIXES,
    "unstable.geojson": VECTOR_SUFFIXES,
    "stakes.geojson": (".csv", ".xlsx", *VECTOR_SUFFIXES, *TABLE_SUFFIXES),
    SCENE_LIST: TABLE_SUFFIXES[:4],
}

#: File beside the scenes with their credits and limitations, which reports quote.
NOTE = "NOTE.md"

#: A file, or shapes with a CRS.
type Shapes = str | Path | gpd.GeoDataFrame | gpd.GeoSeries
#: Distance from the images beyond which shapes are not needed, m; far above any margin of the ice.
REACH = 10_000
#: Shapes with more vertices are simplified by this fraction of a pixel, since the time to find the
#: ground around a traced outline grows faster than the number of its vertices.
DENSE = 50_000
TOLERANCE = 0.02
#: Size of one feature of GeoJSON by GDAL's own estimate. Its default of 200 MB refuses features
#: with far fewer vertices than gdiv allows.
MAX_FEATURE_MEGABYTES = 1000
#: Beginning of a position in GeoJSON.
VERTEX = re.compile(r"\[\s*[-\d]")
#: Types of shapes that may contain an area.
POLYGONS = ("Polygon", "MultiPolygon", "GeometryCollection")
#: Columns of the identifier in the Randolph Glacier Inventory, versions 5 to 7, in lower case.
RGI_COLUMNS = ("rgiid", "rgi_id")


def find_companions(folder: Path, name: str) -> list[Path]:
    """Find the files of a name in any case and with its other suffixes, the preferred one first."""
    if name == NOTE:  # it is published, so a private note.md must not pass for it
        return [path for path in folder.glob("*") if path.name == NOTE and path.is_file()]
    usual = Path(name.lower())
    names = [usual.name, *(usual.stem + suffix for suffix in COMPANION_NAMES.get(name, ()))]
    files = [path for path in folder.glob("*") if path.name.lower() in names and path.exists()]
    return sorted(files, key=lambda path: (names.index(path.name.lower()), path.name != name))


def find_companion(folder: Path, name: str) -> Path | None:
    """Find the file that is read as a companion."""
    return next(iter(find_companions(folder, name)), None)


def read_outline(path: str | Path | list[str], glacier: Glacier, grid: GeoBox) -> gpd.GeoDataFrame:
    """Read the glacier outlines that overlap a grid, and reproject them to its CRS.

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

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> study = examples.study()
    >>> file = examples.scene_folder() / "outline.geojson"
    >>> outline = gdiv.read_outline(file, study.glacier, study.grid)
    >>> round(float(outline.area.sum()) / 1e6, 2)  # km²
    0.32
    """
    own, _ = _read_ice(path, glacier, grid)
    if own.empty:
        raise InputError(
            f"outline {redacted(str(path))} has nothing within the study's box "
            f"{list(glacier.bbox)}; check its CRS and position"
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
        location = fetch_file(outline_addresses(path, load_catalog().services))
    except OSError as error:
        raise InputError(
            f"outline {redacted(str(path))} could not be read ({error}); "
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


def outline_addresses(outline: str | Path | Sequence[str], services: Services) -> list[str]:
    """List the addresses to try; the folders of `services` replace the built-in ones."""
    built_in = built_in_catalog().services.outlines or []
    addresses = []
    for address in [str(outline)] if isinstance(outline, str | Path) else outline:
        folder, _, name = address.rpartition("/")
        if f"{folder}/" in built_in:
            addresses += [f"{each.rstrip('/')}/{name}" for each in services.outlines or []]
        else:
            addresses.append(expand_home(address))
    return list(dict.fromkeys(addresses))


def middle_of_years(years: Sequence[int]) -> datetime:
    """Find the time halfway between season years, for which the outline of a study is selected."""
    first, last = datetime(min(years), 7, 1), datetime(max(years), 7, 1)
    return first + (last - first) / 2


def read_area(
    source: Shapes, kind: str, grid: GeoBox, when: datetime | None = None
) -> gpd.GeoDataFrame:
    """Read polygons as `read_polygons` does; at least one must lie within the grid."""
    polygons = read_polygons(source, kind, grid, when=when)
    if not polygons.intersects(grid.extent.geom).any():
        raise InputError(
            f"the {_name(source, kind)} has no polygon within the images; check its shapes, CRS "
            f"and position"
        )
    return polygons


def read_polygons(
    path: Shapes, kind: str, grid: GeoBox, *, when: datetime | None = None, **options: Any
) -> gpd.GeoDataFrame:
    """Read and repair the polygons in and near a grid, in its projection; there may be none.

    `kind` names the content in messages. Of an "outline", the survey nearest to `when`, or the
    latest, is read, without its rock. `options` are passed to `geopandas.read_file`.
    """
    name = _name(path, kind)
    shapes = read_shapes(path, kind, **options).to_crs(grid_crs(grid).to_wkt())

    # 1. Keep the shapes near the grid. Far from its zone, a projection gives infinite coordinates.
    window = grid.extent.boundingbox.buffered(REACH).bbox
    shapes = shapes[shapes.bounds.abs().max(axis=1) < np.inf]
    shapes = shapes[shapes.envelope.intersects(shapely.box(*window))]
    if shapes.count_coordinates().sum() > LIMITS["vertices"][0]:  # such as an ice sheet
        shapes = shapes.set_geometry(shapes.clip_by_rect(*window))

    # 2. Count their vertices, and simplify traced ones.
    counts = shapes.count_coordinates()
    check_limit("vertices", counts.sum(), name)
    pixel = np.sqrt(abs(grid.affine.determinant))
    outlines = shapes.geometry.copy()
    is_dense = counts > DENSE
    outlines[is_dense] = outlines[is_dense].simplify(TOLERANCE * pixel, preserve_topology=False)

    # 3. Repair them, and select the ice.
    return _select(shapes.set_geometry(outlines), kind, when, name).explode(index_parts=False)


def read_inventory(path: Shapes, when: datetime) -> gpd.GeoDataFrame:
    """Read one row per glacier in the CRS of the file, as `read_polygons` reads an outline."""
    shapes = read_shapes(path, "outline")
    name = _name(path, "outline")
    check_limit("vertices", max(shapes.count_coordinates(), default=0), name)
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


def _name(source: object, kind: str) -> str:
    return f"{kind} {redacted(str(source))}" if isinstance(source, str | Path) else kind


def read_shapes(
    source: Shapes, kind: str, types: Sequence[str] = POLYGONS, **options: Any
) -> gpd.GeoDataFrame:
    """Read the layers of some `kind` of content, and check that they have a CRS and the `types`."""
    name = _name(source, kind)
    if isinstance(source, shapely.Geometry):
        raise InputError(f"{name} is a shape without a CRS; pass a GeoDataFrame or a file")
    if not isinstance(source, str | Path | gpd.GeoDataFrame | gpd.GeoSeries):
        raise InputError(
            f"{name} is a {type(source).__name__}; pass a GeoDataFrame or a vector file. A raster "
            f"mask goes into masks= of velocity_from_pair or velocity_from_stack"
        )
    without_crs = InputError(
        f"{name} has no CRS; add its .prj file, or assign the one it was drawn in with geopandas, "
        f"such as set_crs(4326) for degrees"
    )
    if isinstance(source, gpd.GeoSeries):
        source = gpd.GeoDataFrame(geometry=source)
    try:
        is_file = isinstance(source, str | Path)
        shapes: gpd.GeoDataFrame = (
            read_vector(source, types=types, **options) if is_file else source
        )
    except (InputError, LimitError) as error:
        raise InputError(f"{kind} {error}") from None
    except MemoryError:
        raise
    except Exception as error:  # each driver raises its own errors
        if re.search("Must pass either crs|naive geometries", str(error)):
            raise without_crs from None
        raise InputError(
            f"{name} could not be read: {redacted(str(error))}; check its path and its format"
        ) from None
    if shapes.crs is None:
        raise without_crs
    present = set(shapes.geom_type[~shapes.is_empty].dropna())
    if present and not present & set(types):
        wanted = types[0].lower()
        raise InputError(
            f"{name} has {', '.join(sorted(present))} but no {wanted}s; convert them to {wanted}s"
        )
    return select_layers(shapes.reset_index(drop=True), kind, name)


@environment(OGR_GEOJSON_MAX_OBJ_SIZE=str(MAX_FEATURE_MEGABYTES))
def read_vector(
    path: str | Path, *, types: Sequence[str] = POLYGONS, **options: Any
) -> gpd.GeoDataFrame:
    """Read a vector file or URL.

    Layers, or files of a zip archive, with shapes of `types` are joined and named in `LAYER`.
    """
    address: str = expand_home(str(path))
    refuse_password(address)
    file = Path(address)
    if file.exists() and not (file.is_file() or file.is_dir()):
        raise InputError(f"{file} is not a regular file")  # reading a pipe would block forever
    if file.suffix.lower() in (".json", ".geojson") and file.is_file():
        return _read_geojson(file, **options)
    is_zip = file.suffix.lower() == ".zip" and file.is_file()
    layers = [
        (name, gpd.read_file(location, layer=name, **options))
        for location in (_within_zip(file) if is_zip else [address])
        # Tables, such as the styles of QGIS, have no type.
        for name in gpd.list_layers(location).dropna(subset="geometry_type").name
    ]
    if not layers:
        raise InputError(f"{redacted(address)} contains no shapes")
    chosen = [(name, layer) for name, layer in layers if layer.geom_type.isin(types).any()]
    if len(chosen) < 2:
        return (chosen or layers)[0][1]
    crs = chosen[0][1].crs
    # Without its empty columns, a layer does not affect their type.
    named = [layer.dropna(axis=1, how="all").assign(**{LAYER: name}) for name, layer in chosen]
    return pd.concat([layer.to_crs(crs) for layer in named], ignore_index=True)


def _read_geojson(file: Path, **options: Any) -> gpd.GeoDataFrame:
    """Read GeoJSON in any form of Unicode, or else in the encoding of Western editors."""
    content = file.read_bytes()
    try:
        text = content.decode(json.detect_encoding(content))
    except UnicodeDecodeError:
        text = content.decode("cp1252", errors="replace")
    # GDAL needs a kilobyte for each vertex of a feature, so they are counted first.
    largest = max(text.split('"Feature"'), key=lambda feature: feature.count("["))
    check_limit("vertices", sum(1 for _ in VERTEX.finditer(largest)), str(file))
    try:
        return gpd.read_file(io.BytesIO(text.encode()), **options)
    except (RuntimeError, ValueError) as error:
        reason = short_message(error)  # without the name of the file in memory
        raise InputError(f"{file} is not a valid GeoJSON ({reason}); export it again") from None


def _within_zip(path: Path) -> list[str]:
    """Paths of the vector files of one format in a zip archive, including their folders."""
    with zipfile.ZipFile(path) as archive:
        names = [name for name in sorted(archive.namelist()) if not name.startswith("__MACOSX")]
    for suffix in VECTOR_SUFFIXES:
        if members := [name for name in names if name.lower().endswith(suffix)]:
            return [f"/vsizip/{{{path.resolve()}}}/{name}" for name in members]
    raise InputError(f"{path} contains no vector file ({', '.join(VECTOR_SUFFIXES)})")
