"""Fit the moving and the stationary layer to one pair, and linearise the fit in each cell.

A cell of 4 x 4 pixels is one vector, and so are 16 products, or one product of 16 patches.
"""

from typing import NamedTuple

import numpy as np

from gdiv.images.arrays import Image, Mask
from gdiv.images.compilation import FloatArray, f32, in_place_kernel, small_kernel
from gdiv.images.vectors import (
    LANES,
    Vector,
    fill,
    if_equal,
    if_less,
    load,
    load_square,
    store,
    sum_products,
)
from gdiv.velocity.stack.inputs.cells import CELL, Cells, Numbers, Zones
from gdiv.velocity.stack.inputs.splines import interpolate_square, spline_slopes, spline_weights
from gdiv.velocity.stack.solver.numerics.equations import Equations

#: Penalty of the stationary layer where slow motion makes it look like the moving one. What rock
#: and bare ice show mostly belongs to their material; what snow shows is mostly shading.
ON_GROUND, ON_BARE_ICE, ON_SNOW = 10.0, 0.3, 0.02
#: Penalty that takes a predictor out of the fit.
WITHOUT = f32(1e9)
#: Energy of a patch below which nothing is fitted: a fortieth of the typical one.
FLOOR = f32(0.64)
#: Independent pixels of a window per pixel of a patch: ten patches count, and neighbours correlate.
INDEPENDENT = f32(5.0)
#: Slope per central difference. With 0.5, the steps of a shift overshoot on fine texture.
SLOPE = f32(0.7)
# Terms of a pixel: the first scene, its four predictors, and the gradients of two of them.
FIRST, MOVED, STILL, MEAN, MEAN_MOVED, MOVED_X, MOVED_Y, STILL_X, STILL_Y = range(9)
FITTED, TERMS = 5, 9
#: Position of the product of two terms in a list of all products, after the number of pixels.
PRODUCT = 1 + np.array(
    [[max(p, q) * (max(p, q) + 1) // 2 + min(p, q) for q in range(TERMS)] for p in range(TERMS)]
)
#: Length of that list. Its first vector is for the fit, and its second for the moving layer.
PRODUCTS = 3 * LANES
#: Rows of a fit around its four strengths: the weight of a pixel, and the squared score.
WEIGHT, SCORE = FIRST, FITTED


class Source(NamedTuple):
    """An image that predicts another."""

    image: Image
    spline: Image


class Fit(NamedTuple):
    """Normal equations for shifts in pixels, and the evidence for the motion."""

    moving: Equations  # of each cell, for a shift of the moving layer
    staying: Equations  # of each patch, for a shift of the stationary layer
    both: Equations  # of each patch, for a shift of the second scene
    score: Image  # of each patch; standard score of what the motion explains beyond standing still
    seen: Mask  # cells with data in both scenes


def stationary_penalty(cells: Cells, snow: Image, stationary: bool) -> Image:
    """Penalty of each patch; `snow` is that of each cell. Without `stationary`, it is infinite."""
    on_ice = ON_BARE_ICE * (ON_SNOW / ON_BARE_ICE) ** snow
    penalty = cells.patch_mean(np.where(cells.ice, on_ice, ON_GROUND))
    return penalty if stationary else np.full_like(penalty, np.inf)


def fit_pair(
    first: Image,
    second: Source,
    mean: Source,
    motion: Image,
    chosen: Mask,
    cells: Cells,
    penalty: Image,
    terms: int = TERMS,
) -> Fit:
    """Predict a scene from another and from the mean of other seasons, each moved and still.

    `motion` (cells, 2) is the displacement of the ice that passes each of the `chosen` cells
    halfway. Fewer `terms` are faster: `STILL_X` omits the equations of the patches, and `FITTED`
    all equations.
    """
    of_cells, of_patches, seen = products = (
        np.empty((cells.count, LANES), np.float32),
        np.zeros((len(penalty), PRODUCTS), np.float32),
        np.zeros(cells.count, bool),
    )
    images = first, *second, *mean, cells.zone_image
    motion = np.ascontiguousarray(motion, np.float32)
    _sum_products(*images, motion, chosen, cells.places, cells.zone, cells.patch, terms, *products)
    windows = np.zeros((LANES, len(penalty) + LANES), np.float32)
    around, scratch = cells.windows, np.empty(LANES, np.float32)
    _add_windows(of_patches, around.indptr, around.indices, around.data, scratch, windows)
    layers = np.zeros((FITTED + 1, windows.shape[1]), np.float32)
    _fit_layers(windows, np.concatenate([penalty, np.ones(LANES, np.float32)]), layers)
    moving = np.zeros((cells.count * (terms > FITTED), 5), np.float32)
    staying, both = np.empty((2, len(penalty) * (terms == TERMS), 5), np.float32)
    _linearise_cells(of_cells, seen, cells.patch, layers, moving)
    _linearise_patches(of_patches, layers, staying, both)
    score = np.copysign(np.sqrt(layers[SCORE]), layers[MOVED])[: len(penalty)]
    return Fit(Equations(moving), Equations(staying), Equations(both), score, seen)


@in_place_kernel
def _sum_products(
    first: FloatArray,
    second: FloatArray,
    spline: FloatArray,
    mean: FloatArray,
    mean_spline: FloatArray,
    zones: FloatArray,
    motion: FloatArray,
    chosen: Mask,
    places: Numbers,
    zone: Zones,
    patch: Numbers,
    count: int,
    of_cells: FloatArray,
    of_patches: FloatArray,
    seen: Mask,
) -> None:
    """Sum the products of the first `count` terms over the pixels of each cell and patch."""
    height, width = first.shape
    for cell in range(len(chosen)):
        u, v = motion[cell, 0], motion[cell, 1]
        if not (chosen[cell] and abs(u) < width and abs(v) < height):
            continue
        # The first scene is read at whole pixels, half of the motion upstream.
        left = places[cell, 1] * CELL + int(np.floor(f32(0.5) - f32(0.5) * u))
        top = places[cell, 0] * CELL + int(np.floor(f32(0.5) - f32(0.5) * v))
        x, y = left + int(np.floor(u)), top + int(np.floor(v))
        inside = (left > 0) & (top > 0) & (left + CELL < width) & (top + CELL < height)
        if not inside & (x > 0) & (y > 0) & (x + CELL + 1 < width) & (y + CELL + 1 < height):
            continue
        u, v = u - np.floor(u), v - np.floor(v)
        here, there = top * width + left, y * width + x
        nearest = there + (v >= 0.5) * width + (u >= 0.5)
        target = load_square(first, here)
        valid = if_equal(target * load_square(second, nearest), 0, 0, 1)
        valid = if_equal(load_square(zones, here), zone[cell], valid, 0)
        valid = if_equal(load_square(zones, nearest), zone[cell], valid, 0)

        across, down = spline_weights(u), spline_weights(v)
        moved = interpolate_square(spline, there, across, down)
        mean_moved = interpolate_square(mean_spline, there, across, down)
        terms = target, moved, load_square(second, here), load_square(mean, here), mean_moved
        at, pixels = patch[cell] * PRODUCTS, of_patches[patch[cell], 0]
        if count > FITTED:
            moved_x = interpolate_square(spline, there, spline_slopes(u), down)
            moved_y = interpolate_square(spline, there, across, spline_slopes(v))
            still_x = SLOPE * (load_square(second, here + 1) - load_square(second, here - 1))
            still_y = SLOPE * (
                load_square(second, here + width) - load_square(second, here - width)
            )
            sums = sum_products(valid, (*terms, moved_x, moved_y, still_x, still_y))
            store(of_cells, cell * LANES, sums[1])
            if count == TERMS:
                store(of_patches, at + LANES, load(of_patches, at + LANES) + sums[1])
                store(of_patches, at + 2 * LANES, load(of_patches, at + 2 * LANES) + sums[2])
        store(of_patches, at, load(of_patches, at) + sum_products(valid, terms)[0])
        seen[cell] = of_patches[patch[cell], 0] > pixels


@in_place_kernel
def _add_windows(
    products: FloatArray,
    starts: Numbers,
    others: Numbers,
    weights: FloatArray,
    scratch: FloatArray,
    windows: FloatArray,
) -> None:
    """Add the products around each patch with data into its column of `windows`."""
    for patch in range(len(products)):
        if products[patch, 0] > 0:
            total = fill(0)
            for n in range(np.uintp(starts[patch]), np.uintp(starts[patch + 1])):
                total += weights[n] * load(products, others[n] * PRODUCTS)
            store(scratch, 0, total)
            for lane in range(LANES):
                windows[lane, patch] = scratch[lane]


@small_kernel
def _regress(
    windows: FloatArray, at: int, ridge: tuple[Vector, ...], floor: Vector
) -> tuple[Vector, ...]:
    """Regress the first scene on its predictors, whose energies the `ridge` raises.

    Return the energy that is left, the four strengths, and the energy that only `MOVED` explains.
    """
    n = windows.shape[1]
    # Products of the first scene f, moved m, still s, mean a and moved mean b.
    ff, mf, mm = load(windows, at + n), load(windows, at + 2 * n), load(windows, at + 3 * n)
    sf, sm, ss = load(windows, at + 4 * n), load(windows, at + 5 * n), load(windows, at + 6 * n)
    af, am, sa = load(windows, at + 7 * n), load(windows, at + 8 * n), load(windows, at + 9 * n)
    aa, bf, bm = load(windows, at + 10 * n), load(windows, at + 11 * n), load(windows, at + 12 * n)
    bs, ba, bb = load(windows, at + 13 * n), load(windows, at + 14 * n), load(windows, at + 15 * n)
    # Gaussian elimination, from the last predictor; each letter alone is the inverse of a pivot.
    b = 1 / (bb + ridge[3])
    af, am, sa = af - b * ba * bf, am - b * ba * bm, sa - b * ba * bs
    a = 1 / (aa + ridge[2] - b * ba * ba)
    sf, sm = sf - b * bs * bf - a * sa * af, sm - b * bs * bm - a * sa * am
    s = 1 / (ss + ridge[1] - b * bs * bs - a * sa * sa)
    mf = mf - b * bm * bf - a * am * af - s * sm * sf
    moved = mf / (mm + ridge[0] - b * bm * bm - a * am * am - s * sm * sm)
    still = s * (sf - sm * moved)
    mean = a * (af - am * moved - sa * still)
    mean_moved = b * (bf - bm * moved - bs * still - ba * mean)
    left = ff + floor - b * bf * bf - a * af * af - s * sf * sf - moved * mf
    return left, moved, still, mean, mean_moved, moved * mf


@in_place_kernel
def _fit_layers(windows: FloatArray, penalty: FloatArray, layers: FloatArray) -> None:
    """Fit the window of each patch, and fill its column of `layers`."""
    n, without = windows.shape[1], fill(WITHOUT)
    for at in range(0, n - LANES, LANES):
        pixels = load(windows, at)
        floor = FLOOR * (0.25 + pixels / 85)  # about FLOOR for the 64 of a full patch
        at_rest = _regress(windows, at, (without, floor, floor, without), floor)[FIRST]
        energy = load(windows, at + n * PRODUCT[MOVED, MOVED]) + floor
        alike = load(windows, at + n * PRODUCT[MOVED, STILL]) / energy
        ridge = floor + load(penalty, at) * energy * if_less(alike, 1e-3, 1e-6, alike * alike)
        ridge = if_less(ridge, without, ridge, without)
        still = _regress(windows, at, (floor, ridge, ridge, ridge), floor)[STILL]
        fit = _regress(windows, at, (floor, if_less(still, 0, without, ridge), ridge, ridge), floor)
        weight = pixels / (fit[FIRST] + floor)
        # The moved mean also matches the first scene, whatever the second shows.
        gain = at_rest - fit[FIRST]
        gain = if_less(gain, fit[FITTED], gain, fit[FITTED])
        store(layers, at + n * WEIGHT, weight)
        store(layers, at + n * SCORE, INDEPENDENT * weight * if_less(gain, 0, 0, gain))
        for term in range(MOVED, FITTED):
            store(layers, at + n * term, fit[term])


@small_kernel
def _pull(products: FloatArray, row: int, at: int, layers: FloatArray, patch: int) -> f32:
    """Multiply the residual by the gradient whose products begin `at` a column."""
    total = products[row, at]
    for term in range(MOVED, FITTED):
        total -= layers[term, patch] * products[row, at + term]
    return total


@in_place_kernel
def _linearise_cells(
    products: FloatArray, seen: Mask, patches: Numbers, layers: FloatArray, out: FloatArray
) -> None:
    """Form the normal equations for a shift of the moving layer."""
    x, y = PRODUCT[MOVED_X, FIRST] - LANES, PRODUCT[MOVED_Y, FIRST] - LANES
    for n in range(len(out)):
        patch = patches[n]
        strength = layers[MOVED, patch]
        if seen[n] and strength > 0:
            weight = layers[WEIGHT, patch] * strength
            out[n, 0] = weight * strength * products[n, x + MOVED_X]
            out[n, 1] = weight * strength * products[n, y + MOVED_X]
            out[n, 2] = weight * strength * products[n, y + MOVED_Y]
            out[n, 3] = weight * _pull(products, n, x, layers, patch)
            out[n, 4] = weight * _pull(products, n, y, layers, patch)


@in_place_kernel
def _linearise_patches(
    products: FloatArray, layers: FloatArray, staying: FloatArray, both: FloatArray
) -> None:
    """Form the normal equations for a shift of the stationary layer, and of both layers."""
    for n in range(len(both)):
        weight, m, s = layers[WEIGHT, n], layers[MOVED, n], layers[STILL, n]
        m *= f32(m > 0)
        for k in range(3):
            p, q = k // 2, (k + 1) // 2
            moving = products[n, PRODUCT[MOVED_X + p, MOVED_X + q]]
            cross = products[n, PRODUCT[MOVED_X + p, STILL_X + q]]
            cross += products[n, PRODUCT[STILL_X + p, MOVED_X + q]]
            staying[n, k] = weight * s * s * products[n, PRODUCT[STILL_X + p, STILL_X + q]]
            both[n, k] = staying[n, k] + weight * m * (m * moving + s * cross)
        for p in range(2):
            still = _pull(products, n, PRODUCT[STILL_X + p, FIRST], layers, n)
            moving = _pull(products, n, PRODUCT[MOVED_X + p, FIRST], layers, n)
            staying[n, 3 + p] = weight * s * still
            both[n, 3 + p] = weight * (s * still + m * moving)
