"""Kernels of the matcher TV-L1, which each pass over the pixels once and work in place."""

import numpy as np

from gdiv.images.compilation import FloatArray, exact_kernel, f32


@exact_kernel
def fit_images(
    flow: FloatArray, gradient: FloatArray, offset: FloatArray, squared: FloatArray, limit: f32
) -> None:
    """Move a flow ``(2, H, W)`` towards equal images, by at most `limit` times the gradient."""
    for y in range(offset.shape[0]):
        for x in range(offset.shape[1]):
            right, down = gradient[0, y, x], gradient[1, y, x]
            step = (offset[y, x] + (right * flow[0, y, x] + down * flow[1, y, x])) / squared[y, x]
            step = limit if step > limit else -limit if step < -limit else step
            flow[0, y, x] -= step * right
            flow[1, y, x] -= step * down


@exact_kernel
def project(
    component: FloatArray,
    target: FloatArray,
    across: FloatArray,
    down: FloatArray,
    step: f32,
    tightness: f32,
) -> None:
    """Take one step of Chambolle's projection; `across` and `down` are the dual variables."""
    height, width = component.shape
    for y in range(height):
        below = y + (y + 1 < height)
        for x in range(width):
            a = step * (component[y, x + 1] - component[y, x]) if x + 1 < width else f32(0)
            b = step * (component[below, x] - component[y, x])
            norm = f32(1) + np.sqrt(a * a + b * b) / tightness
            across[y, x], down[y, x] = (across[y, x] - a) / norm, (down[y, x] - b) / norm
        for x in range(width):
            component[y, x] = target[y, x] - (across[y, x] + down[y, x])
        for x in range(width - 1):
            component[y, x + 1] += across[y, x]
        if y > 0:
            for x in range(width):
                component[y, x] += down[y - 1, x]
