"""Compare a velocity with stakes that were surveyed on the ice, and score the differences.

A vector is stored where the ice starts, but it is the mean velocity over a time ``T``. The velocity
at a place ``p`` is therefore stored at ``p - v T / 2``. For a survey with dates and a direction,
these values are averaged along its path, each from the year in which the stake passed there.
"""

import os
import warnings
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.checks.stake_files import read_stake_table
from gdiv.checks.surveys import (
    StakeError,
    has_vectors,
    join_tracks,
    survey_year,
    surveyed_ends,
    warn_of_short_surveys,
)
from gdiv.geo.grid import require_crs
from gdiv.maps.field import Field, Points, select_around
from gdiv.maps.flags import FLAGS
from gdiv.maps.periods import own_periods, stated_period
from gdiv.maps.years import REPEATS_LABEL, each_year, is_stack, without_years
from gdiv.pixels.arrays import Mask, Series

#: Samples along a path, and the share of them that decides its status.
SAMPLES = 24
MOST = 0.5
#: Minimum time that survey and images share, as a fraction of the shorter of the two.
MIN_OVERLAP = 0.5
#: Status of a survey with a trusted estimate, of one in doubt, and of one that no map covers.
COMPARED = "compared"
FLAGGED = "flagged"
OTHER_PERIOD = "other period"
#: Maps that are interpolated along a path.
AVERAGED = ("vx", "vy", "vx_error", "vy_error", "v_error", REPEATS_LABEL)
#: Columns of the table in their order, and those that only surveys with a direction have.
COLUMNS = (
    "name", "year", "start", "end", "measured", "estimated", "error", "difference",
    "measured_vx", "measured_vy", "vx", "vy", "vx_error", "vy_error", "vector_difference",
    "overlap", "status", REPEATS_LABEL, "flags", "count",
)  # fmt: skip
COMPONENTS = ["vx", "vy", "vx_error", "vy_error"]
#: Attribute of the table with the longitude and latitude of each stake, for the maps of a report.
POSITIONS = "positions"
#: Pixels beyond a point that its interpolation may read.
MARGIN = 2
EPOCH = pd.Timestamp("2000-01-01")
DAY = pd.Timedelta(1, "D")


class Paths(NamedTuple):
    """The places at which each survey meets the maps."""

    points: Points  # (survey, sample, 2)
    maps: npt.NDArray[np.intp]  # (survey, sample); number of the map that is read
    is_covered: Mask  # (survey,); whether the maps are of its period


def compare_with_stakes(
    velocity: xr.Dataset,
    stakes: pd.DataFrame | str | Path,
    year: int | None = None,
    crs: int | str | None = None,
) -> pd.DataFrame:
    """Validate a velocity map against stake or GPS surveys.

    Each survey is compared with the map of its own year. Surveys with dates and a direction are
    compared as vectors, by averaging the velocity along the path of the stake over the survey's
    interval. For surveys with only a speed, the velocity is interpolated at the first position,
    because each pixel stores the displacement of the ice that starts there.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx``, ``vy`` (m/yr) with dimensions ``(y, x)`` and coordinates in metres; optionally their
        errors and ``flags``. A stack and its `gdiv.annual_velocity` give the same table; only
        surveys without a year are compared with the mean of all years. A selected year keeps its
        own dates.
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
        One row per survey, as in ``stakes_compared.csv`` of ``gdiv stack``: ``name``, ``measured``,
        ``estimated``, its uncertainty ``error`` (1 sigma) and ``difference`` (estimated -
        measured), in m/yr. ``status`` is "compared", or "flagged" if at least half of the path is
        flagged. The others have no estimate: "no vector", "outside the map", "other period" and
        "not measured". Maps with flags add ``flags``, those of at least half of the path, and
        ``count``.

        Surveys with a direction also have ``measured_vx``, ``measured_vy``, ``vx`` and ``vy`` along
        the axes of the map, the length of their ``vector_difference``, and ``overlap``, the
        fraction of the survey within the period of the images.

        A repeated row of the stakes counts once. The positions of a GPS logger are too close in
        time relative to their scatter, so they are merged into one survey for each period of the
        velocity.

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
      name  measured  estimated  error  difference    status
    0    A      14.0       15.0    NaN         1.0  compared
    """
    crs = require_crs(velocity).rio.crs if crs is None else crs
    surveys = read_surveys(velocity, stakes, crs, needs_year=year is not None)
    return compare_with_surveys(velocity, surveys, year, crs)


def read_surveys(
    velocity: xr.Dataset, stakes: pd.DataFrame | str | Path, crs: Any, needs_year: bool = False
) -> gpd.GeoDataFrame:
    """Read and check the stakes of a user for a velocity in the projection `crs`."""
    box = velocity[["x", "y"]].rio.write_crs(crs).rio.transform_bounds(4326)
    if isinstance(stakes, str | os.PathLike):
        stakes = Path(os.path.expanduser(stakes))  # noqa: PTH111  # Path's method fails on ~$a.xlsx
    elif not isinstance(stakes, pd.DataFrame):
        raise StakeError(f"the stakes are a {type(stakes).__name__}; pass a DataFrame or a file")
    return read_stake_table(stakes, box, crs, needs_year)


def compare_with_surveys(
    velocity: xr.Dataset, stakes: gpd.GeoDataFrame, year: int | None = None, crs: Any = None
) -> pd.DataFrame:
    """Compare as `gdiv.compare_with_stakes` does, with stakes that are read and checked already."""
    crs = require_crs(velocity).rio.crs if crs is None else crs
    maps = _list_maps(velocity, stakes)
    first, last = np.transpose([_find_days(each) for each in maps])
    if has_vectors(stakes):
        stakes = join_tracks(stakes, (EPOCH + pd.to_timedelta([*first, last.max()], "D")).dropna())
    stakes = (stakes if year is None else stakes[stakes.year == year]).reset_index(drop=True)
    origins = stakes.geometry.to_crs(crs).get_coordinates().to_numpy()

    if has_vectors(stakes):
        travel = np.stack(surveyed_ends(stakes, crs), 1) - origins
        travel = np.where(np.isfinite(travel), travel, 0)
        paths, overlap = _follow_stakes(stakes, origins, travel, first, last, velocity)
        table = _compare(stakes, paths, maps, crs).assign(overlap=overlap)
        table = _with_vectors(table.join(stakes[["start", "end"]]), travel)
        warn_of_short_surveys(table)
    else:
        numbers = _match_years(stakes, maps, first, last)
        paths = Paths(origins[:, None], numbers[:, None], numbers >= 0)
        table = _compare(stakes, paths, maps, crs).drop(columns=COMPONENTS)
    table = table.filter(COLUMNS)
    degrees = stakes.geometry.to_crs(4326).get_coordinates().to_numpy().tolist()
    table.attrs[POSITIONS] = dict(zip(stakes.name.astype(str), degrees, strict=True))
    return table


def _list_maps(velocity: xr.Dataset, stakes: gpd.GeoDataFrame) -> list[xr.Dataset]:
    """List the maps of all periods. Only speeds without a year meet the mean of a stack."""
    if is_stack(velocity):
        return each_year(velocity) if "year" in stakes else [without_years(velocity)]
    axes = [str(axis) for axis in velocity.vx.dims if axis not in ("y", "x")]
    if not axes:
        return [velocity]
    axis = axes[0]
    is_dated = own_periods(velocity) if has_vectors(stakes) else "year" in velocity.coords
    if not is_dated or "year" not in stakes:
        raise StakeError(
            "the velocity has several maps, but the stakes have no dates to match them by; add "
            f"the column year to the stakes, or choose one map, such as isel({axis}=0)"
        )
    return [velocity.isel({axis: number}) for number in range(velocity.sizes[axis])]


def _find_days(velocity: xr.Dataset) -> Series:
    """Find the first and the last day of one map; NaN if they are unknown."""
    if period := stated_period(velocity):
        return _to_days(period)
    if "scene_dates" not in velocity.attrs:
        return np.full(2, np.nan)
    warnings.warn(
        "the velocity has lost the dates of its years, so it is compared with the stakes from the "
        "whole period of its scenes; average years with .gdiv.mean_over_time(), which keeps the "
        "dates",
        stacklevel=5,
    )
    return np.sort(_to_days(velocity.attrs["scene_dates"].split()))[[0, -1]]


def _to_days(dates: Any) -> Series:
    moments = pd.to_datetime(list(dates), utc=True).tz_localize(None)
    return ((moments - EPOCH) / DAY).to_numpy()


def _match_years(
    stakes: gpd.GeoDataFrame, maps: Sequence[xr.Dataset], first: Series, last: Series
) -> npt.NDArray[np.intp]:
    """Find the number of the map of each speed's year; -1 if there is none."""
    if "year" in stakes and "year" in maps[0].coords:
        numbers = {int(each.year): number for number, each in enumerate(maps)}
        return np.array([numbers.get(year, -1) for year in stakes.year], np.intp)
    if "year" not in stakes or np.isnan(first[0]):
        return np.zeros(len(stakes), np.intp)
    # A map from the summer of 2019 to that of 2021 has the years 2020 and 2021.
    begins, ends = (
        survey_year(pd.Series(EPOCH + days[0] * DAY, stakes.index), stakes.geometry)
        for days in (first, last)
    )
    return np.where(stakes.year.between(np.minimum(begins + 1, ends), ends), 0, -1)


def _follow_stakes(
    stakes: gpd.GeoDataFrame,
    origins: Points,
    travel: Points,
    first: Series,
    last: Series,
    velocity: xr.Dataset,
) -> tuple[Paths, Series]:
    """Divide each survey into samples; add the fraction of its time that the maps cover."""
    # 1. Each sample takes the map that contains its time, or else the one with the nearest middle.
    start, end = (_to_days(stakes[name])[:, None] for name in ("start", "end"))
    fractions = (np.arange(SAMPLES) + 0.5) / SAMPLES
    times = (start + (end - start) * fractions)[..., None]
    contains = (first <= times) & (times <= last)
    is_candidate = contains | ~contains.any(-1, keepdims=True)
    distances = np.nan_to_num(abs(times - (first + last) / 2))
    numbers = np.where(is_candidate, distances, np.inf).argmin(-1)

    # 2. Its vector is stored upstream, by half of the time for which that map follows the ice.
    followed = np.nan_to_num(last - first)
    if "travel_years" in velocity.attrs:  # a stack follows it for less than its whole time
        followed[:] = velocity.attrs["travel_years"] * DAYS_PER_YEAR
    lead = followed[numbers] / 2 / (end - start)
    points = origins[:, None] + travel[:, None] * (fractions - lead)[..., None]

    # 3. Survey and maps must share most of the shorter of their periods.
    days = (end - start)[:, 0]
    shared = (np.minimum(end, last) - np.maximum(start, first)).clip(0).sum(1)
    is_apart = shared < MIN_OVERLAP * np.minimum((last - first).sum(), days)
    return Paths(points, numbers, ~is_apart), np.minimum(shared / days, 1)


def _compare(
    stakes: gpd.GeoDataFrame, paths: Paths, maps: Sequence[xr.Dataset], crs: Any
) -> pd.DataFrame:
    """Average the maps along each path, and give each survey its status."""
    samples = _sample(paths, maps, crs)
    has_vector = np.isfinite(samples["vx"] + samples["vy"])
    faults = {
        "not measured": stakes.speed.isna().to_numpy(),
        OTHER_PERIOD: ~paths.is_covered,
        "outside the map": (samples["inside"] == 1).mean(1) < MOST,
        "no vector": has_vector.mean(1) < MOST,
    }
    counts = has_vector & ~np.any(list(faults.values()), 0)[:, None]

    def average(values: Any) -> pd.Series:
        return pd.DataFrame(values, dtype=float).where(counts).mean(axis=1)

    # Errors are averaged like the values, because neighbouring pixels share them.
    table = pd.DataFrame(stakes.filter(["name", "year"])).assign(measured=stakes.speed)
    table = table.assign(**{name: average(samples[name]) for name in COMPONENTS})
    table["estimated"] = np.hypot(table.vx, table.vy)
    table["error"] = average(samples["v_error"])
    table["difference"] = table.estimated - table.measured
    faults[FLAGGED] = (average(samples["doubted"]) >= MOST).to_numpy()
    table["status"] = np.select(list(faults.values()), list(faults), COMPARED)
    if REPEATS_LABEL in maps[0]:
        table[REPEATS_LABEL] = average(samples[REPEATS_LABEL]) >= MOST
    if "flags" in maps[0]:
        flags = np.nan_to_num(samples["flags"]).astype(int)
        table["flags"] = sum(bit * (average(flags & bit > 0) >= MOST) for bit in FLAGS.values())
    if "count" in maps[0]:
        table["count"] = average(samples["count"])
    return table


def _sample(paths: Paths, maps: Sequence[xr.Dataset], crs: Any) -> dict[str, Series]:
    """Read each sample (survey, sample) from its own map."""
    names = *AVERAGED, "flags", "count", "doubted", "inside"
    samples = {name: np.full(paths.maps.shape, np.nan) for name in names}
    for number in np.unique(paths.maps[paths.is_covered]):
        chosen = (paths.maps == number) & np.isfinite(paths.points).all(-1)
        points = paths.points[chosen]
        field = field_around(maps[number], points, crs)
        for name in AVERAGED:
            samples[name][chosen] = field.sample(field.read(name), points)
        of_pixels = {name: field.read(name) for name in ("flags", "count")}
        of_pixels |= {"doubted": field.doubted, "inside": np.ones_like(field.ice)}
        for name, values in of_pixels.items():
            samples[name][chosen] = field.nearest(values, points)
    return samples


def field_around(velocity: xr.Dataset, points: Points, crs: Any) -> Field:
    """Read only the part of one map that some points (n, 2) need; it may exceed the memory."""
    return Field(select_around(velocity, points, MARGIN).compute().rio.write_crs(crs))


def _with_vectors(table: pd.DataFrame, travel: Points) -> pd.DataFrame:
    """Add the surveyed vectors: their direction is that on the map, their length on the ground."""
    direction = np.arctan2(travel[:, 1], travel[:, 0])
    vx, vy = table.measured * np.cos(direction), table.measured * np.sin(direction)
    difference = np.hypot(table.vx - vx, table.vy - vy)
    return table.assign(measured_vx=vx, measured_vy=vy, vector_difference=difference)


def score_stakes(table: pd.DataFrame, with_flagged: bool = False) -> dict[str, float]:
    """Score the surveys that are ``compared``, except where a RAFT ``repeated`` its labels.

    ``misfit`` and ``vector_misfit`` are the mean absolute differences of the speeds and of the
    vectors (m/yr), ``speed_bias`` is the sum of the differences relative to that of the measured
    speeds, and ``within`` counts the differences within one stated sigma. `with_flagged`, the
    flagged surveys count too.
    """
    table = table.reindex(columns=table.columns.union(["vector_difference", REPEATS_LABEL]))
    is_repeated = table[REPEATS_LABEL].eq(True)
    statuses = [COMPARED, FLAGGED] if with_flagged else [COMPARED]
    rows = table[table.status.isin(statuses) & ~is_repeated]
    lacks_errors = len(rows) and rows.error.isna().all()
    return {
        "compared": len(rows),
        "repeated": int(is_repeated.sum()),
        "within": np.nan if lacks_errors else int((rows.difference.abs() <= rows.error).sum()),
        "misfit": float(rows.difference.abs().mean()),
        "vector_misfit": float(rows.vector_difference.mean()),
        "speed_bias": float(rows.difference.sum() / (rows.measured.sum() or np.nan)),
    }


def resurveyed(table: pd.DataFrame) -> pd.DataFrame:
    """Select the compared surveys of the stakes that have such surveys in several years."""
    rows = table[table.status == COMPARED]
    if "year" not in table:
        return rows[:0]
    return rows[rows.groupby("name").year.transform("nunique") > 1]


def state_bias(speed_bias: float) -> str:
    """Put the ``speed_bias`` of `score_stakes` into words."""
    percent = f"{100 * abs(speed_bias):.0f}"
    if percent == "0":
        return "overall, the map is neither too fast nor too slow"
    return f"overall, the map is {percent} % too {'fast' if speed_bias > 0 else 'slow'}"
