"""Choose the bands of a folder, for its cube and for its STAC items alike."""

import warnings
from collections.abc import Sequence

import pandas as pd

from gdiv.base.errors import counted, listed
from gdiv.geo.sensors import FURTHER_BANDS
from gdiv.local.folder import BandSearch, Folder
from gdiv.local.listing import GUESSED, ONLY, Row, list_damaged

#: Size of the pixels above which a finer panchromatic band takes the place of all others, m.
FINEST_PAN = 10


def find_bands(folder: Folder, bands: str | Sequence[str | int]) -> list[pd.DataFrame]:
    """Make the table of each named band, or of the default ones; the first decides the scenes."""
    given = bands.split(",") if isinstance(bands, str) else map(str, bands)
    names = [name.strip() for name in given if name.strip()]
    searches = {name: folder.search(name) for name in names} or _search_default_bands(folder)
    tables = [folder.use(search).assign(band=name) for name, search in searches.items()]
    for name in names:
        if days := searches[name].days_without:
            dates = f"{counted(len(days), 'date')}: {listed(sorted(days))}"
            warnings.warn(f"no file has the band {name} on {dates}", stacklevel=5)
    return tables


def _search_default_bands(folder: Folder) -> dict[str, BandSearch]:
    """Find a finer panchromatic band, or else near infrared and the bands on the same pixels."""
    first = folder.search()
    if first.faults or not first.rows:
        return {"": first}  # its use raises the error
    finest = min(row["resolution"] for row in first.rows)
    if finest > FINEST_PAN:
        pan = folder.search("pan")
        times = {row["time"] for row in pan.rows if row["resolution"] < finest}
        if not pan.faults and times >= {row["time"] for row in first.rows}:
            return {"pan": pan}

    searches = {_name_band(first.rows[0]): first}
    for name in FURTHER_BANDS:
        if further := _on_same_pixels(folder.search(name), first):
            searches[further.rows[0]["description"] or name] = further
    return searches


def _on_same_pixels(further: BandSearch, first: BandSearch) -> BandSearch | None:
    """Select the files of a further band that lie on those of the first; None unless all have one.

    A damaged file counts as present, so that it costs only its own scene that band.
    """
    places = {(row["time"], row["metric"]) for row in first.rows}
    layers = {row["layer"] for row in first.rows}
    rows = [row for row in further.rows if (row["time"], row["metric"]) in places]
    damaged: dict[str, str] = {
        name: status
        for name, status in list_damaged(further.statuses).items()
        if name not in first.statuses
    }
    is_complete = len(rows) + len(damaged) >= len(first.rows)
    is_another = all(row["layer"] not in layers for row in rows)
    is_usable = rows and is_complete and is_another and not further.faults
    return BandSearch(rows, damaged) if is_usable else None


def _name_band(row: Row) -> str:
    if row["description"] or row["rank"] < ONLY:
        return str(row["description"] or "nir")
    return f"band {row['number']}" if row["rank"] == GUESSED and row["number"] > 1 else "first"
