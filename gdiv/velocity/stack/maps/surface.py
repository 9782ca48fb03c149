"""Turn the motion of one period, in pixels per year, into velocities on the ground with flags."""

import math
from typing import Any, NamedTuple

import cv2
import numpy as np
import xarray as xr

from gdiv.base.parallel import load_in_task
from gdiv.images.arrays import Image, Mask
from gdiv.images.sampling import pixel_grid
from gdiv.velocity.filters import SMOOTHING, find_slope, is_uphill
from gdiv.velocity.flags import GCOS_THRESHOLD, flag_pixels
from gdiv.velocity.products import layer_attributes
from gdiv.velocity.stack.large.layout import Window, overlap, whole_of, within
from gdiv.velocity.standard_errors import speed_error

YX = ("y", "x")
#: Sigmas at which SciPy ends the Gaussian that smooths the elevation.
TRUNCATION = 4
#: Part of the speed that two standard errors must also exceed for the flag ``uncertain``. The limit
#: in m/yr alone would flag all of an outlet that is known to a twentieth.
UNCERTAIN = 0.25
#: Error of the position of a margin, pixels; it lies anywhere in its pixel, and the error of a cell
#: is too coarse to show that.
MISPLACED = 1 / 3


class Motion(NamedTuple):
    """Maps of one period."""

    velocity: Image  # (2, H, W); pixels per year, to the right and down
    sigma: Image
    pairs: Image
    filled: Mask
    stationary: Mask
    missing: Mask


class Surface:
    """The ice, the scale and the slope in a window of a cube, which is north up."""

    def __init__(self, cube: xr.Dataset, window: Window) -> None:
        spacing = float(cube.attrs["spacing"])
        self.ice: Mask = _read(cube.glacier, window)
        scale = _read(cube.map_scale, window) if "map_scale" in cube.coords else 1
        #: Size of each pixel on the ground.
        self.metres = np.broadcast_to(spacing / scale, self.ice.shape).astype(np.float32)
        self._corner = np.array([window[1].start, window[0].start], np.float32)[:, None, None]
        self._slope = None
        if "elevation" in cube:
            reach = math.ceil(TRUNCATION * SMOOTHING / spacing) + 1
            wide = overlap(window, whole_of(cube.glacier.shape), reach)
            self._slope = find_slope(_read(cube.elevation, wide), spacing)[:, *within(window, wide)]

    def to_velocity(self, motion: Motion, travel: float, fill: bool) -> xr.Dataset:
        """Make the variables of a period whose vectors follow the ice for `travel` years."""
        right, down = _along_paths(motion.velocity, self.ice, travel, self._corner)
        hidden = motion.missing | (motion.filled & (not fill))
        scale = np.where(hidden, np.float32(np.nan), self.metres)
        shear = np.hypot(*np.gradient(np.where(self.ice, motion.velocity, 0), axis=(1, 2)))
        sigma = np.maximum(motion.sigma, MISPLACED * np.nan_to_num(shear) * self.ice)
        layers = {"vx": right, "vy": -down, "vx_error": sigma[0], "vy_error": sigma[1]}
        velocity = xr.Dataset({name: (YX, scale * values) for name, values in layers.items()})
        velocity["v"] = np.hypot(velocity.vx, velocity.vy)
        least = np.minimum(velocity.vx_error, velocity.vy_error)  # a zero vector has no direction
        velocity["v_error"] = np.maximum(speed_error(velocity), least)
        pairs = np.fmax(motion.pairs, 0) * ~motion.missing
        velocity["count"] = (YX, pairs.round().astype(np.int16))
        for name in velocity:
            velocity[name].attrs = layer_attributes(str(name))
        uphill = None if self._slope is None else is_uphill(velocity, self._slope)
        masks = self.ice, motion.filled, motion.stationary
        ice, filled, stationary = (xr.DataArray(mask, dims=YX) for mask in masks)
        limit = (UNCERTAIN * velocity.v).clip(GCOS_THRESHOLD)
        velocity["flags"] = flag_pixels(
            velocity, ice, uphill, limit, filled=filled, stationary=stationary
        )
        return velocity


def _read(layer: xr.DataArray, window: Window) -> Any:
    return np.asarray(load_in_task(layer.data[window]))


def _along_paths(velocity: Image, ice: Mask, travel: float, corner: Image) -> Image:
    """Mean velocity of the ice that starts at each pixel, as for a pair: that halfway along."""
    field = np.where(ice, velocity, np.float32(np.nan))
    known = np.isfinite(field)
    channels = np.dstack(list(field))
    # Positions count from the corner of the whole grid, so that every window rounds them alike.
    starts = corner + pixel_grid((ice.shape[0], ice.shape[1]), np.float32)
    for _ in range(2):  # the place halfway depends on the velocity there
        x, y = np.float32(travel / 2) * np.where(known, velocity, 0) + starts - corner
        sampled = cv2.remap(channels, x, y, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)
        halfway = np.moveaxis(sampled, -1, 0)
        velocity = np.where(known & np.isfinite(halfway), halfway, velocity)
    return velocity
