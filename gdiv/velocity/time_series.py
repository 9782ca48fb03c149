"""Time series of velocity from a network of overlapping pairs.

Each pair measures the mean velocity over its own time span. The velocity between consecutive scenes
is estimated by least squares, regularised towards steady flow where the pairs do not constrain it,
as in TICOI (Charrier et al. 2025, https://doi.org/10.5194/tc-19-4555-2025). For this, further
equations state that consecutive intervals have equal velocity; their weight is the smoothing.
A pair couples only the intervals that it spans, so the normal matrix is a band matrix.
"""

import math
import warnings
from collections.abc import Iterator, Sequence
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from numpy.lib.stride_tricks import as_strided
from scipy import sparse

from gdiv.base.errors import listed
from gdiv.velocity.mosaic import (
    MIN_TOTAL_WEIGHT,
    ROUNDS,
    prior_weight,
    robust_weight,
    rows_at_once,
    speed,
    stack_pairs,
)
from gdiv.velocity.periods import find_gaps, format_period

Array: TypeAlias = npt.NDArray[Any]
Matrix: TypeAlias = npt.NDArray[np.float64]
#: Several values at each pixel, ``(H, W, ...)``.
PixelValues: TypeAlias = npt.NDArray[np.floating]
#: Damping that keeps the equations of pixels without pairs solvable.
DAMPING = 1e-9
#: Imaginary step of a derivative, so small that its square vanishes.
COMPLEX_STEP = 1e-40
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


class Band:
    """Symmetric positive definite matrices ``[row, column, pixel]``, at a cost linear in size.

    Only entries with ``abs(row - column) < width`` exist; they begin as zero. LAPACK's band solvers
    take one matrix per call, and do not compute a band of the inverse.
    """

    def __init__(self, size: int, width: int, pixels: int, dtype: npt.DTypeLike = float) -> None:
        self.width = width
        # Rows overlap in memory outside the band, so slices within it work as in a full matrix.
        step = min(2 * width, size)
        memory = np.zeros(((size - 1) * step + size, pixels), dtype)
        self.entries = as_strided(
            memory, (size, size, pixels), (step * memory.strides[0], *memory.strides)
        )

    def diagonal(self, offset: int = 0) -> Array:
        """Copy a diagonal, ``(size - offset, pixel)``."""
        return self.entries.diagonal(offset).T.copy()

    def factorise(self) -> None:
        """Replace the lower triangle by L and the diagonal by D, where the matrix is L D L'."""
        entries = self.entries
        for row in range(len(entries)):
            below = slice(row + 1, row + self.width)
            entries[below, row] /= entries[row, row]
            entries[below, below] -= entries[below, row, None] * entries[row, below]

    def solve(self, right: Array) -> Array:
        """Solve factorised equations for right-hand sides ``(size, component, pixel)``."""
        entries = self.entries
        result = right.copy()
        for row in range(len(entries)):
            below = slice(row + 1, row + self.width)
            result[below] -= entries[below, row, None] * result[row]
        for row in reversed(range(len(entries))):
            below = slice(row + 1, row + self.width)
            result[row] /= entries[row, row]
            result[row] -= np.einsum("kx,kcx->cx", entries[below, row], result[below])
        return result

    def invert(self, width: int = 0) -> "Band":
        """Invert factorised matrices within their band or a wider one: Takahashi's recurrence."""
        entries = self.entries
        band = Band(len(entries), max(width, self.width), entries.shape[-1], entries.dtype)
        inverse = band.entries
        for row in reversed(range(len(entries))):
            below = slice(row + 1, row + self.width)
            beside = slice(row + 1, row + band.width)
            factors = entries[below, row]
            line = -np.einsum("kx,kjx->jx", factors, inverse[below, beside])
            inverse[row, beside] = inverse[beside, row] = line
            inverse[row, row] = 1 / entries[row, row] - (factors * inverse[below, row]).sum(0)
        return band


class Equations:
    """Least squares of one network of pairs from `design_matrix`, for many pixels at once.

    The pixel is the last axis of every array: ``values`` are the velocities of the pairs,
    ``(pair, 2, N)``, and ``weights`` are ``(pair, N)``. ``smooth`` is a number or ``(N,)``.
    """

    def __init__(self, design: Matrix) -> None:
        self.design = sparse.csr_array(design)
        self.size = design.shape[1]
        first = (design > 0).argmax(1)
        last = self.size - (design > 0)[:, ::-1].argmax(1)

        def group(chosen: Array) -> tuple[Array, slice, Matrix]:
            """Chosen pairs, the intervals that they span, and their part of the design."""
            window = slice(first[chosen].min(), last[chosen].max())
            return np.flatnonzero(chosen), window, design[chosen, window]

        self._first = first
        self._by_reference = [group(first == scene) for scene in np.unique(first)]
        scenes = np.union1d(first, last)
        self._by_scene = {scene: group((first == scene) | (last == scene)) for scene in scenes}
        # Intervals that one pair spans, and that the pairs of one scene span.
        self._band = max(int((last - first).max()), 2)
        self._reach = max(self._band, *(rows.shape[1] for _, _, rows in self._by_scene.values()))

    def _normal(self, weights: Array, smooth: Array | float, width: int, dtype: type) -> Band:
        """Normal matrices, with room for a band of `width`."""
        band = Band(self.size, width, weights.shape[-1], dtype)
        for pairs, window, rows in self._by_reference:
            products = rows[:, :, None] * rows[:, None]
            band.entries[window, window] += np.tensordot(products, weights[pairs], (0, 0))
        steps = np.array([[1.0, -1.0], [-1.0, 1.0]])[..., None] * np.square(smooth)
        for row in range(self.size - 1):
            band.entries[row : row + 2, row : row + 2] += steps
        band.entries[np.diag_indices(self.size)] += DAMPING
        return band

    def factorise(self, weights: Array, smooth: Array | float) -> Band:
        """Form and factorise the normal matrices."""
        normal = self._normal(weights, smooth, self._band, float)
        normal.factorise()
        return normal

    def fit(
        self, values: Array, weights: Array, smooth: Array | float
    ) -> tuple[Array, Array, Band]:
        """Return the series ``(interval, 2, N)``, the residuals, and the factorised matrices."""
        normal = self.factorise(weights, smooth)
        series = normal.solve(_multiply(self.design.T, weights[:, None] * values))
        return series, values - _multiply(self.design, series), normal

    def scene_variances(self, weights: Array, smooth: Array | float, errors: Array) -> Array:
        """Compute variances ``(interval, N)`` if the `errors` ``(pair, N)`` are those of scenes.

        The error of a pair is the difference of those of its scenes, so pairs that share a scene
        agree on its error, and the residuals do not show it.
        """
        # With the normal matrix A and the covariance C of its right-hand side, the variances are
        # the diagonal of inv(A) C inv(A). That is the derivative of -inv(A + t C) at t = 0, which
        # a complex step gives without the full inverse.
        normal = self._normal(weights, smooth, self._reach, complex)
        for scene, (pairs, window, rows) in self._by_scene.items():
            signs = np.where(self._first[pairs] == scene, 1, -1)[:, None]
            effect = rows.T @ (signs * weights[pairs] * errors[pairs])
            normal.entries.imag[window, window] += COMPLEX_STEP * effect[:, None] * effect
        normal.factorise()
        derivative = -normal.invert().diagonal().imag / COMPLEX_STEP
        return np.maximum(derivative, 0) / 2  # each of two scenes has half of the variance

    def cross_validate(self, values: Array, weights: Array, smooth: float) -> Iterator[Array]:
        """Predict the pairs of each scene from the others; yield the weighted residual lengths.

        The residuals follow from those of one fit and its leverages, without a fit per scene.
        """
        _, residuals, normal = self.fit(values, weights, smooth)
        inverse = normal.invert(self._reach).entries
        count = (weights > 0).sum(0)
        for pairs, window, rows in self._by_scene.values():
            has_others = count > (weights[pairs] > 0).sum(0)
            own = np.where(has_others, weights[pairs], 0)
            covariance = rows @ np.tensordot(rows, inverse[window, window], 1)
            kept = np.eye(len(pairs)) - np.moveaxis(covariance * own, -1, 0)
            left_out = np.linalg.solve(kept, np.moveaxis(residuals[pairs], -1, 0))
            yield (np.linalg.norm(left_out, axis=-1) * np.sqrt(own.T))[own.T > 0]


def _multiply(matrix: sparse.csr_array, values: Array) -> Array:
    flat = values.reshape(len(values), values[0].size)
    return (matrix @ flat).reshape(matrix.shape[0], *values.shape[1:])


def invert_network(
    velocity: xr.Dataset | Sequence[xr.Dataset], smooth: float | None = None
) -> xr.Dataset:
    """Estimate the velocity between consecutive scenes, lazily and in blocks of rows.

    Parameters
    ----------
    velocity : xarray.Dataset or sequence of xarray.Dataset
        ``vx``, ``vy`` (m/yr) and ``quality`` on ``(pair, y, x)`` with the coordinates
        ``reference_date``, ``secondary_date`` and ``years``, from `gdiv.to_velocity`. Or one
        dataset per pair, from `gdiv.velocity_from_pair`. Missing vectors are ignored; the others
        are weighted as in `gdiv.combine_pairs`.
    smooth : float, optional
        Weight of equal velocity in consecutive intervals; a larger value gives a smoother series.
        By default, all pairs are read once immediately, and cross-validation chooses a value from
        0.03 to 3 for the whole area. The smallest is used where pairs with stated errors contradict
        that choice, such as on a surging tributary.

    Returns
    -------
    xarray.Dataset
        On ``(interval, y, x)`` in m/yr: ``vx``, ``vy`` and the speed ``v``, NaN in intervals that
        no pair of the pixel spans, and ``error``, one standard error of each component, large where
        pairs barely separate an interval from its neighbours. ``closure`` ``(y, x)`` is the
        weighted root mean square difference between the pairs and the series (m/yr). Coordinates
        ``start`` and ``end`` per interval; the attribute ``smooth``.

    Warns
    -----
    UserWarning
        If no pair measures some time between the first and the last scene. The attribute ``gaps``
        then names it too.

    Notes
    -----
    Errors are the posterior standard errors of the least squares, scaled by the residuals, or by
    the stated errors of the pairs if there are too few residuals. Half of the pairs count as
    independent, because pairs share scenes. The excess of the stated errors over the residuals is
    treated as common to all pairs, as in `gdiv.add_errors`, or to the pairs of each scene,
    whichever gives the larger error. The errors do not include the bias of the smoothing, which
    flattens peaks that the pairs hardly resolve.

    Examples
    --------
    Accelerating ice, observed by two short pairs and one that spans the whole time:

    >>> axes = ("pair", "y", "x")
    >>> vx = np.array([10.0, 20.0, 15.0]).reshape(3, 1, 1)
    >>> dates = np.array(["2020-07-01", "2020-07-31", "2020-08-30"], "datetime64[ns]")
    >>> velocity = xr.Dataset(
    ...     {"vx": (axes, vx), "vy": (axes, 0 * vx), "quality": (axes, np.ones((3, 1, 1)))},
    ...     coords={
    ...         "reference_date": ("pair", dates[[0, 1, 0]]),
    ...         "secondary_date": ("pair", dates[[1, 2, 2]]),
    ...         "years": ("pair", np.array([30, 30, 60]) / 365.25),
    ...     },
    ... )
    >>> invert_network(velocity, smooth=0.01).vx.values[:, 0, 0].round().tolist()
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
    blocks = blocks.chunk(pair=-1, y=rows_at_once(blocks.sizes["x"], max(design.shape)), x=-1)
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
    series = series.assign_coords(bounds).assign_attrs(smooth=chosen)
    if gaps := _name_gaps(velocity, dates):
        series.attrs["gaps"] = ", ".join(gaps)
        warnings.warn(
            f"no pair measures {listed(gaps)}, so the series has no value there, and a mean of the "
            "other intervals is not that of the whole time; add pairs across each gap",
            stacklevel=2,
        )
    return series


def _name_gaps(velocity: xr.Dataset, dates: npt.NDArray[np.datetime64]) -> list[str]:
    """Periods between the first and the last of the `dates` that no pair with a vector spans."""
    if velocity.vx.chunks is None:  # lazy pairs are not read for this
        velocity = velocity.isel(pair=velocity.vx.notnull().any(("y", "x")).values)
    if not velocity.sizes["pair"]:  # the whole series is empty, so no mean of it can mislead
        return []
    # Periods without length at both ends reveal the gaps there.
    starts = pd.DatetimeIndex([*dates[[0, -1]], *velocity.reference_date.values])
    ends = pd.DatetimeIndex([*dates[[0, -1]], *velocity.secondary_date.values])
    return list(map(format_period, *find_gaps(starts, ends)))


def design_matrix(
    reference_dates: npt.ArrayLike, secondary_dates: npt.ArrayLike
) -> tuple[Matrix, npt.NDArray[np.datetime64]]:
    """Return the fraction of each pair in each interval, ``(pair, interval)``, and the dates."""
    first = pd.DatetimeIndex(reference_dates).as_unit("ns")
    last = pd.DatetimeIndex(secondary_dates).as_unit("ns")
    dates = first.append(last).unique().sort_values()
    starts = dates[:-1].asi8
    ends = dates[1:].asi8
    within = (starts[None] >= first.asi8[:, None]) & (ends[None] <= last.asi8[:, None])
    length = np.where(within, (ends - starts)[None], 0).astype(float)
    return length / length.sum(1, keepdims=True), dates.values


def median_separation(velocity: xr.Dataset) -> float:
    """Median of ``years`` over its maximum, so that one long pair does not weaken the others."""
    return float(np.median(velocity.years / velocity.years.max()))


def choose_smoothing(velocity: xr.Dataset) -> float:
    """Choose the largest of `SMOOTHINGS` that predicts about as well as the best, on moving pixels.

    Pairs with a common scene share its errors, so all pairs of a scene are left out together. The
    error is a geometric mean over scenes: in an arithmetic one the first and the last scene, whose
    pairs are extrapolated, would decide alone, and seasons would be smoothed away.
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
    """Select `SAMPLE` or more pixels that move; stable ground would always suggest steady flow."""
    mean = sample[["vx", "vy"]].weighted(prior_weight(sample)).mean("pair")
    speed = np.hypot(mean.vx, mean.vy).fillna(0)  # no vector has both components
    fast = float(speed.quantile(0.99)) if speed.size else 0.0
    moving = sample.isel(pixel=(speed >= MOVING * fast).values)
    return moving.isel(pixel=slice(None, None, max(moving.sizes["pixel"] // SAMPLE, 1)))


def _solve(
    vx: Array,
    vy: Array,
    prior: Array,
    *sigmas: Array,
    equations: Equations,
    smooth: float,
    least: float,
) -> tuple[Array, ...]:
    """Solve vectors ``(H, W, pair)`` for components, error ``(H, W, interval)`` and closure."""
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
    inverse = equations.factorise(weights, chosen).invert()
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
