"""Synthetic valley glaciers of any size, as a cube or as cloud-optimised GeoTIFFs with items."""

from pathlib import Path
from typing import Any

import cv2
import geopandas as gpd
import numpy as np
import pandas as pd
import rasterio
import shapely
import xarray as xr
from rasterio import features

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.pixels.arrays import Image
from gdiv.pixels.textures import fractal_texture

GRID = rasterio.Affine(10, 0, 480_000, 0, -10, 5_200_000)
EPSG = 32632
#: Speed on the centreline, m/yr, and the half-width of a valley, pixels.
SPEED, HALF_WIDTH = 60.0, 140
FIRST, SUMMERS = 2019, 5
MOVING, STAYING = (fractal_texture(1024, 0.8, seed).astype(np.float32) for seed in (1, 2))
#: The layout of Sentinel-2 in Earth Search.
COG = {
    "blocksize": 1024,
    "compress": "deflate",
    "level": 1,
    "predictor": 2,
    "overview_resampling": "average",
}


class Valleys:
    """Parallel glaciers that wind eastwards, under a stationary pattern and noise as strong."""

    def __init__(self, height: int, width: int, count: int, scenes: int) -> None:
        self.y, self.x = np.indices((height, width), np.float32)
        apart = height / count
        self.bend = 0.15 * apart
        across = ((self.y - self._centre(self.x)) % apart - apart / 2) / HALF_WIDTH
        self.ice = abs(across) < 1
        self.vx = SPEED * (1 - across**4).clip(0)
        years, parts = np.divmod(np.arange(scenes) * SUMMERS, scenes)
        starts = pd.to_datetime([f"{FIRST + year}-06-20" for year in years])
        self.dates = starts + pd.to_timedelta(120 * parts // scenes, "D")
        self.orbits = np.resize([65, 108], scenes)

    def _centre(self, x: Image) -> Image:
        return self.bend * np.sin(x / (3 * self.bend))

    def render(self, scene: int) -> Image:
        """Render the digital numbers of a scene."""
        x = self.x - self.vx / GRID.a * ((self.dates[scene] - self.dates[0]).days / DAYS_PER_YEAR)
        y = self.y + self._centre(x) - self._centre(self.x)
        level = np.random.default_rng(scene).standard_normal(x.shape, np.float32)
        for texture, *places in ((MOVING, x, y), (STAYING, self.x, self.y)):
            tiled = np.pad(texture, [(0, max(side - len(texture), 0)) for side in x.shape], "wrap")
            level += cv2.remap(
                tiled, places[0], places[1], cv2.INTER_CUBIC, borderMode=cv2.BORDER_WRAP
            )
        return 4000 * np.exp(0.03 * level)

    def cube(self) -> xr.Dataset:
        """Render all scenes."""
        images = np.array([self.render(n) for n in range(len(self.dates))])
        axes = {
            "x": GRID.c + 10.0 * np.arange(self.x.shape[1]),
            "y": GRID.f - 10.0 * np.arange(len(self.y)),
        }
        return xr.Dataset(
            {"reflectance": (("scene", "y", "x"), images), "glacier": (("y", "x"), self.ice)},
            {"time": ("scene", self.dates), "orbit": ("scene", self.orbits), **axes},
            {"crs": f"EPSG:{EPSG}", "spacing": GRID.a},
        )

    def truth(self, step: int) -> pd.DataFrame:
        """List the true ``vx`` and ``vy`` in m/yr, at pixels of the ice `step` apart."""
        rows, columns = step * np.argwhere(self.ice[::step, ::step]).T
        vx = self.vx[rows, columns]
        down = self._centre(columns + 0.5) - self._centre(columns - 0.5)
        places = {"x": GRID.c + GRID.a * columns, "y": GRID.f - GRID.a * rows}
        return pd.DataFrame(places | {"vx": vx, "vy": -down * vx})

    def write(self, folder: Path) -> list[dict[str, Any]]:
        """Write the missing files and the outline; the three bands are links to one file."""
        shapes = features.shapes(self.ice.view(np.uint8), self.ice, transform=GRID)
        outline = gpd.GeoSeries([shapely.geometry.shape(each) for each, _ in shapes], crs=EPSG)
        outline.simplify(GRID.a).to_file(folder / "ice.gpkg")
        _write(folder / "scl.tif", (5 + 6 * self.ice[::2, ::2]).astype(np.uint8), 2)
        box = shapely.box(*rasterio.transform.array_bounds(*self.ice.shape, GRID))
        footprint = gpd.GeoSeries([box], crs=EPSG).to_crs(4326)[0]
        items = []
        for n, day in enumerate(self.dates):
            names = {band: f"{n}-{band}.tif" for band in ("nir", "blue", "red", "scl")}
            if not (folder / names["scl"]).exists():
                _write(folder / f"{n}.tif", self.render(n).astype(np.uint16), 1)
                for band, name in names.items():
                    (folder / name).hardlink_to(folder / f"{band if band == 'scl' else n}.tif")
            properties = {
                "datetime": f"{day:%Y-%m-%d}T10:30:00Z",
                "proj:epsg": EPSG,
                "proj:transform": list(GRID)[:6],
                "proj:shape": list(self.ice.shape),
                "sat:relative_orbit": int(self.orbits[n]),
                "gdiv:synthetic": True,
            }
            items.append(
                {
                    "type": "Feature",
                    "stac_version": "1.0.0",
                    "id": f"synthetic-{n}",
                    "collection": "sentinel-2-l2a",
                    "bbox": footprint.bounds,
                    "geometry": footprint.__geo_interface__,
                    "properties": properties,
                    "links": [],
                    "assets": {band: {"href": name} for band, name in names.items()},
                }
            )
        return items


def _write(path: Path, numbers: Any, factor: int) -> None:
    layout = (*numbers.shape[::-1], 1, f"EPSG:{EPSG}", GRID @ GRID.scale(factor), numbers.dtype)
    with rasterio.open(path, "w", "COG", *layout, **COG) as file:
        file.write(numbers, 1)
