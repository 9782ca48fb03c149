"""The look of every figure: colours, sizes, titles, and PNG files.

Colour maps are perceptually uniform, and all colours are safe for colour-blind readers.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from io import BytesIO
from typing import Any, cast

import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.axis import Axis
from matplotlib.figure import Figure
from matplotlib.patheffects import withStroke

from gdiv.base.escaping import escape_figure
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.pixels.arrays import Image
from gdiv.scenes.stac_items import NOTICE

SPEED = "viridis"
SIGNED = "RdBu_r"
QUANTITY = "magma"  # errors and counts; unlike the scene below them, it has no grey
GREY = "gray"
INK = "#1b2a3a"  # text, outlines and reference lines
# White would look like snow in an image, and like a value in a map.
NO_DATA = "#fdd0a2"  # gaps in grey images
NO_VALUE = "#d9d9d9"  # gaps in maps that have no scene below them
# Colours of Okabe and Ito (2008), https://jfly.uni-koeln.de/color/.
BLUE = "#0072B2"
VERMILION = "#D55E00"
ORANGE = "#E69F00"
BAND_OPACITY = 0.25
#: Width of most figures, inches: a column of a notebook or page.
FIGURE_WIDTH = 7.4
#: Size of a graph, inches. It is small, so that its text can be read on a phone.
GRAPH_SIZE = (5.6, 2.9)
#: Resolution of PNG files, dots per inch.
DPI = 150
METRES_PER_KM = 1000
STYLE: dict[str, Any] = {
    "font.size": 9,
    "axes.titlesize": 9,
    "axes.titlecolor": INK,
    "axes.labelsize": 8,
    "xtick.labelsize": 7,
    "ytick.labelsize": 7,
    "axes.edgecolor": INK,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "lines.markersize": 4,
    "hatch.linewidth": 0.4,
    "legend.fontsize": 7,
    "legend.frameon": False,
    "legend.title_fontsize": 7,
    "figure.titlesize": 9,
}
#: Title of a panel. Without ``y``, each drawing would measure all labels to place it.
TITLE: dict[str, Any] = {"loc": "left", "y": 1}
#: White lines and text with a dark edge, which are legible on any background.
OUTLINED: dict[str, Any] = {
    "color": "white",
    "path_effects": [withStroke(linewidth=2.5, foreground=INK)],
}
WHITE_TEXT = OUTLINED | {"fontsize": 8, "weight": "bold"}


@contextmanager
def styled() -> Iterator[None]:
    """Apply `STYLE` while a figure is drawn; use as a context or as a decorator.

    `matplotlib.rc_context` is not suitable: it also restores ``interactive`` to its value before
    the notebook's backend was loaded, so that only the first figure would be shown.
    """
    # Matplotlib types the keys as literals, which a dictionary of settings does not satisfy.
    settings = cast(dict[str, Any], plt.rcParams)
    before = {name: settings[name] for name in STYLE}
    settings.update(STYLE)
    try:
        yield
    finally:
        settings.update(before)


def make_figure(
    size: tuple[float, float],
    margins: tuple[float, float, float, float],
    rows: int = 1,
    columns: int = 1,
    **options: Any,
) -> tuple[Figure, Any]:
    """Make subplots with a left, bottom, right and top margin; all lengths are in inches.

    Fixed margins halve the time of a figure, since a layout engine measures each label four times.
    """
    figure, axes = plt.subplots(rows, columns, figsize=size, layout="none", **options)
    left, bottom, right, top = np.divide(margins, (*size, *size))
    figure.subplots_adjust(left, bottom, 1 - right, 1 - top)
    return figure, axes


def draw_title(axis: Axes, title: str, velocity: xr.Dataset) -> None:
    """Write a title, which states if the speeds are of seasons, or the scenes synthetic."""
    title += f", within the {part}" if (part := velocity.attrs.get(PART_OF_YEAR)) else ""
    mark = " (synthetic images)" if velocity.attrs.get("synthetic") == "true" else ""
    axis.set_title(title + mark, **TITLE)


@styled()
def with_heading(figure: Figure, velocity: xr.Dataset) -> Figure:
    """Write the title of a velocity above a whole figure."""
    top = 1 - 0.06 / figure.get_figheight()
    title = escape_figure(velocity.attrs.get("title", ""))
    figure.suptitle(title, x=0.01, y=top, ha="left", color=INK, wrap=True)
    return figure


def mark_dates(axis: Axis) -> None:
    """Label an axis of time with years, or with months or days if it is short."""
    locator = mdates.AutoDateLocator(minticks=2, maxticks=8)
    formatter = mdates.AutoDateFormatter(locator)
    formatter.scaled = {365.0: "%Y", 30.0: "%b %Y", 1.0: "%Y-%m-%d"}  # by the days between ticks
    axis.set(major_locator=locator, major_formatter=formatter)


def largest_value(values: Image, percentile: float = 99.7) -> float:
    """Percentile of the absolute values as the end of a scale; 1 if there is none above zero.

    The default leaves out outliers, but not a fast branch.
    """
    finite = abs(values[np.isfinite(values)])
    return (float(np.percentile(finite, percentile)) if finite.size else 0) or 1.0


def signed_limit(changes: Image, errors: Image) -> float:
    """End of a scale of changes: at least twice their median error, so that noise stays pale."""
    return max(largest_value(changes), 2 * largest_value(errors, percentile=50))


@styled()
def as_png(figure: Figure, velocity: xr.Dataset, dpi: int = DPI) -> bytes:
    """Draw and close a figure of a velocity, and return the content of its PNG file."""
    plt.close(figure)
    content = BytesIO()
    marks = {"Description": NOTICE} if velocity.attrs.get("synthetic") == "true" else {}
    figure.savefig(content, format="png", dpi=dpi, metadata=marks, pil_kwargs={"compress_level": 3})
    return content.getvalue()
