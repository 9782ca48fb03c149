"""Keep the results that a run replaces, in a dated folder below ``replaced``."""

import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from gdiv.files import Location, free_name, publish, read_record, remove, write_json
from gdiv.study.results import locate
from gdiv.study.run_record import (
    CLAIMS,
    RECORD,
    SHARED,
    UNFINISHED,
    check_record,
    read_run,
    write_run,
)
from gdiv.study.storage import REPLACED, STORAGE

__all__ = ["Replaced", "repair_record"]


@dataclass
class Replaced:
    """The place of the results that one command replaces. It has the layout of a run.

    Attributes
    ----------
    folder : Path
        Folder of the run.
    overwrite : bool
        Remove results instead of keeping them.
    name : str
        Path of the place below the folder; by default a new one, named after the time.
    """

    folder: Path
    overwrite: bool = False
    name: str = ""

    def __post_init__(self) -> None:
        now = f"{datetime.now().astimezone():%Y-%m-%d_%H%M%S}"
        self.name = self.name or f"{REPLACED}/{free_name(self.folder / REPLACED / now).name}"

    def set_aside(self, names: Iterable[str]) -> bool:
        """Move results to the place, unless it has an earlier version of them.

        Parameters
        ----------
        names : iterable of str
            Paths below the folder of the run; missing ones are skipped.

        Returns
        -------
        bool
            True if any was kept.
        """
        present = [name for name in names if locate(self.folder, name).exists()]
        if self.overwrite:
            for name in present:
                remove(locate(self.folder, name))
            return False
        place = self.folder / self.name
        if present and not place.exists():
            place.mkdir(parents=True)
            for name in {RECORD, CLAIMS} - set(present):
                if (self.folder / name).exists():
                    shutil.copy2(self.folder / name, place)
            if url := read_record(self.folder / STORAGE).get("url"):
                write_json(place / STORAGE, {"url": f"{url.rstrip('/')}/{self.name}"})
        for name in present:
            _move(locate(self.folder, name), locate(place, name))
        return bool(present)

    def put_back(self, names: Iterable[str]) -> None:
        """Return the results that nothing has replaced after all.

        Parameters
        ----------
        names : iterable of str
            Paths below the folder of the run.
        """
        for name in names:
            _move(locate(self.folder / self.name, name), locate(self.folder, name))


def _move(source: Location, target: Location) -> None:
    """Move a file or store, unless it is missing or its new name is taken."""
    if source.exists() and not target.exists():
        if isinstance(target, Path):
            target.parent.mkdir(parents=True, exist_ok=True)
        publish(source, target)
        remove(source)


def repair_record(replaced: Replaced) -> None:
    """Restore the record of a run and the files that its steps share, if they are damaged.

    Parameters
    ----------
    replaced : Replaced
        Receives the damaged files.
    """
    folder = replaced.folder
    faults = {name: fault for name, fault in check_record(folder).items() if fault}
    state = read_run(folder)
    if not faults and not state.get(UNFINISHED):  # it may have left some of its claims
        return
    shared = state.get(SHARED, {})
    for name, fault in faults.items():
        print(f"{name} is damaged: {fault}; {'restored' if state else 'all notebooks run again'}")
    if STORAGE in faults:  # first, because it locates the datasets
        write_json(folder / STORAGE, shared[STORAGE])
    replaced.set_aside(faults.keys() - {STORAGE})
    for name, content in shared.items():
        write_json(folder / name, content)
    write_run(folder, state)
