"""Convert displacement to velocity, and combine many pairs into one mosaic."""

import warnings
from collections.abc import Sequence
from typing import Any, Literal, TypeAlias, get_args

import numpy as np
import numpy.typing as npt
import rioxarray  # noqa: F401  (registers .rio)
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.flow.calibration import FAILED
from gdiv.imagery.grid import GRID_TOLERANCE
from gdiv.images.statistics import NORMAL_CONSISTENCY, valid_median
from gdiv.velocity.filters import MaxError, error_limit
from gdiv.velocity.flags import FLAGS, PAIR_DOUBTS, PAIR_FLAGS, has_flag

MosaicMethod: TypeAlias = Literal["robust", "median", "mean"]
MOSAIC_METHODS: tuple[MosaicMethod, ...] = get_args(MosaicMethod)
#: Minimum quality of a vector. Chosen by eye on the twin.
MIN_QUALITY = 0.3
#: Rows of a stored chunk of one pair, and maximum number of rows combined at once.
ROWS = 128
#: Minimum number of rows combined at once; the overhead of smaller blocks exceeds their benefit.
MIN_ROWS = 16
#: Number of values of one variable combined at once, to limit memory.
MAX_VALUES = 2**22
#: Pixels combined at once within a block, few enough for the cache of the processor.
BATCH = 2**13
#: Values of several pairs at each pixel.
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
#: Variables of a single pair, with their names in a dataset of several pairs.
NAMES = {"vx": "vx", "vy": "vy", "quality": "quality", "vx_error": "sigma_x", "vy_error": "sigma_y"}


def to_velocity(
    displacement: xr.Dataset, min_quality: float = MIN_QUALITY, max_error: MaxError = "auto"
) -> xr.Dataset:
    """Convert displacement in pixels to velocity in metres per year, lazily if it is lazy.

    Parameters
    ----------
    displacement : xarray.Dataset
        From `gdiv.match_pairs`: ``u``, ``v`` (pixel) and ``quality`` on ``(pair, y, x)``, the
        coordinate ``years`` and the attribute ``spacing`` (m). A coordinate ``map_scale`` (map
        distance per ground distance) is corrected for.
    min_quality : float, optional
        Vectors with a lower local correlation (0 to 1) become NaN. A larger value trades coverage
        for fewer outliers.
    max_error : float, None or "auto", optional
        Vectors whose ``match_error`` exceeds this number of pixels become NaN; None or infinity
        sets no limit. The default is 0.5, except that ``min_quality=0`` alone keeps every vector.

    Returns
    -------
    xarray.Dataset
        ``vx`` and ``vy`` (m/yr on the ground along the x and y axes of the map, float32) and
        ``quality``, with the coordinates and attributes of `displacement`. If that has errors, also
        ``sigma_x`` and ``sigma_y`` (1 sigma, m/yr) and ``large_error``, True above `max_error`.

    Examples
    --------
    Two pixels right and one down within half a year, at 10 m per pixel:

    >>> axes = ("pair", "y", "x")
    >>> displacement = xr.Dataset(
    ...     {"u": (axes, [[[2.0]]]), "v": (axes, [[[1.0]]]), "quality": (axes, [[[0.9]]])},
    ...     coords={"years": ("pair", [0.5])},
    ...     attrs={"spacing": 10.0},
    ... )
    >>> velocity = to_velocity(displacement)
    >>> velocity.vx.item(), velocity.vy.item()
    (40.0, -20.0)
    """
    # Variables have no coordinates, which xarray would compare in each operation.
    pixels = displacement.variables
    factor = (displacement.attrs["spacing"] / pixels["years"]).astype(np.float32)
    if "map_scale" in displacement.coords:
        scale, chunks = pixels["map_scale"].astype(np.float32), pixels["u"].chunksizes
        if chunks:  # those of the stored scale would cut them
            scale = scale.chunk({name: chunks[name] for name in scale.dims})
        factor = factor / scale
    reliable = pixels["quality"] >= min_quality
    limit = error_limit(min_quality, max_error)
    if "match_error" not in displacement and limit != error_limit(min_quality, "auto"):
        warnings.warn(
            f"max_error has no effect: this displacement has no match_error. If an earlier version "
            f"stored it, its quality is 0 where the error exceeds {FAILED} px. Match the pairs "
            "again, or pass min_quality=0 to keep every vector",
            stacklevel=2,
        )
    layers = {}
    if "match_error" in displacement:
        layers["large_error"] = pixels["match_error"] > limit
        reliable = reliable & ~layers["large_error"]
    kept = xr.where(reliable, factor, np.float32(np.nan))
    scaled = {
        "vx": (pixels["u"] * kept, "velocity, east"),
        "vy": (pixels["v"] * -kept, "velocity, north"),
    }
    if "sigma_u" in displacement:
        scaled["sigma_x"] = pixels["sigma_u"] * factor, "standard error of vx"
        scaled["sigma_y"] = pixels["sigma_v"] * factor, "standard error of vy"
    for name, (values, long_name) in scaled.items():
        layers[name] = values.astype(np.float32, copy=False)
        layers[name].attrs = {"units": "meter/year", "long_name": long_name}
    return displacement[["quality"]].assign(layers)


def combine_pairs(
    velocity: xr.Dataset | Sequence[xr.Dataset], method: MosaicMethod = "robust"
) -> xr.Dataset:
    """Combine velocities from many image pairs into one mosaic, lazily if they are lazy.

    The components along the x and y axes of the map are combined separately. Averaging speeds would
    bias the result high, because the length of a noisy vector is positive on average.

    Parameters
    ----------
    velocity : xarray.Dataset or sequence of xarray.Dataset
        ``vx``, ``vy`` (m/yr) and ``quality`` (0 to 1) on ``(pair, y, x)`` with the coordinate
        ``years``, from `to_velocity`. Or one dataset per pair, from `gdiv.velocity_from_pair`.
    method : {"robust", "median", "mean"}, optional
        "robust" starts from the median and averages with weights of quality times squared time
        separation. It reweights four times, so that outliers lose influence, and with them a season
        of fast flow if the pairs are short. "median" is the median of each component. "mean" is the
        unweighted mean, which reproduces the paper.

    Returns
    -------
    xarray.Dataset
        On ``(y, x)``: ``vx``, ``vy`` and the speed ``v`` (m/yr, float32), ``spread_x``,
        ``spread_y`` (NMAD over the pairs, m/yr) and ``count`` (number of pairs); ``sigma_x`` and
        ``sigma_y``, the root mean square of the standard errors of the pairs (m/yr), if they have
        them. The attribute ``mosaic`` is the method, ``longest_years`` the longest time
        separation, and ``first_date`` and ``last_date`` are the mean dates of references and
        secondaries. ``pair_flags`` passes the flags of the pairs on to `gdiv.add_errors`.

    Raises
    ------
    ValueError
        If the method is unknown or there is no pair.

    Examples
    --------
    The last of four pairs is wrong:

    >>> axes = ("pair", "y", "x")
    >>> vx = np.array([10.0, 11.0, 12.0, 90.0]).reshape(4, 1, 1)
    >>> velocity = xr.Dataset(
    ...     {"vx": (axes, vx), "vy": (axes, 0 * vx), "quality": (axes, np.ones((4, 1, 1)))},
    ...     coords={"years": ("pair", [1.0, 1.0, 1.0, 1.0])},
    ... )
    >>> [combine_pairs(velocity, method).vx.values.round(2).item() for method in MOSAIC_METHODS]
    [11.0, 11.5, 30.75]
    """
    if method not in MOSAIC_METHODS:
        raise ValueError(f"no mosaic method {method!r}; choose from: {', '.join(MOSAIC_METHODS)}")
    velocity = stack_pairs(velocity)
    if velocity.sizes["pair"] == 0:
        raise ValueError("a mosaic needs at least one pair, got none")
    sigmas = [name for name in ("sigma_x", "sigma_y") if name in velocity]
    removed = ["large_error"] if "large_error" in velocity else []
    components = velocity[["vx", "vy", *sigmas, *removed]].assign(prior=prior_weight(velocity))
    if any(each.chunks for each in components.variables.values()):
        rows = rows_at_once(components.sizes["x"], components.sizes["pair"])
        components = components.chunk(pair=-1, y=rows, x=-1)
    inputs = ["vx", "vy", "prior", *sigmas]
    outputs = ["vx", "vy", "spread_x", "spread_y", *sigmas, "count"]
    parts = xr.apply_ufunc(
        _combine,
        *(components.variables[name] for name in inputs),
        kwargs={"method": method},
        input_core_dims=[["pair"]] * len(inputs),
        output_core_dims=[[]] * len(outputs),
        dask="parallelized",
        output_dtypes=[np.float32] * (len(outputs) - 1) + [np.int16],
    )
    grid = components.drop_dims("pair").coords
    mosaic = xr.Dataset(dict(zip(outputs, parts, strict=True)), grid)
    long_names = {"vx": "velocity, east", "vy": "velocity, north"}
    for axis in "xy":
        long_names[f"spread_{axis}"] = f"spread (NMAD) of v{axis} over the pairs"
        long_names[f"sigma_{axis}"] = f"standard error of v{axis} of one pair"
    for name in outputs[:-1]:
        mosaic[name].attrs = {"units": "meter/year", "long_name": long_names[name]}
    mosaic["count"].attrs = {"units": "1", "long_name": "number of pairs"}
    mosaic["v"] = speed(mosaic)
    if removed or set(PAIR_DOUBTS) & set(components.coords):
        mosaic[PAIR_FLAGS] = _inherit_flags(components)
    attributes = {**velocity.attrs, "mosaic": method, "longest_years": float(velocity.years.max())}
    for name, key in (("first_date", "reference_date"), ("last_date", "secondary_date")):
        if key in velocity.coords:
            minutes = velocity[key].values.astype("datetime64[m]").astype(np.int64)
            attributes[name] = str(np.datetime64(int(minutes.mean()), "m"))
    return mosaic.assign_attrs(attributes)


def combine_displacements(
    displacement: xr.Dataset,
    method: MosaicMethod = "robust",
    *,
    min_quality: float = MIN_QUALITY,
    max_error: MaxError = "auto",
) -> xr.Dataset:
    """Convert the displacement of pairs to velocity and combine it.

    Parameters
    ----------
    displacement : xarray.Dataset
        From `gdiv.match_pairs`.
    method, min_quality, max_error : optional
        As in `combine_pairs` and `to_velocity`; ``min_quality=0`` alone keeps every vector.

    Returns
    -------
    xarray.Dataset
        Mosaic, lazy if the displacement is.
    """
    return combine_pairs(to_velocity(displacement, min_quality, max_error), method)


def speed(velocity: xr.Dataset) -> xr.DataArray:
    """Compute the length of the velocity vector.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx`` and ``vy`` in m/yr.

    Returns
    -------
    xarray.DataArray
        Speed in m/yr.
    """
    return np.hypot(velocity.vx, velocity.vy).assign_attrs(units="meter/year", long_name="speed")


def stack_pairs(velocity: xr.Dataset | Sequence[xr.Dataset]) -> xr.Dataset:
    """Stack results of `gdiv.velocity_from_pair` on their common area, as from `to_velocity`.

    They must be on one grid. A dataset of several pairs is returned unchanged.
    """
    if isinstance(velocity, xr.Dataset):
        if "years" in velocity.coords:
            return velocity
        velocity = [velocity]
    velocity = list(velocity)
    if not velocity:
        raise ValueError("at least one pair is needed, got none")
    for single in velocity:
        is_pair = "pair" not in single.dims and "date_start" in single.attrs
        if not is_pair or not set(NAMES) <= set(single):
            raise ValueError(
                "only velocities of pairs can be combined, not mosaics; pass a list of datasets "
                "from gdiv.velocity_from_pair"
            )
    if any(single.rio.crs != velocity[0].rio.crs for single in velocity):
        raise ValueError("the pairs have different CRSs; open all images on one grid")
    layers = [_on_coordinates_of(velocity[0], _select_layers(single)) for single in velocity]
    stacked = xr.concat(
        layers, "pair", coords=list(PAIR_DOUBTS), join="inner", combine_attrs="drop_conflicts"
    )
    if not stacked.vx.size:
        raise ValueError("the pairs have no pixels in common; open all images on one grid")
    start, end = (
        np.array([single.attrs[name] for single in velocity], "datetime64[ns]")
        for name in ("date_start", "date_end")
    )
    years = (end - start) / np.timedelta64(1, "D") / DAYS_PER_YEAR
    dates = {"reference_date": start, "secondary_date": end, "years": years}
    return stacked.assign_coords({name: ("pair", values) for name, values in dates.items()})


def _select_layers(single: xr.Dataset) -> xr.Dataset:
    """Layers and doubts of one pair, with their names in a dataset of several pairs."""
    flags = single.get("flags", xr.zeros_like(single.vx))
    layers = single[list(NAMES)].rename(NAMES).assign(large_error=has_flag(flags, "large_error"))
    return layers.assign_coords({name: bool(has_flag(flags, name).any()) for name in PAIR_DOUBTS})


def _on_coordinates_of(first: xr.Dataset, single: xr.Dataset) -> xr.Dataset:
    """Replace coordinates that differ from `first` by rounding; `concat` would drop them."""
    tolerance = GRID_TOLERANCE * abs(float(first.x[1] - first.x[0]))
    coordinates = {}
    for axis in ("y", "x"):
        values = first[axis].values
        nearest = first.get_index(axis).get_indexer(single[axis], "nearest", tolerance=tolerance)
        equal = np.where(nearest >= 0, values[nearest], single[axis])
        coordinates[axis] = (axis, equal, single[axis].attrs)
    return single.assign_coords(coordinates)


def rows_at_once(width: int, values: int) -> int:
    """Compute the number of rows to combine at once, to limit memory; `values` is per pixel."""
    return int(np.clip(MAX_VALUES // (width * values), MIN_ROWS, ROWS))


def prior_weight(velocity: xr.Dataset) -> xr.DataArray:
    """Compute the prior weight of each vector, 0 to 1: quality times squared time separation.

    The error of a match in pixels does not depend on the separation. In m/yr, a pair with half the
    separation has twice the error, so its weight is a quarter. Missing vectors weigh zero.
    """
    years, quality, vx, vy = (velocity.variables[name] for name in ("years", "quality", "vx", "vy"))
    separation = (years / years.max()).astype(np.float32)
    weight = np.fmax(quality, MIN_PRIOR_QUALITY) * separation**2 * np.isfinite(vx + vy)
    return xr.DataArray(weight, velocity.vx.coords)


def _combine(*layers: PairValues, method: MosaicMethod) -> tuple[npt.NDArray[Any], ...]:
    """Apply `_combine_pixels` to the pixels of ``(H, W, pair)`` with a vector, and count these."""
    *shape, pairs = layers[0].shape
    flat = [np.ascontiguousarray(np.moveaxis(each, -1, 0)).reshape(pairs, -1) for each in layers]
    count = (flat[2] > 0).sum(0, np.int16)
    maps = np.full((len(layers) + 1, count.size), np.nan, np.float32)
    pixels = np.flatnonzero(count)
    for start in range(0, len(pixels), BATCH):
        batch = pixels[start : start + BATCH]
        maps[:, batch] = _combine_pixels(method, *(each.take(batch, 1) for each in flat))
    return *maps.reshape(len(maps), *shape), count.reshape(shape)


def _combine_pixels(
    method: MosaicMethod, vx: PairValues, vy: PairValues, prior: PairValues, *sigmas: PairValues
) -> list[PairValues]:
    """Reduce vectors ``(pair, N)`` to their components, spreads, and the RMS of `sigmas`."""
    valid = prior > 0
    shares = valid.astype(prior.dtype) if method == "mean" else prior
    values = [np.where(valid, each, 0) for each in (vx, vy)]

    def average(layers: list[PairValues], weights: PairValues) -> list[PairValues]:
        total = np.maximum(weights.sum(0), MIN_TOTAL_WEIGHT)
        return [np.einsum("pn,pn->n", weights, each) / total for each in layers]

    median = [valid_median(each.T, valid.T) for each in values]
    estimate = average(values, shares) if method == "mean" else median
    for _ in range(ROUNDS if method == "robust" else 0):
        residuals = np.sqrt((values[0] - estimate[0]) ** 2 + (values[1] - estimate[1]) ** 2)
        estimate = average(values, robust_weight(residuals.T, prior.T).T)
    deviations = (np.abs(each - middle) for each, middle in zip(values, median, strict=True))
    spread = [NORMAL_CONSISTENCY * valid_median(each.T, valid.T) for each in deviations]
    squares = average([np.where(valid, each, 0) ** 2 for each in sigmas], shares)
    return [*estimate, *spread, *map(np.sqrt, squares)]


def robust_weight(residuals: PairValues, prior: PairValues) -> PairValues:
    """Reduce the prior weights ``(..., pair)`` of vectors with large residuals (m/yr).

    The function is that of Geman and McClure (1987), Bulletin of the International Statistical
    Institute 52(4), 5-21. Residuals are scaled by the root of the prior weight, which makes long
    and short pairs comparable, and by their robust standard deviation at the pixel.
    """
    scaled = residuals * np.sqrt(prior)
    deviation = NORMAL_CONSISTENCY * valid_median(scaled, prior > 0)[..., None]
    cutoff = CUTOFF * np.maximum(deviation, MIN_DEVIATION)
    return prior / (1 + (scaled / cutoff) ** 2) ** 2


def _inherit_flags(pairs: xr.Dataset) -> xr.Variable:
    """Doubts about any pair that contributes to a pixel, and gaps caused by ``max_error``."""
    layers = pairs.variables
    used = layers["prior"] > 0
    conditions = {name: (used & layers[name]).any("pair") for name in PAIR_DOUBTS if name in layers}
    if "large_error" in layers:  # a float, once the pairs have been masked
        conditions["large_error"] = (layers["large_error"] == 1).any("pair") & ~used.any("pair")
    flags: Any = sum(FLAGS[name] * where.astype(np.int16) for name, where in conditions.items())
    return xr.Variable(flags.dims, flags.data, {"long_name": "flags inherited from the pairs"})
