"""Score a map at GPS sites or on the cells of another map, and print tables as Markdown."""

from functools import cache
from typing import Any

import numpy as np
import pandas as pd
import pyproj
import xarray as xr
from scipy import ndimage, stats

import gdiv
from gdiv.checks.data_sets import MILLAN, fetch_set, fetch_stack
from gdiv.pixels.arrays import Image

#: Speed from which a cell of Millan's map counts, m/yr: over three times its own error at GPS.
FAST = 40
#: Rows and columns that are cut off, which moves the cells and chips of each method on the ice.
CROPS = (0, 1, 2)


def fill_gaps(image: Image) -> Image:
    """Give each pixel without data the value of the nearest one with data."""
    return image[*ndimage.distance_transform_edt(np.isnan(image), return_indices=True)[1]]


def _sample(velocity: xr.Dataset, points: pd.DataFrame) -> pd.DataFrame:
    """Compare a map with some points; a gap takes the nearest vector."""
    at = {axis: velocity.indexes[axis].get_indexer(points[axis], "nearest") for axis in "yx"}
    gaps = velocity.vx.isnull().values
    vx, vy = (np.nan_to_num(fill_gaps(velocity[n].values)[at["y"], at["x"]]) for n in ("vx", "vy"))
    sigma = velocity.v_error.values[at["y"], at["x"]] if "v_error" in velocity else 0.0
    return points.assign(
        sigma=np.nan_to_num(sigma),
        measured=np.hypot(points.vx, points.vy),
        estimated=np.hypot(vx, vy),
        error=np.hypot(vx - points.vx, vy - points.vy),
        gap=gaps[at["y"], at["x"]],
        flagged=velocity["flags"].values[at["y"], at["x"]] != 0 if "flags" in velocity else False,
    )


def score_sites(maps: list[xr.Dataset], sites: pd.DataFrame) -> tuple[dict[str, Any], pd.DataFrame]:
    """Score some crops at sites with ``x``, ``y``, ``vx`` and ``vy``; also return each site's mean.

    In ``trusted``, a gap or a flag counts as zero motion. A ``sigma`` of zero means that the map
    states no error there.
    """
    every = pd.concat(_sample(velocity, sites) for velocity in maps)
    every["withheld"] = every.gap | every.flagged
    every["trusted"] = np.where(every.withheld, every.measured, every.error)
    table = every.groupby(level=0).mean(numeric_only=True)
    scores = {
        "error": mean_with_interval(table.error),
        "trusted": mean_with_interval(table.trusted),
        "bias": table.estimated.sum() / table.measured.sum() - 1,
        "withheld": table.withheld.sum(),
    }
    return scores, table


def score_cells(velocity: xr.Dataset, cells: pd.DataFrame) -> dict[str, float]:
    """Score a map on the fast cells of another; the difference is relative to their speed."""
    table = _sample(velocity, cells)
    return {
        "cells": len(table),
        "difference": table.error.sum() / table.measured.sum(),
        "gaps": table.gap.mean(),
        "flagged": table.flagged.mean(),
    }


def read_sites(name: str, crs: str) -> pd.DataFrame:
    """Average the surveys of each site of a set."""
    surveys = pd.read_csv(fetch_set(name))
    return with_map_position(surveys.groupby("name").mean(numeric_only=True), crs)


def with_map_position(places: pd.DataFrame, crs: str) -> pd.DataFrame:
    """Add ``x`` and ``y`` in a CRS to a table with ``lon`` and ``lat``."""
    x, y = pyproj.Transformer.from_crs(4326, crs, always_xy=True).transform(places.lon, places.lat)
    return places.assign(x=x, y=y)


def read_cells(glacier: str, slowest: float = FAST) -> pd.DataFrame:
    """Read the fast cells of the map of Millan et al. (2022)."""
    cells = pd.read_csv(fetch_set(MILLAN) / f"{glacier}.csv")
    return cells[np.hypot(cells.vx, cells.vy) > slowest]


@cache
def open_glacier(name: str) -> xr.Dataset:
    """Load the real scenes of a Swiss glacier."""
    return gdiv.open_stack(fetch_stack(name)).load()


def choose_rhone_scenes() -> dict[str, xr.Dataset]:
    """Select the six choices of scenes of ``choices.py`` from the folder of the Rhone Glacier."""
    cube = open_glacier("rhone")
    years = cube.time.dt.year.values
    return {
        "all": cube,
        "near-infrared": cube.sel(band=["B08"]),
        "2016-2017": cube.isel(scene=np.isin(years, (2016, 2017))),
        "2017-2018": cube.isel(scene=np.isin(years, (2017, 2018))),
        "odd": cube.isel(scene=np.s_[::2]),
        "even": cube.isel(scene=np.s_[1::2]),
    }


def mean_with_interval(values: Any) -> list[float]:
    """Return the mean of some values, and the ends of its 95 % interval by the bootstrap."""
    drawn = stats.bootstrap([np.asarray(values)], np.mean, method="percentile", random_state=0)
    return [np.mean(values), *drawn.confidence_interval]


def print_table(title: str, table: pd.DataFrame) -> None:
    """Print a table with its index; a cell is a number, a text or an interval."""

    def format_cell(value: Any) -> str:
        if isinstance(value, list):
            return "{:.1f} ({:.1f} to {:.1f})".format(*value)
        return f"{value:.2f}" if isinstance(value, float | np.floating) else str(value)

    table = table.reset_index()
    print(f"\n## {title}\n")
    for row in (table.columns, ["---"] * table.shape[1], *table.itertuples(index=False)):
        print("|", " | ".join(map(format_cell, row)), "|", flush=True)
