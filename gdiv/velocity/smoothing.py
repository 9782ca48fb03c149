"""Choice of the smoothing of a time series by cross-validation."""

import math

import numpy as np
import xarray as xr

from gdiv.velocity.pair_weights import prior_weight
from gdiv.velocity.series_equations import Equations, design_matrix, median_separation

__all__ = ["choose_smoothing"]

#: Candidate weights of equal velocity in consecutive intervals, relative to the equation of a pair
#: with median time separation.
SMOOTHINGS = (0.03, 0.1, 0.3, 1.0, 3.0)
#: Minimum number of pixels used to choose the smoothing.
SAMPLE = 400
#: Minimum number of pixels to read, in samples, of which the moving ones are used.
CANDIDATES = 50
#: Minimum speed of moving pixels, as a fraction of the 99th percentile. Chosen by eye.
MOVING = 0.2
#: Relative differences of the prediction error that do not matter. Chosen on synthetic series with
#: and without seasons, by their error.
TOLERANCE = 0.02
#: Minimum prediction error, m/yr, so that its logarithm is finite.
MIN_ERROR = 1e-6
#: Smoothing if no scene can be predicted from the others. Chosen by eye on the twin.
SMOOTH = 0.3


def choose_smoothing(velocity: xr.Dataset) -> float:
    """Choose the smoothing by cross-validation, leaving out one scene at a time.

    Pairs with a common scene share its errors, so all pairs of a scene are left out together, not
    single pairs.

    Parameters
    ----------
    velocity : xarray.Dataset
        As in `gdiv.velocity.inversion.invert_network`.

    Returns
    -------
    float
        The largest value of 0.03, 0.1, 0.3, 1 and 3 whose prediction error is within 2 % of the
        smallest; 0.3 if there are only two scenes or no pixel has enough pairs. The error is the
        geometric mean over scenes of the median over at least 400 moving pixels, if there are so
        many. Stable ground would always suggest a constant velocity.

    Notes
    -----
    With an arithmetic mean, the first and the last scene would decide alone. Their errors are the
    largest because their pairs are extrapolated, and seasons would be smoothed away.

    Examples
    --------
    For ice of constant speed, observed by noisy pairs of five scenes, the smoothing exceeds the
    default:

    >>> dates = np.datetime64("2020-07-01", "ns") + np.arange(5) * np.timedelta64(20, "D")
    >>> first, last = np.array([(i, j) for i in range(5) for j in range(i + 1, 5)]).T
    >>> noise = np.random.default_rng(0).normal(size=(2, 5, 20, 20))
    >>> years = (last - first) * 20 / 365.25
    >>> east, north = ((part[last] - part[first]) / years[:, None, None] for part in noise)
    >>> axes = ("pair", "y", "x")
    >>> velocity = xr.Dataset(
    ...     {
    ...         "vx": (axes, 50 + east),
    ...         "vy": (axes, north),
    ...         "quality": (axes, np.ones((10, 20, 20))),
    ...     },
    ...     coords={
    ...         "reference_date": ("pair", dates[first]),
    ...         "secondary_date": ("pair", dates[last]),
    ...         "years": ("pair", years),
    ...     },
    ... )
    >>> choose_smoothing(velocity) > 0.3
    True
    """
    design, _ = design_matrix(velocity.reference_date.values, velocity.secondary_date.values)
    size = velocity.sizes["y"] * velocity.sizes["x"]
    thinned = slice(None, None, max(math.isqrt(size // (CANDIDATES * SAMPLE)), 1))
    sample = velocity[["vx", "vy", "quality"]].isel(y=thinned, x=thinned).load()
    sample = sample.stack(pixel=("y", "x")).transpose("pixel", "pair")
    sample = _moving_pixels(sample.isel(pixel=sample.vx.notnull().any("pair").values))
    prior = np.ascontiguousarray(prior_weight(sample).values.T)
    values = np.stack([sample.vx.values.T, sample.vy.values.T], axis=1)
    values = np.where(prior[:, None] > 0, values, 0).astype(float)
    equations = Equations(design)
    factor = median_separation(velocity)
    by_scene = (equations.cross_validate(values, prior, smooth * factor) for smooth in SMOOTHINGS)
    errors = np.array(
        [[np.median(each) if each.size else np.nan for each in scenes] for scenes in by_scene]
    )
    errors = np.log(np.maximum(errors[:, np.isfinite(errors).all(0)], MIN_ERROR))
    if errors.shape[1] < 2:
        return SMOOTH
    means = errors.mean(1)
    is_equal = means <= means.min() + TOLERANCE
    return max(smooth for smooth, equal in zip(SMOOTHINGS, is_equal, strict=True) if equal)


def _moving_pixels(sample: xr.Dataset) -> xr.Dataset:
    """Select at least `SAMPLE` of the pixels that move, if there are that many."""
    mean = sample[["vx", "vy"]].weighted(prior_weight(sample)).mean("pair")
    speed = np.hypot(mean.vx, mean.vy).fillna(0)  # no vector has both components
    fast = float(speed.quantile(0.99)) if speed.size else 0.0
    moving = sample.isel(pixel=(speed >= MOVING * fast).values)
    return moving.isel(pixel=slice(None, None, max(moving.sizes["pixel"] // SAMPLE, 1)))
