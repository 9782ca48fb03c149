"""Check stated errors against true errors, or against a second season pair."""

import numpy as np
import numpy.typing as npt
import xarray as xr
from scipy import optimize

from gdiv.images.arrays import Mask
from gdiv.images.statistics import nmad

__all__ = ["coverage", "season_check"]

#: Minimum number of pixels for comparing season pairs, and candidate ratios of their speeds.
MIN_PIXELS = 200
RATIOS = (0.3, 3.0)


def coverage(error: npt.NDArray[np.floating], sigma: npt.NDArray[np.floating]) -> float:
    """Compute the fraction of errors within one sigma.

    Parameters
    ----------
    error : ndarray
        Errors; NaN is ignored.
    sigma : ndarray
        Stated sigma of each error.

    Returns
    -------
    float
        Fraction; 0.68 if the sigmas are well calibrated; NaN without values.

    Examples
    --------
    >>> round(coverage(np.array([0.5, -0.5, 2.0, np.nan]), np.ones(4)), 2)
    0.67
    """
    valid = np.isfinite(error) & np.isfinite(sigma)
    if not valid.any():
        return float("nan")
    return float((np.abs(error[valid]) <= sigma[valid]).mean())


def season_check(first: xr.Dataset, second: xr.Dataset, where: Mask) -> tuple[float, float]:
    """Check the errors of two season pairs against their difference.

    A change in ice speed is about the same fraction everywhere, so one common factor is removed
    from the difference. Motion underestimated by only one of the matchers contributes to that
    factor as well.

    Parameters
    ----------
    first, second : xarray.Dataset
        Mosaics with errors, from `gdiv.add_errors`.
    where : ndarray of bool, shape (H, W)
        Pixels to compare, usually ice.

    Returns
    -------
    change : float
        Fraction by which the first season pair is faster, chosen to minimise the difference.
    factor : float
        Robust standard deviation of the remaining difference, in units of the combined errors;
        NaN, like `change`, if fewer than 200 pixels can be compared.

    Examples
    --------
    >>> rng = np.random.default_rng(0)
    >>> axes = ("y", "x")
    >>> noise = rng.normal(size=(4, 40, 40))
    >>> first, second = (
    ...     xr.Dataset(
    ...         {
    ...             "vx": (axes, speed + noise[2 * n]),
    ...             "vy": (axes, noise[2 * n + 1]),
    ...             "vx_error": (axes, np.ones((40, 40))),
    ...             "vy_error": (axes, np.ones((40, 40))),
    ...         }
    ...     )
    ...     for n, speed in enumerate((55.0, 50.0))
    ... )
    >>> change, factor = season_check(first, second, np.ones((40, 40), bool))
    >>> round(change, 1), round(factor)
    (0.1, 1)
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

    # Both season pairs have errors, so neither is regressed on the other (Deming 1943).
    optimum = optimize.minimize_scalar(
        lambda ratio: np.abs(difference(ratio)).mean(), bounds=RATIOS, method="bounded"
    )
    return float(optimum.x - 1), nmad(difference(optimum.x), 0)
