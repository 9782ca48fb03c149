"""Write to the user's cache, which holds scenes, elevation and parts of the inventory."""

import shutil
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Lock
from typing import Any

import numpy as np

from gdiv.base.errors import FixableError
from gdiv.base.files import replacing
from gdiv.scenes.files.locations import cache_folder

#: Errors of a file that is missing or damaged; each of its members has a checksum.
DAMAGE = (OSError, EOFError, ValueError, KeyError, zipfile.BadZipFile, zlib.error)
ADVICE = "free some space, or set XDG_CACHE_HOME to a folder on another disk; the command resumes"
#: NumPy parses the header of an array as Python, which version 3.11 cannot do in two threads.
_PARSING = Lock()


class CacheError(FixableError):
    """The cache has no room; no other server or copy would help."""


@contextmanager
def caching(path: Path) -> Iterator[Path]:
    """Yield the temporary path of a file of the cache, as `replacing` does."""
    try:
        with replacing(path) as partial:
            yield partial
    except OSError as error:
        raise CacheError(
            f"cannot write to the cache {path.parent} ({error.strerror}); {ADVICE}"
        ) from None


def require_room(size: float) -> None:
    """Raise a `CacheError` unless the cache has room for some bytes."""
    free = shutil.disk_usage(cache_folder()).free
    if size > free:
        raise CacheError(
            f"the cache {cache_folder()} needs {size / 1e9:.1f} GB, but {free / 1e9:.1f} GB are "
            f"free; {ADVICE}"
        )


def read_array(path: Path, name: str) -> Any:
    """Read one array of `write_arrays`; None if the file is missing or damaged."""
    try:
        with path.open("rb") as file, np.load(file) as members, _PARSING:
            return members[name]
    except DAMAGE:
        return None


def write_arrays(path: Path, arrays: dict[str, Any], compress: bool = True) -> None:
    """Write a file for `numpy.load`; NumPy's own compression would be slower than the download."""
    method = zipfile.ZIP_DEFLATED if compress else zipfile.ZIP_STORED
    with (
        caching(path) as partial,
        zipfile.ZipFile(partial, "w", method, compresslevel=1) as archive,
    ):
        for name, values in arrays.items():
            with archive.open(f"{name}.npy", "w", force_zip64=True) as member:
                np.save(member, values)
