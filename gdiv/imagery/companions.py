"""Find the files that accompany scenes, in whichever format they were saved."""

from pathlib import Path

__all__ = [
    "COMPANION_NAMES",
    "TABLE_SUFFIXES",
    "VECTOR_SUFFIXES",
    "find_companion",
    "find_companions",
]

#: Suffixes of vector files and of tables, in order of preference.
VECTOR_SUFFIXES = (".shp", ".gpkg", ".geojson", ".json", ".fgb", ".kml", ".kmz", ".gml", ".zip")
TABLE_SUFFIXES = (".csv", ".xlsx", ".xlsm", ".tsv", ".txt", ".xls", ".ods")
#: Usual name of each companion, and its other suffixes.
COMPANION_NAMES = {
    "outline.geojson": VECTOR_SUFFIXES,
    "stable.geojson": VECTOR_SUFFIXES,
    "rock.geojson": VECTOR_SUFFIXES,
    "unstable.geojson": VECTOR_SUFFIXES,
    "stakes.geojson": (".csv", ".xlsx", *VECTOR_SUFFIXES, *TABLE_SUFFIXES),
    "scenes.csv": TABLE_SUFFIXES[:4],
}


def find_companions(folder: Path, name: str) -> list[Path]:
    """Find the files that may be a companion.

    Parameters
    ----------
    folder : Path
        Folder, which need not exist.
    name : str
        Usual name, such as ``stakes.geojson``. Those of `COMPANION_NAMES` may have other suffixes.

    Returns
    -------
    list of Path
        Files with that name in upper or lower case, the preferred one first.
    """
    usual = Path(name.lower())
    names = [usual.name, *(usual.stem + suffix for suffix in COMPANION_NAMES.get(name, ()))]
    files = [path for path in folder.glob("*") if path.name.lower() in names and path.exists()]
    return sorted(files, key=lambda path: (names.index(path.name.lower()), path.name != name))


def find_companion(folder: Path, name: str) -> Path | None:
    """Find the file that is read as a companion.

    Parameters
    ----------
    folder : Path
        Folder, which need not exist.
    name : str
        As for `find_companions`.

    Returns
    -------
    Path or None
        The preferred file, if there is one.
    """
    return next(iter(find_companions(folder, name)), None)
