"""What the networks of the learned solver see of two images: proposals, and how well they match.

A cell has 2 x 2 pixels and a node 4 x 4. Flows are ``(2, h, w)`` on cells, in pixels. Features are
compressed by square roots to about unit size; nothing here is learned.
"""

from typing import Any, NamedTuple, TypeAlias

import cv2
import numpy as np
import numpy.typing as npt

from gdiv.base.conventions import MAX_BRIGHTNESS
from gdiv.flow.horn_schunck.pyramid import Level, pad
from gdiv.flow.horn_schunck.search import PENALTIES, search_nodes
from gdiv.images.arrays import Image
from gdiv.images.compilation import FloatArray, compile_kernel, f32, inline_kernel
from gdiv.images.warping import spline_weights

Indices: TypeAlias = npt.NDArray[np.uint32]
#: Sides are padded to a multiple of this many pixels, the coarsest step of the networks.
MULTIPLE = 16
#: Radius of the search at full, half and quarter resolution, in pixels of each: it reaches 72.
RADII = (14, 14, 18)
#: Fine, middle and coarse detail are matched apart, because each changes differently with time.
BANDS = 3
#: Sigma of the blurs that divide the bands: twice in pixels, and then in cells.
FINE, MIDDLE, COARSE = 0.8, 1.8, 2.0
#: Sigma of the local spread of the bands in cells, and of the local contrast of a search in pixels.
SPREAD, CONTRAST = 1.5, 2.0
#: Added to a local spread, relative to the mean difference of neighbouring pixels.
FLOOR = 0.3
#: Features of a cell for a refinement; and for the choice of a proposal, of a cell and of a node.
FEATURES, PROPOSAL_FEATURES = 24, 16
#: Filter from pixels to the coefficients of a cubic B-spline (doi:10.1109/79.799930).
#: Keys's cubic would misplace the finest band by 0.05 px.
PREFILTER = (3**0.5 * (3**0.5 - 2) ** np.abs(np.arange(-6, 7))).astype(np.float32)
#: Central difference of fourth order of the mean of two images, applied to their sum.
DERIVATIVE = np.array([1, -8, 0, 8, -1], np.float32) / 24
SAME = np.ones(1, np.float32)

PREFILTER /= PREFILTER.sum()


def _blur(image: FloatArray, sigma: float) -> FloatArray:
    side = 2 * round(2.7 * sigma) + 1
    return np.asarray(cv2.GaussianBlur(image, (side, side), sigma), np.float32)


def _filter(image: FloatArray, across: npt.NDArray[Any], down: npt.NDArray[Any]) -> FloatArray:
    return np.asarray(cv2.sepFilter2D(image, -1, across, down), np.float32)


def _halve(image: FloatArray) -> FloatArray:
    return np.asarray(cv2.resize(image, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA), f32)


def enlarge(image: FloatArray) -> FloatArray:
    """Double the resolution by linear interpolation."""
    return np.asarray(cv2.resize(image, None, fx=2, fy=2), np.float32)


def _fill_gaps(image: FloatArray, weight: FloatArray) -> FloatArray:
    """Continue an image smoothly where its weight is zero; `image` is multiplied by `weight`."""
    known = weight > 1e-3
    values = np.asarray(image / np.maximum(weight, f32(1e-3)), np.float32)
    if known.all() or max(image.shape) < 3:
        return values
    coarse = _fill_gaps(np.asarray(cv2.pyrDown(image), f32), np.asarray(cv2.pyrDown(weight), f32))
    return np.where(known, values, cv2.pyrUp(coarse, dstsize=image.shape[::-1]))


def _standardise(image: Image) -> tuple[FloatArray, FloatArray]:
    """Padded image without gaps, whose neighbours differ by 1 on average; and its valid pixels."""
    known = np.abs(image) < MAX_BRIGHTNESS
    valid = known.astype(np.float32)
    is_full = known.all()
    # Before the rounding to float32, so that weak contrast at high brightness keeps its digits.
    level = image.flat[known.argmax()] if known.any() else 0
    centred = image - level if is_full else np.where(known, image - level, 0)
    centred = np.ascontiguousarray(centred, np.float32)
    both = (known[:, 1:] & known[:, :-1]).view(np.uint8)
    grain = cv2.mean(cv2.absdiff(centred[:, 1:], centred[:, :-1]), both)[0]
    centred *= f32(1 / grain if grain > 1e-30 else 0)
    filled = centred if is_full else _fill_gaps(centred, valid)
    margins = (0, -image.shape[0] % MULTIPLE, 0, -image.shape[1] % MULTIPLE)
    return pad(filled, margins, cv2.BORDER_REFLECT), pad(valid, margins)


def _contrast_levels(image: FloatArray, valid: FloatArray) -> list[Level]:
    """Local contrast at the resolution of each search, zero without data."""
    levels = []
    for number in range(len(RADII)):
        if number:
            image, valid = _halve(_blur(image, 1.0)), (_halve(valid) > 0.5).astype(np.float32)
        detail = image - _blur(image, CONTRAST)
        detail /= np.sqrt(_blur(detail * detail, CONTRAST)) + f32(FLOOR)
        levels.append(Level(np.clip(detail, -3, 3, out=detail) * valid, valid, False))
    return levels


class _Bands(NamedTuple):
    """Two bands on pixels and one on cells, divided by the local spread of the first two."""

    layers: tuple[FloatArray, FloatArray, FloatArray]
    log_spread: FloatArray


def _split_bands(image: FloatArray) -> _Bands:
    soft, softer = _blur(image, FINE), _blur(image, MIDDLE)
    spread = np.sqrt(_blur(_halve(np.square(image - softer)), SPREAD)) + f32(FLOOR)
    scale, cells = enlarge(np.reciprocal(spread)), _halve(softer)
    fine, middle = image - soft, np.subtract(soft, softer, out=soft)
    fine *= scale
    middle *= scale
    return _Bands((fine, middle, (cells - _blur(cells, COARSE)) / spread), np.log(spread))


class Evidence:
    """Two images of one shape, prepared for matching; NaN is no data."""

    def __init__(self, reference: Image, secondary: Image) -> None:
        self._images = _standardise(reference), _standardise(secondary)
        (first, self._valid), (second, self._second_valid) = self._images
        self._bands = _split_bands(first)
        self._spline = np.pad(_filter(second, PREFILTER, PREFILTER), (1, 2), "reflect")
        # Kernels that allocate nothing compile faster.
        self._rows = np.empty((9, first.shape[1]), f32), np.empty(first.shape[1], np.uint32)

    def propose(self) -> tuple[FloatArray, FloatArray, FloatArray]:
        """Zero motion and three searches ``(4, 2, h, w)``, and features of cells and of nodes."""
        first, second = (_contrast_levels(*each) for each in self._images)
        rows, columns = first[1].shape
        proposals = np.zeros((len(RADII) + 1, 2, rows, columns), np.float32)
        costs = []
        for number, radius in enumerate(RADII):
            u, v, cost = search_nodes(first[number], second[number], radius, PENALTIES)
            for axis, nodes in enumerate((u, v)):
                on_cells = _spread_nodes(nodes * 2**number, 2 << number, nearest=not number)
                proposals[number + 1, axis] = on_cells
            costs.append(_spread_nodes(cost, 1 << number))
        cells = np.zeros((len(proposals), 2, 2, rows, columns), np.float32)
        for flow, features in zip(proposals, cells, strict=True):
            for number, side in enumerate((2, 1)):
                moved = np.pad(second[number].image, (0, side))
                _compare_cells(first[number].image, moved, flow, *self._rows, features[number])
        found = np.ascontiguousarray(proposals[1:, :, ::2, ::2])
        roughness = np.zeros_like(found)
        roughness[..., :-1] = np.abs(np.diff(found))
        roughness[..., :-1, :] += np.abs(np.diff(found, axis=-2))
        nodes = np.concatenate(
            [
                (0.5 * found / np.sqrt(np.abs(found) + 0.1)).reshape(-1, *found.shape[2:]),
                np.log1p(roughness.sum(1)) - 0.7,
                np.log1p(np.abs(found - np.roll(found, 1, 0)).sum(1)) - 0.7,
                3 * np.array(costs) - 1.5,
                [_halve(first[1].valid * second[1].valid)],
            ]
        )
        return proposals, cells.reshape(-1, rows, columns), nodes

    def measure(self, flow: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Normal equations of each band around a flow ``(BANDS, 5, h, w)``, and the features.

        The equations are the products xx, xy, yy, xt and yt of the gradients and the difference.
        The secondary is divided into bands after the warp, so that rock beside a shear margin
        enters the local mean of both images alike.
        """
        moved, seen = np.empty((2, *self._valid.shape), np.float32)
        u, v = map(enlarge, flow)
        _warp(self._spline, self._second_valid, u, v, *self._rows, moved, seen)
        seen *= self._valid
        bands = _split_bands(moved)
        equations = np.empty((BANDS, 5, *flow.shape[1:]), np.float32)
        features = np.empty((FEATURES, *flow.shape[1:]), np.float32)
        features[-3] = _halve(seen)
        for n, (first, second) in enumerate(zip(self._bands.layers, bands.layers, strict=True)):
            both, weight = first + second, seen if n < 2 else features[-3]
            derivative = DERIVATIVE if n < 2 else DERIVATIVE / 2
            across, down = _filter(both, derivative, SAME), _filter(both, SAME, derivative)
            layers = first, second, across, down, weight
            _add_products(*layers, self._rows[0], equations[n], features[5 * n :])
        for axis in range(2):
            _describe_flow(flow[axis], features[5 * BANDS + 3 * axis :])
        features[-2] = self._bands.log_spread
        features[-1] = 2 * (bands.log_spread - self._bands.log_spread)
        return equations, features


def _spread_nodes(nodes: FloatArray, step: int, nearest: bool = False) -> FloatArray:
    """Values on a grid that is `step` times finer; the first node lies on its corner."""
    mapping = np.array([[1, 0, 0.5], [0, 1, 0.5]]) / step
    flags = cv2.WARP_INVERSE_MAP | (cv2.INTER_NEAREST if nearest else cv2.INTER_LINEAR)
    size = (step * nodes.shape[1], step * nodes.shape[0])
    return np.asarray(cv2.warpAffine(nodes, mapping, size, None, flags, cv2.BORDER_REPLICATE), f32)


@inline_kernel
def _compress(value: np.float32, linear: float) -> np.float32:
    """Signed square root, which is linear for values below `linear`."""
    return f32(value / np.sqrt(abs(value) + f32(linear)))


@compile_kernel
def _compare_cells(
    first: FloatArray,
    second: FloatArray,
    flow: FloatArray,
    rows: FloatArray,
    corners: Indices,
    features: FloatArray,
) -> None:
    """Difference and product of two images in each cell along a flow; zero beyond the frame.

    A cell has one or two pixels a side, and `second` is padded by as many at its ends. `rows` and
    `corners` take the fractions and the first pixel of each cell of a row.
    """
    height, width = first.shape
    _, count, columns = flow.shape
    side = height // count
    own, other = first.ravel(), second.ravel()
    one, stride, half = np.uint64(1), np.uint64(second.shape[1]), f32(side / 2)
    for i in range(count):
        for j in range(columns):
            x, y = f32(side * j) + half * flow[0, i, j], f32(side * i) + half * flow[1, i, j]
            at_x = min(max(x, f32(0)), f32(width - side + 0.99))
            at_y = min(max(y, f32(0)), f32(height - side + 0.99))
            rows[2, j] = f32((x > -1) & (y > -1) & (x <= at_x) & (y <= at_y))
            column, row = np.int32(at_x), np.int32(at_y)
            rows[0, j], rows[1, j] = at_x - f32(column), at_y - f32(row)
            corners[j] = row * np.int32(stride) + column
        square, product = features[0, i], features[1, i]
        for k in range(side * side):
            offset = np.uint64((k >> 1) * second.shape[1] + (k & 1))
            start = np.uint64((side * i + (k >> 1)) * width + (k & 1))
            for j in range(columns):
                at, s = np.uint64(corners[j]) + offset, rows[0, j]
                upper = other[at] + s * (other[at + one] - other[at])
                lower = other[at + stride] + s * (other[at + stride + one] - other[at + stride])
                a, b = own[start + np.uint64(side * j)], upper + rows[1, j] * (lower - upper)
                square[j] += (b - a) * (b - a)
                product[j] += a * b
        for j in range(columns):
            square[j] = rows[2, j] * (np.sqrt(square[j]) / half - f32(1))
            product[j] = rows[2, j] * f32(1.5) * _compress(product[j] / f32(side * side), 0.3)


@compile_kernel
def _warp(
    spline: FloatArray,
    valid: FloatArray,
    u: FloatArray,
    v: FloatArray,
    rows: FloatArray,
    corners: Indices,
    moved: FloatArray,
    seen: FloatArray,
) -> None:
    """Sample a padded cubic B-spline along a flow; `seen` is 1 where it has data.

    `rows` and `corners` take the weights and the first coefficient of each pixel of a row.
    """
    height, width = u.shape
    values, known = spline.ravel(), valid.ravel()
    stride = np.uint64(spline.shape[1])
    for y in range(height):
        for x in range(width):
            to_x, to_y = f32(x) + u[y, x], f32(y) + v[y, x]
            at_x = min(to_x if to_x > 0 else f32(0), f32(width - 1))
            at_y = min(to_y if to_y > 0 else f32(0), f32(height - 1))
            column, row = np.int32(at_x), np.int32(at_y)
            corners[x] = row * np.int32(width + 3) + column
            rows[0, x], rows[1, x] = at_x - f32(column), at_y - f32(row)
            nearest = np.int32(at_y + f32(0.5)) * np.int32(width) + np.int32(at_x + f32(0.5))
            is_inside = abs(to_x - at_x) + abs(to_y - at_y) < f32(0.5)
            seen[y, x] = f32(is_inside) * known[np.uint32(nearest)]
        for x in range(width):
            a, b, c, d = spline_weights(rows[1, x])
            for k in range(4):
                at = np.uint64(corners[x]) + np.uint64(k)
                upper = a * values[at] + b * values[at + stride]
                at += stride + stride
                rows[2 + k, x] = upper + c * values[at] + d * values[at + stride]
        for x in range(width):
            a, b, c, d = spline_weights(rows[0, x])
            moved[y, x] = a * rows[2, x] + b * rows[3, x] + c * rows[4, x] + d * rows[5, x]


@compile_kernel
def _add_products(
    first: FloatArray,
    second: FloatArray,
    across: FloatArray,
    down: FloatArray,
    seen: FloatArray,
    rows: FloatArray,
    equations: FloatArray,
    features: FloatArray,
) -> None:
    """Average the products of a band over each cell, and write five features.

    Large differences count less (Charbonnier et al. 1997, doi:10.1109/83.551699). The features
    are the difference, the product, the gradient, and the step that the cell alone suggests.
    """
    _, height, width = equations.shape
    side = first.shape[0] // height
    for i in range(height):
        # Many short loops, since the compiler vectorises only those with few arrays.
        for k in range(7):
            for x in range(side * width):
                rows[k, x] = 0
        for y in range(side * i, side * i + side):
            a, b, gx, gy, ok, robust = first[y], second[y], across[y], down[y], seen[y], rows[7]
            for x in range(side * width):
                change = b[x] - a[x]
                robust[x] = ok[x] / np.sqrt(f32(1) + f32(4) * change * change)
                rows[8, x] = change
            for x in range(side * width):
                rows[5, x] += ok[x] * rows[8, x] * rows[8, x]
                rows[6, x] += ok[x] * a[x] * b[x]
            for k in range(5):
                left = gy if k == 2 or k == 4 else gx
                right = gx if k == 0 else gy if k < 3 else rows[8]
                total = rows[k]
                for x in range(side * width):
                    total[x] += robust[x] * left[x] * right[x]
        for k in range(7):
            total, mean = rows[k], equations[k, i] if k < 5 else features[k - 5, i]
            if side == 2:
                for x in range(width):
                    mean[x] = f32(0.25) * (total[2 * x] + total[2 * x + 1])
            else:
                for x in range(width):
                    mean[x] = total[x]
        difference, product, gradient = features[0, i], features[1, i], features[2, i]
        for x in range(width):
            difference[x] = f32(3) * np.sqrt(difference[x]) - f32(1)
            product[x] = f32(2) * _compress(product[x], 0.1) - f32(0.5)
        trace, xx, yy = rows[7], equations[0, i], equations[2, i]
        for x in range(width):
            gradient[x] = f32(4) * np.sqrt(xx[x] + yy[x]) - f32(1)
            trace[x] = xx[x] + yy[x] + f32(0.02)
        for k in range(3, 5):
            pull, step = equations[k, i], features[k, i]
            for x in range(width):
                step[x] = f32(2) * _compress(pull[x] / trace[x], 0.1)


@compile_kernel
def _describe_flow(component: FloatArray, features: FloatArray) -> None:
    """Write three features: a component of the flow, and its change downwards and to the right."""
    height, width = component.shape
    for i in range(height):
        own, below = component[i], component[min(i + 1, height - 1)]
        for x in range(width):
            features[0, i, x] = f32(0.5) * _compress(own[x], 0.1)
            features[1, i, x] = f32(2) * _compress(below[x] - own[x], 0.02)
        for x in range(width - 1):
            features[2, i, x] = f32(2) * _compress(own[x + 1] - own[x], 0.02)
        features[2, i, width - 1] = 0
