"""Unpack single members of archives into the cache, for formats that need a real file.

GDAL reads netCDF within an archive only on Linux, and only where the kernel permits it.
"""

import gzip
import shutil
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path, PurePosixPath
from typing import IO

from gdiv.base.files import cache_folder, hash_parts
from gdiv.base.safe_writing import remove_other_versions, replacing

#: Folder in the user's cache.
FOLDER = "unpacked"


def unpack_member(archive: Path, member: str) -> Path:
    """Return a copy of a member, which is renewed when its archive changes; else an OSError."""
    status = archive.stat()
    identity = hash_parts(repr([str(archive.resolve()), member]))[:32]
    version = f"{status.st_size}-{status.st_mtime_ns}{PurePosixPath(member).suffix}"
    copy = cache_folder(FOLDER, identity) / version
    if copy.exists():
        return copy
    remove_other_versions(copy)
    try:
        with (
            _open_member(archive, member) as source,
            replacing(copy) as partial,
            partial.open("wb") as target,
        ):
            shutil.copyfileobj(source, target)
    # zipfile raises a RuntimeError for a password, and for a compression that it does not know.
    except (zipfile.BadZipFile, tarfile.TarError, zlib.error, EOFError, RuntimeError) as error:
        raise OSError(str(error)) from None
    return copy


@contextmanager
def _open_member(archive: Path, member: str) -> Iterator[IO[bytes] | gzip.GzipFile]:
    if archive.suffix.lower() == ".zip":
        with zipfile.ZipFile(archive) as zipped:
            name = _find_name(zipped.namelist(), member)
            with zipped.open(name) as source:
                yield source
    elif archive.name.lower().endswith((".tar", ".tgz", ".tar.gz")):
        with tarfile.open(archive) as bundle:
            names = [each.name for each in bundle if each.isfile()]
            content = bundle.extractfile(_find_name(names, member))
            assert content is not None  # as it is for every regular file
            yield content
    else:
        with gzip.open(archive) as unzipped:
            yield unzipped


def _find_name(names: list[str], member: str) -> str:
    """Find the name under which a member is stored, which may have backslashes or a leading dot."""
    for name in names:
        if PurePosixPath(name.replace("\\", "/")) == PurePosixPath(member):
            return name
    raise FileNotFoundError(f"the archive has no {member}")
