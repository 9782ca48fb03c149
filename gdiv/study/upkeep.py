"""Check the results in the folder of a study, or remove them."""

import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import rasterio
import xarray as xr

from gdiv.base.errors import FixableError, short_message
from gdiv.base.files import Location, hash_file, list_files, read_record
from gdiv.base.hashes import Measure, describe_damage
from gdiv.base.installation import OWN_CATALOG, environment
from gdiv.base.safe_writing import LOCK, PART, locked, remove
from gdiv.jobs.output_folder import CHECKSUMS, REPLACED, Replaced, read_sealed
from gdiv.stack.blocks import CHECKPOINTS as BLOCKS
from gdiv.study import naming
from gdiv.study.opening import ARGUMENTS, open_study
from gdiv.study.records import (
    DESCRIPTION,
    OWNER,
    RECORDS,
    STORAGE,
    UNFINISHED,
    ResultFolder,
    choose_storage,
    open_storage,
    remove_empty_folders,
    zarr_target,
)
from gdiv.study.results import EARLIER_RECORDS, SPARE, list_earlier
from gdiv.study.study import CHECKPOINTS, MAKERS

#: What has no record of its own.
BOOKKEEPING = (BLOCKS, DESCRIPTION, LOCK, ARGUMENTS)
#: Names of the results that the notebooks save; any other is the user's, or of an earlier release.
SHIPPED = {name for names in MAKERS.values() for name in names}
#: Checkpoints, also unfinished ones and those of other settings that a training has set aside.
CHECKPOINT = re.compile(rf"(raft|joint)(-replaced(-\d+)?\.safetensors|\.safetensors|{PART})")


def is_study(folder: Path) -> bool:
    """Recognise the folder of a study of any release."""
    has_records = ResultFolder(Replaced(folder)).records() or list_earlier(folder)
    has_arguments = {"glacier", "profile", "catalog"} <= read_record(folder / ARGUMENTS).keys()
    return bool(has_records or has_arguments or (folder / SPARE).exists())


def check_study(folder: Path) -> dict[str, str]:
    """Read every result, and name its fault: empty, its damage, or why it is out of date."""
    choose_storage(folder)  # raises if it cannot be used
    results, faults = _open_folder(folder), {}
    for name, recorded in list_earlier(folder).items():
        path = results.locate(name)
        if recorded or name.startswith("data/"):
            damage = describe_damage(path, recorded, is_thorough=True)
            faults[name] = damage or _find_unreadable(path, is_hashed=len(recorded) > 2)
    records = results.records()
    for name, record in records.items():
        faults[name] = results.find_damage(name, is_thorough=True)
        if not faults[name] and (damage := _find_unreadable(results.locate(name), is_hashed=True)):
            faults[name] = damage
            with suppress(OSError):  # so that the next run repairs it
                results.note(name, record, is_damaged=True)
    # An executed notebook is only behind if a reader has since run it by hand.
    stale = results.find_faults(name for name in records if not name.endswith(".ipynb"))
    return {name: damage or stale.get(name, "") for name, damage in faults.items()}


def is_unfinished(folder: Path) -> bool:
    """Check whether a notebook has begun a file, and has not ended it."""
    return bool(list_files(folder / UNFINISHED))


def _open_folder(folder: Path) -> ResultFolder:
    """Open the results with their inputs, unless the catalog or the scenes are elsewhere now."""
    arguments = read_record(folder / ARGUMENTS)
    catalog = arguments.get("catalog") and str(folder / arguments["catalog"])
    with suppress(FixableError, KeyError), environment(**{OWN_CATALOG: catalog or None}):
        source = naming.to_folder(arguments["source"], folder)
        study = open_study(arguments["glacier"], arguments["profile"], source, folder)
        study.site.services  # noqa: B018  (they are read while the catalog is named)
        return study.results
    return ResultFolder(Replaced(folder))


def _find_unreadable(path: Location, is_hashed: bool) -> str:
    """Read a store or a GeoTIFF whose content has no hash, and say why that fails."""
    if is_hashed and isinstance(path, Path):
        return ""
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


def clean_study(folder: Path) -> list[str]:
    """Remove a run, but leave and list the files that someone else has added or edited."""
    with locked(folder):  # raises if a command is using it
        choose_storage(folder)  # raises unless it is this run's
    storage = open_storage(folder) if "id" in read_record(folder / STORAGE) else None
    for place in [*folder.glob(f"{REPLACED}/*"), folder]:
        if place.is_dir():
            _remove_results(place)
    remove_empty_folders(folder)
    stored = [f"{storage}/{name}" for name in list_files(storage)] if storage else []
    return [*list_files(folder), *stored]


def _remove_results(folder: Path) -> None:
    """Remove gdiv's own files. The records go last, so that a killed call can be repeated."""
    results, outputs = ResultFolder(Replaced(folder)), list_earlier(folder)
    records = results.records()

    # 1. Results that are as they were written.
    for name, record in records.items():
        if record["by"] and not _is_users(name) and not results.find_damage(name):
            remove(results.locate(name))
    for name, recorded in (outputs | _list_products(folder)).items():
        if not _is_users(name) and not describe_damage(results.locate(name), recorded):
            remove(results.locate(name))
    for name, written in read_record(folder / DESCRIPTION).get("written", {}).items():
        file = folder / naming.BESIDE / Path(name).name
        if file.is_file() and hash_file(file) == written:
            remove(file)

    # 2. Unfinished work.
    for path in list(folder.glob(f"{CHECKPOINTS}/*")):
        if CHECKPOINT.fullmatch(path.name):
            remove(path)
    for path in list(folder.glob(f"{UNFINISHED}/*")):
        if f"{UNFINISHED}/{path.name}" not in records:
            remove(path)

    # 3. Records. A store that has a dataset of the user stays that of this folder.
    _release_storage(folder)
    for name in (*(EARLIER_RECORDS if outputs else ()), *BOOKKEEPING):
        remove(folder / name)
    for name in records:
        remove(folder / RECORDS / f"{name}.json")


def _is_users(name: str) -> bool:
    return name.startswith("data/") and Path(name).stem.removesuffix("-settings") not in SHIPPED


def _list_products(folder: Path) -> dict[str, Measure]:
    """List the files of each folder of products; in ``replaced``, they have no other record."""
    products: dict[str, Measure] = {}
    for path in folder.glob(f"products/*/{CHECKSUMS}"):
        if measures := read_sealed(path).get("measures"):
            own = {name: each for name, each in measures.items() if ".." not in Path(name).parts}
            start = path.parent.relative_to(folder).as_posix()
            own[CHECKSUMS] = []
            products |= {f"{start}/{name}": each for name, each in own.items()}
    return products


def _release_storage(folder: Path) -> None:
    storage = open_storage(folder)
    if storage is None:
        return
    parts: Iterable[Location] = storage.glob("*.part")
    for path in list(parts):
        remove(path)
    if list_files(storage).keys() <= {OWNER}:
        remove(storage / OWNER)
        if isinstance(storage, Path):
            remove_empty_folders(storage)
        remove(folder / STORAGE)
