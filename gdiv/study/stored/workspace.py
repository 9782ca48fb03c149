"""Folder of a run: its default path, a check that it is usable, and a lock on it.

Journal of a running notebook: the results and files that it reads and writes, one per line.

`gdiv.study.runner.notebook` uses the journal to decide whether a notebook must run again.

Estimate the disk space of a run, and check it before a store is written.
"""

import errno
import os
import shutil
from pathlib import Path
from typing import Literal, TypeAlias

import xarray as xr
from dask.utils import format_bytes

from gdiv.base.errors import StudyError
from gdiv.base.files import Location, file_sizes, not_writable
from gdiv.base.installation import checkout
from gdiv.catalog import load_catalog

#: Environment variable that names the journal of the run that executes this process.
JOURNAL = "GDIV_JOURNAL"
#: Kind of access.
Action: TypeAlias = Literal["read", "wrote"]
#: Free bytes below which a disk counts as full.
MIN_FREE_SPACE = 2**20
#: Smallest size of a compressed store relative to its size in memory: in the demo, 0.3 for zero
#: motion, 0.45 for the cube, and 0.7 to 0.9 for displacements and series.
COMPRESSED = 0.3
#: Bytes per pixel of a stored pair of one matcher, and of the mosaic and the time series of a
#: matcher, measured on the demo.
PAIR_BYTES = 20.0
MATCHER_BYTES = 55.0
#: Key in the metadata of an output that holds a published page. Replacing text that resembles a
#: path or a URL would damage its scripts and encoded data.
EMBEDDED_PAGE = "gdiv_embedded_page"


def split_source(name: str) -> tuple[str, str]:
    """Split the name of a source into a key of the catalog and a location.

    Parameters
    ----------
    name : str
        KEY@FILE, KEY@URL, or either alone.

    Returns
    -------
    key : str
        Key of the catalog; empty if there is none.
    location : str
        File or URL; the whole name if the part before ``@`` is not a key.

    Examples
    --------
    >>> split_source("earth-search@https://example.org/stac")
    ('earth-search', 'https://example.org/stac')
    >>> split_source("user@example/items.json")
    ('', 'user@example/items.json')
    """
    key, separator, location = name.partition("@")
    if separator and key in load_catalog().sources:
        return key, location
    return "", name


def default_workspace(glacier: str, profile: str, source: str) -> Path:
    """Return the default folder of a run.

    Parameters
    ----------
    glacier, profile : str
        Keys of the catalog.
    source : str
        Name of the source, as for `gdiv.open_study`; empty for that of the profile.

    Returns
    -------
    Path
        ``runs/GLACIER-PROFILE[-SOURCE]`` in the checkout, or in the current folder for an installed
        gdiv. A STAC API is labelled by its host, and an ItemCollection by its folder.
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
    return root / "runs" / f"{glacier}-{profile}{label}"


def prepare(folder: Path) -> None:
    """Create a workspace and check that files can be written to it.

    Parameters
    ----------
    folder : Path
        Workspace; its subfolder ``data`` is created as well.

    Raises
    ------
    StudyError
        If it is a file, or cannot be created or written to.
    """
    if "{" in str(folder) or "}" in str(folder):  # papermill interprets braces as parameters
        raise StudyError(
            f"the workspace {folder} has a brace in its path; choose another: --workspace DIR"
        )
    data = folder / "data"
    try:
        data.mkdir(parents=True, exist_ok=True)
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
    """Make a path relative to a folder.

    Parameters
    ----------
    path : str or Path
        File or folder.
    start : Path
        Folder to which the path becomes relative.

    Returns
    -------
    str
        Relative path, or the absolute path if it is on another drive on Windows.
    """
    try:
        return os.path.relpath(path, start)
    except ValueError:
        return str(Path(path).resolve())


def log_access(action: Action, name: str) -> None:
    """Log that this process has read or written a result, if it is part of a run.

    Parameters
    ----------
    action : {"read", "wrote"}
        Kind of access.
    name : str
        Name of the result or file.
    """
    path = os.environ.get(JOURNAL)
    if path:
        with Path(path).open("a", encoding="utf-8") as file:
            file.write(f"{action} {name}\n")


def read_journal(path: Path, action: Action) -> list[str]:
    """Read the names logged for one kind of access.

    Parameters
    ----------
    path : Path
        Journal.
    action : {"read", "wrote"}
        Kind of access.

    Returns
    -------
    list of str
        Names, sorted and without duplicates.
    """
    lines = path.read_text(encoding="utf-8").splitlines()
    entries = [line.partition(" ") for line in lines]
    return sorted({name for verb, _, name in entries if verb == action})


def estimate_size(pixels: int, pairs: int, matchers: int) -> float:
    """Estimate the size of all displacements, mosaics and time series of a run.

    Parameters
    ----------
    pixels : int
        Pixels of a scene.
    pairs : int
        Training and validation pairs together.
    matchers : int
        Number of matchers that are compared.

    Returns
    -------
    float
        Size in bytes.
    """
    # Half of the pairs, those of training, are matched twice: for the labels and by DIS. Those of
    # validation are matched by zero motion and every matcher.
    matches = pairs / 2 * (2 + 1 + matchers)
    return pixels * (matches * PAIR_BYTES + matchers * MATCHER_BYTES)


def describe_space(needed: float, path: Location) -> str:
    """Compare the estimated size of a run with the free disk space.

    Parameters
    ----------
    needed : float
        Estimated size in bytes.
    path : Path or upath.UPath
        Folder of the datasets.

    Returns
    -------
    str
        One line.
    """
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
    """Check whether a disk is full, since libraries report this in many ways.

    Parameters
    ----------
    folder : Path
        Any folder on the disk.

    Returns
    -------
    bool
        True if less than a megabyte is free.
    """
    return shutil.disk_usage(folder).free < MIN_FREE_SPACE


def check_space(dataset: xr.Dataset, path: Location) -> None:
    """Check that a dataset fits on the disk, before hours of work are lost on a full disk.

    Parameters
    ----------
    dataset : xarray.Dataset
        Dataset to be written.
    path : Path or upath.UPath
        Its store; object stores are not checked. The space of its unfinished part counts as free;
        that of an earlier store does not, because it is replaced only when the new one is complete.

    Raises
    ------
    OSError
        If the free space is less than the smallest compressed size of the dataset.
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
