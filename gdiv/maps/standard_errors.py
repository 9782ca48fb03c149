"""Standard errors of the speed, and of its mean over an area."""

import numpy as np
import numpy.typing as npt
import xarray as xr

#: Minimum speed, m/yr, to avoid division by zero.
MIN_SPEED = 1e-6
#: Attribute of a velocity with the correlation length of its errors, metres.
CORRELATION_LENGTH = "correlation_length"
#: Fraction of the error variance of a pixel that is common to a whole area of any size. Chosen on
#: the twins of Argentière and Tasman.
COMMON = 0.1


def speed_error(velocity: xr.Dataset) -> xr.DataArray:
    """Propagate ``vx_error`` and ``vy_error`` to the error of the speed: 1 sigma, m/yr."""
    speed = np.maximum(np.hypot(velocity.vx, velocity.vy), MIN_SPEED)
    along_x = velocity.vx_error * velocity.vx / speed
    along_y = velocity.vy_error * velocity.vy / speed
    error = np.sqrt(along_x**2 + along_y**2).astype(np.float32)
    return error.assign_attrs(units="meter/year", long_name="uncertainty (1 sigma) of the speed")


def median_resolution(velocity: xr.Dataset) -> float | None:
    """Median resolution of a stack in metres; None for other velocities."""
    values = velocity["resolution"].values if "resolution" in velocity else np.array([])
    return float(np.nanmedian(values)) if np.isfinite(values).any() else None


def stated_length(velocity: xr.Dataset) -> float | None:
    """Correlation length of the errors in metres; the prior of a stack spreads them this far.

    On eleven drawn tongues, 0.73 of 33 means over parts of the ice were then within one sigma.
    """
    length = velocity.attrs.get(CORRELATION_LENGTH, 0)
    return float(length) if length > 0 else median_resolution(velocity)


def error_of_mean(sigma: npt.NDArray[np.floating], spacing: float, length: float | None) -> float:
    """Compute the uncertainty of a mean of pixels with errors `sigma` (m/yr; NaN is ignored).

    There is one independent value per disc of the correlation `length`, in metres like `spacing`.
    Without a length, all pixels share their error, which is the largest that a mean can have.
    """
    finite = sigma[np.isfinite(sigma)]
    if not finite.size:
        return np.nan
    shared = float(finite.mean(dtype=float))
    if not length:
        return shared
    independent = max(finite.size * spacing**2 / (np.pi * length**2), 1.0)
    variance = float(np.mean(finite**2)) * (COMMON + (1 - COMMON) / independent)
    return min(float(np.sqrt(variance)), shared)
