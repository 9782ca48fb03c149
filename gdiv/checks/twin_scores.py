"""Compare a map of velocity with the truth of the twin."""

import numpy as np
import xarray as xr

from gdiv.maps.years import REPEATS_LABEL
from gdiv.pixels.arrays import Mask
from gdiv.pixels.statistics import along_flow_ratio
from gdiv.twin.truth import true_velocity

#: Minimum speed of ice for the bias along flow, m/yr. Chosen by eye on the twin, where the error of
#: a match on slower ice is as large as the motion.
MIN_SPEED = 5.0
#: Maximum time over which the truth is integrated, years. Fast ice leaves the scene within a year.
MAX_YEARS = 1.0
TRUTH_SCORES = ("rmse", "mae", "median", "p95", "along", "valid")
#: Side of the blocks that are resampled, m. Errors are correlated over a few hundred metres.
BLOCK = 1000.0
REPLICATES = 300
TAIL = 2.5  # percent outside each bound of the interval
SEED = 20261126


def true_mosaic(mosaic: xr.Dataset, truth: xr.Dataset) -> xr.Dataset:
    """Compute the true ``vx`` and ``vy`` over the time for which a map follows the ice.

    For a mean of pairs, that is a year, or its longest pair if that is shorter.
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
    """Compare a map with the true velocity on ice.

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
        negative where the map loses motion, on ice faster than 5 m/yr; ``valid``, the
        fraction of ice with a velocity. All but ``valid`` are NaN if no pixel can be compared.
        The map of a joint RAFT also has ``repeated``, the fraction of the ice on which it repeats
        its labels, and ``own_rmse``, which leaves that ice out.

    Raises
    ------
    ValueError
        If the two are on different grids.

    Examples
    --------
    A map that underestimates the motion by 10 %:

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
    scores = {
        "rmse": float(np.sqrt(np.mean(error[valid] ** 2))),
        "mae": float(error[valid].mean()),
        "median": float(np.median(error[valid])),
        "p95": float(np.percentile(error[valid], 95)),
        "along": float(np.median(along) - 1) if along.size else float("nan"),
        "valid": float(valid.sum() / ice.sum()),
    }
    if REPEATS_LABEL in velocity:
        repeated = velocity[REPEATS_LABEL].values == 1
        own = error[valid & ~repeated]
        scores["repeated"] = float(repeated[ice].mean())
        scores["own_rmse"] = float(np.sqrt(np.mean(own**2))) if own.size else float("nan")
    return scores


def score_intervals(velocity: xr.Dataset, truth: xr.Dataset, ice: Mask) -> dict[str, float]:
    """Compute ``rmse_low`` and ``rmse_high``, the 95 % interval of the RMSE on ice, in m/yr."""
    square = (velocity.vx.values - truth.vx.values) ** 2
    square += (velocity.vy.values - truth.vy.values) ** 2
    valid = ice & np.isfinite(square)
    if not valid.any():
        return dict.fromkeys(("rmse_low", "rmse_high"), float("nan"))
    y, x = velocity.y.values, velocity.x.values
    rows, columns = (y.max() - y) // BLOCK, (x - x.min()) // BLOCK
    _, block = np.unique((rows[:, None] * x.size + columns)[valid], return_inverse=True)
    sums = np.bincount(block, square[valid])
    pixels = np.bincount(block)
    draws = np.random.default_rng(SEED).integers(0, len(sums), (REPLICATES, len(sums)))
    replicates = np.sqrt(sums[draws].sum(1) / pixels[draws].sum(1))
    low, high = np.percentile(replicates, [TAIL, 100 - TAIL])
    return {"rmse_low": float(low), "rmse_high": float(high)}
