"""Time the pretrained joint RAFT on 100 km² against the labels, on one core."""

import math
import resource
import sys
import time
from collections.abc import Callable

import dask
import numpy as np
import xarray as xr
from threads import set_threads
from transfer import TARGET
from transfer_glaciers import open_real

from gdiv.base.files import read_record, write_json
from gdiv.velocity.joint import label_frames, predict_frames, prepare_frames

__all__ = ["main"]

#: Least ice that a pretrained network maps, m².
AREA = 100e6


def _seconds(work: Callable[[], object]) -> float:
    start = time.process_time()
    work()
    return time.process_time() - start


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


def main() -> None:
    """Run the command line."""
    set_threads(1)
    dask.config.set(scheduler="synchronous")
    times = time_network(open_real("rhone").sel(band=["B08"]))
    print(times)
    write_json(TARGET, read_record(TARGET) | {"time": times})


if __name__ == "__main__":
    main()
