"""Identify files and stores by their content, and find their damage.

The hash of a large file is noted in the user's cache, with its size and times. The times only
decide whether the file is read again; they are no part of its identity.
"""

import json
import os
import re
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from gdiv.base.files import Location, cache_folder, hash_file, hash_parts, list_files, read_record

#: Bytes from which a hash is noted; a smaller file is hashed in about a millisecond.
LARGE = 2**19
#: Folder of these notes in the cache.
HASHES = "hashes"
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
#: The files of a Zarr store, in both of its formats. JupyterLab and file managers add others.
STORE_METADATA = ("zarr.json", ".zarray", ".zattrs", ".zgroup", ".zmetadata")
STORE_FILES = r"([^/]+/)?(zarr\.json|\.z(array|attrs|group|metadata))|[^/]+/(c(/\d+)*|[\d.]+)"
#: Suffix of a store that is being written to an object store.
DRAFT_SUFFIX = ".part"
#: What such programs add to any other folder.
FOREIGN = re.compile(
    r"(\.aux\.xml|\.DS_Store|Thumbs\.db|desktop\.ini|\.directory)$|(^|/)\.(_|ipynb_checkpoints/)",
    re.I,
)
#: Keys of the checksum of an object on S3, and at Google and Azure.
CHECKSUMS = ("ETag", "crc32c", "etag")
#: Number of files, their bytes, and hashes. Stored folders hold these lists, in this form.
type Measure = list[Any]


def hash_values(*values: object) -> str:
    """Hash values that can be written as JSON, in sixteen hexadecimal digits."""
    return hash_parts(json.dumps(values, sort_keys=True, default=str))[:16]


def measure(path: Location, is_thorough: bool = False) -> Measure:
    """Measure a file, a folder or a store; empty if it is missing.

    Unless it `is_thorough`, an unchanged large file is not read again, so that a fault of the disk
    passes. Of an object store, only the metadata, the sizes and the server's checksums are read.
    """
    if not path.exists():
        return []
    digest: Callable[[Any], str] = hash_once
    if is_thorough or not isinstance(path, Path):
        digest = hash_file
    if isinstance(path, Path) and path.is_file():
        return [1, path.stat().st_size, digest(path)[:16]]
    sizes = {name: size for name, size in list_files(path).items() if is_measured(path, name)}

    def hash_some(names: list[str]) -> str:
        return hash_parts(repr([sizes, [digest(path / name)[:16] for name in names]]))[:16]

    metadata = hash_some([name for name in sizes if name.endswith(STORE_METADATA)])
    if isinstance(path, Path):
        return [len(sizes), sum(sizes.values()), metadata, hash_some(list(sizes))]
    objects = path.fs.find(path.path, detail=True)
    checksums = []
    for name in sorted(objects):  # an object is only read if the server states no checksum
        stated = next(filter(None, map(objects[name].get, CHECKSUMS)), None)
        checksums.append(str(stated) if stated else hash_parts(path.fs.cat_file(name)))
    return [len(sizes), sum(sizes.values()), metadata, hash_values(checksums)]


def is_measured(folder: Location, name: str) -> bool:
    """Check whether a file belongs to the content of its store or folder."""
    if folder.suffix in (".zarr", DRAFT_SUFFIX):
        return re.fullmatch(STORE_FILES, name) is not None
    return FOREIGN.search(name) is None


def describe_damage(path: Location, recorded: Measure, is_thorough: bool = False) -> str:
    """Describe how a file or a store differs from its measure, which may lack the last hashes."""
    found = measure(path, is_thorough)
    if not found:
        return "it is missing"
    if found[: len(recorded)] == recorded:
        return ""
    if is_thorough and isinstance(path, Path):
        # A fault of the disk changes no time, so the command that repairs it would trust the notes.
        for file in (path, *path.rglob("*")):
            with suppress(OSError):
                locate_note(HASHES, file).unlink()
    if found[0] != recorded[0]:
        return f"it has {found[0]} files instead of {recorded[0]}"
    if found[1] != recorded[1]:
        return f"it has {found[1]} bytes instead of {recorded[1]}"
    return "its content has changed"


def hash_once(path: Path) -> str:
    """Compute the SHA-256 of a file, unless it is large and unchanged since it was last hashed."""
    state = path.stat()
    if state.st_size < LARGE:
        return hash_file(path)
    note = locate_note(HASHES, path)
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
            note.write_text(json.dumps({"seen": seen, "hash": digest}), encoding="utf-8")
    return digest


def locate_note(kind: str, path: Path) -> Path:
    """Name the file in the user's cache that holds one kind of note on a path."""
    return cache_folder(kind) / f"{hash_parts(os.fsencode(path.resolve()))[:32]}.json"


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
