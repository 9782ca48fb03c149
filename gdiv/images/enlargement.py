"""Measure the true size of pixels that were repeated to fit a finer grid.

Earth Engine and GDAL resample by the nearest neighbour by default. The edges of the large pixels
then lie at the same places in every scene, so they match best at zero motion.
"""

import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image

#: Factor from which an image counts as enlarged. Landsat's 15 m on a grid of 10 m has 1.5.
ENLARGED = 1.3
#: Largest factor that is measured in full, and the distance of the rows that are compared.
LARGEST = 6
#: Side of the window that is measured, pixels, and the least number of edges in it.
SIDE = 128
MIN_EDGES = 200


def measure_enlargement(image: Image) -> float:
    """Find the side of the true pixels of an image (H, W), in its own pixels; 1 if not enlarged.

    Brightness changes only at the edge of a true pixel. Such an edge continues in other rows, which
    tells it from the equal neighbours in saturated or coarsely quantised images.
    """
    window = _with_most_data(image)
    factor = min(_along_rows(window), _along_rows(window.T))
    return factor if factor >= ENLARGED else 1.0


def _with_most_data(image: Image) -> Image:
    if not (valid := np.isfinite(image[::4, ::4])).any():
        return image[:0, :0]
    density = ndimage.uniform_filter(valid.astype(np.float32), SIDE // 4, mode="constant")
    centre = 4 * np.array(np.unravel_index(density.argmax(), density.shape))
    top, left = np.maximum(centre - SIDE // 2, 0)
    return image[top : top + SIDE, left : left + SIDE]


def _along_rows(image: Image) -> float:
    """How much more often an edge is found below another one than beside that place."""
    with np.errstate(invalid="ignore"):
        is_edge = np.abs(np.diff(image.astype(np.float32))) > 0
    above, below = is_edge[:-LARGEST], is_edge[LARGEST:].astype(np.float32)
    if (above * below).sum() < MIN_EDGES:
        return 1.0
    beside = ndimage.uniform_filter1d(below, 2 * LARGEST)
    return float(below[above].sum() / beside[above].sum())


def whole_factor(enlargement: float) -> int:
    """Round an enlargement to the factor by which the pixels are averaged."""
    return int(enlargement + 2 - ENLARGED)


def without_blocks(image: Image, enlargement: float) -> Image:
    """Turn repeated pixels into linearly interpolated ones, without a shift."""
    offsets = np.abs(np.arange(-LARGEST, LARGEST + 1))
    kernel = np.trim_zeros(np.clip(enlargement / 2 + 0.5 - offsets, 0, 1))
    for axis in (0, 1):
        image = ndimage.convolve1d(image, kernel / kernel.sum(), axis, mode="nearest")
    return image


def describe_enlargement(factor: float, spacing: float) -> str:
    """Tell the user that images on a grid of `spacing` metres were matched at their true size."""
    return (
        f"the images were enlarged from pixels of about {factor * spacing:.2g} m, and are matched "
        "at that size; a band with finer pixels would show more: --bands NAME or NUMBER"
    )
