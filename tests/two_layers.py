"""A small synthetic stack with a layer that moves, a stronger one that stays, and known motion."""

from functools import cache

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.pixels.textures import fractal_texture

DATES = pd.to_datetime(
    [f"{y}-{d}" for y in (2020, 2021, 2022) for d in ("07-20", "08-15", "09-10")]
)
#: Rows and columns of the middle of the stream, which moves east as a block.
MIDDLE = {"y": slice(36, 60), "x": slice(30, -30)}
_texture = cache(fractal_texture)


def make_cube(
    speed=40.0,
    standing=1.5,
    dates=DATES,
    width=112,
    masked=True,
    later=1.0,
    pixel=10,
    second=4,
    seed=1,
):
    """Ice between rows 12 and 84; `later` multiplies its speed after the second summer.

    One of `second` scenes is of another orbit; with 1, none is. The `seed` is that of the layer
    that moves.
    """
    rng = np.random.default_rng(0)
    moving, still, rock = (_texture(512, 0.8, each) for each in (seed, 2, 3))
    rows, columns = np.indices((96, width), float)
    ice = np.abs(rows - 47.5) < 36
    profile = np.clip((36 - np.abs(rows - 47.5)) / 16, 0, 1) * speed / pixel
    years = np.asarray((dates - dates[0]).days) / 365.25
    orbits = np.where(np.arange(len(dates)) % second == 1, 65, 108)
    images = []
    for year, orbit in zip(years, orbits, strict=True):
        dy, dx = rng.uniform(-0.4, 0.4, 2)
        y, x = rows + dy, columns + dx + (orbit == 65) * (1 + columns / width)
        travel = profile * (year + (later - 1) * max(year - 1.07, 0))
        a, b, c = (
            ndimage.map_coordinates(texture, [y, at], mode="grid-wrap")
            for texture, at in ((moving, x - travel), (still, x), (rock, x))
        )
        level = np.where(ice, a + standing * b, np.nan if masked else c)
        images.append(0.4 * np.exp(0.1 * (level + 0.3 * rng.normal(size=ice.shape))))
    axes = {"y": 5_090_000 - pixel * (rows[:, 0] + 0.5), "x": 500_000 + pixel * (columns[0] + 0.5)}
    layers = {"glacier": ice, "stable": (np.abs(rows - 47.5) > 38) & (not masked)}
    return xr.Dataset(
        {"reflectance": (("scene", "y", "x"), np.array(images, np.float32))}
        | {name: (("y", "x"), layer) for name, layer in layers.items()},
        axes | {"time": ("scene", dates), "orbit": ("scene", orbits)},
        {"crs": "EPSG:32632"},
    )


def render_flow(speed, ice, dates=DATES):
    """One texture, of which each pixel moves east at its speed, m/yr; all else is stable ground."""
    rng = np.random.default_rng(0)
    rows, columns = np.indices(ice.shape, float)
    images = []
    for year in np.asarray((dates - dates.mean()).days) / 365.25:
        dy, dx = rng.normal(0, 0.2, 2)
        points = [rows + dy, columns + dx - year * speed / 10]
        level = ndimage.map_coordinates(_texture(512, 0.8, 1), points, mode="grid-wrap")
        images.append(0.4 * np.exp(0.1 * (level + 0.3 * rng.normal(size=ice.shape))))
    return xr.Dataset(
        {"reflectance": (("time", "y", "x"), np.float32(images)), "glacier": (("y", "x"), ice)},
        {"time": dates, "y": 5_090_000 - 10 * rows[:, 0], "x": 500_000 + 10 * columns[0]},
        {"crs": "EPSG:32632"},
    )
