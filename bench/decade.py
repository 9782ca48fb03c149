"""Compare the stack on ten Swiss glaciers from 2016 to 2026 with GPS and with ITS_LIVE.

``python bench/decade.py`` takes about eight minutes of one core; names such as ``rhone`` select
glaciers. On surveyed glaciers, it also scores another model of time: a chain of short stacks.
"""

import sys
import warnings
from typing import Any

import numpy as np
import pandas as pd
import pyproj
import xarray as xr
from scipy import spatial, stats
from scoring import print_table

import gdiv
from gdiv.checks.data_sets import DECADES, fetch_set
from gdiv.checks.decade_data import ITS_LIVE, STAKES
from gdiv.checks.stake_comparison import COMPARED
from gdiv.maps.flags import is_trusted

#: Altitude from which the pictures are mostly white, m. Higher surveys are scored apart.
SNOW = 2750
#: Distance within which a cell of ITS_LIVE stands for a stake, m.
NEAR = 100
#: Part of a survey, from September to September, that lies in the calendar year of its end.
LATER = 0.7
#: Fewest years of a site with a trend, and the standard errors by which GPS must show it.
FEWEST_YEARS, CLEAR = 5, 3
#: Summers of each stack of the chain.
LINK = 5
#: Years that ITS_LIVE and the stack both cover.
COMMON = np.arange(2017, 2025)


def solve_chain(cube: xr.Dataset) -> xr.Dataset:
    """Solve every run of a few summers, and take each year from the run that is centred on it."""
    count = cube.sizes["scene"]
    links = [
        gdiv.annual_velocity(gdiv.velocity_from_stack(cube.isel(scene=slice(n, n + LINK))))
        for n in range(count - LINK + 1)
    ]
    years = []
    for number, year in enumerate(cube.time.dt.year.values[1:]):
        link = links[np.clip(number - (LINK - 2) // 2, 0, len(links) - 1)]
        years.append(link.sel(year=[year]))
    return xr.concat(years, "year", data_vars="minimal", coords="minimal", compat="override")


def its_live_in(cells: pd.DataFrame, years: Any) -> Any:
    """Compute ITS_LIVE's speed (cells, years) in the years that end in some summers."""
    earlier, later = (cells.reindex(columns=[f"v{year - n}" for year in years]) for n in (1, 0))
    return (1 - LATER) * earlier.to_numpy() + LATER * later.to_numpy()


def compare_surveys(annual: xr.Dataset, stakes: pd.DataFrame, cells: pd.DataFrame) -> pd.DataFrame:
    """Add the stack and ITS_LIVE to each survey; a gap of the stack counts as no motion."""
    table = gdiv.compare_with_stakes(annual, stakes)
    sites = stakes.groupby("name")[["lon", "lat", "altitude"]].mean().loc[table.name]
    to_map = pyproj.Transformer.from_crs(4326, annual.rio.crs, always_xy=True)
    places = np.column_stack(to_map.transform(sites.lon, sites.lat))
    distance, nearest = spatial.KDTree(cells[["x", "y"]]).query(places)
    speeds = its_live_in(cells.iloc[nearest], table.year).diagonal()
    return table.assign(
        gps=table.measured,
        stack=table.estimated.fillna(0),
        vector_difference=table.vector_difference.fillna(table.measured),
        its_live=np.where(distance < NEAR, speeds, np.nan),
        altitude=sites.altitude.to_numpy(),
    )


def share_of_trend(table: pd.DataFrame, column: str) -> float:
    """Divide the trend of a map by that of GPS; take the median of the sites that clearly slow."""
    shares = []
    for _, site in table.dropna(subset=column).groupby("name"):
        if site.year.nunique() >= FEWEST_YEARS:
            surveyed = stats.linregress(site.year, site.gps)
            if surveyed.slope < -CLEAR * surveyed.stderr:
                shares.append(stats.linregress(site.year, site[column]).slope / surveyed.slope)
    return float(np.median(shares)) if shares else np.nan


def score_surveys(table: pd.DataFrame) -> dict[str, Any]:
    """Score some surveys, flagged or not, in m/yr."""
    both = table.dropna(subset="its_live")
    return {
        "surveys": len(table),
        "flagged": int((table.status != COMPARED).sum()),
        "surveyed speed": table.gps.mean(),
        "vector error": table.vector_difference.mean(),
        "share of the trend": share_of_trend(table, "stack"),
        "surveys with ITS_LIVE": len(both),
        "speed error there": (both["stack"] - both.gps).abs().mean(),
        "ITS_LIVE's": (both.its_live - both.gps).abs().mean(),
        "its share of the trend": share_of_trend(table, "its_live"),
    }


def compare_trends(velocity: xr.Dataset, cells: pd.DataFrame) -> dict[str, Any]:
    """State the stack's change, and both trends on the cells that both maps have in every year."""
    points = {axis: xr.DataArray(cells[axis].to_numpy(), dims="cell") for axis in "xy"}
    years = gdiv.annual_velocity(velocity).sel(year=COMMON).sel(points, method="nearest")
    ours, theirs = years.v.transpose("cell", "year").values, its_live_in(cells, COMMON)
    shared = is_trusted(velocity["flags"].sel(points, method="nearest"))
    shared &= np.isfinite(ours + theirs).all(1)
    row = {"change": velocity.attrs["change"].partition(" (")[0], "cells": int(shared.sum())}
    for name, speeds in {"stack": ours, "ITS_LIVE": theirs}.items():
        means = speeds[shared].mean(0)
        row[f"{name}, m/yr"] = means.mean()
        row[f"{name}, m/yr per year"] = stats.linregress(COMMON, means).slope
    return row | {"surge": "surge" in velocity.attrs["notes"]}


def print_sites(glacier: str, table: pd.DataFrame) -> None:
    """Print the speed of GPS, the stack and ITS_LIVE at each site in each year."""
    speeds = table.groupby(["name", "year"])[["gps", "stack", "its_live"]].mean()
    texts = speeds.map("{:.1f}".format).replace("nan", "–").agg(" / ".join, axis=1)
    is_flagged = (table.status != COMPARED).groupby([table.name, table.year]).any()
    texts += np.where(is_flagged, " *", "")
    title = f"{glacier}: GPS / stack / ITS_LIVE, m/yr; * is flagged"
    print_table(title, texts.unstack(fill_value="").sort_index(axis=1))


def main(glaciers: list[str]) -> None:
    """Print all tables."""
    warnings.simplefilter("ignore")
    scores, trends = {}, {}
    for glacier in glaciers:
        folder = fetch_set(DECADES[glacier])
        cube, cells = gdiv.open_stack(folder).load(), pd.read_csv(folder / ITS_LIVE)
        velocity = gdiv.velocity_from_stack(cube)
        trends[glacier] = compare_trends(velocity, cells)
        if not (folder / STAKES).exists():
            continue
        stakes = pd.read_csv(folder / STAKES)
        table = compare_surveys(gdiv.annual_velocity(velocity), stakes, cells)
        chained = compare_surveys(solve_chain(cube), stakes, cells)
        print_sites(glacier, table)
        is_bare = table.altitude < SNOW
        scores[glacier] = score_surveys(table[is_bare])
        scores[f"{glacier}, chain"] = score_surveys(chained[is_bare])
        scores[f"{glacier}, with firn"] = score_surveys(table)
    print_table("At the surveys, m/yr", pd.DataFrame(scores, dtype=object).rename_axis("score"))
    print_table("Trends", pd.DataFrame(trends).T.rename_axis("glacier"))


if __name__ == "__main__":
    main(sys.argv[1:] or list(DECADES))
