"""Graphs of errors: by displacement, class of speed, number of pairs and glacier."""

from itertools import cycle

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.figure import Figure

from gdiv.escaping import escape_figure
from gdiv.figures.style import FIGURE_WIDTH, INK, MARKERS, PALETTE, styled
from gdiv.flow.matchers.registry import matcher_colour, matcher_label

__all__ = ["plot_error_by_displacement", "plot_glaciers", "plot_reliability", "plot_subsampling"]

ROW_HEIGHT = 0.42  # inch per glacier
ROW_SPREAD = 0.18  # largest offset of a point from its row, in rows
COLUMN_SPREAD = 0.25  # the same for columns


@styled()
def plot_error_by_displacement(tables: dict[str, pd.DataFrame]) -> Figure:
    """Plot the mean error of single pairs against the true displacement.

    Parameters
    ----------
    tables : dict of str to pandas.DataFrame
        By name of the matcher: ``displacement`` and ``error`` in pixels, one row per class.

    Returns
    -------
    matplotlib.figure.Figure
        One line per matcher.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 3))
    for marker, (name, table) in zip(cycle(MARKERS), tables.items()):
        axis.plot(
            table.displacement,
            table.error,
            color=matcher_colour(name),
            marker=marker,
            label=matcher_label(name),
        )
    axis.set(xlabel="true displacement (px)", ylabel="mean error (px)")
    axis.set(xlim=(0, None), ylim=(0, None))
    figure.legend(loc="outside right upper")
    return figure


@styled()
def plot_reliability(pairs: pd.DataFrame, mosaic: pd.DataFrame, blocks: pd.DataFrame) -> Figure:
    """Plot the calibration of stated errors: single pairs, a mosaic, and means over blocks.

    Parameters
    ----------
    pairs, mosaic : pandas.DataFrame
        ``speed`` (class), ``pixels``, ``stated`` (nominal coverage) and ``found`` (observed
        coverage), from `gdiv.velocity.reliability.coverage_of_pairs` and `observed_coverage`.
    blocks : pandas.DataFrame
        ``side`` (m) and ``ratio`` of true to stated error, from
        `gdiv.velocity.reliability.block_ratios`; may be empty.

    Returns
    -------
    matplotlib.figure.Figure
        Coverage with one line per class of speed: well calibrated errors lie on the 1:1 line;
        above it they are overestimated. Ratios of blocks over their side.
    """
    figure, axes = plt.subplots(1, 3, figsize=(FIGURE_WIDTH, 2.8), width_ratios=(1, 1, 0.9))
    parts = zip(axes, ("single pairs", "mosaic"), (pairs, mosaic), strict=False)
    for axis, title, table in parts:
        axis.plot([0, 1], [0, 1], color=INK, lw=0.8)
        classes = table.groupby("speed", sort=False)
        for colour, marker, (name, rows) in zip(cycle(PALETTE), cycle(MARKERS), classes):
            axis.plot(
                rows.stated,
                rows.found,
                color=colour,
                marker=marker,
                markersize=3,
                lw=2 if name == "all" else 1,
                label=name,
            )
        axis.set(xlabel="nominal coverage", xlim=(0, 1), ylim=(0, 1), title=title)
    axes[0].set_ylabel("observed coverage")
    lines, labels = axes[1].get_legend_handles_labels()
    title = "true speed (m/yr)"
    figure.legend(lines, labels, title=title, loc="outside lower center", ncols=len(labels))
    axes[2].axhspan(0.9, 1.1, color=INK, alpha=0.1, lw=0)
    axes[2].axhline(1, color=INK, lw=0.8)
    axes[2].plot(blocks.side, blocks.ratio, color=INK, marker="o")
    axes[2].set(
        title="means over blocks",
        xlabel="side of the block (m)",
        ylim=(0, max(2.0, 1.1 * blocks.ratio.max() if len(blocks) else 0)),
    )
    axes[2].set_ylabel("true / stated error")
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
        Root mean square error as percentage of the median speed on ice; one row per glacier, one
        column per matcher.

    Returns
    -------
    matplotlib.figure.Figure
        One row per glacier, one point per matcher.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, ROW_HEIGHT * len(table) + 1))
    # Points of one row are offset, so that equal errors stay visible.
    offsets = np.linspace(-ROW_SPREAD, ROW_SPREAD, len(table.columns))
    for name, offset, marker in zip(table, offsets, cycle(MARKERS), strict=False):
        axis.scatter(
            table[name],
            np.arange(len(table)) + offset,
            color=matcher_colour(name),
            marker=marker,
            s=34,
            label=matcher_label(name),
            alpha=0.8,
        )
    axis.set_yticks(range(len(table)), table.index.map(escape_figure))
    axis.invert_yaxis()
    axis.grid(axis="y", lw=0.4, alpha=0.5)
    axis.set(xlabel="RMSE (% of median speed)", xlim=(0, None))
    figure.suptitle("Synthetic twins of the catalog's glaciers (not satellite imagery)")
    figure.legend(loc="outside lower center", ncols=len(table.columns))
    return figure
