"""Read glacier outlines and other polygons, in the same way for a pair, a study and a region."""

import io
import json
import re
import zipfile
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from typing import Any, TypeAlias

import geopandas as gpd
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox

from gdiv.catalog import Glacier, load_catalog
from gdiv.errors import FixableError
from gdiv.files import read_text, redacted
from gdiv.imagery.companions import VECTOR_SUFFIXES
from gdiv.imagery.downloads import fetch_outlines, outline_addresses
from gdiv.imagery.grid import grid_crs
from gdiv.imagery.ice_selection import LAYER, select_ice, select_layers
from gdiv.imagery.limits import LIMITS, LimitError, check_limit
from gdiv.imagery.placement import box_polygon

__all__ = [
    "VectorError",
    "middle_of_years",
    "polygon_parts",
    "read_area",
    "read_inventory",
    "read_other_ice",
    "read_outline",
    "read_polygons",
    "read_shapes",
    "read_vector",
]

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


class VectorError(FixableError, ValueError):
    """A vector file cannot be used; the message names it and the fix."""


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
    """Read the outlines of other glaciers within a grid, which are not stable ground either.

    Parameters
    ----------
    path : str, Path or list of str
        Vector file or URL, as for `read_outline`.
    glacier : gdiv.catalog.Glacier
        Entry of the catalog.
    grid : odc.geo.geobox.GeoBox
        Grid of the study.

    Returns
    -------
    geopandas.GeoDataFrame
        Polygons in the projection of the grid; empty if the file does not distinguish glaciers.

    Raises
    ------
    ValueError
        If the file cannot be read.
    """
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
    """Find the time for which the outline of a study is selected.

    Parameters
    ----------
    years : sequence of int
        Season years that are compared.

    Returns
    -------
    datetime
        Time halfway between their middles.
    """
    first, last = datetime(min(years), 7, 1), datetime(max(years), 7, 1)
    return first + (last - first) / 2


def read_area(
    source: Shapes, kind: str, grid: GeoBox, when: datetime | None = None
) -> gpd.GeoDataFrame:
    """Read polygons of which at least one lies within a grid.

    Parameters
    ----------
    source : str, Path or geopandas.GeoDataFrame
        Vector file, URL or shapes.
    kind : str
        Its content, as for `read_polygons`.
    grid : odc.geo.geobox.GeoBox
        Grid of the images.
    when : datetime, optional
        Time of the images.

    Returns
    -------
    geopandas.GeoDataFrame
        Polygons in and near the grid, in its projection.

    Raises
    ------
    VectorError
        As `read_polygons`, or if no polygon lies within the grid.
    """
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
    """Read the polygons in and near a grid, in its projection.

    Layers are joined. Of an outline, one survey is read, without the rock within it. Warnings state
    these choices.

    Parameters
    ----------
    path : str, Path or geopandas.GeoDataFrame
        Vector file, URL or shapes.
    kind : str
        Its content: "outline", "stable ground", or other words for messages.
    grid : odc.geo.geobox.GeoBox
        Grid.
    when : datetime, optional
        Time of the scenes, to which the nearest survey is read; by default the latest.
    **options
        Passed to `geopandas.read_file`.

    Returns
    -------
    geopandas.GeoDataFrame
        Polygons, repaired where they are invalid; may be empty.

    Raises
    ------
    VectorError
        As `read_shapes`, or if the polygons have too many vertices.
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


def read_inventory(path: Path, when: datetime) -> gpd.GeoDataFrame:
    """Read all glaciers of a file, as `read_polygons` reads an outline.

    Parameters
    ----------
    path : Path
        Vector file.
    when : datetime
        Time of the scenes.

    Returns
    -------
    geopandas.GeoDataFrame
        One row per glacier, in the CRS of the file.

    Raises
    ------
    VectorError
        As `read_shapes`, or if a glacier has too many vertices.
    """
    shapes = read_shapes(path, "outline")
    name = _name(path, "outline")
    _check_vertices(max(shapes.count_coordinates(), default=0), name)
    return _select(shapes, "outline", when, name)


def polygon_parts(shapes: gpd.GeoDataFrame, grid: GeoBox) -> gpd.GeoDataFrame:
    """Extract the polygons from shapes, in the projection of a grid.

    Parameters
    ----------
    shapes : geopandas.GeoDataFrame
        Shapes of any kind with a CRS.
    grid : odc.geo.geobox.GeoBox
        Grid.

    Returns
    -------
    geopandas.GeoDataFrame
        One row per polygon. Of outlines from GLIMS, the latest ice without the rock within it.
    """
    polygons = _select(shapes, "outline", None, "outline").explode(index_parts=False)
    return polygons.to_crs(grid_crs(grid).to_wkt())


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
    """Raise a VectorError above the limit of vertices."""
    try:
        check_limit("vertices", count, name)
    except LimitError as error:
        raise VectorError(str(error)) from None


def _name(source: object, kind: str) -> str:
    """Kind and file of shapes, for messages."""
    return f"{kind} {redacted(str(source))}" if isinstance(source, str | Path) else kind


def read_shapes(
    source: Shapes, kind: str, types: Sequence[str] = POLYGONS, **options: Any
) -> gpd.GeoDataFrame:
    """Read shapes, and check that they have a CRS and the expected type.

    Parameters
    ----------
    source : str, Path or geopandas.GeoDataFrame
        Vector file, URL or shapes.
    kind : str
        Description of the content, for messages.
    types : sequence of str, optional
        Expected types of shapes; polygons by default.
    **options
        Passed to `geopandas.read_file`.

    Returns
    -------
    geopandas.GeoDataFrame
        As from `read_vector`, without the layers that are named like other content.

    Raises
    ------
    VectorError
        If the file cannot be read, has no CRS, or has only shapes of other types.
    """
    name = _name(source, kind)
    if isinstance(source, shapely.Geometry):
        raise VectorError(f"{name} is a shape without a CRS; pass a GeoDataFrame or a file")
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
        raise VectorError(f"{name} could not be read: {redacted(str(error))}") from None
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
    """Read a vector file.

    Parameters
    ----------
    path : str or Path
        File or URL. A local GeoJSON may have any encoding that `gdiv.files.read_text` reads.
    types : sequence of str, optional
        Types of shapes by which layers are selected; polygons by default.
    **options
        Passed to `geopandas.read_file`.

    Returns
    -------
    geopandas.GeoDataFrame
        Content of the file. If it has several layers, or is a zip archive of several files, those
        with such shapes are joined, and the column ``gdiv_layer`` names them.

    Raises
    ------
    VectorError
        If it is not a regular file, has no shapes, or is a GeoJSON that cannot be read.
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
            raise VectorError(f"{path} is not a valid GeoJSON ({_fault_in_json(text)})") from None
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
        found = [name for name in names if name.lower().endswith(suffix)]
        if found:
            return [f"/vsizip/{{{path.resolve()}}}/{name}" for name in found]
    raise VectorError(f"{path} contains no vector file ({', '.join(VECTOR_SUFFIXES)})")
