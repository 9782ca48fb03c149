"""Read the user's points, lines and polygons in the coordinates of a velocity."""

import re
import warnings
from typing import Any, TypeAlias

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely

from gdiv.base.errors import listed
from gdiv.maps.field import Points, ProductError
from gdiv.pixels.arrays import Image
from gdiv.scenes.outlines import Shapes, read_shapes

#: A file or a GeoDataFrame in any CRS, or one shape in the coordinates of the map.
Places: TypeAlias = Shapes | shapely.Geometry
#: Most samples along a line: 10,000 km at 10 m. More reveal a wrong unit or CRS.
MAX_SAMPLES = 1_000_000
#: Columns that name a feature, the best first.
NAMES = ("name", "glac_name", "rgi_id", "rgiid")
ANY_SHAPE = "Point, LineString or Polygon"
NO_GEOMETRY = "it has no usable geometry; draw it again"
#: Remedy for a shape that misses the ice.
CHECK_PLACE = "check its CRS; a plain shape must have the coordinates of the map"


def read_features(source: Places, kind: str, shape: str, crs: Any) -> gpd.GeoDataFrame:
    """Read every feature with its columns and a ``name``, by default its number from 1.

    One that is no `shape`, such as "Point", has no geometry; `ANY_SHAPE` admits all three kinds.
    `kind` names the features in errors.
    """
    if isinstance(source, shapely.Geometry):
        source = gpd.GeoSeries([source], crs=crs)
    if isinstance(source, gpd.GeoSeries):
        source = source.to_frame("geometry")
    if isinstance(source, gpd.GeoDataFrame) and source.index.name not in source:
        is_named = source.index.name or source.index.dtype.kind == "O"
        source = source.reset_index(drop=not is_named)
    types = [prefix + each for each in re.split(", | or ", shape) for prefix in ("", "Multi")]
    table = read_shapes(source, kind, types).to_crs(crs)
    shapes = table.force_2d().where(table.geom_type.isin(types) & ~table.is_empty)
    tests = {
        f"there is no {kind}; pass at least one {shape}": ~shapes.isna(),
        f"a {kind} lies outside the projection of the map; {CHECK_PLACE}": np.isfinite(
            shapes.bounds
        ).all(axis=1),
    }
    is_line = shapes.geom_type.isin(["LineString", "MultiLineString"])
    tests[f"a {kind} has no length; give it two different points"] = shapes.notna() & (
        ~is_line | (shapes.length > 0)
    )
    shapes = shapes.where(~is_line, shapes.line_merge(directed=True))
    for fault, passes in tests.items():
        if not passes.any():
            raise ProductError(fault)
        shapes = shapes.where(passes)
    names = pd.Series(table.index + 1, table.index)
    columns = {str(column).lower(): column for column in table}
    for column in (columns[each] for each in reversed(NAMES) if each in columns):
        names = table[column].astype(object).where(table[column].notna(), names)
    own = pd.DataFrame(table.drop(columns=table.geometry.name)).assign(name=names)
    return gpd.GeoDataFrame(own, geometry=shapes.rename("geometry")).reset_index(drop=True)


def read_places(source: Places, kind: str, shape: str, crs: Any) -> gpd.GeoSeries:
    """Read the single parts of all features, indexed by their names."""
    return read_features(source, kind, shape, crs).set_index("name").geometry.dropna().explode()


def tabulate_features(
    rows: list[dict[str, Any]], features: pd.DataFrame, lack: str
) -> pd.DataFrame:
    """Join rows, period by period, with the columns of their features; warn of each ``reason``."""
    fullest = max(rows, key=len)
    table = pd.DataFrame(rows, columns=list(fullest))
    own = features.iloc[table.index % len(features)].reset_index(drop=True)
    table.insert(0, "name", own["name"])
    for reason, failed in table[table.reason != ""].groupby("reason"):
        warnings.warn(f"{lack} {listed(failed.name.unique())}: {reason}", stacklevel=4)
    return table.join(own.drop(columns=[*table, "geometry"], errors="ignore"))


def divide_line(line: shapely.LineString, step: float) -> tuple[Image, Points]:
    """Divide a line into equal parts of at most `step`; return distances and positions."""
    if line.length > MAX_SAMPLES * step:
        raise ProductError(
            f"a line of {line.length:,.0f} m is too long for steps of {step:g} m; {CHECK_PLACE}"
        )
    distance = np.linspace(0, line.length, int(np.ceil(line.length / step)) + 1)
    return distance, shapely.get_coordinates(line.interpolate(distance))
