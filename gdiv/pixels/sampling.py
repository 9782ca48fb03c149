"""Pixel grids and interpolation."""

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Image, Points


def pixel_grid(shape: tuple[int, int], dtype: type = np.float32) -> Points:
    """Column and row of each pixel, ``(2, H, W)``; float32 is exact up to 16 million rows."""
    rows, columns = np.indices(shape, dtype)
    return np.stack([columns, rows])


def sample_at(image: Image, points: Points) -> Image:
    """Sample an image bilinearly at points ``(2, ...)``; NaN spreads to adjacent points.

    Beyond the frame, the value is that of the nearest pixel.
    """
    columns, rows = points
    return ndimage.map_coordinates(image, [rows, columns], order=1, mode="nearest")
