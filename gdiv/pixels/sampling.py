"""The positions of pixels."""

import numpy as np

from gdiv.pixels.arrays import Points


def pixel_grid(shape: tuple[int, int], dtype: type = np.float32) -> Points:
    """Column and row of each pixel, ``(2, H, W)``; float32 is exact up to 16 million rows."""
    rows, columns = np.indices(shape, dtype)
    return np.stack([columns, rows])
