"""Detect damaged results by recording the size and hash of each file and checking them on use.

Reading a whole store takes too long when it is opened, or when it is on an object store. Then only
its metadata and the names and sizes of its files are compared. Each chunk has a checksum of its
own, so that flipped bits are still detected when it is read.
"""

import hashlib
import os
from contextlib import suppress
from pathlib import Path
from typing import Any

import rasterio
import xarray as xr

from gdiv.files import ZARR_ROOT, Location, hash_file, list_files, short_message
from gdiv.study.journal import JOURNAL
from gdiv.study.results import locate
from gdiv.study.run_record import RECORD, State, check_record, read_run, write_run
from gdiv.study.storage import STORAGE, choose_storage, zarr_target
from gdiv.study.workspace import StudyError, locked

__all__ = [
    "BRIEF",
    "OWN",
    "RECORD",
    "check_run",
    "describe_damage",
    "find_damage",
    "measure_size",
    "recorded_sizes",
    "update_size",
]

#: Entry of the record with the results that were saved outside a run.
OWN = "own"
#: Files with the metadata of a store, in both formats of Zarr.
METADATA = (ZARR_ROOT, ".zarray", ".zattrs", ".zgroup", ".zmetadata")
#: Files that GDAL and file managers add to what they open.
FOREIGN = (".aux.xml", ".DS_Store", "Thumbs.db")
#: Length of a record that hashes every file of a store, and of one that hashes its metadata.
WHOLE, BRIEF = 4, 3
#: Stands for the record of a store in which an unreadable chunk was found.
UNREADABLE = "unreadable"


def measure_size(path: Location) -> list[Any]:
    """Record the size and hash of a file or a store.

    Parameters
    ----------
    path : Path or upath.UPath
        File, folder or store.

    Returns
    -------
    list
        For a file: 1, bytes, and a hash. For a store: number of files, bytes, a hash of its
        metadata and, if it is local, a hash of all its files.
    """
    return _measure(path, WHOLE)


def _measure(path: Location, length: int) -> list[Any]:
    """The record of a file or store; a whole store is read only if `length` asks for that."""
    if isinstance(path, Path) and path.is_file():
        return [1, path.stat().st_size, hash_file(path)[:16]]
    sizes = {name: size for name, size in list_files(path).items() if not name.endswith(FOREIGN)}
    hashed = [[name for name in sizes if name.endswith(METADATA)]]
    if length >= WHOLE and isinstance(path, Path):
        hashed.append(list(sizes))
    texts = (repr([sizes, [hash_file(path / name)[:16] for name in names]]) for names in hashed)
    digests = [hashlib.sha256(text.encode()).hexdigest()[:16] for text in texts]
    return [len(sizes), sum(sizes.values()), *digests]


def describe_damage(path: Location, recorded: list[Any]) -> str:
    """Describe the difference between a result and its record.

    Parameters
    ----------
    path : Path or upath.UPath
        File or store.
    recorded : list
        From `measure_size`, or the beginning of such a list, which is checked faster.

    Returns
    -------
    str
        The difference; empty if there is none.
    """
    if not path.exists():
        return "it is missing"
    if recorded == [UNREADABLE]:
        return "a chunk cannot be read"
    found = _measure(path, len(recorded))
    if found[: len(recorded)] == recorded:
        return ""
    if found[0] != recorded[0]:
        return f"it has {found[0]} files instead of {recorded[0]}"
    if found[1] != recorded[1]:
        return f"it has {found[1]} bytes instead of {recorded[1]}"
    return "its content has changed"


def find_damage(folder: Path, measures: dict[str, list[Any]]) -> dict[str, str]:
    """Compare results with their records.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    measures : dict of str to list
        From `measure_size`, by the path of the result below the folder.

    Returns
    -------
    dict of str to str
        Fault of each damaged result.
    """
    faults = {name: describe_damage(locate(folder, name), each) for name, each in measures.items()}
    return {name: fault for name, fault in faults.items() if fault}


def check_run(folder: Path) -> dict[str, str]:
    """Check every file that a run has recorded.

    Results without a hash of their content, on an object store or of an earlier format, are read.
    An unreadable one is marked in the record, so that the next run computes it again.

    Parameters
    ----------
    folder : Path
        Folder of the run.

    Returns
    -------
    dict of str to str
        Fault of each result, by its path; empty if there is none.
    """
    found = check_record(folder)
    if found.get(STORAGE):  # the datasets cannot be found
        return found
    choose_storage(folder)
    own = read_run(folder).get(OWN, {}).get("measures", {})
    for name, recorded in (_unmeasured(folder) | recorded_sizes(folder)).items():
        path = locate(folder, name)
        if name in own and not path.exists():
            continue  # only its owner can have removed it
        found[name] = describe_damage(path, recorded)
        if not found[name] and len(recorded) < (WHOLE if path.suffix == ".zarr" else BRIEF):
            found[name] = _unreadable(path)
            if found[name]:
                with suppress(StudyError), locked(folder):  # unless read-only, or in use
                    _replace_measure(folder, name, [UNREADABLE])
        if found[name] and name in own:
            found[name] += "; no notebook made it, so save it again"
    return found


def _unmeasured(folder: Path) -> dict[str, list[Any]]:
    """Empty records for the results, and the remaining products, of formats 0 and 1."""
    names = [name for entry in _entries(read_run(folder)) for name in entry.get("outputs", [])]
    return {
        name: []
        for name in names
        if name.startswith("data/") or (name.startswith("products/") and (folder / name).exists())
    }


def _unreadable(path: Location) -> str:
    """Reason why a store or a GeoTIFF cannot be read; empty if it can, and for other files."""
    try:
        if path.suffix == ".tif":
            with rasterio.open(path) as image:
                image.read()
        elif path.suffix == ".zarr":
            with xr.open_zarr(**zarr_target(path), consolidated=False, chunks={}) as data:
                for variable in data.variables.values():
                    if variable.chunks is not None:
                        for block in variable.data.blocks.ravel():  # one at a time, for the memory
                            block.compute()
    except Exception as error:  # any codec may fail
        return f"a chunk cannot be read ({short_message(error)})"
    return ""


def recorded_sizes(folder: Path) -> dict[str, list[Any]]:
    """Read the records of all results of a run.

    Parameters
    ----------
    folder : Path
        Folder of the run.

    Returns
    -------
    dict of str to list
        From `measure_size`, by the path of the result below the folder.
    """
    return {
        name: recorded
        for entry in _entries(read_run(folder))
        for name, recorded in entry.get("measures", {}).items()
    }


def update_size(folder: Path, name: str) -> None:
    """Update the record of a result, for example after a notebook was run by hand.

    Parameters
    ----------
    folder : Path
        Folder of the run.
    name : str
        Path of the result below the folder.
    """
    if name in recorded_sizes(folder) or JOURNAL not in os.environ:  # a run records at its end
        _replace_measure(folder, name, measure_size(locate(folder, name)))


def _replace_measure(folder: Path, name: str, measure: list[Any]) -> None:
    """Write the measure of a result into the entry of the step that made it, or into `OWN`."""
    state = read_run(folder)
    makers = [
        entry
        for entry in _entries(state)
        if name in entry.get("measures", {}) or name in entry.get("outputs", [])
    ]
    for entry in makers or [state.setdefault(OWN, {})]:
        entry.setdefault("measures", {})[name] = measure
    write_run(folder, state)


def _entries(state: State) -> list[dict[str, Any]]:
    """Entries of the steps; other content of the record has neither outputs nor measures."""
    return [entry for entry in state.values() if isinstance(entry, dict)]
