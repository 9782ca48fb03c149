"""Decide where the motion of short pairs replaces that of longer ones.

Icefalls and outlets need pairs of days or weeks. But in such pairs, the edge of a shadow or one
pixel of parallax looks like very fast ice, so their motion must pass three tests: it is distinct,
it is clearer than that of the longer pairs, and it does not recur between different years. Where
the longer pairs show nothing, a motion that is certain need not be distinct.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, PATCH, Cells
from gdiv.stack.fitting import Stack
from gdiv.stack.pairing import Pair, Pairs, typical_interval
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.search import SEARCH
from gdiv.stack.support import SUPPORT, WINDOW_AREA, Support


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
    regions = cells.pick(ndimage.label(cells.to_grid(better))[0])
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
