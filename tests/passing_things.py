"""Things that move through the scenes of `two_layers.py`, but are not the ice."""

import numpy as np
import pandas as pd
from scipy import ndimage
from scipy.special import expit

from gdiv.pixels.textures import fractal_texture


def crowded_dates(summers=4, scenes=12):
    """Dates of two orbits that pass two and eight days after each other, from August on."""
    days = 10 * (np.arange(scenes) // 2) + 2 * (np.arange(scenes) % 2)
    starts = [pd.Timestamp(2020 + n, 8, 5 + n) for n in range(summers)]
    return pd.DatetimeIndex([each + pd.Timedelta(day, "D") for each in starts for day in days])


def ragged_line(length, seed=5):
    """The profile of a ridge or a front, pixels."""
    return 8 * ndimage.gaussian_filter1d(np.random.default_rng(seed).normal(size=length), 1.5)


def with_shadow(cube):
    """The shadow of a jagged ridge crosses the ice in each autumn, by nearly one pixel per day."""
    rows, columns = np.indices(cube.glacier.shape)
    ridge = ragged_line(cube.sizes["x"])[columns]
    days = cube.time.dt.dayofyear.values[:, None, None] - 215
    light = 1 - 0.75 * expit(2 * (25 + 0.8 * days - rows - ridge))
    return cube.assign(reflectance=cube.reflectance * light.astype(np.float32))


def with_thin_shadows(cube):
    """A pattern of shade that no mask removes crosses the ice in each autumn."""
    pattern, (height, width) = fractal_texture(256, 1.0, 9), cube.glacier.shape
    days = cube.time.dt.dayofyear.values - 215
    shade = [ndimage.shift(pattern, (0.3 * day, 0), mode="wrap", order=1) for day in days]
    light = np.exp(0.2 * np.array(shade)[:, :height, :width] * cube.glacier.values)
    return cube.assign(reflectance=cube.reflectance * light.astype(np.float32))


def with_front(cube, start, rate):
    """Dark rock replaces the ice from the east; the front retreats by pixels a year."""
    rows, columns = np.indices(cube.glacier.shape)
    years = (cube.time - cube.time[0]).dt.days.values[:, None, None] / 365.25
    is_rock = expit(2 * (columns + ragged_line(len(rows))[rows] - start + rate * years))
    rock = 0.12 * np.exp(0.1 * fractal_texture(512, 0.8, 7)[: len(rows), : rows.shape[1]])
    rock = rock * np.random.default_rng(0).normal(1, 0.001, is_rock.shape)  # else it is a copy
    images = cube.reflectance + is_rock * cube.glacier.values * (rock - cube.reflectance)
    return cube.assign(reflectance=images.astype(np.float32))


def with_parallax(cube, pixels):
    """Every second scene is of another orbit, which displaces rough terrain to the east."""
    rows, columns = np.indices(cube.glacier.shape, float)
    relief = ndimage.gaussian_filter(np.random.default_rng(3).normal(size=rows.shape), 4)
    points = [rows, columns + pixels * relief / relief.std()]
    images = cube.reflectance.copy()
    for scene in range(1, len(images), 2):
        images[scene] = ndimage.map_coordinates(images[scene], points, mode="nearest")
    orbits = np.where(np.arange(len(images)) % 2, 65, 108)
    return cube.assign(reflectance=images).assign_coords(orbit=("scene", orbits))
