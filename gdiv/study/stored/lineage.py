"""The one rule of freshness: a result is used only with the inputs that made it.

Each result of a notebook has a record in ``data/inputs``: a *stamp* of its content, the stamps of
the earlier results that the notebook had read, and the signatures of its other inputs. A notebook
checks these records when it opens a result, whoever runs it. `gdiv run` compares the same stamps
and signatures to choose the notebooks that it repeats.
"""

import json
import os
import warnings
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from gdiv.base.errors import StudyError
from gdiv.base.files import (
    Location,
    hash_file,
    hash_parts,
    list_files,
    locked,
    read_record,
    write_json,
)
from gdiv.study.stored.results import METADATA, find_result
from gdiv.study.stored.run_record import read_run, write_run
from gdiv.study.stored.workspace import JOURNAL

FOLDER = "data/inputs"
#: Names of the signatures that every result has.
CATALOG, METHOD = "the catalog", "the method of notebook {}"
#: Key in a notebook's entry of the run, once it has written something outside `gdiv run`.
BY_HAND = "by hand"
#: Attributes that differ between equal datasets.
PASSING = ("written", "code", "versions", "history", "date_created")


def record_of(name: str) -> str:
    """Name the file with the inputs of a result, below the folder of the run."""
    return f"{FOLDER}/{name}.json"


def read_inputs(folder: Path, name: str) -> dict[str, Any]:
    """Read the record of a result; empty if it has none, as in earlier releases."""
    return read_record(folder / record_of(name))


def stamp_content(path: Location, value: Any, settings: object) -> str:
    """Hash a stored result, so that a repetition with equal numbers outdates nothing."""
    parts: list[Any]
    if hasattr(value, "state_dict"):
        parts = [each.cpu().numpy().tobytes() for each in value.state_dict().values()]
    elif path.suffix == ".zarr":
        sizes = {name: n for name, n in list_files(path).items() if not name.endswith(METADATA)}
        # On an object store, the sizes of the compressed chunks stand for their content.
        parts = [hash_file(path / name) for name in sizes] if isinstance(path, Path) else []
        attributes = {key: each for key, each in value.attrs.items() if key not in PASSING}
        parts.append(json.dumps([sizes, attributes], sort_keys=True, default=str))
    else:
        parts = [hash_file(path)]
    return hash_parts(*parts, repr(settings))[:16]


def maker_of(name: str) -> str:
    """Number the notebook that makes a result; empty for one of the user's."""
    with suppress(StudyError):
        return find_result(name).maker
    return ""


@dataclass
class Lineage:
    """What one notebook, or one program, has read of a run."""

    #: Number of the notebook; empty for a program, which is only warned of a stale result.
    notebook: str = ""
    #: Computes the present signatures of the catalog, the methods and the files beside the scenes.
    sign: Callable[[], dict[str, str]] = dict
    signed: dict[str, str] = field(default_factory=dict)
    stamps: dict[str, str] = field(default_factory=dict)
    files: set[str] = field(default_factory=set)

    def use(self, folder: Path, name: str, is_strict: bool = False) -> None:
        """Note that a result is read, and object unless it belongs to the present inputs."""
        if not maker_of(name):
            return
        self.require_unchanged(folder)
        if fault := self._find_fault(folder, name, set()):
            if self.notebook or is_strict:
                raise StudyError(fault)
            warnings.warn(fault, stacklevel=3)
        self.stamps[name] = read_inputs(folder, name).get("stamp", "")

    def require_unchanged(self, folder: Path) -> None:
        """Stop a notebook if another one has replaced a result that it works with."""
        for name, stamp in self.stamps.items() if self.notebook else ():
            if read_inputs(folder, name).get("stamp", "") != stamp:
                raise StudyError(
                    f"another notebook has changed {name!r} since this one used it; run this one "
                    "again from its first cell. Runs side by side each need their own workspace"
                )

    def _find_fault(self, folder: Path, name: str, checked: set[str]) -> str:
        """Name the first notebook to repeat for a result; empty if there is none."""
        checked.add(name)
        maker, record = maker_of(name), read_inputs(folder, name)
        results, files = record.get("results", {}), record.get("files", {})
        for each in sorted(results, key=maker_of):
            if each not in checked and (fault := self._find_fault(folder, each, checked)):
                return fault
        stamps = {each: read_inputs(folder, each).get("stamp", "") for each in results}
        changed = [key for key, then in files.items() if self.signed.get(key, then) != then]
        changed += [repr(each) for each in results if stamps[each] != results[each]]
        if not record:  # its inputs are unknown, but older than any result that has a record
            newer = sorted(path.stem for path in (folder / FOLDER).glob("*.json"))
            changed = [repr(each) for each in newer if "" < maker_of(each) < maker][:1]
        if not changed:
            return ""
        return (
            f"{name!r} is out of date, because {', '.join(changed)} changed; run notebook {maker} "
            "again, and then the following ones"
        )

    def writing(self, folder: Path) -> AbstractContextManager[None]:
        """Let the notebooks outside `gdiv run` write to a folder one at a time."""
        if not self.notebook or JOURNAL in os.environ:
            return nullcontext()
        (folder / FOLDER).mkdir(exist_ok=True)
        return locked(folder / FOLDER, wait=True, keep_file=False)

    def is_recording(self, folder: Path, name: str) -> bool:
        """Check whether a result gets a record; a program's does among those of notebooks."""
        return bool(maker_of(name) and (self.notebook or (folder / FOLDER).exists()))

    def record(self, folder: Path, name: str, stamp: str, **further: Any) -> None:
        """Record the inputs of a result that has just been written."""
        maker = maker_of(name)
        if name == "items":  # a twin has been rendered since the notebook began
            self.signed = self.sign()
        wanted = {CATALOG, METHOD.format(maker), *self.files}
        inputs = {
            "results": {key: each for key, each in self.stamps.items() if maker_of(key) < maker},
            "files": {key: each for key, each in self.signed.items() if key in wanted},
        }
        (folder / FOLDER).mkdir(exist_ok=True)
        write_json(folder / record_of(name), {"stamp": stamp, **inputs, **further})
        self.stamps[name] = stamp

    def note_change(self, folder: Path) -> None:
        """Tell `gdiv run` that the outputs of this notebook may no longer be those that it made."""
        self.require_unchanged(folder)
        if self.notebook and JOURNAL not in os.environ:
            state = read_run(folder)
            if self.notebook in state and BY_HAND not in state[self.notebook]:
                state[self.notebook][BY_HAND] = True
                write_run(folder, state)
