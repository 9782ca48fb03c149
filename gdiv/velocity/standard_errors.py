"""Uncertainty of a mosaic and of its mean over an area, from the standard errors of its pairs.

The error of a pair has two parts. The independent part differs between pairs; it is visible in
their spread and reduced in their mean. The common part is the same for all pairs, because they
share the texture, the shear and the surface change between two seasons, so averaging does not
reduce it. The standard error of a pair contains both parts: it combines the error stated by the
match (`gdiv.flow.calibration`) with the excess error on stable ground
(`gdiv.velocity.filters`). Its excess over the spread is therefore the common part.

A second season pair serves as a check. After removing one factor common to all speeds, its
difference from the first must agree with the errors of both. If it is larger, the errors of the
first are increased. A bias common to both season pairs remains undetected.
"""

import math
import warnings
from contextlib import suppress
from typing import Any, NamedTuple

import cv2
import numpy as np
import numpy.typing as npt
import rioxarray  # noqa: F401  (registers .rio)
import xarray as xr

from gdiv.base.startup import return_freed_memory
from gdiv.imagery.grid import GRID_TOLERANCE
from gdiv.images.arrays import Image, Mask
from gdiv.images.statistics import nmad
from gdiv.velocity.flags import HALF, flag_pixels

#: Minimum number of pairs at a pixel for a meaningful spread.
MIN_SPREAD_PAIRS = 3
#: Correction factors of the NMAD of 0, 1, ... 9 values; undefined for fewer than two.
NMAD_CORRECTIONS = (1, 1, 1.196, 1.495, 1.363, 1.206, 1.2, 1.14, 1.129, 1.107)
#: Displacement below which ice seems still, and the width of its margin, where it is; pixels.
STILL = 0.7
SLOW_MARGIN = 10
#: Minimum speed, m/yr, to avoid division by zero.
MIN_SPEED = 1e-6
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
#: Minimum number of pixels for comparing season pairs, and candidate ratios of their speeds.
MIN_PIXELS = 200
RATIOS = (0.3, 3.0)


class MeanError(NamedTuple):
    """Uncertainty of a mean in m/yr; only the random part decreases with the size of the area."""

    random: float
    systematic: float

    @property
    def total(self) -> float:
        """Root sum of squares of both parts."""
        return float(np.hypot(*self))


def add_errors(
    mosaic: xr.Dataset,
    ice: Mask | xr.DataArray | None = None,
    stable: Mask | xr.DataArray | None = None,
    repeat: xr.Dataset | None = None,
) -> xr.Dataset:
    """Add the uncertainty of each component and of the speed, and flags, to a mosaic.

    Parameters
    ----------
    mosaic : xarray.Dataset
        From `gdiv.combine_pairs`. Without ``sigma_x`` and ``sigma_y``, the standard errors of one
        pair, the part of the errors that is common to all pairs is missing.
    ice, stable : xarray.DataArray or ndarray of bool, shape (H, W), optional
        Pixels outside the ice are flagged, and `repeat` is compared on it. Errors are estimated
        from stable ground if the pairs state none. A DataArray may cover more than the mosaic.
    repeat : xarray.Dataset, optional
        Mosaic of another season pair with errors, preferably from a matcher with independent
        errors.

    Returns
    -------
    xarray.Dataset
        The mosaic in memory, with ``vx_error``, ``vy_error`` and ``v_error`` (1 sigma, m/yr), NaN
        where the mosaic is NaN or the errors cannot be estimated, and ``flags``, 0 on ice with a
        reliable velocity (`gdiv.velocity.flags.flag_pixels`). With a comparable second season pair,
        the attribute ``season_change`` is the fraction by which the mosaic is faster,
        ``error_factor`` the remaining difference in units of the errors of both, and
        ``correlation_length`` (m) that of this difference.

    Raises
    ------
    ValueError
        If `repeat` or a mask is on another grid, or `repeat` has no errors.

    Notes
    -----
    Half of the pairs count as independent, because pairs share scenes. The NMAD is corrected for
    small numbers of pairs. It is itself uncertain, so independent errors are overestimated where
    there are few pairs. If the pairs have no errors, the apparent velocity of stable ground is
    added in quadrature; the errors of `gdiv.match_pairs` include it. The uncertainty of the speed
    follows by propagation: ``sqrt((sx * vx / v)**2 + (sy * vy / v)**2)``.

    Examples
    --------
    Eight pairs, four of them independent, with a spread of 2 m/yr and a stated error of 3.5 m/yr:

    >>> axes = ("y", "x")
    >>> names = ("vx", "vy", "spread_x", "spread_y")
    >>> mosaic = xr.Dataset({name: (axes, np.full((2, 2), 2.0)) for name in names})
    >>> mosaic["count"] = (axes, np.full((2, 2), 8))
    >>> ice = np.ones((2, 2), bool)
    >>> round(float(add_errors(mosaic, ice, stable=~ice).vx_error.mean()), 2)
    1.36
    >>> stated = mosaic.assign(sigma_x=mosaic.vx + 1.5, sigma_y=mosaic.vx + 1.5)
    >>> round(float(add_errors(stated, ice, stable=~ice).vx_error.mean()), 2)
    2.58
    """
    mosaic = mosaic.compute()
    return_freed_memory()
    everywhere = np.ones(mosaic.vx.shape, bool)
    # Masks of a coarsened pair are fractions.
    inside = everywhere if ice is None else _crop_mask(ice, mosaic) >= HALF
    ground = ~everywhere if stable is None else _crop_mask(stable, mosaic) == 1
    _check_grids(mosaic, inside, ground, repeat)
    if repeat is not None:
        mosaic, repeat = xr.align(mosaic, repeat, join="exact", copy=False)
    result = mosaic.copy()
    for axis in "xy":
        error = _component_error(mosaic, axis, ground)
        valid = mosaic.vx.notnull() & (error > 0)
        error = np.where(valid, error, np.nan).astype(np.float32)
        attributes = {"units": "meter/year", "long_name": f"uncertainty (1 sigma) of v{axis}"}
        result[f"v{axis}_error"] = (("y", "x"), error, attributes)
    if repeat is not None:
        change, factor = season_check(result, repeat, inside)
        if np.isfinite(factor):
            for axis in "xy":
                result[f"v{axis}_error"] *= np.float32(max(factor, 1))
            difference = mosaic[["vx", "vy"]] - (1 + change) * repeat[["vx", "vy"]]
            result.attrs |= {
                "season_change": change,
                "error_factor": factor,
                "correlation_length": correlation_length(difference, inside),
            }
    outline, known = None, {}
    if ice is not None:
        outline = xr.DataArray(inside, dims=("y", "x"))
        if years := mosaic.attrs.get("longest_years"):
            pixel_speed = abs(float(mosaic.x[1] - mosaic.x[0])) / years
            result, known["stationary"] = doubt_still_ice(result, inside, pixel_speed)
    result["v_error"] = speed_error(result)
    return result.assign(flags=flag_pixels(result, outline, **known))


def _crop_mask(mask: Mask | xr.DataArray, mosaic: xr.Dataset) -> npt.NDArray[Any]:
    if isinstance(mask, xr.DataArray) and {"x", "y"} <= set(mask.indexes):
        tolerance = GRID_TOLERANCE * abs(float(mask.x[1] - mask.x[0]))
        with suppress(KeyError):
            mask = mask.sel(x=mosaic.x, y=mosaic.y, method="nearest", tolerance=tolerance)
    return np.asarray(mask)


def _check_grids(mosaic: xr.Dataset, ice: Mask, stable: Mask, repeat: xr.Dataset | None) -> None:
    shapes = {"ice": ice.shape, "stable": stable.shape}
    if repeat is not None:
        if "vx_error" not in repeat:
            raise ValueError("repeat has no errors; pass it through add_errors first")
        shapes["repeat"] = repeat.vx.shape
    for name, shape in shapes.items():
        if shape != mosaic.vx.shape:
            raise ValueError(
                f"{name} is on a grid of {shape}, but the mosaic is on a grid of {mosaic.vx.shape}"
                "; select the same pixels of both"
            )


def _component_error(mosaic: xr.Dataset, axis: str, stable: Mask) -> Image:
    """Standard error of one component, m/yr; pixels with few pairs take the median spread."""
    count = mosaic["count"].fillna(0).astype(int).values  # floats after `where`
    # By number of pairs, because arrays as large as a scene take a gigabyte.
    independent = np.maximum(np.arange(count.max() + 1, dtype=np.float32) / 2, 1)
    enough, own = mosaic["count"] >= MIN_SPREAD_PAIRS, mosaic[f"spread_{axis}"]
    typical = float(own.where(enough).median()) if bool(enough.any()) else 0.0
    spread = own.where(enough, typical).values * _spread_correction(independent)[count]
    variance = spread**2 / independent[count]
    if f"sigma_{axis}" in mosaic:
        # These include the excess error on stable ground of each pair.
        common = np.maximum(mosaic[f"sigma_{axis}"].values ** 2 - spread**2, 0)
        return np.sqrt(variance + common)
    ground = nmad(mosaic[f"v{axis}"].values[stable], 0)
    return np.sqrt(variance + np.nan_to_num(ground) ** 2)


def _spread_correction(count: npt.NDArray[np.floating]) -> npt.NDArray[np.floating]:
    """Small-sample correction factor of the NMAD, by the number of values.

    From Croux and Rousseeuw (1992), https://doi.org/10.1007/978-3-662-26811-7_58.
    """
    table = np.interp(count, np.arange(len(NMAD_CORRECTIONS)), NMAD_CORRECTIONS)
    uses_formula = count > len(NMAD_CORRECTIONS) - 1
    corrections = np.where(uses_formula, count / np.where(uses_formula, count - 0.8, 1), table)
    return corrections.astype(np.float32)


def season_check(first: xr.Dataset, second: xr.Dataset, where: Mask) -> tuple[float, float]:
    """Compare two mosaics: the fraction by which the first is faster, and a factor of the errors.

    A change in speed is about the same fraction everywhere, so it is removed; motion that only one
    matcher underestimates contributes to it. The factor is the NMAD of the remaining difference in
    units of the combined errors. Both are NaN with too few pixels.
    """
    components = [
        [mosaic[name].values[where] for name in ("vx", "vy", "vx_error", "vy_error")]
        for mosaic in (first, second)
    ]
    is_valid = np.isfinite(components).all((0, 1))
    if is_valid.sum() < MIN_PIXELS:
        return float("nan"), float("nan")
    one, other = np.array(components)[..., is_valid]

    def difference(ratio: float) -> npt.NDArray[np.floating]:
        """Difference for a ratio of all speeds, in units of the combined errors."""
        return (one[:2] - ratio * other[:2]) / np.hypot(one[2:], ratio * other[2:])

    from scipy import optimize  # takes a tenth of a second, and few callers need it

    # Both season pairs have errors, so neither is regressed on the other (Deming 1943).
    optimum = optimize.minimize_scalar(
        lambda ratio: np.abs(difference(ratio)).mean(), bounds=RATIOS, method="bounded"
    )
    return float(optimum.x - 1), nmad(difference(optimum.x), 0)


def correlation_length(errors: xr.Dataset, where: Mask) -> float:
    """Compute the distance in metres at which the correlation of errors falls below 1/e.

    `errors` has ``vx`` and ``vy``, such as the difference of two mosaics. NaN if they are constant.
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


def doubt_still_ice(
    velocity: xr.Dataset, ice: Mask, pixel_speed: float
) -> tuple[xr.Dataset, xr.DataArray]:
    """Find the ice that seems still, and raise its errors to the speed of the ice that moves.

    Pairs cannot tell it from shading or crevasse fields that stay in place over moving ice.
    `pixel_speed` is the speed of a displacement of one pixel.
    """
    speed = np.hypot(velocity.vx, velocity.vy)
    inner = cv2.distanceTransform(ice.astype(np.uint8), cv2.DIST_L2, 3) > SLOW_MARGIN
    still = (speed < STILL * pixel_speed) & inner
    moving = speed.values[ice & (speed.values >= STILL * pixel_speed)]
    hidden = np.sqrt(np.mean(np.append(moving, pixel_speed) ** 2) / 2).astype(np.float32)
    errors = {
        name: velocity[name].where(~still | (velocity[name] > hidden), hidden)
        for name in ("vx_error", "vy_error")
    }
    return velocity.assign(errors), still


def speed_error(mosaic: xr.Dataset) -> xr.DataArray:
    """Propagate ``vx_error`` and ``vy_error`` to the error of the speed: 1 sigma, m/yr."""
    speed = np.maximum(np.hypot(mosaic.vx, mosaic.vy), MIN_SPEED)
    along_x = mosaic.vx_error * mosaic.vx / speed
    along_y = mosaic.vy_error * mosaic.vy / speed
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


def mean_speed(velocity: xr.Dataset, length: float | None = None) -> tuple[float, float]:
    """Compute the mean speed and its standard error in m/yr, for a correlation `length` in metres.

    Noise makes speeds larger on average. Where they are not well above their error, average ``vx``
    and ``vy`` instead.
    """
    measured = velocity.v.notnull()
    if not measured.any():
        message = "no pixel has a speed; check the selected coordinates and flags"
        warnings.warn(message, stacklevel=2)
    length = stated_length(velocity) if length is None else length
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


def error_of_mean(sigma: npt.NDArray[np.floating], spacing: float, length: float) -> MeanError:
    """Compute the uncertainty of a mean of pixels with errors `sigma` (m/yr; NaN is ignored).

    There is one independent value per disc of the correlation `length`, in metres like `spacing`.
    """
    finite = sigma[np.isfinite(sigma)]
    if not finite.size:
        return MeanError(float("nan"), float("nan"))
    independent = max(finite.size * spacing**2 / (np.pi * length**2), 1.0)
    mean_square = float(np.mean(finite**2))
    random = np.sqrt((1 - COMMON) * mean_square / independent)
    return MeanError(float(random), float(np.sqrt(COMMON * mean_square)))


def coverage(error: npt.NDArray[np.floating], sigma: npt.NDArray[np.floating]) -> float:
    """Compute the fraction of errors within one sigma, without NaN; 0.68 if well calibrated."""
    valid = np.isfinite(error) & np.isfinite(sigma)
    if not valid.any():
        return float("nan")
    return float((np.abs(error[valid]) <= sigma[valid]).mean())
