"""The cases of `ablation.py`: real glaciers and synthetic tongues, named ``kind/name``."""

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from method_rows import open_glacier
from site_scores import read_cells, read_sites

import gdiv
from gdiv.twin.tongues import Tongue
from gdiv.validation.real_data.sets import RHONE_GPS

__all__ = ["CASES", "Case", "Score"]

#: Rows of Forno's snout, which flows to the north.
SNOUT = {"y": slice(0, 60)}
#: Part of the speed by which a real reference may itself be wrong.
TOLERANCE = 0.2


class Score(NamedTuple):
    """Quality of a result, each in per cent."""

    error: float  # of the mean speed
    silent: float  # of the ice: wrong beyond three sigma without a flag
    flagged: float


class Case(NamedTuple):
    """A cube, and the function that scores its result."""

    cube: xr.Dataset
    score: Callable[[xr.Dataset], Score]


def _compare(found: xr.Dataset, true: Any, tolerance: float = 0) -> Score:
    """Score vectors against true components ``(2, ...)``; a gap counts as zero motion."""
    residual = np.nan_to_num([found.vx, found.vy]) - true
    error, speed = np.hypot(*residual), np.hypot(*true)
    is_wrong = (abs(residual) > 3 * np.array([found.vx_error, found.vy_error])).any(0)
    is_flagged = found["flags"].values != 0
    is_silent = is_wrong & ~is_flagged & (error > tolerance * speed)
    return Score(100 * error.sum() / speed.sum(), 100 * is_silent.mean(), 100 * is_flagged.mean())


def _score_places(places: pd.DataFrame, found: xr.Dataset) -> Score:
    points = {axis: xr.DataArray(places[axis].to_numpy()) for axis in "xy"}
    return _compare(found.sel(points, "nearest"), places[["vx", "vy"]].to_numpy().T, TOLERANCE)


def _score_snout(found: xr.Dataset) -> Score:
    """Score ice of which only the direction is known."""
    snout = found.isel(SNOUT)
    ice = snout.v.notnull().values
    is_wrong = (snout.vy + 3 * snout.vy_error < 0).values[ice]
    is_flagged = snout["flags"].values[ice] != 0
    return Score(np.nan, 100 * np.mean(is_wrong & ~is_flagged), 100 * is_flagged.mean())


def _score_years(tongue: Tongue, ice: Any, found: xr.Dataset) -> Score:
    years = gdiv.annual_velocity(found)
    truths = [tongue.truth(found.travel_years, start) for start in pd.DatetimeIndex(years.start)]
    rows, columns = map(xr.DataArray, np.nonzero(ice))
    return _compare(years.isel(y=rows, x=columns), np.stack(truths, 1)[..., ice])


def _rhone() -> Case:
    cube = open_glacier("rhone")
    return Case(cube, partial(_score_places, read_sites(RHONE_GPS, cube.crs)))


def _ischmeer() -> Case:
    return Case(open_glacier("ischmeer"), partial(_score_places, read_cells("ischmeer")))


def _forno() -> Case:
    return Case(open_glacier("forno"), _score_snout)


def _tongue(is_halved: bool = False, **settings: Any) -> Case:
    tongue = Tongue(**settings)
    cube = tongue.render()
    if is_halved:
        cube["glacier"] = cube.glacier & (cube.y > cube.y.mean())
    return Case(cube, partial(_score_years, tongue, cube.glacier.values))


CASES: dict[str, Callable[[], Case]] = {
    "real/rhone": _rhone,
    "real/ischmeer": _ischmeer,
    "real/forno": _forno,
    "tongue/slow": partial(_tongue, speed=0.6, life=15, summers=5, scenes=12),
    "tongue/narrow": partial(_tongue, half_width=7),
    "tongue/dead margins": partial(_tongue, dead=0.4),
    "tongue/half an outline": partial(_tongue, is_halved=True),
    "tongue/icefall": partial(_tongue, icefall=4, scenes=8),
    "tongue/surge": partial(_tongue, speed=2, surge=5, summers=6),
}
