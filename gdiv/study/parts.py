"""Tasks that write the parts of a lazy dataset to its store: scenes, pairs, or blocks of pairs.

Each part is written where it is computed, so on a cluster no pixel passes through the client.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from functools import partial
from itertools import groupby
from typing import Any
from uuid import uuid4

import numpy as np
import numpy.typing as npt
import xarray as xr
from dask.array.core import slices_from_chunks
from dask.delayed import Delayed
from dask.highlevelgraph import HighLevelGraph

from gdiv.files import retry, short_message
from gdiv.tasks import count_threads, load_in_task, make_tasks

__all__ = ["Part", "batch_pairs", "pair_tasks", "scene_tasks"]

#: Index of a scene, or indices of a pair and of a block of it.
Part = tuple[int, ...]
#: Chunks of a scene that are requested at the same time, to hide the latency of an archive.
READERS = 4


def scene_tasks(dataset: xr.Dataset, target: dict[str, Any]) -> dict[Part, Delayed]:
    """Make one task per scene, which reads and stores it.

    Parameters
    ----------
    dataset : xarray.Dataset
        Lazy dataset with the dimension ``scene``.
    target : dict
        Arguments of `xarray.Dataset.to_zarr` for a store that already has the variables.

    Returns
    -------
    dict of Part to dask.delayed.Delayed
        Tasks that return None, or the reason why the scene could not be read in several attempts.
        One bad file must not end a long load.
    """
    scenes = _select_variables(dataset, "scene")

    def store_scene(index: int) -> str | None:
        region = {"scene": slice(index, index + 1)}
        try:
            scene = retry(lambda: load_in_task(scenes.isel(region), READERS))
        except (OSError, RuntimeError) as error:
            return f"could not be read ({short_message(error)})"
        scene.to_zarr(region=region, **target)
        return None

    tasks = make_tasks(store_scene, range(dataset.sizes["scene"]), "store_scene")
    return {(index,): task for index, task in enumerate(tasks)}


def pair_tasks(dataset: xr.Dataset, target: dict[str, Any]) -> dict[Part, Delayed]:
    """Make one task per pair, or per block of a large pair, which stores all of its variables.

    Parameters
    ----------
    dataset : xarray.Dataset
        Lazy dataset with one chunk per pair, and equal chunks along ``y`` and ``x`` in all
        variables. No two of its chunks may share a chunk of the store.
    target : dict
        As in `scene_tasks`.

    Returns
    -------
    dict of Part to dask.delayed.Delayed
        Tasks, ordered by pair. Numbers of a whole pair are stored with its first block.
    """
    pairs = _select_variables(dataset, "pair")
    keys: dict[Part, dict[Hashable, Any]] = defaultdict(dict)
    regions: dict[Part, dict[Hashable, slice]] = defaultdict(dict)
    for name, array in pairs.items():
        indices = np.ndindex(array.data.numblocks)
        for index, slices in zip(indices, slices_from_chunks(array.chunks), strict=True):
            position = dict(zip(array.dims, index, strict=True))
            part: Part = (position["pair"], position.get("y", 0), position.get("x", 0))
            keys[part][name] = (array.data.name, *index)
            regions[part].update(zip(array.dims, slices, strict=True))
    # One layer for all parts, because each call of `delayed` would traverse the whole graph.
    label = f"store_block-{uuid4().hex}"
    layer: dict[Any, Any] = {}
    for part, inputs in keys.items():
        layout = {name: pairs.variables[name].dims for name in inputs}
        store = partial(_store_block, target, regions[part], layout)
        layer[label, *part] = (store, *inputs.values())
    graph = HighLevelGraph.from_collections(label, layer, [array.data for array in pairs.values()])
    return {part: Delayed((label, *part), graph, layer=label) for part in sorted(keys)}


def batch_pairs(tasks: dict[Part, Delayed]) -> Iterator[dict[Part, Delayed]]:
    """Group tasks into batches of whole pairs, each with a task for every thread.

    If all pairs were computed together, the scenes that they share would stay in memory.

    Parameters
    ----------
    tasks : dict of Part to dask.delayed.Delayed
        Tasks, ordered by pair.

    Yields
    ------
    dict of Part to dask.delayed.Delayed
        The next batch. Its size follows the workers that join or leave a cluster.
    """
    batch: dict[Part, Delayed] = {}
    for _, parts in groupby(tasks, key=lambda part: part[0]):
        batch |= {part: tasks[part] for part in parts}
        if len(batch) >= count_threads():
            yield batch
            batch = {}
    if batch:
        yield batch


def _select_variables(dataset: xr.Dataset, dimension: str) -> xr.Dataset:
    """Select the variables along a dimension, without coordinates, which are already stored."""
    names = [name for name in dataset.data_vars if dimension in dataset[name].dims]
    return dataset.drop_vars(list(dataset.coords))[names]


def _store_block(
    target: dict[str, Any],
    region: dict[Any, slice],
    layout: dict[Hashable, tuple[Hashable, ...]],
    *arrays: npt.NDArray[Any],
) -> None:
    """Write arrays to a region of the store; `layout` has their names and dimensions."""
    block = {name: (layout[name], array) for name, array in zip(layout, arrays, strict=True)}
    xr.Dataset(block).to_zarr(region=region, **target)
