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


class ByLag(NamedTuple):
    """A motion in the pairs within a season, and in those between seasons, pixels."""

    short: float
    annual: float

    def of(self, lag: int) -> float:
        """Select the value of a lag class."""
        return self.annual if lag == ANNUAL else self.short


#: Motion that is always searched. With Sentinel-2, it holds 180 m/yr, and so most mountain ice.
USUAL_MOTION = ByLag(short=12.0, annual=18.0)
#: Motion that the second search adds to the fastest one of the first.
ADDED_MOTION = ByLag(short=5.0, annual=2.0)
#: Largest motion of any search, pixels; the cost grows with its square.
MAX_MOTION = 36.0
#: Factor by which a search exceeds the speed that was found before.
SPEED_MARGIN = 1.25
#: Motion up to which pairs of several years join the search of the annual ones, pixels.
MAX_JOINED_MOTION = 24.0
#: Longest interval of a searched pair over the median of its lag class; this triples the cost.
MAX_INTERVAL_RATIO = 1.7
#: Most pairs of a lag class in the first search and its probes, and in the second search.
FIRST_PAIRS, SECOND_PAIRS = 32, 96


@dataclass(frozen=True)
class Probes:
    """Quick searches of coarse images for fast ice.

    Values without another origin were set by hand on the development stacks and on synthetic
    glaciers.
    """

    factor: int = 3  # between the pixels of successive probes
    min_side: int = 30  # of the coarsest image, pixels
    budget: int = 4  # pairs whose cost at the usual reach any probe may have
    near_limit: float = 0.8  # part of the usual reach from which a speed counts as beyond it
    min_area: float = 0.03  # part of the ice that must show such a speed
    min_cells: int = 12  # and its fewest cells
    min_pairs: int = 3  # with which a lag class will show what a longer one has seen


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
        longest = MAX_INTERVAL_RATIO * typical_interval(own) if own else 0
        groups[lag] = [pair for pair in own if abs(pair.interval) <= longest]
    return {lag: group for lag, group in groups.items() if group}


def plan_searches(given: Brightness, pairs: Pairs, limit: float, settings: Settings) -> list[Plan]:
    """List the pixels and speeds to try; the last plan has the given pixels.

    Quick searches of coarse images show whether the ice moves beyond the usual reach. The pixels
    stay as they are if any pairs are short enough for that speed.
    """
    groups = searched_pairs(pairs)
    intervals = {lag: typical_interval(group) for lag, group in groups.items()}
    usual = {lag: USUAL_MOTION.of(lag) / interval for lag, interval in intervals.items()}

    # 1. Find the fastest ice, and the pixels in which the shortest useful pairs can reach it.
    probed = _probe(given, groups, usual, limit, settings)
    fastest = min(SPEED_MARGIN * max(probed.values(), default=0), limit)
    useful = [lag for lag in groups if lag in probed or len(groups[lag]) >= PROBES.min_pairs]
    motion = fastest * min((intervals[lag] for lag in useful), default=0)
    enlargement = max(int(np.ceil(motion / MAX_MOTION)), 1)

    # 2. Plan a search on those pixels, and one on the given pixels.
    if ANNUAL in usual and np.isfinite(limit):  # the user expects ice that is nearly as fast
        usual[ANNUAL] = limit
    plans = []
    for factor in sorted({enlargement, 1}, reverse=True):
        needed = fastest / factor
        reach = {
            lag: min(max(usual[lag], needed), MAX_MOTION / intervals[lag], limit / factor)
            for lag in groups
        }
        reaching = [lag for lag in groups if reach[lag] >= needed]
        plans.append(Plan(factor, reach, max(reaching, default=min(groups))))
    return plans


def _probe(
    given: Brightness, groups: dict[int, list[Pair]], usual: Reach, limit: float, settings: Settings
) -> Reach:
    """Speeds beyond the usual reach that each lag class shows on coarse images, pixels per year."""
    found: Reach = {}
    factor, searched = PROBES.factor, min(usual.values())
    while min(given.ice.shape) >= PROBES.min_side * factor and searched < limit:
        scenes = prepare_scenes(given.coarsened(factor))
        searcher = Searcher(scenes, scenes.ice, settings.stationary)
        for lag, group in groups.items():
            stack = Stack(scenes, at_most(group, FIRST_PAIRS), settings)
            reach = min(_widened(usual[lag], stack.pairs), limit / factor)
            if speed := _probe_once(stack, searcher, reach, usual[lag], factor):
                found[lag] = max(found.get(lag, 0), speed)
        factor, searched = factor * PROBES.factor, searched * PROBES.factor
    return found


def _probe_once(stack: Stack, searcher: Searcher, reach: float, usual: float, factor: int) -> float:
    """Find the speed of the ice beyond the `usual` reach; zero if too little ice shows one.

    The `reach` is in the coarse pixels, which are `factor` times as large as those of the speeds.
    """
    cells, pairs = stack.cells, stack.pairs
    found = searcher.search(pairs, reach)
    velocity, score = (to_cells(each, searcher.patches, cells) for each in found)
    speed = factor * np.abs(velocity).max(-1)
    is_fast = cells.ice & (speed > PROBES.near_limit * usual) & (score > SUPPORT.certain)
    needed = max(PROBES.min_area * cells.ice.sum(), PROBES.min_cells)
    if is_fast.sum() < needed:
        return 0.0
    # Streaks and shadows match by chance, but only in single pairs. A pair gives up to three sigma.
    support = Support(stack, stack.scenes, pairs, velocity, cells.ice).fitted
    is_fast &= support > min(SUPPORT.certain, 3 * len(pairs) ** 0.5)
    return float(np.percentile(speed[is_fast], 90)) if is_fast.sum() >= needed else 0.0


def _widened(reach: float, pairs: Pairs) -> float:
    """Widen a probe of few pairs, so that it costs no more than one of `PROBES.budget` pairs."""
    affordable = reach * max(PROBES.budget / len(pairs), 1) ** 0.5
    return min(affordable, MAX_MOTION / typical_interval(pairs))


def adapt_reach(reach: Reach, stack: Stack, velocity: Image, limit: float) -> Reach:
    """Fit each search to the speeds that were found, with a margin."""
    found = SPEED_MARGIN * float(np.percentile(np.abs(velocity[stack.cells.ice]).max(1), 99.5))
    result: Reach = {}
    for lag, group in searched_pairs(stack.pairs).items():
        interval = typical_interval(group)
        if result and found * interval < SEARCH.clear / 2:  # too short for even the fastest ice
            continue
        wanted = found + ADDED_MOTION.of(lag) / interval
        # Ice far beyond the reach of a lag class was found by shorter pairs, and stays theirs.
        result[lag] = min(wanted if wanted * interval <= MAX_MOTION else reach[lag], limit)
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
            longest = max(MAX_JOINED_MOTION / reach[lag], *(abs(pair.interval) for pair in group))
            between = [pair for pair in pairs if pair.lag >= ANNUAL]
            group = [pair for pair in between if abs(pair.interval) <= longest]
            short = [pair for pair in pairs if pair.lag < ANNUAL]
        group = at_most(group, most)
        found = searcher.search(group, reach[lag], at_most(short, most // 2))
        velocity = to_cells(found.velocity, searcher.patches, stack.cells)
        if longer:
            proposals = Proposal(longer, best), Proposal(group, velocity)
            is_taken = compare_lags(stack, registered, *proposals)
            velocity = np.where(is_taken[:, None], velocity, best)
        best = velocity
        longer += group
    return best


def to_cells(velocity: Image, known: Mask, cells: Cells) -> Image:
    """Interpolate the known patches of a search to the cells."""
    return np.nan_to_num(cells.pick(spread(velocity, known, PATCH // CELL, cells.zones.shape)))


#: Weight of the support that a motion has between different years, which counts against it. It is
#: above one, since other days and weather weaken a shadow there; the value is a guess.
RECURRING_WEIGHT = 2.0
#: Sigma of the window whose majority closes a hole in fast ice, pixels.
HOLE_WINDOW = 24.0
#: Part of the surroundings of a patch that must be fast too; less is a speck of noise.
MIN_SURROUNDED = 0.4


class Proposal(NamedTuple):
    """A velocity (cells, 2), and the pairs in which a search has found it."""

    pairs: Pairs
    velocity: Image


def compare_lags(stack: Stack, registered: Scenes, longer: Proposal, shorter: Proposal) -> Mask:
    """Find where shorter pairs show another motion more clearly than the longer show theirs."""
    cells = stack.cells
    interval = typical_interval(shorter.pairs)
    motion = np.hypot(*shorter.velocity.T) * interval
    difference = np.hypot(*(shorter.velocity - longer.velocity).T) * interval
    proposed = cells.ice & (np.minimum(motion, difference) > SEARCH.step)
    if not proposed.any():
        return proposed

    # 1. Score both proposals. A motion that recurs between different years is no ice.
    of_shorter = Support(stack, registered, *shorter, proposed).fitted
    of_longer = Support(stack, registered, *longer, proposed).fitted
    controls = across_years(registered, shorter.pairs)
    recurring = Support(stack, registered, controls, shorter.velocity, proposed).fitted
    of_shorter -= RECURRING_WEIGHT * recurring.clip(0)

    # 2. Accept the regions whose motion is distinct on average. A region must exceed chance by one
    # sigma over a whole window, or by more over less.
    is_better = proposed & (np.minimum(motion, difference) > SEARCH.clear)
    is_better &= of_shorter > of_longer
    regions = cells.label_regions(is_better)
    excess = np.bincount(regions, (of_shorter - SUPPORT.likely).clip(0)) * CELL**2 / WINDOW_AREA
    is_distinct = np.bincount(regions, motion - SEARCH.distinct) > 0
    accepted = is_better & (is_distinct & (excess > 1))[regions]

    # 3. Slower ice would imitate an indistinct motion, but the longer pairs would show that ice.
    longer_fails = of_longer < SUPPORT.likely
    accepted |= proposed & longer_fails & (of_shorter > SUPPORT.certain + of_longer.clip(0))
    return join_region(cells, accepted, (difference > SEARCH.clear) & longer_fails)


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
    enclosed = undecided & (cells.smooth(confirmed, HOLE_WINDOW) > 0.5)
    return cells.smooth(confirmed | enclosed, PATCH) > MIN_SURROUNDED
