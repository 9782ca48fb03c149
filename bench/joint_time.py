"""Time the joint labels on one core: against OpenCV's DIS, and for ten times the area.

With ``--pretrained``, it times the shipped network's map of 100 km² against the labels.
"""

import argparse
import math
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
from gdiv.velocity.joint import label_frames, predict_frames, prepare_frames
from gdiv.velocity.joint.frames import LONG

__all__ = ["main"]

COPIES = 10
#: Least ice that a pretrained network maps, m².
AREA = 100e6


def _seconds(work: Callable[[], object]) -> float:
    start = time.process_time()
    work()
    return time.process_time() - start


def _label(cube: xr.Dataset) -> float:
    return _seconds(lambda: label_frames(prepare_frames(cube)).compute())


def _repeat(cube: xr.Dataset, copies: int) -> xr.Dataset:
    wide = xr.concat([cube.chunk()] * copies, "x", data_vars="minimal")
    return wide.assign_coords(x=cube.x.values[0] + cube.spacing * np.arange(wide.sizes["x"]))


def _read_peak() -> float:
    """Read the most memory that this process has had, GB."""
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss
    return peak / (1e9 if sys.platform == "darwin" else 1e6)


def time_network(cube: xr.Dataset) -> dict[str, float]:
    """Time the network over the labels; the preparation, which they share, counts in neither."""
    frames = prepare_frames(cube).compute()
    predict_frames(frames).compute()  # loads the kernels
    area = float(frames.glacier.sum()) * cube.spacing**2
    copies = math.ceil(AREA / area)
    frames = prepare_frames(_repeat(cube, copies))
    labels = _seconds(label_frames(frames).compute)
    ratio = _seconds(predict_frames(frames).compute) / labels
    return {"km²": copies * area / 1e6, "over the labels": ratio, "GB": _read_peak()}


def time_labels(cube: xr.Dataset) -> dict[str, float]:
    """Time the labels with their preparation."""
    own = min(_label(cube) for _ in range(3))  # the first loads the kernels

    # DIS gets its images prepared for free.
    years = (cube.time.values - cube.time.values[0]) / np.timedelta64(365, "D")
    pairs = [(i, j) for i, j in combinations(range(len(years)), 2) if years[j] - years[i] <= LONG]
    images = [quick_contrast(each) for each in cube.reflectance.values[:, 0]]
    full = _seconds(lambda: [len(search_patches(images[i], images[j])) for i, j in pairs])
    levels = list(map(to_bytes, images))
    preset = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
    half = _seconds(lambda: [len(preset.calc(levels[i], levels[j], None)) for i, j in pairs])

    times = {"seconds": own, "pairs": len(pairs), "dis": own / full, "dis, half size": own / half}
    times["ten times the area"] = _label(_repeat(cube, COPIES)) / own
    return times | {"GB": _read_peak()}


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pretrained", action="store_true", help="time the network instead")
    is_network = parser.parse_args().pretrained
    set_threads(1)
    dask.config.set(scheduler="synchronous")
    cube = open_real("rhone").sel(band=["B08"])
    times = time_network(cube) if is_network else time_labels(cube)
    print(times)
    # An import of the other bench would make it an input of this one's result.
    target = TARGET.with_stem("bench-transfer") if is_network else TARGET
    write_json(target, read_record(target) | {"time": times})


if __name__ == "__main__":
    main()
