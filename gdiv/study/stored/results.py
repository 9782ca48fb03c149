"""The results of a study: their declarations and paths, and the measures that reveal damage.

The size and hash of each file are recorded, and checked on use. Reading a whole store takes too
long when it is opened, or when it is on an object store. Then only its metadata and the names and
sizes of its files are compared. Each chunk has a checksum of its own, so that flipped bits are
still detected when it is read.
"""

import difflib
import os
import re
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Literal

import geopandas as gpd
import pandas as pd
import rasterio
import xarray as xr

from gdiv.base.errors import StudyError, short_message
from gdiv.base.files import ZARR_ROOT, Location, hash_file, hash_parts, list_files
from gdiv.base.safe_writing import locked
from gdiv.study.stored.contents import forget_hashes, hash_once
from gdiv.study.stored.run_record import (
    STORAGE,
    State,
    check_record,
    choose_storage,
    dataset_folder,
    read_run,
    write_run,
    zarr_target,
)
from gdiv.study.stored.workspace import JOURNAL, wait_for_earlier

Kind = Literal["dataset", "items", "table", "weights", "shapes", "json"]
#: Suffix of the file or store of each kind of result, in the order in which they are looked for.
SUFFIXES: dict[Kind, str] = {
    "dataset": ".zarr",
    "json": ".json",
    "items": ".json",
    "table": ".csv",
    "shapes": ".geojson",
    "weights": ".safetensors",
}
#: Kind of a stored result by its suffix. Items are JSON too, and are known by their name.
KINDS: dict[str, Kind] = {suffix: kind for kind, suffix in SUFFIXES.items() if kind != "items"}

_DISPLACEMENT = ("u", "v", "quality")
_ASSESSED = ("vx", "vy", "vx_error", "vy_error", "v_error", "count", "flags")
#: Entry of the record with the results that were saved outside a run.
OWN = "own"
#: Files with the metadata of a store, in both formats of Zarr.
METADATA = (ZARR_ROOT, ".zarray", ".zattrs", ".zgroup", ".zmetadata")
#: The metadata and the chunks of a store, in both formats of Zarr.
STORE_FILES = r"([^/]+/)?(zarr\.json|\.z(array|attrs|group|metadata))|[^/]+/(c(/\d+)*|[\d.]+)"
#: The names of the checkpoints of a study, without their suffix.
CHECKPOINT_NAMES = r"(raft(-\d+)?|joint)"
#: The files that gdiv writes into a folder that is one result, by its name or suffix. JupyterLab,
#: file managers and the user may add others.
OWN_FILES = {
    ".zarr": STORE_FILES,
    "checkpoints": rf"{CHECKPOINT_NAMES}\.safetensors",
    "twin": rf"synthetic-[^/]+/\w+\.tif|truth\.zarr/({STORE_FILES})"
    r"|(items|recipe)\.json|(outline|stakes)\.geojson",
}
#: Files that releases up to 0.7.0 did not measure; they counted all others.
FOREIGN = re.compile(r"(\.aux\.xml|\.DS_Store|Thumbs\.db|desktop\.ini|\.directory)$|(^|/)\._", re.I)
#: Length of a record that hashes every file of a store, and of one that hashes its metadata.
WHOLE, BRIEF = 4, 3
#: Stands for the record of a store in which an unreadable chunk was found.
UNREADABLE = "unreadable"


@dataclass(frozen=True)
class Result:
    """One result of a study, or one per method or year if the name has a ``*``."""

    name: str
    kind: Kind
    #: Number of the notebook that makes it.
    maker: str
    #: Required variables of a dataset, or columns of a table.
    content: tuple[str, ...] = ()


RESULTS = (
    Result("items", "items", "01"),
    Result("scenes", "table", "01", ("id", "date", "season_year", "verdict", "reason", "offset")),
    Result("all-scenes", "dataset", "02", ("paired", "useful")),
    Result("cube", "dataset", "02", ("reflectance", "snow", "water")),
    Result("masks", "dataset", "02", ("glacier", "stable")),
    Result(
        "pairs", "table", "02", ("reference", "secondary", "years", "set", "shift_x", "shift_y")
    ),
    Result("paper-labels", "dataset", "03", _DISPLACEMENT),
    Result("joint-labels", "dataset", "03", _ASSESSED),
    Result("tiles", "table", "04", ("pair", "row", "column", "turns", "set")),
    Result("history", "table", "04", ("network", "step", "loss", "validation")),
    Result("training", "table", "04", ("network", "labels", "truth")),
    Result("weights", "weights", "04"),
    Result("joint-history", "table", "04", ("network", "step", "loss", "validation")),
    Result("joint-weights", "weights", "04"),
    Result("mosaic-joint-raft", "dataset", "05", _ASSESSED),
    Result("displacement-paper-*", "dataset", "05", _DISPLACEMENT),
    Result("year-*-paper-*", "dataset", "05", _DISPLACEMENT),
    Result("mosaic-paper-*", "dataset", "06", ("vx", "vy", "v", "count")),
    Result("surveys", "table", "06", ("name", "measured", "estimated", "difference", "matcher")),
    Result("recipe-scores", "table", "06", ("method", "rmse", "misfit")),
    Result("stack", "dataset", "11", _ASSESSED),
    Result("front-page", "json", "11"),
)


def find_result(name: str) -> Result:
    """Look up the declaration of a result; raise a StudyError if there is none."""
    for result in RESULTS:
        if fnmatchcase(name, result.name):
            return result
    names = [result.name for result in RESULTS]
    close = difflib.get_close_matches(name, names, n=1)
    hint = f"did you mean {close[0]!r}?" if close else f"choose from: {', '.join(names)}"
    raise StudyError(f"a study has no result {name!r}; {hint}")


def await_result(name: str) -> None:
    """Wait for a result if the notebook that makes it is running beside this one."""
    try:
        result = find_result(name)
    except StudyError:  # one of the user's, which any notebook may make
        wait_for_earlier()
    else:
        wait_for_earlier(result.maker, f"data/{name}{SUFFIXES[result.kind]}")


def result_path(folder: Path, name: str, kind: Kind | None = None) -> Location:
    """Path of a result, which need not exist; by default of the stored, else the declared kind.

    A result without a declaration, of the user or of another release, is found by its suffix.
    """
    declared = [result.kind for result in RESULTS if fnmatchcase(name, result.name)]
    # Beside a result with a fixed name, a file of another kind is an input, such as stakes.geojson.
    others = [] if name in (result.name for result in RESULTS) else list(SUFFIXES)
    kinds = [kind] if kind else [*declared, *others]
    paths = [locate(folder, f"data/{name}{SUFFIXES[each]}") for each in kinds]
    return next((path for path in paths if path.exists()), paths[0])


def locate(folder: Path, name: str) -> Location:
    """Path of an output of a run, such as ``data/cube.zarr``; datasets may be stored elsewhere."""
    if name.startswith("data/") and name.endswith(SUFFIXES["dataset"]):
        return dataset_folder(folder) / name.removeprefix("data/")
    return folder / name


def stored_results(folder: Path, maker: str) -> list[str]:
    """List the stored results that are declared for notebook `maker`, named as for `locate`."""
    patterns = [result.name + SUFFIXES[result.kind] for result in RESULTS if result.maker == maker]
    names = {
        path.name for root in {folder / "data", dataset_folder(folder)} for path in root.glob("*")
    }
    fitting = (name for name in names if any(fnmatchcase(name, each) for each in patterns))
    return sorted(f"data/{name}" for name in fitting if find_result(Path(name).stem).maker == maker)


def kind_of(name: str, value: Any) -> Kind:
    """Choose the declared kind of a result and check the value, or else the kind that suits it."""
    if not name or Path(name).name != name:
        raise StudyError(f"the name of a result, {name!r}, must be that of a file without a folder")
    kind = kind_of_value(value)
    for result in RESULTS:
        if name == result.name or (fnmatchcase(name, result.name) and kind == result.kind):
            check_content(name, value)
            return result.kind
    return kind


def kind_of_value(value: Any) -> Kind:
    """Choose how a value is stored if it has no declaration."""
    classes: dict[Kind, type] = {
        "dataset": xr.Dataset,
        "shapes": gpd.GeoDataFrame,
        "table": pd.DataFrame,
    }
    other: Kind = "weights" if hasattr(value, "state_dict") else "json"
    return next((kind for kind, each in classes.items() if isinstance(value, each)), other)


def check_content(name: str, value: Any) -> None:
    """Raise a StudyError if a value is not of the declared kind, or lacks variables or columns."""
    result = find_result(name)
    classes: dict[Kind, type] = {"dataset": xr.Dataset, "table": pd.DataFrame, "items": list}
    expected: type[Any] = classes.get(result.kind, object)
    if not isinstance(value, expected):
        raise StudyError(
            f"the result {name!r} must be a {expected.__name__}, not a {type(value).__name__}"
        )
    missing = [each for each in result.content if each not in value]
    if missing:
        raise StudyError(f"the result {name!r} lacks {', '.join(missing)}")


def list_own_files(path: Location) -> dict[str, int]:
    """List the bytes of each file that gdiv has written into a folder or a store."""
    if not (pattern := OWN_FILES.get(path.name) or OWN_FILES.get(path.suffix)):
        return _list_as_earlier(path)
    return {name: size for name, size in list_files(path).items() if re.fullmatch(pattern, name)}


def _list_as_earlier(path: Location) -> dict[str, int]:
    return {name: size for name, size in list_files(path).items() if not FOREIGN.search(name)}


def measure_size(
    path: Location,
    length: int = WHOLE,
    is_quick: bool = False,
    listing: Callable[[Location], dict[str, int]] = list_own_files,
) -> list[Any]:
    """Measure a file as 1, bytes and a hash; a store as files, bytes and a hash of its metadata.

    A local store also gets a hash of all its files, unless `length` is less than `WHOLE`. If it
    `is_quick`, unchanged large files are not read again, so faults of the disk pass unnoticed.
    """
    digest: Callable[[Any], str] = hash_once if is_quick and isinstance(path, Path) else hash_file
    if isinstance(path, Path) and path.is_file():
        return [1, path.stat().st_size, digest(path)[:16]]
    sizes = listing(path)
    hashed = [[name for name in sizes if name.endswith(METADATA)]]
    if length >= WHOLE and isinstance(path, Path):
        hashed.append(list(sizes))
    texts = (repr([sizes, [digest(path / name)[:16] for name in names]]) for names in hashed)
    digests = [hash_parts(text)[:16] for text in texts]
    return [len(sizes), sum(sizes.values()), *digests]


def describe_damage(path: Location, recorded: list[Any], is_quick: bool = False) -> str:
    """Describe how a result differs from its measure, or from its beginning, which is faster."""
    if not path.exists():
        return "it is missing"
    if recorded == [UNREADABLE]:
        return "a chunk cannot be read"
    found = measure_size(path, len(recorded), is_quick)
    if found[: len(recorded)] == recorded:
        return ""
    if found[0] < recorded[0]:  # an earlier release may have counted a file of the user
        earlier = measure_size(path, len(recorded), is_quick, _list_as_earlier)
        if earlier[: len(recorded)] == recorded:
            return ""
    if isinstance(path, Path):
        forget_hashes(path)  # so that the run which repairs it finds the fault too
    if found[0] != recorded[0]:
        return f"it has {found[0]} files instead of {recorded[0]}"
    if found[1] != recorded[1]:
        return f"it has {found[1]} bytes instead of {recorded[1]}"
    return "its content has changed"


def find_damage(
    folder: Path, measures: dict[str, list[Any]], is_quick: bool = False
) -> dict[str, str]:
    """Fault of each damaged result, given the measures by their paths below the folder."""
    faults = {
        name: describe_damage(locate(folder, name), each, is_quick)
        for name, each in measures.items()
    }
    return {name: fault for name, fault in faults.items() if fault}


def recorded_sizes(folder: Path) -> dict[str, list[Any]]:
    """Read the measures of all results of a run, by their paths below its folder."""
    return {
        name: recorded
        for entry in _entries(read_run(folder))
        for name, recorded in entry.get("measures", {}).items()
    }


def list_outputs(folder: Path) -> dict[str, list[Any]]:
    """List all outputs of a run with their measures, which formats 0 and 1 may lack."""
    names = [name for entry in _entries(read_run(folder)) for name in entry.get("outputs", [])]
    return {name: [] for name in names} | recorded_sizes(folder)


def list_edited(folder: Path, names: list[str]) -> list[str]:
    """List the outputs that are not as gdiv wrote them. Results in ``data`` may lack a measure."""
    measures = recorded_sizes(folder)

    def is_edited(name: str) -> bool:
        if name not in measures:
            return not name.startswith("data/")
        return bool(describe_damage(locate(folder, name), measures[name], is_quick=True))

    return [name for name in names if locate(folder, name).exists() and is_edited(name)]


def record_step(folder: Path, state: State, step: str, entry: dict[str, Any]) -> None:
    """Add a finished notebook or step of a region to `state`, and write it as the record.

    The results in the ``measures`` of its entry no longer count as saved outside a run.
    """
    state[step] = entry
    for name in entry["measures"]:
        state.get(OWN, {}).get("measures", {}).pop(name, None)
    write_run(folder, state)


def update_size(folder: Path, name: str) -> None:
    """Update the measure of a result, for example after a notebook was run by hand."""
    if name in recorded_sizes(folder) or JOURNAL not in os.environ:  # a run records at its end
        _replace_measure(folder, name, measure_size(locate(folder, name)))


def forget_size(folder: Path, name: str) -> None:
    """Drop the measure of an output that gdiv itself is about to change or to move."""
    state = read_run(folder)
    measures = [entry["measures"] for entry in _entries(state) if name in entry.get("measures", {})]
    for each in measures:
        del each[name]
    if measures:
        write_run(folder, state)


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


def check_run(folder: Path) -> dict[str, str]:
    """Check every file that a run has recorded; return the fault of each, empty if it has none.

    Results without a hash of their content, on an object store or of an earlier format, are read.
    An unreadable one is marked in the record, so that the next run computes it again.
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
