"""A folder of results, with one rule.

Each result has a record with the hash of its content, and the hashes of all that its notebook had
read by then. It is fresh if all these hashes still hold, and the results among them are fresh.

The hashes are of contents, never of parameters: a reader who edits a cell changes no parameter.
"""

import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any, TypeAlias

from gdiv.base.files import ZARR_ROOT, Location, read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY, check_format
from gdiv.base.hashes import Measure, describe_damage, hash_values, measure
from gdiv.base.safe_writing import publish, remove, write_json
from gdiv.jobs.replaced import Replaced
from gdiv.study.storage import STORAGE, is_dataset, open_storage

#: ``by``, the number of the notebook; the hashes of the ``results`` and of the other ``inputs``
#: that it had read; its own ``hash``; and from ``gdiv run`` its ``code`` and ``execution``.
Record: TypeAlias = dict[str, Any]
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


class Folder:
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
            is_taken = Folder(Replaced(self.replaced.place)).locate(name).exists()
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
                    kept = Folder(Replaced(replaced.place))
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
