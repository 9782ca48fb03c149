"""Apply the classifications of scenes: one rule for folders, archives and a user's own cube.

Every kind of classification is first reduced to a *view*, with one of four codes for each pixel.
"""

from functools import cache
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.base.parallel import load_in_task
from gdiv.scenes.masks import MIN_WATER_FRACTION
from gdiv.scenes.stac.assets import MASK_VOID, classify

#: Codes of a view. A pixel without a classification stays visible.
UNKNOWN, HIDDEN, CLEAR, WATER = np.arange(4, dtype=np.uint8)
#: Clear part below which a scene is overcast. It is low, so that a bare tongue keeps
#: a scene whose snow is classified as cloud.
OVERCAST = 0.1
#: Scenes that a season keeps whatever their classification, which can fail on a whole ice cap.
#: Three seasons then have more than the eight scenes that a stack needs.
MIN_SCENES = 4
#: Part of the scenes in which a pixel must be clear for its masks to count. Overcast scenes are
#: left out before, so real cloud seldom hides one place in most.
SELDOM = 1 / 3
#: Classified scenes from which that is judged.
ENOUGH_MASKS = 6
View = npt.NDArray[np.uint8]


def to_view(classes: npt.NDArray[Any], kind: str) -> View:
    """Reduce a classification of a kind in `MASK_VOID` to a view."""
    if classes.dtype == np.uint16:  # a table takes a tenth of the time
        return _view_table(kind).take(classes)
    return _reduce(classes, kind)


@cache
def _view_table(kind: str) -> View:
    return _reduce(np.arange(2**16, dtype=np.uint16), kind)


def _reduce(classes: npt.NDArray[Any], kind: str) -> View:
    clear, _, water = classify(classes, kind)
    view = np.where(clear, np.where(water, WATER, CLEAR), HIDDEN)
    # Planet's masks have one number for cloud and for no data.
    return view if kind == "udm2" else np.where(classes == MASK_VOID[kind], UNKNOWN, view)


def apply_views(images: xr.DataArray, views: xr.Variable, times: Any) -> xr.Dataset:
    """Make ``reflectance`` without cloud, lazily, and the mask of the usual ``water``.

    Scenes that are ``overcast`` are hidden as a whole. Pixels that most other scenes hide stay
    visible, since bright ice is often taken for cloud. The stack gives little weight to a real one.
    """
    overcast = _find_overcast(views, pd.DatetimeIndex(times))
    shown = views.isel(scene=~overcast.values)
    marks = (shown > UNKNOWN, shown >= CLEAR, shown == WATER)
    known, clear, water = load_in_task([each.sum("scene", dtype=np.uint16) for each in marks])
    counts = (known < ENOUGH_MASKS) | (clear >= np.float32(SELDOM) * known)
    counts = counts.chunk(views.chunksizes) if views.chunks else counts
    is_hidden = xr.DataArray((views == HIDDEN) & counts | overcast)
    is_water = (water > 0) & (water >= np.float32(MIN_WATER_FRACTION) * clear)
    layers = {"reflectance": images.where(~is_hidden), "water": is_water}
    return xr.Dataset(layers, {"overcast": overcast})


def _find_overcast(views: xr.Variable, times: pd.DatetimeIndex) -> xr.Variable:
    """Mark the scenes that are hidden nearly everywhere, except for the clearest of each year."""
    known, hidden = load_in_task(
        [each.sum(("y", "x")) for each in (views > UNKNOWN, views == HIDDEN)]
    )
    clear = pd.Series(1 - hidden.values / known.values.clip(1))
    # A date without any class, such as an empty one, takes none of those places.
    ranks = clear.where(known.values > 0).groupby(times.year).rank(method="first", ascending=False)
    return xr.Variable("scene", ((clear < OVERCAST) & (ranks > MIN_SCENES)).to_numpy())


def with_masks(cube: xr.Dataset, masks: xr.Dataset) -> xr.Dataset:
    """Add masks on the same pixels to a cube; its ``water`` is no stable ground."""
    layers = {name: layer.variable for name, layer in masks.items()}
    if "water" in cube and cube.water.ndim == 2 and "stable" in layers:
        layers["stable"] = layers["stable"].copy(data=masks.stable.values & ~cube.water.values)
    return cube.drop_vars("water", errors="ignore").assign(layers)
