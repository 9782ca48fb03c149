"""Keep the datasets of a study where all workers can reach them, as on an object store."""

import json
import re
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit
from urllib.request import url2pathname
from uuid import uuid4

from gdiv.base.errors import MissingPackageError, StudyError, requires, short_message
from gdiv.base.files import Location, read_record
from gdiv.base.safe_writing import write_json

#: File in the folder of a run that names the location of its datasets.
STORAGE = "storage.json"
#: File beside the datasets that names their run, so that no other run replaces them.
OWNER = "gdiv-run.json"
#: A password, or a query, in a URL.
SECRET = re.compile(r"://[^/@]*:[^/@]*@|\?")


def is_dataset(name: str) -> bool:
    """Check whether a result, named by its path, belongs into the storage."""
    return name.startswith("data/") and name.endswith(".zarr")


def open_storage(folder: Path) -> Location | None:
    """Open the location of the datasets of a run; None if they are in its folder."""
    url = read_record(folder / STORAGE).get("url")
    return _open(url) if url else None


def choose_storage(folder: Path, url: str = "") -> None:
    """Store the datasets of a run at a location that all workers can use, and check it.

    `url` is a folder, or a URL of fsspec such as ``s3://bucket/run``, without a password. It must
    be empty at the first call and cannot change; "" keeps it. All other files stay in `folder`.
    """
    record = read_record(folder / STORAGE)
    if not url and "id" not in record:  # that of kept results has no owner
        return
    chosen = record.get("url", "")
    url = _absolute(url) if url else chosen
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
        write_json(folder / STORAGE, {"url": url, "id": identity})


def _claim(root: Location, identity: str, first: bool) -> str:
    """Id of the run that owns a location: this one, if it is free; empty if other files are there.

    A run owns everything at its location, because ``gdiv clean`` removes it.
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
