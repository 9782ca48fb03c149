"""Operations on a motion in cells."""

from typing import Any

import cv2
import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.pixels.cells import CELL, PATCH, pool


def enlarge(layers: Image, factor: int) -> Image:
    """Interpolate layers from cells to pixels."""
    return np.array([cv2.resize(each, None, fx=factor, fy=factor) for each in layers], np.float32)


def pad_to_patches(layers: Any) -> Any:
    """Add zeros below and to the right, up to whole patches of eight pixels."""
    sides = [(0, -side % PATCH) for side in layers.shape[-2:]]
    return np.pad(layers, [(0, 0)] * (layers.ndim - 2) + sides)


def to_pixels(motion: Flow, ice: Mask) -> Flow:
    """Interpolate a motion to the pixels, so that `to_cells` nearly restores it."""
    motion = continue_beyond(motion, pool(ice, CELL) > 0)
    blurred = to_cells(enlarge(motion, CELL), ice)
    return enlarge(2 * motion - blurred, CELL)


def to_cells(flow: Flow, ice: Mask) -> Flow:
    """Average the motion of the ice over each cell, and continue it beyond."""
    share = pool(ice, CELL)
    sums = np.stack([pool(each * ice, CELL) for each in flow])
    return continue_beyond(sums / np.where(share > 0, share, 1), share > 0)


def continue_beyond(motion: Flow, ice: Mask) -> Flow:
    """Give each cell off the ice the motion of the nearest one on it."""
    nearest = ndimage.distance_transform_edt(~ice, return_distances=False, return_indices=True)
    return np.ascontiguousarray(motion[:, *nearest], np.float32)


def median_of_ice(motion: Flow, ice: Mask, side: int) -> Flow:
    """Filter a motion that is continued beyond the ice."""
    filtered = [cv2.medianBlur(each, side) for each in continue_beyond(motion, ice)]
    return np.array(filtered, np.float32)
