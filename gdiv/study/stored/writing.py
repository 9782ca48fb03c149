"""Write and read results, each kind in one format; large datasets resume after an interruption.

A lazy dataset is written in parts: scenes, pairs, or blocks of pairs. Each part is written where it
is computed, so on a cluster no pixel passes through the client.
"""

import json
import math
import os
import sys
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator
from datetime import UTC, datetime
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Any
from uuid import uuid4

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
import zarr
from dask.array.core import slices_from_chunks
from dask.base import tokenize
from dask.delayed import Delayed
from dask.highlevelgraph import HighLevelGraph
from tqdm import tqdm
from zarr.codecs import BloscCodec, Crc32cCodec

from gdiv.base.errors import UnreachableError, redacted, requires, short_message
from gdiv.base.escaping import read_csv, write_csv
from gdiv.base.files import ZARR_ROOT, Location, read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.installation import code_hash
from gdiv.base.parallel import (
    count_threads,
    load_in_task,
    make_tasks,
    return_freed_memory,
    run_tasks,
    showing_progress,
    single_blas_thread,
)
from gdiv.base.safe_writing import publish, remove, replacing, write_json, write_shapes
from gdiv.scenes.archive_stack import describe_loss
from gdiv.scenes.grid import with_crs
from gdiv.scenes.rasters import DamageError
from gdiv.scenes.stac_items import dictionary
from gdiv.study.stored.cluster import connect
from gdiv.study.stored.results import Kind, describe_damage, measure_size
from gdiv.study.stored.run_record import zarr_target
from gdiv.study.stored.workspace import check_space, relative

#: Attribute, or column, that marks synthetic results in every dataset and table.
MARK = "synthetic"
#: Columns read as text, even if all their values look like numbers.
TEXT_COLUMNS = ("id", "reference", "secondary", "name", "baseline")
#: Maximum number of values of a variable whose pairs are stored and read whole. For so few, the
#: tasks of smaller chunks take longer than the computation.
MAX_SMALL = 2**23
#: Rows of a stored chunk of one large pair.
ROWS = 128
#: Environment variable with a hash of the code and settings of a notebook. If an interrupted run is
#: repeated with the same hash and inputs, its finished stores are kept.
ATTEMPT = "GDIV_ATTEMPT"
_OPTIONS: dict[str, Any] = {"consolidated": False, "zarr_format": 3}
#: Index of a scene, or indices of a pair and of a block of it.
Part = tuple[int, ...]
#: Chunks of a scene that are requested at the same time, to hide the latency of an archive.
READERS = 4
#: Bytes above which the variables of a scene are stored one by one; reading takes four times that.
MAX_SCENE = 2e8


def read_result(path: Location, kind: Kind) -> Any:
    """Read a lazy dataset, a table, STAC items, a network, shapes, or the value of a JSON file."""
    if kind == "dataset":
        return _read_dataset(path)
    file = Path(str(path))
    if kind == "table":
        return _read_table(file)
    if kind == "shapes":
        return gpd.read_file(file)
    if kind in ("items", "json"):
        content = json.loads(file.read_text(encoding="utf-8"))
        return content["features"] if kind == "items" else content
    with requires("train", f"reading {file.name}"):
        from gdiv.raft.weights import load_weights
    return load_weights(file)[0]


def _read_dataset(path: Location) -> xr.Dataset:
    """Open a dataset. Small pairs are read whole, and large ones in whole rows."""
    dataset = xr.open_zarr(**zarr_target(path), consolidated=False)
    pairs = [array for array in dataset.variables.values() if {"pair", "x"} <= set(array.dims)]
    if pairs and all(array.size <= MAX_SMALL for array in pairs):
        return xr.open_zarr(**zarr_target(path), consolidated=False, chunks=-1)
    if any(len(array.chunksizes["x"]) > 1 for array in pairs):
        return xr.open_zarr(**zarr_target(path), consolidated=False, chunks={"x": -1})
    return dataset


def _read_table(path: Path) -> pd.DataFrame:
    table = read_csv(path, TEXT_COLUMNS)
    dates = [column for column in table if column == "date" or column.endswith("_date")]
    table = table.astype(dict.fromkeys(dates, "datetime64[ns]"))
    return table.drop(columns=MARK, errors="ignore")


def write_result(
    value: Any,
    path: Location,
    kind: Kind,
    crs: int | str,
    card: dict[str, str],
    journal: Path | None = None,
    inputs: object = None,
    accept: Callable[[Any], None] | None = None,
) -> None:
    """Write a result, completely or not at all; see `write_dataset` for the other arguments.

    `card` is the provenance. Weights store all of it, tables and datasets only the synthetic mark.
    """
    marks = {MARK: card[MARK]} if MARK in card else {}
    if kind == "dataset":
        for scene in write_dataset(value.assign_attrs(marks), path, crs, journal, inputs, accept):
            print(f"omitted: {scene}")
        return
    if accept:
        accept(value)
    file = Path(str(path))
    if kind == "table":
        with replacing(file) as partial:
            write_csv(value.assign(**marks), partial)
    elif kind == "shapes":
        write_shapes(value, file, driver="GeoJSON")
    elif kind == "json":
        write_json(file, value)
    elif kind == "items":
        write_json(file, {"type": "FeatureCollection", "features": value})
    else:
        from gdiv.raft.weights import save_weights

        save_weights(value, file, **card)


def move_links(items: list[dict[str, Any]], folder: Path) -> list[dict[str, Any]]:
    """Copy STAC items, with their links to local files relative to a folder.

    User names, passwords and queries are removed from all URLs. So are signatures, which are
    recreated when a link is used.
    """
    moved = []
    for item in map(_without_secrets, items):
        assets = {}
        for name, asset in dictionary(item.get("assets")).items():
            link = dictionary(asset).get("href")
            if link and isinstance(link, str):
                moved_link = link if "://" in link else relative(link, folder)
                assets[name] = asset | {"href": moved_link}
        moved.append(item | {"assets": assets, "links": []})
    return moved


def _without_secrets(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_secrets(each) for key, each in value.items()}
    if isinstance(value, list):
        return [_without_secrets(each) for each in value]
    return redacted(value) if isinstance(value, str) and "://" in value else value


def write_dataset(
    dataset: xr.Dataset,
    path: Location,
    crs: int | str,
    journal: Path | None = None,
    inputs: object = None,
    accept: Callable[[Any], None] | None = None,
) -> list[str]:
    """Write a dataset with its CRS as a Zarr store, which is replaced once the new one is complete.

    `journal` lists the stored parts, so that a call with the same `inputs` resumes; by default it
    is beside the store, which must then be local. An interrupted notebook keeps completed stores.
    Scenes that fail in several attempts are omitted, and their ids returned with the reason.
    `accept` gets the dataset without them, and raises an error to keep the earlier store.
    """
    dataset = dataset.drop_encoding().drop_vars(("spatial_ref", "mapping"), errors="ignore")
    dataset = dataset.unify_chunks()
    attempt = os.environ.get(ATTEMPT, "")
    dataset = dataset.assign_coords(dataset.coords.to_dataset().compute().coords)
    coords = {str(name): dataset[name].values for name in dataset.coords}
    # A hash, because coordinates such as the map scale are as large as a scene.
    recipe = tokenize(dataset.attrs, coords, dict(dataset.chunks), attempt or code_hash(), inputs)
    # Datasets computed from this store copy the time, so that they do not resume with changed
    # input.
    stamps = {"written": datetime.now(UTC).isoformat(), FORMAT_KEY: FORMAT}
    dataset = with_crs(dataset.assign_attrs(stamps), crs)
    partial = path.with_suffix(".part")
    journal = journal or Path(str(path)).with_suffix(".journal.json")
    along = [name for name in ("pair", "scene") if name in dataset.dims]
    dimension = along[0] if dataset.chunks and along else None  # one in memory is written whole
    complete = _read_progress(journal, recipe).get("complete") if dimension and attempt else None
    if complete is not None and not describe_damage(path, complete):
        print(f"{path.stem}: finished before the interruption, kept")
        return []
    check_space(dataset, path)
    connect()
    failed: dict[int, str] = {}
    if dimension:
        failed = _write_parts(dataset, dimension, partial, journal, recipe)
        if failed:
            partial = _without_scenes(set(failed), partial, path.with_suffix(".whole.part"))
    else:
        remove(partial)
        encoding = _checksum_encoding(dataset)
        with single_blas_thread(), showing_progress(path.stem):
            dataset.to_zarr(**zarr_target(partial), mode="w", encoding=encoding, **_OPTIONS)
    return_freed_memory()
    if accept:
        accept(dataset.drop_isel(scene=list(failed)) if failed else dataset)
    publish(partial, path)
    if dimension and attempt and not failed:
        write_json(journal, {"recipe": recipe, "complete": measure_size(path)})
    else:
        journal.unlink(missing_ok=True)
    # The journal no longer refers to the parts.
    remove(partial)
    remove(path.with_suffix(".part"))
    return [f"{dataset.scene.values[index]} {reason}" for index, reason in failed.items()]


def _write_parts(
    dataset: xr.Dataset, dimension: str, partial: Location, journal: Path, recipe: str
) -> dict[int, str]:
    """Write the missing parts; return the scenes that failed, by index, with the reason."""
    dataset = _chunk_parts(dataset, dimension)
    progress = _read_progress(journal, recipe) if (partial / ZARR_ROOT).exists() else {}
    done: set[Part] = {tuple(part) for part in progress.get("done", [])}
    if not done:
        _write_template(dataset, partial, journal)
    plan_tasks = pair_tasks if dimension == "pair" else scene_tasks
    tasks = plan_tasks(dataset, zarr_target(partial) | _OPTIONS)
    waiting = {part: task for part, task in tasks.items() if part not in done}
    unit = dimension if len(tasks) == dataset.sizes[dimension] else "block"
    bar = tqdm(total=len(tasks), initial=len(done), desc=partial.stem, unit=unit, file=sys.stdout)
    failed: dict[int, str] = {}

    def record(part: Part, reason: str | None) -> None:
        if reason:
            failed[part[0]] = reason
        else:
            done.add(part)
            write_json(journal, {"recipe": recipe, "done": sorted(done)}, indent=None)
        bar.update()

    with bar:
        for batch in batch_pairs(waiting) if dimension == "pair" else [waiting]:
            run_tasks(batch, record)
    if len(failed) == len(tasks):
        raise OSError(f"none of the {len(tasks)} scenes could be read; first error: {failed[0]}")
    return dict(sorted(failed.items()))


def _chunk_parts(dataset: xr.Dataset, dimension: str) -> xr.Dataset:
    """Give each part its own chunks, and load the rest, so that it is stored with the template."""
    parts = {}
    for name, array in dataset.items():
        if dimension in array.dims:
            chunks = {axis: _block_sizes(dataset, axis) for axis in array.dims}
            parts[name] = array.variable.chunk(chunks | {dimension: 1})
    return dataset.drop_vars(parts).compute().assign(parts)


def _block_sizes(dataset: xr.Dataset, axis: Hashable) -> int | tuple[int, ...]:
    """Chunks along an axis, changed only if two blocks would write the same file of the store."""
    if axis not in ("y", "x") or axis not in dataset.chunks:
        return -1
    sizes = dataset.chunks[axis]
    regular = ROWS * math.ceil(sizes[0] / ROWS)
    return sizes if set(sizes[:-1]) <= {regular} else regular


def _read_progress(journal: Path, recipe: str) -> dict[str, Any]:
    """Journal of an earlier call with the same recipe: the parts done, or the complete store."""
    content = read_record(journal)
    return content if content.get("recipe") == recipe else {}


def _write_template(dataset: xr.Dataset, partial: Location, journal: Path) -> None:
    """Write the store without its data, and discard an earlier one."""
    journal.unlink(missing_ok=True)
    remove(partial)
    # Each block is written whole, but all pairs are read a few rows at a time.
    encoding = _checksum_encoding(dataset)
    for name, variable in dataset.data_vars.items():
        if variable.dims == ("pair", "y", "x"):
            rows = variable.chunksizes["y"][0] if variable.size <= MAX_SMALL else ROWS
            chunks = (1, min(rows, dataset.sizes["y"]), variable.chunksizes["x"][0])
            encoding[name] = encoding.get(name, {}) | {"chunks": chunks}
    dataset.to_zarr(**zarr_target(partial), mode="w", compute=False, encoding=encoding, **_OPTIONS)


def _checksum_encoding(dataset: xr.Dataset) -> dict[Any, dict[str, Any]]:
    """Encoding that adds a checksum to each chunk, so that flipped bits are found."""
    # For measured floats, this is smaller than Zstandard and nearly four times as fast. Results are
    # identified by their bytes, so with another codec, a repeated notebook would outdate the rest.
    codec = BloscCodec(cname="lz4", shuffle="shuffle")
    if "useful" in dataset.coords:  # the cube of all scenes
        # The whole numbers of an archive take a quarter less with this one.
        codec = BloscCodec(cname="zstd", clevel=1, shuffle="bitshuffle")
    return {name: {"compressors": (codec, Crc32cCodec())} for name in dataset.variables}


def _without_scenes(failed: set[int], partial: Location, whole: Location) -> Location:
    remove(whole)
    with xr.open_zarr(**zarr_target(partial), consolidated=False) as written:
        kept = [index for index in range(written.sizes["scene"]) if index not in failed]
        selected = written.isel(scene=kept).drop_encoding().chunk(scene=1)
        selected.to_zarr(**zarr_target(whole), encoding=_checksum_encoding(selected), **_OPTIONS)
    return whole


def scene_tasks(dataset: xr.Dataset, target: dict[str, Any]) -> dict[Part, Delayed]:
    """Make one task per scene, which stores it with the arguments `target` of ``to_zarr``.

    The store must have the variables. A task returns None, or the reason why its scene could not
    be read: one bad file must not end a long load, but a failed request does.
    """
    scenes = _select_variables(dataset, "scene")
    is_large = scenes.nbytes > MAX_SCENE * dataset.sizes["scene"]
    groups = [scenes[[name]] for name in scenes] if is_large else [scenes]

    def store_scene(index: int) -> str | None:
        region = {"scene": slice(index, index + 1)}
        for group in groups:
            try:
                scene = load_in_task(group.isel(region), READERS)
            except UnreachableError:
                raise
            except DamageError as error:
                return describe_loss(error)
            except (OSError, RuntimeError) as error:
                return f"could not be read ({short_message(error)})"
            scene.to_zarr(region=region, **target)
        return None

    tasks = make_tasks(store_scene, range(dataset.sizes["scene"]), "store_scene")
    return {(index,): task for index, task in enumerate(tasks)}


def pair_tasks(dataset: xr.Dataset, target: dict[str, Any]) -> dict[Part, Delayed]:
    """Make one task per pair or block of a large pair, ordered by pair, as in `scene_tasks`.

    The dataset has one chunk per pair, and equal chunks along ``y`` and ``x`` in all variables. No
    two may share a chunk of the store. Numbers of a whole pair are stored with its first block.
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
    """Group tasks, ordered by pair, into batches of whole pairs with a task for every thread.

    If all pairs were computed together, the scenes that they share would stay in memory. The size
    of a batch follows the workers that join or leave a cluster.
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
    location = {key: target.get(key) for key in ("store", "storage_options", "zarr_format")}
    for (name, axes), array in zip(layout.items(), arrays, strict=True):
        place = {str(axis): region[axis] for axis in axes}
        if array.dtype.kind == "f":  # xarray has nothing to encode, and would open every variable
            zarr.open_array(path=str(name), mode="r+", **location)[*place.values()] = array
        else:
            xr.Dataset({name: (axes, array)}).to_zarr(region=place, **target)
