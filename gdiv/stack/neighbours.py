"""Find the ice beside an outline, which is then solved with the ice inside.

Inventories cut glaciers at divides and moraines, and users draw rectangles. Such an edge is no
wall, and what lies beyond it is no stable ground.
"""

from dataclasses import replace

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Mask
from gdiv.pixels.cells import CELL, WINDOW
from gdiv.stack.drift import visible_ground
from gdiv.stack.fitting import Stack
from gdiv.stack.pairing import Pairs, at_most, typical_interval
from gdiv.stack.reach import PROBES, Plan, searched_pairs, to_cells
from gdiv.stack.registration import Registration, find_registration, trend_of
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.search import SEARCH, Searcher
from gdiv.stack.settings import Settings
from gdiv.stack.solver import place_scenes
from gdiv.stack.support import SUPPORT, WINDOW_AREA, Support

#: Mean support that a region needs in the earlier and in the later half of the scenes. A jump of
#: the geolocation also moves the ground, but only in one of them.
STEADY = 1.0


def find_neighbours(scenes: Scenes, pairs: Pairs, plan: Plan, settings: Settings) -> Mask:
    """Find the pixels outside the outline that move steadily against the scenes' geolocation."""
    # Two scenes cannot show that a motion is steady, but their stable ground was checked before.
    is_pair = len(scenes.years) == 2
    outside = scenes.seen & ~scenes.ice & ~(scenes.stable & is_pair)
    if outside.sum() < WINDOW_AREA:
        return np.zeros_like(outside)
    searched = at_most(searched_pairs(pairs)[plan.lag], PROBES.pairs)
    interval = typical_interval(searched)
    if is_pair:
        registration = place_scenes(scenes, pairs, visible_ground(scenes), settings.known_shift)
    else:
        registration = _register_outside(replace(scenes, ice=outside), pairs, interval)
    scenes = replace(scenes, ice=outside)
    stack = Stack(scenes, pairs, settings)
    cells = stack.cells
    drift, _ = trend_of(scenes, registration.shifts)
    registered = registration.apply(scenes)
    searcher = Searcher(registered, outside, settings.stationary)
    found = searcher.search(searched, plan.reach[plan.lag])
    velocity = to_cells(found.velocity, searcher.patches, cells)
    # In scenes that are registered on slow ice, the rock moves, but not against the geolocation.
    speed = np.minimum(np.hypot(*velocity.T), np.hypot(*(velocity + drift).T))
    moves = cells.ice & (speed * interval > SEARCH.clear)

    judges = [pair for pair in pairs if pair.lag <= searched[-1].lag]
    # Without ground, the orbits are not registered well enough to judge slow motion.
    judges = [pair for pair in judges if scenes.orbits[pair.first] == scenes.orbits[pair.second]]
    support = Support(stack, registered, judges, velocity, moves)
    moves &= support.fitted > SUPPORT.likely
    regions = cells.pick(ndimage.label(cells.to_grid(moves))[0])
    sizes = np.bincount(regions)
    # A region must exceed chance by one sigma over a whole window, or by more over less.
    is_ice = np.bincount(regions, support.fitted - SUPPORT.likely) * CELL**2 > WINDOW_AREA
    middle = len(scenes.years) // 2
    earlier = [pair for pair in judges if max(pair[:2]) <= middle]
    later = [pair for pair in judges if min(pair[:2]) >= middle]
    for half in () if is_pair else (earlier, later):
        is_ice &= np.bincount(regions, support.score(half)) > STEADY * sizes
    share = cells.smooth(moves & is_ice[regions], WINDOW)
    neighbours = outside & (cells.to_pixels(share) > 0.5)
    # A gap that is too small to be measured would become a wall.
    gaps = ndimage.label(outside & ~neighbours)[0]
    is_small = (np.bincount(gaps.ravel()) < WINDOW_AREA)[gaps] & outside
    return ndimage.binary_propagation(neighbours, mask=is_small)


def _register_outside(scenes: Scenes, pairs: Pairs, interval: float) -> Registration:
    """Register on the zone of the scenes; by their geolocation, if that zone may be ice."""
    registration = find_registration(scenes, pairs, scenes.ice)
    drift, _ = trend_of(scenes, registration.shifts)
    if np.hypot(*drift) * interval > SEARCH.clear / 2:
        return find_registration(scenes, pairs, None)
    return registration
