"""List the files of a folder, and tell by their names which of them may be scenes."""

import os
import re
import tarfile
import zipfile
import zlib
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path, PurePosixPath

import pandas as pd

from gdiv.base.errors import InputError
from gdiv.scenes.companions import SCENE_LIST, find_companion
from gdiv.scenes.dates import date_in_name, plain_text
from gdiv.scenes.elevation import TERRAIN_FILE
from gdiv.scenes.rasters import DRIVERS, OWN_FILE, PICTURE, stored_file
from gdiv.scenes.sensors import CLEANED, MASK_NAME, is_mask
from gdiv.scenes.tables import read_scene_list

#: Endings of GeoTIFF, and of the JPEG 2000 of Sentinel-2 products.
SUFFIXES = (".tif", ".tiff", ".jp2")

#: Endings of archives, in which products are downloaded, and of those that are not read.
ARCHIVES = (".zip", ".tar", ".gz", ".tgz")
OTHER_ARCHIVES = (".7z", ".rar", ".bz2", ".xz", ".zst")

#: Endings of rasters that are not read in a folder.
CONTAINERS = (".hdf", ".h5", ".he5", ".zarr")
OTHER_RASTERS = (".vrt", ".ntf", ".ecw", ".sid", ".dat", ".bsq")

#: Endings of files that GDAL reads together with an image or a shapefile.
SIDECARS = (".msk", ".ovr", ".tfw", ".j2w", ".pgw", ".jgw", ".wld", ".hdr", ".prj", ".dbf", ".shx")

#: Store that gdiv writes beside the GeoTIFFs of its variables.
RESULT = "velocity.zarr"

#: Names of the small pictures that come with products.
PREVIEW = re.compile(r"(?:^|[_.-])(thumb(nail)?|preview|quick.?look|browse|pvi)(?:[_.-]|$)", re.I)

#: Fates of files that are no scenes, and the end of that of a damaged one.
MASK = "left out, because the name is that of a mask; rename it if it is a scene"
OTHER_FILE = (
    "not read, unless an option names it; beside the scenes, a study reads dem.tif, NOTE.md and "
    "files named scenes, stakes, stable or unstable"
)
DAMAGED = "; download it again"


def folder_of(source: Path) -> Path:
    """Return a folder of scenes, or the folder of one file that holds them all."""
    return source.parent if source.is_file() or source.suffix == ".zarr" else source


def list_files(source: Path) -> dict[Path, str]:
    """Give each file of a folder or archive the reason why it is no scene; empty for an image."""
    is_folder = source.is_dir() and source.suffix != ".zarr"
    fates = dict(sorted(_walk(source, set()) if is_folder else _unpack(source)))
    fates |= {path: _name_fate(path, source) for path, fate in fates.items() if not fate}

    # A preview is a scene only if its day has no other image.
    days = {path: (time := read_date(path)) and time.date() for path in fates if not fates[path]}
    previews = [path for path in days if PREVIEW.search(path.stem)]
    others = {days[path] for path in days.keys() - previews}
    covered = (path for path in previews if days[path] in others or (others and not days[path]))
    return fates | dict.fromkeys(covered, PICTURE)


def _walk(folder: Path, visited: set[Path]) -> Iterator[tuple[Path, str]]:
    """Files below a folder, with the reason if one cannot be read; links are followed once."""
    visited.add(folder.resolve())
    for path in sorted(folder.iterdir(), key=lambda each: (each.is_symlink(), each)):
        if not path.exists():
            yield path, "left out: a link to a file that does not exist"
        elif not os.access(path, os.R_OK):
            yield path, "left out: no permission to read it"
        elif not path.is_dir() or path.suffix == ".zarr":
            yield from _unpack(path)
        elif path.resolve() in visited or path.resolve() in folder.resolve().parents:
            yield path, "left out: a link to a folder that is searched already, or lies above"
        else:
            yield from _walk(path, visited)


def _unpack(file: Path) -> list[tuple[Path, str]]:
    """The members of an archive that has images, or else the file itself."""
    if not (file.is_file() or file.is_dir()):  # reading a pipe would block forever
        return [(file, OTHER_FILE)]
    if file.suffix.lower() not in ARCHIVES or file.name.startswith("."):
        return [(file, "")]
    try:
        names = [PurePosixPath(name.replace("\\", "/")) for name in _list_members(file)]
    except (OSError, zipfile.BadZipFile, tarfile.TarError, EOFError, zlib.error) as error:
        reason = f"the archive is damaged or incomplete: {error}".splitlines()[0]
        return [(file, f"left out: {reason}{DAMAGED}")]
    members = [file / name for name in names if not name.is_absolute() and ".." not in name.parts]
    endings = (*DRIVERS, *ARCHIVES, *OTHER_ARCHIVES, *OTHER_RASTERS, *CONTAINERS)
    has_images = any(path.suffix.lower() in endings for path in members)
    return [(path, "") for path in members] if has_images else [(file, OTHER_FILE)]


def _list_members(archive: Path) -> list[str]:
    if archive.suffix.lower() == ".zip":
        with zipfile.ZipFile(archive) as zipped:
            return [member.filename for member in zipped.infolist() if not member.is_dir()]
    if archive.name.lower().endswith((".tar", ".tgz", ".tar.gz")):
        with tarfile.open(archive) as bundle:
            return [member.name for member in bundle if member.isfile()]
    return [archive.stem]


def _name_fate(path: Path, folder: Path) -> str:
    suffix = path.suffix.lower()
    if path.name.startswith("."):  # macOS writes such files to other disks
        return "left out: hidden file"
    if path.name == RESULT or (path.parent / RESULT / path.stem).exists():
        return OWN_FILE
    if suffix in ARCHIVES + OTHER_ARCHIVES:
        return "left out until you unpack it; gdiv reads zip and tar archives, but not nested ones"
    if suffix in (".nc", ".nc4") and stored_file(path) != path:
        return "left out until you unpack it; netCDF cannot be read in an archive"
    if suffix in CONTAINERS:
        return (
            "left out: this format is not read in a folder; open its bands with xarray, join the "
            "dates along time, and pass that cube to gdiv.velocity_from_stack"
        )
    if suffix in OTHER_RASTERS:
        return "left out: this format is not read in a folder; convert it: rio convert FILE out.tif"
    if suffix in SIDECARS or path.name.lower().endswith(".aux.xml"):
        return "part of the file with the same name"
    if suffix not in DRIVERS or path == folder / TERRAIN_FILE:
        return OTHER_FILE
    return MASK if is_mask(path.stem) else ""


def rank_form(path: Path) -> int:
    """Rank the forms of one scene: plain file (0), cleaned copy, archive member, other format."""
    is_packed = stored_file(path) != path
    is_cleaned = bool(CLEANED.search(path.stem) and MASK_NAME.search(path.stem))
    return is_cleaned + 2 * is_packed + 4 * (path.suffix.lower() not in SUFFIXES)


def require_date(path: Path) -> pd.Timestamp | None:
    """Read the date in the name of a file, or else of the nearest of its folders that has one.

    A name that may mean several days raises an error. Until 2016, only the folder of a Sentinel-2
    product had the date of acquisition.
    """
    products = [parent.stem for parent in path.parents if parent.suffix.upper() == ".SAFE"]
    names = (*products, *reversed(path.with_suffix("").parts))
    return next(filter(None, map(date_in_name, names)), None)


def read_date(path: Path) -> pd.Timestamp | None:
    """Read the date of a file or of its Sentinel-2 product; None unless it is certain."""
    products = [parent.name for parent in path.parents if parent.suffix.upper() == ".SAFE"]
    with suppress(InputError):
        return require_date(Path(*products[:1], path.name))
    return None


def match_scene_list(folder: Path, files: list[Path]) -> tuple[dict[Path, pd.Series], list[str]]:
    """Find the row of ``scenes.csv`` for each of some files, and the cells that name none.

    A cell may omit the suffix and the folder, or name the folder or archive of a product.
    """
    table_file = find_companion(folder, SCENE_LIST)
    if table_file is None:
        return {}, []
    named: dict[str, list[Path]] = {}
    for path in files:
        below = path.relative_to(folder)
        names = {below, below.with_suffix(""), Path(path.name), Path(path.stem), *below.parents}
        for name in names:
            named.setdefault(plain_text(name.as_posix()), []).append(path)

    rows: dict[Path, pd.Series] = {}
    unknown = []
    for number, row in read_scene_list(table_file).iterrows():
        cell = plain_text(row.file).rstrip("/")
        exact = [path for path in named.get(cell, []) if path == folder / row.file]
        by_name = named.get(cell.rpartition("/")[2], [])
        found = exact or named.get(cell) or (by_name if len(by_name) == 1 else [])
        unknown += [] if found else [row.file]
        for path in found:
            if not rows.setdefault(path, row)[["time", "orbit"]].equals(row[["time", "orbit"]]):
                raise InputError(
                    f"{table_file.name}, row {number}: an earlier row lists {path.name} with other "
                    f"values; remove one"
                )
    return rows, unknown
