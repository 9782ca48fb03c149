"""Robust statistics of displacements and velocities."""

from collections.abc import Callable
from functools import cache
from typing import Any

import numpy as np
import numpy.typing as npt

from gdiv.images.arrays import Flow, Mask, Series

#: Ratio of the standard deviation of a normal distribution to its median absolute deviation.
NORMAL_CONSISTENCY = 1.4826
#: Minimum length of a true vector, to avoid division by zero.
MIN_LENGTH = 1e-6
#: Most values per pixel for which a sorting network is faster than `numpy.sort`.
MAX_NETWORK = 40


def nmad(values: npt.NDArray[Any], centre: float | None = None) -> float:
    """Normalised median absolute deviation of the finite values; NaN without any.

    Höhle and Höhle (2009), https://doi.org/10.1016/j.isprsjprs.2009.02.003. The centre is the
    median by default; with zero, an offset common to all values counts as deviation.
    """
    values = values[np.isfinite(values)]
    if not values.size:
        return float("nan")
    middle = np.median(values) if centre is None else centre
    return float(NORMAL_CONSISTENCY * np.median(np.abs(values - middle)))


def valid_median(values: npt.NDArray[Any], valid: Mask) -> npt.NDArray[Any]:
    """Median of the valid values along the last axis, or 0; fastest if it is first in memory."""
    layers = np.moveaxis(np.where(valid, values, np.inf), -1, 0)
    if len(layers) > MAX_NETWORK:
        ranked = np.sort(layers, axis=0)
    else:
        rows = list(layers)
        for i, j in _sorting_network(len(rows)):
            rows[i], rows[j] = np.minimum(rows[i], rows[j]), np.maximum(rows[i], rows[j])
        ranked = np.array(rows)
    count = valid.sum(-1, np.int32)
    pixel = np.arange(count.size).reshape(count.shape)
    lower, upper = (
        ranked.take(rank // 2 * np.intp(count.size) + pixel) for rank in (count - 1, count)
    )
    return np.where(count > 0, (lower + upper) / 2, 0)


@cache
def _sorting_network(size: int) -> list[tuple[int, int]]:
    """Positions that merge exchange compares (Batcher 1968; Knuth's algorithm 5.2.2M)."""
    powers = [1 << n for n in reversed(range((size - 1).bit_length()))]
    network = []
    for p in powers:
        for distance, bit in [(p, 0), *((q - p, p) for q in powers if q > p)]:
            network += [(i, i + distance) for i in range(size - distance) if i & p == bit]
    return network


def pool_components(x: npt.ArrayLike, y: npt.ArrayLike) -> npt.NDArray[Any] | float:
    """Root mean square of two components, such as the spreads along both axes."""
    return np.hypot(x, y) / np.sqrt(2)


def along_flow_ratio(flow: Flow, truth: Flow, moving: Mask) -> Series:
    """Component of a flow along the true flow, relative to the true length; 1 without bias.

    Only the `moving` pixels are returned, since slow ones do not constrain the ratio.
    """
    projection = flow[0] * truth[0] + flow[1] * truth[1]
    length = np.maximum(np.hypot(truth[0], truth[1]), MIN_LENGTH)
    return (projection / length**2)[moving]


def resample_blocks(
    values: npt.NDArray[Any],
    blocks: npt.NDArray[np.integer[Any]],
    statistic: Callable[[npt.NDArray[Any]], Any],
    replicates: int,
    seed: int,
) -> npt.NDArray[np.float64]:
    """Block bootstrap of correlated values ``(K, N)``; `blocks` numbers each pixel's block.

    Returns the statistic of each replicate, in which blocks are drawn with replacement (Lahiri
    2003, Resampling Methods for Dependent Data, chapter 2).
    """
    order = np.argsort(blocks, kind="stable")
    starts = np.flatnonzero(np.diff(blocks[order], prepend=-1))
    parts = np.split(values[:, order], starts[1:], axis=1)
    rng = np.random.default_rng(seed)
    samples = []
    for _ in range(replicates):
        chosen = rng.integers(0, len(parts), len(parts))
        samples.append(statistic(np.concatenate([parts[block] for block in chosen], axis=1)))
    return np.array(samples, float)
