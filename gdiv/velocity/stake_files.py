"""Read a file of stakes as it was kept in the field, and check each row."""

import warnings
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj

from gdiv.imagery.companions import TABLE_SUFFIXES
from gdiv.imagery.outlines import VectorError, read_shapes
from gdiv.imagery.placement import Box, box_polygon
from gdiv.imagery.tables import Table, TableError, open_table, table_of_frame
from gdiv.velocity import stake_cells
from gdiv.velocity.surveys import (
    MAX_SPEED,
    MOTIONS,
    StakeError,
    has_vectors,
    read_crs,
    standardise_surveys,
)
from gdiv.wording import listed

__all__ = ["read_stake_file"]

#: Columns of stakes that have only a speed.
SPEEDS = ("name", "year", "speed")
#: Systems that are recognised by their numbers: degrees, and the Swiss LV95 and LV03.
RECOGNISED = (4326, 2056, 21781)
#: Columns that change places if x points north, as it does for many surveyors.
PAIRS = (("x", "y"), ("end_x", "end_y"), ("vx", "vy"), ("dx", "dy"))


def read_stake_file(path: Path, box: Box, map_crs: Any) -> gpd.GeoDataFrame:
    """Read stakes from a table or a vector file; warnings name the rows that are left out.

    Parameters
    ----------
    path : Path
        File with the columns that docs/howto/stakes.md lists.
    box : tuple of float
        West, south, east and north of the map in degrees.
    map_crs : int, str or CRS
        CRS of the map.

    Returns
    -------
    geopandas.GeoDataFrame
        As from `gdiv.velocity.stakes.read_stakes`.

    Raises
    ------
    StakeError
        If a column is missing, a cell cannot be read, or no stake is in the box.
    """
    try:
        table, points = _open(path)
        columns = _needed_columns(table)
        table.subject = lambda row: f"the stake {table.cells.name[row]}".strip()
        if points is None:
            points = _locate(table, box, map_crs)
        stakes = _read_cells(table, columns, points)
        _check_positions(stakes, table, box)
        if "date" in columns:
            stakes = _join_positions(stakes, table.name)
        if "speed" not in columns:
            stakes = standardise_surveys(stakes, map_crs)
    except (TableError, VectorError, StakeError) as error:
        message = str(error) if path.name in str(error) else f"{path.name}: {error}"
        raise StakeError(message) from None
    period = ["year"] if "speed" in columns else ["start", "end"]
    _warn(stakes[stakes.duplicated(["name", *period])], path.name, "listed twice for one period")
    return stakes.reset_index(drop=True)


def _open(path: Path) -> tuple[Table, gpd.GeoSeries | None]:
    """Cells of a file, and its points if it is a vector file."""
    if path.suffix.lower() in TABLE_SUFFIXES:
        return open_table(path, stake_cells.COLUMNS), None
    types = ("Point", "MultiPoint")
    shapes = read_shapes(path, "the file", types)
    if not (shapes.geom_type.dropna().isin(types).all() and (shapes.count_geometries() < 2).all()):
        raise StakeError("it has shapes other than points; each stake must be one point")
    table = table_of_frame(shapes.drop(columns="geometry"), path.name, stake_cells.COLUMNS)
    return table, shapes.representative_point().set_axis(table.cells.index)


def _needed_columns(table: Table) -> list[str]:
    """Columns of the form that a table has: surveys with vectors, speeds, or dated positions."""
    cells = table.cells
    written = pd.DataFrame(columns=[heading.lower() for heading in table.headings.values()])
    if has_vectors(cells) and (has_vectors(written) or not set(SPEEDS) <= set(written)):
        motion = next(pair for pair in MOTIONS if set(pair) <= set(cells))
        needed = ["name", "start", "end", *motion]
    elif "date" in cells and not {"speed", "end"}.union(*MOTIONS) & set(cells):
        needed = ["name", "date"]
    else:
        needed = list(SPEEDS)
    absent = {"speed"} if {"u", "v"} <= set(written) and "speed" not in written else set()
    present = (set(cells) | ({"year"} if {"end", "date"} & set(cells) else set())) - absent
    if missing := [column for column in needed if column not in present]:
        motions = "; ".join(" and ".join(pair) for pair in MOTIONS)
        raise StakeError(
            f"{table.name} lacks the column {', '.join(missing)}; each stake needs "
            f"{', '.join(SPEEDS)}; or name and date; or name, start, end and one of: {motions}; "
            f"its column names are: {', '.join(table.headings.values())}"
        )
    return needed


def _locate(table: Table, box: Box, map_crs: Any) -> gpd.GeoSeries:
    """Points of a table, in degrees, in its column crs, or in a system that puts them in a box."""
    in_degrees = {"lon", "lat"} <= set(table.cells)
    advice = (
        f"{table.name} needs the position of each stake in the columns x, y and crs (such as "
        f"{pyproj.CRS(map_crs).to_string()[:20]}), or in degrees in the columns lon and lat; its "
        f"column names are: {', '.join(table.headings.values())}"
    )
    if not (in_degrees or {"x", "y"} <= set(table.cells)):
        raise StakeError(advice)
    x, y = (_read_column(table, name) for name in (("lon", "lat") if in_degrees else ("x", "y")))
    stated = 4326 if in_degrees else read_crs(table.cells)
    if in_degrees or table.cells.empty:
        return gpd.GeoSeries.from_xy(x, y, crs=stated or 4326)
    options = [(crs, False) for crs in ([stated] if stated else RECOGNISED)]
    if not stated and "utm" in table.headings["x"].lower():
        options = [(map_crs, False)]
    if "x" in table.headings["x"].lower():
        options += [(crs, True) for crs, _ in options if crs != 4326]
    candidates = [
        gpd.GeoSeries.from_xy(*((y, x) if swap else (x, y)), crs=c) for c, swap in options
    ]
    counts = [_inside(points, box).sum() for points in candidates]
    if not (stated or any(counts)):
        raise StakeError(advice)
    best = int(np.argmax(counts))
    points, is_swapped = candidates[best], options[best][1]
    if is_swapped:
        names: dict[str, str] = {}
        for first, second in PAIRS:
            if "x" in table.headings.get(first, "").lower():
                names |= {first: second, second: first}
        table.rename(names)
    if is_swapped or not stated:
        axes = ", with x to the north and y to the east" if is_swapped else ""
        warnings.warn(f"{table.name}: positions are read in {points.crs.name}{axes}", stacklevel=2)
    return points


def _read_column(table: Table, column: str) -> pd.Series:
    """Values of a known column; speeds in m/yr and displacements in metres."""
    if column == "name":
        names = table.cells.name.map(lambda cell: f"{cell:.15g}" if type(cell) is float else cell)
        return names.astype(str).where(names != "")
    if column in ("start", "end", "date"):
        return table.dates(column)
    if column == "year":
        return table.parse(_source(table, column), stake_cells.parse_year).astype(float)
    if column.endswith(("lon", "lat")):
        return table.parse(column, stake_cells.parse_degrees).astype(float)
    if column in ("dx", "dy"):
        return table.numbers(column, stake_cells.length_factor)
    is_speed = column == "speed" or column.startswith("v")
    return table.numbers(column, stake_cells.speed_factor if is_speed else None)


def _source(table: Table, column: str) -> str:
    """Column from which a value is read; a year may be that of a date."""
    return next(name for name in (column, "end", "date") if name in table.cells)


def _read_cells(table: Table, columns: list[str], points: gpd.GeoSeries) -> gpd.GeoDataFrame:
    """Values of all columns, without the incomplete rows of stakes that were not measured."""
    names = [name for name in dict.fromkeys([*table.cells, *columns]) if name != "geometry"]
    values = {n: _read_column(table, n) if n in columns else table.infer(n) for n in names}
    stakes = gpd.GeoDataFrame(values, geometry=points)
    labels = [name for name in columns if name in ("name", "year", "start", "end", "date")]
    motion = [name for name in columns if name not in labels]
    has_position = np.isfinite(points.x + points.y)
    is_measured = stakes[motion].notna().any(axis=1) if motion else has_position
    is_complete = has_position & stakes[labels].notna().all(axis=1)
    for row in stakes.index[is_measured & ~is_complete]:
        for name in labels:
            if pd.isna(stakes[name][row]):
                raise table.fault(row, _source(table, name), "is missing; fill it in")
        raise _position_fault(table, row, "is not a position; fill in both coordinates")
    _warn(stakes[~is_complete], table.name, "incomplete and left out")
    stakes = stakes[is_complete]
    if "speed" not in columns:
        return stakes
    for row in stakes.index[(stakes.speed < 0) | (stakes.speed > MAX_SPEED)]:
        raise table.fault(row, "speed", f"is a negative speed or above {MAX_SPEED:,} m/yr")
    return stakes.drop(columns=["start"] if has_vectors(stakes) else []).astype({"year": int})


def _check_positions(stakes: gpd.GeoDataFrame, table: Table, box: Box) -> None:
    """Raise an error for swapped coordinates, and name the stakes outside a box."""
    points = stakes.geometry
    inside = _inside(points, box)
    if len(stakes) and not inside.any():
        raise StakeError(
            f"{table.name} has no stake within the study's box {list(box)}; check its CRS, and "
            f"that longitude and latitude are not swapped"
        )
    swapped = gpd.GeoSeries.from_xy(points.y, points.x, crs=points.crs)
    for row in stakes.index[~inside & _inside(swapped, box)]:
        raise _position_fault(table, row, "is on the map only if swapped with the other coordinate")
    for row in stakes.index[~(points.to_crs(4326).y.abs() <= 90)]:
        raise _position_fault(table, row, "is not a position on Earth; check both coordinates")
    if "synthetic" not in stakes:  # a twin has the stakes of the catalog, whatever its box
        _warn(stakes[~inside], table.name, "outside the study's box and not compared")


def _position_fault(table: Table, row: int, problem: str) -> TableError:
    """Error that names the empty or else the first coordinate of a row."""
    columns = [name for name in ("lon", "lat", "x", "y") if name in table.cells][:2]
    if not columns or not table.letters:
        return TableError(f"{table.name}, row {row}: the point of {table.subject(row)} {problem}")
    empty = [name for name in columns if pd.isna(table.parse(name, str)[row])]
    return table.fault(row, (empty or columns)[0], problem)


def _inside(points: gpd.GeoSeries, box: Box) -> pd.Series:
    """True for the points within a box in degrees."""
    return points.to_crs(4326).intersects(box_polygon(box))


def _join_positions(positions: gpd.GeoDataFrame, file: str) -> gpd.GeoDataFrame:
    """Surveys from each position of a stake to its next one."""
    positions = positions.sort_values("date", kind="stable")
    degrees = positions.geometry.to_crs(4326)
    ends = pd.DataFrame({"end": positions.date, "end_lon": degrees.x, "end_lat": degrees.y})
    following = ends.groupby(positions.name).shift(-1)
    surveys = positions[["name", "geometry"]].assign(start=positions.date, **following)
    _warn(
        positions[surveys.end == surveys.start],
        file,
        "twice on one date, read as the old and then the new position of a stake that was reset",
    )
    surveys = surveys[surveys.end > surveys.start]
    if len(positions) and surveys.empty:
        raise StakeError("no stake has positions of two dates; add them, or a column speed")
    _warn(positions[~positions.name.isin(surveys.name)], file, "surveyed once and left out")
    return surveys.sort_index()


def _warn(stakes: pd.DataFrame, file: str, fate: str) -> None:
    """Name stakes and their rows in a warning, if there are any."""
    if len(stakes):
        rows = listed(f"{name} (row {row})" for row, name in stakes.name.fillna("").items())
        warnings.warn(f"{file}: {fate}: {rows}", stacklevel=2)
