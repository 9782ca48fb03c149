"""Plus and minus signs on maps with diverging colours, whose two ends look alike in grey print."""

from typing import Any

import numpy as np
import xarray as xr
from matplotlib.axes import Axes

from gdiv.figures.panels import METRES_PER_KM
from gdiv.figures.style import INK

__all__ = ["draw_signs"]

SIGNS_PER_SIDE = 36  # along the longer side of the map; chosen by eye
MIN_FRACTION = 0.2  # of the colour limit; smaller values are pale and get no sign
DARK_FRACTION = 0.55  # of the colour limit; above it the colour is dark and the sign is white
MIN_VALID = 0.5  # fraction of a block that must have values
SIGN_AREA = 9  # points squared


def draw_signs(axis: Axes, values: xr.DataArray, limit: float) -> None:
    """Mark blocks of a map in which the median is clearly positive or negative.

    Parameters
    ----------
    axis : matplotlib.axes.Axes
        Panel that shows the values, with coordinates in kilometres.
    values : xarray.DataArray
        Signed values ``(y, x)`` with coordinates in metres.
    limit : float
        Value at the upper end of the colour scale.
    """
    step = min(max(values.shape) // SIGNS_PER_SIDE + 1, *values.shape)
    values = values.transpose("y", "x").compute()
    blocks: Any = values.coarsen(x=step, y=step, boundary="trim")
    medians = blocks.median().where(blocks.count() >= MIN_VALID * step**2)
    centres = values.sel(x=medians.x, y=medians.y, method="nearest").values
    x, y = np.meshgrid(medians.x / METRES_PER_KM, medians.y / METRES_PER_KM)
    view = {"xlim": axis.get_xlim(), "ylim": axis.get_ylim()}
    for marker, sign in (("+", 1), ("_", -1)):
        # The colour below a mark must have its sign, too.
        marked = np.minimum(sign * medians.values, sign * centres) > MIN_FRACTION * limit
        colours = np.where(sign * centres[marked] > DARK_FRACTION * limit, "white", INK).tolist()
        axis.scatter(x[marked], y[marked], SIGN_AREA, colours, marker=marker, linewidths=0.6)
    axis.set(**view)
