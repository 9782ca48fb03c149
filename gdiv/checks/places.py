"""Read the places of a series: vector files, tables of points, and positions in degrees."""

import numbers
from collections.abc import Sequence
from pathlib import Path
from typing import Any, TypeAlias

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr

from gdiv.checks.stake_files import read_stake_points
from gdiv.maps.field import ProductError
from gdiv.maps.shapes import ANY_SHAPE, Places, read_features
from gdiv.scenes.companions import TABLE_SUFFIXES
from gdiv.scenes.grid import Box, box_polygon, require_crs
from gdiv.scenes.inventory import POSITION, as_position

#: Shapes, a table of points, a longitude and a latitude, or a list of these.
Where: TypeAlias = Places | pd.DataFrame | Sequence[Any]


def read_where(where: Where | None, velocity: xr.Dataset) -> gpd.GeoDataFrame | None:
    """Read features with a ``name`` in the CRS of a velocity; None stands for all of its ice."""
    if where is None:
        return None
    crs = require_crs(velocity).rio.crs
    box = velocity[["x", "y"]].rio.write_crs(crs).rio.transform_bounds(4326)
    is_list = isinstance(where, list | tuple | np.ndarray) and not _is_position(where)
    places: Any = where if is_list else [where]
    parts = [_read_one(each, box, crs) for each in places]
    if not parts:
        raise ProductError("the list of places is empty; pass at least one, or None for all ice")
    return pd.concat(parts, ignore_index=True)


def _is_position(where: Any) -> bool:
    is_sequence = isinstance(where, list | tuple | np.ndarray) and len(where) == 2
    return is_sequence and all(isinstance(each, numbers.Real) for each in where)


def _read_one(where: Any, box: Box, crs: Any) -> gpd.GeoDataFrame:
    if isinstance(where, str) and (match := POSITION.fullmatch(as_position(where.strip()))):
        where = float(match[1]), float(match[2])
    if _is_position(where):
        where = _as_point(where[0], where[1], box)
    elif isinstance(where, str | Path) and Path(where).suffix.lower() in TABLE_SUFFIXES:
        where = read_stake_points(Path(where), box, crs)
    elif type(where) is pd.DataFrame:
        where = read_stake_points(where, box, crs)
    return read_features(where, "place", ANY_SHAPE, crs)


def _as_point(longitude: float, latitude: float, box: Box) -> gpd.GeoDataFrame:
    name = f"{longitude:.7g}, {latitude:.7g}"
    if not (abs(longitude) <= 180 and abs(latitude) <= 180):
        raise ProductError(
            f"{name} is no longitude and latitude; give degrees, or pass the coordinates of the "
            "map as shapely.Point(x, y)"
        )
    point, swapped = shapely.Point(longitude, latitude), shapely.Point(latitude, longitude)
    if swapped.within(box_polygon(box)) and not point.within(box_polygon(box)):
        raise ProductError(f"{name} is on the map only if swapped; give the longitude first")
    return gpd.GeoDataFrame({"name": [name]}, geometry=[point], crs=4326)
