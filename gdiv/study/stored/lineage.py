"""The one rule of freshness: a result is fresh if the contents and settings it used are the same.

Each result has a record in ``data/inputs``: the *stamp* of its content, the stamps of the results
that it used, and the signatures of its files and settings. A notebook checks the record when it
opens the result, whoever runs it, and `gdiv run` checks it to choose the notebooks to repeat.
The results of earlier releases open, but no notebook takes them for fresh.
"""

import json
import os
import warnings
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol

from gdiv.base.errors import StudyError, listed
from gdiv.base.files import Location, hash_file, hash_parts, read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY, STATED_CHAIN
from gdiv.base.safe_writing import locked, write_json
from gdiv.study.stored.results import METADATA, find_result, list_own_files
from gdiv.study.stored.run_record import RECIPE, note_request, read_run, write_run
from gdiv.study.stored.uses import select_inputs, select_results
from gdiv.study.stored.workspace import JOURNAL, log_access

FOLDER = "data/inputs"
#: Key in a notebook's entry of the run, once its outputs differ from those of that entry.
ALTERED = "by hand"
#: The input that has changed for all results and notebooks of an earlier release.
RELEASE = "the release of gdiv"
#: Key in the record of the items, with the path to the folder of their source.
SOURCE_FOLDER = "source_folder"
#: Attributes that differ between equal datasets. The settings that count are hashed separately.
PASSING = (
    *("written", "cube_written", "date_created", "history"),
    *("code", "versions", "source", FORMAT_KEY, STATED_CHAIN),
)
#: Bytes that state the length of the header of a file of weights.
HEADER_LENGTH = 8


class Signer(Protocol):
    """The present inputs of a study; `gdiv.study.runner.freshness.Inputs` computes them."""

    def sign_settings(self, parameters: dict[str, Any]) -> dict[str, str]:
        """Sign the settings of the catalog, as the parameters of a notebook change them."""

    def sign_file(self, name: str, again: bool = False) -> str:
        """Sign the scenes, or a file beside them."""


def record_of(name: str) -> str:
    """Name the file with the inputs of a result, below the folder of the run."""
    return f"{FOLDER}/{name}.json"


def read_inputs(folder: Path, name: str) -> dict[str, Any]:
    """Read the record of a result; empty if it has none, as before release 0.6.0."""
    return read_record(folder / record_of(name))


def read_stamp(folder: Path, name: str) -> str:
    """Read the stamp of a result; empty if it has no record."""
    return read_inputs(folder, name).get("stamp", "")


def has_record(folder: Path, name: str) -> bool:
    """Check whether a result has a record of this release; earlier ones state no format."""
    return FORMAT_KEY in read_inputs(folder, name)


def list_recorded(folder: Path) -> list[str]:
    """List the results that have a record."""
    return sorted(path.stem for path in (folder / FOLDER).glob("*.json") if maker_of(path.stem))


def stamp_content(path: Location, dataset: Any, settings: object) -> str:
    """Hash a stored result without its times and paths; a store also needs its opened `dataset`."""
    parts: list[Any]
    if path.suffix == ".zarr":
        files = list_own_files(path).items()
        sizes = {name: size for name, size in files if not name.endswith(METADATA)}
        # On an object store, the sizes of the compressed chunks stand for their content.
        parts = [hash_file(path / name) for name in sizes] if isinstance(path, Path) else []
        attributes = {key: each for key, each in dataset.attrs.items() if key not in PASSING}
        epochs = {name: each.encoding.get("units") for name, each in dataset.variables.items()}
        parts.append(json.dumps([sizes, attributes, epochs], sort_keys=True, default=str))
    elif path.suffix == ".safetensors":
        content = path.read_bytes()
        parts = [content[HEADER_LENGTH + int.from_bytes(content[:HEADER_LENGTH], "little") :]]
    elif path.name == "items.json":
        parts = [repr(json.loads(path.read_bytes(), object_hook=without_local_link))]
    else:
        parts = [hash_file(path)]
    return hash_parts(*parts, repr(settings))[:16]


def without_local_link(asset: dict[str, Any]) -> dict[str, Any]:
    """Leave out the path of an asset on this machine, which is signed by its pixels instead."""
    link = str(asset.get("href", "")).removeprefix("file://")
    return {key: each for key, each in asset.items() if key != "href" or "://" in link}


def maker_of(name: str) -> str:
    """Number the notebook that makes a result; empty for one of the user's."""
    with suppress(StudyError):
        return find_result(name).maker
    return ""


def list_changes(folder: Path, name: str, signer: Signer | None) -> list[str]:
    """Name the changed inputs of a result; without a `signer`, only the results among them."""
    if signer and not has_record(folder, name):
        return [RELEASE]
    record, changed = read_inputs(folder, name), []
    if signer:
        settings = signer.sign_settings(record.get("parameters", {}))
        files = record.get("files", {}).items()
        changed = [
            key for key, then in files if then != (settings.get(key) or signer.sign_file(key))
        ]
    for each, then in _results_of(folder, name).items():
        other = read_inputs(folder, each)
        # Repeating the notebook would undo what a program has put in place of its result.
        is_substitute = other.get("by_program") and maker_of(each) == maker_of(name)
        if other.get("stamp", "") != then and not is_substitute:
            changed.append(repr(each))
    return changed


def is_stale(folder: Path, name: str, signer: Signer | None) -> bool:
    """Check whether an input of a result has changed, or one of the results that led to it."""
    pending, seen = [name], {name}
    while pending:
        result = pending.pop()
        if list_changes(folder, result, signer):
            return True
        pending += _results_of(folder, result).keys() - seen
        seen.update(pending)
    return False


def _results_of(folder: Path, name: str) -> dict[str, str]:
    """Stamps that a result has used. One without a record is older than all that have one."""
    if (record := read_inputs(folder, name)) or not maker_of(name):
        return record.get("results", {})
    earlier = (each for each in list_recorded(folder) if maker_of(each) < maker_of(name))
    return select_results(name, dict.fromkeys(earlier, ""))


@dataclass
class Lineage:
    """What one notebook, or one program, has read of a run."""

    #: Number of the notebook; empty for a program, which is only warned of a stale result.
    notebook: str = ""
    signer: Signer | None = None
    #: Parameters of the notebook that differ from their defaults.
    parameters: dict[str, Any] = field(default_factory=dict)
    #: Folder for the results that it replaces, below that of the run; by default a new one.
    place: str = ""
    stamps: dict[str, str] = field(default_factory=dict)
    files: dict[str, str] = field(default_factory=dict)

    @property
    def is_by_hand(self) -> bool:
        """True for a notebook in Jupyter or in plain papermill."""
        return bool(self.notebook) and JOURNAL not in os.environ

    @property
    def _settings(self) -> dict[str, str]:
        return self.signer.sign_settings(self.parameters) if self.signer else {}

    def use_file(self, name: str) -> None:
        """Note that the scenes, or a file beside them, are read."""
        log_access("read", name)
        if self.signer:
            self.files[name] = self.signer.sign_file(name, again=True)

    def use(self, folder: Path, path: Location, is_strict: bool = False) -> None:
        """Note that a result is read, and object unless it belongs to the present inputs."""
        log_access("read", f"data/{path.name}")
        if not maker_of(name := path.stem):
            return
        self.require_unchanged(folder)
        if fault := self._find_fault(folder, name, set()):
            if self.notebook or is_strict:
                raise StudyError(fault)
            warnings.warn(fault, stacklevel=3)
        self.stamps[name] = read_stamp(folder, name)

    def require_unchanged(self, folder: Path) -> None:
        """Stop a notebook if another one has replaced a result that it works with."""
        for name, stamp in self.stamps.items() if self.notebook else ():
            if read_stamp(folder, name) != stamp:
                raise StudyError(
                    f"another notebook has changed {name!r} since this one used it; run this one "
                    "again from its first cell. Runs side by side each need their own workspace"
                )

    def _find_fault(self, folder: Path, name: str, checked: set[str]) -> str:
        """Name the first notebook to repeat for a result; empty if there is none."""
        checked.add(name)
        for each in sorted(_results_of(folder, name), key=maker_of):
            if each in checked or not maker_of(each):  # a result that gdiv no longer makes
                continue
            if fault := self._find_fault(folder, each, checked):
                return fault
        changed = list_changes(folder, name, self.signer)
        if not changed:
            return ""
        return (
            f"{name!r} is out of date, because {', '.join(changed)} changed; run notebook "
            f"{maker_of(name)} again, and then the following ones"
        )

    def writing(self, folder: Path) -> AbstractContextManager[None]:
        """Let the notebooks outside `gdiv run` write to a folder one at a time."""
        if not self.is_by_hand:
            return nullcontext()
        (folder / FOLDER).mkdir(exist_ok=True)
        return locked(folder / FOLDER, wait=True, keep_file=False)

    def is_recording(self, folder: Path, name: str) -> bool:
        """Check whether a result gets a record; a region has one recipe for all its results."""
        return bool(maker_of(name)) and RECIPE not in read_run(folder)

    def list_inputs(self, name: str) -> dict[str, dict[str, str]]:
        """List the stamps and the signatures of what a result has used so far."""
        if not maker_of(name):
            return {"results": self.stamps, "files": self.files}
        return {
            "results": select_results(name, self.stamps),
            "files": select_inputs(name, self.files, self._settings),
        }

    def record(self, folder: Path, name: str, stamp: str, **further: Any) -> bool:
        """Record the inputs of a result that has been written; True if its content is new."""
        is_new = stamp != read_stamp(folder, name)
        self.stamps[name] = stamp
        self._note_altered(folder, is_new)
        record = {FORMAT_KEY: FORMAT, "stamp": stamp, **self.list_inputs(name)}
        origin = {"parameters": self.parameters} if self.notebook else {"by_program": True}
        (folder / FOLDER).mkdir(exist_ok=True)
        write_json(folder / record_of(name), {**record, **origin, **further})
        if is_new and not self.notebook:
            _note_substitute(folder, name)
        return is_new

    def note_output(self, folder: Path, is_new: bool = False) -> None:
        """Note that the notebook writes something, which `is_new` if it is known to differ."""
        self.require_unchanged(folder)
        self._note_altered(folder, is_new)
        if self.is_by_hand:
            note_request(folder, {self.notebook: self.parameters})

    def _note_altered(self, folder: Path, is_new: bool) -> None:
        """Tell `gdiv run` if the outputs of this notebook are no longer those that it has made."""
        state = read_run(folder) if self.notebook else {}
        entry = state.get(self.notebook, {})
        if "inputs" not in entry or ALTERED in entry:
            return
        now = self._settings | self.files
        for key in entry["inputs"]:
            if key.startswith("data/") and Path(key).stem in self.stamps:
                now[key] = self.stamps[Path(key).stem]
        if is_new or any(now.get(key, then) != then for key, then in entry["inputs"].items()):
            entry[ALTERED] = True
            write_run(folder, state)


def _note_substitute(folder: Path, name: str) -> None:
    siblings = (each for each in list_recorded(folder) if maker_of(each) == maker_of(name))
    if users := [each for each in siblings if name in _results_of(folder, each)]:
        print(f"note: made from the earlier {name!r}, and still in use: {listed(users)}")
