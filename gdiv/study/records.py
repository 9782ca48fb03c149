"""A folder of results, with one rule.

Each result has a record with the hash of its content, and the hashes of all that its notebook had
read by then. It is fresh if all these hashes still hold, and the results among them are fresh.

The hashes are of contents, never of parameters: a reader who edits a cell changes no parameter.
Datasets may be on an object store, where all workers of a cluster can reach them.

A draft, which is a result that is being written, has a record too. Any other file is the user's.
"""

import json
import re
import shutil
import warnings
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any, Self
from urllib.parse import urlsplit
from urllib.request import url2pathname
from uuid import uuid4

from gdiv.base.errors import MissingPackageError, StudyError, requires, short_message
from gdiv.base.files import ZARR_ROOT, Location, read_record
from gdiv.base.formats import FORMAT_KEY, check_format
from gdiv.base.hashes import DRAFT_SUFFIX, Measure, describe_damage, hash_values, measure
from gdiv.base.ownership import is_link, list_added
from gdiv.base.safe_writing import publish, remove, remove_own, remove_parts, write_json
from gdiv.jobs.output_folder import CHECKSUM, Replaced, is_sealed, require_no_namesake, write_sealed

#: ``by``, the number of the notebook; the hashes of the ``results`` and of the other ``inputs``
#: that it had read; its own ``hash``; and from ``gdiv run`` its ``code`` and ``execution``. An
#: executed notebook also has the measures of the user's ``modules``.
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
#: Recorded in place of the hash of a draft while it is being written.
BEGUN = ["begun"]


class Fault(str):
    """Why a `result` cannot be used; all results that were made from it repeat this."""

    result: str

    def __new__(cls, result: str, text: str) -> Self:
        """Name the result at which a fault begins."""
        fault = super().__new__(cls, text)
        fault.result = result
        return fault


class LostInputError(StudyError):
    """The present hash of an input is unknown, for example because its study has been moved."""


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
        """Read the record of a result; empty if it is missing, damaged, or a copy of another."""
        record = read_record(self._record_file(name))
        record.pop(CHECKSUM, None)
        check_format(record.get(FORMAT_KEY), self.path)
        is_copy = record.pop("name", name) != name
        return (
            record if {"by", "results", "inputs", "hash"} <= record.keys() and not is_copy else {}
        )

    def records(self) -> dict[str, Record]:
        """Read the records of all results."""
        return {name: each for name, each in self._read_records().items() if not _is_draft(name)}

    def drafts(self) -> list[str]:
        """List the drafts that a failure or a kill has left."""
        return list(filter(_is_draft, self._read_records()))

    def _read_records(self) -> dict[str, Record]:
        root = self.path / RECORDS
        names = (file.relative_to(root).with_suffix("").as_posix() for file in root.rglob("*.json"))
        return {name: record for name in sorted(names) if (record := self.record(name))}

    def _record_file(self, name: str) -> Path:
        return self.path / RECORDS / f"{name}.json"

    def check(self, name: str, is_strict: bool = False) -> None:
        """Apply the rule before a result is read.

        Damage raises a StudyError. A result that is only out of date gives a warning, unless the
        reader `is_strict`, as a notebook is.
        """
        if fault := self.find_fault(name):
            if is_strict or self.find_damage(name):
                raise StudyError(fault)
            warnings.warn(fault, stacklevel=4)

    def find_fault(self, name: str) -> str:
        """Say why a result is not fresh, and which notebook is the first to repeat."""
        # A `Fault` in an exception could not be unpickled in another process.
        return str(self.find_faults([name])[name])

    def find_faults(self, names: Iterable[str]) -> dict[str, str]:
        """Apply the rule to some results; each result and each input is hashed once."""
        faults: dict[str, str] = {}
        hash_input = cache(self._hash_input) if self._hash_input else None
        read = cache(self.record)

        def check(name: str) -> str:
            if name not in faults:
                faults[name] = ""  # a reader may have made two results of each other
                fault = apply_rule(name, read(name))
                faults[name] = fault if isinstance(fault, Fault) else Fault(name, fault)
            return faults[name]

        def apply_rule(name: str, record: Record) -> str:
            if not record:
                return (
                    f"{name} is unfinished, comes from an earlier release, or was not stored by "
                    "study.save; run the notebooks from 01"
                )
            maker = "gdiv run" if name.endswith(".ipynb") else record["by"]
            advice = ADVICE.get(maker, f"run notebook {maker} again")

            # 1. An earlier result that is stale comes first.
            hashes = {earlier: read(earlier).get("hash") for earlier in record["results"]}
            for earlier, now in hashes.items():
                if now and (fault := check(earlier)):
                    return fault

            # 2. Everything that the notebook had read must be as it was.
            for earlier, now in hashes.items():
                if now != record["results"][earlier]:
                    return f"{name} is out of date, because {earlier} has changed; {advice}"
            if fault := self.find_changed_module(name):
                return fault
            try:
                inputs = record["inputs"].items()
                changed = (kind for kind, then in inputs if hash_input and hash_input(kind) != then)
                if kind := next(changed, ""):
                    return (
                        f"{name} is out of date, because the input {kind!r} has changed; {advice}"
                    )
            except LostInputError as error:
                return f"{name} is treated as out of date, because {error}"

            # 3. So must the result itself.
            damage = self.find_damage(name)
            return f"{name} is damaged or edited: {damage}; {advice}" if damage else ""

        return {name: check(name) for name in names}

    def find_changed_module(self, name: str) -> str:
        """Say which of the user's modules has changed since a notebook imported it."""
        for module, then in self.record(name).get("modules", {}).items():
            if measure(self.path / module) != then:
                return f"{name} is out of date, because {module} has changed; repeat gdiv run"
        return ""

    def find_damage(self, name: str, is_thorough: bool = False) -> str:
        """Say how a result differs from its record."""
        path, recorded = self.locate(name), self.record(name).get("hash")
        if not recorded:
            return "it has no record"
        if name.endswith(".ipynb") and path.exists():
            return "" if self._measure(name) == recorded else "its cells have changed"
        return describe_damage(path, recorded, is_thorough)

    def is_unchanged(self, name: str) -> bool:
        """Check that gdiv may discard a result: it has its recorded hash, and no further files."""
        path = self.locate(name)
        return not (is_link(path) or self.is_edited(name) or list_added(path))

    def is_edited(self, name: str) -> bool:
        """Check whether the content of a result or draft may differ from what gdiv wrote."""
        if self.record(name).get("hash") == BEGUN:
            return not _is_store(name)  # the chunks of a store are recognised by their names
        return bool(self.find_damage(name))

    def _measure(self, name: str) -> Measure:
        if name.endswith(".ipynb"):  # JupyterLab saves a notebook that was only read
            cells = read_record(self.path / name).get("cells", [])
            return [hash_values([text for cell in cells if (text := "".join(cell["source"]))])]
        return measure(self.locate(name))

    def name_draft(self, name: str) -> str:
        """Name the draft of a result, which is on the same file system as the result."""
        if is_dataset(name) and open_storage(self.path):
            return Path(name).with_suffix(DRAFT_SUFFIX).as_posix()
        # The draft of a notebook is as deep in the folder as its target, so it can be run too.
        return f"{UNFINISHED}/{Path(name).name}"

    def locate_journal(self, name: str) -> Path:
        """Find the file that counts the stored parts of a dataset, named by itself or its draft."""
        return self.path / UNFINISHED / f"{Path(name).stem}.zarr.journal"

    @contextmanager
    def writing(self, name: str, record: Record, resume: bool = False) -> Iterator[Location]:
        """Give a path to write to, and put it in place once it is complete.

        The draft of a block that fails stays, so that the next call can `resume` it.
        """
        draft_name = self.name_draft(name)
        target, draft = self.locate(name), self.locate(draft_name)
        if not (resume and self.is_unchanged(draft_name)):
            self.discard(draft_name)
        (self.path / UNFINISHED).mkdir(parents=True, exist_ok=True)
        self._write_record(draft_name, record | {"execution": self.execution, "hash": BEGUN})
        try:
            yield draft
        except BaseException:
            with suppress(OSError):  # the first error names the cause
                if not _is_store(draft_name):  # the user may edit it to find the fault
                    self.note(draft_name, record)
            raise

        if DAMAGED in self.record(name).get("hash", []) or measure(draft) != measure(target):
            self.set_aside([name])
            if isinstance(target, Path):
                target.parent.mkdir(parents=True, exist_ok=True)
            publish(draft, target)
        self.note(name, record)
        remove_own(draft)
        self.discard(draft_name)

    def note(self, name: str, record: Record, is_damaged: bool = False) -> None:
        """Record a result that is in place."""
        own = {"execution": self.execution, "hash": self._measure(name) + [DAMAGED] * is_damaged}
        self._write_record(name, record | own)

    def _write_record(self, name: str, record: Record) -> None:
        self._keep_edited_record(name)
        self._record_file(name).parent.mkdir(parents=True, exist_ok=True)
        write_sealed(self._record_file(name), record | {"name": name})

    def _has_own_record(self, name: str) -> bool:
        """Check that a record is as gdiv wrote it; those of release 1.0 have no checksum."""
        file = self._record_file(name)
        return is_sealed(file) if CHECKSUM in read_record(file) else bool(self.record(name))

    def _keep_edited_record(self, name: str) -> None:
        if not self._has_own_record(name):
            self.replaced.keep(f"{RECORDS}/{name}.json")

    def forget(self, name: str) -> None:
        """Remove the record of a result or draft, unless it has been edited."""
        if self._has_own_record(name):
            self._record_file(name).unlink()

    def discard(self, name: str) -> None:
        """Remove a draft; one that is edited, or a user's file of that name, is kept."""
        if self.is_unchanged(name):
            remove(self.locate(name))
        self.set_aside([name])
        self.remove_remains(name)

    def remove_remains(self, name: str) -> None:
        """Remove the temporary files of a draft, and the folder of the drafts if it is empty."""
        journal = self.locate_journal(name)
        if _is_store(name):
            journal.unlink(missing_ok=True)
        remove_parts(journal.parent, [Path(name).name, journal.name])
        with suppress(OSError):  # it has other files
            journal.parent.rmdir()

    def set_aside(self, names: Iterable[str]) -> None:
        """Move files to ``replaced``. Only gdiv's own are removed instead, if that is asked for."""
        for name in names:
            storage = open_storage(self.path) if is_dataset(name) else None
            if storage and not (self.locate(name) / ZARR_ROOT).exists():
                remove_own(self.locate(name))  # the rest of a copy that was killed
            if self.locate(name).exists():
                self._move_aside(name, storage)
            self._keep_edited_record(name)
            self.forget(name)

    def _move_aside(self, name: str, storage: Location | None) -> None:
        record = self.record(name) if self._has_own_record(name) else {}
        is_taken = ResultFolder(Replaced(self.replaced.place)).locate(name).exists()
        if record and is_taken:  # by a cell that is repeated
            self.replaced = Replaced(self.path, self.replaced.overwrite)
        is_discarded = self.replaced.overwrite and self.is_unchanged(name)
        replaced = Replaced(self.path, is_discarded, self.replaced.name)
        if replaced.set_aside([Path(name).name if storage else name], storage):
            self.describe_place()
            if record:  # for `gdiv clean`; no input can be checked there
                kept = ResultFolder(Replaced(replaced.place))
                kept._write_record(name, record | {"results": {}, "inputs": {}})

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
                kept = "" if self.replaced.overwrite else f" to {self.replaced.name}"
                print(
                    f"{name} is out of date and has been withdrawn{kept}; run notebook 07 to "
                    "write it again"
                )


def _is_draft(name: str) -> bool:
    return name.startswith(f"{UNFINISHED}/") or (is_dataset(name) and name.endswith(DRAFT_SUFFIX))


def _is_store(name: str) -> bool:
    return is_dataset(name) or name.endswith(".zarr")


#: File in the folder of a run that names the location of its datasets.
STORAGE = "storage.json"
#: File beside the datasets that names their run, so that no other run replaces them.
OWNER = "gdiv-run.json"
#: A password, or a query, in a URL.
SECRET = re.compile(r"://[^/@]*:[^/@]*@|\?")


def is_dataset(name: str) -> bool:
    """Check whether a result or a draft, named by its path, belongs into the storage."""
    return name.startswith("data/") and name.endswith((".zarr", DRAFT_SUFFIX))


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
    require_no_namesake(folder / STORAGE, "url")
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
        Replaced(folder).keep(STORAGE)  # any file of that name is the user's, or is damaged
        write_json(folder / STORAGE, {"url": url, "id": identity})


def _claim(root: Location, identity: str, first: bool) -> str:
    """Id of the run that owns a location: this one, if it is free; empty if other files are there.

    A run needs a location of its own, because its datasets have the same names as those of others.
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
