"""Time the joint labels on one core: against OpenCV's DIS, and for ten times the area."""

import resource
import sys
import time
from collections.abc import Callable
from itertools import combinations

import cv2
import dask
import numpy as np
import xarray as xr
from joint import TARGET, open_real
from threads import set_threads

from gdiv.base.files import read_record, write_json
from gdiv.flow.inverse_search import search_patches, to_bytes
from gdiv.images.contrast import quick_contrast
from gdiv.velocity.joint import label_frames, prepare_frames
from gdiv.velocity.joint.frames import LONG

__all__ = ["main"]

COPIES = 10


def _seconds(work: Callable[[], object]) -> float:
    start = time.process_time()
    work()
    return time.process_time() - start


def _label(cube: xr.Dataset) -> float:
    return _seconds(lambda: label_frames(prepare_frames(cube)).compute())


def main() -> None:
    """Run the command line."""
    set_threads(1)
    dask.config.set(scheduler="synchronous")
    cube = open_real("rhone").sel(band=["B08"])
    own = min(_label(cube) for _ in range(3))  # the first loads the kernels

    # DIS gets its images prepared for free.
    years = (cube.time.values - cube.time.values[0]) / np.timedelta64(365, "D")
    pairs = [(i, j) for i, j in combinations(range(len(years)), 2) if years[j] - years[i] <= LONG]
    images = [quick_contrast(each) for each in cube.reflectance.values[:, 0]]
    full = _seconds(lambda: [len(search_patches(images[i], images[j])) for i, j in pairs])
    levels = list(map(to_bytes, images))
    preset = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    half = _seconds(lambda: [len(preset.calc(levels[i], levels[j], None)) for i, j in pairs])

    wide = xr.concat([cube.chunk()] * COPIES, "x", data_vars="minimal")
    wide["x"] = cube.x.values[0] + cube.spacing * np.arange(wide.sizes["x"])
    times = {"seconds": own, "pairs": len(pairs), "dis": own / full, "dis, half size": own / half}
    times["ten times the area"] = _label(wide) / own
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    times["GB"] = peak / (1e9 if sys.platform == "darwin" else 1e6)
    print(times)
    write_json(TARGET, read_record(TARGET) | {"time": times})


if __name__ == "__main__":
    main()
