"""The parts of a map from which the network learns, with the labels of each level."""

from collections.abc import Iterator

import numpy as np
import xarray as xr
from dask.base import compute
from scipy import ndimage

from gdiv.imagery.local.own_data import StackError
from gdiv.pixels.arrays import Flow, Mask
from gdiv.pixels.cells import CELL, PATCH, pool
from gdiv.velocity.joint.assessment import find_mapped
from gdiv.velocity.joint.chunks import label_frames
from gdiv.velocity.joint.dataset import (
    Timing,
    list_images,
    on_grid_of,
    split_years,
    standardise_frames,
    to_flow,
)
from gdiv.velocity.joint.fields import pad_to_patches
from gdiv.velocity.joint.filling import FILLING
from gdiv.velocity.joint.frames import DISTINCT
from gdiv.velocity.joint.levels import Level
from gdiv.velocity.joint.support import CONFIRMED
from gdiv.velocity.joint.years import CHANGE

#: Side of an area, and the pixels around it that its costs need.
AREA, AREA_RIM = 320, 48
#: Costs of one selection of frames that are kept for the training; 200 MB with all selections.
VALUES = 1.2e7
#: Least motion that a shorter level learns, pixels; and the side of the square in which some ice
#: must move distinctly.
LEARNED, NEARBY = 1.0, 9 * PATCH
#: Frames in memory with their labels, which are NaN where nothing is learned.
Areas = Iterator[tuple[xr.Dataset, Flow]]


def cut_areas(frames: xr.Dataset, labels: xr.Dataset, fullest: int = 0) -> Areas:
    """Load squares of frames and labels; of a large map, a sample from slow to the fastest ice.

    With a number of the `fullest`, only the squares with the most ice are loaded.
    """
    frames = standardise_frames(frames)
    labels = on_grid_of(labels, frames)
    if not (known := find_mapped(labels.pairs.values)).any():
        raise StackError("no pair of frames shows the same ice, so there is no label; add scenes")
    shares = pool(known, AREA)
    corners = AREA * np.argwhere(shares > 0)
    values = known.sum() * ((2 * frames.attrs["reach"] + 1) / PATCH) ** 2
    if fullest:
        corners = corners[np.argsort(-shares[shares > 0], kind="stable")[:fullest]]
    elif values > VALUES:
        speeds = pool(np.nan_to_num(np.hypot(*to_flow(labels, frames))), AREA)
        fastest_first = np.argsort(-speeds[shares > 0] / shares[shares > 0], kind="stable")
        count = max(int(len(corners) * VALUES / values), 1)
        corners = corners[fastest_first[np.linspace(0, len(corners) - 1, count, dtype=int)]]
    for corner in corners:
        rows, columns = (slice(max(n - AREA_RIM, 0), n + AREA + AREA_RIM) for n in corner)
        flow = pad_to_patches(to_flow(labels.isel(y=rows, x=columns), frames))
        own = np.zeros(flow.shape[1:], bool)
        own[*(slice(n, n + AREA) for n in np.minimum(corner, AREA_RIM))] = True
        own &= pad_to_patches(known[rows, columns])
        yield compute(frames.isel(y=rows, x=columns))[0], _keep(flow, own)


def load_levels(frames: xr.Dataset) -> list[Level]:
    """Make the levels of frames that are in memory."""
    ice = pad_to_patches(frames.glacier.values > 0)
    return Timing.of(frames).build(ice, *map(pad_to_patches, list_images(frames)))


def label_areas(areas: Areas, label_years: xr.Dataset | None) -> Iterator[tuple[Level, Flow]]:
    """List the levels of each area with their labels, also those of a year that surges."""
    for area, flow in areas:
        reach = area.attrs["reach"]
        yield from label_levels(load_levels(area), flow, reach)
        years = split_years(area)
        for year, frames in years.items() if len(years) > 1 else ():
            own = label_frames(frames) if label_years is None else label_years.sel(year=year)
            departure = _select_departure(on_grid_of(own, area).compute(), area, flow)
            if np.isfinite(departure).any():
                yield from label_levels(load_levels(standardise_frames(frames)), departure, reach)


def _select_departure(year: xr.Dataset, frames: xr.Dataset, common: Flow) -> Flow:
    """Keep the labels of a year where they are clearly not the `common` motion; NaN elsewhere.

    A network finds only speeds like those that it has learned, so it would miss a surge.
    """
    flow, support = pad_to_patches(to_flow(year, frames)), pad_to_patches(year.support.values)
    departs = (support >= CONFIRMED) & (np.hypot(*(flow - common)) > FILLING.far)
    return _keep(flow, departs & (departs.sum() >= CHANGE.window * CELL**2))


def label_levels(levels: list[Level], flow: Flow, reach: int) -> Iterator[tuple[Level, Flow]]:
    """Give each level the labels that it can measure, in pixels of its own interval."""
    for level in levels:
        own = flow * np.float32(level.scale)
        speed = np.nan_to_num(np.hypot(*own))
        is_learned = abs(own).max(0) <= reach
        if level.scale < 1:
            is_learned &= (speed > LEARNED) & (ndimage.maximum_filter(speed, NEARBY) > DISTINCT)
        if is_learned.any() and level.pairs:
            yield level, _keep(own, is_learned)


def _keep(flow: Flow, where: Mask) -> Flow:
    return np.where(where, flow, np.float32("nan"))
