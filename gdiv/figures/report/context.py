"""Facts that a report states beside the velocity; importing them does not load Matplotlib."""

from collections.abc import Sequence
from dataclasses import dataclass

import pandas as pd
import xarray as xr

from gdiv.checks.other_map import OtherMap
from gdiv.pixels.arrays import Image


@dataclass(frozen=True)
class Context:
    """Facts about a velocity that its dataset does not hold. All texts are shown as plain text."""

    #: Name of the glacier.
    name: str = ""
    #: Scene below the maps, (H, W) on the grid of the velocity, and its date.
    image: Image | None = None
    image_date: str = ""
    #: Table of `gdiv.compare_with_stakes`.
    stakes: pd.DataFrame | None = None
    #: Name and reason of each scene that was not used.
    left_out: Sequence[tuple[str, str]] = ()
    #: Warnings of the command.
    notes: Sequence[str] = ()
    #: Sources of the images and the outline.
    credits: Sequence[str] = ()
    #: Published map for comparison.
    other_map: OtherMap | None = None
    #: Texture of each summer (season, y, x) with its ``time``, north up, on a part of the ice.
    summers: xr.DataArray | None = None
