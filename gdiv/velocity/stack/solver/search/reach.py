"""Let the ice choose how far each lag class is searched, and join the searches."""

from typing import NamedTuple, TypeAlias

import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.inputs.cells import CELL, PATCH, Cells, spread
from gdiv.velocity.stack.inputs.pairs import (
    ANNUAL,
    Pair,
    Pairs,
    at_most,
    main_pairs,
    typical_interval,
)
from gdiv.velocity.stack.inputs.scenes import Brightness, Scenes, prepare_scenes
from gdiv.velocity.stack.settings import Settings
from gdiv.velocity.stack.solver.fitting import Stack
from gdiv.velocity.stack.solver.search.start import Searcher
from gdiv.velocity.stack.solver.support import WINDOW_AREA, Support

#: Largest speed of each search, pixels per year, by its lag class; `ANNUAL` stands for the main
#: pairs.
Reach: TypeAlias = dict[int, float]
#: Motion that is always searched, within a season and between seasons, pixels.
USUAL = (12.0, 18.0)
#: Largest and smallest motion of a search, pixels, and its factor over the speed that was found.
WIDEST = 36.0
NARROWEST = (5.0, 2.0)
MARGIN = 1.25
#: Motion up to which longer pairs join the second search, pixels.
LONGEST = 24.0
#: Most pairs of a lag class in a probe, and in the first and the second search. A start needs no
#: more.
PROBE_PAIRS = 32
SEARCHED_PAIRS = (48, 96)
#: Factor between the pixels of successive probes, and the smallest side of their images.
PROBE, PROBE_SIDE = 3, 30
#: Score of a patch of a probe that counts, and the part of the ice that must have it.
SEEN, PROBE_AREA = 5.0, 0.03
#: Pairs with which a lag class is expected to show what a probe of longer pairs has seen.
ENOUGH_PAIRS = 3
#: Motion from which a search can tell it from a small error of the registration, pixels.
CLEAR = 1.2
#: Motion that a region must reach in short pairs, pixels. Their search also answers `CLEAR` for
#: much slower ice, since it compares a velocity with its reverse.
DISTINCT = 1.7
#: Support that a search reaches by chance.
LIKELY = 2.5
#: Sigma of the window whose majority decides where no pairs do, pixels; wider than chance gaps.
HOLE_WINDOW = 24.0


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
    usual = {lag: USUAL[lag == ANNUAL] / interval for lag, interval in intervals.items()}
    probed = _probe(given, groups, usual, limit, settings)
    fastest = min(MARGIN * max(probed.values(), default=0), limit)
    able = [lag for lag, group in groups.items() if lag in probed or len(group) >= ENOUGH_PAIRS]
    motion = fastest * min((intervals[lag] for lag in able), default=0)
    factor = max(int(np.ceil(motion / WIDEST)), 1) if settings.enlarged_pixels else 1
    if ANNUAL in usual and np.isfinite(limit):  # the user expects ice that is nearly as fast
        usual[ANNUAL] = limit
    plans = []
    for each in sorted({factor, 1}, reverse=True):
        wanted = {lag: max(usual[lag], fastest / each) for lag in groups}
        reach = {n: min(wanted[n], WIDEST / intervals[n], limit / each) for n in groups}
        reaching = [lag for lag in groups if reach[lag] >= fastest / each]
        plans.append(Plan(each, reach, max(reaching, default=min(groups))))
    return plans


def _probe(
    given: Brightness, groups: dict[int, list[Pair]], usual: Reach, limit: float, settings: Settings
) -> Reach:
    """Speeds beyond the usual reach that each lag class shows on coarse images, pixels per year."""
    found: Reach = {}
    factor = PROBE
    while (
        min(given.ice.shape) >= PROBE_SIDE * factor and min(usual.values()) * factor / PROBE < limit
    ):
        scenes = prepare_scenes(given.coarsened(factor))
        searcher = Searcher(scenes, scenes.ice, settings.stationary)
        for lag, own in groups.items():
            group = at_most(own, PROBE_PAIRS)
            stack = Stack(scenes, group, settings)
            result = searcher.search(group, min(usual[lag], limit / factor))
            velocity, score = (to_cells(each, searcher.patches, stack.cells) for each in result)
            speed = factor * np.abs(velocity).max(-1)
            beyond = stack.cells.ice & (speed > 0.8 * usual[lag]) & (score > SEEN)
            # Streaks and shadows match by chance, but in single pairs.
            support = Support(stack, scenes, group, velocity, stack.cells.ice).fitted
            beyond &= support > min(SEEN, 3 * len(group) ** 0.5)
            if beyond.sum() >= max(PROBE_AREA * stack.cells.ice.sum(), 12):
                found[lag] = max(found.get(lag, 0), float(np.percentile(speed[beyond], 90)))
        factor *= PROBE
    return found


def adapted(reach: Reach, stack: Stack, velocity: Image, limit: float) -> Reach:
    """Fit each search to the speeds that were found, with a margin."""
    found = MARGIN * float(np.percentile(np.abs(velocity[stack.cells.ice]).max(1), 99.5))
    result: Reach = {}
    for lag, group in searched_pairs(stack.pairs).items():
        interval = typical_interval(group)
        if result and found * interval < CLEAR / 2:  # too short for even the fastest ice
            continue
        wanted = found + NARROWEST[lag == ANNUAL] / interval
        # Ice far beyond the reach of a lag class was found by shorter pairs, and stays theirs.
        result[lag] = min(wanted if wanted * interval <= WIDEST else reach[lag], limit)
    return result


def find_start(stack: Stack, registered: Scenes, pairs: Pairs, reach: Reach, most: int) -> Image:
    """Search at `most` so many pairs per lag class in `reach`; return the velocity (cells, 2)."""
    searcher = Searcher(registered, registered.ice, stack.settings.stationary)
    best = np.zeros((stack.cells.count, 2), np.float32)
    longer: list[Pair] = []
    for lag, group in searched_pairs(pairs).items():
        if lag not in reach or (longer and not stack.settings.short_pairs):
            continue
        if lag == ANNUAL:
            longest = max(LONGEST / reach[lag], *(abs(pair.interval) for pair in group))
            between = [pair for pair in pairs if pair.lag >= ANNUAL]
            group = [pair for pair in between if abs(pair.interval) <= longest]
        group = at_most(group, most)
        found = searcher.search(group, reach[lag])
        velocity = to_cells(found.velocity, searcher.patches, stack.cells)
        if longer:
            taken = _is_better(stack, registered, (longer, best), (group, velocity))
            velocity = np.where(taken[:, None], velocity, best)
        best = velocity
        longer += group
    return best


def _is_better(
    stack: Stack, registered: Scenes, longer: tuple[Pairs, Image], shorter: tuple[Pairs, Image]
) -> Mask:
    """Find where shorter pairs show another motion more clearly than the longer show theirs."""
    cells = stack.cells
    pairs, velocity = shorter
    interval = typical_interval(pairs)
    motion = np.hypot(*velocity.T) * interval
    differs = np.hypot(*(velocity - longer[1]).T) * interval > CLEAR
    proposed = cells.ice & differs & (motion > CLEAR)
    if not proposed.any():
        return proposed
    own = Support(stack, registered, *shorter, proposed).fitted
    other = Support(stack, registered, *longer, proposed).fitted
    proposed &= own > other
    regions = cells.pick(ndimage.label(cells.to_grid(proposed))[0])
    # A region must exceed chance by one sigma over a whole window, or by more over less.
    excess = np.bincount(regions, (own - LIKELY).clip(0)) * CELL**2 / WINDOW_AREA
    is_distinct = np.bincount(regions, motion - DISTINCT) > 0
    confirmed = is_distinct & (excess > 1)
    return join_region(cells, proposed & confirmed[regions], differs & (other < LIKELY))


def join_region(cells: Cells, confirmed: Mask, undecided: Mask) -> Mask:
    """Remove specks from a region of fast ice, and close its holes; no flux would allow them."""
    enclosed = undecided & (cells.smooth(confirmed, HOLE_WINDOW) > 0.5)
    return cells.smooth(confirmed | enclosed, PATCH) > 0.4


def to_cells(velocity: Image, known: Mask, cells: Cells) -> Image:
    """Interpolate the known patches of a search to the cells."""
    return np.nan_to_num(cells.pick(spread(velocity, known, PATCH // CELL, cells.zones.shape)))
