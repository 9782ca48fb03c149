"""Time series of velocity from a network of overlapping pairs.

Each pair measures the mean velocity over its own time span. The velocity between consecutive scenes
is estimated by least squares, regularised towards steady flow where the pairs do not constrain it,
as in TICOI (Charrier et al. 2025, https://doi.org/10.5194/tc-19-4555-2025).
"""

from collections.abc import Sequence

import numpy as np
import xarray as xr

from gdiv.velocity.annual import rows_at_once, speed
from gdiv.velocity.banded import Array, Band
from gdiv.velocity.pair_weights import MIN_TOTAL_WEIGHT, ROUNDS, prior_weight, robust_weight
from gdiv.velocity.series_equations import DAMPING, Equations, design_matrix, median_separation
from gdiv.velocity.smoothing import SMOOTHINGS, choose_smoothing
from gdiv.velocity.stacking import stack_pairs

__all__ = ["invert_network"]

#: Minimum residual degrees of freedom, in pairs, for estimating errors from residuals.
MIN_FREEDOM = 1.0
#: The smoothing is reduced where the variance of the residuals exceeds that of the stated errors
#: (five standard errors of both components) and that with the least smoothing by these factors.
#: These and the next two values were chosen on synthetic series with noise, errors of scenes,
#: outliers, gaps, seasons and surges.
MAX_MISFIT = 50.0
MIN_GAIN = 2.0
#: Maximum variance of an interval with the least smoothing, relative to a pair of weight 1, for the
#: pairs to resolve it. Annual pairs do not resolve the weeks between the scenes of a summer.
MAX_VARIANCE = 30.0
#: Minimum fraction of redundant pairs for robust weights. Where pairs do not overlap, no outlier
#: can be recognised, and these weights would remove every change of speed.
MIN_REDUNDANCY = 0.25
#: Pixels solved at once: enough to hide the loops over intervals, few enough for the cache. With
#: few intervals, a batch has about `ENTRIES` entries of normal matrices instead.
BATCH = 512
ENTRIES = 2**18


def invert_network(
    velocity: xr.Dataset | Sequence[xr.Dataset], smooth: float | None = None
) -> xr.Dataset:
    """Estimate the velocity between consecutive scenes, lazily and in blocks of rows.

    Without `smooth`, all pairs are read once immediately, and a sample of pixels is kept.

    Parameters
    ----------
    velocity : xarray.Dataset or sequence of xarray.Dataset
        ``vx``, ``vy`` (m/yr) and ``quality`` (0 to 1) with dimensions ``(pair, y, x)`` and the
        coordinates ``reference_date``, ``secondary_date`` and ``years``, from
        `gdiv.velocity.annual.to_velocity`. Missing vectors are ignored; the others have the weights
        of `gdiv.velocity.pair_weights.prior_weight`. Or one dataset per pair, from
        `gdiv.velocity_from_pair`.
    smooth : float, optional
        Weight of equal velocity in consecutive intervals; a larger value gives a smoother series.
        By default chosen by `gdiv.velocity.smoothing.choose_smoothing` for the whole area, and the
        smallest of its values where pairs with stated errors contradict that choice, such as on a
        surging tributary.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy`` and the speed ``v`` (m/yr) with dimensions ``(interval, y, x)``, NaN in
        intervals not spanned by any pair of the pixel; ``error``, one standard error of each
        component (m/yr), with the same dimensions, large where pairs barely separate an interval
        from its neighbours; ``closure`` ``(y, x)``, the weighted root mean square difference
        between the pairs and the series (m/yr). Coordinates ``start`` and ``end`` per interval;
        the attribute ``smooth``.

    Raises
    ------
    ValueError
        If there is no pair.

    Notes
    -----
    Errors are the posterior standard errors of the least squares, scaled by the residuals, or by
    the stated errors of the pairs if there are too few residuals. Half of the pairs count as
    independent, because pairs share scenes. The excess of the stated errors over the residuals is
    treated as common to all pairs, as in `gdiv.add_errors`, or to the pairs of each scene,
    whichever gives the larger error. The errors do not include the bias of the smoothing, which
    flattens peaks that the pairs hardly resolve.

    The time grows with the number of scenes, and with the square of the number of intervals that
    the longest pair spans. From 18 to 180 synthetic scenes, it grows 8 times if each is paired with
    the next four, and 22 times with all pairs of consecutive summers, of which there are 19 times
    as many (CPU time on one core, ``python bench/series.py``).

    Examples
    --------
    Accelerating ice, observed by two short pairs and one that spans the whole time:

    >>> axes = ("pair", "y", "x")
    >>> east = np.array([10.0, 20.0, 15.0]).reshape(3, 1, 1)
    >>> dates = np.array(["2020-07-01", "2020-07-31", "2020-08-30"], "datetime64[ns]")
    >>> velocity = xr.Dataset(
    ...     {"vx": (axes, east), "vy": (axes, 0 * east), "quality": (axes, np.ones((3, 1, 1)))},
    ...     coords={
    ...         "reference_date": ("pair", dates[[0, 1, 0]]),
    ...         "secondary_date": ("pair", dates[[1, 2, 2]]),
    ...         "years": ("pair", np.array([30, 30, 60]) / 365.25),
    ...     },
    ... )
    >>> series = invert_network(velocity, smooth=0.01)
    >>> series.vx.values[:, 0, 0].round().tolist()
    [10.0, 20.0]
    """
    velocity = stack_pairs(velocity)
    if not velocity.sizes["pair"]:
        raise ValueError("a time series needs at least one pair, got none")
    design, dates = design_matrix(velocity.reference_date.values, velocity.secondary_date.values)
    chosen = choose_smoothing(velocity) if smooth is None else smooth
    least = min(SMOOTHINGS) if smooth is None else smooth
    separation = median_separation(velocity)
    sigmas = [name for name in ("sigma_x", "sigma_y") if name in velocity]
    blocks = velocity[["vx", "vy", *sigmas]].assign(prior=prior_weight(velocity))
    values = max(design.shape)
    blocks = blocks.chunk(pair=-1, y=rows_at_once(blocks.sizes["x"], values), x=-1)
    inputs = ["vx", "vy", "prior", *sigmas]
    vx, vy, error, closure = xr.apply_ufunc(
        _solve,
        *(blocks[name] for name in inputs),
        kwargs={
            "equations": Equations(design),
            "smooth": chosen * separation,
            "least": least * separation,
        },
        input_core_dims=[["pair"]] * len(inputs),
        output_core_dims=[["interval"]] * 3 + [[]],
        dask="parallelized",
        output_dtypes=[np.float32] * 4,
        dask_gufunc_kwargs={"output_sizes": {"interval": design.shape[1]}},
    )
    series = xr.Dataset({"vx": vx, "vy": vy, "error": error, "closure": closure})
    series = series.transpose("interval", "y", "x")
    long_names = {
        "vx": "velocity between consecutive scenes, east",
        "vy": "velocity between consecutive scenes, north",
        "error": "uncertainty (1 sigma) of each component",
        "closure": "root mean square difference between pairs and series",
    }
    for name, long_name in long_names.items():
        series[name].attrs = {"units": "meter/year", "long_name": long_name}
    series["v"] = speed(series)
    bounds = {"start": ("interval", dates[:-1]), "end": ("interval", dates[1:])}
    return series.assign_coords(bounds).assign_attrs(smooth=chosen)


def _solve(
    vx: Array,
    vy: Array,
    prior: Array,
    *sigmas: Array,
    equations: Equations,
    smooth: float,
    least: float,
) -> tuple[Array, ...]:
    """Solve each pixel that has a pair by reweighted least squares.

    Vectors and their standard errors, if there are any, are ``(H, W, pair)``. Returns the
    components and their error ``(H, W, interval)`` and the closure ``(H, W)``.
    """
    fields = np.full((3, *prior.shape[:-1], equations.size), np.nan, np.float32)
    closure = np.full(prior.shape[:-1], np.nan, np.float32)
    rows, columns = np.nonzero((prior > 0).any(-1))
    size = max(BATCH, ENTRIES // equations.size**2)
    for start in range(0, len(rows), size):
        batch = (rows[start : start + size], columns[start : start + size])
        inputs = (np.ascontiguousarray(each[batch].T) for each in (vx, vy, prior, *sigmas))
        solved, closure[batch] = _solve_pixels(equations, smooth, least, *inputs)
        fields[:, *batch] = solved.transpose(1, 2, 0)
    return *fields, closure


def _solve_pixels(
    equations: Equations,
    smooth: float,
    least: float,
    vx: Array,
    vy: Array,
    prior: Array,
    *sigmas: Array,
) -> tuple[Array, Array]:
    """Components and error ``(interval, 3, N)``, and the closure, of vectors ``(pair, N)``."""
    valid = prior > 0
    values = np.stack([np.where(valid, component, 0) for component in (vx, vy)], 1).astype(float)
    count = valid.sum(0)
    stated = None
    if sigmas:
        squares = np.mean([np.where(valid, sigma, 0) ** 2 for sigma in sigmas], axis=0)
        stated = (prior * squares).sum(0) / count
    chosen, is_robust = _adapt_to_pairs(values, prior, stated, equations, smooth, least)
    weights = prior
    for _ in range(ROUNDS):
        series, differences, _ = equations.fit(values, weights, chosen)
        residuals = np.linalg.norm(differences, axis=1)
        weights = np.where(is_robust, robust_weight(residuals.T, prior.T).T, prior)
    total = np.maximum(prior.sum(0), MIN_TOTAL_WEIGHT)
    closure = np.sqrt((prior * residuals**2).sum(0) / total)
    inverse = equations.fit(values, weights, chosen)[2].invert()
    freedom = count - _count_determined(inverse, chosen)  # residual degrees of freedom
    # Variance of one component of a pair of weight 1: residuals have two components, and half of
    # the pairs count as independent.
    enough = freedom >= MIN_FREEDOM
    random = (weights * residuals**2).sum(0) / np.where(enough, freedom, np.nan)
    common = 0.0
    if stated is not None:
        random = np.where(enough, random, stated)
        relative_errors = 1 / np.sqrt(np.where(valid, prior, 1))
        of_scenes = equations.scene_variances(weights, chosen, relative_errors)
        common = np.maximum(stated - random, 0) * np.maximum(count / total, of_scenes)
    error = np.sqrt(random * inverse.diagonal() + common)
    spanned = equations.design.T @ prior > 0
    return np.where(spanned[:, None], np.concatenate([series, error[:, None]], 1), np.nan), closure


def _adapt_to_pairs(
    values: Array,
    prior: Array,
    stated: Array | None,
    equations: Equations,
    smooth: float,
    least: float,
) -> tuple[Array | float, Array]:
    """Smoothing of each pixel, the least where its pairs contradict the usual one, and robustness.

    `stated` is the variance that the pairs state. The second array is True where outliers can be
    recognised, so that robust weights may be used.
    """
    best, redundant, inverse = _fit_residuals(values, prior, equations, least)
    is_resolved = np.median(inverse.diagonal(), axis=0) < MAX_VARIANCE
    is_robust = ~is_resolved | (redundant >= MIN_REDUNDANCY * (prior > 0).sum(0))
    if stated is None or least == smooth:
        return smooth, is_robust
    misfit, _, _ = _fit_residuals(values, prior, equations, smooth)
    is_contradicted = (misfit > MAX_MISFIT * stated) & (misfit > MIN_GAIN * best)
    return np.where(is_resolved & is_contradicted, least, smooth), is_robust


def _fit_residuals(
    values: Array, prior: Array, equations: Equations, smooth: float
) -> tuple[Array, Array, Band]:
    """Variance of the residuals, their degrees of freedom, and the inverse normal matrix."""
    _, residuals, normal = equations.fit(values, prior, smooth)
    inverse = normal.invert()
    freedom = (prior > 0).sum(0) - _count_determined(inverse, smooth)
    squares = (prior * (residuals**2).sum(1)).sum(0)
    return squares / np.maximum(freedom, MIN_FREEDOM), freedom, inverse


def _count_determined(inverse: Band, smooth: Array | float) -> Array:
    """Number of parameters determined by the pairs and not by the smoothing."""
    variances = inverse.diagonal()
    of_steps = variances[1:] + variances[:-1] - 2 * inverse.diagonal(1)
    return len(variances) - np.square(smooth) * of_steps.sum(0) - DAMPING * variances.sum(0)
