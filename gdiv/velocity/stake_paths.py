"""Compare a velocity with surveyed stakes: as vectors, over each survey's interval and path.

A vector of an image pair is stored where the ice was in the first image, but it is the mean
velocity over the whole separation ``T``. The velocity at a place ``p`` is therefore stored at
``p - v T / 2``. These values are averaged along the surveyed path, each from the year in which the
stake passed there.
"""

from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.conventions import DAYS_PER_YEAR
from gdiv.images.arrays import Series
from gdiv.images.sampling import sample_at
from gdiv.velocity.surveys import surveyed_ends

__all__ = ["compare_along_paths", "to_pixels"]

#: Samples along a path, and the fraction of them that needs a vector.
SAMPLES = 24
MIN_VALID = 0.5
#: Minimum time that survey and images share, as a fraction of the shorter of the two.
MIN_OVERLAP = 0.5
#: Attributes with the period of a mosaic, and with that of a pair.
PERIODS = (("first_date", "last_date"), ("date_start", "date_end"))
#: Variables that are averaged along a path.
SAMPLED = ("vx", "vy", "vx_error", "vy_error", "v_error")
EPOCH = pd.Timestamp("2000-01-01")


def compare_along_paths(velocity: xr.Dataset, surveys: gpd.GeoDataFrame, crs: Any) -> pd.DataFrame:
    """Compare a velocity with every survey.

    Parameters
    ----------
    velocity : xarray.Dataset
        As for `gdiv.compare_with_stakes`.
    surveys : geopandas.GeoDataFrame
        From `gdiv.velocity.surveys.standardise_surveys`.
    crs : int, str or CRS
        CRS of the velocity.

    Returns
    -------
    pandas.DataFrame
        One row per survey, as described in `gdiv.compare_with_stakes`.
    """
    points = surveys.geometry.to_crs(crs)
    origin = np.stack([points.x, points.y])
    travel = np.stack(surveyed_ends(surveys, crs)) - origin
    travel = np.where(np.isfinite(travel), travel, 0)
    start = _to_days(surveys.start)
    days = _to_days(surveys.end) - start
    layers, first, last = _split_layers(velocity)
    fractions = (np.arange(SAMPLES) + 0.5) / SAMPLES
    # The following arrays have the shape (survey, sample).
    times = start[:, None] + days[:, None] * fractions
    layer_of = np.nan_to_num(abs(times[..., None] - (first + last) / 2)).argmin(-1)
    separation = np.nan_to_num(last - first)
    if "travel_years" in velocity.attrs:  # a stack follows the ice for less than its whole time
        separation[:] = velocity.attrs["travel_years"] * DAYS_PER_YEAR
    lead = separation[layer_of] / 2 / days[:, None]
    pixels, inside = to_pixels(
        velocity, *(origin[..., None] + travel[..., None] * (fractions - lead))
    )
    samples = {name: np.full(times.shape, np.nan) for name in SAMPLED}
    for number, layer in enumerate(layers):
        chosen = inside & (layer_of == number)
        for name in set(SAMPLED) & set(layer) if chosen.any() else ():
            samples[name][chosen] = sample_at(layer[name].values, pixels[:, chosen])
    valid = np.isfinite(samples["vx"] + samples["vy"])
    shared = np.minimum((start + days)[:, None], last) - np.maximum(start[:, None], first)
    overlap = np.minimum(shared.clip(0).sum(1) / days, 1)
    faults = {
        "not measured": surveys.speed.isna().to_numpy(),
        "other period": overlap < MIN_OVERLAP * np.minimum((last - first).sum() / days, 1),
        "outside the map": inside.mean(1) < MIN_VALID,
        "no vector": valid.mean(1) < MIN_VALID,
    }
    status = np.select(list(faults.values()), list(faults), "compared")
    valid &= (status == "compared")[:, None]
    # Errors are averaged like the values, because neighbouring pixels share them.
    means = {
        name: pd.DataFrame(values).where(valid).mean(axis=1) for name, values in samples.items()
    }
    table = pd.DataFrame(surveys[["name", "year", "start", "end"]]).reset_index(drop=True)
    table["measured"] = surveys.speed.to_numpy()
    table["estimated"] = np.hypot(means["vx"], means["vy"])
    table["error"] = means.pop("v_error")
    table["difference"] = table.estimated - table.measured
    # The direction is that on the map and the length that on the ground, as for the velocity.
    direction = np.arctan2(travel[1], travel[0])
    table["measured_vx"] = table.measured * np.cos(direction)
    table["measured_vy"] = table.measured * np.sin(direction)
    table = table.assign(**means)
    table["vector_difference"] = np.hypot(
        table.vx - table.measured_vx, table.vy - table.measured_vy
    )
    return table.assign(overlap=overlap, status=status)


def to_pixels(velocity: xr.Dataset, x: Series, y: Series) -> tuple[Series, Any]:
    """Convert map coordinates to fractional pixels.

    Parameters
    ----------
    velocity : xarray.Dataset
        Dataset with the coordinates ``x`` and ``y``.
    x, y : ndarray
        Positions in its CRS.

    Returns
    -------
    pixels : ndarray, shape (2, ...)
        Column and row.
    inside : ndarray of bool
        True for positions between the centres of the outermost pixels.
    """
    column, row = (
        (positions - float(axis[0])) / float(axis[1] - axis[0])
        for positions, axis in ((x, velocity.x), (y, velocity.y))
    )
    inside = (column >= 0) & (column <= velocity.sizes["x"] - 1)
    inside &= (row >= 0) & (row <= velocity.sizes["y"] - 1)
    return np.stack([column, row]), inside


def _split_layers(velocity: xr.Dataset) -> tuple[list[xr.Dataset], Series, Series]:
    """Maps of each year, or the only map, with their first and last days; NaN if unknown."""
    if "year" in velocity.dims:
        layers = [velocity.isel(year=number) for number in range(velocity.sizes["year"])]
        return layers, _to_days(velocity.start.values), _to_days(velocity.end.values)
    for first, last in PERIODS:
        if first in velocity.attrs and last in velocity.attrs:
            return [velocity], _to_days([velocity.attrs[first]]), _to_days([velocity.attrs[last]])
    return [velocity], np.array([np.nan]), np.array([np.nan])


def _to_days(dates: Any) -> Series:
    """Days since `EPOCH`."""
    moments = pd.to_datetime(list(dates), utc=True).tz_localize(None)
    return ((moments - EPOCH) / pd.Timedelta(days=1)).to_numpy()
