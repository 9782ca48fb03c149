"""Keep the results that a command replaces, in a dated folder below ``replaced``."""

import os
import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any

from gdiv.base.files import Location, list_files, read_record
from gdiv.base.safe_writing import free_name, publish, remove, replacing, write_json
from gdiv.study.stored.results import locate, measure_size
from gdiv.study.stored.run_record import (
    CLAIMS,
    DESCRIPTION,
    RECORD,
    REPLACED,
    SHARED,
    STORAGE,
    check_record,
    read_run,
    write_run,
)

#: Files with which kept results open as a study.
CONTEXT = (RECORD, CLAIMS, DESCRIPTION)


@dataclass
class Replaced:
    """The place of the results that one command replaces. It has the layout of a run."""

    folder: Path
    #: Remove results instead of keeping them.
    overwrite: bool = False
    #: Path of the place below the folder of the run; by default a new one, named after the time.
    name: str = ""
    #: The study has already kept what it must, so that `linking` keeps nothing.
    is_done: bool = False

    def __post_init__(self) -> None:
        now = f"{datetime.now().astimezone():%Y-%m-%d_%H%M%S}"
        self.name = self.name or f"{REPLACED}/{free_name(self.folder / REPLACED / now).name}"

    @property
    def place(self) -> Path:
        """Folder of the kept results, which exists once there are any."""
        return Path(os.path.normpath(self.folder / self.name))

    def within(self, subfolder: str) -> "Replaced":
        """Return the same place for the files of a direct subfolder."""
        return Replaced(self.folder / subfolder, self.overwrite, f"../{self.name}/{subfolder}")

    def set_aside(self, names: Iterable[str]) -> bool:
        """Move results to the place; True if any was kept.

        `names` are paths below the folder of the run; missing ones are skipped.
        """
        present = [name for name in names if locate(self.folder, name).exists()]
        for name, target in self._choose_targets(present).items():
            publish(locate(self.folder, name), target)
        for name in present:
            remove(locate(self.folder, name))
        return bool(present) and not self.overwrite

    @contextmanager
    def keeping(self, names: Iterable[str]) -> Iterator[dict[str, Location]]:
        """Copy the results that a block may replace, and afterwards drop the unneeded copies.

        The results stay in use meanwhile, so a failure or a kill takes nothing from the run. The
        block gets the copies by name; one that it takes off this list is kept in any case.
        """
        is_new = not self.place.exists()
        copies = self._choose_targets([n for n in names if locate(self.folder, n).exists()])
        for name, copy in copies.items():
            _copy(locate(self.folder, name), copy)
        made = list(copies.values())
        try:
            yield copies
        finally:
            for name, copy in copies.items():
                if _are_equal(copy, locate(self.folder, name)):
                    remove(copy)
            if any(copy.exists() for copy in made):
                print(f"  earlier results are kept in {self.place}", flush=True)
            elif made and is_new:
                self._remove_if_empty()

    @contextmanager
    def linking(self, names: Iterable[str]) -> Iterator[bool]:
        """Give files a second name in the place, unless a block fails; yield whether there are any.

        This ignores `overwrite`, since the files may be the user's.
        """
        present = [name for name in names if (self.folder / name).exists() and not self.is_done]
        is_new = not self.place.exists()
        copies: dict[str, Location] = {}
        try:
            copies = replace(self, overwrite=False)._choose_targets(present)
            for name, copy in copies.items():
                _link_all(self.folder / name, Path(str(copy)))
            yield bool(present)
        except BaseException:
            for copy in copies.values():
                remove(copy)
            if present and is_new:
                self._remove_if_empty()
            raise

    def _choose_targets(self, names: list[str]) -> dict[str, Location]:
        """Create the place, and find a free path for each result that it does not have yet."""
        if self.overwrite or not names:
            return {}
        if not self.place.exists():
            self.place.mkdir(parents=True)
            for name in set(CONTEXT) - set(names):
                if (self.folder / name).exists():
                    shutil.copy2(self.folder / name, self.place)
            if url := read_record(self.folder / STORAGE).get("url"):
                write_json(self.place / STORAGE, {"url": f"{url.rstrip('/')}/{self.name}"})
        targets: dict[str, Location] = {}
        for name in names:
            target: Any = locate(self.place, name)
            if isinstance(target, Path):
                target.parent.mkdir(parents=True, exist_ok=True)
            if not _are_equal(target, locate(self.folder, name)):
                targets[name] = free_name(target)
        return targets

    def _remove_if_empty(self) -> None:
        if list_files(self.place).keys() <= {*CONTEXT, STORAGE}:
            remove(self.place)
            with suppress(OSError):
                self.place.parent.rmdir()


def _are_equal(first: Location, second: Location) -> bool:
    return first.exists() and second.exists() and measure_size(first) == measure_size(second)


def _copy(source: Location, target: Location) -> None:
    """Copy a result. A store is only ever replaced whole, so its copy can share its files."""
    if not (isinstance(source, Path) and isinstance(target, Path)):
        publish(source, target)
        return
    with replacing(target) as partial:
        if source.is_dir():
            copy_file = _link if source.suffix == ".zarr" else shutil.copy2
            shutil.copytree(source, partial, copy_function=copy_file)
        else:
            shutil.copy2(source, partial)


def _link_all(source: Path, target: Path) -> None:
    """Give a file, or each file of a folder, a second name, which takes no space."""
    with replacing(target) as partial:
        if source.is_symlink():
            partial.symlink_to(source.resolve())
        elif source.is_dir():
            shutil.copytree(source, partial, symlinks=True, copy_function=_link)
        else:
            _link(source, partial)


def _link(source: str | Path, target: str | Path) -> None:
    try:
        os.link(source, target)
    except OSError:  # not every disk has hard links
        shutil.copy2(source, target)


def repair_record(replaced: Replaced) -> None:
    """Restore the record of a run and its shared files if they are damaged; keep the damaged."""
    folder = replaced.folder
    faults = {name: fault for name, fault in check_record(folder).items() if fault}
    state = read_run(folder)
    if not faults:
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
