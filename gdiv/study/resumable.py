"""Write datasets of many scenes or pairs one by one, and resume after an interruption."""

import math
import os
import sys
from collections.abc import Hashable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Literal

import xarray as xr
from dask.base import tokenize
from tqdm import tqdm
from zarr.codecs import ZstdCodec

from gdiv.files import ZARR_ROOT, Location, publish, read_record, remove, write_json
from gdiv.formats import FORMAT, FORMAT_KEY
from gdiv.memory import return_freed_memory
from gdiv.study.cluster import connect
from gdiv.study.integrity import describe_damage, measure_size
from gdiv.study.parts import Part, batch_pairs, pair_tasks, scene_tasks
from gdiv.study.provenance import code_hash
from gdiv.study.space import check_space
from gdiv.study.storage import zarr_target
from gdiv.tasks import run_tasks
from gdiv.threads import single_blas_thread
from gdiv.velocity.annual import ROWS
from gdiv.velocity.grid_mapping import with_crs

__all__ = ["ATTEMPT", "write_dataset"]

#: Environment variable with a hash of all inputs of a notebook. If an interrupted run is repeated
#: with the same hash, its finished stores are kept.
ATTEMPT = "GDIV_ATTEMPT"

#: Dimensions along which a lazy dataset is written in parts.
Dimension = Literal["pair", "scene"]
_OPTIONS: dict[str, Any] = {"consolidated": False, "zarr_format": 3}


def write_dataset(
    dataset: xr.Dataset, path: Location, crs: int | str, journal: Path | None = None
) -> list[str]:
    """Write a dataset with its CRS as a Zarr store.

    A lazy dataset of pairs or scenes is computed and stored in parts: scenes, pairs, or the blocks
    of large pairs. A journal beside the store allows the next call with the same content to resume.
    If an interrupted notebook runs again, the stores that it had completed are kept. Reading a
    scene is retried; if it still fails, the scene is omitted from the store.

    Parameters
    ----------
    dataset : xarray.Dataset
        Dataset to write, lazy or in memory.
    path : Path or upath.UPath
        Store, replaced once the new one is complete.
    crs : int or str
        EPSG code or WKT of its coordinates.
    journal : Path, optional
        File that lists the stored parts; by default beside the store, which must then be local.

    Returns
    -------
    list of str
        Ids of the scenes that could not be read, each with the reason.

    Raises
    ------
    OSError
        If no scene could be read.
    """
    dataset = dataset.drop_encoding().drop_vars(("spatial_ref", "mapping"), errors="ignore")
    dataset = dataset.unify_chunks()
    attempt = os.environ.get(ATTEMPT, "")
    dataset = dataset.assign_coords(dataset.coords.to_dataset().compute().coords)
    coords = {str(name): dataset[name].values for name in dataset.coords}
    # A hash, because coordinates such as the map scale are as large as a scene.
    recipe = tokenize(dataset.attrs, coords, dict(dataset.chunks), attempt or code_hash())
    # Datasets computed from this store copy the time, so that they do not resume with changed
    # input.
    stamps = {"written": datetime.now(UTC).isoformat(), FORMAT_KEY: FORMAT}
    dataset = with_crs(dataset.assign_attrs(stamps), crs)
    partial = path.with_suffix(".part")
    journal = journal or Path(str(path)).with_suffix(".journal.json")
    dimension = _dimension_of_parts(dataset)
    if dimension and attempt and _is_complete(path, journal, recipe):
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
        with single_blas_thread():
            dataset.to_zarr(**zarr_target(partial), mode="w", encoding=encoding, **_OPTIONS)
    return_freed_memory()
    publish(partial, path)
    if dimension and attempt and not failed:
        write_json(journal, {"recipe": recipe, "complete": measure_size(path)})
    else:
        journal.unlink(missing_ok=True)
    # The journal no longer refers to the parts.
    remove(partial)
    remove(path.with_suffix(".part"))
    return [f"{dataset.scene.values[index]} {reason}" for index, reason in failed.items()]


def _dimension_of_parts(dataset: xr.Dataset) -> Dimension | None:
    """Dimension along which a lazy dataset is written in parts; None for one in memory."""
    if dataset.chunks:
        if "pair" in dataset.dims:
            return "pair"
        if "scene" in dataset.dims:
            return "scene"
    return None


def _write_parts(
    dataset: xr.Dataset, dimension: Dimension, partial: Location, journal: Path, recipe: str
) -> dict[int, str]:
    """Write the missing parts; return the scenes that failed, by index, with the reason."""
    dataset = _chunk_parts(dataset, dimension)
    done = _resume(journal, partial, recipe)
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


def _chunk_parts(dataset: xr.Dataset, dimension: Dimension) -> xr.Dataset:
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


def _is_complete(path: Location, journal: Path, recipe: str) -> bool:
    """Check whether an earlier call with the same recipe finished the store undamaged."""
    content = read_record(journal)
    complete = content.get("complete")
    return (
        content.get("recipe") == recipe
        and complete is not None
        and not describe_damage(path, complete)
    )


def _resume(journal: Path, partial: Location, recipe: str) -> set[Part]:
    """Parts that an interrupted call with the same recipe has written."""
    if not (partial / ZARR_ROOT).exists():
        return set()
    content = read_record(journal)
    done = content.get("done", []) if content.get("recipe") == recipe else []
    return {tuple(part) for part in done}


def _write_template(dataset: xr.Dataset, partial: Location, journal: Path) -> None:
    """Write the store without its data, and discard an earlier one."""
    journal.unlink(missing_ok=True)
    remove(partial)
    # Each block is written whole, but all pairs are read a few rows at a time.
    encoding = _checksum_encoding(dataset)
    for name, variable in dataset.data_vars.items():
        if variable.dims == ("pair", "y", "x"):
            chunks = (1, min(ROWS, dataset.sizes["y"]), variable.chunksizes["x"][0])
            encoding[name] = encoding.get(name, {}) | {"chunks": chunks}
    dataset.to_zarr(**zarr_target(partial), mode="w", compute=False, encoding=encoding, **_OPTIONS)


def _checksum_encoding(dataset: xr.Dataset) -> dict[Any, dict[str, Any]]:
    """Encoding that adds a checksum to each chunk, so that flipped bits are found."""
    codec = ZstdCodec(level=0, checksum=True)
    return {name: {"compressors": (codec,)} for name in dataset.variables}


def _without_scenes(failed: set[int], partial: Location, whole: Location) -> Location:
    """Copy the store `partial` to `whole` without the scenes that failed."""
    remove(whole)
    with xr.open_zarr(**zarr_target(partial), consolidated=False) as written:
        kept = [index for index in range(written.sizes["scene"]) if index not in failed]
        selected = written.isel(scene=kept).drop_encoding().chunk(scene=1)
        selected.to_zarr(**zarr_target(whole), encoding=_checksum_encoding(selected), **_OPTIONS)
    return whole
