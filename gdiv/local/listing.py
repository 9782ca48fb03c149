"""Find the scenes among the files of a folder: by their names, by ``scenes.csv``, and by band."""

import os
import re
import tarfile
import warnings
import zipfile
import zlib
from collections.abc import Callable, Hashable, Iterable, Iterator
from contextlib import suppress
from datetime import date
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple, Self

import numpy as np
import pandas as pd

from gdiv.base.errors import InputError
from gdiv.geo.dates import date_in_name, plain_text
from gdiv.geo.elevation import TERRAIN_FILE
from gdiv.geo.outlines import SCENE_LIST, find_companion
from gdiv.geo.rasters import (
    DRIVERS,
    OWN_FILE,
    PICTURE,
    Layer,
    find_frames,
    open_raster,
    stored_file,
)
from gdiv.geo.sensors import CLEANED, MASK_NAME, find_band, is_mask, parse_orbit, rank_name
from gdiv.geo.tables import Table, as_text, read_sheet
from gdiv.pixels.enlargement import ENLARGED, SIDE, measure_enlargement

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

#: Band in a file name, and all that follows.
BAND_AND_REST = re.compile(
    r"(?:_sr)?[_.-](scl|qa_pixel|fmask|udm2|nir|red|green|blue|b\d{1,2}a?)(?:[_.-].*)?$", re.I
)

#: Statuses of files that are not scenes.
MASK = "left out, because its name suggests a mask; rename it if it is a scene"
OTHER_FILE = (
    "not read, unless an option names it; beside the scenes, a study reads dem.tif, NOTE.md and "
    "files named scenes, stakes, stable or unstable"
)

#: Usual headings of ``scenes.csv``.
SCENE_HEADINGS = {
    "file": "file file(name|path)?s? (image|scene)(file|name|id)? path datei(name)? fichier name",
    "date": "date date(time|utc) (acq|acquisition|sensing|image|scene)date(time)? "
    "date(of)?acqui.* (aufnahme)?datum acquired timestamp (acquisition|sensing)time day time",
    "orbit": "orbit (rel|relative)orbit(number|no)? orbit(number|no|nr|e) track wrspath",
}
#: A row of the table of files of `gdiv.scenes.load`, while it is being made.
Row = dict[str, Any]
#: Note for files of several bands without a known name.
FIRST_BAND = (
    "no band is described as near infrared, so the first one is matched; choose another by its "
    "number: band=N, or --bands N. Bands with enlarged pixels are skipped"
)
CHOOSE_BAND = "choose one: --bands NUMBER or NAME"
#: Ranks below those of all names: a number, the only band of a file, and the first of several.
BY_NUMBER, ONLY, GUESSED = 100, 101, 102


class Choice(NamedTuple):
    """The layer of a file that is taken for a band, and how well its name fits; 0 is best."""

    layer: Layer
    rank: int
    #: Descriptions of all layers of the file at that time, which its tiles share.
    bands: tuple[str, ...] = ()


class Listed(NamedTuple):
    """The row of ``scenes.csv`` for one file."""

    time: pd.Timestamp | None = None
    orbit: int = 0


class LeftOut(str):
    """The status of a file that might have been a scene; a report lists it with its `reason`."""

    reason: str
    #: What is wrong with a damaged file, as in "is empty"; else empty.
    damage: str

    def __new__(cls, reason: str, damage: str = "") -> Self:
        """Word the status."""
        reason += "; download it again" if damage else ""
        status = super().__new__(cls, f"left out: {reason}")
        status.reason, status.damage = reason, damage
        return status


def list_damaged(statuses: dict[str, str]) -> dict[str, LeftOut]:
    """Select the statuses of the damaged files."""
    return {
        name: status
        for name, status in statuses.items()
        if isinstance(status, LeftOut) and status.damage
    }


def classify_files(source: Path) -> dict[Path, str]:
    """Give each file of a folder or archive the reason why it is no scene; empty for an image."""
    is_folder = source.is_dir() and source.suffix != ".zarr"
    statuses = dict(sorted(_walk(source, set()) if is_folder else _unpack(source)))
    statuses |= {
        path: _status_by_name(path, source) for path, status in statuses.items() if not status
    }

    # A preview is a scene only if its day has no other image.
    days = {path: _read_day(path) for path, status in statuses.items() if not status}
    previews = {path for path in days if PREVIEW.search(path.stem)}
    others = {days[path] for path in days.keys() - previews}
    for path in previews:
        if others and days[path] in (None, *others):
            statuses[path] = PICTURE
    return statuses


def _read_day(path: Path) -> date | None:
    time = read_date(path)
    return time.date() if time else None


def _walk(folder: Path, visited: set[Path]) -> Iterator[tuple[Path, str]]:
    """Files below a folder, with the reason if one cannot be read; links are followed once."""
    visited.add(folder.resolve())
    for path in sorted(folder.iterdir(), key=lambda each: (each.is_symlink(), each)):
        if not path.exists():
            yield path, LeftOut("a link to a file that does not exist")
        elif not os.access(path, os.R_OK):
            yield path, LeftOut("no permission to read it")
        elif not path.is_dir() or path.suffix == ".zarr":
            yield from _unpack(path)
        elif path.resolve() in visited or path.resolve() in folder.resolve().parents:
            yield (
                path,
                LeftOut("a link to a parent folder, or to a folder that is already searched"),
            )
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
        damage = f"is a damaged or incomplete archive: {error}".splitlines()[0]
        return [(file, LeftOut(f"it {damage}", damage))]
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


def _status_by_name(path: Path, folder: Path) -> str:
    suffix = path.suffix.lower()
    if path.name.startswith("."):  # macOS writes such files to other disks
        return LeftOut("hidden file")
    if path.name == RESULT or (path.parent / RESULT / path.stem).exists():
        return OWN_FILE
    if suffix in ARCHIVES + OTHER_ARCHIVES:
        return "left out until you unpack it; gdiv reads zip and tar archives, but not nested ones"
    if suffix in CONTAINERS:
        return LeftOut(
            "this format is not read in a folder; open its bands with xarray, join the "
            "dates along time, and pass that cube to gdiv.velocity_from_stack"
        )
    if suffix in OTHER_RASTERS:
        return LeftOut("this format is not read in a folder; convert it: rio convert FILE out.tif")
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


def narrow_to_band(paths: list[Path], folder: Path, band: str) -> list[Path]:
    """Leave out the other bands of each acquisition by their names, without opening any file."""

    def acquisition(path: Path) -> tuple[object, int]:
        # A name may consist of the band alone, such as B08.jp2.
        scene = read_date(path) or (path.parent, BAND_AND_REST.sub("", f"_{path.stem}"))
        return scene, rank_form(path)

    chosen = []
    for own in group_by(paths, acquisition):
        names = {path: path.relative_to(folder).with_suffix("").as_posix() for path in own}
        ranks = {
            path: rank_name(name, band, f"{folder.name}/{name}") for path, name in names.items()
        }
        if named := [rank for rank in ranks.values() if rank is not None]:
            chosen += [path for path in own if ranks[path] == min(named)]
        else:  # snow is dark in the shortwave infrared, which some tools store apart
            chosen += [path for path in own if band or "swir" not in path.stem.lower()] or own
    return sorted(chosen)


def scene_key(path: Path) -> str:
    """Make the name that all bands of a scene share; that of the folder for a band alone."""
    name = BAND_AND_REST.sub("", f"_{path.stem}")
    if not read_date(Path(f"{name}.tif")) and (time := read_date(Path(path.name))):
        return f"{name} {time}"  # the date follows the band
    return name or str(path.parent)


def find_mask(image: Path, masks: dict[str, list[Path]]) -> Path | None:
    """Find the nearest mask with the `scene_key` of an image; of equally near ones, the first."""
    # Planet's masks share only the beginning of the name with their scene.
    beginnings = (f"_{image.stem[:end]}" for end in range(len(image.stem), 0, -1))
    similar = (path for key in beginnings for path in masks.get(key, []))
    found = masks.get(scene_key(image)) or [path for path in similar if "udm2" in path.name.lower()]
    return max(found, key=lambda path: len(set(path.parents) & set(image.parents)), default=None)


def read_date(path: Path) -> pd.Timestamp | None:
    """Read the date in the name of a file or of its Sentinel-2 product; None unless it is certain.

    Until 2016, only the folder of a product had the date of acquisition.
    """
    products = [part[:-5] for part in path.parent.parts if part.upper().endswith(".SAFE")]
    with suppress(InputError):
        return next(filter(None, map(date_in_name, [*products[-1:], path.stem])), None)
    return None


def choose_time(
    listed: pd.Timestamp | None, stated: pd.Timestamp | None, path: Path, top: Path | None = None
) -> pd.Timestamp | None:
    """Choose the time of a file: `listed` in ``scenes.csv``, `stated` in its header, or named.

    The names of its folders below `top` count too. One that may mean several days raises an error.
    """
    named = read_date(path)
    if listed is not None:
        adds_time_of_day = named is not None and named.normalize() == listed
        return named if adds_time_of_day else listed
    folders = (path.relative_to(top) if top else path).parent.parts
    dates = filter(None, map(date_in_name, [path.stem, *reversed(folders)]))
    return stated or named or next(dates, None)


def match_scene_list(folder: Path, files: list[Path]) -> tuple[dict[Path, Listed], list[str]]:
    """Find the row of ``scenes.csv`` for each of some files, and the cells that name no file.

    A cell may omit the suffix and the folder, or name the folder or archive of a product.
    """
    table_file = find_companion(folder, SCENE_LIST)
    if table_file is None:
        return {}, []
    by_name: dict[str, list[Path]] = {}
    for path in files:
        below = path.relative_to(folder)
        names = {below, below.with_suffix(""), Path(path.name), Path(path.stem), *below.parents}
        for name in names:
            by_name.setdefault(plain_text(name.as_posix()), []).append(path)

    rows: dict[Path, Listed] = {}
    missing = []
    table = Table(read_sheet(table_file, SCENE_HEADINGS), SCENE_HEADINGS, "scene")
    for number, cell, row in _read_scene_list(table):
        paths = _resolve_cell(cell, folder, by_name)
        if paths is None:
            missing.append(cell)
        for path in paths or []:
            if rows.setdefault(path, row) != row:
                raise table.fault(
                    number,
                    "file",
                    "an earlier row already lists with different values; remove one of the rows",
                )
    return rows, missing


def _read_scene_list(table: Table) -> Iterator[tuple[int, str, Listed]]:
    """Yield the number of each row, its file, and its time and orbit as far as it states them."""
    if "file" not in table.cells:
        raise InputError(f"{table.name} has no column file; {table.list_headings()}; add one")
    if not {"date", "orbit"} & set(table.cells):
        message = f"{table.name} has no column date or orbit; {table.list_headings()}"
        warnings.warn(message, stacklevel=2)
    times = table.dates("date").dropna().to_dict() if "date" in table.cells else {}
    orbits = table.parse("orbit", parse_orbit).to_dict() if "orbit" in table.cells else {}
    for number in table.cells.index:
        name = as_text(table.column("file")[number]).replace("\\", "/").removeprefix("./")
        if not name:
            raise table.fault(number, "file", "is empty; name the file, or remove the row")
        yield number, name, Listed(times.get(number), orbits.get(number) or 0)


def _resolve_cell(cell: str, folder: Path, by_name: dict[str, list[Path]]) -> list[Path] | None:
    """Find the files that a cell names; None if it names none that exists.

    The path may be that on another machine, so its first folders are dropped until it fits.
    """
    parts = cell.strip("/").split("/")
    for start in range(len(parts)):
        end = "/".join(parts[start:])
        paths = by_name.get(plain_text(end), [])
        if folder / end in paths:
            return [folder / end]
        is_certain = len(paths) == 1 or (paths and start == 0)
        if is_certain or os.path.exists(folder / end):  # noqa: PTH110  (it may be no valid name)
            return paths
    return None


def group_by[Thing](things: Iterable[Thing], key: Callable[[Thing], Hashable]) -> list[list[Thing]]:
    """Group things by a key, in their order."""
    groups: dict[Hashable, list[Thing]] = {}
    for thing in things:
        groups.setdefault(key(thing), []).append(thing)
    return list(groups.values())


def choose_layers(layers: list[Layer], band: str, name: str, folder: str) -> list[Choice]:
    """Choose the layer of a band at each time of a file; none if the file lacks that band.

    An empty `band` means the near infrared, or else any band. The `name` of the file may name its
    only band, and it or its `folder` may name the sensor.
    """
    times = group_by(layers, lambda layer: layer.time)
    if len(times) > 1 and not layers[0].is_variable:  # a number or a full name is one dated band
        for layer in layers:
            if band in (layer.description, str(layer.number)):
                return [Choice(layer, 0)]
    return [
        choice._replace(bands=tuple(layer.description for layer in own))
        for own in times
        if (choice := _choose_layer(own, band, name, f"{folder}/{name}"))
    ]


def _choose_layer(layers: list[Layer], band: str, name: str, context: str) -> Choice | None:
    texts = [layer.description for layer in layers]
    number = find_band(texts, band, context)
    if number and not band.isdecimal():
        rank = rank_name(texts[number - 1], band, " ".join([context, *texts]))
        return Choice(layers[number - 1], rank or 0)

    images = [layer for layer in layers if not is_mask(layer.description)] or layers
    rank = rank_name(name, band, context)
    if len(images) == 1 and rank is not None:
        return Choice(images[0], rank)
    if band:
        return Choice(layers[number - 1], BY_NUMBER) if number else None
    if len(images) == 1:
        return Choice(images[0], ONLY)
    # The order of variables means nothing.
    is_ordered = all(layer.link == images[0].link for layer in images)
    return Choice(_find_sharp(images), GUESSED) if is_ordered else None


def _find_sharp(layers: list[Layer]) -> Layer:
    """Find the first band whose pixels are not enlarged; Sentinel-2's own first has 60 m."""
    sizes: list[float] = []
    with open_raster(layers[0].link, any_format=True) as file:
        centre = tuple((max(n // 2 - SIDE, 0), min(n // 2 + SIDE, n)) for n in file.shape)
        for layer in layers:
            sizes.append(measure_enlargement(file.read(layer.number, window=centre).real))
            if sizes[-1] == 1:
                break
    is_sharp = np.less(sizes, ENLARGED * min(sizes))
    return layers[int(is_sharp.argmax())]


def describe_lack(layers: list[Layer], band: str) -> str:
    """Continue a sentence about a file that lacks a band, with those that it has."""
    texts = [layer.description for layer in layers if layer.time == layers[0].time]
    own = ", ".join(f"{number} {text}".strip() for number, text in enumerate(texts, 1))
    return f"has no band {band or 'described as near infrared'} among {own}"


def make_row(choice: Choice, name: str) -> Row:
    """Make the columns of the table of files that a header gives."""
    layer, rank, bands = choice
    return layer._asdict() | {"id": name, "band": "image", "rank": rank, "bands": bands}


def add_frames(rows: Iterable[Row]) -> None:
    """Give each row the value of its frame as ``nodata``; each file is opened once."""
    for own in group_by(rows, lambda row: row["link"]):
        frames = find_frames(own[0]["link"], [row["number"] for row in own])
        for row, frame in zip(own, frames, strict=True):
            row["nodata"] = frame
