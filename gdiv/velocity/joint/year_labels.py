"""The labels of single years, which the assessments of a network and of its labels share."""

import weakref

import xarray as xr
from dask.base import tokenize

from gdiv.velocity.joint.chunks import label_frames
from gdiv.velocity.joint.coarsening import average_cells

#: Solved years, by the identity of all frames and by the content of the year's own.
_KEPT: dict[tuple[int, str], xr.Dataset] = {}


def label_year(frames: xr.Dataset, year: xr.Dataset) -> xr.Dataset:
    """Solve the labels of a `year` of some `frames`, in cells.

    That takes minutes on large ice. The result therefore waits for one further call, as long as the
    frames exist.
    """
    key = id(frames), tokenize(year)
    if (cells := _KEPT.pop(key, None)) is None:
        _KEPT[key] = cells = average_cells(label_frames(year), year)
        weakref.finalize(frames, _KEPT.pop, key, None)
    return cells
