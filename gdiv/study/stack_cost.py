"""The cost of a stack, for the plans of a glacier and of a region.

``bench/large/large_glacier.py`` compares these rates with runs, to which they were fitted.
"""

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
#: Part of that time that further cores share.
PARALLEL = 0.5
#: Stored bytes: per glacier for its report and pictures, and per pixel of ice in each season.
GLACIER_BYTES = 3e6
PIXEL_BYTES = 55.0
#: Memory of the libraries, and per pixel of the grid for its masks; bytes.
LIBRARY_BYTES = 0.55e9
MASK_BYTES = 6


def estimate_seconds(ice: float, scenes: int) -> float:
    """Estimate the processor time for some pixels of `ice`."""
    return GLACIER_SECONDS + FILE_SECONDS * scenes + ice * (PIXEL_SECONDS + SCENE_SECONDS * scenes)


def on_this_machine(seconds: float) -> float:
    """Convert processor time to the time on idle cores, by Amdahl's law."""
    return seconds * (1 - PARALLEL + PARALLEL / min(count_cores(), FEW_THREADS))


def estimate_results(ice: float, seasons: int) -> float:
    """Estimate the bytes of the output folder."""
    return GLACIER_BYTES + PIXEL_BYTES * ice * seasons


def estimate_memory(ice: Mask, scenes: int, bands: int) -> float:
    """Estimate the peak memory, bytes, which the largest block decides."""
    from gdiv.velocity.stack.large.layout import estimate_block, place_blocks  # loads Numba

    blocks = (ice[place.window] for place in place_blocks(ice, scenes, bands))
    return (
        LIBRARY_BYTES
        + MASK_BYTES * ice.size
        + max(estimate_block(each, scenes, bands) for each in blocks)
    )
