"""Identify the files of a folder by their names, and by the table ``scenes.csv`` beside them."""

import os
import re
import unicodedata
import warnings
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from gdiv.scenes.dates import AmbiguousNameError, date_in_name as find_date
from gdiv.scenes.elevation import TERRAIN_FILE
from gdiv.scenes.files.bands import band_names, has_name
from gdiv.scenes.files.locations import find_companion, list_members, stored_file
from gdiv.scenes.files.rasters import OTHER_DRIVERS
from gdiv.scenes.sheets import TableError
from gdiv.scenes.tables import read_scene_list as read_table

#: Endings of images: GeoTIFF, and the JPEG 2000 of Sentinel-2 products.
SUFFIXES = (".tif", ".tiff", ".jp2")
#: Endings of archives, in which products are downloaded.
ARCHIVES = (".zip", ".tar", ".gz", ".tgz")
#: Endings of archives and of rasters that are not read in a folder.
OTHER_ARCHIVES = (".7z", ".rar", ".bz2", ".xz", ".zst")
CONTAINERS = (".hdf", ".h5", ".he5", ".zarr")
OTHER_RASTERS = (".vrt", ".ntf", ".ecw", ".sid", ".dat", ".bsq", *CONTAINERS)
#: Endings of files that GDAL reads together with an image or a shapefile.
SIDECARS = (".msk", ".ovr", ".tfw", ".j2w", ".pgw", ".jgw", ".wld", ".hdr", ".prj", ".dbf", ".shx")
#: Store that `gdiv pair` and `gdiv run` write beside the GeoTIFFs of its variables.
RESULT = "velocity.zarr"
#: Files that are not images: masks of Planet, Sentinel-2, Landsat and HLS.
MASK_NAME = re.compile(
    r"(?:^|[_.-])(udm2?|mask|msk|qa|scl|gm(?=_b\d)|fmask|clouds?(?!.?free)|cldprb)(?:[_.-]|$)", re.I
)
#: Names of scenes from which clouds were removed.
CLEANED = re.compile(
    r"clouds?.?(masked|removed)|(?<![a-z])(no|without).?clouds?|mask.applied", re.I
)
#: Name of the classification of Sentinel-2, Landsat, HLS and Planet in file names.
CLASSIFICATION = re.compile(r"[_.-](scl|qa_pixel|fmask|udm2)(?:[_.-]|$)", re.I)
#: Band in a file name, and all that follows.
BAND_AND_REST = re.compile(
    r"(?:_sr)?[_.-](scl|qa_pixel|fmask|udm2|nir|red|green|blue|b\d{1,2}a?)(?:[_.-].*)?$", re.I
)
#: Size of the pixels in the names of Sentinel-2 files and folders.
RESOLUTION = re.compile(r"(?<=[_R])[126]0m\b")
#: Reasons why a file is not matched.
MASK = "left out, because the name is that of a mask; rename it if it is a scene"
OTHER_BAND = "left out: not the band that is matched on its date (see --bands)"
OWN_FILE = "left out: result of gdiv"
PICTURE = "not read: a preview, or a picture without a position; if it is a scene, rename it"
#: Names of the small pictures that come with products.
PREVIEW = re.compile(r"(?:^|[_.-])(thumb(nail)?|preview|quick.?look|browse|pvi)(?:[_.-]|$)", re.I)
#: End of the fate of a damaged file.
DAMAGED = "; download it again"
OTHER_FILE = (
    "not read, unless an option names it; beside the scenes, a study reads dem.tif, NOTE.md and "
    "files named scenes, stakes, stable or unstable"
)
#: Usual name of the table.
SCENE_LIST = "scenes.csv"


class Listed(NamedTuple):
    """Entry of one scene: its time of acquisition in UTC and its relative orbit."""

    date: datetime | None = None
    orbit: int | None = None


def sort_files(folder: Path, band: str) -> dict[Path, str]:
    """Give the reason why each file of a folder or archive is not matched; empty for images.

    `band` names a band, or a part of the name of a file or folder; near infrared if empty. If any
    image of an acquisition has such a name, the others are bands that are not needed.
    """
    if folder.is_dir() and folder.suffix != ".zarr":
        fates = dict(sorted(_walk(folder, set())))
    elif folder.suffix.lower() in ARCHIVES:
        fates = dict(sorted(_unpack(folder)))
    else:
        folder, fates = folder.parent, {folder: ""}
    moments: dict[tuple[object, ...], list[Path]] = {}
    unnamed = [path for path, fate in fates.items() if not fate]
    fates |= {path: _name_fate(path, folder) for path in unnamed}
    images = [path for path in unnamed if not fates[path]]
    fates |= dict.fromkeys(_find_previews(images), PICTURE)
    for path in unnamed:
        if not fates[path]:
            moments.setdefault((_acquisition(path), rank(path)), []).append(path)
    for paths in moments.values():
        fates |= dict.fromkeys(set(paths) - set(_of_band(paths, folder, band)), OTHER_BAND)
    return fates


def rank(path: Path) -> int:
    """Rank the forms of one scene: plain file (0), cleaned copy, archive member, other format."""
    is_packed = stored_file(path) != path
    is_cleaned = bool(CLEANED.search(path.stem) and MASK_NAME.search(path.stem))
    return is_cleaned + 2 * is_packed + 4 * (path.suffix.lower() not in SUFFIXES)


def find_images(folder: Path, band: str) -> list[Path]:
    """Find the images that `sort_files` matches, without masks and terrain, sorted by name."""
    return [path for path, fate in sort_files(folder, band).items() if not fate]


def read_date(path: Path) -> datetime | None:
    """Read the acquisition date from the name of an image or of its Sentinel-2 product.

    Until 2016, the names of the images in a product contained the date of processing.
    """
    products = [parent for parent in path.parents if parent.suffix.upper() == ".SAFE"]
    return next(filter(None, (date_in_name(each.stem) for each in (*products, path))), None)


def _acquisition(path: Path) -> object:
    """Key that the bands of one acquisition share: the date, or else the rest of their path."""
    # A name may consist of the band alone, such as B08.jp2.
    return read_date(path) or (path.parent, BAND_AND_REST.sub("", f"_{path.stem}"))


def _of_band(paths: list[Path], folder: Path, band: str) -> list[Path]:
    """Images of a band among those of one acquisition, at its finest; all if none has its name."""
    texts = {path: path.relative_to(folder).with_suffix("").as_posix() for path in paths}
    places = {
        path: [has_name(text, name) for name in band_names(band, f"{folder.name}/{text}")]
        for path, text in texts.items()
    }
    named = {path: found.index(True) for path, found in places.items() if any(found)}
    chosen = [path for path, place in named.items() if place == min(named.values())]
    finest = {RESOLUTION.sub("", texts[path]): path for path in reversed(chosen)}
    # Snow is dark in the shortwave infrared, which some tools store beside the unnamed bands.
    others = [path for path in paths if "swir" not in path.stem.lower()]
    return list(finest.values()) or others or paths


def mask_kind(name: str) -> str:
    """Read "scl", "qa_pixel", "fmask" or "udm2" from the name of a file or variable, or ""."""
    found = CLASSIFICATION.search(f"_{Path(name).stem}")
    return found[1].lower() if found else ""


def scene_name(path: Path) -> str:
    """Return the part of a file name that all bands of a scene share."""
    return BAND_AND_REST.sub("", path.stem)


def _walk(folder: Path, visited: set[Path]) -> Iterator[tuple[Path, str]]:
    """Files below a folder, with the reason if one cannot be read; links are followed once."""
    visited.add(folder.resolve())
    for path in sorted(folder.iterdir(), key=lambda each: (each.is_symlink(), each)):
        if not path.exists():
            yield path, "left out: a link to a file that does not exist"
        elif not os.access(path, os.R_OK):
            yield path, "left out: no permission to read it"
        elif path.is_dir() and path.suffix != ".zarr":
            if path.resolve() in visited or path.resolve() in folder.resolve().parents:
                yield path, "left out: a link to a folder that is searched already, or lies above"
            else:
                yield from _walk(path, visited)
        elif not path.is_file() and not path.is_dir():
            yield path, OTHER_FILE
        elif path.suffix.lower() in ARCHIVES and not path.name.startswith("."):
            yield from _unpack(path)
        else:
            yield path, ""


def _unpack(archive: Path) -> list[tuple[Path, str]]:
    """Files in an archive that has images; otherwise the archive, with the reason."""
    try:
        members = list_members(archive)
    except OSError as error:
        return [(archive, f"left out: {error}{DAMAGED}")]
    endings = (*SUFFIXES, *OTHER_DRIVERS, *ARCHIVES, *OTHER_ARCHIVES, *OTHER_RASTERS)
    has_images = any(path.suffix.lower() in endings for path in members)
    return [(path, "") for path in members] if has_images else [(archive, OTHER_FILE)]


def _find_previews(images: list[Path]) -> list[Path]:
    """Find the files that are named like a preview, and whose day has another image."""
    days = {path: (moment := read_date(path)) and moment.date() for path in images}
    named = [path for path in images if PREVIEW.search(path.stem)]
    others = {days[path] for path in days.keys() - named}
    return [path for path in named if days[path] in others or (others and not days[path])]


def _name_fate(path: Path, folder: Path) -> str:
    """Reason not to match a file that follows from its name; empty if there is none."""
    suffix = path.suffix.lower()
    if path.name.startswith("."):  # macOS writes such files to other disks
        return "left out: hidden file"
    if path.name == RESULT or (path.parent / RESULT / path.stem).exists():
        return OWN_FILE
    if suffix in ARCHIVES + OTHER_ARCHIVES:
        return "left out until you unpack it; gdiv reads zip and tar archives, but not nested ones"
    if suffix in CONTAINERS:
        return (
            "left out: this format is not read in a folder; open its bands with xarray, join the "
            "dates along time, and pass that cube to gdiv.velocity_from_stack"
        )
    if suffix in OTHER_RASTERS:
        return "left out: this format is not read in a folder; convert it: rio convert FILE out.tif"
    if suffix in SIDECARS or path.name.lower().endswith(".aux.xml"):
        return "part of the file with the same name"
    if suffix not in (*SUFFIXES, *OTHER_DRIVERS) or path == folder / TERRAIN_FILE:
        return OTHER_FILE
    return MASK if MASK_NAME.search(CLEANED.sub("", path.stem)) else ""


def read_scene_list(folder: Path) -> dict[str, Listed]:
    """Read the table of scenes, by path below the folder; empty without a table.

    A cell may omit the suffix and the folder. If it fits no file, or several, it stays as written.
    """
    path = find_companion(folder, SCENE_LIST)
    if path is None:
        return {}
    table = read_table(path)
    files = {} if table.empty else _files_by_name(folder)
    entries: dict[str, Listed] = {}
    for row, name, time, orbit in table.itertuples():
        found = files.get(_key(name)) or files.get(_key(name.rpartition("/")[2]), [])
        key = found[0] if len(found) == 1 and name not in found else name
        entry = Listed(None if pd.isna(time) else time, None if pd.isna(orbit) else int(orbit))
        if entries.setdefault(key, entry) != entry:
            raise TableError(f"{path.name}, row {row}: an earlier row lists {key}; remove one")
    return entries


def date_in_name(stem: str) -> datetime | None:
    """Find the acquisition date in a name; None if there is no certain one."""
    with suppress(AmbiguousNameError):
        return find_date(stem)
    return None


def date_of_folder(path: Path) -> datetime | None:
    """Find the date of the nearest folder of a file, unless a name on the way is in doubt."""
    with suppress(AmbiguousNameError):
        return next(filter(None, map(find_date, reversed(path.with_suffix("").parts))), None)
    return None


def describe_undated(stem: str) -> str:
    """State why `date_in_name` finds no date, in words that follow the name of the file."""
    try:
        find_date(stem)
    except AmbiguousNameError as error:
        return f"has no date in its name that is certain ({str(error).partition(';')[0]})"
    return "has no date in its name"


def look_up(image: Path) -> Listed:
    """Look up an image in the table of its folder or the one above; a fault is only a warning."""
    image = image.absolute()
    for folder in image.parents[:2]:
        try:
            if entry := read_scene_list(folder).get(image.relative_to(folder).as_posix()):
                return entry
        except TableError as error:
            warnings.warn(f"dates and orbits in {folder} are not used: {error}", stacklevel=2)
    return Listed()


def _files_by_name(folder: Path) -> dict[str, list[str]]:
    files: dict[str, list[str]] = {}
    for path in folder.rglob("*"):
        if path.suffix.lower() in SUFFIXES:
            below = path.relative_to(folder)
            for name in {below.as_posix(), below.with_suffix("").as_posix(), path.name, path.stem}:
                files.setdefault(_key(name), []).append(below.as_posix())
    return files


def _key(name: str) -> str:
    """Name without differences of case, spaces, and the two encodings of accents."""
    return unicodedata.normalize("NFC", " ".join(name.lower().split()))
