"""Validate a mosaic against the truth of the twin, stable ground and its own uncertainty.

Errors are correlated over a few hundred metres, so confidence intervals come from resampling blocks
of one kilometre instead of pixels.
"""

import contextlib
import io
import warnings

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.base.errors import requires
from gdiv.images.arrays import Mask, Series
from gdiv.images.statistics import along_flow_ratio, pool_components, resample_blocks
from gdiv.twin.truth import true_velocity
from gdiv.validation.pairs import MIN_SPEED
from gdiv.velocity.filters import stable_ground_velocity, vectors_on
from gdiv.velocity.standard_errors import coverage

#: Maximum number of vectors for the density estimate of GLAFT, which takes one second for these and
#: scales linearly.
MAX_GLAFT_VECTORS = 20_000
#: Maximum time over which the truth is integrated, years. Fast ice leaves the scene within a year.
MAX_YEARS = 1.0
TRUTH_SCORES = ("rmse", "mae", "median", "p95", "along", "valid")
#: Names of the bounds of the intervals, in order.
INTERVALS = tuple(
    f"{score}_{end}" for score in ("rmse", "along", "covered") for end in ("low", "high")
)
BLOCK = 1000.0  # m, side of a block
REPLICATES = 300
TAIL = 2.5  # percent outside each bound of the interval
SEED = 20261126


def check_mosaic(
    mosaic: xr.Dataset, truth: xr.Dataset | None, ice: Mask, stable: Mask, stakes: pd.DataFrame
) -> dict[str, float]:
    """Compute one row of `gdiv.validation.comparison.check_all` for a mosaic with errors."""
    scores = dict.fromkeys((*TRUTH_SCORES, "covered", *INTERVALS), float("nan"))
    if truth is not None:
        reference = true_mosaic(mosaic, truth)
        coverages = []
        for name in ("vx", "vy"):
            error = (mosaic[name] - reference[name]).values[ice]
            coverages.append(coverage(error, mosaic[f"{name}_error"].values[ice]))
        scores = compare_with_truth(mosaic, reference, ice)
        scores |= score_intervals(mosaic, reference, ice)
        scores["covered"] = float(np.mean(coverages))
    difference = float(stakes.difference.abs().mean()) if len(stakes) else float("nan")
    ground = stable_ground_velocity(mosaic, stable) | {"glaft": glaft_metric(mosaic, stable)}
    return scores | ground | {"stakes": difference}


def true_mosaic(mosaic: xr.Dataset, truth: xr.Dataset) -> xr.Dataset:
    """Compute the true velocity for the dates of a mosaic.

    Parameters
    ----------
    mosaic : xarray.Dataset
        Mosaic from `gdiv.combine_pairs`.
    truth : xarray.Dataset
        Truth of the twin, from `gdiv.twin.truth.read_truth`.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy`` (m/yr), over a year, or over the mosaic's longest pair if that is shorter.
    """
    if "travel_years" in mosaic.attrs:  # a stack
        span = (mosaic.attrs["date_start"], mosaic.attrs["date_end"])
        return true_velocity(truth, mosaic.attrs["travel_years"], span)
    years = min(MAX_YEARS, mosaic.attrs["longest_years"])
    period = None
    if "first_date" in mosaic.attrs:
        period = (mosaic.attrs["first_date"], mosaic.attrs["last_date"])
    return true_velocity(truth, years, period)


def compare_with_truth(velocity: xr.Dataset, truth: xr.Dataset, ice: Mask) -> dict[str, float]:
    """Compare a mosaic with the true velocity on ice.

    Parameters
    ----------
    velocity, truth : xarray.Dataset
        ``vx``, ``vy`` (m/yr) with dimensions ``(y, x)`` on one grid.
    ice : ndarray of bool, shape (H, W)
        Pixels to compare.

    Returns
    -------
    dict
        ``rmse`` and ``mae`` of the velocity vector, ``median`` and ``p95`` of the length of its
        error (m/yr); ``along``, the median bias along flow as a fraction of the true speed,
        negative where the matcher loses motion, on ice faster than 5 m/yr; ``valid``, the
        fraction of ice with a velocity. All but ``valid`` are NaN if no pixel can be compared.

    Raises
    ------
    ValueError
        If the two are on different grids.

    Examples
    --------
    A mosaic that underestimates the motion by 10 %:

    >>> ones = xr.DataArray(np.ones((2, 2)), dims=("y", "x"))
    >>> truth = xr.Dataset({"vx": 30 * ones, "vy": -40 * ones})
    >>> scores = compare_with_truth(0.9 * truth, truth, ice=np.ones((2, 2), bool))
    >>> {name: round(scores[name], 2) for name in ("rmse", "along", "valid")}
    {'rmse': 5.0, 'along': -0.1, 'valid': 1.0}
    """
    velocity, truth = xr.align(velocity, truth, join="exact")
    estimate = np.stack([velocity.vx.values, velocity.vy.values])
    reference = np.stack([truth.vx.values, truth.vy.values])
    error = np.hypot(*(estimate - reference))
    valid = ice & np.isfinite(error)
    if not valid.any():
        return dict.fromkeys(TRUTH_SCORES, float("nan")) | {"valid": 0.0}
    moving = valid & (np.hypot(*reference) > MIN_SPEED)
    along = along_flow_ratio(estimate, reference, moving)
    return {
        "rmse": float(np.sqrt(np.mean(error[valid] ** 2))),
        "mae": float(error[valid].mean()),
        "median": float(np.median(error[valid])),
        "p95": float(np.percentile(error[valid], 95)),
        "along": float(np.median(along) - 1) if along.size else float("nan"),
        "valid": float(valid.sum() / ice.sum()),
    }


def glaft_metric(velocity: xr.Dataset, stable: Mask) -> float:
    """Compute the static terrain metric of GLAFT (m/yr), both components pooled.

    It is half the width of the area in which the density of vectors is at least that of a normal
    distribution at two sigma (Zheng et al. 2023, doi:10.5194/tc-17-4063-2023). Unlike the NMAD, it
    increases with outliers, because they affect the bandwidth of the density estimate.
    """
    x, y = vectors_on(velocity, stable)
    if x.size < 2:
        return float("nan")
    step = -(-x.size // MAX_GLAFT_VECTORS)  # rounded up
    vectors: npt.NDArray[np.float64] = np.vstack([x[::step], y[::step]]).astype(float)
    if not (vectors.std(axis=1) > 0).all():
        return float("nan") if vectors.any() else 0.0
    with requires("study", "GLAFT's measure of stable ground"):
        import glaft  # takes a second, so import it only where needed
    ground = glaft.Velocity(velocity_unit="m/yr")
    ground.xy = vectors
    # Same steps as its `static_terrain_analysis`, without the figure. Each prints a message.
    with contextlib.redirect_stdout(io.StringIO()):
        ground.calculate_xystd()
        ground.calculate_bandwidth()
        ground.calculate_kde()
        ground.construct_crude_mesh()
        ground.eval_crude_mesh()
        ground.construct_fine_mesh()
        ground.eval_fine_mesh()
        ground.thresholding_fine_mesh()
        ground.thresholding_metric()
    return float(pool_components(ground.metric_static_terrain_x, ground.metric_static_terrain_y))


def score_intervals(mosaic: xr.Dataset, truth: xr.Dataset, ice: Mask) -> dict[str, float]:
    """Compute the 95 % `INTERVALS` of RMSE (m/yr), bias along flow and coverage of one sigma."""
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
