"""The start of the labels: the whole motion that the costs of each cell and its neighbours favour.

The top level is searched first, as far as most of the ice moves. A wider search, and then each
shorter level, takes over only where a whole patch of faster ice clearly fits better.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from scipy import ndimage
from scipy.special import softmax

from gdiv.pixels.arrays import Flow, Image, Mask, Series
from gdiv.pixels.cells import CELL, PATCH, blur, pool
from gdiv.velocity.joint.costs import lanczos_weights, sum_costs, window_of_cells
from gdiv.velocity.joint.fields import enlarge, median_of_ice, to_cells
from gdiv.velocity.joint.frames import MAIN, TINY, Frames
from gdiv.velocity.joint.levels import SCALES, Level
from gdiv.velocity.joint.support import CONFIRMED, measure_stillness, measure_support


@dataclass(frozen=True)
class Search:
    """Settings of the start; chosen on whole maps of Swiss and synthetic glaciers."""

    own: float = 0.7  # sigma of a cell's own window, cells; a wider one blurs the margins
    around: float = 3.0  # sigma of the neighbours that vote, cells
    tolerance: float = 2.0  # difference of motion within which a vote counts, pixels
    sharpness: float = 2.0  # logarithm of the odds per standard deviation of the costs
    certain: float = 6.0  # standard deviations beyond which a peak gains nothing
    votes: float = 4.0  # power of the votes; fast ice has no clear peak in a single cell
    unvoted: float = 1e-3  # votes of any motion, so that a clear peak can stand alone
    rounds: int = 2
    overlap: int = 3  # cells by which the search for faster ice overlaps confirmed slow ice
    same: float = 0.95  # correlation without any motion that leaves no faster one to be found
    mirrored: float = 1.2  # noise of a difference with the reverse, over that without its troughs
    short: float = 1.0  # as `own` on the shorter levels, in which ice shears less
    evidence: float = 0.3  # logarithm of the odds per squared standard deviation, on all levels
    fast: float = 8.0  # least motion that replaces the slow start, pixels per top interval
    distinct: float = 1.25  # least shift in the pairs of a level at which they count, pixels
    clear: float = 2.0  # the same for pairs of a few weeks, if no longer ones show fast ice
    patch: float = 1.5  # sigma of the patch in which a faster motion must gain, cells
    gain: float = 3.5  # mean evidence that it must gain there; chance reached 2.6 on real ice
    usable: float = 0.7  # share of a reach beyond which a network reads the next level
    spread: int = 6  # cells by which a faster motion spreads, as long as it fits no worse


SEARCH = Search()
#: Source of a motion: the slow start with and without support, or else `TOP` plus its level.
SLOW, UNCONFIRMED, TOP = 0, 1, 2


class Start(NamedTuple):
    """The result of the search, in cells of eight pixels."""

    motion: Flow  # (2, h, w); pixels per top interval
    source: Image  # (h, w); a network reads the same level there


def search_start(frames: Frames, reach: int) -> Flow:
    """Search one level alone; the motion is (2, H, W)."""
    return enlarge(_search_top(frames, reach), PATCH)


def search_levels(levels: list[Level]) -> Start:
    """Search all levels, from slow ice to fast ice."""
    top = levels[0]
    ice = pool(top.frames.ice, PATCH) > 0

    # 1. Search the top level as far as most ice moves, and check that slow start.
    motion = _search_top(top.frames, top.first_reach)
    in_cells = to_cells(enlarge(motion, PATCH), top.frames.ice)
    support = pool(measure_support(top, in_cells), PATCH // CELL)
    stillness = pool(measure_stillness(top), PATCH // CELL)
    is_open = ice & (support < CONFIRMED) & (stillness < SEARCH.same)
    source = np.where(is_open, UNCONFIRMED, SLOW).astype(np.float32)
    cells = ice & ndimage.binary_dilation(is_open, iterations=SEARCH.overlap)
    if not cells.any():
        return Start(motion, source)

    # 2. Where it is not confirmed, let each level propose a faster motion, and all levels judge it.
    scores = [_score_level(level, cells) for level in levels]
    for number, level in enumerate(levels):
        faster = _vote(_as_evidence(scores[number]), cells) / level.scale
        gain = np.zeros(cells.shape, np.float32)
        for judge, own in zip(levels, scores, strict=True):
            # A shift of a pixel may be one of the registration, or of a shadow.
            is_resolved = np.hypot(*faster) * judge.span >= SEARCH.distinct
            better = _fit(faster, judge, own, cells) - _fit(motion, judge, own, cells)
            gain += is_resolved * better
        is_fast = cells & _is_distinct(faster, level, source >= TOP)
        wins = _find_winners(gain, is_fast, is_open)
        motion = np.where(wins, faster, motion)
        source[wins] = TOP + number
        if number + 1 < len(levels):
            source[wins & (abs(faster).max(0) * level.scale > SEARCH.usable * level.reach)] += 1
    return Start(motion, source)


def _is_distinct(motion: Flow, level: Level, is_known_fast: Mask) -> Mask:
    """Select the motion that the pairs of a level can tell from a shift or a wandering shadow."""
    speed = np.hypot(*motion)
    shift = speed * level.span
    is_distinct = (speed >= SEARCH.fast) & (shift >= SEARCH.distinct)
    if level.scale >= SCALES[0]:
        return is_distinct
    is_beside_fast = ndimage.binary_dilation(is_known_fast, iterations=SEARCH.overlap)
    return is_distinct & (is_beside_fast | (shift >= SEARCH.clear))


def _score_level(level: Level, cells: Mask) -> Image:
    """Compute the standard scores of the costs of a level, (cell, down, right)."""
    costs = sum_costs(level.frames.weakened(), level.pairs, cells, _steps(level.reach))
    if not level.within_summer:
        return _standardise(costs, cells, SEARCH.own)
    # What stays within a summer fits a motion and its reverse alike. Troughs are not subtracted,
    # since their mirror image would pass for a peak.
    scores = _standardise(costs, cells, SEARCH.short)
    reverse = scores[:, ::-1, ::-1]
    noise = (scores - reverse).std((1, 2), keepdims=True) / SEARCH.mirrored + TINY
    return (scores - reverse.clip(0)) / noise


def _steps(reach: int) -> Series:
    return np.arange(-reach, reach + 1.0)


def _standardise(costs: Image, cells: Mask, sigma: float) -> Image:
    scores = window_of_cells(cells, sigma) @ costs.reshape(len(costs), -1)
    return (scores / (scores.std(1, keepdims=True) + TINY)).reshape(costs.shape)


def _as_evidence(scores: Image) -> Image:
    """Square the scores, so that a level without a peak adds little to one that has it."""
    return SEARCH.evidence * scores.clip(0, SEARCH.certain) ** 2


def _search_top(frames: Frames, reach: int) -> Flow:
    cells = pool(frames.ice, PATCH) > 0
    costs = sum_costs(frames.weakened(), frames.pairs(0, MAIN), cells, _steps(reach))
    scores = _standardise(costs, cells, SEARCH.own)
    return _vote(SEARCH.sharpness * scores.clip(max=SEARCH.certain), cells)


def _vote(evidence: Image, cells: Mask) -> Flow:
    """Choose the motion (2, h, w) from the logarithms of its odds (cell, down, right)."""
    shape, motions = evidence.shape, _steps(evidence.shape[-1] // 2)
    belief = evidence = evidence.reshape(len(evidence), -1)
    around = window_of_cells(cells, SEARCH.around)
    alike = np.exp(-(((motions[:, None] - motions) / SEARCH.tolerance) ** 2) / 2)
    alike = np.where(alike > TINY, alike, 0).astype(np.float32)
    for _ in range(SEARCH.rounds):
        votes = alike @ (around @ (softmax(belief, 1) + TINY**2)).reshape(shape) @ alike
        belief = evidence + SEARCH.votes * np.log(votes.reshape(belief.shape) + SEARCH.unvoted)

    down, right = np.divmod(belief.argmax(1), len(motions))
    start = np.zeros((2, *cells.shape), np.float32)
    start[:, cells] = np.where(around @ evidence.any(1) > 0, [motions[right], motions[down]], 0)
    return median_of_ice(start, cells, 3)


def _fit(motion: Flow, level: Level, scores: Image, cells: Mask) -> Image:
    """Read the evidence of a level for a motion, (h, w)."""
    right, down = (lanczos_weights(each[cells] * level.scale, level.reach) for each in motion)
    evidence = np.zeros(cells.shape, np.float32)
    evidence[cells] = _as_evidence((down[:, None] @ scores @ right[:, :, None]).ravel())
    return evidence


def _find_winners(gain: Image, is_fast: Mask, is_open: Mask) -> Mask:
    """Select the patches that gain clearly. They spread only so far, whatever the chunks."""
    seeds = is_fast & is_open & (blur(gain * is_fast, SEARCH.patch) > SEARCH.gain)
    is_no_worse = is_fast & (blur(gain * is_fast, SEARCH.own) > 0)
    return ndimage.binary_dilation(seeds, np.ones((3, 3)), SEARCH.spread, is_no_worse)
