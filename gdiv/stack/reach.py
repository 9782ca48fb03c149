"""Let the ice choose how far each lag class is searched, and join the searches.

Icefalls and outlets need pairs of days or weeks. But in such pairs, the edge of a shadow or one
pixel of parallax looks like very fast ice, so their motion must pass three tests: it is distinct,
it is clearer than that of the longer pairs, and it does not recur between different years. Where
the longer pairs show nothing, a motion that is certain need not be distinct.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, PATCH, Cells, spread
from gdiv.stack.fitting import SUPPORT, WINDOW_AREA, Settings, Stack, Support
from gdiv.stack.pairing import ANNUAL, Pair, Pairs, at_most, main_pairs, typical_interval
from gdiv.stack.scene_contrast import Brightness, Scenes, prepare_scenes
from gdiv.stack.search import SEARCH, Searcher

#: Largest speed of each search, pixels per year, by its lag class; `ANNUAL` stands for the main
#: pairs.
type Reach = dict[int, float]


@dataclass(frozen=True)
class Limits:
    """Motion that is searched, pixels; two values are within a season and between seasons."""

    usual: tuple[float, float] = (12.0, 18.0)  # always searched; it holds most mountain ice
    narrowest: tuple[float, float] = (5.0, 2.0)  # added to the motion that was found
    widest: float = 36.0  # the cost grows with its square
    margin: float = 1.25  # factor over the speed that was found
    joining: float = 24.0  # up to which longer pairs join the second search
    pairs: tuple[int, int] = (32, 96)  # most of a lag class, in the first and the second search


@dataclass(frozen=True)
class Probes:
    """Quick searches of coarse images for fast ice."""

    factor: int = 3  # between the pixels of successive probes
    side: int = 30  # of the smallest image, pixels
    pairs: int = 32  # most of a lag class; a start needs no more
    full: int = 4  # pairs whose cost at the usual reach any probe may have
    area: float = 0.03  # part of the ice that must show a speed
    cells: int = 12  # and its fewest cells
    enough: int = 3  # pairs with which a lag class will show what a longer one has seen


REACH = Limits()
PROBES = Probes()


class Plan(NamedTuple):
    """Pixels of a solution, and the speeds that are searched on them."""

    factor: int  # by which the pixels are enlarged
    reach: Reach
    lag: int  # the longest whose search reaches the fastest ice


def searched_pairs(pairs: Pairs) -> dict[int, list[Pair]]:
    """Group the pairs for the first searches, from long to short intervals."""
    groups = {ANNUAL: [pair for pair in main_pairs(pairs) if pair.lag >= ANNUAL]}
    for lag in reversed(range(ANNUAL)):
        own = [pair for pair in pairs if pair.lag == lag]
        # The cost of a pair grows with the square of its interval.
        longest = 1.7 * typical_interval(own) if own else 0
        groups[lag] = [pair for pair in own if abs(pair.interval) <= longest]
    return {lag: group for lag, group in groups.items() if group}


def plan_searches(given: Brightness, pairs: Pairs, limit: float, settings: Settings) -> list[Plan]:
    """List the pixels and speeds to try; the last plan has the given pixels.

    Quick searches of coarse images show whether the ice moves beyond the usual reach. The pixels
    stay as they are if any pairs are short enough for that speed.
    """
    groups = searched_pairs(pairs)
    intervals = {lag: typical_interval(group) for lag, group in groups.items()}
    usual = {lag: REACH.usual[lag == ANNUAL] / interval for lag, interval in intervals.items()}
    probed = _probe(given, groups, usual, limit, settings)
    fastest = min(REACH.margin * max(probed.values(), default=0), limit)
    able = [lag for lag, group in groups.items() if lag in probed or len(group) >= PROBES.enough]
    motion = fastest * min((intervals[lag] for lag in able), default=0)
    factor = max(int(np.ceil(motion / REACH.widest)), 1)
    if ANNUAL in usual and np.isfinite(limit):  # the user expects ice that is nearly as fast
        usual[ANNUAL] = limit
    plans = []
    for each in sorted({factor, 1}, reverse=True):
        wanted = {lag: max(usual[lag], fastest / each) for lag in groups}
        reach = {n: min(wanted[n], REACH.widest / intervals[n], limit / each) for n in groups}
        reaching = [lag for lag in groups if reach[lag] >= fastest / each]
        plans.append(Plan(each, reach, max(reaching, default=min(groups))))
    return plans


def _probe(
    given: Brightness, groups: dict[int, list[Pair]], usual: Reach, limit: float, settings: Settings
) -> Reach:
    """Speeds beyond the usual reach that each lag class shows on coarse images, pixels per year."""
    found: Reach = {}
    factor = PROBES.factor
    while (
        min(given.ice.shape) >= PROBES.side * factor
        and min(usual.values()) * factor / PROBES.factor < limit
    ):
        scenes = prepare_scenes(given.coarsened(factor))
        searcher = Searcher(scenes, scenes.ice, settings.stationary)
        for lag, own in groups.items():
            group = at_most(own, PROBES.pairs)
            stack = Stack(scenes, group, settings)
            result = searcher.search(group, min(_widened(usual[lag], group), limit / factor))
            velocity, score = (to_cells(each, searcher.patches, stack.cells) for each in result)
            speed = factor * np.abs(velocity).max(-1)
            beyond = stack.cells.ice & (speed > 0.8 * usual[lag]) & (score > SUPPORT.certain)
            needed = max(PROBES.area * stack.cells.ice.sum(), PROBES.cells)
            if beyond.sum() >= needed:  # streaks and shadows match by chance, but in single pairs
                support = Support(stack, scenes, group, velocity, stack.cells.ice).fitted
                beyond &= support > min(SUPPORT.certain, 3 * len(group) ** 0.5)
            if beyond.sum() >= needed:
                found[lag] = max(found.get(lag, 0), float(np.percentile(speed[beyond], 90)))
        factor *= PROBES.factor
    return found


def _widened(reach: float, pairs: Pairs) -> float:
    """Widen a probe of few pairs, so that it costs no more than one of `PROBES.full` pairs."""
    affordable = reach * max(PROBES.full / len(pairs), 1) ** 0.5
    return min(affordable, REACH.widest / typical_interval(pairs))


def adapted(reach: Reach, stack: Stack, velocity: Image, limit: float) -> Reach:
    """Fit each search to the speeds that were found, with a margin."""
    found = REACH.margin * float(np.percentile(np.abs(velocity[stack.cells.ice]).max(1), 99.5))
    result: Reach = {}
    for lag, group in searched_pairs(stack.pairs).items():
        interval = typical_interval(group)
        if result and found * interval < SEARCH.clear / 2:  # too short for even the fastest ice
            continue
        wanted = found + REACH.narrowest[lag == ANNUAL] / interval
        # Ice far beyond the reach of a lag class was found by shorter pairs, and stays theirs.
        result[lag] = min(wanted if wanted * interval <= REACH.widest else reach[lag], limit)
    return result


def find_start(
    stack: Stack,
    registered: Scenes,
    pairs: Pairs,
    reach: Reach,
    most: int,
    step: float = SEARCH.step,
) -> Image:
    """Search at `most` so many pairs per lag class in `reach`, from the longest to the shortest."""
    searcher = Searcher(registered, registered.ice, stack.settings.stationary, step)
    best = np.zeros((stack.cells.count, 2), np.float32)
    longer: list[Pair] = []
    for lag, group in searched_pairs(pairs).items():
        if lag not in reach:
            continue
        short: list[Pair] = []
        if lag == ANNUAL:
            longest = max(REACH.joining / reach[lag], *(abs(pair.interval) for pair in group))
            between = [pair for pair in pairs if pair.lag >= ANNUAL]
            group = [pair for pair in between if abs(pair.interval) <= longest]
            short = [pair for pair in pairs if pair.lag < ANNUAL]
        group = at_most(group, most)
        found = searcher.search(group, reach[lag], at_most(short, most // 2))
        velocity = to_cells(found.velocity, searcher.patches, stack.cells)
        if longer:
            rivals = Proposal(longer, best), Proposal(group, velocity)
            is_taken = compare_lags(stack, registered, *rivals)
            velocity = np.where(is_taken[:, None], velocity, best)
        best = velocity
        longer += group
    return best


def to_cells(velocity: Image, known: Mask, cells: Cells) -> Image:
    """Interpolate the known patches of a search to the cells."""
    return np.nan_to_num(cells.pick(spread(velocity, known, PATCH // CELL, cells.zones.shape)))


@dataclass(frozen=True)
class Contest:
    """Limits of the contest between two lag classes."""

    # Weight of the support between years. It is above one, since other days and weather weaken a
    # shadow there; the value is a guess.
    recurring: float = 2.0
    hole: float = 24.0  # sigma of the majority that decides where no pairs do, pixels
    speck: float = 0.4  # part of a patch's surroundings below which a region is a speck


CONTEST = Contest()


class Proposal(NamedTuple):
    """A velocity (cells, 2), and the pairs in which a search has found it."""

    pairs: Pairs
    velocity: Image


def compare_lags(stack: Stack, registered: Scenes, longer: Proposal, shorter: Proposal) -> Mask:
    """Find where shorter pairs show another motion more clearly than the longer show theirs."""
    cells = stack.cells
    interval = typical_interval(shorter.pairs)
    motion = np.hypot(*shorter.velocity.T) * interval
    apart = np.hypot(*(shorter.velocity - longer.velocity).T) * interval
    proposed = cells.ice & (np.minimum(motion, apart) > SEARCH.step)
    if not proposed.any():
        return proposed

    own = Support(stack, registered, *shorter, proposed).fitted
    other = Support(stack, registered, *longer, proposed).fitted
    controls = across_years(registered, shorter.pairs)
    recurring = Support(stack, registered, controls, shorter.velocity, proposed).fitted
    own -= CONTEST.recurring * recurring.clip(0)

    better = proposed & (np.minimum(motion, apart) > SEARCH.clear) & (own > other)
    regions = cells.label_regions(better)
    # A region must exceed chance by one sigma over a whole window, or by more over less.
    excess = np.bincount(regions, (own - SUPPORT.likely).clip(0)) * CELL**2 / WINDOW_AREA
    is_distinct = np.bincount(regions, motion - SEARCH.distinct) > 0
    won = better & (is_distinct & (excess > 1))[regions]

    # Slower ice would imitate an indistinct motion, but the longer pairs would show that ice.
    is_lost = other < SUPPORT.likely
    won |= proposed & is_lost & (own > SUPPORT.certain + other.clip(0))
    return join_region(cells, won, (apart > SEARCH.clear) & is_lost)


def across_years(scenes: Scenes, pairs: Pairs) -> list[Pair]:
    """Replace the second scene of each short pair by one of the same view and day in another year.

    The ice has moved on since then. Shadows, snow lines and parallax are back in their places.
    """
    controls = set()
    for first, second, interval, lag in pairs:
        later = (scenes.years - scenes.years[second] + 0.5) % 1 - 0.5
        is_alike = scenes.orbits == scenes.orbits[second]
        is_alike &= np.abs(scenes.years - scenes.years[second]) > 0.5
        other = int(np.where(is_alike, np.abs(later), np.inf).argmin())
        if is_alike[other] and abs(later[other]) < abs(interval) / 2:
            controls.add(Pair(first, other, interval + float(later[other]), lag))
    return sorted(controls)


def join_region(cells: Cells, confirmed: Mask, undecided: Mask) -> Mask:
    """Remove specks from a region of fast ice, and close its holes; no flux would allow them."""
    enclosed = undecided & (cells.smooth(confirmed, CONTEST.hole) > 0.5)
    return cells.smooth(confirmed | enclosed, PATCH) > CONTEST.speck
