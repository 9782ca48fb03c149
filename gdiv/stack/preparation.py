"""All that comes before matching."""

from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.contrast import merge_bands
from gdiv.pixels.enlargement import measure_enlargement, whole_factor, without_blocks
from gdiv.stack.covers import find_clear, mask_passing_edges, sample_places
from gdiv.stack.lakes import find_lost_ice
from gdiv.stack.neighbours import find_neighbours
from gdiv.stack.pairing import (
    Pairs,
    choose_pairs,
    split_by_terrain,
)
from gdiv.stack.reach import Plan, plan_searches
from gdiv.stack.scene_contrast import Brightness, Integers, Scenes, prepare_scenes
from gdiv.stack.settings import Settings

#: Smallest side of a block that can be solved, pixels.
MIN_SIDE = 16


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


def to_contrast(given: Brightness, pairs: Pairs, plan: Plan, settings: Settings) -> Scenes:
    """Convert scenes in the pixels of a plan; ice beside the outline is then no stable ground."""
    scenes = prepare_scenes(given)
    neighbours = find_neighbours(scenes, pairs, plan, settings)
    return prepare_scenes(given, neighbours) if neighbours.any() else scenes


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
        if factor > 1:
            image[:] = without_blocks(image, factor)
    return whole_factor(float(np.median(factors)))
