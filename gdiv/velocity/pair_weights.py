"""Weights of the vectors of many pairs at one pixel, and their median."""

from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import xarray as xr

from gdiv.images.statistics import NORMAL_CONSISTENCY

__all__ = ["PairValues", "prior_weight", "robust_weight", "sum_pairs", "valid_median"]

#: Values along the pairs, ``(H, W, pair)``.
PairValues: TypeAlias = npt.NDArray[np.floating]

#: Iterations of reweighting. Chosen by eye on the twin; more hardly change the mosaic.
ROUNDS = 4
#: Minimum quality in the prior weight, so that no vector is lost where all pairs match poorly.
MIN_PRIOR_QUALITY = np.float32(1e-3)
#: Residual at which the robust weight is one quarter, in robust standard deviations.
CUTOFF = 3
#: Minimum robust standard deviation of a pixel's residuals, m/yr, for a prior weight of 1.
MIN_DEVIATION = 0.1
#: Minimum sum of weights, to avoid division by zero.
MIN_TOTAL_WEIGHT = 1e-9


def prior_weight(velocity: xr.Dataset) -> xr.DataArray:
    """Compute the prior weight of each vector: match quality times squared time separation.

    The error of a match in pixels does not depend on the time between the scenes. In m/yr, the
    error of a pair with half the separation is twice as large, so its weight is a quarter.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx``, ``vy`` and ``quality`` with dimensions ``(pair, y, x)`` and the coordinate
        ``years``, from `to_velocity`.

    Returns
    -------
    xarray.DataArray
        Weights ``(pair, y, x)``, 0 to 1. Missing vectors weigh zero.
    """
    separation = (velocity.years / velocity.years.max()).astype(np.float32)
    weight = np.maximum(velocity.quality, MIN_PRIOR_QUALITY) * separation**2
    return weight.where(velocity.vx.notnull() & velocity.vy.notnull(), 0)


def robust_weight(residuals: PairValues, prior: PairValues) -> PairValues:
    """Compute the robust weight of each vector: large residuals reduce the prior weight.

    Parameters
    ----------
    residuals : ndarray, shape (..., pair)
        Distance of each vector from the common estimate of the pairs, m/yr.
    prior : ndarray, shape (..., pair)
        Prior weights. Vectors of weight zero are ignored.

    Returns
    -------
    ndarray, shape (..., pair)
        Weights, at most `prior`.

    Notes
    -----
    The weight function is that of Geman and McClure (1987), Bulletin of the International
    Statistical Institute 52(4), 5-21. Residuals are scaled by the root of the prior weight, which
    makes those of long and short pairs comparable, and by their robust standard deviation at the
    pixel.
    """
    scaled = residuals * np.sqrt(prior)
    deviation = NORMAL_CONSISTENCY * valid_median(scaled, prior > 0)[..., None]
    cutoff = CUTOFF * np.maximum(deviation, MIN_DEVIATION)
    return prior / (1 + (scaled / cutoff) ** 2) ** 2


def sum_pairs(values: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Sum along the last axis; for a few pairs, several times faster than ``values.sum(-1)``."""
    total: npt.NDArray[Any] = np.einsum("...i->...", values, dtype=np.result_type(values, "i2"))
    return total


def valid_median(values: PairValues, valid: npt.NDArray[np.bool_]) -> PairValues:
    """Compute the median of the valid values along the last axis.

    Parameters
    ----------
    values : ndarray, shape (..., pair)
        Values; those that are not valid may be anything.
    valid : ndarray of bool, shape (..., pair)
        Values to use.

    Returns
    -------
    ndarray, shape (...)
        Medians, 0 where no value is valid. Four times faster than `numpy.ma.median`.

    Examples
    --------
    >>> values = np.array([[1.0, 2.0, 9.0, 50.0]])
    >>> valid_median(values, values < 10).tolist()
    [2.0]
    """
    ranked = np.sort(np.where(valid, values, np.inf), axis=-1)
    count = sum_pairs(valid)[..., None]
    lower = np.take_along_axis(ranked, np.maximum(count - 1, 0) // 2, axis=-1)
    upper = np.take_along_axis(ranked, count // 2, axis=-1)
    return np.where(count > 0, (lower + upper) / 2, 0)[..., 0]
