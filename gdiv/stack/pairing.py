"""Choose the pairs of a stack, with intervals from days to decades."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gdiv.pixels.arrays import Integers, Mask, Series


class LagClass(NamedTuple):
    """A range of intervals; the classes lead from fast ice to slow ice."""

    name: str
    longest: float  # years
    partners: int  # of each scene, before and after it; this keeps the cost linear


#: Scenes that are at most this many years apart count as one season.
SEASON = 0.5
#: Pairs of a year get the most partners: on most mountain ice, the texture lasts that long and
#: moves by several pixels.
LAG_CLASSES = (
    LagClass("days", 0.08, 2),
    LagClass("weeks", SEASON, 2),
    LagClass("one year", 1.5, 4),
    LagClass("two years", 2.5, 2),
    LagClass("three to five years", 5.5, 1),
    LagClass("up to a decade", 11.5, 1),
    LagClass("decades", np.inf, 1),
)
#: First lag class whose pairs join different seasons.
ANNUAL = 2


@dataclass(frozen=True)
class Pairing:
    """Rules by which scenes get their partners.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    weeks: float = 0.2  # preferred interval within a season, years: long, but under a similar sun
    skew: float = 0.25  # years beside a whole one, of half of the annual pairs in a crowd
    # Scenes of a season beyond which there is a choice: each gets fewer partners. Twice as many
    # for the partners of days, which are all that fast ice has.
    crowded: int = 9
    # Multiple of that from which a scene with a partner takes only later ones, for days and for
    # one year. Pairs that share their scenes add little.
    dense: int = 2


PAIRING = Pairing()


class Pair(NamedTuple):
    """A scene and the one that predicts it."""

    first: int
    second: int
    interval: float  # years from the first to the second, with their sign
    lag: int  # position in `LAG_CLASSES`


Pairs = Sequence[Pair]


def choose_pairs(years: Series, clear: Mask | None = None) -> list[Pair]:
    """Pair each of some scenes, in order of time, with a few others on each lag class.

    Only the `clear` scenes join different seasons.
    """
    limits = [0.0, *(each.longest for each in LAG_CLASSES)]
    # A stack of a few weeks must use its longest intervals too.
    limits[1] = min(limits[1], float(np.ptp(years)) / 2 if len(years) else 0)
    pairs = []
    for lag in range(len(LAG_CLASSES)):
        scenes = np.arange(len(years)) if lag < ANNUAL or clear is None else np.flatnonzero(clear)
        chosen = sorted(_join(years[scenes], lag, limits[lag], limits[lag + 1]))
        ranks = np.random.default_rng([0, lag]).permutation(len(chosen))
        for rank, ends in zip(ranks, chosen, strict=True):
            # Half of the pairs look back in time, so that no direction is preferred.
            i, j = scenes[list(ends if rank % 2 else ends[::-1])].tolist()
            pairs.append(Pair(i, j, float(years[j] - years[i]), lag))
    return pairs


def is_crowded(seasons: Integers) -> bool:
    """Check that the usual season has more scenes than the pairs need."""
    return bool(np.median(np.unique(seasons, return_counts=True)[1]) > PAIRING.crowded)


def split_by_terrain(pairs: Pairs, terrains: Integers) -> tuple[Pairs, Pairs]:
    """Separate the pairs that measure motion from those that only tie two terrain models.

    A new terrain model displaces thinned ice across the track, which looks like motion. If all
    main pairs span such a change, they have to measure all the same.
    """
    ties = {pair for pair in pairs if terrains[pair.first] != terrains[pair.second]}
    if ties.issuperset(main_pairs(pairs)):
        return pairs, []
    return [pair for pair in pairs if pair not in ties], sorted(ties)


def _join(years: Series, lag: int, shortest: float, longest: float) -> set[tuple[int, int]]:
    """Find the earlier and the later scene of each pair of a lag class."""
    partners = LAG_CLASSES[lag].partners
    chosen: set[tuple[int, int]] = set()
    paired: set[int] = set()
    for scene, year in enumerate(years):
        crowd = np.sum(np.abs(years - year) < SEASON) / PAIRING.crowded
        # In a crowded season, each scene gets fewer partners. Days need twice the crowd.
        dilution = crowd / 2 if lag == 0 else crowd
        count = max(round(partners / max(dilution, 1)), 1)
        sides = [years - year, year - years]  # the intervals to later and to earlier scenes
        if crowd >= PAIRING.dense and scene in paired:
            sides = sides[:1] if lag in (0, ANNUAL) else []
        for apart in sides:
            fitting = np.flatnonzero((apart > shortest) & (apart <= longest))
            # Pairs of whole years hide the seasons; few scenes give others by themselves.
            skewed = 0
            if lag == ANNUAL and len(fitting) >= PAIRING.crowded:
                skewed = (count + scene % 2) // 2  # half, rounded up for every second scene
            best = fitting[_select(_misfit(apart[fitting], lag), count, skewed)].tolist()
            chosen |= {(min(scene, each), max(scene, each)) for each in best}
            paired.update(best)
    return chosen


def _select(misfit: Series, count: int, skewed: int) -> Any:
    """Select the partners with the least misfit, and some that are nearest to the skew."""
    plain, rest = np.split(np.argsort(misfit, stable=True), [count - skewed])
    rest = rest[np.argsort(np.abs(misfit[rest] - PAIRING.skew), stable=True)]
    return np.append(plain, rest[:skewed])


def _misfit(intervals: Series, lag: int) -> Series:
    """Rank intervals; whole years have the same sun, and the shorter ones keep more texture."""
    if lag < ANNUAL:
        return np.abs(intervals - PAIRING.weeks) if lag else intervals
    return np.abs(intervals - intervals.round()) + 0.01 * intervals


def at_most(pairs: Pairs, count: int) -> list[Pair]:
    """Thin some pairs evenly."""
    return [pairs[n] for n in np.linspace(0, len(pairs) - 1, min(count, len(pairs)), dtype=int)]


def typical_interval(pairs: Pairs) -> float:
    """Return the median interval, years."""
    return float(np.median([abs(pair.interval) for pair in pairs]))


def main_pairs(pairs: Pairs) -> list[Pair]:
    """Select the shortest pairs between seasons; the longest pairs if there is only one season."""
    between = [abs(pair.interval) for pair in pairs if pair.lag >= ANNUAL]
    if not between:
        return [pair for pair in pairs if pair.lag == max(each.lag for each in pairs)]
    longest = max(LAG_CLASSES[ANNUAL].longest, 1.8 * min(between))
    return [pair for pair in pairs if pair.lag >= ANNUAL and abs(pair.interval) <= longest]
