"""Prepare the scenes of a block, and find the ice beside its outline."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Image, Integers, Mask, Series
from gdiv.pixels.cells import CELL, WINDOW
from gdiv.pixels.contrast import merge_bands
from gdiv.pixels.enlargement import measure_enlargement, whole_factor, without_blocks
from gdiv.stack.covers import find_clear, find_lost_ice, mask_passing_edges, sample_places
from gdiv.stack.drift import visible_ground
from gdiv.stack.fitting import SUPPORT, WINDOW_AREA, Settings, Stack, Support
from gdiv.stack.pairing import Pairs, at_most, choose_pairs, split_by_terrain, typical_interval
from gdiv.stack.reach import PROBES, Plan, plan_searches, searched_pairs, to_cells
from gdiv.stack.registration import Registration, find_registration, place_scenes, trend_of
from gdiv.stack.scene_contrast import Brightness, Scenes, prepare_scenes
from gdiv.stack.search import SEARCH, Searcher

#: Smallest side of a block that can be solved, pixels.
MIN_SIDE = 16
#: Mean support that ice beside the outline needs in the earlier and the later half of the scenes.
#: A jump of the geolocation also moves the ground, but only in one of them.
STEADY = 1.0


class Problem(NamedTuple):
    """What all blocks share."""

    years: Series  # of each scene, since the first
    seasons: Integers
    orbits: Integers
    spacing: float  # m per pixel
    limit: float  # of the speed, pixels per year; perhaps infinite
    settings: Settings
    first: float  # part of its calendar year that had passed at the first scene
    terrains: Integers  # model with which each scene was rectified
    infrared: int | None  # position of the band that shows water

    @property
    def views(self) -> Integers:
        """Number the viewing geometries: an orbit with another terrain model is a new one."""
        return self.orbits * (self.terrains.max() + 1) + self.terrains


class Prepared(NamedTuple):
    """The scenes of one block, and what they reveal before any motion is solved."""

    given: Brightness  # of the scenes that show ice, in one band and without passing edges
    shown: Mask  # these scenes among all
    bands: Series  # weights
    true_pixel: int  # side of the scenes' own pixels, in the given ones
    lost: Integers  # season from which a pixel is no ice
    pairs: Pairs  # that measure motion
    ties: Pairs  # that only register the scenes
    plans: list[Plan]  # pixels and speeds to try; the last has the finest pixels


def prepare_block(problem: Problem, loaded: Image, ice: Mask, stable: Mask) -> Prepared | None:
    """Prepare images (scenes, bands, H, W) with ice and stable ground; None without a pair."""
    settings = problem.settings

    # 1. Merge the bands, and keep the scenes that show some ice.
    images, bands = merge_bands(loaded)
    shown = np.asarray(np.isfinite(images[:, ice]).any(1))
    if not choose_pairs(problem.years[shown]) or min(ice.shape) < MIN_SIDE:
        return None
    images = images[shown]
    years, seasons = problem.years[shown], problem.seasons[shown]

    # 2. Find what would match without being the texture of ice: lakes, repeated pixels, and the
    # edges of shadows and of snow.
    water = images if problem.infrared is None else loaded[shown, problem.infrared]
    lost = find_lost_ice(water, ice, seasons)
    del water
    true_pixel = _smooth_enlarged(images)
    mask_passing_edges(images)

    # 3. Pair the scenes, and let coarse copies show how far to search.
    given = Brightness(images, years, seasons, problem.views[shown], ice, stable, problem.spacing)
    clear = find_clear(sample_places(images, ice), seasons)
    pairs, ties = split_by_terrain(choose_pairs(years, clear), problem.terrains[shown])
    plans = plan_searches(given.coarsened(true_pixel), pairs, problem.limit / true_pixel, settings)
    plans = [plan._replace(factor=true_pixel * plan.factor) for plan in plans]
    return Prepared(given, shown, bands, true_pixel, lost, pairs, ties, plans)


def _smooth_enlarged(images: Image) -> int:
    """Smooth the scenes whose pixels are repeated, in place; return the usual true pixel."""
    factors = [measure_enlargement(image) for image in images]
    for image, factor in zip(images, factors, strict=True):
        image[:] = without_blocks(image, factor)
    return whole_factor(float(np.median(factors)))


def to_contrast(given: Brightness, pairs: Pairs, plan: Plan, settings: Settings) -> Scenes:
    """Convert scenes in the pixels of a plan; ice beside the outline is then no stable ground."""
    scenes = prepare_scenes(given)
    neighbours = find_neighbours(scenes, pairs, plan, settings)
    return prepare_scenes(given, neighbours) if neighbours.any() else scenes


def find_neighbours(scenes: Scenes, pairs: Pairs, plan: Plan, settings: Settings) -> Mask:
    """Find the pixels outside the outline that move steadily; they are solved as ice.

    Inventories cut glaciers at divides and moraines, and users draw rectangles. Such an edge is no
    wall, and what lies beyond it is no stable ground.
    """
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
    regions = cells.label_regions(moves)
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
