"""Let the ice choose how far each rung of intervals is searched, and join the searches."""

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
from gdiv.velocity.stack.solver.fitting import Stack
from gdiv.velocity.stack.solver.search.start import Searcher
from gdiv.velocity.stack.solver.support import WINDOW_AREA, Support

#: Largest speed of each search, pixels per year, by its rung; `ANNUAL` stands for the main pairs.
Reach: TypeAlias = dict[int, float]
#: Motion that is always searched, within a season and between seasons, pixels.
USUAL = (12.0, 18.0)
#: Largest and smallest motion of a search, pixels, and its factor over the speed that was found.
WIDEST = 36.0
NARROWEST = (5.0, 2.0)
MARGIN = 1.25
#: Motion up to which longer pairs join the second search, pixels.
LONGEST = 24.0
#: Most pairs of a rung in a probe, and in the first and the second search. A start needs no more.
PROBE_PAIRS = 32
SEARCHED_PAIRS = (48, 160)
#: Factor between the pixels of successive probes, and the smallest side of their images.
PROBE, PROBE_SIDE = 3, 30
#: Score of a patch of a probe that counts, and the part of the ice that must have it.
SEEN, PROBE_AREA = 5.0, 0.03
#: Pairs with which a rung is expected to show what a probe of longer pairs has seen.
ENOUGH_PAIRS = 3
#: Motion of the ground that is searched, pixels, and the number of pairs that show it.
GROUND_REACH = 8.0
GROUND_PAIRS = 12
#: Motion from which a search can tell it from a small error of the registration, pixels.
CLEAR = 1.2
#: Motion that a region must reach in short pairs, pixels. Their search also answers `CLEAR` for
#: much slower ice, since it compares a velocity with its reverse.
DISTINCT = 1.7
#: Motion that no slow ice imitates, pixels; such ice joins a region whatever its score.
FAR = 3.0
#: Scores of a search from which a region is checked, and from which it needs no check.
LIKELY, CERTAIN = 2.5, 8.0
#: Score of the held-out pairs that confirms a region.
CONFIRMED = 3.0
#: Sigma of the window whose majority decides where no pairs do, pixels; wider than chance gaps.
HOLE_WINDOW = 24.0


class Plan(NamedTuple):
    """Pixels of a solution, and the speeds that are searched on them."""

    factor: int  # by which the pixels are enlarged
    reach: Reach


def searched_pairs(pairs: Pairs) -> dict[int, list[Pair]]:
    """Group the pairs for the first searches, from long to short intervals."""
    fitted = [pair for pair in pairs if not pair.held_out]
    groups = {ANNUAL: [pair for pair in main_pairs(fitted) if pair.rung >= ANNUAL]}
    for rung in reversed(range(ANNUAL)):
        own = [pair for pair in fitted if pair.rung == rung]
        # The cost of a pair grows with the square of its interval.
        longest = 1.7 * typical_interval(own) if own else 0
        groups[rung] = [pair for pair in own if abs(pair.interval) <= longest]
    return {rung: group for rung, group in groups.items() if group}


def plan_searches(given: Brightness, pairs: Pairs, limit: float, stationary: bool) -> list[Plan]:
    """List the pixels and speeds to try; the last plan has the given pixels.

    Quick searches of coarse images show whether the ice moves beyond the usual reach. The pixels
    stay as they are if any pairs are short enough for that speed.
    """
    groups = searched_pairs(pairs)
    intervals = {rung: typical_interval(group) for rung, group in groups.items()}
    usual = {rung: USUAL[rung == ANNUAL] / interval for rung, interval in intervals.items()}
    probed = _probe(given, groups, usual, limit, stationary)
    fastest = min(MARGIN * max(probed.values(), default=0), limit)
    able = [rung for rung, group in groups.items() if rung in probed or len(group) >= ENOUGH_PAIRS]
    motion = fastest * min((intervals[rung] for rung in able), default=0)
    factor = max(int(np.ceil(motion / WIDEST)), 1)
    if ANNUAL in usual and np.isfinite(limit):  # the user expects ice that is nearly as fast
        usual[ANNUAL] = limit
    plans = []
    for each in sorted({factor, 1}, reverse=True):
        wanted = {rung: max(usual[rung], fastest / each) for rung in groups}
        reach = {n: min(wanted[n], WIDEST / intervals[n], limit / each) for n in groups}
        plans.append(Plan(each, reach))
    return plans


def _probe(
    given: Brightness, groups: dict[int, list[Pair]], usual: Reach, limit: float, stationary: bool
) -> Reach:
    """Speeds beyond the usual reach that each rung shows on coarse images, pixels per year."""
    found: Reach = {}
    factor = PROBE
    while (
        min(given.ice.shape) >= PROBE_SIDE * factor and min(usual.values()) * factor / PROBE < limit
    ):
        scenes = prepare_scenes(given.coarsened(factor))
        searcher = Searcher(scenes, scenes.ice, stationary)
        for rung, own in groups.items():
            group = at_most(own, PROBE_PAIRS)
            stack = Stack(scenes, group, stationary, physics=False)
            result = searcher.search(group, min(usual[rung], limit / factor))
            velocity, score = (to_cells(each, searcher.patches, stack.cells) for each in result)
            speed = factor * np.abs(velocity).max(-1)
            beyond = stack.cells.ice & (speed > 0.8 * usual[rung]) & (score > SEEN)
            # Streaks and shadows match by chance, but in single pairs.
            support = Support(stack, scenes, group, velocity, stack.cells.ice).fitted
            beyond &= support > min(SEEN, 3 * len(group) ** 0.5)
            if beyond.sum() >= max(PROBE_AREA * stack.cells.ice.sum(), 12):
                found[rung] = max(found.get(rung, 0), float(np.percentile(speed[beyond], 90)))
        factor *= PROBE
    return found


def adapted(reach: Reach, stack: Stack, velocity: Image, limit: float) -> Reach:
    """Fit each search to the speeds that were found, with a margin."""
    found = MARGIN * float(np.percentile(np.abs(velocity[stack.cells.ice]).max(1), 99.5))
    result = {}
    for rung, group in searched_pairs(stack.pairs).items():
        interval = typical_interval(group)
        wanted = found + NARROWEST[rung == ANNUAL] / interval
        # Ice far beyond the reach of a rung was found by shorter pairs, and stays theirs.
        result[rung] = min(wanted if wanted * interval <= WIDEST else reach[rung], limit)
    return result


def find_start(stack: Stack, placed: Scenes, reach: Reach, scenes: Image | None = None) -> Image:
    """Search each rung; return the velocity (cells, 2). `scenes` has their weights, once known."""
    searcher = Searcher(placed, placed.ice, stack.stationary, stack.guidance)
    best = None
    longer: list[Pair] = []
    for rung, group in searched_pairs(stack.pairs).items():
        if rung == ANNUAL and scenes is not None:
            longest = max(LONGEST / reach[rung], *(abs(pair.interval) for pair in group))
            between = [pair for pair in stack.pairs if pair.rung >= ANNUAL and not pair.held_out]
            group = [pair for pair in between if abs(pair.interval) <= longest]
        group = at_most(group, SEARCHED_PAIRS[scenes is not None])
        found = searcher.search(group, reach[rung], scenes if rung == ANNUAL else None)
        velocity, score = (to_cells(each, searcher.patches, stack.cells) for each in found)
        if best is not None:
            taken = _is_better(stack, placed, (longer, best), (group, velocity), score)
            velocity = np.where(taken[:, None], velocity, best)
        best, longer = velocity, [*longer, *group]
    assert best is not None
    return best


def _is_better(
    stack: Stack,
    placed: Scenes,
    longer: tuple[Pairs, Image],
    shorter: tuple[Pairs, Image],
    score: Image,
) -> Mask:
    """Find where shorter pairs show other motion, and pairs that were not searched confirm it."""
    cells = stack.cells
    (pairs, velocity), interval = shorter, typical_interval(shorter[0])
    motion = np.hypot(*velocity.T) * interval
    differs = np.hypot(*(velocity - longer[1]).T) * interval > CLEAR
    score = cells.smooth(score, PATCH)
    proposed = cells.ice & differs & (((motion > CLEAR) & (score > LIKELY)) | (motion > FAR))
    if not proposed.any():
        return proposed
    near = cells.smooth(proposed, PATCH) > 0.05
    rung = [pair for pair in stack.pairs if pair.rung == pairs[0].rung]
    own = Support(stack, placed, rung, velocity, near)
    other = Support(stack, placed, *longer, near)
    proposed &= own.fitted + LIKELY * (motion > FAR) > other.fitted
    regions = cells.pick(ndimage.label(cells.to_grid(proposed))[0])
    sizes = np.bincount(regions).clip(1)
    check, found, far = (
        np.bincount(regions, each) / sizes for each in (own.held_out, score, motion)
    )
    check *= np.sqrt(np.maximum(sizes * CELL**2 / WINDOW_AREA, 1))
    confirmed = ((check > CONFIRMED) | (found > CERTAIN)) & (far > DISTINCT)
    return join_region(cells, proposed & confirmed[regions], differs & (other.fitted < LIKELY))


def join_region(cells: Cells, confirmed: Mask, undecided: Mask) -> Mask:
    """Remove specks from a region of fast ice, and close its holes; no flux would allow them."""
    enclosed = undecided & (cells.smooth(confirmed, HOLE_WINDOW) > 0.5)
    return cells.smooth(confirmed | enclosed, PATCH) > 0.4


def search_ground(stack: Stack, placed: Scenes) -> Image:
    """Find ground that clearly moves, such as a neighbouring glacier; (cells, 2), else zero."""
    searcher = Searcher(placed, placed.seen & ~placed.ice, stationary=False)
    pairs = stack.main[:: len(stack.main) // GROUND_PAIRS + 1]
    found = searcher.search(pairs, GROUND_REACH / stack.interval)
    moves = np.linalg.norm(found.velocity, axis=-1) * stack.interval > CLEAR
    clear = (moves & (found.score > CERTAIN))[..., None]
    velocity = to_cells(found.velocity * clear, searcher.patches, stack.cells)
    return velocity * ~stack.cells.ice[:, None]


def to_cells(velocity: Image, known: Mask, cells: Cells) -> Image:
    """Interpolate the known patches of a search to the cells."""
    return np.nan_to_num(cells.pick(spread(velocity, known, PATCH // CELL, cells.zones.shape)))
