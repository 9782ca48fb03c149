"""Compare mosaics and time series with stakes surveyed on the ice."""

from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.catalog import Glacier
from gdiv.imagery.companions import find_companion
from gdiv.images.sampling import sample_at
from gdiv.velocity.grid_mapping import require_crs
from gdiv.velocity.stake_files import read_stake_file
from gdiv.velocity.stake_paths import compare_along_paths, to_pixels
from gdiv.velocity.surveys import StakeError, has_vectors, standardise_surveys

__all__ = ["compare_with_stakes", "read_stakes", "sample_series"]

#: Usual name of the file of stakes.
STAKES = "stakes.geojson"


def read_stakes(folder: Path, glacier: Glacier) -> gpd.GeoDataFrame:
    """Read the stakes of a source, or those of the catalog if the source has none.

    Parameters
    ----------
    folder : Path
        Folder of the source, whose table or vector file named ``stakes`` is read if present; or
        the file itself.
    glacier : gdiv.catalog.Glacier
        Entry of the catalog.

    Returns
    -------
    geopandas.GeoDataFrame
        One row per stake and year: ``name``, ``year`` of the second survey, ``speed`` (m/yr) and
        the position of the first survey. Stakes with dates and a direction have the further
        columns of `gdiv.velocity.surveys.standardise_surveys`.

    Raises
    ------
    ValueError
        If the file of the source lacks a column or a position, a value is not a number, or no stake
        is on the study's map.
    """
    if Path(folder).is_file():
        return read_stake_file(Path(folder), glacier.bbox, glacier.crs)
    if path := find_companion(Path(folder), STAKES):
        return read_stake_file(path, glacier.bbox, glacier.crs)
    rows = [
        (stake.name, year, value, stake.lon, stake.lat)
        for stake in glacier.stakes
        for year, value in stake.speed.items()
    ]
    table = pd.DataFrame(rows, columns=["name", "year", "speed", "lon", "lat"])
    return gpd.GeoDataFrame(table, geometry=gpd.points_from_xy(table.lon, table.lat), crs=4326)


def compare_with_stakes(
    velocity: xr.Dataset,
    stakes: gpd.GeoDataFrame | str | Path,
    year: int | None = None,
    crs: int | str | None = None,
) -> pd.DataFrame:
    """Compare a velocity field with stakes.

    Stakes with dates and a direction are compared as vectors: the velocity is averaged along the
    path of each stake, over its own interval. For stakes with only a speed, the velocity is
    interpolated at the first position, where the displacement of a pixel is stored too.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx``, ``vy`` (m/yr) with dimensions ``(y, x)`` and coordinates in metres; optionally
        their errors. Several years have the dimension ``year`` and the coordinates ``start`` and
        ``end``, as in a study's ``annual.zarr``.
    stakes : geopandas.GeoDataFrame or path
        Points, or a CSV, xlsx or vector file, with ``name`` and the position of the first survey in
        any CRS. Also the dates ``start`` and ``end``, and one of:

        - the end position: ``end_lon`` and ``end_lat``, or ``end_x`` and ``end_y`` in that CRS;
        - ``v_east`` and ``v_north``, towards true east and north (m/yr);
        - ``vx`` and ``vy`` (m/yr), or ``dx`` and ``dy`` (m), along the axes of that CRS. For
          positions in degrees, the axes are those of a column ``crs``, or else of the velocity.

        Or only ``speed`` (m/yr), with ``year`` if the stakes cover several years.
    year : int, optional
        Year of the second survey; by default all stakes are compared.
    crs : int or str, optional
        CRS of the velocity, if the dataset has none.

    Returns
    -------
    pandas.DataFrame
        ``name``, ``measured``, ``estimated`` and ``difference`` (estimated - measured), m/yr, and
        ``error``, that of the estimated speed (1 sigma, m/yr), if the velocity has errors. Stakes
        on pixels without data have NaN. Stakes with only a speed are omitted outside the map.

        Surveys with dates always have a row. It also has ``measured_vx``, ``measured_vy``, ``vx``
        and ``vy`` along the axes of the map, and the length of their ``vector_difference``;
        ``overlap``, the fraction of the survey within the period of the images; and ``status``:
        "compared", "no vector", "outside the map", "other period" or "not measured".

    Raises
    ------
    ValueError
        If the stakes lack a column or a CRS, or the velocity has no CRS.

    Examples
    --------
    >>> coordinates = {"y": [5086000.0, 5085990.0], "x": [340000.0, 340010.0]}
    >>> east = ("y", "x"), [[10.0, 20.0], [10.0, 20.0]]
    >>> north = ("y", "x"), [[0.0, 0.0], [0.0, 0.0]]
    >>> velocity = xr.Dataset({"vx": east, "vy": north}, coordinates)
    >>> stakes = gpd.GeoDataFrame(
    ...     {"name": ["A"], "speed": [14.0]},
    ...     geometry=gpd.points_from_xy([340005.0], [5085995.0]),
    ...     crs=32632,
    ... )
    >>> compare_with_stakes(velocity.rio.write_crs(32632), stakes)
      name  measured  estimated  difference
    0    A      14.0       15.0         1.0
    """
    if isinstance(stakes, str | Path):
        crs = require_crs(velocity).rio.crs if crs is None else crs
        box = velocity.rio.write_crs(crs).rio.transform_bounds(4326)
        stakes = read_stake_file(Path(stakes), box, crs)
    needed = ["name", "speed"] if year is None else ["name", "speed", "year"]
    missing = [column for column in needed if column not in stakes]
    if missing and not has_vectors(stakes):
        raise StakeError(
            f"the stakes have no column {', '.join(missing)}; rename yours: "
            f'stakes.rename(columns={{"...": "{missing[0]}"}})'
        )
    if not isinstance(stakes, gpd.GeoDataFrame) or stakes.crs is None:
        raise StakeError(
            "the stakes have no CRS; pass points with one: "
            "geopandas.GeoDataFrame(table, geometry=points, crs=4326)"
        )
    map_crs = require_crs(velocity).rio.crs if crs is None else crs
    if has_vectors(stakes):
        stakes = standardise_surveys(stakes, map_crs)
    chosen = stakes if year is None else stakes[stakes.year == year]
    velocity = velocity.transpose(..., "y", "x")
    if has_vectors(chosen):
        return compare_along_paths(velocity, chosen, map_crs)
    if "year" not in velocity.dims:
        return _compare_speeds(velocity, chosen, map_crs)
    if "year" not in chosen:
        raise StakeError("the velocity has several years; add the column year to the stakes")
    tables = [
        _compare_speeds(velocity.sel(year=each), chosen[chosen.year == each], map_crs).assign(
            year=each
        )
        for each in velocity.year.values
    ]
    return pd.concat([table for table in tables if len(table)] or tables, ignore_index=True)


def _compare_speeds(velocity: xr.Dataset, chosen: gpd.GeoDataFrame, crs: int | str) -> pd.DataFrame:
    """Compare one map with the speeds of the stakes inside it, at their first positions."""
    points = chosen.to_crs(crs).geometry
    pixels, inside = to_pixels(velocity, points.x.to_numpy(), points.y.to_numpy())
    positions = pixels[:, inside]
    vx, vy = (sample_at(velocity[name].values, positions) for name in ("vx", "vy"))
    table = pd.DataFrame(
        {
            "name": chosen.name.to_numpy()[inside],
            "measured": chosen.speed.to_numpy()[inside],
            "estimated": np.hypot(vx, vy),
        }
    )
    if "v_error" in velocity:
        table["error"] = sample_at(velocity.v_error.values, positions)
    return table.assign(difference=table.estimated - table.measured)


def sample_series(series: xr.Dataset, stakes: gpd.GeoDataFrame, crs: int | str) -> pd.DataFrame:
    """Sample the time series of speed at the pixel nearest to each stake.

    Parameters
    ----------
    series : xarray.Dataset
        ``vx``, ``vy``, ``error`` (m/yr) with dimensions ``(interval, y, x)`` and the coordinates
        ``start`` and ``end``, from `gdiv.velocity.inversion.invert_network`.
    stakes : geopandas.GeoDataFrame
        ``name`` and position, from `read_stakes`. Stakes outside the series are omitted.
    crs : int or str
        CRS of the series.

    Returns
    -------
    pandas.DataFrame
        One row per stake and interval: ``name``, ``start``, ``end``, ``speed`` and ``error``
        (m/yr).
    """
    points = stakes.drop_duplicates("name").set_index("name").to_crs(crs).geometry
    x, y = points.x.to_xarray(), points.y.to_xarray()
    half = abs(float(series.x[1] - series.x[0])) / 2
    nearest = series[["vx", "vy", "error"]].sel(x=x, y=y, method="nearest")
    inside = (abs(nearest.x - x) <= half) & (abs(nearest.y - y) <= half)
    sampled = nearest.assign(speed=np.hypot(nearest.vx, nearest.vy)).isel(name=inside)
    table = sampled.to_dataframe(dim_order=["name", "interval"]).reset_index()
    columns = table[["name", "start", "end", "speed", "error"]]
    return columns.astype({"speed": float, "error": float})
