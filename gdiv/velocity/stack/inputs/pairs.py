"""Choose the pairs of a stack, with intervals from days to decades."""

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from gdiv.images.arrays import Series


class Rung(NamedTuple):
    """A range of intervals; the rungs form a ladder from fast ice to slow ice."""

    name: str
    longest: float  # years
    partners: int  # of each scene, before and after it; this keeps the cost linear


#: Scenes that are at most this many years apart count as one season.
SEASON = 0.5
#: Pairs of a year get the most partners: on most mountain ice, the texture lasts that long and
#: moves by several pixels.
LADDER = (
    Rung("days", 0.08, 2),
    Rung("weeks", SEASON, 2),
    Rung("one year", 1.5, 4),
    Rung("two years", 2.5, 2),
    Rung("three to five years", 5.5, 1),
    Rung("up to a decade", 11.5, 1),
    Rung("decades", np.inf, 1),
)
#: First rung whose pairs join different seasons.
ANNUAL = 2
#: Preferred interval within a season, years: long, but under a similar sun.
WEEKS = 0.2
#: Scenes of a season beyond which each gets fewer partners, so that each costs less.
#: Twice as many for pairs of days, which are all that fast ice has.
CROWDED = 9
#: Multiple of that from which a scene that has a partner takes no others, except later ones for
#: days and for one year. Pairs that share their scenes add little.
DENSE = 2
#: Difference from a year of half of the annual pairs in a crowd, years: most of a summer.
SKEW = 0.25
#: One of this many pairs of a rung is held out to check the solution.
HOLD_OUT = 4


class Pair(NamedTuple):
    """A scene and the one that predicts it."""

    first: int
    second: int
    interval: float  # years from the first to the second, with their sign
    rung: int  # position in `LADDER`
    held_out: bool


Pairs = Sequence[Pair]


def choose_pairs(years: Series) -> list[Pair]:
    """Pair each of some scenes, in order of time, with a few others on each rung."""
    pairs: list[Pair] = []
    for rung in range(len(LADDER)):
        chosen = _join(years, rung)
        # A fixed shuffle, since every fourth pair in order could share one scene.
        ranks = np.random.default_rng(rung).permutation(len(chosen))
        # Few pairs between seasons are counted together, so that some of them are held out.
        ranks += sum(pair.rung >= ANNUAL for pair in pairs)
        for rank, ends in zip(ranks.tolist(), sorted(chosen), strict=True):
            # Half of the pairs look back in time, so that no direction is preferred.
            i, j = ends if (rank + rank // HOLD_OUT) % 2 else ends[::-1]
            held_out = rank % HOLD_OUT == HOLD_OUT - 1
            pairs.append(Pair(i, j, float(years[j] - years[i]), rung, held_out))
    return pairs


def _join(years: Series, rung: int) -> set[tuple[int, int]]:
    """Find the earlier and the later scene of each pair of a rung."""
    shortest = LADDER[rung - 1].longest if rung else 0
    _, longest, partners = LADDER[rung]
    chosen: set[tuple[int, int]] = set()
    paired: set[int] = set()
    for scene, year in enumerate(years):
        crowd = np.sum(np.abs(years - year) < SEASON) / CROWDED
        count = max(round(partners / max(crowd / (1 + (rung == 0)), 1)), 1)
        sides = [years - year, year - years]
        if crowd >= DENSE and scene in paired:
            sides = sides[: rung in (0, ANNUAL)]
        for apart in sides:
            fitting = np.flatnonzero((apart > shortest) & (apart <= longest))
            # Pairs of whole years hide the seasons; few scenes give others by themselves.
            skewed = (count + scene % 2) // 2 * (rung == ANNUAL and len(fitting) >= CROWDED)
            best = fitting[_select(_misfit(apart[fitting], rung), count, skewed)].tolist()
            chosen |= {(min(scene, each), max(scene, each)) for each in best}
            paired.update(best)
    return chosen


def _select(misfit: Series, count: int, skewed: int) -> Any:
    """Select the partners with the least misfit, except for some with that of `SKEW`."""
    plain, others = np.split(np.argsort(misfit, kind="stable"), [count - skewed])
    others = others[np.argsort(np.abs(misfit[others] - SKEW), kind="stable")]
    return np.append(plain, others[:skewed])


def _misfit(intervals: Series, rung: int) -> Series:
    """Rank intervals; whole years have the same sun, and the shorter ones keep more texture."""
    if rung < ANNUAL:
        return np.abs(intervals - WEEKS) if rung else intervals
    return np.abs(intervals - intervals.round()) + 0.01 * intervals


def at_most(pairs: Pairs, count: int) -> list[Pair]:
    """Thin some pairs evenly."""
    return [pairs[n] for n in np.linspace(0, len(pairs) - 1, min(count, len(pairs)), dtype=int)]


def typical_interval(pairs: Pairs) -> float:
    """Return the median interval, years."""
    return float(np.median([abs(pair.interval) for pair in pairs]))


def main_pairs(pairs: Pairs) -> list[Pair]:
    """Select the shortest pairs between seasons; the longest pairs if there is only one season."""
    between = [abs(pair.interval) for pair in pairs if pair.rung >= ANNUAL]
    if not between:
        return [pair for pair in pairs if pair.rung == max(each.rung for each in pairs)]
    longest = max(LADDER[ANNUAL].longest, 1.8 * min(between))
    return [pair for pair in pairs if pair.rung >= ANNUAL and abs(pair.interval) <= longest]
