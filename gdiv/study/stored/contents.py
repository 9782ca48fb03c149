"""Identify files by their content, without reading an unchanged large file twice.

The hash of a large file is noted in the user's cache, with its size and times. The times only
decide whether the file is read again; they are no part of its identity.
"""

import os
import re
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from gdiv.base.files import hash_file, hash_parts, read_record
from gdiv.base.safe_writing import write_json

#: Bytes from which a hash is noted; a smaller file is hashed in about a millisecond.
LARGE = 2**19
#: Nanoseconds within which two edits can get the same time, on usual disks and on those that count
#: whole seconds.
FINE_TICK, COARSE_TICK = 2 * 10**7, 2 * 10**9
#: Suffixes that GDAL reads beside a file of some format, in place of its own.
SIDECARS = {
    ".shp": (".shx", ".dbf", ".prj", ".cpg"),
    ".tab": (".dat", ".map", ".id"),
    ".mif": (".mid",),
    ".gml": (".xsd",),
    **dict.fromkeys((".tif", ".tiff"), (".tfw", ".tifw", ".tiffw", ".wld", ".tab")),
    **dict.fromkeys((".jpg", ".jpeg"), (".jgw", ".jpgw", ".jpegw", ".wld")),
    ".jp2": (".j2w", ".jp2w", ".wld"),
    ".png": (".pgw", ".pngw", ".wld"),
    **dict.fromkeys((".img", ".dat", ".bil", ".bsq", ".asc"), (".hdr", ".prj", ".ige")),
}
#: Endings after the whole name: a mask, a header, edits that QGIS has yet to merge, and metadata.
METADATA = ".aux.xml"
APPENDED = (".msk", ".hdr", "-wal", METADATA)
#: The metadata that change how pixels are read. QGIS adds statistics to any image that it shows.
MEANINGFUL = re.compile(rb"<(SRS|GeoTransform|GCPList|NoDataValue|Offset|Scale)\b.*?</\1>", re.S)


def hash_once(path: Path) -> str:
    """Compute the SHA-256 of a file, unless it is large and unchanged since it was last hashed."""
    state = path.stat()
    if state.st_size < LARGE or not (note := _locate_note(path)):
        return hash_file(path)
    # Unlike the time of modification, that of the last change cannot be set back. Windows gives the
    # time of creation instead, so an edit that keeps the size and the time passes there.
    seen = [state.st_size, state.st_mtime_ns, state.st_ctime_ns, state.st_ino]
    noted = read_record(note) if os.access(note, os.R_OK) else {}
    if noted.get("seen") == seen and "hash" in noted:
        return noted["hash"]
    changed = max(state.st_mtime_ns, state.st_ctime_ns)
    is_settled = abs(time.time_ns() - changed) > (FINE_TICK if changed % 10**9 else COARSE_TICK)
    digest = hash_file(path)
    if is_settled:
        with suppress(OSError):  # without a cache, the file is read each time
            note.parent.mkdir(parents=True, exist_ok=True)
            write_json(note, {"seen": seen, "hash": digest})
    return digest


def forget_hashes(path: Path) -> None:
    """Have a file or a store read again, since a fault of the disk changes no time."""
    for file in (path, *path.rglob("*")):
        with suppress(OSError):
            if note := _locate_note(file):
                note.unlink()


def _locate_note(path: Path) -> Path | None:
    try:
        cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    except RuntimeError:  # the user has no home
        return None
    return cache / "gdiv" / "hashes" / f"{hash_parts(os.fsencode(path.resolve()))[:32]}.json"


def list_folder(folder: Path) -> dict[str, Path]:
    """List a folder by the names in lower case, as GDAL seeks the parts of a file."""
    return {path.name.lower(): path for path in sorted(folder.glob("*"))}


def hash_with_parts(path: Path, listing: Callable[[Path], dict[str, Path]] = list_folder) -> str:
    """Hash a file with those that GDAL reads with it, whatever their name; empty without it."""
    if not path.exists():
        return ""
    if path.is_dir():  # a geodatabase, or a store
        parts = sorted(each for each in path.rglob("*") if each.suffix != ".lock")
    else:
        names = [path.stem + suffix for suffix in SIDECARS.get(path.suffix.lower(), ())]
        names += [path.name + ending for ending in APPENDED]
        beside = listing(path.parent)
        parts = [path, *(beside[name.lower()] for name in names if name.lower() in beside)]
    return hash_parts(*(_hash_part(part) for part in parts if part.is_file()))


def _hash_part(path: Path) -> bytes | str:
    if path.name.lower().endswith(METADATA):
        return b"".join(match[0] for match in MEANINGFUL.finditer(path.read_bytes()))
    try:
        return hash_once(path) if path.stat().st_size else ""
    except OSError:  # whoever reads the file reports that
        return "unreadable"
