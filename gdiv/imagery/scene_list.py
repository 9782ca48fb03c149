"""Read the dates and orbits in the table ``scenes.csv`` beside the scenes."""

import re
import unicodedata
import warnings
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

import pandas as pd

from gdiv.imagery.companions import find_companion
from gdiv.imagery.image_files import SUFFIXES
from gdiv.imagery.tables import TableError, open_table

__all__ = ["SCENE_LIST", "Listed", "find_scene_list", "look_up", "parse_orbit", "read_scene_list"]

#: Usual name of the table.
SCENE_LIST = "scenes.csv"
#: Usual headings of its columns.
COLUMNS = {
    "file": "file(name|path)?s? (image|scene)(file|name|id)? path datei(name)? fichier name",
    "date": "date(time|utc) (acq|acquisition|sensing|image|scene)date(time)? date(of)?acqui.* "
    "(aufnahme)?datum acquired timestamp (acquisition|sensing)time day",
    "orbit": "(rel|relative)orbit(number|no)? orbit(number|no|nr|e) track wrspath",
}


class Listed(NamedTuple):
    """Entry of one scene.

    Attributes
    ----------
    date : datetime or None
        Time of acquisition in UTC.
    orbit : int or None
        Relative orbit.
    """

    date: datetime | None = None
    orbit: int | None = None


def find_scene_list(folder: Path) -> Path | None:
    """Find the table of scenes in a folder.

    Parameters
    ----------
    folder : Path
        Folder of scenes.

    Returns
    -------
    Path or None
        ``scenes.csv``, ``scenes.xlsx`` or the like.
    """
    return find_companion(folder, SCENE_LIST)


def read_scene_list(folder: Path) -> dict[str, Listed]:
    """Read the table of scenes in a folder.

    Parameters
    ----------
    folder : Path
        Folder of scenes.

    Returns
    -------
    dict
        Entries by path below the folder; empty without a table. A cell may omit the suffix and the
        folder of a file. If it fits no file, or several, it is returned as it was written.

    Raises
    ------
    TableError
        If the table or a cell cannot be read, or two rows contradict each other.
    """
    path = find_scene_list(folder)
    if path is None:
        return {}
    table = open_table(path, COLUMNS)
    headings = ", ".join(table.headings.values())
    if "file" not in table.cells:
        raise TableError(f"{path.name} has no column file; it has {headings}")
    if not {"date", "orbit"} & set(table.cells):
        warnings.warn(f"{path.name} has no column date or orbit; it has {headings}", stacklevel=2)
    table.subject = lambda row: str(table.cells.file[row]) or "the row"
    dates = table.dates("date") if "date" in table.cells else {}
    orbits = table.parse("orbit", parse_orbit) if "orbit" in table.cells else {}
    files = {} if table.cells.empty else _files_by_name(folder)
    entries: dict[str, Listed] = {}
    for row, cell in table.cells.file.items():
        name = str(cell).replace("\\", "/").removeprefix("./")
        if not name:
            raise table.fault(row, "file", "is empty; name the file, or remove the row")
        found = files.get(_key(name)) or files.get(_key(name.rpartition("/")[2]), [])
        if len(found) == 1 and name not in found:
            name = found[0]
        date = dates.get(row, pd.NaT)
        entry = Listed(None if pd.isna(date) else date.to_pydatetime(), orbits.get(row))
        if entries.setdefault(name, entry) != entry:
            raise table.fault(row, "file", "an earlier row lists with other values; remove one")
    return entries


def look_up(image: Path) -> Listed:
    """Look up one image in the table of its folder, or of the folder above.

    Parameters
    ----------
    image : Path
        File of the image.

    Returns
    -------
    Listed
        Its entry; an empty one if it is not listed, or, with a warning, if the table has a fault.
    """
    image = image.absolute()
    for folder in image.parents[:2]:
        try:
            if entry := read_scene_list(folder).get(image.relative_to(folder).as_posix()):
                return entry
        except TableError as error:
            warnings.warn(f"dates and orbits in {folder} are not used: {error}", stacklevel=2)
    return Listed()


def parse_orbit(value: object) -> int:
    """Read a relative orbit.

    Parameters
    ----------
    value : object
        Such as 65, 65.0 or "R065".

    Returns
    -------
    int
        Its number.

    Raises
    ------
    ValueError
        If it is not an integer.
    """
    if match := re.fullmatch(r"[Rr]?(\d{1,9})([.,]0*)?", str(value).strip()):
        return int(match[1])
    raise ValueError("is not an integer")


def _files_by_name(folder: Path) -> dict[str, list[str]]:
    """Paths of the images below a folder, by each name that a table may use for them."""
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
