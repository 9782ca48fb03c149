"""The cost of a job. The plans of a glacier, a region and a study only count its scenes and pairs.

``bench/large/large_glacier.py`` compares the rates of a stack with runs, to which they were fitted.
"""

from collections.abc import Iterable
from typing import NamedTuple

from gdiv.base.parallel import FEW_THREADS, count_cores
from gdiv.images.arrays import Mask

#: Assumed rate of a download, bytes per second; a modest line of 40 Mbit/s.
DOWNLOAD_RATE = 5e6
#: Processor time, seconds: per glacier, per scene, per pixel of ice, and per such pixel in each
#: scene.
GLACIER_SECONDS = 15.0
FILE_SECONDS = 0.09
PIXEL_SECONDS = 125e-6
SCENE_SECONDS = 3e-6
#: The same for pairs, per pixel: of a scene that is judged, loaded and registered, and of a pair
#: that DIS matches. The cost of a matcher is a multiple of the latter.
PREPARING_SECONDS = 3e-6
DIS_SECONDS = 0.7e-6
#: Part of a stack's time that further cores share.
PARALLEL = 0.5
#: Stored bytes: per glacier for its report and pictures, and per pixel of ice in each season.
GLACIER_BYTES = 3e6
PIXEL_BYTES = 55.0
#: Stored bytes per pixel, compressed: of a scene, of a pair, of a mosaic with its products, and
#: of the mosaic and the time series of each matcher of a study. Measured on twins.
SCENE_BYTES = 3.0
PAIR_BYTES = 20.0
MOSAIC_BYTES = 70.0
MATCHER_BYTES = 55.0
#: Memory of the libraries, and per pixel of the grid for its masks; bytes.
LIBRARY_BYTES = 0.55e9
MASK_BYTES = 6
#: Pixels from which a study trains and draws on samples, and the side of such a window.
LARGE, SAMPLE_SIDE = 2**21, 1024


class Cost(NamedTuple):
    """The work for one glacier."""

    scenes: int = 0
    pairs: int = 0
    seconds: float = 0.0  # of one core
    read: float = 0.0  # bytes
    stored: float = 0.0  # bytes, without the cache


def estimate_stack(ice: float, scenes: int, seasons: int, cube: int = 0) -> Cost:
    """Estimate a stack on some pixels of `ice`, which stores a `cube` of so many per scene."""
    per_scene = FILE_SECONDS + SCENE_SECONDS * ice
    seconds = GLACIER_SECONDS + PIXEL_SECONDS * ice + per_scene * scenes
    stored = GLACIER_BYTES + PIXEL_BYTES * ice * seasons + SCENE_BYTES * cube * scenes
    return Cost(scenes, seconds=seconds, stored=stored)


def estimate_pairs(pixels: int, scenes: int, pairs: int, matcher: str) -> Cost:
    """Estimate a mosaic of pairs, from scenes of so many `pixels`."""
    preparing = GLACIER_SECONDS + PREPARING_SECONDS * pixels * scenes
    seconds = preparing + estimate_matching(pixels, pairs, [matcher])
    stored = pixels * (scenes * SCENE_BYTES + pairs * PAIR_BYTES + MOSAIC_BYTES)
    return Cost(scenes, pairs, seconds, stored=stored)


def estimate_size(pixels: int, pairs: int, matchers: int) -> float:
    """Estimate the bytes of all displacements, mosaics and time series of a study.

    `pixels` are those of one scene, and `pairs` those of training and validation together.
    """
    # Half of the pairs, those of training, are matched twice: for the labels and by DIS. Those of
    # validation are matched by zero motion and every matcher.
    matches = pairs / 2 * (2 + 1 + matchers)
    return pixels * (matches * PAIR_BYTES + matchers * MATCHER_BYTES)


def estimate_matching(pixels: int, pairs: int, matchers: Iterable[str]) -> float:
    """Estimate the processor time that some matchers take together, seconds."""
    return DIS_SECONDS * pixels * pairs * sum(get_matcher(name).cost for name in matchers)


def on_this_machine(seconds: float, threads: int = FEW_THREADS) -> float:
    """Convert processor time to the time on idle cores, by Amdahl's law."""
    return seconds * (1 - PARALLEL + PARALLEL / min(count_cores(), threads, FEW_THREADS))


def estimate_memory(ice: Mask, scenes: int, bands: int) -> float:
    """Estimate the peak memory, bytes, which the largest block decides."""
    from gdiv.velocity.stack.large.layout import estimate_block, place_blocks  # loads Numba

    blocks = (ice[place.window] for place in place_blocks(ice, scenes, bands))
    return (
        LIBRARY_BYTES
        + MASK_BYTES * ice.size
        + max(estimate_block(each, scenes, bands) for each in blocks)
    )
