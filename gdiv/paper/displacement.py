"""Displacement of the pairs of a cube, with one Dask task per pair or block."""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import pairwise, product
from typing import Any, NamedTuple, TypeAlias

import dask.array as da
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.formats import STATED_CHAIN, with_scene_ids
from gdiv.base.parallel import load_in_task, make_tasks
from gdiv.catalog import Chain
from gdiv.pixels.arrays import Component, Flow, Image, Layers, Mask
from gdiv.pixels.matching import rate_match

#: Units and names of the variables, in the order of `rate_match`.
LAYERS = {
    "u": {"units": "pixel", "long_name": "displacement along columns"},
    "v": {"units": "pixel", "long_name": "displacement along rows"},
    "quality": {"units": "1", "long_name": "local correlation after the match"},
}
#: Their values at a pixel without a vector.
NO_VECTOR = np.array([np.nan, np.nan, 0], np.float32)
#: Attributes of the cube that a displacement keeps.
INHERITED = ("spacing", "crs", "synthetic")
#: Maximum number of pixels of a scene that is matched whole.
LARGE = 2000 * 2000
#: Side of a block and width of its halo, pixels: multiples of the coarsest pixels of Horn-Schunck
#: and of the cells of RAFT. For motion of up to 60 px, a wider halo does not reduce the errors.
BLOCK = 1024
HALO = 64
#: Minimum side of a scene in pixels, required by OpenCV's DIS.
MIN_SIDE = 12
#: Takes the reference and the secondary, and returns ``u`` and ``v`` in pixels.
Solver: TypeAlias = Callable[[Image, Image], tuple[Component, Component] | Flow]


class BlockWindow(NamedTuple):
    """Slices of one block, each a pair for rows and columns."""

    inner: tuple[slice, ...]  # the block in the image
    outer: tuple[slice, ...]  # the block and its halo in the image, cut at the frame
    kept: tuple[slice, ...]  # the block in the window `outer`


def block_windows(shape: tuple[int, ...], block: int, halo: int) -> Iterator[BlockWindow]:
    """Cut an image into blocks, row by row; a remainder below half a block joins the last."""
    axes = []
    for side in shape:
        edges = [0, *range(block, side - (block - 1) // 2, block), side]
        spans = []
        for start, stop in pairwise(edges):
            first, last = max(start - halo, 0), min(stop + halo, side)
            kept = slice(start - first, stop - first)
            spans.append((slice(start, stop), slice(first, last), kept))
        axes.append(spans)
    return (BlockWindow(*zip(*spans, strict=True)) for spans in product(*axes))


def match_pairs(
    cube: xr.Dataset, pairs: pd.DataFrame, chain: Chain, solve: Solver, within: Mask | None = None
) -> xr.Dataset:
    """Match every pair lazily, as `gdiv.label_pairs` describes, with any solver.

    A large pair has one task per block, which reads only its own window of the two scenes. The
    window has a halo, without which the blocks would leave seams.
    """
    if not len(pairs):
        raise ValueError(
            "there is no pair to match; see the scene table for the scenes of each season"
        )
    images = with_scene_ids(cube).reflectance
    shape = images.shape[-2:]
    wanted = np.ones(shape, bool) if within is None else np.asarray(within, bool)
    if wanted.shape != shape:
        raise ValueError(f"within has the shape {wanted.shape}, but the scenes have {shape}")
    if min(shape) < MIN_SIDE:
        raise ValueError(f"scenes must have at least {MIN_SIDE} pixels per side, got {shape}")
    if not chain.registration:
        pairs = pairs.assign(shift_x=0.0, shift_y=0.0)

    # The tasks load the scenes themselves. As their inputs, whole scenes would stay in memory.
    ends = zip(pairs.reference, pairs.secondary, strict=True)
    scenes = [images.sel(scene=list(names)).data for names in ends]
    shifts = pairs[["shift_x", "shift_y"]].to_numpy(np.float32)
    windows = list(block_windows(shape, BLOCK if wanted.size > LARGE else max(shape), HALO))
    work = partial(_match_block, solve, scenes, shifts, wanted, windows)
    tasks = make_tasks(work, list(np.ndindex(len(pairs), len(windows))), "match")
    starts = range(0, len(tasks), len(windows))
    matched = [_join_blocks(tasks[start : start + len(windows)], windows) for start in starts]

    layers = {
        name: (("pair", "y", "x"), layer, attributes)
        for (name, attributes), layer in zip(LAYERS.items(), da.stack(matched, 1), strict=True)
    }
    # A lazy coordinate would not be stored with the pairs.
    grid = images.coords.to_dataset().drop_dims(images.dims[:-2]).compute().coords
    attributes = {name: cube.attrs[name] for name in INHERITED if cube.attrs.get(name)}
    attributes[STATED_CHAIN] = chain.model_dump_json()
    return xr.Dataset(layers, {**grid, **_pair_coordinates(pairs)}, attributes)


def _match_block(
    solve: Solver,
    scenes: list[Any],
    shifts: Layers,
    wanted: Mask,
    windows: list[BlockWindow],
    task: tuple[int, int],
) -> Layers:
    """Compute the `LAYERS` of one block of one pair; `task` has the numbers of pair and block."""
    pair, block = task
    window = windows[block]
    wanted = wanted[window.outer]
    layers = np.empty((len(LAYERS), *wanted.shape), np.float32)
    if wanted[window.kept].any():
        box = _find_box(wanted)
        reference, secondary = load_in_task(scenes[pair][..., *window.outer][..., *box])
        flow = np.asarray(solve(reference, secondary), np.float32)
        if reference.ndim == 3:  # the first band rates the match
            reference, secondary = reference[0], secondary[0]
        layers[:, *box] = rate_match(reference, secondary, flow)
    layers[:, ~wanted] = NO_VECTOR[:, None]
    own = layers[:, *window.kept].copy()
    own[:2] -= shifts[pair, :, None, None]
    return own


def _find_box(wanted: Mask) -> tuple[slice, ...]:
    """Find the rectangle around some pixels, with a halo."""
    ends = (np.flatnonzero(wanted.any(axis))[[0, -1]] for axis in (1, 0))
    return tuple(slice(max(first - HALO, 0), last + 1 + HALO) for first, last in ends)


def _join_blocks(tasks: list[Any], windows: list[BlockWindow]) -> Any:
    """Join the tasks of one pair into a lazy array ``(layer, y, x)``."""
    rows: dict[int, list[Any]] = {}
    for task, window in zip(tasks, windows, strict=True):
        shape = len(LAYERS), *(span.stop - span.start for span in window.inner)
        top = window.inner[0].start
        rows.setdefault(top, []).append(da.from_delayed(task, shape, np.float32))
    return da.block(list(rows.values()))


def list_matched(displacement: xr.Dataset) -> pd.DataFrame:
    """List the pairs of a displacement, so that another method can match the same ones.

    Parameters
    ----------
    displacement : xarray.Dataset
        From `gdiv.label_pairs` or `gdiv.predict_pairs`.

    Returns
    -------
    pandas.DataFrame
        A table of pairs, as these functions take it.
    """
    columns = {name: each for name, each in displacement.coords.items() if each.dims == ("pair",)}
    return pd.DataFrame({name: each.values for name, each in columns.items()})


def _pair_coordinates(pairs: pd.DataFrame) -> dict[str, Any]:
    coordinates: dict[str, Any] = {"pair": np.arange(len(pairs))}
    for name in ("reference", "secondary"):
        ids = np.array(list(pairs[name]), dtype=np.dtypes.StringDType())
        coordinates[name] = ("pair", ids)
    for name in ("reference_date", "secondary_date"):
        coordinates[name] = ("pair", pairs[name].to_numpy("datetime64[ns]"))
    for name in ("days", "years", "shift_x", "shift_y"):
        coordinates[name] = ("pair", pairs[name].to_numpy())
    return coordinates
