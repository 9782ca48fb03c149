"""Check the results in the folder of a study, or remove them."""

import re
from contextlib import suppress
from pathlib import Path

import rasterio
import xarray as xr

from gdiv.base.errors import FixableError, short_message
from gdiv.base.files import Location, hash_file, list_files, read_record
from gdiv.base.hashes import Measure, describe_damage, measure
from gdiv.base.installation import OWN_CATALOG, __version__, environment
from gdiv.base.safe_writing import PART, REPLACED, locked, remove, remove_empty_folders, remove_own
from gdiv.catalog import load_catalog
from gdiv.jobs.output_folder import CHECKSUMS, Replaced, is_sealed, read_sealed
from gdiv.jobs.solving import remove_checkpoints
from gdiv.raft.kept_checkpoint import list_checkpoints
from gdiv.study import naming
from gdiv.study.opening import ARGUMENTS, open_study
from gdiv.study.records import (
    DESCRIPTION,
    OWNER,
    STORAGE,
    Fault,
    LostInputError,
    ResultFolder,
    choose_storage,
    open_storage,
    zarr_target,
)
from gdiv.study.results import RUN, SPARE, list_earlier
from gdiv.study.study import CHECKPOINTS, MAKERS, READ, Study

#: Names of the results that the notebooks save; any other is the user's, or of an earlier release.
SHIPPED = {name for names in MAKERS.values() for name in names}
#: Remains of a checkpoint whose writing was interrupted.
UNFINISHED_CHECKPOINT = re.compile(rf"(raft|joint){PART.format('part')}\.safetensors")


def is_study(folder: Path) -> bool:
    """Recognise the folder of a study of any release."""
    has_records = ResultFolder(Replaced(folder)).records() or list_earlier(folder)
    has_arguments = {"glacier", "profile", "catalog"} <= read_record(folder / ARGUMENTS).keys()
    return bool(has_records or has_arguments or (folder / SPARE).exists())


def check_study(folder: Path) -> dict[str, str]:
    """Read every result, and name its fault: empty, its damage, or why it is out of date."""
    choose_storage(folder)  # raises if it cannot be used
    results, faults = open_results(folder), {}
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
    for name in records.keys() - stale.keys():
        stale[name] = Fault(name, results.find_changed_module(name))
    return {name: damage or stale.get(name, "") for name, damage in faults.items()}


def was_interrupted(folder: Path) -> bool:
    """Check whether a notebook has begun a file, and has not ended it."""
    results = ResultFolder(Replaced(folder))
    return any(results.locate(name).exists() for name in results.drafts())


def open_results(folder: Path) -> ResultFolder:
    """Open the results with their inputs; a result whose inputs are lost counts as out of date."""
    try:
        return _open_by_arguments(folder).results
    except FixableError as error:
        cause = str(error).partition("; ")[0]

    def hash_input(name: str) -> str:
        if name == "release":
            return __version__
        raise LostInputError(
            f"its inputs cannot be found ({cause}); restore them, or repeat the command that made "
            f"the study, with their current paths and -o {folder}"
        )

    return ResultFolder(Replaced(folder), hash_input)


def _open_by_arguments(folder: Path) -> Study:
    arguments = read_record(folder / ARGUMENTS)
    if not {"glacier", "profile", "source"} <= arguments.keys():
        raise LostInputError(f"{ARGUMENTS}, which names them, is missing or damaged")
    catalog = arguments.get("catalog") and str(folder / arguments["catalog"])
    with environment(**{OWN_CATALOG: catalog or None}):
        glacier = arguments["glacier"]
        if glacier not in load_catalog().glaciers:  # the description has a name with its slashes
            glacier = read_record(folder / DESCRIPTION).get("request", {}).get("glacier", glacier)
        source = naming.to_folder(arguments["source"], folder)
        study = open_study(glacier, arguments["profile"], source, folder)
        study.site.services  # noqa: B018  (they are read while the catalog is named)
    return study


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
            if place.is_dir() and not place.is_symlink():
                _remove_results(place)
    remove_empty_folders(folder)
    stored = [f"{storage}/{name}" for name in list_files(storage)] if storage else []
    return [*list_files(folder), *stored]


def _remove_results(folder: Path) -> None:
    """Remove gdiv's own files. The records go last, so that a killed call can be repeated."""
    results, outputs = ResultFolder(Replaced(folder)), list_earlier(folder)
    records, drafts = results.records(), results.drafts()

    # 1. Results that are as they were written. Early releases did not record all their hashes.
    for name, record in records.items():
        if record["by"] and not _is_users(name) and not results.is_edited(name):
            remove_own(results.locate(name))
    for name, recorded in (outputs | _list_products(folder)).items():
        path = results.locate(name)
        if recorded and not _is_users(name) and not describe_damage(path, recorded):
            remove_own(path)
    for name, written in read_record(folder / DESCRIPTION).get("written", {}).items():
        file = folder / naming.BESIDE / Path(name).name
        if file.is_file() and hash_file(file) == written:
            remove(file)

    # 2. Unfinished work.
    own = list_checkpoints(folder / CHECKPOINTS)
    for path in list(folder.glob(f"{CHECKPOINTS}/*")):
        if path in own or UNFINISHED_CHECKPOINT.fullmatch(path.name):
            remove(path)
    remove_checkpoints(folder)
    for name in drafts:
        if not results.is_edited(name):
            remove_own(results.locate(name))
        results.remove_remains(name)
        remove(folder / READ)

    # 3. Records. A store that has a dataset of the user stays that of this folder.
    _release_storage(folder)
    if any(outputs.values()):  # without hashes, all results stay, and still open as a study
        _remove_earlier_records(folder, outputs)
    for name in (DESCRIPTION, ARGUMENTS):
        if is_sealed(folder / name):
            remove(folder / name)
    for name in (*records, *drafts):
        results.forget(name)


def _remove_earlier_records(folder: Path, outputs: dict[str, Measure]) -> None:
    """Remove the files in which releases up to 0.7.0 recorded their results."""
    for name in outputs:
        remove(folder / "data" / "inputs" / f"{Path(name).stem}.json")
    for name in (SPARE, RUN):
        if read_sealed(folder / name):
            remove(folder / name)


def _is_users(name: str) -> bool:
    return name.startswith("data/") and Path(name).stem.removesuffix("-settings") not in SHIPPED


def _list_products(folder: Path) -> dict[str, Measure]:
    """List the files of each folder of products; in ``replaced``, they have no other record."""
    products: dict[str, Measure] = {}
    for path in folder.glob(f"products/*/{CHECKSUMS}"):
        if measures := read_sealed(path).get("measures"):
            own = {name: each for name, each in measures.items() if ".." not in Path(name).parts}
            start = path.parent.relative_to(folder).as_posix()
            own[CHECKSUMS] = measure(path)
            products |= {f"{start}/{name}": each for name, each in own.items()}
    return products


def _release_storage(folder: Path) -> None:
    storage = open_storage(folder)
    if storage is None:
        return
    if list_files(storage).keys() <= {OWNER}:
        remove(storage / OWNER)
        if isinstance(storage, Path):
            remove_empty_folders(storage)
        if read_record(folder / STORAGE).keys() <= {"url", "id"}:
            remove(folder / STORAGE)
