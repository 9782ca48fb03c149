"""Address files inside zip and tar archives by a path, such as ``product.zip/B08.jp2``."""

import os
import tarfile
import zipfile
import zlib
from functools import lru_cache
from pathlib import Path, PurePosixPath

__all__ = ["gdal_name", "list_members", "stored_file"]

#: GDAL's file system for each ending of an archive.
SYSTEMS = {".zip": "vsizip", ".tar": "vsitar", ".tgz": "vsitar", ".tar.gz": "vsitar"}


def stored_file(path: Path) -> Path:
    """Return the archive or netCDF file that contains a path, or else the path itself.

    Parameters
    ----------
    path : Path
        File, member of an archive, or variable of a netCDF file.

    Returns
    -------
    Path
        File on the disk.
    """
    return next(filter(os.path.isfile, (path, *path.parents)), path)


def list_members(archive: Path) -> list[Path]:
    """List the files in an archive.

    Parameters
    ----------
    archive : Path
        Zip or tar file, or one file compressed with gzip.

    Returns
    -------
    list of Path
        Paths below that of the archive.

    Raises
    ------
    OSError
        If the archive is damaged or incomplete.
    """
    state = archive.stat()
    try:
        names = _member_names(archive.absolute(), state.st_size, state.st_mtime_ns)
    except (zipfile.BadZipFile, tarfile.TarError, EOFError, zlib.error) as error:
        raise OSError(f"the archive is damaged or incomplete: {error}".splitlines()[0]) from None
    paths = (PurePosixPath(name.replace("\\", "/")) for name in names)
    return [archive / path for path in paths if not path.is_absolute() and ".." not in path.parts]


def gdal_name(link: str) -> str:
    """Return the name by which GDAL opens a link.

    Parameters
    ----------
    link : str
        Path, which may lead into an archive or to a variable of a netCDF file, or URL.

    Returns
    -------
    str
        The name; the link itself if it leads into no file.
    """
    file = stored_file(Path(link))
    if file == Path(link):
        return link
    member = Path(link).relative_to(file).as_posix()
    if system := _system(file):
        return f"/{system}/{{{file}}}/{member}"
    return f"/vsigzip/{file}" if file.suffix.lower() == ".gz" else f'NETCDF:"{file}":{member}'


def _system(archive: Path) -> str:
    """GDAL's file system for an archive of several files; empty for other files."""
    name = archive.name.lower()
    return next((system for ending, system in SYSTEMS.items() if name.endswith(ending)), "")


@lru_cache(maxsize=4096)
def _member_names(archive: Path, *_state: int) -> list[str]:
    """Names in an archive; cached, because a compressed tar file is read to its end."""
    if _system(archive) == "vsizip":
        with zipfile.ZipFile(archive) as zipped:
            return [member.filename for member in zipped.infolist() if not member.is_dir()]
    if _system(archive):
        with tarfile.open(archive) as bundle:
            return [member.name for member in bundle if member.isfile()]
    return [archive.stem]
