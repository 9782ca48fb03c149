"""Figures of errors: their calibration, and their size by number of pairs, glacier and matcher."""

from collections.abc import Mapping, Sequence
from itertools import cycle

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import xarray as xr
from matplotlib.figure import Figure

from gdiv.base.escaping import escape_figure
from gdiv.base.methods import method_colour, method_label
from gdiv.figures.panels import (
    FIGURE_WIDTH,
    GREY,
    INK,
    MARKERS,
    NO_VALUE,
    PALETTE,
    SPEED,
    VERMILION,
    draw_colour_bar,
    draw_pixel_scale,
    make_panels,
    styled,
)
from gdiv.images.arrays import Flow, Image, Mask

ROW_HEIGHT = 0.42  # inch per glacier
ROW_SPREAD = 0.18  # largest offset of a point from its row, in rows
COLUMN_SPREAD = 0.25  # the same for columns
MATCHER_HEIGHT = 0.27  # inch, of a matcher
RATIO_TICKS = (0.3, 0.4, 0.5, 0.7, 1, 1.5, 2, 3, 4)
OWN = ("RAFT", "Horn-Schunck", "Learned")  # first words of the matchers that are drawn as squares
BENCHMARK_TITLE = "Pairs with known displacement (synthetic); squares: gdiv's own"


@styled()
def plot_reliability(pairs: pd.DataFrame, mosaic: pd.DataFrame, blocks: pd.DataFrame) -> Figure:
    """Plot the calibration of stated errors: single pairs, a mosaic, and means over blocks.

    Parameters
    ----------
    pairs, mosaic : pandas.DataFrame
        ``speed`` (class), ``stated`` (nominal coverage) and ``found`` (observed coverage), from
        ``coverage_of_pairs`` and ``observed_coverage`` of `gdiv.validation.reliability`.
    blocks : pandas.DataFrame
        ``side`` (m) and ``ratio`` of true to stated error, from its ``block_ratios``; may be empty.

    Returns
    -------
    matplotlib.figure.Figure
        One line per class of speed; above the 1:1 line, errors are overestimated.
    """
    figure, axes = plt.subplots(1, 3, figsize=(FIGURE_WIDTH, 2.8), width_ratios=(1, 1, 0.9))
    parts = zip(axes, ("single pairs", "mosaic"), (pairs, mosaic), strict=False)
    for axis, title, table in parts:
        axis.plot([0, 1], [0, 1], color=INK, lw=0.8)
        classes = table.groupby("speed", sort=False)
        for colour, marker, (name, rows) in zip(cycle(PALETTE), cycle(MARKERS), classes):
            line = {"color": colour, "marker": marker, "lw": 2 if name == "all" else 1}
            axis.plot(rows.stated, rows.found, markersize=3, label=name, **line)
        axis.set(xlabel="nominal coverage", xlim=(0, 1), ylim=(0, 1), title=title)
    axes[0].set_ylabel("observed coverage")
    lines, labels = axes[1].get_legend_handles_labels()
    title = "true speed (m/yr)"
    figure.legend(lines, labels, title=title, loc="outside lower center", ncols=len(labels))
    axes[2].axhspan(0.9, 1.1, color=INK, alpha=0.1, lw=0)
    axes[2].axhline(1, color=INK, lw=0.8)
    axes[2].plot(blocks.side, blocks.ratio, color=INK, marker="o")
    top = max(2.0, 1.1 * blocks.ratio.max() if len(blocks) else 0)
    axes[2].set(title="means over blocks", xlabel="side of the block (m)")
    axes[2].set(ylabel="true / stated error", ylim=(0, top))
    return figure


@styled()
def plot_subsampling(table: pd.DataFrame, reference_name: str) -> Figure:
    """Plot the error of a mosaic against the number of pairs.

    Parameters
    ----------
    table : pandas.DataFrame
        ``mosaic`` (method), ``pairs`` and ``rmse`` (m/yr).
    reference_name : str
        Name of the map that the mosaics are compared with, such as "the truth".

    Returns
    -------
    matplotlib.figure.Figure
        One marker per method and number of pairs.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 2.8))
    errors = table.pivot(index="pairs", columns="mosaic", values="rmse")
    # Side by side, because coinciding points would hide each other.
    offsets = np.linspace(-COLUMN_SPREAD, COLUMN_SPREAD, len(errors.columns))
    for offset, colour, marker, method in zip(
        offsets, cycle(PALETTE), cycle(MARKERS), table.mosaic.unique(), strict=False
    ):
        places = np.arange(len(errors)) + offset
        axis.vlines(places, 0, errors[method], color=colour, lw=1)
        axis.scatter(places, errors[method], color=colour, marker=marker, s=34, label=method)
    axis.set_xticks(range(len(errors)), errors.index)
    axis.set(xlabel="number of pairs", ylim=(0, 1.1 * errors.max(axis=None)))
    axis.set_ylabel(f"RMS difference from\n{reference_name} (m/yr)")
    figure.legend(loc="outside right upper", title="mosaic")
    return figure


@styled()
def plot_glaciers(table: pd.DataFrame) -> Figure:
    """Plot the relative error of every matcher on every glacier.

    Parameters
    ----------
    table : pandas.DataFrame
        RMSE in percent of the median speed on ice; one row per glacier, one column per matcher.

    Returns
    -------
    matplotlib.figure.Figure
        One row per glacier, one point per matcher.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, ROW_HEIGHT * len(table) + 1))
    # Points of one row are offset, so that equal errors stay visible.
    offsets = np.linspace(-ROW_SPREAD, ROW_SPREAD, len(table.columns))
    for name, offset, marker in zip(table, offsets, cycle(MARKERS), strict=False):
        places = np.arange(len(table)) + offset
        colour, label = method_colour(name), method_label(name)
        axis.scatter(table[name], places, color=colour, marker=marker, s=34, label=label, alpha=0.8)
    axis.set_yticks(range(len(table)), table.index.map(escape_figure))
    axis.invert_yaxis()
    axis.grid(axis="y", lw=0.4, alpha=0.5)
    axis.set(xlabel="RMSE (% of median speed)", xlim=(0, None))
    figure.suptitle("Synthetic twins of the catalog's glaciers (not satellite imagery)")
    figure.legend(loc="outside lower center", ncols=len(table.columns))
    return figure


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
    truth, flows : ndarray, mapping of str to ndarray
        Displacement ``(2, H, W)`` in pixels: the true one, and that of each matcher by its label.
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
    plt.setp(axes, xticks=[], yticks=[], facecolor=NO_VALUE)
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
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, MATCHER_HEIGHT * len(errors) + 0.9))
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
    figure.suptitle(BENCHMARK_TITLE)
    return figure
