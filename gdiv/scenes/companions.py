"""Find the files that lie beside scenes: their outline, ground, stakes and table."""

from pathlib import Path

#: Suffixes of vector files and of tables, in order of preference.
VECTOR_SUFFIXES = (".shp", ".gpkg", ".geojson", ".json", ".fgb", ".kml", ".kmz", ".gml", ".zip")
TABLE_SUFFIXES = (".csv", ".xlsx", ".xlsm", ".tsv", ".txt", ".xls", ".ods")

#: Usual name of the table with the dates and orbits of files.
SCENE_LIST = "scenes.csv"

#: Usual name of each companion, and its other suffixes.
COMPANION_NAMES = {
    "outline.geojson": VECTOR_SUFFIXES,
    "stable.geojson": VECTOR_SUFFIXES,
    "rock.geojson": VECTOR_SUFFIXES,
    "unstable.geojson": VECTOR_SUFFIXES,
    "stakes.geojson": (".csv", ".xlsx", *VECTOR_SUFFIXES, *TABLE_SUFFIXES),
    SCENE_LIST: TABLE_SUFFIXES[:4],
}


def find_companions(folder: Path, name: str) -> list[Path]:
    """Find the files of a name in any case and with its other suffixes, the preferred one first."""
    usual = Path(name.lower())
    names = [usual.name, *(usual.stem + suffix for suffix in COMPANION_NAMES.get(name, ()))]
    files = [path for path in folder.glob("*") if path.name.lower() in names and path.exists()]
    return sorted(files, key=lambda path: (names.index(path.name.lower()), path.name != name))


def find_companion(folder: Path, name: str) -> Path | None:
    """Find the file that is read as a companion."""
    return next(iter(find_companions(folder, name)), None)
