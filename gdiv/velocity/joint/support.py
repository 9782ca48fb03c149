"""Check a motion against the frames. A pattern that stays fits its reverse just as well.

Motions and checks are in cells of four pixels, (2, h, w) and (h, w).
"""

from collections.abc import Iterator

import numpy as np
from scipy import ndimage

from gdiv.pixels.arrays import Flow, Image
from gdiv.pixels.cells import CELL, blur, local_mean, pool
from gdiv.velocity.joint.along import Along
from gdiv.velocity.joint.fields import continue_beyond, enlarge, to_cells
from gdiv.velocity.joint.frames import REMOVED, TINY
from gdiv.velocity.joint.levels import MAX_REACH, Level

#: Sigma by which the motion is smoothed, so that it cannot follow noise, and of the check; cells.
SMOOTHING, SIGMA_IN_CELLS = 1.0, 3.5
#: Support that the best of many false motions seldom reaches.
CONFIRMED = 4.0
#: Motion from which a shorter level can confirm it, pixels; shadows wander by less.
RESOLVED = 1.5
#: Meaning of each map of `check_motion`.
CHECKS = {
    "support": "standard score of the match along the motion, minus that of its reverse",
    "pairs": "main pairs of frames with data",
    "level": "interval of the longest pairs that confirm the motion, over that of the frames",
    "stillness": "correlation of the main pairs without any motion",
}


def compare_with_reverse(level: Level, flow: Flow) -> Iterator[Image]:
    """Compute how much better each pair matches along a motion than against it."""
    along = Along(level.frames, REMOVED)
    smoothed = [local_mean(each, along.cells, SMOOTHING) for each in flow * np.float32(level.scale)]
    motion = continue_beyond(np.stack(smoothed), along.cells)
    for pair in level.pairs:
        path = along.follow(motion, pair.time)
        yield along.to_grid(along.correlate(pair, path) - along.correlate(pair, -path))


def measure_support(level: Level, flow: Flow) -> Image:
    """Compute the standard score of that comparison around each cell."""
    ice = pool(level.frames.ice, CELL) > 0
    signal = sum(compare_with_reverse(level, flow), np.zeros(ice.shape, np.float32))
    # The squared weights of a Gaussian are a narrower Gaussian, so this is the variance of the sum.
    scatter = (signal - local_mean(signal, ice, SIGMA_IN_CELLS)) * ice
    variance = blur(scatter**2, SIGMA_IN_CELLS / 2**0.5) / (4 * np.pi * SIGMA_IN_CELLS**2)
    return blur(signal, SIGMA_IN_CELLS) / (np.sqrt(variance) + TINY)


def check_motion(levels: list[Level], flow: Flow) -> Image:
    """Compute the maps of `CHECKS` for a motion, each place at its own level."""
    top, *shorter = levels
    speed, ice = np.hypot(*flow), pool(top.frames.ice, CELL) > 0
    support = measure_support(top, flow) * (speed < 2 * MAX_REACH)
    pairs, scale = _count_pairs(top), np.ones_like(speed)
    for level in shorter:
        shift = speed * level.span
        is_open = ice & (shift > RESOLVED) & (shift < MAX_REACH)
        if is_open.any():
            own = measure_support(level, flow) * is_open
            takes_over = is_open & (support < CONFIRMED) & (own > support)
            support = np.where(is_open, np.maximum(support, own), support)
            scale[takes_over] = level.scale
            pairs = np.where(takes_over, _count_pairs(level), pairs)
    return np.stack([support, pairs, scale, measure_stillness(top)])


def append_checks(levels: list[Level], flow: Flow) -> Image:
    """Stack a motion in pixels, (2, H, W), and its `CHECKS`."""
    checks = check_motion(levels, to_cells(flow, levels[0].frames.ice))
    return np.concatenate([flow, enlarge(checks, CELL)])


def _count_pairs(level: Level) -> Image:
    seen = [ndimage.binary_dilation(pool(each != 0, CELL) > 0) for each in level.frames.contrast]
    return sum((seen[i] & seen[j] for i, j, _ in level.pairs), np.zeros_like(seen[0], np.float32))


def measure_stillness(level: Level) -> Image:
    """Correlate the pairs around each cell without any motion."""
    images = level.frames.contrast
    shared, total = np.zeros((2, *images.shape[1:]), np.float32)
    for i, j, _ in level.pairs:
        product = images[i] * images[j]
        shared += product
        total += (product != 0) * (images[i] ** 2 + images[j] ** 2) / 2
    return blur(pool(shared, CELL), SIGMA_IN_CELLS) / (
        blur(pool(total, CELL), SIGMA_IN_CELLS) + TINY
    )
