"""Score a map of several years at *sites*: stakes whose surveys are averaged over those years."""

from collections.abc import Mapping, Sequence

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import listed
from gdiv.catalog import Glacier
from gdiv.checks.stake_comparison import MIN_OVERLAP, field_around
from gdiv.checks.surveys import YEAR, has_vectors, surveyed_ends
from gdiv.maps.years import REPEATS_LABEL, without_years

#: Least number of sites for an interval.
MIN_SITES = 5


def select_sites(
    stakes: gpd.GeoDataFrame, glacier: Glacier, ice: shapely.Geometry, grid: GeoBox
) -> pd.DataFrame:
    """Average the surveys within the years of a study, at the stakes that lie on its outline.

    Each such *site* counts once, however often it was surveyed. Only some methods have vectors
    beyond the outline, so a stake there would favour those. ``attrs["notes"]`` names the others.
    """
    stakes, notes = stakes.dropna(subset="speed").reset_index(drop=True), []
    surveys = _select_surveys(stakes, glacier)
    if len(others := stakes.drop(surveys.index)):
        notes.append(f"outside the years of the study: {listed(sorted(others.year))}")

    # A map is read between the middle of a path and its start, in the pixel that is nearest.
    sites = average_surveys(surveys, glacier.crs)
    is_on_ice = np.ones(len(sites), bool)
    for years in (0, 0.5):
        x, y = (sites[axis] - years * sites[f"v{axis}"].fillna(0) for axis in "xy")
        column, row = np.floor(~grid.affine @ (x.to_numpy(), y.to_numpy()))
        is_on_ice &= (column >= 0) & (column < grid.width) & (row >= 0) & (row < grid.height)
        is_on_ice &= shapely.contains_xy(ice, *(grid.affine @ (column + 0.5, row + 0.5)))
    if not is_on_ice.all():
        notes.append(f"outside the outline, and in no score: {listed(sites.index[~is_on_ice])}")
    sites = sites[is_on_ice]
    sites.attrs["notes"] = notes
    return sites


def average_surveys(surveys: gpd.GeoDataFrame, crs: int | str) -> pd.DataFrame:
    """Average surveys by the name of their stake, each weighted by its duration.

    ``x`` and ``y`` are the middle of the paths, and ``vx`` and ``vy`` are along the axes of the
    map. Surveys without a direction have only a ``speed``, and their first position.
    """
    table = surveys.geometry.to_crs(crs).get_coordinates()
    if surveys.empty or not has_vectors(surveys):
        sites = table.assign(speed=surveys.speed).groupby(surveys["name"]).mean()
        return sites.assign(vx=np.nan, vy=np.nan).astype(float)

    travel = np.stack(surveyed_ends(surveys, crs), 1) - table
    direction = np.arctan2(travel.y, travel.x)
    table += travel / 2
    table["vx"] = surveys.speed * np.cos(direction)
    table["vy"] = surveys.speed * np.sin(direction)
    years = (surveys.end - surveys.start) / YEAR
    weights = years / years.groupby(surveys["name"]).transform("sum")
    sites = table.mul(weights, axis=0).groupby(surveys["name"]).sum(min_count=1)
    return sites.assign(speed=np.hypot(sites.vx, sites.vy))


def _select_surveys(stakes: gpd.GeoDataFrame, glacier: Glacier) -> gpd.GeoDataFrame:
    years = glacier.years
    if not has_vectors(stakes):
        ends = [seasons[-1] for seasons in years.sets.values()]
        return stakes[stakes.year.between(min(ends), max(ends))]
    first = pd.Timestamp(glacier.season.dates(years.seasons[0])[0])
    last = pd.Timestamp(glacier.season.dates(years.seasons[-1])[1])
    shared = stakes.end.clip(upper=last) - stakes.start.clip(lower=first)
    shorter = (stakes.end - stakes.start).clip(upper=last - first)
    return stakes[shared >= MIN_OVERLAP * shorter]


def compare_with_sites(velocity: xr.Dataset, sites: pd.DataFrame, crs: int | str) -> pd.DataFrame:
    """Read the nearest vector at each site within a map; a gap counts as no motion.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx`` and ``vy`` in m/yr, and optionally ``v_error``.
    sites : pandas.DataFrame
        The mean survey of each stake: its position ``x`` and ``y``, its ``speed``, and ``vx`` and
        ``vy``, which are NaN without a direction.
    crs : int or str
        Projection of the map and of the sites.

    Returns
    -------
    pandas.DataFrame
        In m/yr: the ``measured`` and the ``estimated`` speed, the ``error`` that the map states,
        and the ``residual``. That is the length of the difference of the vectors, or without a
        surveyed direction the absolute difference of the speeds.
    """
    # A vector is stored at the start of the path whose mean it is.
    travel = velocity.attrs.get("travel_years", velocity.attrs.get("longest_years", 1))
    middles = sites[["x", "y"]].to_numpy(float)
    starts = middles - sites[["vx", "vy"]].fillna(0).to_numpy(float) * travel / 2
    field = field_around(without_years(velocity), np.concatenate([middles, starts]), crs)
    is_inside = field.contains(middles)
    sites, starts = sites[is_inside], starts[is_inside]
    vx, vy = np.nan_to_num(field.nearest(field.vectors, starts, np.nan))

    table = pd.DataFrame({"measured": sites.speed, "estimated": np.hypot(vx, vy)})
    table["error"] = field.nearest(field.read("v_error"), starts, np.nan)
    of_speeds = abs(table.estimated - table.measured)
    table["residual"] = np.hypot(vx - sites.vx, vy - sites.vy).fillna(of_speeds)
    if REPEATS_LABEL in velocity:
        table[REPEATS_LABEL] = field.nearest(field.read(REPEATS_LABEL) == 1, starts)
    return table.astype(float)


def average_residuals(
    residuals: pd.Series, groups: Mapping[str, Sequence[str]]
) -> dict[str, float]:
    """Average over all sites, with a 95 % interval if they are enough, and over each group."""
    scores = {"at_stakes": residuals.mean()}
    if len(residuals) >= MIN_SITES:
        from scipy import stats  # slow to import, and every command loads this module

        drawn = stats.bootstrap([residuals], np.mean, method="percentile", random_state=0)
        scores["at_stakes_low"], scores["at_stakes_high"] = drawn.confidence_interval
    return scores | {group: residuals.reindex(names).mean() for group, names in groups.items()}
