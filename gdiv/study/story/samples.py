"""Samples of a large glacier, on which the notebooks train and draw."""

import math

import xarray as xr

from gdiv.scenes.masks import ice_window
from gdiv.study.costs import LARGE, SAMPLE_SIDE
from gdiv.study.study import Study

#: Side of a close-up in pixels, and the darkest share of the ice that is taken for bare.
CLOSE_UP, BARE = 100, 0.3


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


def find_bare_ice(study: Study) -> dict[str, slice]:
    """Choose a close-up of ice that is dark in most scenes, since snow hides the motion.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has its ``cube`` and ``masks``.

    Returns
    -------
    dict of str to slice
        A hundred rows ``y`` and columns ``x``, for `xarray.Dataset.isel`.
    """
    ice = study.open("masks").glacier.load()
    brightness = study.open("cube").reflectance.mean("scene").load().where(ice)
    return ice_window((brightness <= brightness.quantile(BARE)).values, CLOSE_UP)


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
