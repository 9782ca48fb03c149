"""Measure how much of a local change of speed the stack finds in real scenes.

``python bench/local_change.py`` takes about three minutes of one core. It warps the scenes of two
glaciers so that one part of the ice slows down, and compares the trend of that part with and
without the warp. It also solves the tongue of the Rhone Glacier in several crops.
"""

import warnings
from typing import Any

import cv2
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from scipy import fft, ndimage
from scoring import fill_gaps, open_glacier, print_table

import gdiv
from gdiv.checks.data_sets import RHONE_GPS, RHONE_TEST_GPS, fetch_set
from gdiv.pixels.arrays import Image
from gdiv.stack.seasons import to_years

#: Glacier, row and column of the middle of each place that slows down.
PLACES = {
    "Rhone, tongue": ("rhone", 620, 85),
    "Rhone, upper icefall": ("rhone", 190, 200),
    "Zmutt, southern branch": ("zmutt", 520, 380),
}
#: Change of the speed per year in the middle of a place, and its radius in pixels.
RATE, RADIUS = -0.1, 70
#: Part of that rate from which a pixel is scored.
CORE = 0.7
#: Factor by which a scene is enlarged before its warp, so that the finest texture moves too.
FINE = 4
#: Northings of the upper end of the Rhone Glacier's tongue, and of the crops of its scenes, m.
TONGUE = 5_159_800
CUTS = (np.inf, 5_162_000, 5_161_000, 5_160_000)


def displace(image: Image, shift: Image) -> Image:
    """Move an image by a field (2, H, W) of pixels, down and to the right."""
    spectrum = fft.dctn(fill_gaps(image), norm="ortho")
    fine = FINE * fft.idctn(spectrum, s=np.multiply(FINE, image.shape), norm="ortho")
    rows, columns = np.float32(FINE * (np.indices(image.shape) - shift + 0.5) - 0.5)
    return np.where(np.isnan(image), np.nan, cv2.remap(fine, columns, rows, cv2.INTER_CUBIC))


def plant_trend(cube: xr.Dataset, velocity: xr.Dataset, rate: Image) -> xr.Dataset:
    """Warp the scenes so that the speed of each pixel changes by a relative `rate` per year."""
    spacing = abs(float(cube.x[1] - cube.x[0]))
    flow = np.stack([fill_gaps(-velocity.vy.values), fill_gaps(velocity.vx.values)]) / spacing
    flow = ndimage.gaussian_filter(flow, (0, 2, 2))
    years = to_years(pd.DatetimeIndex(cube.time.values))
    leads = ((years - years[-1] / 2) ** 2 - years[-1] ** 2 / 8) / 2
    images = [
        [displace(band, lead * rate * flow) for band in scene]
        for lead, scene in zip(leads, cube.reflectance.values, strict=True)
    ]
    return cube.assign(reflectance=cube.reflectance.copy(data=np.float32(images)))


def score_place(cube: xr.Dataset, velocity: xr.Dataset, row: int, column: int) -> dict[str, Any]:
    """Compare the trend that a warp adds with the planted one; a gap counts as no trend."""
    rows, columns = np.indices(velocity.v.shape)
    share = np.exp(-((np.hypot(rows - row, columns - column) / RADIUS) ** 4) / 2)
    warped = gdiv.velocity_from_stack(plant_trend(cube, velocity, RATE * share))
    core = (share > CORE) & velocity.v_trend.notnull().values
    planted = (RATE * share * velocity.v.values)[core].mean()
    found = (warped.v_trend - velocity.v_trend).fillna(0).values[core].mean()
    return {"planted": planted, "found": found, "ratio": found / planted}


def compare_crops(cube: xr.Dataset) -> pd.DataFrame:
    """Tabulate the change of the same tongue, solved with more or less of the glacier above it."""
    tongue = shapely.box(0, 0, 1e6, TONGUE)
    solutions = {cut: gdiv.velocity_from_stack(cube.sel(y=cube.y < cut)) for cut in CUTS}
    changes = {cut: each.gdiv.series(tongue).change[0] for cut, each in solutions.items()}
    return pd.Series(changes, name="change").rename_axis("scenes cut at").to_frame()


def main() -> None:
    """Print all tables."""
    warnings.simplefilter("ignore")  # of scenes without stable ground
    cubes = {name: open_glacier(name).load() for name in ("rhone", "zmutt")}
    solved = {name: gdiv.velocity_from_stack(cube) for name, cube in cubes.items()}
    rows = {
        place: score_place(cubes[name], solved[name], *middle)
        for place, (name, *middle) in PLACES.items()
    }
    print_table("Planted trends, m/yr per year", pd.DataFrame(rows).T.rename_axis("place"))
    print_table("Tongue of the Rhone Glacier", compare_crops(cubes["rhone"]))
    for sites, name in {"Development": RHONE_GPS, "Test": RHONE_TEST_GPS}.items():
        table = gdiv.compare_with_stakes(solved["rhone"], fetch_set(name))
        columns = ["measured", "estimated", "error", "flags"]
        print_table(f"{sites} sites, m/yr", table.set_index(["name", "year"])[columns])


if __name__ == "__main__":
    main()
