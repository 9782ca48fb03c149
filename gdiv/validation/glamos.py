"""Read the table *Swiss Glacier Flow Velocity* of GLAMOS as it is published.

Its headings mislead: ``latitude_from`` is the easting, and ``longitude_from`` the northing. After
``d_z``, the rows have a field without a heading and texts with unquoted commas. The motion is
therefore taken from ``d_x`` and ``d_y``, and never from the column called ``velocity_xy``.
"""

import re
import warnings
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd

from gdiv.base.errors import listed
from gdiv.scenes.grid import Box, box_polygon
from gdiv.scenes.tables import Table, TableError, read_rows, table_of_frame

#: Headings of GLAMOS, and their meaning.
HEADINGS = {
    "stake name": "name",
    "date_from": "start",
    "date_to": "end",
    "latitude_from": "x",
    "longitude_from": "y",
    "d_x": "dx",
    "d_y": "dy",
}
#: Heading that no other table of stakes has beside these: the number in the Swiss inventory.
MARK = "SGI-ID"
#: System of the release of 2025, for a copy without the row of units.
LV03 = "EPSG:21781"
#: Longest survey of one year: the visits in autumn fall between August and November.
ONE_YEAR = pd.Timedelta(days=365 + 120)
#: Distance from its path within which a stake is drilled in again, m.
RESET = 100


def open_glamos(path: Path, box: Box) -> Table | None:
    """Open the surveys within a box in degrees; None if the table is not that of GLAMOS."""
    with warnings.catch_warnings(action="ignore"):  # another table is read again
        rows, separator = read_rows(path, lambda row: len(HEADINGS.keys() & set(row)))
    header = rows.pop(min(rows))
    if not rows or not {MARK, *HEADINGS} <= set(header):
        return None
    places = [header.index(heading) for heading in HEADINGS]
    every_column = pd.DataFrame(list(rows.values()), list(rows), dtype=object)
    cells = every_column.reindex(columns=places).set_axis(list(HEADINGS.values()), axis=1)
    crs = LV03
    if re.fullmatch(r"EPSG:\d+", str(cells.x.iloc[0])):
        crs, cells = cells.x.iloc[0], cells.iloc[1:]
    table = table_of_frame(cells.assign(crs=crs), path.name, {})
    table.cells.index = cells.index
    table.separator = separator

    points = gpd.GeoSeries.from_xy(table.numbers("x"), table.numbers("y"), crs=crs)
    is_on_map = points.to_crs(4326).intersects(box_polygon(box))
    is_placed = (table.numbers("x") > 0) & (table.numbers("y") > 0)
    if not is_on_map.any():
        unplaced = "" if is_placed.all() else f" (rows without a position: {(~is_placed).sum()})"
        raise TableError(
            f"{path.name} has no survey on this map{unplaced}; GLAMOS surveys few glaciers"
        )
    glacier = every_column.loc[cells.index, header.index(MARK)]
    is_unplaced = ~is_placed & glacier.isin(glacier[is_on_map])
    _leave_out(table, is_unplaced, "without a position")
    table.cells = table.cells[is_on_map[~is_unplaced]]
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
