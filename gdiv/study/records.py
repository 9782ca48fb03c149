"""A folder of results, with one rule.

Each result has a record with the hash of its content, and the hashes of all that its notebook had
read by then. It is fresh if all these hashes still hold, and the results among them are fresh.

The hashes are of contents, never of parameters: a reader who edits a cell changes no parameter.
Datasets may be on an object store, where all workers of a cluster can reach them.
"""

import json
import re
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit
from urllib.request import url2pathname
from uuid import uuid4

from gdiv.base.errors import MissingPackageError, StudyError, requires, short_message
from gdiv.base.files import ZARR_ROOT, Location, read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY, check_format
from gdiv.base.hashes import Measure, describe_damage, hash_values, measure
from gdiv.base.safe_writing import publish, remove, write_json
from gdiv.jobs.output_folder import Replaced

#: ``by``, the number of the notebook; the hashes of the ``results`` and of the other ``inputs``
#: that it had read; its own ``hash``; and from ``gdiv run`` its ``code`` and ``execution``.
type Record = dict[str, Any]
#: Folders of the records, and of the files that are being written.
RECORDS, UNFINISHED = "records", "unfinished"
#: Files that state the answer. They move to ``replaced`` as soon as they are out of date.
PAGE, CLAIMS = ANSWERS = "index.html", "claims.json"
#: File that describes a glacier outside the catalog.
DESCRIPTION = "glacier.json"
#: Remedies for a stale result that is not of a notebook, by its maker.
ADVICE = {"": "save it again", "region": "repeat gdiv region", "gdiv run": "repeat gdiv run"}
#: End of a recorded hash, which no content has, if the result cannot be read.
DAMAGED = "damaged"


class ResultFolder:
    """The results of a study, each named by its path, such as ``data/stack.zarr``.

    `hash_input` gives the present hash of an input that is no result, by its name. Without it, such
    inputs are not checked.
    """

    def __init__(self, replaced: Replaced, hash_input: Callable[[str], str] | None = None) -> None:
        self.path = replaced.folder
        self.replaced = replaced
        #: Identifier of the execution of a notebook by ``gdiv run``, with which results are noted.
        self.execution = ""
        self._hash_input = hash_input

    def locate(self, name: str) -> Location:
        """Find the path of a result; datasets may be on an object store."""
        storage = open_storage(self.path) if is_dataset(name) else None
        return storage / Path(name).name if storage else self.path / name

    def record(self, name: str) -> Record:
        """Read the record of a result; empty if it has none, or a damaged one."""
        record = read_record(self._record_file(name))
        check_format(record.get(FORMAT_KEY), self.path)
        return record if {"by", "results", "inputs", "hash"} <= record.keys() else {}

    def records(self) -> dict[str, Record]:
        """Read the records of all results."""
        root = self.path / RECORDS
        names = (file.relative_to(root).with_suffix("").as_posix() for file in root.rglob("*.json"))
        return {name: record for name in sorted(names) if (record := self.record(name))}

    def _record_file(self, name: str) -> Path:
        return self.path / RECORDS / f"{name}.json"

    def find_fault(self, name: str) -> str:
        """Say why a result is not fresh, and which notebook is the first to repeat."""
        return self.find_faults([name])[name]

    def find_faults(self, names: Iterable[str]) -> dict[str, str]:
        """Apply the rule to some results; each result and each input is hashed once."""
        faults: dict[str, str] = {}
        hash_input = cache(self._hash_input) if self._hash_input else None

        def check(name: str) -> str:
            if name not in faults:
                faults[name] = ""  # a reader may have made two results of each other
                faults[name] = apply_rule(name, self.record(name))
            return faults[name]

        def apply_rule(name: str, record: Record) -> str:
            if not record:
                return (
                    f"{name} is unfinished, of an earlier release, or was not stored by "
                    "study.save; run the notebooks from 01"
                )
            maker = "gdiv run" if name.endswith(".ipynb") else record["by"]
            advice = ADVICE.get(maker, f"run notebook {maker} again")

            # 1. An earlier result that is stale comes first.
            hashes = {earlier: self.record(earlier).get("hash") for earlier in record["results"]}
            for earlier, now in hashes.items():
                if now and (fault := check(earlier)):
                    return fault

            # 2. Everything that the notebook had read must be as it was.
            for earlier, now in hashes.items():
                if now != record["results"][earlier]:
                    return f"{name} is out of date, because {earlier} has changed; {advice}"
            for kind, then in record["inputs"].items():
                if hash_input and hash_input(kind) != then:
                    return (
                        f"{name} is out of date, because the input {kind!r} has changed; {advice}"
                    )

            # 3. So must the result itself.
            damage = self.find_damage(name)
            return f"{name} is damaged or edited: {damage}; {advice}" if damage else ""

        return {name: check(name) for name in names}

    def find_damage(self, name: str, is_thorough: bool = False) -> str:
        """Say how a result differs from its record."""
        path, recorded = self.locate(name), self.record(name).get("hash")
        if not recorded:
            return "it has no record"
        if name.endswith(".ipynb") and path.exists():
            return "" if self._measure(name) == recorded else "its cells have changed"
        return describe_damage(path, recorded, is_thorough)

    def _measure(self, name: str) -> Measure:
        if name.endswith(".ipynb"):  # JupyterLab saves a notebook that was only read
            cells = read_record(self.path / name).get("cells", [])
            return [hash_values([text for cell in cells if (text := "".join(cell["source"]))])]
        return measure(self.locate(name))

    @contextmanager
    def writing(self, name: str, record: Record, resume: bool = False) -> Iterator[Location]:
        """Give a path to write to, and put it in place once it is complete.

        The draft of a block that fails stays, so that the next call can `resume` it.
        """
        target = self.locate(name)
        # The draft of a notebook is as deep in the folder as its target, so it can be run too.
        draft: Location = self.path / UNFINISHED / Path(name).name
        (self.path / UNFINISHED).mkdir(parents=True, exist_ok=True)
        if target != self.path / name:
            draft = target.with_suffix(".part")
        if not resume:
            self.discard(f"{UNFINISHED}/{Path(name).name}")
        yield draft

        if DAMAGED in self.record(name).get("hash", []) or measure(draft) != measure(target):
            self.set_aside([name])
            if isinstance(target, Path):
                target.parent.mkdir(parents=True, exist_ok=True)
            publish(draft, target)
        self.note(name, record)
        remove(draft)
        with suppress(OSError):  # it has other drafts
            (self.path / UNFINISHED).rmdir()

    def note(self, name: str, record: Record, is_damaged: bool = False) -> None:
        """Record a result that is in place."""
        own = {"execution": self.execution, "hash": self._measure(name) + [DAMAGED] * is_damaged}
        self._write_record(name, record | own)

    def _write_record(self, name: str, record: Record) -> None:
        self._record_file(name).parent.mkdir(parents=True, exist_ok=True)
        write_json(self._record_file(name), record | {FORMAT_KEY: FORMAT})

    def discard(self, name: str) -> None:
        """Remove a draft. That of a failed notebook has a record, and is kept if it is edited."""
        if self.record(name) and self.find_damage(name):
            self.set_aside([name])
        remove(self.path / name)
        self._record_file(name).unlink(missing_ok=True)

    def set_aside(self, names: Iterable[str]) -> None:
        """Move files to ``replaced``. Only gdiv's own are removed instead, if that is asked for."""
        for name in names:
            record = self.record(name)
            is_taken = ResultFolder(Replaced(self.replaced.place)).locate(name).exists()
            if record and is_taken:  # by a cell that is repeated
                self.replaced = Replaced(self.path, self.replaced.overwrite)
            is_discarded = self.replaced.overwrite and not self.find_damage(name)
            replaced = Replaced(self.path, is_discarded, self.replaced.name)
            storage = open_storage(self.path) if is_dataset(name) else None
            if storage and not (self.locate(name) / ZARR_ROOT).exists():
                remove(self.locate(name))  # the rest of a copy that was killed
            if replaced.set_aside([Path(name).name if storage else name], storage):
                self.describe_place()
                if record:  # for `gdiv clean`; no input can be checked there
                    kept = ResultFolder(Replaced(replaced.place))
                    kept._write_record(name, record | {"results": {}, "inputs": {}})
            self._record_file(name).unlink(missing_ok=True)

    def describe_place(self) -> None:
        """Give the place of the kept results the files with which it opens as a study."""
        place = self.replaced.place
        place.mkdir(parents=True, exist_ok=True)
        if (self.path / DESCRIPTION).exists() and not (place / DESCRIPTION).exists():
            shutil.copy2(self.path / DESCRIPTION, place)
        if storage := open_storage(self.path):
            write_json(place / STORAGE, {"url": str(storage / self.replaced.name)})

    def retire_answers(self) -> None:
        """Set the page and its numbers aside if they are out of date."""
        for name, fault in self.find_faults(filter(self.record, ANSWERS)).items():
            if fault:
                self.set_aside([name])
                print(f"{name} is out of date, and is withdrawn until its notebook runs again")


def remove_empty_folders(root: Path) -> None:
    """Remove the folders below `root` that hold no file, and then `root` if it is empty."""
    for path in sorted([root, *root.rglob("*")], reverse=True):
        with suppress(OSError):  # it is a file, or has one
            path.rmdir()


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
    from zarr.storage import FsspecStore

    if isinstance(path, Path):
        return {"store": path.absolute()}  # workers start in other folders
    return {"store": FsspecStore.from_url(str(path), dict(path.storage_options))}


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
