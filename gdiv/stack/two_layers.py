"""Fit the moving and the stationary layer to one pair, and linearise the fit in each cell.

The fit needs only the sums of the products of its *terms*, which are images such as the first and
the moved scene. `fit_pair` takes four steps, each a kernel of vector instructions (`tracing.py`):

1. `_sum_products` adds these products in each cell and patch; 16 lanes hold the pixels of a cell.
2. `_add_windows` adds the patches around each patch.
3. `_fit_layers` solves the regressions; eight lanes hold eight windows.
4. `_linearise` forms the normal equations for a change of the motion.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, Cells
from gdiv.pixels.equations import Equations
from gdiv.pixels.splines import interpolate_down, spline_slopes, spline_weights
from gdiv.pixels.tracing import (
    LANES,
    REGISTER,
    Array,
    Number,
    Value,
    Variable,
    absolute,
    accumulate,
    divide,
    dot,
    fill,
    join,
    lane,
    load,
    load_square,
    maximum,
    minimum,
    prefetch,
    split,
    store,
    sum_each,
    traced_kernel,
    traced_range,
    when,
    where,
)

#: Penalty of the stationary layer where slow motion makes it look like the moving one. What rock
#: shows belongs to its material; part of what ice shows is shading.
ON_GROUND, ON_ICE = 10.0, 0.15
#: Penalty of the unmoved second scene on ice where nothing stays in place for years. A blend of the
#: unmoved and the moved scene imitates any shorter motion and averages their noise, so with a small
#: penalty, slow ice reads about 1.3 pixels per pair. Chosen on the decade of the Rhone Glacier.
WITHOUT_PATTERN = 4.0
#: Correlation in place from which that penalty is gone, since it would hold the ice back. The
#: tongue of the Rhone Glacier has 0.05, and real rock under a synthetic flow 0.4.
PATTERN = 0.35
#: Penalty that takes a predictor out of the fit.
WITHOUT = 1e9
#: Energy of a patch below which nothing is fitted: a fortieth of the typical one.
FLOOR = 0.64
#: Independent pixels of a window per pixel of a patch. The Gaussian window has the weight of ten
#: patches, and neighbouring pixels correlate so that half of them count.
INDEPENDENT = 5.0
#: Slope per central difference. With 0.5, the steps of a shift overshoot on fine texture.
SLOPE = 0.7
# Terms of a pixel: the first scene, its four predictors, and the gradients of two of them.
FIRST, MOVED, STILL, MEAN, MEAN_MOVED, MOVED_X, MOVED_Y, STILL_X, STILL_Y = range(9)
#: Numbers of terms that suffice for the scores, for the equations of the cells, and for all.
FITTED, OF_CELLS, TERMS = 5, 7, 9
#: All pairs of terms, and the position of their product in a list that begins with the pixel count.
FACTORS = [(p, q) for p in range(TERMS) for q in range(p + 1)]
PRODUCT = 1 + np.array(
    [[FACTORS.index((max(p, q), min(p, q))) for q in range(TERMS)] for p in range(TERMS)]
)
#: Length of that list. Its first vector is for the fit, and its second for the moving layer.
PRODUCTS = 3 * LANES
#: The rows of a fit are the strengths of the four predictors, under their numbers as terms. The
#: row before them holds the weight of a pixel, and that after them the squared score.
WEIGHT, SCORE = FIRST, FITTED
#: Pixels by which rows are fetched ahead; a dozen cells take longer than a read from memory.
AHEAD = 12 * CELL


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
    products: Image  # (patches, products); summed over each patch alone

    @property
    def overlap(self) -> Image:
        """The product of the first and the moved scene in each patch, and their mean energy."""
        energies = self.products[:, PRODUCT[FIRST, FIRST]] + self.products[:, PRODUCT[MOVED, MOVED]]
        return np.column_stack([self.products[:, PRODUCT[FIRST, MOVED]], energies / 2])

    def correlate(self, patches: Mask) -> float:
        """Correlate the first and the moved scene in some patches; zero without any."""
        product, energy = patches.astype(np.float32) @ self.overlap
        return float(product / (energy + 1e-6))


def stationary_penalties(cells: Cells, stationary: bool, in_place: Image | float = 1.0) -> Image:
    """Penalise the unmoved second scene and the mean in each patch, (2, patches).

    `in_place` is the correlation of long pairs without motion in each cell. Without `stationary`,
    the penalties are infinite.
    """
    lacking = np.clip(1 - in_place / PATTERN, 0, 1)
    on_ice = np.maximum(WITHOUT_PATTERN * lacking**2, ON_ICE), ON_ICE
    penalties = np.array([cells.patch_mean(np.where(cells.ice, n, ON_GROUND)) for n in on_ice])
    return penalties if stationary else np.full_like(penalties, np.inf)


def fit_pair(
    first: Image,
    second: Source,
    mean: Source,
    motion: Image,
    chosen: Mask,
    cells: Cells,
    penalties: Image,
    terms: int = TERMS,
) -> Fit:
    """Predict a scene from another and from the mean of other seasons, each moved and still.

    `motion` (cells, 2) is the displacement of the ice that passes each of the `chosen` cells
    halfway. Fewer `terms` are faster: `OF_CELLS` omits the equations of the patches, and `FITTED`
    all equations.
    """
    patches = len(cells.patches)
    _, of_patches, seen = products = (
        np.empty((cells.count, LANES), np.float32),
        np.zeros((patches, PRODUCTS), np.float32),
        np.zeros(cells.count, bool),
    )
    images = first, *second, *mean, cells.zone_image
    motion = np.ascontiguousarray(motion, np.float32)
    _sum_products(*images, motion, chosen, cells.places, cells.zone, cells.patch, terms, *products)
    windows = np.zeros((LANES, patches + LANES), np.float32)
    layers = np.zeros((FITTED + 1, windows.shape[1]), np.float32)
    around = cells.windows
    _add_windows(of_patches, around.indptr, around.indices, around.data, windows)
    _fit_layers(windows, np.hstack([penalties, np.ones((2, LANES), np.float32)]), layers)
    moving = np.zeros((cells.count * (terms > FITTED), 5), np.float32)
    staying, both = np.empty((2, patches * (terms == TERMS), 5), np.float32)
    _linearise(*products, cells.patch, layers, moving, staying, both)
    score = np.copysign(np.sqrt(layers[SCORE]), layers[MOVED])[:patches]
    return Fit(Equations(moving), Equations(staying), Equations(both), score, seen, of_patches)


@traced_kernel
def _sum_products(
    first: Array,
    second: Array,
    spline: Array,
    mean: Array,
    mean_spline: Array,
    zones: Array,
    motion: Array,
    chosen: Array,
    places: Array,
    zone: Array,
    patch: Array,
    count: Value,
    of_cells: Array,
    of_patches: Array,
    seen: Array,
) -> None:
    """Sum the products of the first `count` terms over the pixels of each cell and patch."""
    width = first.shape[1]
    for cell, here, there, u, v in _locate_cells(motion, chosen, places, *first.shape):
        # Successive cells take turns at the rows, since four of them share a line of the cache.
        coming = AHEAD + cell % CELL * width
        for image in (first, second, mean, zones):
            prefetch(image, here + coming)
        for image in (spline, mean_spline):  # the cells above have read their first rows
            prefetch(image, there + coming + 2 * width)

        nearest = there + (v >= 0.5) * width + (u >= 0.5)
        target = load_square(first, here)
        valid = where(target * load_square(second, nearest) == 0, 0, fill(1))
        for position in (here, nearest):
            valid = where(load_square(zones, position) == zone[cell], valid, 0)

        across, down = spline_weights(u), spline_weights(v)
        mean_moved = dot(across, interpolate_down(mean_spline, there, down))
        squares = interpolate_down(spline, there, down)
        still = load_square(second, here)
        terms = [target, dot(across, squares), still, load_square(mean, here), mean_moved]
        at, for_fit = patch[cell] * PRODUCTS, _multiply(valid, terms, 0)
        accumulate(of_patches, at, for_fit)
        seen[cell] = lane(for_fit, 0) > 0
        with when(count > FITTED):
            terms.append(dot(spline_slopes(u), squares))
            terms.append(dot(across, interpolate_down(spline, there, spline_slopes(v))))
            for step in (1, width):
                ahead, behind = load_square(second, here + step), load_square(second, here - step)
                terms.append(SLOPE * (ahead - behind))
            for_moving = _multiply(valid, terms, LANES)
            store(of_cells, cell * LANES, for_moving)
            with when(count == TERMS):
                accumulate(of_patches, at + LANES, for_moving)
                accumulate(of_patches, at + 2 * LANES, _multiply(valid, terms, 2 * LANES))


def _locate_cells(
    motion: Array, chosen: Array, places: Array, height: Value, width: Value
) -> Iterator[tuple[Value, Value, Value, Value, Value]]:
    """Loop over the chosen cells that lie within both scenes.

    Give each cell, its positions in the two scenes, and the fractions of its motion.
    """
    for cell in traced_range(0, chosen.shape[0]):
        u, v = motion[cell, 0], motion[cell, 1]
        with when((chosen[cell] > 0) & (absolute(u) < width) & (absolute(v) < height)):
            # The first scene is read at whole pixels, half of the motion upstream.
            left = places[cell, 1] * CELL + split(0.5 - 0.5 * u)[0]
            top = places[cell, 0] * CELL + split(0.5 - 0.5 * v)[0]
            (right, u), (down, v) = split(u), split(v)
            x, y = left + right, top + down
            in_first = (left > 0) & (top > 0) & (left + CELL < width) & (top + CELL < height)
            in_second = (x > 0) & (y > 0) & (x + CELL + 1 < width) & (y + CELL + 1 < height)
            with when(in_first & in_second):
                yield cell, top * width + left, y * width + x, u, v


def _multiply(valid: Value, terms: Sequence[Value], start: int) -> Value:
    """Sum over the valid pixels the 16 entries of the list of products that begin at `start`."""
    halves = [divide(each, REGISTER) for each in (*(valid * term for term in terms), valid)]
    wanted = [(-1, -1), *FACTORS][start : start + LANES]  # valid times valid counts the pixels
    low, high = (
        sum_each([dot(halves[p], halves[q]) for p, q in part])
        for part in (wanted[:REGISTER], wanted[REGISTER:])
    )
    return join(low, high)


@traced_kernel
def _add_windows(
    products: Array, starts: Array, others: Array, weights: Array, windows: Array
) -> None:
    """Add the products around each patch with data into its column of `windows`."""
    for patch in traced_range(0, products.shape[0]):
        with when(products[patch, 0] > 0):
            total = Variable(fill(0))
            for n in traced_range(starts[patch], starts[patch + 1]):
                total += weights[n] * load(products, others[n] * PRODUCTS)
            for row in range(LANES):
                windows[row, patch] = lane(total, row)


@traced_kernel
def _fit_layers(windows: Array, penalties: Array, layers: Array) -> None:
    """Fit the window of each patch, and fill its column of `layers`."""
    n = windows.shape[1]
    for at in traced_range(0, n - LANES, REGISTER):
        sums = [load(windows, at + row * n, REGISTER) for row in range(LANES)]
        own = [load(penalties, at + row * n, REGISTER) for row in range(2)]
        for row, values in _fit_windows(sums, own).items():
            store(layers, at + row * n, values)


def _fit_windows(sums: Sequence[Value], penalties: Sequence[Value]) -> dict[int, Value]:
    """Compute the rows of a fit from the list of products; each lane is one window."""
    pixels = sums[0]
    floor = FLOOR * (0.25 + pixels / 85)  # about FLOOR for the 64 of a full patch

    # 1. The null hypothesis has only the two predictors that stay in place.
    at_rest = _regress(sums, (floor, WITHOUT, floor, floor, WITHOUT))

    # 2. Fit all four. Where the moved scene correlates with the unmoved one, the motion is too slow
    # to separate the layers, and the stationary one is penalised.
    energy = sums[PRODUCT[MOVED, MOVED]] + floor
    alike = maximum(sums[PRODUCT[MOVED, STILL]] / energy, 1e-3)
    of_still, of_mean = (
        minimum(floor + each * energy * alike * alike, WITHOUT) for each in penalties
    )
    still = _regress(sums, (floor, floor, of_still, of_mean, of_mean)).strengths[STILL]

    # 3. A layer has no negative strength, so fit again without the unmoved scene if it has one.
    fit = _regress(sums, (floor, floor, where(still < 0, WITHOUT, of_still), of_mean, of_mean))
    weight = pixels / (fit.left + floor)
    # The moved mean also matches the first scene, whatever the second shows.
    gain = minimum(at_rest.left - fit.left, fit.only_moved)
    return fit.strengths | {WEIGHT: weight, SCORE: INDEPENDENT * weight * maximum(gain, 0)}


class _Regression(NamedTuple):
    strengths: dict[int, Value]  # by predictor
    left: Value  # energy of the residual
    only_moved: Value  # energy that no predictor but `MOVED` explains


def _regress(sums: Sequence[Value], ridge: Sequence[Number]) -> _Regression:
    """Regress the first scene on its predictors; the `ridge` raises the energy of each term."""
    matrix = {(p, q): sums[PRODUCT[p, q]] for p, q in FACTORS if p < FITTED}
    for p in range(FITTED):
        matrix[p, p] += ridge[p]
    # Gaussian elimination, from the last predictor.
    ratios = {}
    for pivot in reversed(range(MOVED, FITTED)):
        inverse = 1 / matrix[pivot, pivot]
        for p in range(pivot):
            ratios[pivot, p] = inverse * matrix[pivot, p]
            for q in range(p + 1):
                matrix[p, q] -= ratios[pivot, p] * matrix[pivot, q]
    strengths: dict[int, Value] = {}
    for p in range(MOVED, FITTED):
        strengths[p] = ratios[p, FIRST] - sum(ratios[p, q] * strengths[q] for q in strengths)
    return _Regression(strengths, matrix[FIRST, FIRST], strengths[MOVED] * matrix[MOVED, FIRST])


@traced_kernel
def _linearise(
    of_cells: Array,
    of_patches: Array,
    seen: Array,
    patches: Array,
    layers: Array,
    moving: Array,
    staying: Array,
    both: Array,
) -> None:
    """Form the normal equations of a `Fit`."""
    for cell in traced_range(0, moving.shape[0]):
        fit = [layers[row, patches[cell]] for row in range(FITTED)]
        with when((seen[cell] > 0) & (fit[MOVED] > 0)):
            products = {LANES + n: of_cells[cell, n] for n in range(LANES)}
            _form_equations(products, fit, {MOVED_X: fit[MOVED]}, moving, cell)
    for patch in traced_range(0, both.shape[0]):
        fit = [layers[row, patch] for row in range(FITTED)]
        products = {n: of_patches[patch, n] for n in range(LANES, PRODUCTS)}
        still = {STILL_X: fit[STILL]}
        _form_equations(products, fit, still, staying, patch)
        _form_equations(products, fit, still | {MOVED_X: maximum(fit[MOVED], 0)}, both, patch)


def _form_equations(
    products: dict[int, Value], fit: list[Value], shifted: dict[int, Value], out: Array, row: Value
) -> None:
    """Write the equations for a shift of some layers, given as gradient along x and strength."""

    def times_gradient(term: int, axis: int) -> Value:
        return dot(shifted.values(), (products[PRODUCT[term, x + axis]] for x in shifted))

    for column, (p, q) in enumerate([(0, 0), (0, 1), (1, 1)]):
        curvature = dot(shifted.values(), (times_gradient(x + p, q) for x in shifted))
        out[row, column] = fit[WEIGHT] * curvature
    for axis in range(2):
        predicted = dot(fit[MOVED:], (times_gradient(term, axis) for term in range(MOVED, FITTED)))
        out[row, 3 + axis] = fit[WEIGHT] * (times_gradient(FIRST, axis) - predicted)
