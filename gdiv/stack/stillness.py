"""Tell ice that is still from scenes that cannot show its motion.

Both have a pattern that lasts in place. Its stillness is evidence only if the scenes would have
shown a motion: they are many, span years, and show bare ice beside stable ground.

The solver fits one flow to all years, and takes what most of them share for the stationary layer.
A slope that slips once would thus pass for still. So each summer is also compared with the next,
as the plain sums of their scenes.
"""

from dataclasses import dataclass
from itertools import combinations, pairwise
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from gdiv.maps.flags import HALF
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, WINDOW
from gdiv.pixels.correlation import Correlator, find_peaks
from gdiv.stack.covers import is_snowy
from gdiv.stack.pairing import ANNUAL, Pair, is_crowded
from gdiv.stack.reach import to_cells
from gdiv.stack.scene_contrast import Brightness, Scenes, add_by_season
from gdiv.stack.search import SEARCH, Searcher
from gdiv.stack.seasons import ENOUGH_SEASONS
from gdiv.stack.solver import Solution
from gdiv.stack.support import SUPPORT, WINDOW_AREA, correlate_in_place


@dataclass(frozen=True)
class Staying:
    """Limits of ice that stays in place."""

    motion: float = 0.5  # below which ice counts as still, pixels in its pairs
    lasts: float = 0.2  # correlation in place of still ice; cloud and fresh snow have none
    reach: float = 30.0  # of the search for a slip, pixels
    bridge: int = 3  # most summers between two that stand in for a snowy one between them


STAYING = Staying()
#: Shifts around the place of still ice at which two summers are compared, pixels.
NEAR = np.arange(-2.0, 3.0)


class Stillness(NamedTuple):
    """The evidence of all years on the ice that seems still."""

    is_measured: bool  # most of the ice stays in place in every year
    slips: tuple[int, ...] = ()  # seasons before which some of it has moved
    variance: Image | float = 0.0  # (cells, 2) of the small motions of single years


def measure_stillness(given: Brightness, state: Solution, stationary: Mask) -> Stillness:
    """Check that most of the ice is `stationary`, in scenes that would show its motion."""
    stack, cells = state.stack, state.stack.cells

    # 1. The scenes must be able to show a motion.
    has_scenes = is_crowded(given.seasons) and np.unique(given.seasons).size >= ENOUGH_SEASONS
    is_registered = state.at_rest.any() and stack.separable
    if not (has_scenes and is_registered and stationary[cells.ice].mean() > HALF):
        return Stillness(False)
    if is_snowy(given.images, given.ice, stack.scenes.stable):
        return Stillness(False)

    # 2. No summer may match the next one in another place.
    scenes = state.registered
    middles = [scenes.years[scenes.seasons == each].mean() for each in np.unique(scenes.seasons)]
    summers = add_by_season(scenes, np.array(middles), lambda scene: scenes.images[scene])
    years = [_pair_of(summers, *ends) for ends in pairwise(range(len(summers.years)))]
    searcher = Searcher(summers, summers.ice, stationary=False)
    creep = {year: _find_creep(state, summers, searcher.patches, year) for year in years}
    slipping = [year for year in years if _slips(state, searcher, year, creep[year], stationary)]
    if slipping:
        return Stillness(False, tuple(int(summers.seasons[year.second]) for year in slipping))

    # 3. Each year must lie between two summers that match in place.
    stays = np.zeros((len(years), cells.count), bool)
    for first, last in combinations(range(len(summers.years)), 2):
        if last - first <= STAYING.bridge:
            correlation = correlate_in_place(cells, summers, [_pair_of(summers, first, last)])
            stays[first:last] |= correlation > STAYING.lasts
    if (stationary & stays.all(0))[cells.ice].mean() <= HALF:
        return Stillness(False)

    # 4. A motion that is too small for a slip enters the errors.
    variance = np.mean(np.square(list(creep.values())), 0)
    return Stillness(True, variance=variance * stationary[:, None])


def _pair_of(summers: Scenes, first: int, last: int) -> Pair:
    return Pair(first, last, float(summers.years[last] - summers.years[first]), ANNUAL)


def _slips(state: Solution, searcher: Searcher, year: Pair, creep: Image, stationary: Mask) -> bool:
    """Check whether a whole window of the ice fits a motion far better than its reverse."""
    cells = state.stack.cells
    found = searcher.coarse_search([year], STAYING.reach / year.interval)
    velocity, score = (to_cells(each, searcher.patches, cells) for each in found)
    # Against its reverse, any motion within the peak around zero seems to be over a pixel long.
    is_far = np.hypot(*velocity.T) * year.interval > SEARCH.distinct
    has_moved = is_far | (np.hypot(*creep.T) * year.interval > STAYING.motion)
    is_certain = stationary & has_moved & (score > SUPPORT.certain)
    regions = ndimage.label(cells.to_grid(is_certain))[0]
    return bool((CELL**2 * np.bincount(regions.ravel())[1:] > WINDOW_AREA).any())


def _find_creep(state: Solution, summers: Scenes, patches: Mask, year: Pair) -> Image:
    """Locate the peak of a year that lies near zero, as a velocity (cells, 2)."""
    images = Correlator(lambda n: summers.images[n], patches)
    shifts, heights = find_peaks(images.total([year], NEAR / year.interval, 0.0))
    grid = np.zeros((*patches.shape, 3), np.float32)
    grid[patches] = np.column_stack([shifts, heights])
    cells = state.stack.cells
    found = to_cells(grid, patches, cells)
    motion = cells.smooth(found[:, :2], 2 * WINDOW, found[:, 2].clip(0) ** 2)
    has_peak = correlate_in_place(cells, summers, [year]) > STAYING.lasts
    return motion * has_peak[:, None] / year.interval
