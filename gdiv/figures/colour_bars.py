"""Colour bars and their ticks."""

from typing import Any, Literal

import numpy as np
import numpy.typing as npt
from matplotlib.axes import Axes
from matplotlib.colorbar import Colorbar
from matplotlib.colors import PowerNorm
from matplotlib.figure import Figure
from matplotlib.image import AxesImage
from matplotlib.ticker import MaxNLocator, StrMethodFormatter

__all__ = ["count_ticks", "draw_colour_bar"]

BAR_ASPECT = 25  # length of a colour bar over its width
MAX_TICKS = 5  # of a horizontal colour bar
MAX_COUNT_TICKS = 6  # about, on a colour bar of numbers of pairs
STRETCHED_TICK = 0.2  # position of an extra tick on a square-root scale, as a fraction of a step
EMPTY_PANEL_BAR = (0.1, 0.55, 0.8, 0.07)  # left, bottom, width and height in an empty panel


def count_ticks(largest: int) -> list[int]:
    """Choose ticks for a colour bar of whole numbers.

    Parameters
    ----------
    largest : int
        Largest number.

    Returns
    -------
    list of int
        Numbers from 1.

    Examples
    --------
    >>> count_ticks(4), count_ticks(12)
    ([1, 2, 3, 4], [1, 3, 5, 7, 9, 11])
    """
    return list(range(1, largest + 1, max(largest // MAX_COUNT_TICKS, 1)))


def draw_colour_bar(
    figure: Figure,
    picture: AxesImage,
    axes: Axes | npt.NDArray[Any],
    label: str = "",
    extend: Literal["neither", "both", "min", "max"] = "neither",
    shrink: float = 0.75,
    location: Literal["right", "bottom"] = "right",
) -> Colorbar:
    """Draw a colour bar in an empty panel of the figure, or beside the panels.

    Parameters
    ----------
    figure : matplotlib.figure.Figure
        Figure of the panels.
    picture : matplotlib.image.AxesImage
        Drawn values.
    axes : matplotlib.axes.Axes or ndarray of Axes
        The panels described by the colour bar.
    label : str
        Quantity and unit; leave empty if the panel's title has them.
    extend : {"neither", "both", "min", "max"}
        Ends of the bar where values beyond the limits exist.
    shrink : float
        Length of the bar as a fraction of the panels' height or width.
    location : {"right", "bottom"}
        Side of the panels.

    Returns
    -------
    matplotlib.colorbar.Colorbar
        The colour bar.
    """
    empty = [axis for axis in figure.axes if not axis.axison]
    if empty and isinstance(axes, np.ndarray):
        bar_axes = empty[0].inset_axes(EMPTY_PANEL_BAR)
        bar = figure.colorbar(
            picture, cax=bar_axes, orientation="horizontal", label=label, extend=extend
        )
        bar.ax.xaxis.set_major_locator(MaxNLocator(MAX_TICKS))
        return bar
    bar = figure.colorbar(
        picture,
        ax=axes,
        location=location,
        shrink=shrink,
        aspect=BAR_ASPECT,
        label=label,
        extend=extend,
    )
    if isinstance(picture.norm, PowerNorm):  # its first step fills almost half of the bar
        ticks = [tick for tick in bar.get_ticks() if tick <= picture.get_clim()[1]]
        bar.set_ticks(sorted([*ticks, STRETCHED_TICK * ticks[1]]))
        bar.formatter = StrMethodFormatter("{x:g}")
    return bar
