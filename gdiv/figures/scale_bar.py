"""Scale bar and north arrow of a panel."""

from collections.abc import Callable, Sequence
from typing import Any

from matplotlib.axes import Axes

from gdiv.figures.panels import METRES_PER_KM
from gdiv.figures.style import INK, dark_outline

__all__ = ["draw_pixel_scale", "draw_scale_bar"]

SCALE_LENGTHS = (0.001, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 50)  # km
PIXEL_LENGTHS = (1, 10, 20, 50, 100, 200, 500)  # px
SMALLEST_KM = 0.1  # shorter scale bars are labelled in metres
MAX_SCALE_FRACTION = 0.35  # of the panel's width
ARROW = 26  # length of the north arrow with its letter, points


def _length_label(length: float) -> str:
    """Format a length in kilometres, or in metres below 0.1 km."""
    return f"{length:g} km" if length >= SMALLEST_KM else f"{length * METRES_PER_KM:.3g} m"


def draw_scale_bar(axis: Axes, mirrored: bool = False) -> None:
    """Draw a scale bar at the lower left and a north arrow at the upper right.

    The bar has the largest round length up to 35 % of the panel's width.

    Parameters
    ----------
    axis : matplotlib.axes.Axes
        Panel with an image or a map, whose coordinates are kilometres.
    mirrored : bool, optional
        Exchange left and right.
    """
    _draw_length(axis, SCALE_LENGTHS, _length_label, mirrored)
    outline = dark_outline()
    axis.annotate(
        "N",
        (0.06 if mirrored else 0.94, 0.97),
        (0, -ARROW),
        xycoords="axes fraction",
        textcoords="offset points",
        ha="center",
        va="top",
        arrowprops={"arrowstyle": "->", "color": "white", "lw": 1.5, "path_effects": outline},
        **_text_style(),
    )


def draw_pixel_scale(axis: Axes) -> None:
    """Draw a scale bar in pixels at the lower left of an image without coordinates.

    Parameters
    ----------
    axis : matplotlib.axes.Axes
        Panel with the image.
    """
    _draw_length(axis, PIXEL_LENGTHS, "{:g} px".format)


def _draw_length(
    axis: Axes, lengths: Sequence[float], label: Callable[[float], str], mirrored: bool = False
) -> None:
    """Draw a bar of the largest round length up to 35 % of the panel's width, in a lower corner."""
    left, right = axis.get_xlim()
    bottom, top = axis.get_ylim()
    width = right - left
    longest = MAX_SCALE_FRACTION * width
    length = max((step for step in lengths if step <= longest), default=longest)
    x = right - 0.05 * width - length if mirrored else left + 0.05 * width
    y = bottom + 0.05 * (top - bottom)
    line: dict[str, Any] = {"solid_capstyle": "butt", "zorder": 3}
    axis.plot([x, x + length], [y, y], color=INK, lw=5, **line)
    axis.plot([x, x + length], [y, y], color="white", lw=2, **line)
    axis.annotate(
        label(length),
        (x + length if mirrored else x, y),  # if centred, it could extend beyond a small panel
        (0, 5),
        textcoords="offset points",
        ha="right" if mirrored else "left",
        va="bottom",
        **_text_style(),
    )


def _text_style() -> dict[str, Any]:
    """Style of white text on an image."""
    outline = dark_outline()
    font = {"fontsize": 8, "weight": "bold"}
    return {"color": "white", "path_effects": outline, **font}
