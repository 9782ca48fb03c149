"""The speed of each year over that of the common motion of all years."""

from collections.abc import Sequence
from functools import partial

import numpy as np
import xarray as xr

from gdiv.pixels.arrays import Flow, Image, Series
from gdiv.velocity.joint.along import Along
from gdiv.velocity.joint.assessment import DOUBTS, Estimate
from gdiv.velocity.joint.chunks import map_levels
from gdiv.velocity.joint.dataset import SCENE
from gdiv.velocity.joint.fields import continue_beyond
from gdiv.velocity.joint.labels import ENERGY
from gdiv.velocity.joint.levels import Level

#: Width of a peak of the costs, pixels. The common motion averages the years within it.
PEAK = 1.0
#: Changes of the usual motion that are tried, pixels.
TRIALS = np.linspace(-PEAK, PEAK, 7)
#: Relative range of the middle half of the ratios between two maps, if one factor fits them.
MAX_SPREAD = 0.5


def find_factors(
    common: Estimate, alone: Sequence[Estimate], frames: Sequence[xr.Dataset]
) -> Series:
    """Find the factor of each year, given its frames and their own motion; 1 if it is unknown."""
    speed, is_annual = np.hypot(*common.flow), common.trusted & ~common.of_summer
    if is_annual.sum() < DOUBTS.patch:
        return np.nan_to_num([_compare_maps(common, each) for each in alone], nan=1)
    # The faster half shows a change best, and mixes least with the layer that stays.
    is_used = is_annual & (speed >= np.median(speed[is_annual]))
    usual = np.median(speed[is_used])
    factors = np.full(len(frames), np.nan)
    for number, (year, part) in enumerate(zip(alone, frames, strict=True)):
        trials = np.nan_to_num(_compare_maps(common, year), nan=1) + TRIALS / usual
        top = part.drop_dims(SCENE, errors="ignore")
        matches = map_levels(
            partial(_match, trials), top, len(trials), "factor", maps=[common.flow]
        )
        factors[number] = _find_peak(trials, np.nansum(matches.compute()[:, is_used], 1))
    known = factors[np.isfinite(factors)]
    if known.size and np.ptp(known) * usual < PEAK:
        factors /= known.mean()  # removes the bias that single years share on slow ice
    return np.nan_to_num(factors, nan=1)


def _compare_maps(common: Estimate, year: Estimate) -> float:
    """Find the ratio of two motions; NaN unless it is even over much of the ice."""
    both = common.trusted & year.trusted
    if both.sum() < max(DOUBTS.patch, DOUBTS.usable * common.trusted.sum()):
        return np.nan
    usual, own = common.flow[:, both], year.flow[:, both]
    lower, middle, upper = np.quantile((usual * own).sum(0) / (usual**2).sum(0), [0.25, 0.5, 0.75])
    return float(middle) if upper - lower < MAX_SPREAD * middle else np.nan


def _match(trials: Series, levels: list[Level], flow: Flow) -> Image:
    """Multiply the main pairs along a motion times each trial, (trials, h, w)."""
    along = Along(levels[0].frames, ENERGY.removed)
    motion = continue_beyond(flow, along.cells)
    matches = np.zeros((len(trials), *along.cells.shape), np.float32)
    for factor, total in zip(trials, matches, strict=True):
        for pair in levels[0].pairs:
            total[along.cells] += along.correlate(pair, along.follow(motion, factor * pair.time))
    return matches


def _find_peak(trials: Series, matches: Series) -> float:
    """Interpolate the best trial; NaN if it is the first or the last."""
    best = int(matches.argmax())
    if best in (0, len(trials) - 1):
        return np.nan
    near = slice(best - 1, best + 2)
    curvature, slope, _ = np.polyfit(trials[near], matches[near], 2)
    return float(-slope / curvature / 2)
