"""Check the results in the folder of a study, or remove them."""

import re
from contextlib import suppress
from pathlib import Path

import rasterio
import xarray as xr

from gdiv.base.errors import FixableError, short_message
from gdiv.base.files import Location, hash_file, list_files, read_record
from gdiv.base.hashes import describe_damage
from gdiv.base.installation import OWN_CATALOG, environment
from gdiv.base.safe_writing import LOCK, PART, locked, remove
from gdiv.jobs.replaced import REPLACED, Replaced
from gdiv.stack.checkpoints import CHECKPOINTS as BLOCKS
from gdiv.study import earlier, naming
from gdiv.study.opening import ARGUMENTS, open_study
from gdiv.study.records import DESCRIPTION, RECORDS, UNFINISHED, Folder, remove_empty_folders
from gdiv.study.storage import OWNER, STORAGE, choose_storage, open_storage, zarr_target
from gdiv.study.study import CHECKPOINTS, MAKERS

#: What has no record of its own. The records go last, so that a killed call can be repeated.
BOOKKEEPING = (UNFINISHED, BLOCKS, DESCRIPTION, STORAGE, LOCK, RECORDS, ARGUMENTS)
#: Checkpoints, also unfinished ones and those of other settings that a training has set aside.
CHECKPOINT = re.compile(rf"(raft|joint)(-replaced(-\d+)?\.safetensors|\.safetensors|{PART})")


def is_study(folder: Path) -> bool:
    """Recognise the folder of a study of any release."""
    return any(
        (folder / name).exists() for name in (RECORDS, ARGUMENTS, earlier.RUN, earlier.SPARE)
    )


def check_study(folder: Path) -> dict[str, str]:
    """Read every result, and name its fault: empty, its damage, or why it is out of date."""
    results, faults = _open_folder(folder), {}
    for name, recorded in earlier.list_earlier(folder).items():
        path = results.locate(name)
        if recorded or name.startswith("data/"):
            damage = describe_damage(path, recorded, is_thorough=True)
            faults[name] = damage or _find_unreadable(path, is_hashed=len(recorded) > 2)
    known: dict[str, str] = {}
    for name in results.records():
        damage = results.find_damage(name, is_thorough=True)
        if not damage and (damage := _find_unreadable(results.locate(name), is_hashed=True)):
            with suppress(OSError):  # so that the next run repairs it
                results.note(name, results.record(name), is_damaged=True)
        faults[name] = damage or results.find_fault(name, known)
    return faults


def is_unfinished(folder: Path) -> bool:
    """Check whether a notebook has begun a file, and has not ended it."""
    return bool(list_files(folder / UNFINISHED))


def _open_folder(folder: Path) -> Folder:
    """Open the results with their inputs, unless the catalog or the scenes are elsewhere now."""
    arguments = read_record(folder / ARGUMENTS)
    catalog = arguments.get("catalog") and str(folder / arguments["catalog"])
    with suppress(FixableError, KeyError), environment(**{OWN_CATALOG: catalog or None}):
        source = naming.to_folder(arguments["source"], folder)
        study = open_study(arguments["glacier"], arguments["profile"], source, folder)
        study.site.services  # noqa: B018  (they are read while the catalog is named)
        return study.results
    return Folder(Replaced(folder))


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
        _remove_storage(folder)
    for place in list(folder.glob(f"{REPLACED}/*")):
        _remove_results(place)
    _remove_results(folder)
    remove_empty_folders(folder)
    return list(list_files(folder))


def _remove_storage(folder: Path) -> None:
    if storage := open_storage(folder):
        choose_storage(folder)  # raises unless it is this run's
        for path in list(storage.iterdir()):
            if path.suffix in (".zarr", ".part") or path.name == REPLACED:
                remove(path)
        remove(storage / OWNER)


def _remove_results(folder: Path) -> None:
    results, shipped = Folder(Replaced(folder)), {name for each in MAKERS.values() for name in each}
    for name, record in results.records().items():
        is_users = name.startswith("data/") and Path(name).stem not in shipped
        if record["by"] and not is_users and not results.find_damage(name):
            remove(folder / name)
    outputs = earlier.list_earlier(folder)
    for name, recorded in outputs.items():
        if not describe_damage(folder / name, recorded):
            remove(folder / name)
    for name, written in read_record(folder / DESCRIPTION).get("written", {}).items():
        file = folder / naming.BESIDE / Path(name).name
        if file.is_file() and hash_file(file) == written:
            remove(file)
    for path in list(folder.glob(f"{CHECKPOINTS}/*")):
        if CHECKPOINT.fullmatch(path.name):
            remove(path)
    for name in (*(earlier.BOOKKEEPING if outputs else ()), *BOOKKEEPING):
        remove(folder / name)
