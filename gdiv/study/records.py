"""A folder of results, with one rule.

Each result has a record with the hash of its content, and the hashes of all that its notebook had
read by then. It is fresh if all these hashes still hold, and the results among them are fresh.

The hashes are of contents, never of parameters: a reader who edits a cell changes no parameter.
"""

import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, TypeAlias

from gdiv.base.files import Location, read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY, check_format
from gdiv.base.hashes import Measure, describe_damage, hash_values, measure
from gdiv.base.safe_writing import publish, remove, write_json
from gdiv.jobs.replaced import Replaced
from gdiv.study.storage import STORAGE, is_dataset, open_storage

#: ``by``, the number of the notebook; ``code``, the hash of its cells; the hashes of the
#: ``results`` and of the other ``inputs`` that it had read; and the result's own ``hash``.
Record: TypeAlias = dict[str, Any]
#: Folders of the records, and of the files that are being written.
RECORDS, UNFINISHED = "records", "unfinished"
#: Files that state the answer. They move to ``replaced`` as soon as they are out of date.
PAGE, CLAIMS = ANSWERS = "index.html", "claims.json"
#: File that describes a glacier outside the catalog.
DESCRIPTION = "glacier.json"


class Folder:
    """The results of a study, each named by its path, such as ``data/stack.zarr``.

    `hash_input` gives the present hash of an input that is no result, by its name. Without it, such
    inputs are not checked.
    """

    def __init__(self, replaced: Replaced, hash_input: Callable[[str], str] | None = None) -> None:
        self.path = replaced.folder
        self.replaced = replaced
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

    def find_fault(self, name: str, known: dict[str, str] | None = None) -> str:
        """Say why a result is not fresh, and which notebook is the first to repeat.

        `known` collects the answers, so that each result is checked once.
        """
        known = {} if known is None else known
        if name not in known:
            known[name] = ""  # a reader may have made two results of each other
            known[name] = self._apply_rule(name, known)
        return known[name]

    def _apply_rule(self, name: str, known: dict[str, str]) -> str:
        record = self.record(name)
        if not record:
            return f"{name} is of an earlier release, or unfinished; run the notebooks from 01"
        advice = f"run notebook {record['by']} again" if record["by"] else "save it again"

        # 1. An earlier result that is stale comes first.
        for earlier in record["results"]:
            if self.record(earlier) and (fault := self.find_fault(earlier, known)):
                return fault

        # 2. Everything that the notebook had read must be as it was.
        for earlier, then in record["results"].items():
            if self.record(earlier).get("hash") != then:
                return f"{name} is out of date, because {earlier} has changed; {advice}"
        for kind, then in record["inputs"].items():
            if self._hash_input and self._hash_input(kind) != then:
                return f"{name} is out of date, because its input {kind!r} has changed; {advice}"

        # 3. So must the result itself.
        damage = self.find_damage(name)
        return f"{name} is damaged or edited: {damage}; {advice}" if damage else ""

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
        draft = self.path / UNFINISHED / name
        if target != self.path / name:
            draft = target.with_suffix(".part")  # type: ignore[assignment]
        else:
            draft.parent.mkdir(parents=True, exist_ok=True)
        if not resume:
            remove(draft)
        yield draft

        if measure(draft) != measure(target):
            self.set_aside([name])
            if isinstance(target, Path):
                target.parent.mkdir(parents=True, exist_ok=True)
            publish(draft, target)
        remove(draft)
        self.note(name, record)
        remove_empty_folders(self.path / UNFINISHED)

    def note(self, name: str, record: Record, is_damaged: bool = False) -> None:
        """Record a result that is in place; if it `is_damaged`, with a hash that nothing has."""
        self._record_file(name).parent.mkdir(parents=True, exist_ok=True)
        own = {FORMAT_KEY: FORMAT, "hash": self._measure(name) + ["damaged"] * is_damaged}
        write_json(self._record_file(name), record | own)

    def set_aside(self, names: Iterable[str]) -> None:
        """Move files to ``replaced``. Only gdiv's own are removed instead, if that is asked for."""
        place = self.replaced.place
        for name in names:
            is_discarded = self.replaced.overwrite and not self.find_damage(name)
            replaced = Replaced(self.path, is_discarded, self.replaced.name)
            storage = open_storage(self.path) if is_dataset(name) else None
            if replaced.set_aside([Path(name).name if storage else name], storage):
                self._describe_place(place)
                if record := self.record(name):  # for `gdiv clean`; no input can be checked there
                    kept = Folder(Replaced(place))._record_file(name)
                    kept.parent.mkdir(parents=True, exist_ok=True)
                    write_json(kept, record | {"results": {}, "inputs": {}})
            self._record_file(name).unlink(missing_ok=True)

    def _describe_place(self, place: Path) -> None:
        """Add the files with which the kept results open as a study."""
        place.mkdir(parents=True, exist_ok=True)
        if (self.path / DESCRIPTION).exists() and not (place / DESCRIPTION).exists():
            shutil.copy2(self.path / DESCRIPTION, place)
        if storage := open_storage(self.path):
            write_json(place / STORAGE, {"url": str(storage / self.replaced.name)})

    def retire_answers(self) -> None:
        """Set the page and its numbers aside if they are out of date."""
        known: dict[str, str] = {}
        self.set_aside(name for name in ANSWERS if self._is_stale_answer(name, known))

    def _is_stale_answer(self, name: str, known: dict[str, str]) -> bool:
        return bool(self.record(name) and self.find_fault(name, known))


def remove_empty_folders(root: Path) -> None:
    """Remove the folders below `root` that hold no file, and then `root` if it is empty."""
    for path in sorted([root, *root.rglob("*")], reverse=True):
        with suppress(OSError):  # it is a file, or has one
            path.rmdir()
