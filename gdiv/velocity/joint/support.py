"""Check a motion against the frames. A pattern that stays fits its reverse just as well."""

from collections.abc import Iterator

import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Flow, Image
from gdiv.velocity.joint.frames import MAIN, SHORT, Frames
from gdiv.velocity.joint.labels import TINY, enlarge
from gdiv.velocity.stack.inputs.cells import CELL, blur, local_mean, pool
from gdiv.velocity.stack.inputs.splines import displace

#: Sigma by which the motion is smoothed, so that it cannot follow noise, and of the check; cells.
SMOOTHING, WINDOW = 1.0, 3.5
#: Support that the best of many false motions seldom reaches.
CONFIRMED = 4.0
#: Meaning of each map of `measure_support`.
CHECKS = {
    "support": "standard score of the match along the motion, minus that of its reverse",
    "pairs": "main pairs of frames with data",
}


def compare_with_reverse(frames: Frames, flow: Flow) -> Iterator[Image]:
    """Compute how much better each main pair matches along a motion (2, H, W) than against it."""
    images, ice = frames.weakened(), pool(frames.ice, CELL) > 0
    motion = np.dstack([local_mean(pool(each, CELL), ice, SMOOTHING) for each in flow])
    for i, j, time in frames.pairs(SHORT, MAIN):
        along, against = (displace(images[j], each * motion) for each in (time, -time))
        yield images[i] * (along - against)


def measure_support(frames: Frames, flow: Flow) -> Image:
    """Compute the maps of `CHECKS` for a motion (2, H, W)."""
    main, ice = frames.pairs(SHORT, MAIN), pool(frames.ice, CELL) > 0
    products = sum(compare_with_reverse(frames, flow), np.zeros_like(frames.contrast[0]))
    signal = pool(products, CELL) * ice
    # The squared weights of a Gaussian are a narrower Gaussian, so this is the variance of the sum.
    scatter = (signal - local_mean(signal, ice, WINDOW)) * ice
    variance = blur(scatter**2, WINDOW / 2**0.5) / (4 * np.pi * WINDOW**2)
    support = blur(signal, WINDOW) / (np.sqrt(variance) + TINY)

    seen = [ndimage.binary_dilation(pool(each != 0, CELL) > 0) for each in frames.contrast]
    pairs = sum((seen[i] & seen[j] for i, j, _ in main), np.zeros_like(signal))
    return enlarge(np.stack([support, pairs]), CELL)
