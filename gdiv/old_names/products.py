"""Adapters of the products, and of the comparison with ITS_LIVE, of version 0.1.0."""

from collections.abc import Sequence
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj
import xarray as xr

from gdiv.imagery import grid
from gdiv.images.arrays import Mask
from gdiv.images.statistics import nmad, pool_components
from gdiv.old_names.imagery import to_coordinates
from gdiv.velocity import export, products

#: Fraction of a cell of ITS_LIVE that must have a velocity.
MIN_FILLED = 0.5


def with_crs(dataset: xr.Dataset, epsg: int) -> xr.Dataset:
    """Add a CRS as the grid mapping ``mapping``."""
    return grid.with_crs(dataset, epsg, "mapping")


def pair_cube(
    velocity: xr.Dataset, mosaic: xr.Dataset, ice: Mask, epsg: int, provenance: dict[str, str]
) -> xr.Dataset:
    """Arrange pairs as an ITS_LIVE cube, with errors from their difference to a mosaic."""
    velocity = to_coordinates(velocity)
    for axis in "xy":
        own = np.nanmedian(mosaic[f"v{axis}_error"].values[ice])
        spreads = [nmad(pair.values[ice], 0) for pair in velocity[f"v{axis}"] - mosaic[f"v{axis}"]]
        error = xr.DataArray(np.hypot(spreads, own), dims="pair")
        velocity[f"sigma_{axis}"] = error.broadcast_like(velocity.vx)
    return products.pair_cube(velocity, ice, epsg, provenance)


def write_cogs(
    product: xr.Dataset, folder: Path, names: Sequence[str] = ("v", "vx", "vy", "v_error")
) -> list[Path]:
    """Write one cloud-optimised GeoTIFF per variable."""
    return export.write_geotiffs(product, folder, names)


def write_points(
    table: pd.DataFrame, stakes: gpd.GeoDataFrame, profile: gpd.GeoDataFrame | None, path: Path
) -> Path | None:
    """Write stakes and a profile, which keeps its column ``distance``, as a GeoPackage."""
    export.write_points(table, stakes, None, path)
    if profile is not None:
        profile.to_crs(4326).to_file(path, layer="profile", driver="GPKG")
    return path if path.exists() else None


def on_cells(ours: xr.Dataset, theirs: xr.Dataset, epsg: int, ice: Mask) -> xr.Dataset:
    """Average a mosaic on the cells of ITS_LIVE, and convert ITS_LIVE's vectors to its axes."""
    project = pyproj.Transformer.from_crs(epsg, theirs.attrs.get("crs") or theirs.rio.crs, True)
    size = float(theirs.x[1] - theirs.x[0])
    x, y = project.transform(*np.meshgrid(ours.x, ours.y))
    valid = ice & (ours.vx + ours.vy).notnull().values
    points = ((float(theirs.y[0]) - y[valid]) / size, (x[valid] - float(theirs.x[0])) / size)
    edges = [np.arange(theirs.sizes[axis] + 1) - 0.5 for axis in "yx"]
    count = np.histogram2d(*points, edges)[0]
    count[count < MIN_FILLED * (size / float(ours.x[1] - ours.x[0])) ** 2] = np.nan
    centres = np.array(np.meshgrid(theirs.x, theirs.y))
    half = np.stack([theirs.vx.values, theirs.vy.values]) / 2
    ends = (centres + half, centres - half)
    end, start = (project.transform(east, north, direction="INVERSE") for east, north in ends)
    cells = xr.Dataset(coords={"y": theirs.y, "x": theirs.x})
    for name, motion in zip(("vx", "vy"), np.subtract(end, start), strict=True):
        total = np.histogram2d(*points, edges, weights=ours[name].values[valid])[0]
        cells[name] = (("y", "x"), total / count)
        cells[f"{name}_theirs"] = (("y", "x"), np.where(np.isnan(count), np.nan, motion))
    return cells


def compare(cells: xr.Dataset) -> dict[str, float]:
    """Summarise the difference between the velocities of `on_cells`, m/yr."""
    both = np.stack([(cells[name] - cells[f"{name}_theirs"]).values for name in ("vx", "vy")])
    x, y = both[:, np.isfinite(both).all(0)]
    if not x.size:
        return dict.fromkeys(("itslive", "itslive_bias", "itslive_nmad"), np.nan)
    return {
        "itslive": float(np.median(np.hypot(x, y))),
        "itslive_bias": float(np.hypot(np.median(x), np.median(y))),
        "itslive_nmad": float(pool_components(nmad(x), nmad(y))),
    }
