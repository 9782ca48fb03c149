"""Find fast ice whose speed changes within one season, as in a surge.

`events.py` compares each season with the others, and `months.py` averages all ice. Here, each place
compares the first pairs of a season with its last ones.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from gdiv.images.arrays import Image, Mask
from gdiv.velocity.stack.change.months import MONTHLY
from gdiv.velocity.stack.inputs.cells import CELL, WINDOW
from gdiv.velocity.stack.inputs.pairs import Pairs, at_most, typical_interval
from gdiv.velocity.stack.solver.model import Solution
from gdiv.velocity.stack.solver.stationary_layer import FITTED
from gdiv.velocity.stack.solver.support import SUPPORT, WINDOW_AREA


@dataclass(frozen=True)
class Spurts:
    """Limits of the comparison."""

    part: float = 0.4  # of the season at either end, within which a pair must lie
    # Motion of a pair, pixels. Less mixes the two layers; with more, the speeds that are tried lie
    # over a pixel apart.
    motion: tuple[float, float] = (1.5, 10.0)
    pairs: int = 6  # most at either end
    ratio: float = 1.3  # of the two speeds; misplaced scenes imitate up to about 1.2
    area: float = 0.05  # smallest part of the fast ice; false matches cover less


SPURTS = Spurts()
#: Multiples of the mean velocity that are tried.
FACTORS = np.geomspace(0.4, 2.0, 21, dtype=np.float32)


class Spurt(NamedTuple):
    """A change of the speed within a season."""

    season: int
    pixels: int  # area of the ice that changes
    ratio: float  # median of its late speed over its early speed


def find_spurts(state: Solution) -> tuple[Spurt, ...]:
    """Compare both ends of each season, on the ice that moves by pixels in a month."""
    stack, scenes = state.stack, state.stack.scenes
    speed = np.hypot(*state.velocity.T)
    fast = stack.cells.ice & (speed > MONTHLY.slowest)
    if fast.sum() * CELL**2 < WINDOW_AREA:
        return ()
    shortest, longest = np.divide(SPURTS.motion, np.median(speed[fast]))
    short = [pair for pair in stack.pairs if shortest <= abs(pair.interval) <= longest]
    smallest = max(WINDOW_AREA, SPURTS.area * fast.sum() * CELL**2)
    spurts = []
    for season in np.unique(scenes.seasons).tolist():
        own = scenes.years[scenes.seasons == season]
        phase = (scenes.years - own.min()) / max(np.ptp(own), 1e-9)
        pairs = [pair for pair in short if stack.span_of(pair) == (season, season)]
        early = [pair for pair in pairs if phase[list(pair[:2])].max() <= SPURTS.part]
        late = [pair for pair in pairs if phase[list(pair[:2])].min() >= 1 - SPURTS.part]
        if not (early and late):
            continue
        ratio = _best_factor(state, late, fast) / _best_factor(state, early, fast)
        for changed in (ratio > SPURTS.ratio, ratio < 1 / SPURTS.ratio):
            if (pixels := int(changed.sum()) * CELL**2) > smallest:
                spurts.append(Spurt(season, pixels, float(np.median(ratio[changed]))))
    return tuple(spurts)


def _best_factor(state: Solution, pairs: Pairs, chosen: Mask) -> Image:
    """Find the multiple of the velocity that some pairs show; NaN where they show none clearly."""
    stack, cells = state.stack, state.stack.cells
    pairs = at_most(pairs, SPURTS.pairs)

    def score(factor: float) -> Image:
        fits = stack.fit(state.registered, pairs, factor * state.velocity, chosen, FITTED)
        return np.sum([fit.score for _, fit in fits], 0)[cells.patch] / len(pairs) ** 0.5

    scores = cells.smooth(np.column_stack([score(each) for each in FACTORS]), WINDOW / 2, chosen)
    motion = np.hypot(*state.velocity.T) * typical_interval(pairs)
    is_clear = chosen & (scores.max(1) > SUPPORT.certain) & (motion > SPURTS.motion[0])
    return np.where(is_clear, FACTORS[scores.argmax(1)], np.nan)
