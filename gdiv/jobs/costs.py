"""The cost of a job. The plans of a glacier, a region and a study only count its scenes and pairs.

``bench/large/large_glacier.py`` compares the rates of a stack with runs, to which they were fitted.
"""

from typing import NamedTuple

from gdiv.base.parallel import FEW_THREADS, count_cores
from gdiv.pixels.arrays import Mask

#: Assumed rate of a download, bytes per second; a modest line of 40 Mbit/s.
DOWNLOAD_RATE = 5e6
#: Processor time, seconds: per glacier, per scene, per pixel of ice, and per such pixel in each
#: scene.
GLACIER_SECONDS = 15.0
FILE_SECONDS = 0.09
PIXEL_SECONDS = 125e-6
SCENE_SECONDS = 3e-6
#: Part of a stack's time that further cores share.
PARALLEL = 0.5
#: Stored bytes: per glacier for its report and pictures, and per pixel of ice in each season.
GLACIER_BYTES = 3e6
PIXEL_BYTES = 55.0
#: Stored bytes per pixel of a compressed scene, measured on twins.
SCENE_BYTES = 3.0
#: Memory of the libraries, and per pixel of the grid for its masks; bytes.
LIBRARY_BYTES = 0.55e9
MASK_BYTES = 6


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


def on_this_machine(seconds: float, threads: int = FEW_THREADS) -> float:
    """Convert processor time to the time on idle cores, by Amdahl's law."""
    return seconds * (1 - PARALLEL + PARALLEL / min(count_cores(), threads, FEW_THREADS))


def estimate_memory(ice: Mask, scenes: int, bands: int) -> float:
    """Estimate the peak memory, bytes, which the largest block decides."""
    from gdiv.stack.layout import estimate_block, place_blocks  # loads Numba

    blocks = (ice[place.window] for place in place_blocks(ice, scenes, bands))
    return (
        LIBRARY_BYTES
        + MASK_BYTES * ice.size
        + max(estimate_block(each, scenes, bands) for each in blocks)
    )
