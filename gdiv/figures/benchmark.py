"""Figures of the benchmark: one case with every matcher, and errors with intervals."""

from collections.abc import Mapping, Sequence

import matplotlib.pyplot as plt
import numpy as np
import xarray as xr
from matplotlib.figure import Figure

from gdiv.figures.colour_bars import draw_colour_bar
from gdiv.figures.panels import NO_VALUE, make_panels
from gdiv.figures.scale_bar import draw_pixel_scale
from gdiv.figures.style import FIGURE_WIDTH, GREY, INK, SPEED, VERMILION, styled
from gdiv.images.arrays import Flow, Image, Mask

__all__ = ["plot_case", "plot_error_and_time", "plot_relative_errors"]

ROW_HEIGHT = 0.27  # inch, of a matcher
RATIO_TICKS = (0.3, 0.4, 0.5, 0.7, 1, 1.5, 2, 3, 4)
TIME_TICKS = (0.1, 0.3, 1, 3, 10, 30)
OWN = ("RAFT", "Horn-Schunck", "Learned")  # first words of the matchers that are drawn as squares


@styled()
def plot_case(
    images: Sequence[Image],
    truth: Flow,
    flows: Mapping[str, Flow],
    ice: Mask,
    counted: Mask,
    title: str,
) -> Figure:
    """Plot the images, the true displacement and the displacement of every matcher.

    Parameters
    ----------
    images : sequence of ndarray, shape (H, W)
        Reference and secondary; empty to leave them out.
    truth : ndarray, shape (2, H, W)
        True displacement in pixels.
    flows : mapping of str to ndarray, shape (2, H, W)
        Displacement by label of the matcher.
    ice, counted : ndarray of bool, shape (H, W)
        Ice, and the pixels that are scored.
    title : str
        Title of the figure; it should state what is synthetic.

    Returns
    -------
    matplotlib.figure.Figure
        The images, then one panel per displacement, with the mean error on ice.
    """
    panels = {"truth": truth, **flows}
    figure, axes = make_panels(len(images) + len(panels), xr.DataArray(ice, dims=("y", "x")))
    figure.suptitle(title)
    for axis in axes:
        axis.set(xticks=[], yticks=[], facecolor=NO_VALUE)
    for axis, image, name in zip(axes, images, ("reference", "secondary"), strict=False):
        low, high = np.nanpercentile(image, [1, 99])
        axis.imshow(image, cmap=GREY, vmin=low, vmax=high)
        axis.set_title(name)
    scored = ice & counted
    fastest = float(np.nanmax(np.hypot(*truth)))
    for axis, (name, flow) in zip(axes[len(images) :], panels.items(), strict=True):
        picture = axis.imshow(np.hypot(*flow), cmap=SPEED, vmin=0, vmax=fastest)
        axis.contour(ice, [0.5], colors="white", linewidths=0.6)
        error = float(np.nanmean(np.hypot(*(flow - truth))[scored]))
        axis.set_title(name if name == "truth" else f"{name}\nmean error {error:.2f} px")
    draw_pixel_scale(axes[0])
    draw_colour_bar(figure, picture, axes, "displacement (px)", shrink=0.6)
    return figure


@styled()
def plot_relative_errors(errors: Mapping[str, tuple[float, float, float]], unit: str) -> Figure:
    """Plot the relative error of every matcher with its interval.

    Parameters
    ----------
    errors : mapping of str to tuple of float
        Value and interval bounds of each matcher, in the order of the figure from top to bottom.
    unit : str
        Label of the matcher whose error is 1.

    Returns
    -------
    matplotlib.figure.Figure
        One line per matcher.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, ROW_HEIGHT * len(errors) + 0.9))
    for place, (name, (value, low, high)) in enumerate(errors.items()):
        colour, marker = (VERMILION, "s") if name.startswith(OWN) else (INK, "o")
        axis.plot([low, high], [place, place], color=colour, linewidth=1.4)
        axis.plot(value, place, marker, color=colour)
    axis.axvline(1, color=INK, linewidth=0.8, linestyle=":")
    axis.set(
        yticks=range(len(errors)),
        yticklabels=[name.capitalize() if name.islower() else name for name in errors],
        xlabel=f"error on ice relative to {unit}, with 95 % interval; smaller is better",
        ylim=(len(errors) - 0.4, -0.6),
        xscale="log",
    )
    axis.set_xticks(RATIO_TICKS, [f"{tick:g}" for tick in RATIO_TICKS])
    axis.minorticks_off()
    figure.suptitle("Pairs with known displacement (synthetic); squares: gdiv's own")
    return figure


@styled()
def plot_error_and_time(rows: Mapping[str, tuple[float, float, float, float]], unit: str) -> Figure:
    """Plot the relative error of every matcher, with its interval, against its relative time.

    Parameters
    ----------
    rows : mapping
        Time, error, and both ends of the error's interval, by the label of the matcher.
    unit : str
        Label of the matcher whose time and error are 1.

    Returns
    -------
    matplotlib.figure.Figure
        Numbered points, and a legend in the order of `rows`.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 4.6))
    for number, (name, (time, value, low, high)) in enumerate(rows.items(), 1):
        colour, marker = (VERMILION, "s") if name.startswith(OWN) else (INK, "o")
        axis.plot([time, time], [low, high], color=colour, linewidth=0.8, alpha=0.5)
        axis.plot(time, value, marker, color=colour, label=f"{number}  {name}")
        axis.annotate(str(number), (time, value), (5, 2), textcoords="offset points", size=8)
    axis.set(xscale="log", xlabel=f"time relative to {unit}, one thread")
    axis.set(yscale="log", ylabel=f"error on ice relative to {unit}, with 95 % interval")
    axis.set_xticks(TIME_TICKS, [f"{tick:g}" for tick in TIME_TICKS])
    axis.set_yticks(RATIO_TICKS, [f"{tick:g}" for tick in RATIO_TICKS])
    axis.minorticks_off()
    axis.legend(loc="upper left", bbox_to_anchor=(1, 1), frameon=False, fontsize=8)
    figure.suptitle("Pairs with known displacement (synthetic); squares: gdiv's own")
    return figure
