"""Turn estimates in cells into the maps of a velocity on the ground, at once or chunk by chunk."""

import math
from collections.abc import Sequence
from functools import partial
from typing import Any, NamedTuple

import dask.array as da
import numpy as np
import xarray as xr
from dask.delayed import delayed

from gdiv.base.parallel import make_tasks
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, PATCH
from gdiv.pixels.windows import Window, overlap, shape_of, whole_of, within
from gdiv.stack.assembly import YX, Motion, Surface, with_years
from gdiv.velocity.joint.assessment import Estimate, to_motion, unknown_variance
from gdiv.velocity.joint.fields import continue_beyond, enlarge, pad_to_patches, to_pixels
from gdiv.velocity.joint.frames import SHORT
from gdiv.velocity.joint.windows import divide_evenly, join_windows, list_windows
from gdiv.velocity.products import OF_SUMMER, layer_attributes
from gdiv.velocity.tiled import MAX_SHOWN

#: Pixels around a chunk on which its interpolation depends, beside the paths of its vectors.
SAMPLING_HALO = 4 * PATCH
SUMMER_ATTRIBUTES = {"units": "1", "long_name": "1 where the speed is that of the summers"}


class Cells(NamedTuple):
    """All that the maps need, in cells and in pixels per year."""

    mean: Motion
    of_summer: Mask
    years: list[Motion]
    change_errors: list[Image]


def assemble_maps(
    frames: xr.Dataset,
    whole: Estimate,
    years: Sequence[Estimate],
    travel: float,
    chunks: int | None = None,
) -> xr.Dataset:
    """Make the mean and the years, whose vectors follow the ice for `travel` years."""
    interval = frames.attrs["interval"]
    cells = Cells(
        mean=to_motion(whole, frames),
        of_summer=whole.mapped & (whole.of_summer | (interval < SHORT)),
        years=[to_motion(each, frames) for each in years],
        change_errors=[
            np.sqrt(each.noise**2 + unknown_variance(each, frames)) / interval for each in years
        ],
    )
    ground = frames[[name for name in ("glacier", "elevation") if name in frames]]
    fastest = max(abs(each.velocity).max() for each in (cells.mean, *cells.years))
    halo = SAMPLING_HALO + PATCH * math.ceil(fastest * travel / 2 / PATCH)
    assemble = partial(_assemble_chunk, ground, cells, travel, halo)

    shape = frames.glacier.shape
    windows = list_windows(shape, divide_evenly(shape, [chunks or max(shape)] * 2, PATCH))
    velocity = assemble(windows[0]) if len(windows) == 1 else _assemble_lazily(assemble, windows)
    axes = {axis: (axis, frames[axis].values, layer_attributes(axis)) for axis in YX}
    return velocity.assign_coords(axes)


def sample_flags(velocity: xr.Dataset) -> xr.Dataset:
    """Select the maps that the notes need; of a lazy velocity, compute an even sample."""
    sample = velocity[[name for name in ("vx", "v", "flags", "annual_flags") if name in velocity]]
    if not sample.chunks:
        return sample
    step = math.ceil(math.sqrt(velocity.v.size / MAX_SHOWN))
    return sample.thin(y=step, x=step).compute()


def _assemble_lazily(assemble: Any, windows: list[Window]) -> xr.Dataset:
    tasks = make_tasks(assemble, windows, "assemble")
    layers = {}
    for name, model in assemble(whole_of((PATCH, PATCH))).items():
        parts = [
            da.from_delayed(
                delayed(_select)(task, name), (*model.shape[:-2], *shape_of(window)), model.dtype
            )
            for task, window in zip(tasks, windows, strict=True)
        ]
        layers[name] = model.dims, join_windows(parts, windows), model.attrs
    return xr.Dataset(layers)


def _select(chunk: xr.Dataset, name: str) -> Any:
    return chunk[name].values


def _assemble_chunk(
    ground: xr.Dataset, cells: Cells, travel: float, halo: int, window: Window
) -> xr.Dataset:
    wide = overlap(window, whole_of(ground.glacier.shape), halo)
    surface = Surface(ground, wide)
    to_window = partial(_enlarge_motion, wide, surface.ice)
    velocity = surface.to_velocity(to_window(cells.mean), travel, True)
    years = []
    for motion, change in zip(cells.years, cells.change_errors, strict=True):
        year = surface.to_velocity(to_window(motion), travel, True)
        error = np.minimum(year.v_error.values, surface.metres * _repeat(change, wide))
        years.append(year.assign(v_change_error=year.v_error.copy(data=np.float32(error))))
    if years:
        velocity = with_years(velocity, years)
    of_summer = _repeat(cells.of_summer, wide) & surface.ice
    velocity[OF_SUMMER] = YX, of_summer.astype(np.int8), SUMMER_ATTRIBUTES
    return velocity.isel(dict(zip(YX, within(window, wide), strict=True)))


def _enlarge_motion(window: Window, ice: Mask, motion: Motion) -> Motion:
    """Bring a motion from the cells of the whole map to the pixels of a window."""
    missing = _repeat(motion.missing, window) | ~ice
    mapped = pad_to_patches(~missing)
    rows, columns = (
        slice(span.start // CELL, (span.start + length) // CELL)
        for span, length in zip(window, mapped.shape, strict=True)
    )
    pixels = whole_of(ice.shape)
    velocity = to_pixels(motion.velocity[:, rows, columns], mapped)[:, *pixels]
    sigma = continue_beyond(motion.sigma[:, rows, columns], ~motion.missing[rows, columns])
    return Motion(
        velocity=velocity * ~missing,
        sigma=enlarge(sigma, CELL)[:, *pixels],
        pairs=_repeat(motion.pairs, window),
        filled=_repeat(motion.filled, window) & ~missing,
        stationary=_repeat(motion.stationary, window) & ~missing,
        missing=missing,
    )


def _repeat(cells: Any, window: Window) -> Any:
    """Give each pixel of a window the value of its cell."""
    rows, columns = (np.arange(span.start, span.stop) // CELL for span in window)
    return cells[rows][:, columns]
