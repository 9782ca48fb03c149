"""Figures of image pairs: the pair network, and the matching of one pair."""

from collections.abc import Iterable
from itertools import cycle

import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import xarray as xr
from matplotlib.colors import Normalize
from matplotlib.figure import Figure

from gdiv.base.errors import counted
from gdiv.figures.panels import (
    FIGURE_WIDTH,
    GREY,
    INK,
    PALETTE,
    QUANTITY,
    SIGNED,
    SPEED,
    draw_colour_bar,
    draw_image,
    draw_pixel_scale,
    draw_scale_bar,
    draw_signs,
    make_panels,
    scene_norm,
    styled,
)
from gdiv.images.arrays import Component, Image, Mask

ARC_POINTS = 30
ARC_HEIGHT = 0.7  # of the spacing of rows, for a pair that spans all dates
FLATTER = 0.85  # factor of the height of each further set
CONTRAST_LIMIT = 2  # local standard deviations shown as black and white
MOTION_PERCENTILE = 99


@styled()
def plot_pair_network(scenes: pd.DataFrame, pairs: pd.DataFrame) -> Figure:
    """Plot the used scenes as points and image pairs as arcs between them.

    Parameters
    ----------
    scenes, pairs : pandas.DataFrame
        Each with ``verdict``. Scenes have ``id``, ``date`` and ``orbit``; pairs have ``set`` (such
        as "train"), ``reference`` and ``secondary``.

    Returns
    -------
    matplotlib.figure.Figure
        One row of points per relative orbit and one colour per set; dropped pairs are dotted.
    """
    # Sources without orbits have missing values, which cannot be sorted; use zero instead.
    used = scenes[scenes.verdict == "use"].assign(orbit=lambda table: table.orbit.fillna(0))
    levels = {orbit: -number for number, orbit in enumerate(sorted(used.orbit.unique()))}
    x = mdates.date2num(used.date)
    y = used.orbit.map(levels)
    points = dict(zip(used.id, zip(x, y, strict=True), strict=True))
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 1.6 + 0.9 * len(levels)))
    sets = pairs.groupby("set", sort=False)
    steps = np.linspace(0, 1, ARC_POINTS)
    for number, (colour, (name, table)) in enumerate(zip(cycle(PALETTE), sets)):
        height = ARC_HEIGHT * FLATTER**number  # so that sets with the same pairs stay visible
        kept_line = "--" if number % 2 else "-"
        for pair in table.itertuples():
            line = kept_line if pair.verdict == "use" else ":"
            start, level = points[pair.reference]
            days = points[pair.secondary][0] - start
            arc = level + 4 * (height / np.ptp(x) * days) * steps * (1 - steps)  # a parabola
            axis.plot(start + steps * days, arc, color=colour, ls=line, lw=0.8, alpha=0.7)
        count = (table.verdict == "use").sum()
        axis.plot([], [], color=colour, ls=kept_line, label=f"{name} ({counted(count, 'pair')})")
    if (pairs.verdict != "use").any():
        axis.plot([], [], color=INK, lw=0.8, ls=":", label="dropped pairs")
    axis.scatter(x, y, color=INK, s=16, zorder=3)
    labels = [f"orbit {orbit:.0f}" if orbit else "scenes" for orbit in levels]
    axis.set_yticks(list(levels.values()), labels)
    axis.set_ylim(-len(levels) + 0.75, 1.05 * ARC_HEIGHT)
    axis.spines["left"].set_visible(False)
    axis.xaxis.set_major_locator(mdates.AutoDateLocator())
    axis.xaxis.set_major_formatter(mdates.ConciseDateFormatter(axis.xaxis.get_major_locator()))
    axis.legend(loc="lower left", ncols=3, bbox_to_anchor=(0, 1))
    return figure


@styled()
def plot_pair(pair: xr.Dataset, image: Image, max_displacement: float) -> Figure:
    """Plot the displacement of one image pair and the quality of the match.

    Parameters
    ----------
    pair : xarray.Dataset
        ``u``, ``v`` (pixels) and ``quality`` (0 to 1), each ``(y, x)``.
    image : ndarray, shape (H, W)
        Image for the first panel.
    max_displacement : float
        Colour limit of both components in pixels.

    Returns
    -------
    matplotlib.figure.Figure
        Four panels.
    """
    figure, axes = make_panels(4, pair, bars=2)
    limits = (-max_displacement, max_displacement)
    draw_image(axes[0], image, pair, "reference image", limits=scene_norm(image))
    components = {"u, eastwards (px)": pair.u, "v, southwards (px)": pair.v}
    for axis, (title, component) in zip(axes[1:3], components.items(), strict=True):
        picture = draw_image(axis, component.values, pair, title, SIGNED, limits)
        draw_signs(axis, component, max_displacement)
        draw_colour_bar(figure, picture, axis)
    title = "match quality (0 to 1)"
    quality = draw_image(axes[3], pair.quality.values, pair, title, QUANTITY, (0, 1))
    draw_colour_bar(figure, quality, axes[3])
    draw_scale_bar(axes[0])
    return figure


@styled()
def plot_pyramid(
    levels: Iterable[tuple[Image, Component, Component]],
    shape: tuple[int, int],
    max_displacement: float,
) -> Figure:
    """Plot the image and the displacement on every level of a coarse-to-fine solution.

    Parameters
    ----------
    levels : iterable of tuple of ndarray
        Local contrast of the reference, ``u`` and ``v`` of each level, the coarsest first, in
        pixels of the level, from `gdiv.flow.horn_schunck.solver.coarse_to_fine`.
    shape : tuple of int
        Rows and columns of the full image. Padding of the levels beyond it is cut off.
    max_displacement : float
        Upper colour limit in pixels of the full image.

    Returns
    -------
    matplotlib.figure.Figure
        One column per level: local contrast above, length of the displacement below.
    """
    levels = list(levels)
    size = (FIGURE_WIDTH, 0.3 + 2 * FIGURE_WIDTH / (len(levels) + 0.5))
    figure, axes = plt.subplots(2, len(levels), figsize=size, squeeze=False)
    contrast = Normalize(-CONTRAST_LIMIT, CONTRAST_LIMIT)
    for index, (image, u, v) in enumerate(levels):
        above, below = axes[:, index]
        scale = 2 ** (len(levels) - 1 - index)
        inside = (slice(-(-shape[0] // scale)), slice(-(-shape[1] // scale)))
        length = scale * np.hypot(u[inside], v[inside])
        above.imshow(image[inside], GREY, contrast, interpolation="nearest")
        motion = Normalize(0, max_displacement)
        picture = below.imshow(length, SPEED, motion, interpolation="nearest")
        above.set_title(f"1/{scale} resolution" if scale > 1 else "full resolution")
    plt.setp(axes, xticks=[], yticks=[])
    draw_pixel_scale(axes[0, -1])
    axes[0, 0].set_ylabel("local contrast")
    axes[1, 0].set_ylabel("displacement")
    draw_colour_bar(figure, picture, axes, "displacement (px)", "max", shrink=0.9)
    return figure


def colour_limit(pair: xr.Dataset) -> float:
    """Compute the colour limit for the displacement of an image pair.

    Parameters
    ----------
    pair : xarray.Dataset
        ``u`` and ``v`` in pixels.

    Returns
    -------
    float
        99th percentile of the length of the displacement in pixels; 1 if that is zero.
    """
    return float(np.nanpercentile(np.hypot(pair.u, pair.v), MOTION_PERCENTILE)) or 1.0


@styled()
def plot_stripes(pair: xr.Dataset, stable: Mask) -> Figure:
    """Plot stripes along the satellite's track on stable ground, before and after they are removed.

    Parameters
    ----------
    pair : xarray.Dataset
        ``u`` and ``stripe_u`` (pixel) on ``(y, x)``, from `gdiv.velocity.filters.remove_stripes`.
    stable : ndarray of bool, shape (H, W)
        Stable ground.

    Returns
    -------
    matplotlib.figure.Figure
        Displacement along columns on stable ground, before and after, with the same limits.
    """
    after = np.where(stable, pair.u.values, np.nan)
    before = after + pair.stripe_u.values
    limit = float(np.nanpercentile(np.abs(before), MOTION_PERCENTILE)) or 1.0
    figure, axes = make_panels(2, pair)
    for axis, name, image in zip(axes, ("before", "after"), (before, after), strict=True):
        title = f"{name}: u on stable ground (px)"
        picture = draw_image(axis, image, pair, title, SIGNED, (-limit, limit))
    draw_colour_bar(figure, picture, axes, extend="both")
    draw_scale_bar(axes[0])
    return figure
