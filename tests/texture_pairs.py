"""Pairs of a texture and the same texture moved by a known displacement."""

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import pixel_grid
from gdiv.pixels.textures import fractal_texture, smooth_field


def shift_texture(u, v, size=160):
    """Return a texture and itself moved by whole pixels, `u` right and `v` down."""
    texture = fractal_texture(256, 1.3, 3)
    reference = texture[40 : 40 + size, 40 : 40 + size]
    return reference, texture[40 - v : 40 - v + size, 40 - u : 40 - u + size]


def move_texture(flow, seed=0, size=128):
    """Return a texture and the same texture moved exactly by a `(2, H, W)` flow, with splines."""
    spline = ndimage.spline_filter(fractal_texture(256, 1.5, seed), mode="grid-wrap")
    grid = np.stack(np.meshgrid(np.arange(size), np.arange(size), indexing="xy")).astype(np.float32)
    origins = invert_flow(np.broadcast_to(flow, grid.shape).astype(np.float32))
    return [
        ndimage.map_coordinates(
            spline, points[::-1] + 40, order=3, mode="grid-wrap", prefilter=False
        ).astype(np.float32)
        for points in (grid, origins)
    ]


def random_flow(shape, reach, rng):
    """Draw a flow up to `reach` pixels: smooth motion, or a tongue between stable banks."""
    side = min(shape)
    length = rng.uniform(0.3, 1.2) * side
    angle = rng.uniform(0, 2 * np.pi) + 0.5 * smooth_field(shape, length, rng)
    speed = rng.uniform(0, reach) * np.clip(1 + 0.3 * smooth_field(shape, length, rng), 0, 2)
    if rng.random() < 0.5:
        banks = smooth_field(shape, rng.uniform(0.3, 0.8) * side, rng)
        tongue = (banks > rng.normal(-0.3, 0.3)).astype(np.float32)
        speed *= ndimage.gaussian_filter(tongue, rng.uniform(1.5, 6))
    misregistration = rng.normal(0, 0.2, size=(2, 1, 1))
    flow = speed * np.stack([np.cos(angle), np.sin(angle)]) + misregistration
    return flow.astype(np.float32)


def make_clean_pairs():
    """Make four `(pair, flow)`: smooth motion, and tongues between stable banks."""
    flows = [random_flow((128, 128), 6, np.random.default_rng([7, i])) for i in range(4)]
    return [(np.stack(move_texture(flow, seed)), flow) for seed, flow in enumerate(flows)]


def invert_flow(flow, steps=8):
    """Find the position `x` in the reference that moves to each pixel `p` of the secondary.

    The fixed-point iteration for ``x + flow(x) = p`` converges where neighbouring displacements
    differ by less than a pixel per pixel.
    """
    grid = pixel_grid(flow.shape[-2:])
    points = grid - flow
    for _ in range(steps):
        displacement = np.stack([sample_at(component, points) for component in flow])
        points = grid - displacement
    return points


def sample_at(image, points):
    """Sample an image bilinearly at columns and rows ``(2, ...)``, with SciPy."""
    columns, rows = points
    return ndimage.map_coordinates(image, [rows, columns], order=1, mode="nearest")
