"""Measure the shift between two images, from blocks of stable ground."""

import math
from collections.abc import Iterator

import cv2
import numpy as np
import numpy.typing as npt

from gdiv.pixels.arrays import Image, Mask, as_image
from gdiv.pixels.contrast import local_contrast
from gdiv.pixels.statistics import nmad, pool_components

#: Side of a block in pixels; blocks overlap by half.
BLOCK = 64
#: Minimum fraction of stable ground in a block.
MIN_GROUND = 0.3
#: Maximum spread of the blocks in pixels; above it, the ground has no common shift.
MAX_SPREAD = 0.5
#: Minimum number of blocks for a shift.
MIN_BLOCKS = 4
#: Maximum shift of a block in pixels; larger shifts are false matches.
MAX_SHIFT = 4.0
#: Neighbourhood of the local contrast in pixels. Illumination changes slopes over long distances:
#: on the twin, the seasonal change in illumination causes up to 0.09 pixels of apparent motion with
#: a neighbourhood of 5 pixels, and at most 0.04 with 2.
CONTRAST_SIGMA = 2.0
#: Limits of the ECC iteration, and the side of its Gaussian filter in pixels.
ECC_ITERATIONS = 50
ECC_TOLERANCE = 1e-4
ECC_FILTER = 5
#: Pixels of a strip. Larger scenes are processed in strips to limit memory, each with its own
#: floor of the local contrast.
STRIP_PIXELS = 4_000_000
#: Rows around a strip that influence its local contrast: four standard deviations.
STRIP_HALO = 8


def measure_shift(reference: Image, secondary: Image, stable: Mask) -> dict[str, float]:
    """Measure the shift of stable ground from the reference to the secondary image.

    Parameters
    ----------
    reference, secondary : ndarray, shape (H, W)
        Images on any scale of brightness. NaN is no data.
    stable : ndarray of bool, shape (H, W)
        Stable ground without snow.

    Returns
    -------
    dict
        ``shift_x``, ``shift_y``: median shift of the blocks in pixels. ``shift_spread``: NMAD of
        the blocks around it. ``before``: NMAD around zero, the misfit without correction.
        ``blocks``: number of blocks. With fewer than four blocks the shift is zero and the spreads
        are NaN.

    Notes
    -----
    In each block of 64 pixels, OpenCV finds the translation that maximises the enhanced
    correlation coefficient over stable ground (Evangelidis and Psarakis 2008,
    https://doi.org/10.1109/TPAMI.2008.113). This method interpolates the secondary image and
    excludes masked pixels from the sums. Fourier correlation of windows does neither, and recovered
    only half to four fifths of a known shift.

    Examples
    --------
    >>> from scipy import ndimage
    >>> texture = ndimage.gaussian_filter(np.random.default_rng(0).normal(size=(160, 161)), 1.5)
    >>> shift = measure_shift(texture[:, 1:], texture[:, :-1], np.ones((160, 160), bool))
    >>> round(shift["shift_x"], 1), round(abs(shift["shift_y"]), 1), shift["blocks"]
    (1.0, 0.0, 16)
    """
    strips = _contrast_strips(as_image(reference), as_image(secondary), stable)
    x, y = np.concatenate([_block_shifts(*strip) for strip in strips]).T
    if x.size < MIN_BLOCKS:
        return {
            "shift_x": 0.0,
            "shift_y": 0.0,
            "before": float("nan"),
            "shift_spread": float("nan"),
            "blocks": int(x.size),
        }
    return {
        "shift_x": float(np.median(x)),
        "shift_y": float(np.median(y)),
        "before": float(pool_components(nmad(x, 0), nmad(y, 0))),
        "shift_spread": float(pool_components(nmad(x), nmad(y))),
        "blocks": int(x.size),
    }


def _contrast_strips(
    reference: Image, secondary: Image, stable: Mask
) -> Iterator[tuple[Image, Image, npt.NDArray[np.uint8]]]:
    """Local contrast of both images and their stable ground, in strips that overlap like blocks."""
    height, width = reference.shape
    rows = BLOCK * math.ceil(STRIP_PIXELS / width / BLOCK)
    for top in range(0, height, rows):
        bottom = top + rows + BLOCK // 2
        outer = slice(max(top - STRIP_HALO, 0), bottom + STRIP_HALO)
        kept = slice(top - outer.start, bottom - outer.start)
        first = local_contrast(reference[outer], CONTRAST_SIGMA)[kept]
        second = local_contrast(secondary[outer], CONTRAST_SIGMA)[kept]
        ground = stable[top:bottom] & np.isfinite(first) & np.isfinite(second)
        yield np.nan_to_num(first), np.nan_to_num(second), ground.astype(np.uint8)


def _block_shifts(
    reference: Image, secondary: Image, ground: npt.NDArray[np.uint8]
) -> npt.NDArray[np.float64]:
    """Plausible shifts (x, y) of the blocks with enough stable ground, ``(N, 2)``."""
    shifts = []
    for row in range(0, ground.shape[0] - BLOCK + 1, BLOCK // 2):
        for column in range(0, ground.shape[1] - BLOCK + 1, BLOCK // 2):
            block = (slice(row, row + BLOCK), slice(column, column + BLOCK))
            if ground[block].mean() < MIN_GROUND:
                continue
            shift = _translation(reference[block], secondary[block], ground[block])
            if np.hypot(*shift) < MAX_SHIFT:
                shifts.append(shift)
    return np.array(shifts).reshape(-1, 2)


def _translation(
    reference: Image, secondary: Image, mask: npt.NDArray[np.uint8]
) -> tuple[float, float]:
    """ECC translation (x, y) of one block in pixels; infinite where it does not converge."""
    start = np.eye(2, 3, dtype=np.float32)
    criteria = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, ECC_ITERATIONS, ECC_TOLERANCE)
    try:
        _, warp = cv2.findTransformECC(
            reference, secondary, start, cv2.MOTION_TRANSLATION, criteria, mask, ECC_FILTER
        )
    except cv2.error:
        return np.inf, np.inf
    return float(warp[0, 2]), float(warp[1, 2])
