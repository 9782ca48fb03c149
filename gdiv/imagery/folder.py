"""Describe the scenes in a folder of GeoTIFFs.

Such folders may contain Planet scenes, the user's own crops, or any other scenes that are not
available from a service.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any

import pandas as pd
import rasterio
from odc.geo.geobox import GeoBox
from rasterio.enums import ColorInterp
from rasterio.io import DatasetReader

from gdiv.errors import FixableError
from gdiv.files import short_message
from gdiv.imagery.bands import find_band, list_bands
from gdiv.imagery.image_files import (
    ARCHIVES,
    SUFFIXES,
    find_classifications,
    find_images,
    names_band,
    read_date,
    scene_name,
)
from gdiv.imagery.orbits import read_orbit
from gdiv.imagery.pixel_checks import GridError, check_control, check_pixels, check_values
from gdiv.imagery.rasters import find_fill, open_raster
from gdiv.imagery.tables import read_table
from gdiv.wording import counted

__all__ = [
    "FolderError",
    "SceneFile",
    "describe_files",
]

#: Optional table beside the scenes with metadata missing from the file names.
TABLE = "scenes.csv"
#: Reflectance per digital number if a file does not state it, by type: the convention of
#: Sentinel-2 and Planet for 16-bit integers, and the full range for 8 bits.
SCALES = {"uint8": 1 / 255, "uint16": 1e-4, "int16": 1e-4, "uint32": 1e-4, "int32": 1e-4}
#: Maximum number of faults listed at once.
MAX_FAULTS = 20


class FolderError(FixableError, ValueError):
    """A folder without scenes, or with unusable files; the message names each and the fix."""


@dataclass(frozen=True)
class SceneFile:
    """One scene of a folder.

    Attributes
    ----------
    name : str
        Path below the folder.
    moment : datetime
        Time of acquisition in UTC.
    orbit : int or None
        Relative orbit, from the table beside the scenes.
    grid : odc.geo.geobox.GeoBox
        Grid of the pixels.
    band : int
        Number of the band that is matched, from 1.
    band_name : str
        Its description; may be empty.
    dtype : str
        Type of its numbers.
    nodata : float or None
        Value for no data: that of a frame around the image, or the one that the file states. Zero
        counts as no data as well.
    scale, offset : float
        Reflectance is the number times the scale plus the offset.
    classification : str
        Path of its scene classification below the folder; empty without one.
    band_count : int
        Number of bands in the file, including one of transparency.
    scale_assumed : bool
        True if the file states no scale, so that it was chosen by the data type.
    """

    name: str
    moment: datetime
    orbit: int | None
    grid: GeoBox
    band: int
    band_name: str
    dtype: str
    nodata: float | None
    scale: float
    offset: float
    classification: str = ""
    band_count: int = 1
    scale_assumed: bool = False


def describe_files(folder: Path, band: str = "") -> list[SceneFile]:
    """Read the metadata of every image in a folder that a study needs.

    Parameters
    ----------
    folder : Path
        Folder of GeoTIFFs or of Sentinel-2 products (``.SAFE``), searched with its subfolders;
        files named like masks are skipped. Pixels must be square and north up in a projected CRS in
        metres, with values of any real type. The date is in the file name, or in the column
        ``date`` of a ``scenes.csv`` in the folder, whose column ``file`` names the file; an
        optional column is ``orbit``.
    band : str, optional
        Band to match: number or name in multi-band files; part of the file name or the name of the
        folder for single-band files. By default near infrared, found by name.

    Returns
    -------
    list of SceneFile
        Scenes, oldest first.

    Raises
    ------
    FolderError
        If the folder or its files are missing, or if files cannot be used; the message lists all.
    """
    folder = Path(folder)
    if not folder.is_dir():
        raise FolderError(f"the folder {folder} does not exist")
    paths = find_images(folder, band)
    if not paths:
        endings = ", ".join(f"*{suffix}" for suffix in SUFFIXES)
        packed = [path.name for path in folder.rglob("*") if path.suffix.lower() in ARCHIVES]
        fix = f"; unpack its archives, such as {min(packed)}" if packed else ""
        raise FolderError(f"{folder} contains no GeoTIFF or JPEG 2000 ({endings}){fix}")
    table = _read_table(folder)
    classifications = find_classifications(folder)
    scenes: list[SceneFile] = []
    faults: list[str] = []
    for path in paths:
        name = path.relative_to(folder).as_posix()
        try:
            scene = _describe(path, name, table.get(name, {}), band)
            classification = classifications.get(scene_name(path), "")
            scenes.append(replace(scene, classification=classification))
        except (FolderError, GridError) as fault:
            faults.append(str(fault))
    faults += [
        f"{TABLE} names the file {name}, which does not exist"
        for name in table
        if not (folder / name).is_file()
    ]
    faults += _repeated_scenes(scenes) + _deviating_scales(scenes)
    if faults:
        listed = "\n  ".join(faults[:MAX_FAULTS])
        more = f"\n  and {len(faults) - MAX_FAULTS} more" if len(faults) > MAX_FAULTS else ""
        problems, files = counted(len(faults), "problem"), counted(len(paths), "file")
        raise FolderError(f"{problems} with the {files} in {folder}:\n  {listed}{more}")
    return sorted(scenes, key=lambda scene: (scene.moment, scene.name))


def _read_table(folder: Path) -> dict[str, dict[str, Any]]:
    """Rows of the table beside the scenes, by file."""
    path = folder / TABLE
    if not path.exists():
        return {}
    try:
        table = read_table(path, text_columns=("file", "date"))
    except (OSError, ValueError) as error:
        raise FolderError(f"{path} could not be read ({error})") from None
    if "file" not in table:
        raise FolderError(f"{path} has no column 'file'; it has {', '.join(table.columns)}")
    return {str(row["file"]): row.dropna().to_dict() for _, row in table.iterrows()}


def _describe(path: Path, name: str, row: dict[str, Any], band: str) -> SceneFile:
    """Description of one file."""
    moment = _moment(path, name, row)
    orbit = _orbit(name, row)
    try:
        with open_raster(path) as file:
            return _read_metadata(file, name, moment, orbit, band)
    except rasterio.errors.RasterioIOError as error:
        reason = short_message(error.__cause__ or error)
        raise FolderError(f"{name} cannot be read: {reason}") from None


def _read_metadata(
    file: DatasetReader, name: str, moment: datetime, orbit: int | None, band: str
) -> SceneFile:
    """Description of an open file."""
    number = _choose_band(file, name, band)
    dtype = file.dtypes[number - 1]
    check_values(file, number, name)
    check_control(file, name)
    if file.crs is None:
        raise FolderError(f"{name} has no CRS; assign one: gdal_edit.py -a_srs EPSG:326NN {name}")
    grid = GeoBox(file.shape, file.transform, file.crs)
    check_pixels(grid, name)
    nodata = file.nodatavals[number - 1]
    if file.driver == "GTiff":  # JPEG 2000 is slow to read, and its products use zero
        fill = find_fill(lambda window: file.read(number, window=window), file.shape)
        nodata = fill or nodata
    scale, offset = file.scales[number - 1], file.offsets[number - 1]
    scale_assumed = (scale, offset) == (1, 0)
    if scale_assumed:
        scale = SCALES.get(dtype, 1.0)
    return SceneFile(
        name=name,
        moment=moment,
        orbit=orbit,
        grid=grid,
        band=number,
        band_name=file.descriptions[number - 1] or "",
        dtype=dtype,
        nodata=nodata,
        scale=scale,
        offset=offset,
        band_count=file.count,
        scale_assumed=scale_assumed,
    )


def _moment(path: Path, name: str, row: dict[str, Any]) -> datetime:
    """Time of a scene, from the table or from its name."""
    if "date" in row:
        try:
            stamp = pd.to_datetime(row["date"], format="ISO8601", utc=True)
        except ValueError:
            raise FolderError(
                f"{name}: {TABLE} has the date {row['date']!r}; write it as YYYY-MM-DD"
            ) from None
        return stamp.tz_localize(None).to_pydatetime()
    moment = read_date(path)
    if moment is None:
        raise FolderError(
            f"{name} has no date in its name; rename it, for example to scene_20200731.tif, or "
            f"write a {TABLE} with the columns file and date; if it is not a scene, move it away"
        )
    return moment


def _orbit(name: str, row: dict[str, Any]) -> int | None:
    """Relative orbit in the table, or in the name of a product; None without one."""
    if "orbit" not in row:
        return read_orbit(name, {})
    try:
        return int(row["orbit"])
    except (ValueError, OverflowError):
        raise FolderError(f"{name}: orbit {row['orbit']!r} in {TABLE} is not an integer") from None


def _choose_band(file: DatasetReader, name: str, band: str) -> int:
    """Number of the band that is matched."""
    if file.count == 1 and names_band(Path(name), band):
        return 1
    number = find_band(file.descriptions, band)
    images = [n for n, kind in enumerate(file.colorinterp, 1) if kind != ColorInterp.alpha]
    if number is None and len(images) == 1 and not band:
        return images[0]
    if number is None:
        raise FolderError(
            f"{name} has no band {band or 'described as near infrared'} among "
            f"{list_bands(file.descriptions)}; choose one: --band NUMBER or NAME"
        )
    return number


def _repeated_scenes(scenes: Sequence[SceneFile]) -> list[str]:
    """One fault for all files with the same time and position, which are usually bands."""
    groups: dict[Any, list[str]] = {}
    for scene in scenes:
        extent = (scene.moment, scene.grid.crs, tuple(round(v, 3) for v in scene.grid.boundingbox))
        groups.setdefault(extent, []).append(scene.name)
    repeated = [names for names in groups.values() if len(names) > 1]
    if not repeated:
        return []
    more = len(repeated) - 1
    others = f", as do the files of {counted(more, 'other scene')}" if more else ""
    return [
        f"{', '.join(repeated[0])} have the same time and position{others}; choose a band with "
        f"--band NAME, or remove all but one"
    ]


def _deviating_scales(scenes: Sequence[SceneFile]) -> list[str]:
    """Faults of scenes whose scale or offset differs from that of the source."""
    if not scenes:
        return []
    counts = Counter((scene.scale, scene.offset) for scene in scenes)
    common_scaling = counts.most_common(1)[0][0]
    return [
        f"{scene.name} ({scene.dtype}) has the scale {scene.scale:g} and the offset "
        f"{scene.offset:g}, most others {common_scaling[0]:g} and {common_scaling[1]:g}; "
        f"move it to its own folder, or convert it"
        for scene in scenes
        if (scene.scale, scene.offset) != common_scaling
    ]
