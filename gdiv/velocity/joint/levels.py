"""A pyramid in time: each place is measured over the longest interval that its texture lasts.

The top level has the frames and their interval, usually a year. Each further level has pairs of
single scenes that are a quarter as far apart, so it sees ice that is four times as fast. Unlike a
pyramid in space, it keeps the finest texture.
"""

from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Series
from gdiv.stack.scenes import Integers
from gdiv.velocity.joint.frames import MAIN, Frames, Pair, find_stationary, list_pairs

#: Factor between the intervals of two levels. The last of `SCALES` has Sentinel-2's five days.
SHORTER = 4
SCALES = (1 / 4, 1 / 16, 1 / 64)
#: Reaches in pixels; time grows with their square. The top and the last level are wide, since short
#: pairs resolve little under two pixels. A top without a next level has the widest.
MIN_REACH, WIDE_REACH, MAX_REACH = 12, 22, 32
#: Pairs that a scene joins in one level. More would only repeat its noise.
PARTNERS = 4
#: Pairs that a level needs: in fewer, a passing cloud or its shadow could pass for ice.
MIN_PAIRS = 2


class Level(NamedTuple):
    """The pairs of one interval. Their times, the reach and any motion count in that interval."""

    scale: float  # its interval over that of the top level
    reach: int
    frames: Frames
    pairs: list[Pair]
    first_reach: int = MIN_REACH  # of the first search at the top, which suits most of the ice
    within_summer: bool = False  # its pairs share the pattern of their summer

    @property
    def span(self) -> float:
        """Usual time of its pairs, in top intervals."""
        return self.scale * float(np.median([abs(pair.time) for pair in self.pairs] or [1]))


def pair_scenes(time: Series, geometry: Integers) -> dict[float, list[Pair]]:
    """Choose the pairs of each shorter level, by its scale; `time` is in top intervals."""
    chosen = {}
    for scale in SCALES:
        pairs, joined = [], np.zeros(len(time), int)
        every = list_pairs(time / scale, geometry, MAIN / SHORTER, MAIN)
        for pair in sorted(every, key=lambda pair: abs(abs(pair.time) - 1)):
            ends = [pair.reference, pair.secondary]
            if joined[ends].max() < PARTNERS:
                joined[ends] += 1
                pairs.append(pair)
        if len(pairs) >= MIN_PAIRS:
            chosen[scale] = pairs
    return chosen


def choose_reaches(scales: list[float], limit: float) -> dict[float, int]:
    """Give the top and the shorter levels their reaches, up to a `limit` of motion at the top."""
    reaches = {}
    for scale in [1, *scales]:
        is_last = scale / SHORTER not in scales and scale != SCALES[-1]
        reach = WIDE_REACH if is_last or scale == 1 else MIN_REACH
        if is_last and scale == 1:
            reach = MAX_REACH
        reaches[scale] = int(np.clip(np.ceil(limit * scale), MIN_REACH, reach))
        if limit * scale <= MIN_REACH:
            break
    return reaches


def build_levels(
    top: Level, scenes: Image, time: Series, geometry: Integers, limit: float
) -> list[Level]:
    """Widen the reach of the top level, and add the levels of its single scenes."""
    pairs = pair_scenes(time, geometry)
    reaches = choose_reaches(list(pairs), limit)
    levels = [top._replace(reach=max(reaches.pop(1), top.first_reach))]
    if reaches:
        stationary = find_stationary(scenes, time * SHORTER)
    for scale in reaches:
        frames = Frames(scenes, stationary, time / scale, geometry, top.frames.ice)
        levels.append(Level(scale, reaches[scale], frames, pairs[scale], within_summer=True))
    return levels
