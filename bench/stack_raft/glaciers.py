"""Synthetic valley glaciers with a plausible flow. All ranges of values were chosen by eye."""

import math
from collections.abc import Callable

import cv2
import numpy as np
from numpy.random import Generator
from scipy import ndimage, sparse
from scipy.sparse.linalg import splu

#: Side of the map of a glacier, which has about half the resolution of the scenes.
CANVAS = 224


def invent_glacier(seed: int) -> np.ndarray:
    """Make four maps: the distance into the outline, two of the flow, and the altitude."""
    rng = np.random.default_rng(seed)
    ice, snout = _draw_outline(rng)
    ones = np.ones(ice.shape)
    nearest = ndimage.distance_transform_edt(~ice, return_indices=True)[1]

    # 1. The walls hold the ice back, so it is thick and soft in the middle.
    wall = ice & ~ndimage.binary_erosion(ice)
    depth = _factorise_diffusion(ice, ones, wall * rng.uniform(0.15, 2))(ones)
    conductivity = (depth / depth.max()) ** rng.uniform(0.5, 1.3) * np.exp(0.3 * _noise(rng, 10))

    # 2. The ice flows from the accumulation area to where it melts.
    rows, columns = np.indices(ice.shape)
    to_snout = np.where(ice, np.hypot(columns - snout[0], rows - snout[1]), 1e3)
    drain = _factorise_diffusion(ice, conductivity + 1e-4, 1.0 * (to_snout < to_snout.min() + 4))
    altitude = np.zeros(ice.shape)
    altitude[ice] = drain(ones)[ice].argsort().argsort() / ice.sum()
    balance = np.minimum(altitude, rng.uniform(0.3, 1))
    balance = balance - balance[ice].mean() * rng.uniform(0.8, 1)
    slope = np.stack(np.gradient(drain(balance)[*nearest])[::-1])
    flux = ndimage.gaussian_filter(-conductivity * slope * ice, (0, 0.8, 0.8))

    # 3. The speed follows the flux, with steeper and flatter reaches, and icefalls.
    altitude = ndimage.gaussian_filter(altitude[*nearest], 1.5)
    speed = (np.hypot(*flux) + 1e-9) ** rng.uniform(0.35, 0.9)
    speed *= np.exp(rng.uniform(0, 0.3) * _noise(rng, 9))
    speed /= np.quantile(speed[ice], 0.9)
    for _ in range(rng.integers(3)):
        distance = (altitude - rng.uniform(0.1, 0.8)) / rng.uniform(0.02, 0.12)
        speed *= 1 + rng.uniform(0, 1.3) * np.exp(-(distance**2))
    angle = np.arctan2(flux[1], flux[0]) + rng.uniform(0, 0.2) * _noise(rng, 9)
    layers = _signed_distance(ice), speed * np.cos(angle), speed * np.sin(angle), altitude
    return np.stack(layers).astype(np.float32)


def _draw_outline(rng: Generator) -> tuple[np.ndarray, np.ndarray]:
    """Draw a trunk with tributaries that widen into basins; return the ice and its snout."""
    drawn, points = np.zeros((CANVAS, CANVAS), np.uint8), []
    snout = np.array([CANVAS / 2 + rng.uniform(-40, 40), rng.uniform(12, 50)])
    start, heading = snout, math.pi / 2
    radius = math.exp(rng.uniform(math.log(4), math.log(20)))
    for branch in range(1 + rng.integers(7)):
        steps = rng.integers(15, 60) if branch else rng.integers(40, 110)
        bends, swells = ndimage.gaussian_filter1d(rng.standard_normal((2, steps)), 7, axis=1)
        basin, position = rng.uniform(0, 1.6), start
        for step in range(steps):
            heading += 0.2 * bends[step]
            position = position + 2 * np.array([math.cos(heading), math.sin(heading)])
            width = radius * math.exp(1.2 * swells[step]) * (1 + basin * (step / steps) ** 2)
            width *= 1 if branch else min(1, 0.5 + step / 20)
            cv2.circle(drawn, tuple(position.astype(int).tolist()), int(width), 1, -1)
            points.append((position, heading, width))
        start, heading, radius = points[rng.integers(len(points) // 5, len(points))]
        heading += rng.choice([-1, 1]) * rng.uniform(0.5, 1.4)
        radius = np.clip(radius * rng.uniform(0.3, 0.9), 2.5, 16)

    roughness = rng.uniform(0.3, 2.5) * (_noise(rng, 4) + 0.5 * _noise(rng, 1.5))
    ice = _signed_distance(drawn > 0) + roughness > 0
    ice &= _noise(rng, rng.uniform(2, 5)) < rng.uniform(2.2, 4.5)  # nunataks
    ice[[0, -1]] = ice[:, [0, -1]] = False
    parts = ndimage.label(ice)[0]
    return parts == np.bincount(parts[ice]).argmax(), snout


def _factorise_diffusion(
    ice: np.ndarray, conductivity: np.ndarray, loss: np.ndarray
) -> Callable[[np.ndarray], np.ndarray]:
    """Return a solver of ``-div(conductivity grad u) + loss u = source`` on the ice."""
    number = np.full(ice.shape, -1)
    number[ice] = np.arange(ice.sum())
    first = np.r_[number[:, :-1].ravel(), number[:-1].ravel()]
    second = np.r_[number[:, 1:].ravel(), number[1:].ravel()]
    is_link = (first >= 0) & (second >= 0)
    first, second, on_ice = first[is_link], second[is_link], conductivity[ice]
    between = (on_ice[first] + on_ice[second]) / 2
    links = sparse.coo_array((between, (first, second)), (len(on_ice), len(on_ice)))
    links = links + links.T
    factors = splu((sparse.diags_array(links.sum(1) + loss[ice]) - links).tocsc())

    def solve(source: np.ndarray) -> np.ndarray:
        solution = np.zeros(ice.shape)
        solution[ice] = factors.solve(source[ice])
        return solution

    return solve


def _signed_distance(ice: np.ndarray) -> np.ndarray:
    return ndimage.distance_transform_edt(ice) - ndimage.distance_transform_edt(~ice)


def _noise(rng: Generator, sigma: float) -> np.ndarray:
    field = cv2.GaussianBlur(rng.standard_normal((CANVAS, CANVAS)), (0, 0), sigma)
    return field / field.std()
