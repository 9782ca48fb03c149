"""Compare velocities with stakes surveyed on the ice, and score the differences.

A vector of an image pair is stored where the ice was in the first image, but it is the mean
velocity over the whole separation ``T``. The velocity at a place ``p`` is therefore stored at
``p - v T / 2``. For surveys with dates and a direction, these values are averaged along the
surveyed path, each from the year in which the stake passed there.
"""

import os
import warnings
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.catalog import Glacier
from gdiv.checks.stake_files import read_stake_table
from gdiv.checks.surveys import StakeError, has_vectors, surveyed_ends
from gdiv.checks.tracks import join_tracks, warn_of_short_surveys
from gdiv.maps.flags import DOUBTS, FLAGS, PAIR_DOUBTS
from gdiv.maps.periods import PERIOD_ATTRIBUTES, own_periods, with_own_period
from gdiv.maps.years import REPEATS_LABEL, without_years
from gdiv.pixels.arrays import Series
from gdiv.pixels.sampling import sample_at
from gdiv.scenes.companions import find_companion
from gdiv.scenes.grid import require_crs

#: Usual name of the file of stakes.
STAKES = "stakes.geojson"
#: Samples along a path, and the fraction of them that needs a vector.
SAMPLES = 24
MIN_VALID = 0.5
#: Minimum time that survey and images share, as a fraction of the shorter of the two.
MIN_OVERLAP = 0.5
#: Status of a survey with an estimate, and of one whose estimate is in doubt.
COMPARED = "compared"
FLAGGED = "flagged"
#: Flags that put an estimate in doubt. Those of a whole pair would apply to every survey.
DOUBTFUL = sum(FLAGS[name] for name in DOUBTS if name not in PAIR_DOUBTS)
#: Variables that are averaged along a path.
SAMPLED = ("vx", "vy", "vx_error", "vy_error", "v_error")
EPOCH = pd.Timestamp("2000-01-01")
#: Resamples of the bootstrap, and the minimum number of sites for an interval.
RESAMPLES = 2000
MIN_SITES = 5


def read_stakes(folder: Path, glacier: Glacier) -> gpd.GeoDataFrame:
    """Read the stakes of a source, or those of the catalog if the source has none.

    Parameters
    ----------
    folder : Path
        Folder of the source, whose table or vector file named ``stakes`` is read if present; or
        the file itself.
    glacier : gdiv.catalog.Glacier
        Entry of the catalog.

    Returns
    -------
    geopandas.GeoDataFrame
        One row per stake and year: ``name``, ``year`` of the second survey, ``speed`` (m/yr) and
        the position of the first survey. Stakes with dates and a direction also have ``start``,
        ``end``, ``v_east`` and ``v_north`` (m/yr).
    """
    path = Path(folder) if Path(folder).is_file() else find_companion(Path(folder), STAKES)
    if path:
        return read_stake_table(path, glacier.bbox, glacier.crs)
    rows = [
        (stake.name, year, value, stake.lon, stake.lat)
        for stake in glacier.stakes
        for year, value in stake.speed.items()
    ]
    table = pd.DataFrame(rows, columns=["name", "year", "speed", "lon", "lat"])
    return gpd.GeoDataFrame(table, geometry=gpd.points_from_xy(table.lon, table.lat), crs=4326)


def compare_with_stakes(
    velocity: xr.Dataset,
    stakes: pd.DataFrame | str | Path,
    year: int | None = None,
    crs: int | str | None = None,
) -> pd.DataFrame:
    """Compare a velocity field with stakes.

    Stakes with dates and a direction are compared as vectors: the velocity is averaged along the
    path of each stake, over its own interval. For stakes with only a speed, the velocity is
    interpolated at the first position, where the displacement of a pixel is stored too.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx``, ``vy`` (m/yr) with dimensions ``(y, x)`` and coordinates in metres; optionally
        their errors. Several years have the dimension ``year`` and the coordinates ``start`` and
        ``end``, as from `gdiv.annual_velocity`. A selected year keeps its own dates.
    stakes : path, pandas.DataFrame or geopandas.GeoDataFrame
        A table or points, with the same rules in a file and in memory (docs/inputs.md). Each row
        has a ``name`` and a position: a point, ``lon`` and ``lat``, or ``x``, ``y`` and ``crs``. A
        survey also has the dates ``start`` and ``end``, and one of:

        - the end position: ``end_lon`` and ``end_lat``, or ``end_x`` and ``end_y`` in that CRS;
        - ``v_east`` and ``v_north``, towards true east and north (m/yr);
        - ``vx`` and ``vy`` (m/yr), or ``dx`` and ``dy`` (m), along the axes of that CRS. For
          positions in degrees, the axes are those of a column ``crs``, or else of the velocity.

        Or only ``speed`` (m/yr), with ``year`` if the stakes cover several years. Or only a
        ``date``: two consecutive positions of one name then make a survey.
    year : int, optional
        Year of the second survey; by default all stakes are compared.
    crs : int or str, optional
        CRS of the velocity, if the dataset has none.

    Returns
    -------
    pandas.DataFrame
        ``name``, ``measured``, ``estimated`` and ``difference`` (estimated - measured), m/yr, and
        ``error``, that of the estimated speed (1 sigma, m/yr), if the velocity has errors. Stakes
        on pixels without data have NaN. Stakes with only a speed are omitted outside the map.

        Surveys with dates always have a row. It also has ``measured_vx``, ``measured_vy``, ``vx``
        and ``vy`` along the axes of the map, and the length of their ``vector_difference``;
        ``overlap``, the fraction of the survey within the period of the images; and ``status``:
        "compared", "no vector", "outside the map", "other period" or "not measured".

        Years with flags add ``flags``, those of at least half of the path, and ``count``. An
        estimate that is filled, stationary or uncertain has the status "flagged". A repeated row of
        the stakes counts once. The track of a logger, whose steps are too short for their scatter,
        gives one survey for each period of the velocity.

        The map of a joint RAFT adds ``repeats_label``: true where at least half of the path has the
        stack's vector, so that the survey does not test the network.

    Raises
    ------
    ValueError
        If the stakes lack a column or a CRS, have an unclear cell or all lie outside the map, or if
        the velocity has no CRS.

    Examples
    --------
    >>> coordinates = {"y": [5086000.0, 5085990.0], "x": [340000.0, 340010.0]}
    >>> east = ("y", "x"), [[10.0, 20.0], [10.0, 20.0]]
    >>> north = ("y", "x"), [[0.0, 0.0], [0.0, 0.0]]
    >>> velocity = xr.Dataset({"vx": east, "vy": north}, coordinates)
    >>> points = gpd.points_from_xy([340005.0], [5085995.0], crs=32632)
    >>> stakes = gpd.GeoDataFrame({"name": ["A"], "speed": [14.0]}, geometry=points)
    >>> compare_with_stakes(velocity.rio.write_crs(32632), stakes)
      name  measured  estimated  difference
    0    A      14.0       15.0         1.0
    """
    crs = require_crs(velocity).rio.crs if crs is None else crs
    box = velocity[["x", "y"]].rio.write_crs(crs).rio.transform_bounds(4326)
    if isinstance(stakes, str | os.PathLike):
        stakes = Path(os.path.expanduser(stakes))  # noqa: PTH111  # Path's method fails on ~$a.xlsx
    elif not isinstance(stakes, pd.DataFrame):
        raise StakeError(f"the stakes are a {type(stakes).__name__}; pass a DataFrame or a file")
    surveys = read_stake_table(stakes, box, crs, needs_year=year is not None)
    return compare_with_surveys(velocity, surveys, year, crs)


def compare_with_surveys(
    velocity: xr.Dataset, stakes: gpd.GeoDataFrame, year: int | None = None, crs: Any = None
) -> pd.DataFrame:
    """Compare as `compare_with_stakes` does, with stakes that are read and checked already.

    Parameters
    ----------
    velocity : xarray.Dataset
        One map, or several years.
    stakes : geopandas.GeoDataFrame
        Surveys, as a study returns them. They may all lie outside the map.
    year : int, optional
        Year of the second survey; by default all stakes are compared.
    crs : int or str, optional
        CRS of the velocity, if the dataset has none.

    Returns
    -------
    pandas.DataFrame
        The table of `compare_with_stakes`.
    """
    map_crs = require_crs(velocity).rio.crs if crs is None else crs
    velocity = without_years(velocity).transpose(..., "y", "x")
    if has_vectors(stakes):
        stakes = join_tracks(stakes, _find_bounds(velocity))
    chosen = stakes if year is None else stakes[stakes.year == year]
    if has_vectors(chosen):
        table = compare_along_paths(velocity, chosen, map_crs)
        warn_of_short_surveys(table)
        return table
    if "year" in velocity.vx.dims and "year" not in chosen:
        raise StakeError("the velocity has several years; add the column year to the stakes")
    if _has_years(velocity) and "year" in chosen:
        return _compare_years(velocity, chosen, map_crs)
    if velocity.vx.ndim > 2:
        raise StakeError(
            "the velocity has several maps, and the stakes have no dates; choose one map, such as "
            f"isel({velocity.vx.dims[0]}=0)"
        )
    return _compare_speeds(velocity, chosen, map_crs)


def _has_years(velocity: xr.Dataset) -> bool:
    """Check for one or several maps of years, unlike the mean that a stack has beside its years."""
    is_dated = "year" in velocity.coords and own_periods(velocity) is not None
    return is_dated or "year" in velocity.vx.dims


def _split_maps(velocity: xr.Dataset) -> list[xr.Dataset]:
    """Maps of each year, or the only map."""
    if velocity.vx.ndim == 2:
        return [velocity]
    axis = velocity.vx.dims[0]
    return [velocity.isel({axis: number}) for number in range(velocity.sizes[axis])]


def _compare_years(velocity: xr.Dataset, stakes: gpd.GeoDataFrame, crs: int | str) -> pd.DataFrame:
    tables = []
    for layer in _split_maps(velocity):
        year = layer.year.values[()]
        tables.append(_compare_speeds(layer, stakes[stakes.year == year], crs).assign(year=year))
    return pd.concat([table for table in tables if len(table)] or tables, ignore_index=True)


def _compare_speeds(velocity: xr.Dataset, chosen: gpd.GeoDataFrame, crs: int | str) -> pd.DataFrame:
    points = chosen.to_crs(crs).geometry
    pixels, inside = to_pixels(velocity, points.x.to_numpy(), points.y.to_numpy())
    samples = _sample(velocity, pixels[:, inside])
    table = pd.DataFrame(
        {
            "name": chosen.name.to_numpy()[inside],
            "measured": chosen.speed.to_numpy()[inside],
            "estimated": np.hypot(samples["vx"], samples["vy"]),
        }
    )
    if "v_error" in samples:
        table["error"] = samples["v_error"]
    table["difference"] = table.estimated - table.measured
    if REPEATS_LABEL in samples:
        table[REPEATS_LABEL] = samples[REPEATS_LABEL] >= MIN_VALID
    if "flags" not in samples:
        return table
    valid = table.estimated.notna().to_numpy()
    table["status"] = np.where(valid, COMPARED, "no vector")
    paths = {name: values[:, None] for name, values in samples.items()}
    return _with_flags(table, paths, valid[:, None])


def _sample(layer: xr.Dataset, pixels: Series) -> dict[str, Series]:
    """Values of one map at pixels ``(2, N)``; for a year with flags, also these and its count."""
    samples = {name: sample_at(layer[name].values, pixels) for name in SAMPLED if name in layer}
    if REPEATS_LABEL in layer:
        samples[REPEATS_LABEL] = sample_at(layer[REPEATS_LABEL].values.astype(float), pixels)
    if _has_years(layer) and "flags" in layer:
        column, row = pixels.round().astype(int)
        for name in {"flags", "count"} & set(layer):
            samples[name] = np.nan_to_num(layer[name].values[row, column])
    return samples


def _with_flags(table: pd.DataFrame, samples: dict[str, Series], valid: Any) -> pd.DataFrame:
    """Add the count and the flags of the `valid` samples ``(survey, sample)``, and their status."""
    flags = np.where(valid, samples["flags"], 0).astype(int)
    enough = MIN_VALID * valid.sum(1).clip(1)
    common = sum(bit * ((flags & bit > 0).sum(1) >= enough) for bit in FLAGS.values())
    is_flagged = (flags & DOUBTFUL > 0).sum(1) >= enough
    table = table.assign(status=np.where(is_flagged, FLAGGED, table.status), flags=common)
    if "count" in samples:
        table["count"] = pd.DataFrame(samples["count"]).where(valid).mean(axis=1)
    return table


def compare_along_paths(velocity: xr.Dataset, surveys: gpd.GeoDataFrame, crs: Any) -> pd.DataFrame:
    """Compare a velocity in `crs` with every survey of `standardise_surveys`, one row each."""
    points = surveys.geometry.to_crs(crs)
    origin = np.stack([points.x, points.y])
    travel = np.stack(surveyed_ends(surveys, crs)) - origin
    travel = np.where(np.isfinite(travel), travel, 0)
    start = _to_days(surveys.start)
    days = _to_days(surveys.end) - start
    layers = _split_maps(velocity)
    first, last = _find_days(velocity)
    fractions = (np.arange(SAMPLES) + 0.5) / SAMPLES
    # The following arrays have the shape (survey, sample).
    times = start[:, None] + days[:, None] * fractions
    layer_of = _choose_layers(times, first, last)
    separation = np.nan_to_num(last - first)
    if "travel_years" in velocity.attrs:  # a stack follows the ice for less than its whole time
        separation[:] = velocity.attrs["travel_years"] * DAYS_PER_YEAR
    lead = separation[layer_of] / 2 / days[:, None]
    pixels, inside = to_pixels(
        velocity, *(origin[..., None] + travel[..., None] * (fractions - lead))
    )
    samples = {name: np.full(times.shape, np.nan) for name in SAMPLED}
    for number, layer in enumerate(layers):
        chosen = inside & (layer_of == number)
        for name, values in _sample(layer, pixels[:, chosen]).items() if chosen.any() else ():
            samples.setdefault(name, np.full(times.shape, np.nan))[chosen] = values
    valid = np.isfinite(samples["vx"] + samples["vy"])
    shared = np.minimum((start + days)[:, None], last) - np.maximum(start[:, None], first)
    overlap = np.minimum(shared.clip(0).sum(1) / days, 1)
    faults = {
        "not measured": surveys.speed.isna().to_numpy(),
        "other period": overlap < MIN_OVERLAP * np.minimum((last - first).sum() / days, 1),
        "outside the map": inside.mean(1) < MIN_VALID,
        "no vector": valid.mean(1) < MIN_VALID,
    }
    status = np.select(list(faults.values()), list(faults), COMPARED)
    valid &= (status == COMPARED)[:, None]
    # Errors are averaged like the values, because neighbouring pixels share them.
    means = {name: pd.DataFrame(samples[name]).where(valid).mean(axis=1) for name in SAMPLED}
    table = pd.DataFrame(surveys[["name", "year", "start", "end"]]).reset_index(drop=True)
    table["measured"] = surveys.speed.to_numpy()
    table["estimated"] = np.hypot(means["vx"], means["vy"])
    table["error"] = means.pop("v_error")
    table["difference"] = table.estimated - table.measured
    # The direction is that on the map and the length that on the ground, as for the velocity.
    direction = np.arctan2(travel[1], travel[0])
    table["measured_vx"] = table.measured * np.cos(direction)
    table["measured_vy"] = table.measured * np.sin(direction)
    table = table.assign(**means)
    table["vector_difference"] = np.hypot(
        table.vx - table.measured_vx, table.vy - table.measured_vy
    )
    table = table.assign(overlap=overlap, status=status)
    if REPEATS_LABEL in samples:
        shares = pd.DataFrame(samples[REPEATS_LABEL]).where(valid).mean(axis=1)
        table[REPEATS_LABEL] = shares >= MIN_VALID
    return _with_flags(table, samples, valid) if "flags" in samples else table


def to_pixels(velocity: xr.Dataset, x: Series, y: Series) -> tuple[Series, Any]:
    """Convert map coordinates to fractional pixels ``(2, ...)``, column first.

    The mask is True for positions between the centres of the outermost pixels.
    """
    column, row = (
        (positions - float(axis[0])) / float(axis[1] - axis[0])
        for positions, axis in ((x, velocity.x), (y, velocity.y))
    )
    inside = (column >= 0) & (column <= velocity.sizes["x"] - 1)
    inside &= (row >= 0) & (row <= velocity.sizes["y"] - 1)
    return np.stack([column, row]), inside


def _find_days(velocity: xr.Dataset) -> tuple[Series, Series]:
    """First and last day of each map; NaN if those of the only map are unknown."""
    if periods := own_periods(velocity):
        return _to_days(periods[0]), _to_days(periods[1])
    if velocity.vx.ndim > 2:
        raise StakeError(
            "the maps of the velocity have no dates; add the coordinates start and end"
        )
    attributes = with_own_period(velocity).attrs
    for first, last in PERIOD_ATTRIBUTES:
        if first in attributes and last in attributes:
            return _to_days([attributes[first]]), _to_days([attributes[last]])
    if "scene_dates" in velocity.attrs:
        warnings.warn(
            "the velocity has lost the dates of its years, so the stakes of all its scenes are "
            "compared; average years with .gdiv.mean_over_time(), which keeps the dates",
            stacklevel=4,
        )
        days = _to_days(velocity.attrs["scene_dates"].split())
        return days.min(keepdims=True), days.max(keepdims=True)
    return np.array([np.nan]), np.array([np.nan])


def _find_bounds(velocity: xr.Dataset) -> pd.DatetimeIndex:
    """The days on which the maps begin, and the end of the last."""
    with warnings.catch_warnings(action="ignore"):  # the comparison gives them
        first, last = _find_days(velocity)
    return (EPOCH + pd.to_timedelta([*first, last.max()], "D")).dropna()


def _choose_layers(times: Series, first: Series, last: Series) -> Any:
    """Index of the map with the nearest middle, among those that contain each time if any does."""
    moments = times[..., None]
    distances = np.nan_to_num(abs(moments - (first + last) / 2))
    contains = (first <= moments) & (moments <= last)
    is_candidate = contains | ~contains.any(-1, keepdims=True)
    return np.where(is_candidate, distances, np.inf).argmin(-1)


def _to_days(dates: Any) -> Series:
    moments = pd.to_datetime(list(dates), utc=True).tz_localize(None)
    return ((moments - EPOCH) / pd.Timedelta(days=1)).to_numpy()


def score_matchers(table: pd.DataFrame) -> pd.DataFrame:
    """Summarise the comparison of each method with stakes, with gaps counted.

    Parameters
    ----------
    table : pandas.DataFrame
        Tables of `compare_with_stakes`, with the column ``matcher``.

    Returns
    -------
    pandas.DataFrame
        One row per method; empty without stakes. ``sites`` and ``surveys`` that were measured in
        the period of the velocity, and the number of surveys with an estimate, ``compared``. For
        the latter: the mean absolute difference of the speeds, ``misfit``, and of the vectors,
        ``vector_misfit`` (m/yr); ``speed_bias``, the sum of the differences relative to that of the
        measured speeds; and ``within``, the number of differences within one stated sigma, NaN if
        none is stated. With five or more sites, the misfits and the bias have 95 % intervals
        (``_low``, ``_high``) from a bootstrap over sites, whose surveys share their errors.
        Surveys at which a joint RAFT repeats its labels count only as ``repeated``.
    """
    scores = {name: score_stakes(rows) for name, rows in table.groupby("matcher", sort=False)}
    return pd.DataFrame.from_dict(scores, orient="index")


def score_stakes(table: pd.DataFrame) -> dict[str, float]:
    """Compute the scores that `score_matchers` describes from a table of `compare_with_stakes`."""
    optional = [name for name in ("error", "vector_difference", "status") if name not in table]
    table = table.assign(**dict.fromkeys(optional, np.nan))
    counted = table[table.measured.notna() & (table.status != "other period")]
    is_repeated = counted.reindex(columns=[REPEATS_LABEL])[REPEATS_LABEL].eq(True)
    compared = counted[counted.difference.notna() & ~is_repeated].assign(one=1)
    compared = compared.assign(absolute=compared.difference.abs())
    scores: dict[str, float] = {
        "sites": counted.name.nunique(),
        "surveys": len(counted),
        "compared": len(compared),
        "within": int((compared.absolute <= compared.error).sum()),
    }
    if is_repeated.any():
        scores["repeated"] = int(is_repeated.sum())
    if len(compared) and compared.error.isna().all():  # the map states no errors
        scores["within"] = np.nan
    ratios = {
        "misfit": ["absolute", "one"],
        "vector_misfit": ["vector_difference", "one"],
        "speed_bias": ["difference", "measured"],
    }
    for name, columns in ratios.items():
        sums = compared.groupby("name")[columns].sum(min_count=1).to_numpy(float)
        value, low, high = _ratio_with_interval(sums)
        scores |= {name: value, f"{name}_low": low, f"{name}_high": high}
    return scores


def _ratio_with_interval(sums: np.ndarray) -> tuple[float, float, float]:
    """Ratio of the totals of two columns with one row per site, and its 95 % interval."""
    numerator, denominator = sums.sum(0)
    value = float(numerator / denominator) if denominator else np.nan
    if len(sums) < MIN_SITES or not (sums[:, 1] > 0).all():
        return value, np.nan, np.nan
    drawn = np.random.default_rng(0).choice(sums, (RESAMPLES, len(sums))).sum(1)
    low, high = np.percentile(drawn[:, 0] / drawn[:, 1], [2.5, 97.5])
    return value, float(low), float(high)
