"""Synthetic scenes of a texture with a known motion, rendered exactly on any grid."""

import geopandas as gpd
import numpy as np
import pyproj
import rasterio
import shapely
import xarray as xr
from affine import Affine
from gdiv.scenes.files import reprojection
from gdiv.scenes.local import folder_items
from gdiv.scenes.local.folder import describe_files
from gdiv.scenes.stac import archive, assets
from gdiv.scenes.stac.items import RESAMPLED
from odc.geo.geobox import GeoBox
from places import file_source
from rasters import write_geotiff

from gdiv.catalog import Glacier
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.item_files import adapt_to_items
from gdiv.study.own_glacier import describe_glacier

LEFT, TOP = 339000.0, 5087000.0
GRID = GeoBox((96, 96), Affine(10, 0, LEFT, 0, -10, TOP), "EPSG:32632")
DATES = ("2020-08-03", "2021-08-03")
#: Displacement between the dates, metres east and north.
MOTION = (33.0, -17.0)
ICE = gpd.GeoDataFrame(geometry=[shapely.box(*GRID[30:60, 30:60].boundingbox)], crs=32632)


def render(grid=GRID, moved=False):
    """Render waves of 60 to 250 m as 16-bit numbers."""
    rows, columns = np.indices(grid.shape.yx)
    x, y = grid.affine @ (columns + 0.5, rows + 0.5)
    x, y = pyproj.Transformer.from_crs(str(grid.crs), 32632, always_xy=True).transform(x, y)
    x, y = x - LEFT - moved * MOTION[0], y - TOP - moved * MOTION[1]
    random = np.random.default_rng(0)
    total = np.zeros(grid.shape.yx)
    for length, angle, phase in random.uniform((60, 0, 0), (250, 7, 7), (40, 3)):
        total += np.sin(2 * np.pi * (x * np.cos(angle) + y * np.sin(angle)) / length + phase)
    return (5000 + 150 * total).astype(np.uint16)


def write(path, numbers=None, grid=GRID, names=None, **profile):
    """Write a GeoTIFF, by default of the texture, with descriptions of its bands."""
    path.parent.mkdir(parents=True, exist_ok=True)
    numbers = render(grid) if numbers is None else np.asarray(numbers)
    write_geotiff(path, numbers, str(grid.crs), grid.affine, **profile)
    if names:
        with rasterio.open(path, "r+") as file:
            file.descriptions = tuple(names)
    return path


def cube(y="y", x="x"):
    """Make both scenes as a DataArray ``(time, y, x)`` with the CRS in an attribute."""
    coords = {"time": np.array(DATES, "datetime64[ns]")}
    coords |= {y: GRID.coordinates["y"].values, x: GRID.coordinates["x"].values}
    numbers = np.stack([render(), render(moved=True)]).astype(np.int16)
    return xr.DataArray(numbers, coords, ("time", y, x), attrs={"crs": "EPSG:32632"})


def study_images(folder, band="", role="image", grid=None):
    """Read the scenes of a folder as a study does; return their items, source and pixels."""
    scenes = describe_files(folder, band)
    path = folder_items.write_items(folder, scenes)
    source = adapt_to_items(file_source(path), path)
    ICE.to_file(folder / "ice.geojson")
    glacier = Glacier(**describe_glacier(scenes, folder / "ice.geojson", "test", 100), outline="a")
    items = archive.find_items(source, glacier, glacier.years.seasons)
    grid = grid or grid_of_items(items, "image", glacier)
    for item in items:
        position = reprojection.locate_pixels(item, "image")
        item[RESAMPLED] = bool(reprojection.describe_difference(*position, grid))
    return items, source, assets.load_asset(items, source, role, grid).compute()
