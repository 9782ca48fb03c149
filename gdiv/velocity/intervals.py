"""Confidence intervals of the scores of a mosaic against the truth, by block bootstrap.

Errors are correlated over a few hundred metres, so blocks of one kilometre are resampled instead of
pixels.
"""

import warnings

import numpy as np
import numpy.typing as npt
import xarray as xr

from gdiv.images.arrays import Mask, Series
from gdiv.images.statistics import along_flow_ratio, resample_blocks
from gdiv.velocity.scores import MIN_SPEED

__all__ = ["INTERVALS", "compare_errors", "score_intervals"]

#: Names of the bounds of the intervals, in order.
INTERVALS = tuple(
    f"{score}_{end}" for score in ("rmse", "along", "covered") for end in ("low", "high")
)
BLOCK = 1000.0  # m, side of a block
REPLICATES = 300
TAIL = 2.5  # percent outside each bound of the interval
SEED = 20261126


def score_intervals(mosaic: xr.Dataset, truth: xr.Dataset, ice: Mask) -> dict[str, float]:
    """Compute 95 % intervals of RMSE, bias along flow and coverage of one sigma.

    Parameters
    ----------
    mosaic : xarray.Dataset
        ``vx``, ``vy`` (m/yr), optionally with ``vx_error`` and ``vy_error``, and the coordinates
        of the grid.
    truth : xarray.Dataset
        ``vx``, ``vy`` (m/yr) on the same grid.
    ice : ndarray of bool, shape (H, W)
        Pixels to compare.

    Returns
    -------
    dict
        ``rmse_low``, ``rmse_high`` (m/yr), ``along_low``, ``along_high`` (fraction of the true
        speed) and ``covered_low``, ``covered_high``; NaN if there is no pixel, or no stated error.
    """
    estimate = np.stack([mosaic.vx.values, mosaic.vy.values])
    reference = np.stack([truth.vx.values, truth.vy.values])
    difference = estimate - reference
    valid = ice & np.isfinite(difference).all(0)
    if not valid.any():
        return dict.fromkeys(INTERVALS, float("nan"))
    blocks = _block_numbers(mosaic)[valid]
    square = (difference**2).sum(0)[valid]
    moving = valid & (np.hypot(*reference) > MIN_SPEED)
    ratio = np.full(valid.shape, np.nan)
    ratio[moving] = along_flow_ratio(estimate, reference, moving) - 1
    covered = np.full(valid.shape, np.nan)
    if "vx_error" in mosaic:
        sigma = np.stack([mosaic.vx_error.values, mosaic.vy_error.values])
        covered = np.where(np.isfinite(sigma).all(0), (np.abs(difference) <= sigma).mean(0), np.nan)
    samples = _resampled_scores(square, ratio[valid], covered[valid], blocks)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", RuntimeWarning)  # raised for scores without values
        ends = np.nanpercentile(samples, [TAIL, 100 - TAIL], axis=0).T
    return dict(zip(INTERVALS, (float(value) for value in ends.ravel()), strict=True))


def compare_errors(
    first: xr.Dataset, second: xr.Dataset, truth: xr.Dataset, ice: Mask
) -> tuple[float, float, float]:
    """Compute the difference between the RMSE of two mosaics, with its 95 % interval.

    Both errors are computed from the same resampled blocks. The interval is therefore narrower than
    those of the two errors suggest, because both mosaics have large errors in the same places.

    Parameters
    ----------
    first, second, truth : xarray.Dataset
        ``vx``, ``vy`` (m/yr) on the same grid.
    ice : ndarray of bool, shape (H, W)
        Pixels to compare; those without a value in both mosaics are left out.

    Returns
    -------
    difference, low, high : float
        RMSE of the first minus that of the second, m/yr.
    """
    squares = np.stack(
        [
            ((mosaic[["vx", "vy"]] - truth) ** 2).to_array().sum("variable", skipna=False).values
            for mosaic in (first, second)
        ]
    )
    valid = ice & np.isfinite(squares).all(0)

    def difference(values: npt.NDArray[np.floating]) -> float:
        one, two = np.sqrt(values.mean(axis=1))
        return float(one - two)

    values = squares[:, valid]
    samples = resample_blocks(values, _block_numbers(first)[valid], difference, REPLICATES, SEED)
    low, high = np.percentile(samples, [TAIL, 100 - TAIL])
    return difference(values), float(low), float(high)


def _block_numbers(mosaic: xr.Dataset) -> npt.NDArray[np.intp]:
    """Number of the block of each pixel."""
    y, x = mosaic.y.values, mosaic.x.values
    rows = ((y.max() - y) // BLOCK).astype(int)
    columns = ((x - x.min()) // BLOCK).astype(int)
    return rows[:, None] * (columns.max() + 1) + columns


def _resampled_scores(
    square: Series, ratio: Series, covered: Series, blocks: npt.NDArray[np.intp]
) -> npt.NDArray[np.float64]:
    """RMSE, median bias and mean coverage of each replicate, from how often it draws each block."""
    numbers, block = np.unique(blocks, return_inverse=True)
    size = len(numbers)
    draws = np.random.default_rng(SEED).integers(0, size, (REPLICATES, size))
    counts = np.array([np.bincount(each, minlength=size) for each in draws], np.int32)

    def mean(values: Series) -> Series:
        known = np.isfinite(values)
        sums, pixels = (np.bincount(block[known], each, size) for each in (values[known], None))
        with np.errstate(invalid="ignore"):
            return np.asarray(counts @ sums / (counts @ pixels))

    order = np.argsort(ratio)[: np.isfinite(ratio).sum()]
    ranked, own_block = ratio[order], block[order]

    def median_ratio(count: npt.NDArray[np.int32]) -> float:
        below = np.cumsum(count[own_block])
        if not below.size or not below[-1]:
            return np.nan
        middle = np.searchsorted(below, [(below[-1] - 1) // 2, below[-1] // 2], "right")
        return float(ranked[middle].mean())

    return np.column_stack(
        [np.sqrt(mean(square)), [median_ratio(each) for each in counts], mean(covered)]
    )
