"""Synthetic flow in real outlines, with icefalls, fronts and dead ice. Ranges are chosen by eye."""

import cv2
import numpy as np
from numpy.random import Generator
from scipy import ndimage, sparse
from scipy.sparse.linalg import spsolve

from gdiv.images.arrays import Flow, Image, Mask
from gdiv.images.sampling import pixel_grid
from gdiv.velocity.stack.inputs.cells import local_mean, pool
from training.real_ice import log_uniform, smooth_noise

#: Side of a drawn glacier, and of the cells in which its drainage is solved; pixels.
SIDE, COARSE = 160, 4
#: Range of the size of an outline.
ZOOMS = (0.35, 1.5)
#: Shares of the glaciers with an icefall, and with a front at which the ice is still fast.
ICEFALLS, FRONTS = 0.4, 0.2


def drain(outline: Mask, rng: Generator) -> Image:
    """Turn and scale an outline, and let its ice drain to its upper tip.

    The layers (h, w, 4) are the share of ice, both components of the flux, and a profile that
    vanishes at the margins.
    """
    share = ndimage.rotate(pool(outline, COARSE), rng.uniform(0, 360), order=1)
    share = np.pad(ndimage.zoom(share, log_uniform(*ZOOMS, rng), order=1), SIDE // COARSE // 2)
    ice = share > 0.3
    lines = [sparse.diags([1.0, 1.0], [-1, 1], (count, count)) for count in ice.shape[::-1]]
    links = sparse.kronsum(*lines, "csr")[ice.ravel()][:, ice.ravel()]
    snowfall = np.ones(links.shape[0])

    # Snow falls everywhere and flows down the surface, which is held low at the tip.
    outlet = 1e-7 + (np.arange(len(snowfall)) < 0.01 * len(snowfall))
    height, profile = np.zeros((2, *ice.shape), np.float32)
    height[ice] = spsolve(sparse.diags(links @ snowfall + outlet) - links, snowfall)
    drag = rng.uniform(1, 4.5) ** -2
    profile[ice] = spsolve((4 + drag) * sparse.eye(len(snowfall)) - links, snowfall)
    slopes = [(height - np.roll(height, -1, axis)) * np.roll(ice, -1, axis) for axis in (1, 0)]
    flux = np.stack([local_mean(slope, ice, 1.5) for slope in slopes])
    # Thick ice carries the larger flux, so the speed varies less than the flux does.
    return np.dstack([share, *(flux / (np.hypot(*flux) + 1e-3) ** 0.7), profile]).astype("f4")


def draw_flow(basin: Image, rng: Generator) -> tuple[Mask, Flow]:
    """Cut a square from the result of `drain`, and vary its flow; a twentieth exceeds one."""
    cells = SIDE // COARSE
    top, left = rng.choice(np.argwhere(basin[..., 0] > 0.9)) - cells // 2
    part = cv2.resize(basin[top : top + cells, left : left + cells], (SIDE, SIDE))
    share, right, down, profile = np.moveaxis(part, -1, 0)
    ice, profile = share > 0.5, profile / profile.max()

    sliding = rng.uniform(-1.2, 0.8)
    if sliding > 0:
        profile = sliding + (1 - sliding) * profile
    else:  # outlines also include ice that is dead
        dead = rng.uniform(0, 0.3) * (1 + smooth_noise(SIDE, 48, rng)).clip(0, 2)
        profile = (profile - dead).clip(0)
    faster = smooth_noise(SIDE, 56, rng) + 0.3 * smooth_noise(SIDE, 20, rng)
    turned = 0.5j * smooth_noise(SIDE, 48, rng)
    flow = (right + 1j * down) * profile * np.exp(rng.uniform(0.1, 0.5) * (faster + turned))

    along, across = _measure_from(rng.choice(np.argwhere(ice)), flow)
    if rng.random() < ICEFALLS:
        distance = np.hypot(along / log_uniform(12, 45, rng), across / log_uniform(15, 90, rng))
        flow *= 1 + log_uniform(0.7, 12, rng) * np.exp(-(distance**2))
    if rng.random() < FRONTS:
        ice &= along < rng.uniform(15, 60)
    flow /= np.quantile(abs(flow[ice]), 0.95) + 1e-6
    return ice, np.array([flow.real, flow.imag], np.float32)


def _measure_from(place: np.ndarray, flow: np.ndarray) -> tuple[Image, Image]:
    """Measure the distance of each pixel from a place, along its flow and across it."""
    x, y = pixel_grid((SIDE, SIDE), np.float32)
    turned = (x - place[1] + 1j * (y - place[0])) * np.exp(-1j * np.angle(flow[*place]))
    return turned.real, turned.imag
