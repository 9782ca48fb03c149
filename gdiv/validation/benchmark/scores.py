"""Scores of a displacement against the truth by class of pixels, with bootstrap intervals.

Errors are correlated over some tens of pixels, so intervals come from resampling cases and blocks
of `BLOCK` pixels, not pixels.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
from scipy import ndimage

from gdiv.images.arrays import Flow, Image, Mask, Series
from gdiv.validation.benchmark.cases import Pair

#: Side of a block, pixels.
BLOCK = 64
#: Upper bounds of the classes of displacement and of half-width, pixels.
DISPLACEMENTS = (0.3, 1.0, 4.0, 16.0)
HALF_WIDTHS = (8, 16, 32)
#: Distance from a margin within which pixels of both sides belong to it.
MARGIN = 3
#: Minimum displacement of pixels in the bias along flow, pixels.
FAST = 2.0
#: Fraction of the ice with the largest shear.
SHEAR = 0.1
#: Classes of ice by displacement and by half-width.
DISPLACEMENT_CLASSES = ("< 0.3 px", "0.3-1 px", "1-4 px", "4-16 px", "> 16 px")
WIDTH_CLASSES = (
    "half-width < 8 px",
    "half-width 8-16 px",
    "half-width 16-32 px",
    "half-width > 32 px",
)
#: Classes of pixels, in this order.
CLASSES = ("ice", "margin", "shear", "fast", *DISPLACEMENT_CLASSES, *WIDTH_CLASSES, "stable")
#: Edges of the histogram of errors, pixels; errors beyond are counted in the outer bins.
ERROR_EDGES = np.concatenate([[0.0], np.geomspace(0.003, 60, 100)])
REPLICATES = 400
LEVEL = 0.95
SEED = 20261126


class BlockScores(NamedTuple):
    """Sums ``(blocks, classes)`` over the pixels of each class in each block.

    `along` and `length` include the vectors longer than `FAST` or, in a class of displacement, all.
    """

    pixels: npt.NDArray[np.float64]  # pixels with a vector
    missing: npt.NDArray[np.float64]  # pixels without a vector
    error: npt.NDArray[np.float64]  # end-point error, pixels
    filled: npt.NDArray[np.float64]  # the same, with missing vectors as zero motion
    large: npt.NDArray[np.float64]  # vectors with an error above two pixels
    along: npt.NDArray[np.float64]  # component along the true vector
    length: npt.NDArray[np.float64]  # true length
    covered: npt.NDArray[np.float64]  # components within one stated sigma, one half each; or NaN
    histogram: npt.NDArray[np.float64]  # of the error, (blocks, classes, bins)


def pixel_classes(pair: Pair) -> dict[str, Mask]:
    """Select the pixels of each of `CLASSES`; margin and half-widths need stable ground."""
    ice = pair.ice & pair.counted
    speed = np.hypot(*np.nan_to_num(pair.flow))
    classes = {"ice": ice, "fast": ice & (speed > FAST), "stable": pair.counted & ~pair.ice}
    bounds = [0.0, *DISPLACEMENTS, np.inf]
    for name, low, high in zip(DISPLACEMENT_CLASSES, bounds[:-1], bounds[1:], strict=True):
        classes[name] = ice & (speed >= low) & (speed < high)
    classes["shear"] = _most_sheared(pair.flow, ice)
    empty: Mask = np.zeros_like(ice)
    if pair.ice.all():
        return classes | dict.fromkeys(["margin", *WIDTH_CLASSES], empty)
    inside = ndimage.distance_transform_edt(pair.ice)
    outside = ndimage.distance_transform_edt(~pair.ice)
    classes["margin"] = pair.counted & (inside + outside <= MARGIN)
    at_least = [pair.ice, *(_opening(inside, radius) for radius in HALF_WIDTHS), empty]
    for name, wide, wider in zip(WIDTH_CLASSES, at_least[:-1], at_least[1:], strict=True):
        classes[name] = ice & wide & ~wider
    return classes


def _opening(inside: Image, radius: float) -> Mask:
    """Morphological opening of the ice with a disc: pixels of at least this half-width.

    Ice that leaves the frame is assumed to continue beyond it.
    """
    centres = inside >= radius
    if not centres.any():
        return centres
    return ndimage.distance_transform_edt(~centres) < radius


def _most_sheared(flow: Flow, ice: Mask) -> Mask:
    if not ice.any():
        return ice
    (u_row, u_column), (v_row, v_column) = (np.gradient(part) for part in flow)
    shear = np.hypot(u_column - v_row, u_row + v_column)
    has_shear = ice & np.isfinite(shear)
    return has_shear & (shear >= np.nanquantile(shear[ice], 1 - SHEAR))


def score_blocks(pair: Pair, flow: Flow, sigma: Flow | None = None) -> BlockScores:
    """Score a flow (NaN without a vector) and its stated errors, both ``(2, H, W)`` in pixels."""
    error = np.hypot(*(flow - pair.flow))
    length = np.hypot(*pair.flow)
    along = (flow * pair.flow).sum(0) / np.maximum(length, 1e-6)
    covered = np.full(error.shape, np.nan)
    if sigma is not None:
        covered = (np.abs(flow - pair.flow) <= sigma).mean(0)
    blocks = block_numbers(error.shape)
    count = int(blocks.max()) + 1
    bins = np.clip(np.digitize(np.nan_to_num(error), ERROR_EDGES) - 1, 0, len(ERROR_EDGES) - 2)
    shape = (count, len(CLASSES))
    sums = {name: np.zeros(shape) for name in BlockScores._fields if name != "histogram"}
    histogram = np.zeros((*shape, len(ERROR_EDGES) - 1))
    found = np.isfinite(error)
    filled = np.where(found, error, length)
    classes = pixel_classes(pair)

    def total(mask: Mask, values: Any = None) -> npt.NDArray[np.number]:
        return np.bincount(blocks[mask], None if values is None else values[mask], count)

    for number, name in enumerate(CLASSES):
        here = classes[name] & found
        has_no_match = classes[name] & ~found & np.isfinite(length)
        moving = here if name in DISPLACEMENT_CLASSES else here & (length > FAST)
        sums["pixels"][:, number] = total(here)
        sums["missing"][:, number] = total(has_no_match)
        sums["error"][:, number] = total(here, error)
        sums["filled"][:, number] = total(here | has_no_match, filled)
        sums["large"][:, number] = total(here & (error > 2))
        sums["along"][:, number] = total(moving, along)
        sums["length"][:, number] = total(moving, length)
        sums["covered"][:, number] = total(here, covered)
        np.add.at(histogram[:, number], (blocks[here], bins[here]), 1)
    return BlockScores(**sums, histogram=histogram)


def block_numbers(shape: tuple[int, ...]) -> npt.NDArray[np.intp]:
    """Number of the block of `BLOCK` pixels that each pixel is in, ``(H, W)``."""
    rows, columns = np.indices(shape) // BLOCK
    return rows * (columns.max() + 1) + columns


def sparsification(pair: Pair, flow: Flow, sigma: Flow) -> float:
    """Compute the area under the sparsification error (AUSE) on ice; zero is best.

    Pixels are removed in descending order of stated error. The mean error of the remaining pixels
    is compared with that after removing the largest true errors first (Ilg et al. 2018,
    doi:10.1007/978-3-030-01234-2_40).
    """
    mask = pair.ice & pair.counted & np.isfinite(flow).all(0) & np.isfinite(sigma).all(0)
    error = np.hypot(*(flow - pair.flow))[mask]
    if error.size == 0:
        return float("nan")
    return sparsification_area(error, np.hypot(*sigma)[mask])


def sparsification_area(error: Series, stated: Series) -> float:
    """Compute the AUSE, relative to the mean error, from true and stated errors ``(N,)``."""
    kept = np.arange(1, error.size + 1)
    by_stated = np.cumsum(error[np.argsort(stated, kind="stable")]) / kept
    by_error = np.cumsum(np.sort(error)) / kept
    return float(np.mean(by_stated - by_error) / error.mean())


class Estimate(NamedTuple):
    """A value with its 95 % interval."""

    value: float
    low: float
    high: float


def _bootstrap_weights(count: int, rng: np.random.Generator) -> npt.NDArray[np.float64]:
    """Weights of `count` items in each replicate; the first replicate is the sample itself."""
    resampled_counts = rng.multinomial(count, np.full(count, 1 / count), REPLICATES)
    return np.concatenate([np.ones((1, count)), resampled_counts])


class Resampling:
    """Bootstrap weights of cases and blocks, shared by all matchers so that ratios are paired.

    `blocks` is the number of blocks of each case.
    """

    def __init__(self, blocks: Mapping[str, int]) -> None:
        rng = np.random.default_rng(SEED)
        self.names = sorted(blocks)
        self.cases = _bootstrap_weights(len(self.names), rng)
        self.blocks = {name: _bootstrap_weights(blocks[name], rng) for name in self.names}

    def mean_over_cases(
        self,
        above: Mapping[str, npt.NDArray[np.float64]],
        below: Mapping[str, npt.NDArray[np.float64]],
    ) -> npt.NDArray[np.float64]:
        """Average over cases the ratio of two sums ``(blocks, ...)``, giving ``(replicates, ...)``.

        Cases whose denominator is zero are left out.
        """
        total: npt.NDArray[np.float64] | float = 0.0
        weight: npt.NDArray[np.float64] | float = 0.0
        for number, name in enumerate(self.names):
            if name not in above:
                continue
            top = np.tensordot(self.blocks[name], above[name], 1)
            bottom = np.tensordot(self.blocks[name], below[name], 1)
            case = self.cases[:, number].reshape(-1, *[1] * (top.ndim - 1))
            defined = bottom > 0
            ratio = np.divide(top, bottom, out=np.zeros_like(top), where=defined)
            total = total + case * ratio
            weight = weight + case * defined
        with np.errstate(invalid="ignore"):
            return np.asarray(total) / np.asarray(weight)


def estimate(values: npt.NDArray[np.float64]) -> Estimate:
    """Take the value from the sample, which comes first, and its interval from the replicates."""
    tail = 50 * (1 - LEVEL)
    if not np.isfinite(values[0]):
        return Estimate(float("nan"), float("nan"), float("nan"))
    low, high = np.nanpercentile(values[1:], [tail, 100 - tail])
    return Estimate(float(values[0]), float(low), float(high))


def summarise(
    scores: Mapping[str, BlockScores], resampling: Resampling
) -> dict[str, dict[str, Estimate]]:
    """Average the scores of one matcher over cases, by class and score, with intervals.

    ``error``, ``median`` and ``p95`` are in pixels, the others are fractions. Median and percentile
    are those of the pixels, with each case of equal weight.
    """

    def mean(above: str, below: str) -> npt.NDArray[np.float64]:
        return resampling.mean_over_cases(
            {name: getattr(each, above) for name, each in scores.items()},
            {name: getattr(each, below) for name, each in scores.items()},
        )

    present = {name: each.pixels + each.missing for name, each in scores.items()}
    missing = {name: each.missing for name, each in scores.items()}
    histogram = resampling.mean_over_cases(
        {name: each.histogram for name, each in scores.items()},
        {name: each.pixels[..., None] for name, each in scores.items()},
    )
    samples = {  # (replicates, classes), the sample first
        "error": mean("error", "pixels"),
        "median": _quantile(histogram, 0.5),
        "p95": _quantile(histogram, 0.95),
        "bias": mean("along", "length") - 1,
        "large": mean("large", "pixels"),
        "missing": resampling.mean_over_cases(missing, present),
        "coverage": mean("covered", "pixels"),
    }
    return {
        name: {key: estimate(values[:, number]) for key, values in samples.items()}
        for number, name in enumerate(CLASSES)
        if np.isfinite(samples["error"][0, number])
    }


def _quantile(histogram: npt.NDArray[np.float64], level: float) -> npt.NDArray[np.float64]:
    """Quantile of histograms over `ERROR_EDGES`, linear within a bin."""
    cumulated = np.cumsum(histogram, -1)
    cumulated = cumulated / np.maximum(cumulated[..., -1:], 1e-12)
    index = np.argmax(cumulated >= level, -1)
    upper = np.take_along_axis(cumulated, index[..., None], -1)[..., 0]
    before = np.take_along_axis(cumulated, np.maximum(index - 1, 0)[..., None], -1)[..., 0]
    lower = np.where(index > 0, before, 0)
    fraction = np.clip((level - lower) / np.maximum(upper - lower, 1e-12), 0, 1)
    quantile = ERROR_EDGES[index] + fraction * np.diff(ERROR_EDGES)[index]
    return np.where(np.isfinite(histogram[..., 0]), quantile, np.nan)
