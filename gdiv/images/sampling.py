"""Pixel grids, interpolation, and composing and inverting displacements."""

import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Flow, Image, Mask, Points

#: Fixed-point steps that invert a flow.
INVERSION_STEPS = 8


def pixel_grid(shape: tuple[int, int], dtype: type = np.float32) -> Points:
    """Column and row of each pixel, ``(2, H, W)``; float32 is exact up to 16 million rows."""
    rows, columns = np.indices(shape, dtype)
    return np.stack([columns, rows])


def sample_at(image: Image, points: Points, outside: float | None = None) -> Image:
    """Sample an image bilinearly at points ``(2, ...)``; NaN spreads to adjacent points.

    Beyond the frame, the value is `outside`, or by default that of the nearest pixel.
    """
    columns, rows = points
    if outside is None:
        return ndimage.map_coordinates(image, [rows, columns], order=1, mode="nearest")
    return ndimage.map_coordinates(image, [rows, columns], order=1, cval=outside)


def compose_flows(first: Flow, second: Flow, outside: float | None = None) -> Flow:
    """Compose the flows from a to b and from b to c, on the grid of a; see `sample_at`."""
    points = pixel_grid(first.shape[-2:]) + np.nan_to_num(first)
    return np.stack(
        [one + sample_at(two, points, outside) for one, two in zip(first, second, strict=True)]
    )


def forward_backward_error(forward: Flow, backward: Flow) -> Image:
    """Residual after applying the forward and then the backward flow, in pixels.

    It is large where one direction is wrong or the surface has changed. Errors common to both
    directions cancel, so a small value does not prove a correct match.
    """
    return np.hypot(*compose_flows(forward, backward))


def invert_flow(flow: Flow) -> Points:
    """Find the position `x` in the reference that moves to each pixel `p` of the secondary.

    The fixed-point iteration for ``x + flow(x) = p`` converges where neighbouring displacements
    differ by less than a pixel per pixel.
    """
    grid = pixel_grid(flow.shape[-2:])
    points = grid - flow
    for _ in range(INVERSION_STEPS):
        displacement = np.stack([sample_at(component, points) for component in flow])
        points = grid - displacement
    return points


def stays_inside(flow: Flow, rim: int = 0) -> Mask:
    """Mark the pixels that end at least `rim` pixels inside the frame; False for NaN."""
    height, width = flow.shape[-2:]
    column, row = pixel_grid((height, width)) + flow
    across = (column >= rim) & (column <= width - 1 - rim)
    return across & (row >= rim) & (row <= height - 1 - rim)
