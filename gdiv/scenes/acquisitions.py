"""The table of a cube's scenes, and the rules for orbits and duplicates that all cubes pass.

It has one row per scene, in order of time, with ``time`` (UTC), ``orbit`` (0 where unknown) and
``resolution`` (m). Folders, archives and a user's own cube differ only in how they fill it.
"""

import math

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.scenes.judging.metadata import SAME_MOMENT, SAME_PASS

#: Days after which a ground track repeats, by the size of the pixels: the two satellites of
#: Sentinel-2, and those of Landsat.
CYCLES = {10: (5,), 15: (8,), 20: (5,), 30: (8, 5)}
#: From this day on, Sentinel-2A passes each track two days after 2C (ESA's extension campaign). A
#: day in the cycle of five then belongs to two tracks.
THREE_SATELLITES = pd.Timestamp("2025-03-01")
#: Chance of so few tracks among arbitrary dates, below which the dates count as following a cycle.
CHANCE = 0.02
#: Tracks that only the dates show are numbered from here, beyond the orbits of any provider.
INFERRED = 9001


def complete_orbits(scenes: pd.DataFrame) -> pd.DataFrame:
    """Fill unknown orbits from the repeat cycle, where the dates of a sensor show one."""
    scenes = scenes.copy()
    for size, own in scenes.groupby(scenes.resolution.round()):
        own = own[own.time < THREE_SATELLITES] if CYCLES.get(size) == (5,) else own
        tracks = _find_tracks(own.time, CYCLES.get(size, ())) if len(own) else None
        for _, track in own.groupby(tracks) if tracks is not None else ():
            named = set(track.orbit) - {0} or {max(scenes.orbit.max() + 1, INFERRED)}
            if len(named) == 1:
                scenes.loc[track.index, "orbit"] = named.pop()
    return scenes


def _find_tracks(times: pd.Series, cycles: tuple[int, ...]) -> pd.Series | None:
    """Number each scene by its day in the first cycle that fits."""
    # Rounded, since a track may be passed around midnight UTC.
    days = ((times - times.iloc[0]) / pd.Timedelta(days=1)).round()
    # Composites bear the same dates in each year; only leap years would part their tracks.
    dates = times.dt.strftime("%m-%d").nunique()
    for cycle in cycles:
        tracks = days % cycle
        count = tracks.nunique()
        alternate = tracks.groupby(times.dt.year).nunique().max() >= min(count, 2)
        if alternate and math.comb(cycle, count) * (count / cycle) ** dates < CHANCE:
            return tracks
    return None


def find_acquisitions(scenes: pd.DataFrame) -> npt.NDArray[np.intp]:
    """Give each row the position of the first one of its acquisition, such as another tile."""
    first = np.arange(len(scenes))
    seconds = (scenes.time - scenes.time.iloc[0]).dt.total_seconds().to_numpy()
    for orbit, rows in scenes.groupby("orbit").indices.items():
        is_new = np.diff(seconds[rows], prepend=-np.inf) > (SAME_PASS if orbit else SAME_MOMENT)
        first[rows] = np.maximum.accumulate(rows * is_new)
    return first


def are_newest(baselines: pd.Series) -> pd.Series:
    """Mark the tiles of one acquisition that have its newest baseline, or none.

    Older versions have another terrain model and offset, so they must not fill its gaps.
    """
    return ~(baselines < baselines.max())


def join_duplicates(cube: xr.Dataset, scenes: pd.DataFrame) -> xr.Dataset:
    """Join the tiles and copies of each acquisition; their shared noise would match perfectly."""
    first = find_acquisitions(scenes)
    kept = np.unique(first)
    if len(kept) in (1, len(scenes)):  # images seconds apart are no satellite's
        return cube
    images = cube.reflectance.variable
    joined: dict[int, xr.Variable] = {}
    for row, own in enumerate(first.tolist()):
        joined[own] = joined[own].fillna(images[row]) if own in joined else images[row]
    return cube.isel(scene=kept).assign(reflectance=xr.Variable.concat(joined.values(), "scene"))
