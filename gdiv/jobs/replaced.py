"""Keep the results that a command replaces, in a dated folder below ``replaced``."""

import os
import shutil
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime
from itertools import chain, count
from pathlib import Path

from gdiv.base.files import Location, list_files
from gdiv.base.hashes import measure
from gdiv.base.safe_writing import free_name, publish, remove, replacing

#: Folder of the results that commands have replaced.
REPLACED = "replaced"


@dataclass
class Replaced:
    """The place of the results that one command replaces. It has the layout of their folder."""

    folder: Path
    #: Remove results instead of keeping them.
    overwrite: bool = False
    #: Path of the place below that folder; by default a new one, named after the time.
    name: str = ""

    def __post_init__(self) -> None:
        now = f"{datetime.now().astimezone():%Y-%m-%d_%H%M%S}"
        self.name = self.name or f"{REPLACED}/{free_name(self.folder / REPLACED / now).name}"

    @property
    def place(self) -> Path:
        """Folder of the kept results, which exists once there are any."""
        return Path(os.path.normpath(self.folder / self.name))

    def within(self, subfolder: str) -> "Replaced":
        """Return the same place for the files of a subfolder."""
        name = os.path.relpath(self.place / subfolder, self.folder / subfolder)
        return Replaced(self.folder / subfolder, self.overwrite, name)

    def set_aside(self, names: Iterable[str], root: Location | None = None) -> bool:
        """Move results to the place, or remove them if they are overwritten; True if any was kept.

        `names` are paths below the folder, or below another `root`, which then has its own place.
        """
        source, place = (root, root / self.name) if root else (self.folder, self.place)
        present = [name for name in names if (source / name).exists()]
        for name in present:
            if not self.overwrite:
                publish(source / name, _make_room(place / name))
            remove(source / name)
        return bool(present) and not self.overwrite

    @contextmanager
    def linking(self, names: Iterable[str]) -> Iterator[bool]:
        """Give files a second name in the place, unless a block fails; yield whether there are any.

        This ignores `overwrite`, since the files may be the user's.
        """
        present = [name for name in names if (self.folder / name).exists()]
        copies: list[Path] = []
        try:
            for name in present:
                if measure(self.place / name) != measure(self.folder / name):
                    copies.append(Path(str(_make_room(self.place / name))))
                    _link_all(self.folder / name, copies[-1])
            yield bool(present)
        except BaseException:
            for copy in copies:
                remove(copy)
            if not list_files(self.place):
                remove(self.place)
                with suppress(OSError):
                    self.place.parent.rmdir()
            raise


def _make_room(path: Location) -> Location:
    """Create the folder of a path, and number its name if that is taken."""
    if isinstance(path, Path):
        path.parent.mkdir(parents=True, exist_ok=True)
        return free_name(path)
    numbered = (path.with_stem(f"{path.stem}-{number}") for number in count(2))
    return next(each for each in chain([path], numbered) if not each.exists())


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
