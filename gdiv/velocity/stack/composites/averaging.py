"""Average the registered contrast of each summer, and find the part of it that stays in place.

Cloud, snow and noise differ between the scenes of a summer, so they fade in their mean. Shading
and crevasse fields recur in every summer, so the other summers predict them.
"""

from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gdiv.images.arrays import Image, Mask
from gdiv.images.contrast import Neighbourhoods
from gdiv.velocity.stack.inputs.cells import WINDOW, distance_from
from gdiv.velocity.stack.inputs.pairs import choose_pairs
from gdiv.velocity.stack.inputs.scenes import SURROUNDINGS, Scenes
from gdiv.velocity.stack.preparation import Problem, prepare_block, to_contrast
from gdiv.velocity.stack.solver.drift import visible_ground
from gdiv.velocity.stack.solver.registration import find_registration

#: Weight of a scene that agrees with no other: the correlation that stands out in a window.
LEAST_WEIGHT = 0.1
#: Added to the variance of a contrast, of which it is a four-hundredth, for blank areas.
FLOOR = 1e-3
#: Contrast of a masked edge. Zero would be no data, and leave a hole in a summer of few scenes.
BLANK = 1e-6


class Composite(NamedTuple):
    """The layers (H, W) of one summer; NaN where no scene has data."""

    contrast: Image
    stationary: Image  # the part of the contrast that stays in place
    date: Image  # weighted mean of the scenes, years since the first of all
    duration: Image  # standard deviation of their dates, years
    scenes: Image  # number


class Registered(NamedTuple):
    """The registered contrast of all scenes of a block, and what its preparation has found."""

    scenes: Scenes
    true_pixel: int  # side of the scenes' own pixels, in the given ones
    moving_ground: Mask  # it was given as stable, but is ice


def register_scenes(problem: Problem, bands: Image, ice: Mask, stable: Mask) -> Registered | None:
    """Prepare and register images (scenes, bands, H, W) in their pixels; None without a pair."""
    if not (prepared := prepare_block(problem, bands, ice, stable)):
        return None
    finest = prepared.plans[-1]._replace(factor=1)
    scenes = to_contrast(prepared.given, prepared.pairs, finest, problem.settings)
    near = distance_from(ice) <= SURROUNDINGS
    shown = np.flatnonzero(prepared.shown)
    for number, contrast, image in zip(shown, scenes.images, prepared.given.images, strict=True):
        contrast[near & np.isnan(image) & np.isfinite(bands[number]).all(0)] = BLANK
    registration = find_registration(scenes, choose_pairs(scenes.years), visible_ground(scenes))
    scenes = registration.apply(scenes)

    images = np.zeros((len(bands), *ice.shape), np.float32)
    images[shown] = scenes.images
    every = replace(
        scenes, images=images, years=problem.years, seasons=problem.seasons, orbits=problem.views
    )
    return Registered(every, prepared.true_pixel, stable & scenes.ice & ~ice)


def average_summer(scenes: Scenes, season: int) -> Composite:
    """Average the scenes of a season, each weighted by its agreement with the others nearby."""
    images = scenes.images[scenes.seasons == season]
    years = scenes.years[scenes.seasons == season, None, None].astype(np.float32)
    around = Neighbourhoods(scenes.seen, WINDOW)
    total = images.sum(0)
    agreement = np.stack([correlate(each, total - each, around) for each in images])
    weights = (images != 0) * (agreement.clip(0) + LEAST_WEIGHT)
    weights /= np.where(weights.any(0), weights.sum(0), np.nan)

    contrast = (weights * images).sum(0)
    date = (weights * years).sum(0)
    return Composite(
        contrast=contrast,
        stationary=stationary_part(contrast, scenes.mean_without(season), scenes.ice),
        date=date,
        duration=np.sqrt((weights * (years - date) ** 2).sum(0)),
        scenes=(images != 0).sum(0, dtype=np.float32),
    )


def stationary_part(contrast: Image, others: Image, ice: Mask) -> Image:
    """Scale the mean of the other summers to a contrast, in each window of the ice."""
    around = Neighbourhoods(ice & np.isfinite(contrast), WINDOW)
    shared = around.mean(np.nan_to_num(contrast) * others)
    strength = around.to_pixels(shared / (around.mean(others**2) + FLOOR))
    return np.where(ice & np.isfinite(contrast), strength.clip(0) * others, contrast)


def correlate(first: Image, second: Image, around: Neighbourhoods) -> Image:
    """Correlate two contrasts around each pixel; zero is no data."""
    variances = around.mean(first**2) * around.mean(second**2)
    return around.to_pixels(around.mean(first * second) / np.sqrt(variances + FLOOR**2))
