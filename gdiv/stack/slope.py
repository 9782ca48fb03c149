"""Find the slope of the terrain, and the ice that seems to move against it."""

import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.pixels.arrays import Image

#: Standard deviation of the smoothing of the terrain, m, since ice responds to the slope over
#: several ice thicknesses.
SMOOTHING = 300.0
#: Minimum slope with a well-defined direction, degrees.
MIN_SLOPE = 3.0
#: Minimum speed with a well-defined direction, in standard errors.
MIN_SIGNAL = 3.0
#: Maximum angle between motion and steepest descent, degrees.
MAX_ANGLE = 90.0


def find_slope(elevation: Image, spacing: float) -> Image:
    """Compute the smoothed rise along rows and columns, (2, H, W); NaN without an elevation."""
    is_valid = np.isfinite(elevation)
    sigma = SMOOTHING / spacing
    weight = ndimage.gaussian_filter(is_valid.astype(float), sigma)
    smooth = ndimage.gaussian_filter(np.where(is_valid, elevation, 0.0), sigma)
    smooth = np.divide(smooth, weight, out=np.full(smooth.shape, np.nan), where=weight > 0)
    return np.where(is_valid, np.gradient(smooth, spacing), np.nan)


def is_uphill(velocity: xr.Dataset, slope: Image) -> xr.DataArray:
    """Mark pixels that move uphill, where slope and speed both have a well-defined direction.

    `slope` is from `find_slope`. The rows of the velocity must run towards lower ``y``.
    """
    down, right = slope  # rows run towards lower y
    steep = np.degrees(np.arctan(np.hypot(down, right))) >= MIN_SLOPE
    speed = np.hypot(velocity.vx, velocity.vy)
    # The steepest descent is (-right, down) along the x and y axes of the map.
    along = velocity.vx * -right + velocity.vy * down
    uphill = along < speed * np.hypot(down, right) * np.cos(np.radians(MAX_ANGLE))
    return uphill & steep & (speed >= MIN_SIGNAL * velocity.v_error)
