"""Samples of a large glacier, on which the notebooks train and draw."""

import math

import xarray as xr

from gdiv.imagery.masks import ice_window
from gdiv.study.costs import LARGE, SAMPLE_SIDE
from gdiv.study.study import Study


def sample_window(study: Study) -> dict[str, slice]:
    """Choose the part of a study for experiments that would take too long on a large glacier.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has its ``masks``.

    Returns
    -------
    dict of str to slice
        Rows ``y`` and columns ``x`` for `xarray.Dataset.isel`: all of them up to two megapixels,
        and otherwise the square of 1,024 pixels with the most ice.
    """
    ice = study.open("masks").glacier.values
    return ice_window(ice, SAMPLE_SIDE if ice.size > LARGE else max(ice.shape))


def load_overview(maps: xr.Dataset) -> xr.Dataset:
    """Load maps for a figure; of over two megapixels, only every n-th row and column.

    Parameters
    ----------
    maps : xarray.Dataset
        Maps along ``y`` and ``x``, which may be lazy.

    Returns
    -------
    xarray.Dataset
        The maps in memory.
    """
    step = math.ceil(math.sqrt(maps.sizes["y"] * maps.sizes["x"] / LARGE))
    return maps.thin(y=step, x=step).compute()
