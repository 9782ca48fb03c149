"""Learn from a sample of the ice the top interval, and whether the dates of its scenes fit.

The top is a year unless all of the sample needs less. Faster places find their own level below it.
"""

from typing import Any, NamedTuple

import numpy as np
from dask.base import compute

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL, pool
from gdiv.stack.scenes import Integers
from gdiv.velocity.joint.fields import enlarge, to_cells
from gdiv.velocity.joint.frames import DISTINCT, MAIN, MERGED, SHORT, TINY, merge_scenes
from gdiv.velocity.joint.levels import MAX_REACH, MIN_REACH, SHORTER, Level
from gdiv.velocity.joint.search import search_start
from gdiv.velocity.joint.support import CONFIRMED, compare_with_reverse, measure_support

#: Places of the sample, and their side in pixels.
PLACES, SIDE = 8, 48
#: Share of the sample in which an interval must confirm a motion.
ENOUGH = 0.2
#: Share of the evidence of short pairs that may favour the reverse. With wrong dates, a year's
#: motion passes for that of days, but in both directions.
DISSENT = 0.05
#: Quantile of the motion, and the reach over it; the fastest ice has the least texture.
FAST, SPARE = 0.9, 1.7
#: Shuffles of the dates, and the pairs within summers that such a test needs.
SHUFFLES, TESTABLE = 500, 8


class Sample(NamedTuple):
    """Places from all over the ice, one below the other, with their surroundings."""

    images: Image  # (scenes, H, W)
    ice: Mask  # of the places themselves


def sample_places(scenes: Any, ice: Mask) -> Sample:
    """Load a sample of registered scenes, which may be lazy."""
    coverage = pool(ice, SIDE)
    corners = SIDE * np.argwhere(coverage >= coverage.max() / 2)
    corners = corners[np.unique(np.linspace(0, len(corners), 2 * PLACES + 1, dtype=int)[1::2])]
    starts, ends = (corners - MAX_REACH).clip(0), corners + SIDE + MAX_REACH
    windows = [scenes[:, *map(slice, *each)] for each in zip(starts, ends, strict=True)]
    parts = np.zeros((len(corners), len(scenes), *[SIDE + 2 * MAX_REACH] * 2), np.float32)
    for out, window, (y, x) in zip(
        parts, compute(*windows), starts - corners + MAX_REACH, strict=True
    ):
        out[:, y : y + window.shape[1], x : x + window.shape[2]] = window
    images = np.concatenate(list(parts), 1)
    inner = np.tile(np.pad(np.ones((SIDE, SIDE), bool), MAX_REACH), (len(corners), 1))
    return Sample(images, inner & images.any(0))


def usual_interval(years: Series, seasons: Integers) -> float:
    """Find the whole years between successive summers; in one summer, its median pair."""
    lags = years - years[:, None]
    if len(gaps := np.diff(np.unique(seasons))):
        whole = float(np.quantile(gaps, 0.5, method="lower"))
        if ((lags > SHORT * whole) & (lags <= MAIN * whole)).any():
            return whole
    return float(np.quantile(lags[lags > 0], 0.5, method="higher"))


def find_reach(
    sample: Sample, years: Series, geometry: Integers, usual: float
) -> tuple[float, int]:
    """Choose the longest interval, in years, that shows the motion; and its reach, in pixels."""
    lags = (years - years[:, None])[geometry == geometry[:, None]]
    interval = usual
    while sample.ice.any():
        motion = _confirmed_motion(sample, years / interval, geometry, interval != usual)
        if len(motion) >= ENOUGH * sample.ice.sum():
            return interval, int(np.clip(SPARE * np.quantile(motion, FAST), MIN_REACH, MAX_REACH))
        shorter = lags[(lags > 0) & (lags <= SHORT * interval)]
        if not shorter.size:
            break
        interval = float(shorter[abs(shorter - interval / SHORTER).argmin()])
    return usual, MIN_REACH


def _confirmed_motion(sample: Sample, time: Series, geometry: Integers, is_short: bool) -> Image:
    """Search with the widest reach, and list the motion of the pixels that the frames confirm."""
    frames = merge_scenes(sample.images, time, geometry, sample.ice)
    flow = search_start(frames, MAX_REACH)
    level = Level(1, MAX_REACH, frames, frames.pairs(SHORT, MAIN))
    cells = to_cells(flow, sample.ice)
    (support,) = enlarge(measure_support(level, cells)[None], CELL)
    motion, confirmed = np.hypot(*flow), sample.ice & (support > CONFIRMED)
    if is_short:
        confirmed &= motion > DISTINCT
        share = pool(confirmed, CELL)
        gains = np.array([(share * each).sum() for each in compare_with_reverse(level, cells)])
        confirmed &= -gains[gains < 0].sum() <= DISSENT * abs(gains).sum()
    return motion[confirmed]


def score_dates(sample: Sample, time: Series) -> float:
    """Check that scenes resemble those of nearby dates: a standard score against shuffled dates.

    Wrong dates can give a wrong motion that the frames confirm. NaN for too few scenes.
    """
    others = ~np.eye(len(time), dtype=bool)
    lags = abs(time - time[:, None])
    if (lags[others] <= SHORT).sum() < 2 * TESTABLE:
        return np.nan
    pixels = sample.images.reshape(len(time), -1)
    products = pixels @ pixels.T
    norms = np.sqrt(products.diagonal()) + TINY
    likeness = others * products / np.outer(norms, norms)
    # A clear scene resembles all others more than a cloudy one does.
    usual = likeness.sum(0) / (len(time) - 1)
    likeness = others * (likeness - np.outer(usual, usual) / (abs(usual.mean()) + TINY))
    nearness = 1 / (1 + lags / MERGED)
    orders = np.random.default_rng(0).random((SHUFFLES, len(time))).argsort(1)
    chance = [(likeness * nearness[np.ix_(order, order)]).sum() for order in orders]
    return float(((likeness * nearness).sum() - np.mean(chance)) / (np.std(chance) + TINY))
