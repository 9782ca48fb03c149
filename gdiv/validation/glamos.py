"""Read the table *Swiss Glacier Flow Velocity* of GLAMOS as it is published.

Its headings mislead: ``latitude_from`` is the easting, and ``longitude_from`` the northing. After
``d_z``, the rows have a field without a heading and texts with unquoted commas. The motion is
therefore taken from ``d_x`` and ``d_y``, and never from the column called ``velocity_xy``.
"""

import re
import warnings
from pathlib import Path

import geopandas as gpd
import pandas as pd

from gdiv.base.errors import listed
from gdiv.imagery.files.tables import Table, TableError, read_rows, table_of_frame
from gdiv.imagery.grid import Box, box_polygon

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


def open_glamos(path: Path, box: Box) -> Table | None:
    """Open the surveys within a box in degrees; None if the table is not that of GLAMOS."""
    with warnings.catch_warnings(action="ignore"):  # another table is read again
        rows, separator = read_rows(path, lambda row: len(HEADINGS.keys() & set(row)))
    header = rows.pop(min(rows))
    if not rows or not {MARK, *HEADINGS} <= set(header):
        return None
    places = [header.index(heading) for heading in HEADINGS]
    cells = pd.DataFrame(list(rows.values()), list(rows), dtype=object).reindex(columns=places)
    cells = cells.set_axis(list(HEADINGS.values()), axis=1)
    crs = LV03
    if re.fullmatch(r"EPSG:\d+", str(cells.x.iloc[0])):
        crs, cells = cells.x.iloc[0], cells.iloc[1:]
    table = table_of_frame(cells.assign(crs=crs), path.name, {})
    table.cells.index = cells.index
    table.separator = separator

    points = gpd.GeoSeries.from_xy(table.numbers("x"), table.numbers("y"), crs=crs)
    table.cells = table.cells[points.to_crs(4326).intersects(box_polygon(box))]
    if table.cells.empty:
        raise TableError(f"{path.name} has no survey on this map; GLAMOS surveys few glaciers")
    dates = table.cells[["start", "end"]].astype(str)
    _leave_out(table, (dates.start + dates.end).str.contains("-00"), "without a known day")
    _leave_out(table, ~(table.dates("end") > table.dates("start")), "without an interval")
    ends = table.dates("end")
    last = ends.groupby([table.cells[key] for key in ("name", "start", "x", "y")]).transform("max")
    is_interim = (ends < last) & (ends.dt.year == last.dt.year)
    _leave_out(table, is_interim, "within a longer one of the same year")
    return table


def _leave_out(table: Table, unusable: pd.Series, reason: str) -> None:
    if unusable.any():
        rows = listed(f"{name} (row {row})" for row, name in table.cells.name[unusable].items())
        warnings.warn(f"{table.name}: surveys {reason} are left out: {rows}", stacklevel=3)
        table.cells = table.cells[~unusable]
