"""Give a matcher of pairs its best input: the mean images of the summers, or *composites*.

Cloud, snow and noise fade in the mean of a summer. Shading and crevasse fields recur in every
summer, and lock a matcher onto zero motion. Without that stationary part, slow ice seems to move.
The means are therefore matched with it and without it, and the images weight both results.
"""

from collections.abc import Callable
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

import numpy as np
import xarray as xr

from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.pixels.cells import WINDOW
from gdiv.pixels.contrast import Neighbourhoods
from gdiv.pixels.matching import warp_back
from gdiv.scenes.own_cube import restore_order, standardise_cube
from gdiv.stack.drift import visible_ground
from gdiv.stack.one_block import Problem, prepare_block, to_contrast
from gdiv.stack.pairing import choose_pairs
from gdiv.stack.product import describe_problem
from gdiv.stack.registration import find_registration
from gdiv.stack.scene_contrast import Scenes
from gdiv.stack.summer_textures import BLANK

#: Displacement in pixels, and the processor seconds of the matcher alone.
Peer = Callable[[Image, Image], tuple[Flow, float]]

#: Weight of a scene that agrees with no other: the correlation that stands out in a window.
MIN_WEIGHT = 0.1
#: Added to the variance of a contrast, of which it is a four-hundredth, for blank areas.
FLOOR = 1e-3
#: Support below which all matches count alike, a tenth of what chance gives.
MIN_SUPPORT = 0.01
#: Sigma by which a flow is smoothed before it is judged, so that it cannot follow noise, pixels.
SMOOTHING = 4.0


class Summer(NamedTuple):
    """The mean of one summer; NaN outside the ice, and where no scene has data."""

    contrast: Image
    moving: Image  # the contrast without its stationary part
    date: Image  # weighted mean of the scenes, years since the first of all


def match_summers(match: Peer, cube: xr.Dataset) -> xr.Dataset:
    """Match the means of successive summers, and average the velocities in m/yr."""
    cube = standardise_cube(cube)
    ice = cube.glacier.values
    stable = cube.stable.values if "stable" in cube else np.zeros_like(ice)
    scenes = _register_scenes(describe_problem(cube), cube.reflectance.values, ice, stable)
    summers = [_average_summer(scenes, season, ice) for season in np.unique(scenes.seasons)]
    summers = [summer for summer in summers if np.isfinite(summer.contrast).any()]

    total = np.zeros((2, *ice.shape), np.float32)
    weights = np.zeros(ice.shape, np.float32)
    seconds = 0.0
    for first, second in pairwise(summers):
        interval = second.date - first.date
        for images in ((first.contrast, second.contrast), (first.moving, second.moving)):
            flow, spent = match(*np.where(np.isfinite(interval), images, np.float32("nan")))
            has_vector = np.isfinite(flow[0] + interval)
            flow = np.where(has_vector, flow, 0)
            weight = has_vector * _measure_support(flow, first, second).clip(MIN_SUPPORT) ** 2
            total += weight * np.nan_to_num(flow / interval)
            weights += weight
            seconds += spent

    right, down = cube.spacing * total / np.where(weights > 0, weights, np.nan)
    layers = {"vx": right, "vy": -down, "v": np.hypot(right, down)}
    velocity = xr.Dataset({name: cube.glacier.copy(data=each) for name, each in layers.items()})
    return restore_order(velocity, cube).assign_attrs(seconds=seconds)


def _average_summer(scenes: Scenes, season: int, ice: Mask) -> Summer:
    """Average the scenes of a season, each weighted by its agreement with the others nearby."""
    images = scenes.images[scenes.seasons == season]
    years = scenes.years[scenes.seasons == season, None, None].astype(np.float32)
    around = Neighbourhoods(scenes.seen, WINDOW)
    total = images.sum(0)
    agreement = np.stack([_correlate(image, total - image, around) for image in images])
    weights = (images != 0) * (agreement.clip(0) + MIN_WEIGHT)
    weights /= np.where(ice & weights.any(0), weights.sum(0), np.nan)
    contrast = (weights * images).sum(0)

    # The stationary part is the mean of the other summers, scaled to this one in each window.
    others = scenes.mean_without(season)
    around = Neighbourhoods(np.isfinite(contrast), WINDOW)
    shared = around.mean(np.nan_to_num(contrast) * others)
    strength = around.to_pixels(shared / (around.mean(others**2) + FLOOR)).clip(0)
    return Summer(contrast, contrast - strength * others, (weights * years).sum(0))


def _measure_support(flow: Flow, first: Summer, second: Summer) -> Image:
    """Correlation along a flow minus that along its reverse; a stationary pattern cancels."""
    seen = np.isfinite(first.contrast + second.contrast)
    nearby, window = Neighbourhoods(seen, SMOOTHING), Neighbourhoods(seen, WINDOW)
    smooth = np.stack([nearby.to_pixels(nearby.mean(component)) for component in flow])
    reference, secondary = np.nan_to_num([first.moving, second.moving])
    along, against = (
        _correlate(reference, warp_back(secondary, *each)[0], window) for each in (smooth, -smooth)
    )
    return (along - against) * np.sqrt(window.to_pixels(window.coverage))


def _correlate(first: Image, second: Image, around: Neighbourhoods) -> Image:
    """Correlate two contrasts around each pixel; zero is no data."""
    variances = around.mean(first**2) * around.mean(second**2)
    return around.to_pixels(around.mean(first * second) / np.sqrt(variances + FLOOR**2))


def _register_scenes(problem: Problem, bands: Image, ice: Mask, stable: Mask) -> Scenes | None:
    """Register images (scenes, bands, H, W) in their pixels, without solving their motion.

    This is the stack's first registration, for other matchers; None without a pair.
    """
    if not (prepared := prepare_block(problem, bands, ice, stable)):
        return None
    finest = prepared.plans[-1]._replace(factor=1)
    scenes = to_contrast(prepared.given, prepared.pairs, finest, problem.settings)
    shown, seen = np.flatnonzero(prepared.shown), scenes.images.any(0)
    for number, contrast, image in zip(shown, scenes.images, prepared.given.images, strict=True):
        contrast[seen & np.isnan(image) & np.isfinite(bands[number]).all(0)] = BLANK
    registration = find_registration(scenes, choose_pairs(scenes.years), visible_ground(scenes))

    images = np.zeros((len(bands), *ice.shape), np.float32)
    images[shown] = registration.apply(scenes).images
    return replace(
        scenes, images=images, years=problem.years, seasons=problem.seasons, orbits=problem.views
    )
