"""Read the table *Swiss Glacier Flow Velocity* of GLAMOS as it is published.

Its headings mislead: ``latitude_from`` is the easting, and ``longitude_from`` the northing. After
``d_z``, the rows have a field without a heading and texts with unquoted commas. The motion is
therefore taken from ``d_x`` and ``d_y``, and never from the column called ``velocity_xy``.
"""

import warnings

import geopandas as gpd
import numpy as np
import pandas as pd

from gdiv.base.errors import InputError, listed
from gdiv.scenes.grid import Box, box_polygon
from gdiv.scenes.sheets import Sheet
from gdiv.scenes.tables import Table

#: Headings of GLAMOS. ``glacier`` is the number in the Swiss inventory.
HEADINGS = {
    "name": "stakename",
    "glacier": "sgiid",
    "start": "datefrom",
    "end": "dateto",
    "x": "latitudefrom",
    "y": "longitudefrom",
    "dx": "dx",
    "dy": "dy",
}
#: System of the release of 2025, for a copy without the row of units.
LV03 = "EPSG:21781"
#: Longest survey of one year: the visits in autumn fall between August and November.
ONE_YEAR = pd.Timedelta(days=365 + 120)
#: Distance from its path within which a stake is drilled in again, m.
RESET = 100


def is_glamos(sheet: Sheet) -> bool:
    """Check whether a sheet has the headings of GLAMOS."""
    return all(_meanings(sheet).count(name) == 1 for name in HEADINGS)


def _meanings(sheet: Sheet) -> list[str]:
    """Name of each column that is read, and an empty text for the others."""
    names = {heading: name for name, heading in HEADINGS.items()}
    return [names.get("".join(filter(str.isalpha, each.lower())), "") for each in sheet.header]


def open_glamos(sheet: Sheet, box: Box) -> Table:
    """Open the usable surveys within a box in degrees; warnings name those that are left out."""
    # 1. Take only the columns that are read, and the CRS from the row of units.
    header = [
        text if name else "" for text, name in zip(sheet.header, _meanings(sheet), strict=True)
    ]
    table = Table(sheet._replace(header=[*header, "crs"], separator=""), HEADINGS, "stake")
    crs = table.units["x"] if table.units["x"].startswith("epsg:") else LV03
    table.cells["crs"] = crs

    # 2. Select the surveys on the map.
    x, y = table.numbers("x"), table.numbers("y")
    is_on_map = gpd.GeoSeries.from_xy(x, y, crs=crs).to_crs(4326).intersects(box_polygon(box))
    is_placed = (x > 0) & (y > 0)
    if not is_on_map.any():
        unplaced = "" if is_placed.all() else f" (rows without a position: {(~is_placed).sum()})"
        raise InputError(
            f"{table.name} has no survey on this map{unplaced}; GLAMOS surveys few glaciers"
        )
    glacier = table.cells.pop("glacier")
    is_unplaced = ~is_placed & glacier.isin(glacier[is_on_map])
    _leave_out(table, is_unplaced, "without a position")
    table.cells = table.cells[is_on_map[~is_unplaced]]

    # 3. Leave out those without two dates, and the parts of longer ones.
    dates = table.cells[["start", "end"]].astype(str)
    _leave_out(table, (dates.start + dates.end).str.contains("-00"), "without a known day")
    _leave_out(table, ~(table.dates("end") > table.dates("start")), "without an interval")
    _leave_out(table, _find_visits(table), "within a longer one of the same year")
    return table


def _find_visits(table: Table) -> pd.Series:
    """Mark the steps between the visits of a stake that also has a survey of that whole year."""
    columns = {name: table.dates(name) for name in ("start", "end")}
    columns |= {name: table.numbers(name) for name in ("x", "y", "dx", "dy")}
    surveys = pd.DataFrame(columns).assign(stake=table.cells.name, row=table.cells.index)
    both = surveys.merge(surveys, on="stake", suffixes=("", "_whole"))

    length = both.end_whole - both.start_whole
    is_within = (both.start >= both.start_whole) & (both.end <= both.end_whole)
    is_shorter = both.end - both.start < length
    is_early_reading = (both.start == both.start_whole) & (
        both.end.dt.year == both.end_whole.dt.year
    )
    is_same_year = (length <= ONE_YEAR) | is_early_reading
    # Neighbouring glaciers may have stakes of the same name.
    distance = np.hypot(both.x - both.x_whole, both.y - both.y_whole)
    is_on_path = distance <= np.hypot(both.dx_whole, both.dy_whole) + RESET
    return surveys.row.isin(both.row[is_within & is_shorter & is_same_year & is_on_path])


def _leave_out(table: Table, unusable: pd.Series, reason: str) -> None:
    if unusable.any():
        rows = listed(f"{name} (row {row})" for row, name in table.cells.name[unusable].items())
        warnings.warn(f"{table.name}: surveys {reason} are left out: {rows}", stacklevel=3)
        table.cells = table.cells[~unusable]
