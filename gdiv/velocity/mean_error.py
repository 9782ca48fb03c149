"""Errors of means over an area, from the spatial correlation of errors."""

import math
import warnings
from typing import NamedTuple

import numpy as np
import numpy.typing as npt
import rioxarray  # noqa: F401  (registers .rio)
import xarray as xr

from gdiv.images.arrays import Image, Mask
from gdiv.images.statistics import nmad

__all__ = [
    "CORRELATION_LENGTH",
    "MeanError",
    "correlation_length",
    "error_of_mean",
    "mean_speed",
]

#: Attribute of mosaics and products with the correlation length of their errors, metres.
CORRELATION_LENGTH = "correlation_length"

#: Maximum lag of the correlation of errors along rows and columns, pixels.
MAX_LAG = 60
#: Robust standard deviations at which errors are clipped before they are correlated, since outliers
#: do not constrain the correlation length.
CLIP = 3
#: Fraction of the error variance of a pixel that is common to a whole area of any size. Chosen on
#: the twins of Argentière and Tasman.
COMMON = 0.1


class MeanError(NamedTuple):
    """Uncertainty of the mean over an area, m/yr.

    Attributes
    ----------
    random : float
        Random part, which decreases with the size of the area.
    systematic : float
        Systematic part, which does not.
    """

    random: float
    systematic: float

    @property
    def total(self) -> float:
        """Root sum of squares of both parts."""
        return float(np.hypot(*self))


def correlation_length(errors: xr.Dataset, where: Mask) -> float:
    """Compute the distance in metres at which the correlation of errors falls below 1/e.

    Parameters
    ----------
    errors : xarray.Dataset
        ``vx``, ``vy`` with dimensions ``(y, x)`` and coordinates in metres, such as the difference
        of two mosaics of different seasons.
    where : ndarray of bool, shape (H, W)
        Pixels to use.

    Returns
    -------
    float
        Correlation length in metres, at most 60 pixels; NaN if the errors have no spread.
    """
    spacing = abs(float(errors.x[1] - errors.x[0]))
    max_lag = min(MAX_LAG, *(size - 1 for size in errors.vx.shape))
    components = []
    for name in ("vx", "vy"):
        values = np.where(where, errors[name].values, np.nan)
        spread = nmad(values)
        if not spread > 0:
            return float("nan")
        components.append(np.clip((values - np.nanmedian(values)) / spread, -CLIP, CLIP))
    variance = _correlate(components, 0)
    for lag in range(1, max_lag):
        if _correlate(components, lag) < variance / math.e:
            return spacing * lag
    return spacing * max_lag


def _correlate(components: list[Image], lag: int) -> float:
    """Mean product of errors that are `lag` pixels apart along columns or rows."""
    total, count = 0.0, 0
    for values in components:
        height, width = values.shape
        along_columns = values[lag:] * values[: height - lag]
        along_rows = values[:, lag:] * values[:, : width - lag]
        for product in (along_columns, along_rows):
            total += np.nansum(product)
            count += np.isfinite(product).sum()
    return total / max(count, 1)


def error_of_mean(sigma: npt.NDArray[np.floating], spacing: float, length: float) -> MeanError:
    """Compute the uncertainty of a mean over an area with spatially correlated errors.

    Parameters
    ----------
    sigma : ndarray
        One sigma of each pixel, m/yr. NaN is ignored.
    spacing : float
        Size of a pixel in metres.
    length : float
        Correlation length in metres, from `correlation_length`. A larger value gives a larger
        random part.

    Returns
    -------
    MeanError
        Random and systematic part. For the random part, the number of independent values is the
        area divided by that of a disc of radius `length`, at least one.

    Examples
    --------
    >>> error = error_of_mean(np.full((100, 100), 2.0), spacing=10.0, length=100.0)
    >>> round(error.random, 2), round(error.systematic, 2), round(error.total, 2)
    (0.34, 0.63, 0.72)
    """
    finite = sigma[np.isfinite(sigma)]
    if not finite.size:
        return MeanError(float("nan"), float("nan"))
    independent = max(finite.size * spacing**2 / (np.pi * length**2), 1.0)
    mean_square = float(np.mean(finite**2))
    random = np.sqrt((1 - COMMON) * mean_square / independent)
    return MeanError(float(random), float(np.sqrt(COMMON * mean_square)))


def mean_speed(velocity: xr.Dataset, length: float | None = None) -> tuple[float, float]:
    """Compute the mean speed of an area and its uncertainty.

    Noise makes speeds larger on average. Where they are not well above their error, average ``vx``
    and ``vy`` instead.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``v`` and ``v_error`` (m/yr) with dimensions ``(y, x)`` in metres, NaN outside the area.
    length : float, optional
        Correlation length of the errors in metres. By default the attribute ``correlation_length``,
        which the products of a study with a second season pair have.

    Returns
    -------
    mean : float
        Mean speed, m/yr.
    error : float
        One sigma of the mean, m/yr.

    Raises
    ------
    ValueError
        If the correlation length or the pixel size in metres is unknown.

    Examples
    --------
    >>> axes = {"y": 10.0 * np.arange(100), "x": 10.0 * np.arange(100)}
    >>> layers = {"v": np.full((100, 100), 30.0), "v_error": np.full((100, 100), 2.0)}
    >>> velocity = xr.Dataset({name: (("y", "x"), layer) for name, layer in layers.items()}, axes)
    >>> mean, error = mean_speed(velocity.where(velocity.x < 500), length=100)
    >>> round(mean, 1), round(error, 1)
    (30.0, 0.8)
    """
    measured = velocity.v.notnull()
    if not measured.any():
        message = "no pixel has a speed; check the selected coordinates and flags"
        warnings.warn(message, stacklevel=2)
    length = velocity.attrs.get(CORRELATION_LENGTH) if length is None else length
    if length is None or not length > 0:
        raise ValueError(
            "the correlation length of the errors is unknown; pass it in metres, such as length=100"
        )
    if velocity.sizes["x"] < 2 or (velocity.rio.crs and not velocity.rio.crs.is_projected):
        raise ValueError(
            "the pixel size in metres is unknown; use a projected CRS and at least two columns"
        )
    spacing = abs(float(velocity.x[1] - velocity.x[0]))
    sigma = velocity.v_error.where(measured).values
    return float(velocity.v.mean()), error_of_mean(sigma, spacing, length).total
