"""Find the images in a folder and the scene classification that belongs to each."""

import re
from datetime import datetime
from pathlib import Path

from gdiv.imagery.bands import NEAR_INFRARED
from gdiv.imagery.dates import date_in_name
from gdiv.imagery.elevation import TERRAIN_FILE

__all__ = [
    "ARCHIVES",
    "CLASSIFICATION",
    "SUFFIXES",
    "find_classifications",
    "find_images",
    "names_band",
    "read_date",
    "scene_name",
]

#: Endings of images: GeoTIFF, and the JPEG 2000 of Sentinel-2 products.
SUFFIXES = (".tif", ".tiff", ".jp2")
#: Endings of archives, in which products are downloaded.
ARCHIVES = (".zip", ".tar", ".gz", ".tgz")
#: Store that `gdiv pair` and `gdiv run` write beside the GeoTIFFs of its variables.
RESULT = "velocity.zarr"
#: Files that are not images: masks of Planet, Sentinel-2, Landsat and HLS.
MASK_NAME = re.compile(
    r"(?:^|[_.-])(udm2?|mask|msk|qa|scl|qa_pixel|fmask|clouds?(?!.?free)|cldprb)(?:[_.-]|$)", re.I
)
#: Name of the classification of Sentinel-2, Landsat and HLS in file names.
CLASSIFICATION = re.compile(r"[_.-](scl|qa_pixel|fmask)(?:[_.-]|$)", re.I)
#: Near infrared in the names of Landsat 8 and 9, 4 to 7, and 1 to 3, and of Landsat in HLS.
LANDSAT_NEAR_INFRARED = re.compile(
    r"^L[CO]0[89]_.*_B5$|^L[ETM]0[4-7]_.*_B4$|^LM0[1-3]_.*_B7$|^HLS\.L30\..*\.B05$", re.I
)
#: Band in a file name, and all that follows.
BAND_AND_REST = re.compile(
    r"(?:_sr)?[_.-](scl|qa_pixel|fmask|nir|red|green|blue|b\d{1,2}a?)(?:[_.-].*)?$", re.I
)


def find_images(folder: Path, band: str) -> list[Path]:
    """Find the images in a folder and its subfolders.

    Parameters
    ----------
    folder : Path
        Folder.
    band : str
        Part of the name of a file or of its folder; near infrared if empty. If any image of a
        moment has such a name, the others are bands that are not needed. Without a date, this
        applies to files in one folder whose names differ by the band alone.

    Returns
    -------
    list of Path
        Images without masks and terrain, by name.
    """
    moments: dict[datetime | tuple[Path, str], list[Path]] = {}
    for path in _rasters(folder):
        if not MASK_NAME.search(path.stem) and path != folder / TERRAIN_FILE:
            # A name may consist of the band alone, such as B08.jp2.
            undated = (path.parent, BAND_AND_REST.sub("", f"_{path.stem}"))
            moments.setdefault(read_date(path) or undated, []).append(path)
    return sorted(path for paths in moments.values() for path in _of_band(paths, folder, band))


def read_date(path: Path) -> datetime | None:
    """Read the acquisition date from the name of an image or of its Sentinel-2 product.

    Until 2016, the names of the images in a product contained the date of processing.

    Parameters
    ----------
    path : Path
        File or folder.

    Returns
    -------
    datetime or None
        Date, as from `gdiv.imagery.dates.date_in_name`.
    """
    products = [parent for parent in path.parents if parent.suffix.upper() == ".SAFE"]
    return next(filter(None, (date_in_name(each.stem) for each in (*products, path))), None)


def _of_band(paths: list[Path], folder: Path, band: str) -> list[Path]:
    """Images of a band among those of one acquisition; all if none has its name."""
    of_landsat = [path for path in paths if LANDSAT_NEAR_INFRARED.search(path.stem)]
    if of_landsat and not band:
        return of_landsat  # its B8 is panchromatic, not near infrared as that of Sentinel-2
    for name in (band,) if band else NEAR_INFRARED:
        named = [path for path in paths if names_band(path.relative_to(folder), name)]
        if named:
            return named
    return paths


def find_classifications(folder: Path) -> dict[str, str]:
    """Find the scene classifications in a folder, as supplied with Sentinel-2 and Landsat.

    Parameters
    ----------
    folder : Path
        Folder, searched with its subfolders.

    Returns
    -------
    dict of str to str
        Path below the folder of the file with the smallest pixels, by `scene_name`.
    """
    paths = [path for path in _rasters(folder) if CLASSIFICATION.search(path.stem)]
    return {  # 20 m is sorted before 60 m
        scene_name(path): path.relative_to(folder).as_posix() for path in reversed(paths)
    }


def scene_name(path: Path) -> str:
    """Return the part of a file name that all bands of a scene share.

    Parameters
    ----------
    path : Path
        File.

    Returns
    -------
    str
        Name without the band and what follows.

    Examples
    --------
    >>> scene_name(Path("R10m/T32TLR_20200803T102031_B08_10m.jp2"))
    'T32TLR_20200803T102031'
    """
    return BAND_AND_REST.sub("", path.stem)


def names_band(path: Path, band: str) -> bool:
    """Check whether a part of a path, between separators, is the name of a band.

    Parameters
    ----------
    path : Path
        Path below a folder.
    band : str
        Name of a band. A number is that of a band in a file, and never matches.

    Returns
    -------
    bool
        True if it is.

    Examples
    --------
    >>> names_band(Path("scene_20200803_NIR.tif"), "nir")
    True
    """
    parts = [part.lower() for part in re.split(r"[/_.-]", path.with_suffix("").as_posix())]
    return bool(band) and not band.isdigit() and band.lower() in parts


def _rasters(folder: Path) -> list[Path]:
    """Files with an image extension in a folder and its subfolders, by name.

    Results of gdiv, and the hidden files that macOS writes to other disks, are left out.
    """
    return sorted(
        path
        for path in folder.rglob("*")
        if path.suffix.lower() in SUFFIXES
        and path.is_file()
        and not path.name.startswith(".")
        and not (path.parent / RESULT / path.stem).exists()
    )
