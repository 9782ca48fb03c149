"""Test a joint motion against its rivals: other peaks, a merged one, and misplaced seasons."""

import numpy as np
import xarray as xr

from gdiv.pixels.arrays import Flow
from gdiv.pixels.cells import CELL, PATCH, pool
from gdiv.pixels.correlation import Correlator
from gdiv.stack.drift import drift_of_seasons
from gdiv.stack.rivals import noise_of, rival_errors
from gdiv.stack.search import SEARCH
from gdiv.velocity.joint.chunks import map_levels
from gdiv.velocity.joint.dataset import SCENE, Timing
from gdiv.velocity.joint.frames import LONG, SHORT, list_pairs
from gdiv.velocity.joint.labels import ENERGY
from gdiv.velocity.joint.levels import Level

#: Most pairs that are correlated, which bounds the time.
PAIRS = 16
#: Share of the stationary layer that is removed. Streaks along the flow belong to that layer, and
#: the usual share would hide their ridge.
REMOVED = 0.2
#: Weight of the peak around zero, which the rest of that layer gives to any slow motion.
NEAR_ZERO = 0.5
#: Relative error of a motion whose peak merges with that of the stationary layer. Such ice read
#: half its speed in two synthetic summers.
MERGED = 0.6


def rival_variance(flow: Flow, frames: xr.Dataset) -> Flow:
    """Compute the variance (2, h, w) of the motions that the frames cannot reject."""
    top = frames.drop_dims(SCENE, errors="ignore")
    errors = np.nan_to_num(map_levels(_find_errors, top, 2, "rivals", maps=[flow]).compute())
    timing = Timing.of(frames)
    drift = 0 if frames.attrs["has_ground"] else drift_of_seasons(timing.time, frames.season.values)
    return np.asarray(errors**2 + _merged_error(flow, timing) ** 2 + drift**2, np.float32)


def _merged_error(flow: Flow, timing: Timing) -> Flow:
    """Find the error of ice that even the longer pairs cannot part from the layer that stays."""
    times = [abs(pair.time) for pair in list_pairs(timing.time, timing.geometry, SHORT, LONG)]
    path = np.hypot(*flow) * np.quantile(times or [1], 0.75)
    return np.asarray(MERGED * flow / (1 + (path / ENERGY.mixed) ** 3))


def _find_errors(levels: list[Level], flow: Flow) -> Flow:
    top = levels[0]
    patches = pool(top.frames.ice, PATCH) > 0
    steps = np.arange(-top.first_reach, top.first_reach + 1.0)
    images = top.frames.weakened(REMOVED) * top.frames.ice
    pairs = top.pairs[:: len(top.pairs) // PAIRS + 1]
    sums = Correlator(images.__getitem__, patches).total(pairs, steps, SEARCH.square)
    scores = sums / noise_of(sums, len(pairs))
    scores[:, np.hypot(steps, steps[:, None]) <= ENERGY.mixed] *= NEAR_ZERO
    return rival_errors(scores, 0, steps, patches, flow, pool(top.frames.ice, CELL))
