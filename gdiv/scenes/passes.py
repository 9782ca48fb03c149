"""Passes of a satellite: which images show the same one, and which track each lies on."""

import math
from collections.abc import Iterable
from functools import reduce
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

#: Longest time within one acquisition, seconds: if the orbit is unknown, and along one orbit.
SAME_MOMENT = 60
SAME_PASS = 1800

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


def find_passes(images: pd.DataFrame) -> npt.NDArray[np.intp]:
    """Number the acquisitions of rows with ``time`` and ``orbit``, in order of time."""
    order = np.argsort(images.time.to_numpy(), kind="stable")
    ordered = images.iloc[order]
    seconds = (ordered.time - ordered.time.min()).dt.total_seconds().to_numpy()
    first = np.arange(len(images))
    for orbit, rows in ordered.groupby("orbit").indices.items():
        is_new = np.diff(seconds[rows], prepend=-np.inf) > (SAME_PASS if orbit else SAME_MOMENT)
        first[rows] = np.maximum.accumulate(rows * is_new)
    return np.unique(first, return_inverse=True)[1][np.argsort(order)]


def are_newest(baselines: pd.Series, acquisitions: Any) -> pd.Series:
    """Mark the tiles that have the newest baseline of their acquisition, or none.

    Older versions have another terrain model and offset, so they must not fill its gaps.
    """
    return ~(baselines < baselines.groupby(acquisitions).transform("max"))


def lay_over(images: Iterable[Any]) -> Any:
    """Fill the gaps of the first image from the following ones; lazy arrays stay lazy."""
    return reduce(lambda top, below: np.where(np.isnan(top), below, top), images)


def join_tiles(tiles: xr.Variable, scenes: Iterable[Iterable[int]]) -> xr.Variable:
    """Join images along ``scene``, given the positions of those of each scene, first on top."""
    positions = [list(each) for each in scenes]
    if all(len(each) == 1 for each in positions):
        order = [each[0] for each in positions]
        return tiles if order == list(range(len(tiles))) else tiles[order]
    empty = xr.full_like(tiles[0], np.nan)
    images = ([tiles[n].data for n in own] or [empty.data] for own in positions)
    joined = [empty.copy(data=lay_over(own)) for own in images]
    return xr.Variable.concat(joined, "scene")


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
