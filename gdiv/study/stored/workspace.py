"""The folder of a run: its path, its disk space, and the journal of a running notebook.

The journal lists the results and files that the notebook reads and writes, one per line.
`gdiv.study.runner.notebook` uses it to decide whether the notebook must run again, and notebooks
that run side by side use it to wait for each other.
"""

import errno
import os
import re
import shutil
import time
from contextlib import suppress
from pathlib import Path
from typing import Literal, TypeAlias

import xarray as xr
from dask.utils import format_bytes

from gdiv.base.errors import StudyError, not_writable
from gdiv.base.escaping import escape_file_name
from gdiv.base.files import Location, file_sizes, hash_parts
from gdiv.base.home import expand_home
from gdiv.base.installation import checkout
from gdiv.catalog import load_catalog

#: Environment variable that names the journal of the run that executes this process.
JOURNAL = "GDIV_JOURNAL"
#: Ending of the journal of a notebook that runs beside others, after its number; and the seconds
#: between two looks at it.
SHARED_JOURNAL = ".journal.part"
POLL = 0.1
Action: TypeAlias = Literal["read", "wrote"]
#: Free bytes below which a disk counts as full.
MIN_FREE_SPACE = 2**20
#: Smallest size of a compressed store relative to its size in memory: in the demo, 0.3 for zero
#: motion, 0.45 for the cube, and 0.7 to 0.9 for displacements and series.
COMPRESSED = 0.3
#: Key in the metadata of an output that holds a published page. Replacing text that resembles a
#: path or a URL would damage its scripts and encoded data.
EMBEDDED_PAGE = "gdiv_embedded_page"


def default_workspace(glacier: str, profile: str, source: str) -> Path:
    """Return ``runs/GLACIER-PROFILE[-SOURCE]`` in the checkout, or else in the current folder.

    A STAC API is labelled by its host, and an ItemCollection by its folder.
    """
    root = checkout() or Path.cwd()
    _, location = split_source(source)
    if not location:
        label = ""
    elif "//" in location:
        label = "-" + location.split("/")[2]
    elif Path(location).suffix:
        label = "-" + Path(location).resolve().parent.name
    else:
        label = "-" + location
    if glacier not in load_catalog().glaciers and not re.fullmatch(r"[a-z0-9-]+", glacier):
        # Signs, folders and accents distinguish places, but are lost in the name of a file.
        is_plain = glacier.isascii() and glacier.replace(" ", "").replace("-", "").isalnum()
        ending = "" if is_plain else f"-{hash_parts(glacier)[:6]}"
        glacier = f"{escape_file_name(Path(glacier).name)}{ending}"
        glacier += "-by-name" * (glacier in load_catalog().glaciers)
    return root / "runs" / f"{glacier}-{profile}{label}"


def split_source(name: str) -> tuple[str, str]:
    """Split KEY@FILE or KEY@URL; the key is empty unless it is that of a source in the catalog."""
    key, separator, location = name.partition("@")
    if separator and key in load_catalog().sources:
        return key, expand_home(location)
    return "", expand_home(name)


def prepare(folder: Path) -> None:
    """Create a workspace with its subfolder ``data``, and check that files can be written to it."""
    if "{" in str(folder) or "}" in str(folder):  # papermill interprets braces as parameters
        raise StudyError(
            f"the workspace {folder} has a brace in its path; choose another: --workspace DIR"
        )
    try:
        (folder / "data").mkdir(parents=True, exist_ok=True)
        probe = folder / f".writable-{os.getpid()}"
        probe.touch()
        probe.unlink()
    except (FileExistsError, NotADirectoryError):
        raise StudyError(
            f"the workspace {folder} is a file, or is inside one; name a folder: --workspace DIR"
        ) from None
    except OSError as error:
        raise not_writable(folder, error) from None


def relative(path: str | Path, start: Path) -> str:
    """Make a path relative to a folder, or absolute if it is on another drive on Windows."""
    try:
        return os.path.relpath(path, start)
    except ValueError:
        return str(Path(path).resolve())


def log_access(action: Action, name: str) -> None:
    """Log that this process has read or written a result or file, if it is part of a run."""
    path = os.environ.get(JOURNAL)
    if path:
        with Path(path).open("a", encoding="utf-8") as file:
            file.write(f"{action} {name}\n")


def read_journal(path: Path, action: Action) -> list[str]:
    """Read the names logged for one kind of access, sorted and without duplicates."""
    lines = path.read_text(encoding="utf-8").splitlines()
    entries = [line.partition(" ") for line in lines]
    return sorted({name for verb, _, name in entries if verb == action})


def wait_for_earlier(maker: str = "", result: str = "") -> None:
    """Wait until the earlier notebooks that run beside this one have ended.

    With the number of a `maker`, wait only for that one, and only until it has written `result`.
    """
    own = Path(os.environ.get(JOURNAL, ""))
    if not own.name.endswith(SHARED_JOURNAL):
        return
    for other in own.parent.glob(f"{maker or '??'}{SHARED_JOURNAL}"):
        with suppress(FileNotFoundError):
            while other.name < own.name and result not in read_journal(other, "wrote"):
                time.sleep(POLL)


def describe_space(needed: float, path: Location) -> str:
    """Compare the bytes that a run needs with the free space at `path`, in one line."""
    size = format_bytes(int(needed))
    if not isinstance(path, Path):
        return f"all results need about {size} in the object store"
    # Earlier results are replaced. The cube of the scenes stays; `needed` does not contain it.
    replaced = sum(file_sizes(path)) - sum(file_sizes(path / "cube.zarr"))
    free = shutil.disk_usage(path).free + replaced
    sizes = f"all results need about {size}; {format_bytes(free)} are available"
    if free < needed:
        return f"note: {sizes}; free some space, or the run will stop and have to be resumed"
    return sizes


def is_full(folder: Path) -> bool:
    """Check whether the disk of a folder is full, since libraries report this in many ways."""
    return shutil.disk_usage(folder).free < MIN_FREE_SPACE


def check_space(dataset: xr.Dataset, path: Location) -> None:
    """Raise an OSError unless a compressed dataset can fit on the disk, before hours are lost.

    Object stores are not checked. The space of its unfinished part counts as free; that of an
    earlier store does not, because it is replaced only when the new one is complete.
    """
    if not isinstance(path, Path):
        return
    needed = COMPRESSED * dataset.nbytes
    written = sum(file_sizes(path.with_suffix(".part")))
    free = shutil.disk_usage(path.parent).free + written
    if free < needed:
        raise OSError(
            errno.ENOSPC,
            f"{path.stem} needs at least {format_bytes(int(needed))}, but only "
            f"{format_bytes(free)} are free in its folder; free some space and repeat the command, "
            f"which then resumes",
        )
