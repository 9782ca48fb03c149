"""The viewing geometry of scenes: their passes, their tracks and their elevation models.

A new elevation model displaces thinned ice, which looks like motion. The change to the Copernicus
model in 2021 is documented. Later processing baselines may use it at 90 m or at 30 m, and no source
states the effect of that. The stable ground therefore decides whether they count as two models.
"""

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from functools import reduce
from itertools import islice
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
import shapely
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.parallel import load_in_task
from gdiv.geo.grid import Variable
from gdiv.geo.masks import around_ice
from gdiv.geo.sensors import COARSE_TERRAIN, FINE_TERRAIN, OFFSET
from gdiv.pixels.arrays import ice_window
from gdiv.pixels.shifts import measure_shift

#: Number of a terrain model that the scenes do not state.
UNKNOWN_TERRAIN = -1
#: First days of the Copernicus model in Sentinel-2: between these longitudes, and elsewhere.
EUROPE_AND_AFRICA = (-25.0, 60.0)
NEW_TERRAIN = pd.Timestamp("2021-03-30"), pd.Timestamp("2021-08-23")
#: Longest time within one acquisition, seconds: if the orbit is unknown, and along one orbit.
SAME_MOMENT = 60
SAME_PASS = 1800

#: Part of the area that the newest version of a pass may cover less than an older one.
MAX_LOSS = 0.05
#: A date in the name of a product; the last is that of its processing.
DATE_IN_NAME = re.compile(r"(?<!\d)\d{8}(?!\d)")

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
#: Spread of the blocks of ground within which two scenes have one geometry, pixels. Noise alone
#: gives clear scenes about half of it.
SAME_GEOMETRY = 0.15
#: Side of the window of ground, pixels, and the pairs that are tried; some have cloud.
SIDE = 256
TRIALS = 12
#: Part of that ground which a pair must show; a few blocks can agree by chance.
SEEN = 0.5


def find_passes(images: pd.DataFrame) -> npt.NDArray[np.intp]:
    """Number the acquisitions of rows with ``time`` and ``orbit``, in order of time."""
    return _number_by_orbit(images.assign(orbit=share_orbits(images)))


def share_orbits(images: pd.DataFrame) -> pd.Series:
    """Give an image of an unknown ``orbit`` (0) that of another image of the same moment."""
    moments = _number_by_orbit(images.assign(orbit=0))
    return images.orbit.mask(images.orbit == 0, images.orbit.groupby(moments).transform("max"))


def _number_by_orbit(images: pd.DataFrame) -> npt.NDArray[np.intp]:
    order = np.argsort(images.time.to_numpy(), kind="stable")
    ordered = images.iloc[order]
    seconds = (ordered.time - ordered.time.min()).dt.total_seconds().to_numpy()
    first = np.arange(len(images))
    for orbit, rows in ordered.groupby("orbit").indices.items():
        is_new = np.diff(seconds[rows], prepend=-np.inf) > (SAME_PASS if orbit else SAME_MOMENT)
        first[rows] = np.maximum.accumulate(rows * is_new)
    return np.unique(first, return_inverse=True)[1][np.argsort(order)]


def order_tiles(tiles: pd.DataFrame, area: shapely.Geometry | None = None) -> pd.DataFrame:
    """Select one version of the tiles of a pass, and put the tile that lies on top first.

    Versions differ in their terrain model and offset, so one must not fill the gaps of another.
    The newest is used, unless an older one covers clearly more of the `area`. On top are tiles that
    need no resampling, then those that cover most, and then the latest processed.

    `tiles` has ``id``, ``baseline`` (NaN if unknown), ``offset``, ``is_native`` and, with an
    `area`, ``footprint``. Without an area, all tiles count as covering the same ground.
    """
    if area is None:
        area = shapely.box(0, 0, 1, 1)
        tiles = tiles.assign(footprint=area)
    tiles = tiles.assign(shown=shapely.intersection(tiles.footprint.to_numpy(), area))

    baselines = tiles.baseline.fillna(tiles.baseline.max()).fillna(0)
    versions = [own for _, own in tiles.groupby([baselines, tiles.offset != OFFSET])]
    shares = np.array([shapely.union_all(own.shown).area / area.area for own in versions])
    chosen = versions[np.flatnonzero(shares >= shares.max() - MAX_LOSS)[-1]]

    def rank(tile: Any) -> tuple[bool, float, list[str]]:
        share = round(tile.shown.area / area.area, 3)
        return tile.is_native, share, DATE_IN_NAME.findall(tile.id)[-1:]

    ordered = sorted(chosen.itertuples(), key=rank, reverse=True)
    return chosen.loc[[tile.Index for tile in ordered]]


def lay_over(images: Iterable[Any]) -> Any:
    """Fill the gaps of the first image from the following ones; lazy arrays stay lazy."""
    return reduce(lambda top, below: np.where(np.isnan(top), below, top), images)


def join_tiles(tiles: Variable, scenes: Iterable[Iterable[int]]) -> Variable:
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


def share_unknown_orbits(scenes: pd.DataFrame) -> float:
    """Compute the part of the scenes that may mix orbits without stating them.

    Scenes on one day of their repeat cycle count as one orbit, however few they are.
    """
    unknown = scenes[scenes.orbit == 0]
    if len(unknown) == len(scenes) and unknown.resolution.round().nunique() == 1:
        cycles = CYCLES.get(unknown.resolution.round().iloc[0], ())
        days = ((unknown.time - unknown.time.iloc[0]) / pd.Timedelta(1, "D")).round()
        is_ambiguous = cycles == (5,) and unknown.time.max() >= THREE_SATELLITES
        if cycles and not is_ambiguous and not (days % cycles[0]).any():
            return 0.0
    return len(unknown) / len(scenes)


def _find_tracks(times: pd.Series, cycles: tuple[int, ...]) -> pd.Series | None:
    """Number each scene by its day in the first cycle that fits."""
    # Rounded, since a track may be passed around midnight UTC.
    days = ((times - times.iloc[0]) / pd.Timedelta(1, "D")).round()
    # Composites bear the same dates in each year; only leap years would part their tracks.
    dates = times.dt.strftime("%m-%d").nunique()
    for cycle in cycles:
        tracks = days % cycle
        count = tracks.nunique()
        alternate = tracks.groupby(times.dt.year).nunique().max() >= min(count, 2)
        if alternate and math.comb(cycle, count) * (count / cycle) ** dates < CHANCE:
            return tracks
    return None


def number_terrains(cube: xr.Dataset) -> npt.NDArray[np.int64]:
    """Number the names in the coordinate ``terrain`` of a cube; -1 where they are unknown."""
    names = pd.Series(cube.terrain.values)
    if {COARSE_TERRAIN, FINE_TERRAIN} <= set(names) and not _ground_differs(cube, names):
        names = names.replace(COARSE_TERRAIN, FINE_TERRAIN)
    numbers = np.unique(names, return_inverse=True)[1]
    return np.where(names.isin(["", str(UNKNOWN_TERRAIN)]), UNKNOWN_TERRAIN, numbers)


def date_terrain_change(scenes: pd.DataFrame, longitude: float | None) -> pd.Timestamp | None:
    """Find the date from which the terrain model of some scenes differs, or may differ.

    The `scenes` have ``time``, ``terrain`` and ``resolution``, in order of time. Without a stated
    model, scenes with the pixels of Sentinel-2 may be the products as ESA first issued them.
    """
    if (is_other := scenes.terrain != scenes.terrain.iloc[0]).any():
        return scenes.time[is_other].iloc[0]
    is_sentinel = np.isclose(scenes.resolution.median(), (10, 20), rtol=0.2).any()
    if scenes.terrain.iloc[0] != UNKNOWN_TERRAIN or not is_sentinel:
        return None
    west, east = EUROPE_AND_AFRICA
    return NEW_TERRAIN[longitude is not None and not west < longitude < east]


def _ground_differs(cube: xr.Dataset, names: pd.Series) -> bool:
    """Check that the ground is seen, and distorted in every pair, as by another model."""
    if "stable" not in cube:
        return False
    ground = cube.stable.values & around_ice(cube.glacier.values, cube.stable.values)
    near = cube.isel(ice_window(ground, SIDE)).isel(band=0)
    spreads = []
    for pair in islice(_alike_pairs(cube, names), TRIALS):
        reference, secondary = load_in_task(near.reflectance.data[pair])
        spreads.append(measure_shift(reference, secondary, near.stable.values)["shift_spread"])
        seen = np.isfinite(reference + secondary)[near.stable.values].sum()
        if spreads[-1] <= SAME_GEOMETRY and seen >= SEEN * near.stable.values.sum():
            return False
    return bool(np.isfinite(spreads).any() and np.nanmedian(spreads) > SAME_GEOMETRY)


def _alike_pairs(cube: xr.Dataset, names: pd.Series) -> Iterator[Sequence[int]]:
    """Pair scenes of one orbit across the change, with the most similar sun first."""
    years = (cube.time.values - cube.time.values[0]) / np.timedelta64(1, "D") / DAYS_PER_YEAR
    pairs = [
        [int(first), int(second)]
        for first in np.flatnonzero(names == COARSE_TERRAIN)
        for second in np.flatnonzero(names == FINE_TERRAIN)
        if cube.orbit.values[first] == cube.orbit.values[second]
    ]
    used: set[int] = set()
    for pair in sorted(pairs, key=lambda each: abs((np.ptp(years[each]) + 0.5) % 1 - 0.5)):
        if used.isdisjoint(pair):
            used.update(pair)
            yield pair
