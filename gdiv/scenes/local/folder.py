"""Describe the scenes in a folder, such as Planet scenes, products or the user's own crops."""

import warnings
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any

from odc.geo.geobox import GeoBox

from gdiv.base.errors import FixableError, check_limit, counted
from gdiv.base.formats import FORMAT_KEY
from gdiv.scenes.files.bands import (
    DamageError,
    FileBand,
    band_orbits,
    find_band,
    landsat_scaling,
    open_band,
)
from gdiv.scenes.files.parts import are_tiles
from gdiv.scenes.files.rasters import GridError, is_metric, metric_grid, open_raster
from gdiv.scenes.files.reprojection import describe_difference, file_grid
from gdiv.scenes.local.image import orbit_in_tags
from gdiv.scenes.local.names import (
    DAMAGED,
    MASK,
    OTHER_FILE,
    OWN_FILE,
    PICTURE,
    SCENE_LIST,
    SUFFIXES,
    Listed,
    date_in_name,
    date_of_folder,
    describe_undated,
    mask_kind,
    rank,
    read_date,
    read_scene_list,
    scene_name,
    sort_files,
)
from gdiv.scenes.local.visibility import file_void
from gdiv.scenes.sheets import TableError
from gdiv.scenes.stac.items import read_orbit, read_track

#: Attributes, variables and units that only the files of a velocity have.
VELOCITY_TRACES = {"date_start", "first_date", "flag_masks", "vx", "uvelsurfobs", "meter/year"}
#: Reflectance per digital number if a file does not state it, by type: the convention of
#: Sentinel-2 and Planet for 16-bit integers, and the full range for 8 bits.
SCALES = {"uint8": 1 / 255, "uint16": 1e-4, "int16": 1e-4, "uint32": 1e-4, "int32": 1e-4}
#: Maximum number of faults listed at once.
MAX_FAULTS = 20


class FolderError(FixableError, ValueError):
    """A folder without scenes, or with unusable files; the message names each and the fix."""


class _NoSceneError(Exception):
    """A raster is something else than a scene; the message is its fate."""


@dataclass(frozen=True)
class SceneFile:
    """One scene of a folder."""

    #: Path below the folder; it may lead into an archive, or to a variable of a netCDF file.
    name: str
    #: Time of acquisition in UTC.
    moment: datetime
    orbit: int | None
    #: Grid of the pixels, or the grid in metres to which they are resampled.
    grid: GeoBox
    #: Number of the matched band, from 1.
    band: int
    band_name: str
    dtype: str
    #: Value of a frame around the image, or the one that the file states; zero is no data too.
    nodata: float | None
    #: Reflectance is the number times the scale plus the offset.
    scale: float
    offset: float
    #: Path of the scene classification below the folder, if any.
    classification: str = ""
    #: Includes a band of transparency.
    band_count: int = 1
    #: True if the file states no scale, so that it was chosen by the data type.
    scale_assumed: bool = False
    #: Description of the pixels, if they are not square in metres.
    resampled: str = ""
    #: False if the first of several bands stands in for near infrared; None without a choice.
    is_near_infrared: bool | None = None


def describe_files(folder: Path, band: str = "") -> list[SceneFile]:
    """Describe the scenes of a folder as `read_folder` does, and warn of damaged files."""
    scenes, fates = read_folder(folder, band)
    warn_of_damage(find_damage(fates))
    return scenes


def find_damage(fates: dict[str, str]) -> dict[str, str]:
    """Describe each damaged file, with its name, from the fates of `read_folder`."""
    reasons = {
        name: fate.removeprefix("left out: ").removesuffix(DAMAGED)
        for name, fate in fates.items()
        if fate.endswith(DAMAGED)
    }
    return {name: why if name in why else f"{name}: {why}" for name, why in reasons.items()}


def warn_of_damage(damage: dict[str, str]) -> None:
    """Name the damaged files that are left out, if there are any."""
    if damage:
        count = counted(len(damage), "damaged file")
        warnings.warn(
            f"left out {count}, to be downloaded again:{_listed(list(damage.values()))}",
            stacklevel=3,
        )


def require_two_dates(scenes: Sequence[SceneFile], damage: dict[str, str], folder: Path) -> None:
    """Raise a FolderError if damaged files leave too few scenes to measure any motion."""
    if damage and len({scene.moment for scene in scenes}) < 2:
        raise FolderError(
            f"fewer than two dates remain in {folder} without its damaged files; download them "
            f"again:{_listed(list(damage.values()))}"
        )


def folder_of(source: Path) -> Path:
    """Return a folder of scenes, or the folder of one file that holds them all."""
    return source.parent if source.is_file() or source.suffix == ".zarr" else source


def read_folder(folder: Path, band: str = "") -> tuple[list[SceneFile], dict[str, str]]:
    """Describe the scenes of a folder, oldest first, and the fate of each other file by its path.

    Subfolders and archives are searched; `band` is as for `sort_files`. Dates are from names, time
    axes or ``scenes.csv``. One FolderError lists all files that cannot be used. Damaged files are
    only left out, unless they leave fewer than two dates.
    """
    source, folder = Path(folder), folder_of(Path(folder))
    if not source.exists():
        raise FolderError(f"the folder {folder} does not exist")
    files = sort_files(source, band)
    fates = {path.relative_to(folder).as_posix(): fate for path, fate in files.items()}
    images = [name for name, fate in fates.items() if not fate]
    check_limit("scenes", len(images), str(folder))
    try:
        table = read_scene_list(folder)
    except TableError as error:
        raise FolderError(str(error)) from None
    has_geotiffs = any(name.lower().endswith(SUFFIXES) for name in images)
    scenes: list[SceneFile] = []
    faults: list[str] = []
    damage: dict[str, str] = {}
    for name in images:
        try:
            scenes += _describe(folder, name, table, band, has_geotiffs)
            del fates[name]
        except _NoSceneError as reason:
            fates[name] = str(reason)
        except DamageError as fault:
            fates[name] = f"left out: {fault}{DAMAGED}"
            damage |= {} if rank(folder / name) else {name: str(fault)}
        except (FolderError, GridError) as fault:
            fates[name] = f"left out: {fault}"
            # Archives and other formats often hold something else than scenes.
            faults += [] if rank(folder / name) else [str(fault)]
        check_limit("scenes", len(scenes), str(folder))
    scenes = _with_classifications(_without_copies(scenes, folder, fates), fates)
    known = {key for name in images for key in _table_keys(name)} | set(fates)
    faults += [
        f"{SCENE_LIST} names the file {name}, which does not exist"
        for name in table
        if name not in known and not (folder / name).is_file()
    ]
    faults += _repeated_scenes(scenes, folder) + _mixed_bands(scenes)
    if faults:
        faults += damage.values()
        problems, count = counted(len(faults), "problem"), counted(len(images), "file")
        raise FolderError(f"{problems} with the {count} in {folder}:{_listed(faults)}")
    require_two_dates(scenes, damage, folder)
    if not scenes:
        endings = ", ".join(f"*{suffix}" for suffix in SUFFIXES)
        others = [f"{name}: {fate}" for name, fate in fates.items() if fate != OTHER_FILE]
        raise FolderError(
            f"{source} contains no GeoTIFF or JPEG 2000 ({endings}) or other image that can be "
            f"matched{_listed(others)}"
        )
    return sorted(_on_one_scale(scenes), key=lambda scene: (scene.moment, scene.name)), fates


def _listed(faults: list[str]) -> str:
    more = [f"and {len(faults) - MAX_FAULTS} more"] if len(faults) > MAX_FAULTS else []
    return "".join(f"\n  {line}" for line in faults[:MAX_FAULTS] + more)


def _describe(
    folder: Path, name: str, table: dict[str, Listed], band: str, has_geotiffs: bool
) -> list[SceneFile]:
    """Description of one file, once for each of its times."""
    path = folder / name
    listed = next((table[key] for key in _table_keys(name) if key in table), Listed())
    orbit = read_orbit(name, {}) if listed.orbit is None else listed.orbit
    scenes = []
    _require_scene(path)
    with open_band(str(path), name, band) as chosen:
        is_band = find_band([f"{chosen.description} {path.stem}"], band, name)
        if has_geotiffs and chosen.file.driver == "netCDF" and not is_band:  # such as weather
            raise FolderError(f"its variable {chosen.description} is not named like the band")
        check_limit("scenes", len(chosen.numbers), name)
        orbits = band_orbits(chosen.file)
        for time, number in chosen.numbers.items():
            moment = time if len(chosen.numbers) > 1 else listed.date or time or read_date(path)
            moment = moment or date_of_folder(Path(name))
            if moment is None:
                raise FolderError(
                    f"{name} {describe_undated(path.stem)}; rename it, for example to "
                    f"scene_20200731.tif, or write a {SCENE_LIST} with the columns file and date; "
                    f"if it is not a scene, move it away"
                )
            tags = chosen.file.tags(number) | chosen.file.tags()
            found = orbits[number - 1] or orbit_in_tags(tags) or read_track(path.name, moment)
            scenes.append(_read_metadata(chosen, number, name, moment, orbit or found))
    return scenes


def _require_scene(path: Path) -> None:
    """Leave out gdiv's own files, wherever they were copied, and pictures without a position."""
    with suppress(OSError), open_raster(path) as file:  # `open_band` describes any damage
        tags = {key.removeprefix("NC_GLOBAL#").lower() for key in file.tags()}
        # gdiv also saves scenes, so its mark alone is no evidence.
        layers = {name.rpartition(":")[2] for name in file.subdatasets}
        units = {value for key, value in file.tags().items() if key.endswith("units")}
        is_velocity = bool(VELOCITY_TRACES & (tags | layers | units))
        if (FORMAT_KEY in tags and is_velocity) or {"matcher", "date_start"} <= tags:
            raise _NoSceneError(OWN_FILE)
        if file.driver in ("PNG", "JPEG") and file.transform.is_identity:
            raise _NoSceneError(PICTURE)


def _table_keys(name: str) -> list[str]:
    """Cells by which a table may list a file: its path, its name, or its archive or product."""
    return [name, Path(name).name, *(parent.as_posix() for parent in Path(name).parents)]


def _read_metadata(
    chosen: FileBand, number: int, name: str, moment: datetime, orbit: int | None
) -> SceneFile:
    file = chosen.file
    dtype = file.dtypes[number - 1]
    nodata = file_void(file, number)
    stored = file_grid(file, name)
    grid = metric_grid(stored, name)
    difference = describe_difference(stored.crs, stored.affine, grid, any_size=True)
    scale, offset = file.scales[number - 1], file.offsets[number - 1]
    scale_assumed = (scale, offset) == (1, 0)
    masks = [each for each in chosen.variables if mask_kind(each)]
    return SceneFile(
        name=f"{name}/{chosen.description}" if chosen.variables else name,
        moment=moment,
        orbit=orbit,
        grid=grid,
        band=number,
        band_name=chosen.description,
        dtype=dtype,
        nodata=nodata,
        scale=SCALES.get(dtype, 1.0) if scale_assumed else scale,
        offset=offset,
        classification=f"{name}/{masks[0]}" if masks else "",
        band_count=file.count,
        scale_assumed=scale_assumed,
        resampled="" if is_metric(stored, name) else difference,
        is_near_infrared=chosen.is_near_infrared,
    )


def _by_extent(scenes: Sequence[SceneFile]) -> list[list[SceneFile]]:
    """Groups of scenes with the same time and position."""
    groups: dict[Any, list[SceneFile]] = {}
    for scene in scenes:
        extent = (scene.moment, scene.grid.crs, tuple(round(v, 3) for v in scene.grid.boundingbox))
        groups.setdefault(extent, []).append(scene)
    return list(groups.values())


def _without_copies(
    scenes: list[SceneFile], folder: Path, fates: dict[str, str]
) -> list[SceneFile]:
    """Scenes without other forms of them, such as the archive beside an unpacked product."""

    def preference(scene: SceneFile) -> tuple[int, bool]:
        return rank(folder / scene.name), scene.is_near_infrared is False

    kept = []
    for group in _by_extent(scenes):
        best = min(group, key=preference)
        for scene in group:
            if preference(scene) == preference(best):
                kept.append(scene)
            else:
                fates[scene.name] = f"left out: it has the time and position of {best.name}"
    return kept


def _with_classifications(scenes: list[SceneFile], fates: dict[str, str]) -> list[SceneFile]:
    """Scenes with the nearest classification of the same name."""
    masks: dict[str, list[str]] = {}
    for name, fate in fates.items():
        path = Path(name)
        if fate == MASK and path.suffix.lower() in SUFFIXES and mask_kind(name):
            masks.setdefault(_scene_key(path), []).append(name)
            fates[name] = "left out: a cloud mask of no scene, or a further one"
    classified = []
    for scene in scenes:
        path = Path(scene.name)
        # Planet's masks share only the beginning of the name with their scene.
        beginnings = (f"_{path.stem[:end]}" for end in range(len(path.stem), 0, -1))
        planet = (
            name for key in beginnings for name in masks.get(key, []) if "udm2" in name.lower()
        )
        found = masks.get(_scene_key(path)) or list(planet)
        # Of equally near ones, 20 m is sorted before 60 m.
        shared_folders = {name: len(set(Path(name).parents) & set(path.parents)) for name in found}
        nearest = max(found, key=shared_folders.__getitem__, default="")
        if nearest:
            fates[nearest] = "used as the cloud mask of its scene"
        classified.append(replace(scene, classification=scene.classification or nearest))
    return classified


def _scene_key(path: Path) -> str:
    """Name of the scene of a file; that of its folder if the name is a band alone."""
    name = scene_name(path.with_name(f"_{path.name}"))
    date = None if date_in_name(name) else date_in_name(path.stem)  # it may follow the band
    return f"{name} {date}" if date else name or str(path.parent)


def _repeated_scenes(scenes: Sequence[SceneFile], folder: Path) -> list[str]:
    """One fault for all files with the same time and position, which are usually bands."""
    groups = [[scene.name for scene in group] for group in _by_extent(scenes) if len(group) > 1]
    repeated = [names for names in groups if not are_tiles([folder / name for name in names])]
    if not repeated:
        return []
    more = len(repeated) - 1
    others = f", as do the files of {counted(more, 'other scene')}" if more else ""
    return [
        f"{', '.join(repeated[0])} have the same time and position{others}; choose a band with "
        f"--bands NAME, or remove all but one"
    ]


def _mixed_bands(scenes: Sequence[SceneFile]) -> list[str]:
    """Faults of files without a near-infrared band among files that have one."""
    if not any(scene.is_near_infrared for scene in scenes):
        return []
    return [
        f"{scene.name} has no band described as near infrared, unlike others; choose the band of "
        f"all: --bands NUMBER"
        for scene in scenes
        if scene.is_near_infrared is False
    ]


def _on_one_scale(scenes: list[SceneFile]) -> list[SceneFile]:
    """Scenes with comparable reflectance; the data type alone suffices only if all share it."""
    if len({(scene.scale, scene.offset) for scene in scenes}) == 1:
        return scenes
    scaled = []
    for scene in scenes:
        is_open = scene.scale_assumed and scene.dtype == "uint16"
        known = landsat_scaling(f"{scene.name} {scene.band_name}") if is_open else None
        scaled.append(replace(scene, scale=known[0], offset=known[1]) if known else scene)
    return scaled
