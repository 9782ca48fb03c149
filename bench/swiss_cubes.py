"""The real scenes of the benches, the clear ones among them, and their pairs."""

from functools import cache

import numpy as np
import xarray as xr

import gdiv
from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.catalog import Glacier
from gdiv.checks.data_sets import fetch_stack
from gdiv.scenes.clearest import judge_appearance, sample_glacier
from gdiv.stack.pairing import choose_pairs

__all__ = ["Ends", "clear_scenes", "open_glacier", "stack_pairs", "years_of"]

#: Positions of the earlier and the later scene of a pair.
Ends = list[int]


@cache
def open_glacier(name: str) -> xr.Dataset:
    """Load the real scenes of a Swiss glacier."""
    return gdiv.open_stack(fetch_stack(name)).load()


def clear_scenes(cube: xr.Dataset) -> list[bool]:
    """Apply a study's test for snow, cloud and shadow to the scenes of one band."""
    samples = sample_glacier(cube.reflectance, cube.glacier.values)
    clear = judge_appearance(samples, cube.time.dt.dayofyear.values.tolist()).clear
    # A study keeps the scenes that it cannot judge.
    return list(~(clear < Glacier.model_fields["min_clear"].default))


def years_of(cube: xr.Dataset) -> np.ndarray:
    """Years of each scene since the first."""
    return (cube.time - cube.time[0]).values / np.timedelta64(1, "D") / DAYS_PER_YEAR


def stack_pairs(cube: xr.Dataset) -> list[Ends]:
    """List the pairs that the stack uses."""
    return [sorted([pair.first, pair.second]) for pair in choose_pairs(years_of(cube))]
