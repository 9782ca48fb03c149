"""Uncertainty of a mosaic, from the standard errors of its pairs.

The error of a pair has two parts. The independent part differs between pairs; it is visible in
their spread and reduced in their mean. The common part is the same for all pairs, because they
share the texture, the shear and the surface change between two seasons, so averaging does not
reduce it. The standard error of a pair contains both parts: it combines the error stated by the
match (`gdiv.flow.matchers.calibration`) with the excess error on stable ground
(`gdiv.velocity.stable_ground`). Its excess over the spread is therefore the common part.

A second season pair serves as a check. After removing one factor common to all speeds, its
difference from the first must agree with the errors of both. If it is larger, the errors of the
first are increased. A bias common to both season pairs remains undetected.
"""

from contextlib import suppress
from typing import Any

import cv2
import numpy as np
import numpy.typing as npt
import xarray as xr

from gdiv.imagery.grid import GRID_TOLERANCE
from gdiv.images.arrays import Image, Mask
from gdiv.images.statistics import nmad
from gdiv.memory import return_freed_memory
from gdiv.velocity.error_checks import season_check
from gdiv.velocity.flags import HALF, flag_pixels
from gdiv.velocity.mean_error import correlation_length

__all__ = ["add_errors", "doubt_still_ice", "speed_error"]

#: Minimum number of pairs at a pixel for a meaningful spread.
MIN_SPREAD_PAIRS = 3
#: Correction factors of the NMAD of 0, 1, ... 9 values; undefined for fewer than two.
NMAD_CORRECTIONS = (1, 1, 1.196, 1.495, 1.363, 1.206, 1.2, 1.14, 1.129, 1.107)
#: Displacement below which ice seems still, and the width of its margin, where it is; pixels.
STILL = 0.7
SLOW_MARGIN = 10
#: Minimum speed, m/yr, to avoid division by zero.
MIN_SPEED = 1e-6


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
        ``vx``, ``vy``, ``spread_x``, ``spread_y`` (m/yr) and ``count`` with dimensions ``(y, x)``,
        from `gdiv.velocity.annual.combine_pairs`, and ``sigma_x`` and ``sigma_y``, the standard
        error of one pair (m/yr). Without these, the common part of the errors is missing.
    ice : xarray.DataArray or ndarray of bool, shape (H, W), optional
        Ice: pixels outside it are flagged, and `repeat` is compared on it. A DataArray may cover
        more than the mosaic, such as the mask of one of its pairs.
    stable : xarray.DataArray or ndarray of bool, shape (H, W), optional
        Stable ground, from which errors are estimated if the pairs state none.
    repeat : xarray.Dataset, optional
        Mosaic of another season pair with errors, preferably from a matcher with independent
        errors.

    Returns
    -------
    xarray.Dataset
        The mosaic in memory, with ``vx_error``, ``vy_error`` and ``v_error`` (1 sigma, m/yr), NaN
        where the mosaic is NaN or the errors cannot be estimated, and ``flags``, 0 on ice with a
        reliable velocity (`gdiv.velocity.flags.flag_pixels`). With a comparable second season pair,
        the attributes ``season_change`` and ``error_factor`` are those of `season_check`, and
        ``correlation_length`` (m) is that of the remaining difference.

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


def _crop_mask(mask: Mask | xr.DataArray, mosaic: xr.Dataset) -> npt.NDArray[Any]:
    """Crop a mask with coordinates to those of a mosaic, if it contains them."""
    if isinstance(mask, xr.DataArray) and {"x", "y"} <= set(mask.indexes):
        tolerance = GRID_TOLERANCE * abs(float(mask.x[1] - mask.x[0]))
        with suppress(KeyError):
            mask = mask.sel(x=mosaic.x, y=mosaic.y, method="nearest", tolerance=tolerance)
    return np.asarray(mask)


def _check_grids(mosaic: xr.Dataset, ice: Mask, stable: Mask, repeat: xr.Dataset | None) -> None:
    """Raise a ValueError unless masks and the second mosaic have the shape of the mosaic."""
    shapes = {"ice": ice.shape, "stable": stable.shape}
    if repeat is not None:
        if "vx_error" not in repeat:
            raise ValueError("repeat has no errors; pass it through add_errors first")
        shapes["repeat"] = repeat.vx.shape
    for name, shape in shapes.items():
        if shape != mosaic.vx.shape:
            raise ValueError(
                f"{name} is on a grid of {shape}, but the mosaic is on a grid of {mosaic.vx.shape}"
            )


def _component_error(mosaic: xr.Dataset, axis: str, stable: Mask) -> Image:
    """Standard error of one component, m/yr."""
    count = mosaic["count"].fillna(0).astype(int).values  # floats after `where`
    # By number of pairs, because arrays as large as a scene take a gigabyte.
    independent = np.maximum(np.arange(count.max() + 1, dtype=np.float32) / 2, 1)
    spread = _component_spread(mosaic, axis) * _spread_correction(independent)[count]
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


def speed_error(mosaic: xr.Dataset) -> xr.DataArray:
    """Propagate the errors of the components to the speed.

    Parameters
    ----------
    mosaic : xarray.Dataset
        ``vx``, ``vy``, ``vx_error`` and ``vy_error`` in m/yr.

    Returns
    -------
    xarray.DataArray
        Error of the speed (1 sigma) in m/yr.
    """
    speed = np.maximum(np.hypot(mosaic.vx, mosaic.vy), MIN_SPEED)
    east = mosaic.vx_error * mosaic.vx / speed
    north = mosaic.vy_error * mosaic.vy / speed
    error = np.sqrt(east**2 + north**2).astype(np.float32)
    return error.assign_attrs(units="meter/year", long_name="uncertainty (1 sigma) of the speed")


def _component_spread(mosaic: xr.Dataset, axis: str) -> Image:
    """Spread of one component over the pairs.

    Pixels with fewer than three vectors have no meaningful spread; they take the median of the
    others.
    """
    enough = mosaic["count"] >= MIN_SPREAD_PAIRS
    spread = mosaic[f"spread_{axis}"]
    typical = float(spread.where(enough).median()) if bool(enough.any()) else 0.0
    return spread.where(enough, typical).values
