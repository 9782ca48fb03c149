"""Tasks that write the parts of a lazy dataset to its store: scenes, pairs, or blocks of pairs.

Each part is written where it is computed, so on a cluster no pixel passes through the client.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterator
from itertools import groupby
from typing import Any

import xarray as xr
from dask.array.core import slices_from_chunks
from dask.delayed import Delayed, delayed

from gdiv.files import retry, short_message
from gdiv.tasks import count_threads, make_tasks

__all__ = ["Part", "batch_pairs", "pair_tasks", "scene_tasks"]

#: Index of a scene or pair, and the first row and column of a block of it.
Part = tuple[int, int, int]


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
            scene = retry(lambda: scenes.isel(region).compute(scheduler="threads"))
        except (OSError, RuntimeError) as error:
            return f"could not be read ({short_message(error)})"
        scene.to_zarr(region=region, **target)
        return None

    tasks = make_tasks(store_scene, range(dataset.sizes["scene"]), "store_scene")
    return {(index, 0, 0): task for index, task in enumerate(tasks)}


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
    variables: dict[Part, dict[Hashable, Any]] = defaultdict(dict)
    regions: dict[Part, dict[Hashable, slice]] = defaultdict(dict)
    for name, variable in _select_variables(dataset, "pair").items():
        # Optimising the variables separately could give each its own copy of the match.
        chunks = variable.data.to_delayed(optimize_graph=False)
        for chunk, slices in zip(chunks.flat, slices_from_chunks(variable.chunks), strict=True):
            region = dict(zip(variable.dims, slices, strict=True))
            starts = {dimension: span.start for dimension, span in region.items()}
            part = (starts["pair"], starts.get("y", 0), starts.get("x", 0))
            variables[part][name] = (variable.dims, chunk)
            regions[part] |= region
    store = delayed(_store_block)
    return {part: store(variables[part], regions[part], target) for part in sorted(variables)}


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
    """Select the variables along a dimension, without coordinates, which are stored already."""
    names = [name for name in dataset.data_vars if dimension in dataset[name].dims]
    return dataset.drop_vars(list(dataset.coords))[names]


def _store_block(
    variables: dict[Hashable, Any], region: dict[str, slice], target: dict[str, Any]
) -> None:
    """Write computed variables to their region of the store."""
    xr.Dataset(variables).to_zarr(region=region, **target)
