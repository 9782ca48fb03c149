"""The record of a run: what its steps read and wrote, where its datasets are, and their format.

Without ``run.json``, every result would have to be computed again. It therefore has a checksum and
a spare copy. It also holds the content of the two small files that all steps share.

Migrations of earlier formats only add, and only in memory; no file is changed. Format 1 needs none:
what it lacks is optional. Format 0 is recognised by its content, because one run may hold results
of several formats.
"""

import json
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit
from urllib.request import url2pathname
from uuid import uuid4

import numpy as np
import pandas as pd
import pyproj
import xarray as xr

from gdiv.base.errors import MissingPackageError, StudyError, requires, short_message
from gdiv.base.files import ZARR_ROOT, Location, hash_parts, read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY, check_format
from gdiv.base.safe_writing import remove, write_json
from gdiv.catalog import Glacier
from gdiv.maps.products import speed
from gdiv.scenes.grid import GRID_MAPPING, ITSLIVE_MAPPING

#: File in which a run records the last success of each notebook, by its number.
RECORD = "run.json"
SPARE = "run.spare.json"
#: Keys of the checksum, and of the content of the shared files by their names.
CHECKSUM = "checksum"
SHARED = "shared"
#: Entry with the last parameters of each notebook, by its number.
REQUEST = "request"
#: Files of a run that describe a glacier outside the catalog, and its downloaded scenes.
DESCRIPTION, ITEMS = "glacier.json", "scenes/items.json"
#: Entry with the place of the results that each unfinished notebook replaces, by its number.
UNFINISHED = "unfinished"
#: Entry with the hash of all inputs, which only a glacier of a region has.
RECIPE = "recipe"
#: File of the claims.
CLAIMS = "claims.json"
State = dict[str, Any]
#: File in the folder of a run that names the location of its datasets.
STORAGE = "storage.json"
#: File beside the datasets that names their run, so that no other run replaces them.
OWNER = "gdiv-run.json"
#: Suffixes of datasets, whole and unfinished.
DATASETS = (".zarr", ".part")
#: Folder of the results that runs have replaced, in the folder of a run and beside its datasets.
REPLACED = "replaced"
#: A password, or a query, in a URL.
SECRET = re.compile(r"://[^/@]*:[^/@]*@|\?")
#: Today's names of the columns of format 0, by table.
COLUMNS = {"scores": {"coverage": "valid"}, "validation": {"coverage": "valid"}}


def read_run(folder: Path) -> State:
    """Read the record of a run, else its spare copy; empty if neither is undamaged."""
    return read_sealed(folder / RECORD) or read_sealed(folder / SPARE)


def write_run(folder: Path, state: State) -> None:
    """Write the record of a run and its spare copy."""
    for name in (RECORD, SPARE):
        write_sealed(folder / name, state)


def read_sealed(path: Path) -> State:
    """Read a record without its checksum; empty if it is missing or damaged.

    Formats 0 and 1 have no checksum. A newer format than today's raises a FormatError.
    """
    state = read_record(path)
    check_format(state.get(FORMAT_KEY), path)
    checksum = state.pop(CHECKSUM, None)
    is_older = checksum is None and FORMAT_KEY not in state
    return state if is_older or checksum == _checksum(state) else {}


def write_sealed(path: Path, state: State) -> None:
    """Write a record with its format and its checksum."""
    state = {FORMAT_KEY: FORMAT} | state
    write_json(path, state | {CHECKSUM: _checksum(state)})


def _checksum(state: State) -> str:
    return hash_parts(json.dumps(state, sort_keys=True))[:16]


def write_shared(folder: Path, name: str, content: dict[str, Any]) -> None:
    """Write a JSON file that several steps share, and note its content in the record."""
    state = read_run(folder)
    state.setdefault(SHARED, {})[name] = content
    write_run(folder, state)
    write_json(folder / name, content)


def note_request(folder: Path, request: dict[str, Any]) -> None:
    """Add to the entry `REQUEST`, from which the command that repeats the run is derived."""
    state = read_run(folder)
    past = state.get(REQUEST, {})
    if past | request != past:
        write_run(folder, state | {REQUEST: past | request})


def check_record(folder: Path) -> dict[str, str]:
    """Fault of the record of a run, its spare copy and each shared file; empty if it has none."""
    state = read_run(folder)
    whole = {
        name: read_record(folder / name) == content
        for name, content in state.get(SHARED, {}).items()
    }
    if FORMAT_KEY in state or (not state and (folder / SPARE).exists()):
        whole |= {name: read_sealed(folder / name) == state != {} for name in (RECORD, SPARE)}
    faults = {True: "its content has changed", False: "it is missing"}
    return {name: "" if good else faults[(folder / name).exists()] for name, good in whole.items()}


def dataset_folder(folder: Path) -> Location:
    """Location of the datasets of a run: ``data`` in its folder, unless they are elsewhere."""
    url = read_record(folder / STORAGE).get("url")
    return _open(url) if url else folder / "data"


def choose_storage(folder: Path, url: str = "") -> None:
    """Store the datasets of a run at a location that all workers can use, and check it.

    `url` is a folder, or a URL of fsspec such as ``s3://bucket/run``, without a password. It must
    be empty at the first call and cannot change; "" keeps it. All other files stay in `folder`.
    """
    record = read_record(folder / STORAGE)
    url = _absolute(url) if url else record.get("url", "")
    if not url:
        return
    chosen = record.get("url", "")
    if chosen != url and (chosen or any((folder / "data").glob("*.zarr"))):
        raise StudyError(
            f"the datasets of {folder} are in {chosen or folder / 'data'}; omit --store, or use "
            f"another folder for the run"
        )
    identity = record.get("id") or uuid4().hex
    root = _open(url)
    try:
        owner = _claim(root, identity, first=not chosen)
    except Exception as error:  # each file system raises its own errors
        raise StudyError(
            f"the store {url} cannot be used ({short_message(error)}); check its name and the "
            f"credentials in the environment"
        ) from None
    if owner != identity:
        fault = "has the datasets of another run" if owner else "is not empty"
        raise StudyError(f"the store {url} {fault}; use a separate, empty location for each run")
    if not chosen:
        write_shared(folder, STORAGE, {"url": url, "id": identity})


def _claim(root: Location, identity: str, first: bool) -> str:
    """Id of the run that owns a location: this one, if it is free; empty if other files are there.

    A run owns everything at its location, because `remove_datasets` removes it.
    """
    if isinstance(root, Path):
        root.mkdir(parents=True, exist_ok=True)
    owner = root / OWNER
    if owner.exists():
        return str(json.loads(owner.read_text(encoding="utf-8")).get("id"))
    if first and root.exists() and any(True for _ in root.iterdir()):
        return ""
    owner.write_text(json.dumps({"id": identity}), encoding="utf-8")
    return identity


def remove_datasets(folder: Path) -> None:
    """Remove the datasets of a run that are not in its folder."""
    if not (folder / STORAGE).exists():
        return
    choose_storage(folder)
    root = dataset_folder(folder)
    contents: Iterable[Location] = root.iterdir()
    for path in list(contents):
        if path.suffix in DATASETS or path.name == REPLACED:
            remove(path)
    remove(root / OWNER)


def zarr_target(path: Location) -> dict[str, Any]:
    """Return the arguments with which xarray opens or writes a Zarr store.

    Remote stores have no cache of listings, since other processes replace datasets.
    """
    if isinstance(path, Path):
        return {"store": path.absolute()}  # workers start in other folders
    return {"store": str(path), "storage_options": dict(path.storage_options)}


def _absolute(url: str) -> str:
    """URL without a secret, or the absolute path of a folder."""
    if SECRET.search(url):
        raise StudyError(
            "--store contains a password or a query; pass credentials through the storage "
            "service's environment variables"
        )
    if url.startswith("file:"):
        url = url2pathname(urlsplit(url).path)
    return url if "://" in url else str(Path(url).resolve())


def _open(url: str) -> Location:
    if "://" not in url:
        return Path(url)
    with requires("cloud", f"the store {url}"):
        from upath import UPath
    try:
        path = UPath(url, use_listings_cache=False)
        path.fs.invalidate_cache()  # imports the package of the protocol
    except ImportError as error:
        raise MissingPackageError(f"the store {url}: {error}") from None
    except ValueError as error:
        raise StudyError(f"the store {url} is not an fsspec URL ({error})") from None
    return path


def is_earlier(entry: object) -> bool:
    """Check whether a value of the record is the entry of a notebook of an earlier release."""
    return isinstance(entry, dict) and "fingerprint" in entry


def is_before_format_2(entry: Any) -> bool:
    """Check whether such an entry is of format 0 or 1, which have no hashes of their results."""
    return is_earlier(entry) and "inputs" not in entry


def migrate(name: str, value: Any) -> Any:
    """Add what today's functions need to a result; raise a FormatError if its format is newer."""
    if isinstance(value, pd.DataFrame):
        renamed = COLUMNS.get(name, {}).items()
        lacking = {new: value[old] for old, new in renamed if old in value and new not in value}
        return value.assign(**lacking)
    if not isinstance(value, xr.Dataset):
        return value
    check_format(value.attrs.get(FORMAT_KEY), f"the result {name!r}")
    if ITSLIVE_MAPPING in value and GRID_MAPPING not in value:
        value = value.assign({GRID_MAPPING: value[ITSLIVE_MAPPING].variable})
        if {"vx", "vy"} <= set(value) and "v" not in value:
            value["v"] = speed(value)
    if "scene_ids" in value.attrs and "snow" in value and "water" not in value:
        value = value.assign(water=xr.zeros_like(value.snow).assign_attrs(long_name="not recorded"))
    if "reference_ids" in value.attrs and "nmad_x" in value and "reference" not in value.coords:
        value = _complete_displacement(value)
    return value


def _complete_displacement(displacement: xr.Dataset) -> xr.Dataset:
    """Add the scenes of each pair, and the errors of format 0: the noise of stable ground."""
    for image in ("reference", "secondary"):
        ids = np.array(displacement.attrs[f"{image}_ids"], np.dtypes.StringDType())
        displacement = displacement.assign_coords({image: ("pair", ids[displacement.pair.values])})
    for component, axis in (("u", "x"), ("v", "y")):
        sigma = xr.zeros_like(displacement[component]) + displacement[f"nmad_{axis}"]
        sigma.attrs = {"units": "pixel", "long_name": f"noise of {component} on stable ground"}
        displacement[f"sigma_{component}"] = sigma
    return displacement


def with_stored_crs(glacier: Glacier, folder: Path) -> Glacier:
    """Give a glacier the CRS of the results of an earlier format, if the catalog's has changed.

    This holds until the first notebook runs again.
    """
    state = read_run(folder)
    if not is_before_format_2(state.get("01")) or "01" in state.get(UNFINISHED, {}):
        return glacier
    for mapping in (GRID_MAPPING, ITSLIVE_MAPPING):
        metadata = read_record(folder / "data" / "masks.zarr" / mapping / ZARR_ROOT)
        wkt = metadata.get("attributes", {}).get("crs_wkt")
        if wkt and pyproj.CRS(wkt) != pyproj.CRS(glacier.crs):
            epsg = pyproj.CRS(wkt).to_epsg()
            return glacier.model_copy(update={"epsg": epsg, "wkt": None if epsg else wkt})
    return glacier
