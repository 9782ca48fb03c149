"""Figures of the change of a stack's speed: the whole glacier in time, and the map of the trend."""

import textwrap

import matplotlib.dates as mdates
import matplotlib.pyplot as plt
import numpy as np
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.axis import Axis
from matplotlib.figure import Figure
from matplotlib.patches import Patch

from gdiv.base.escaping import escape_figure
from gdiv.figures.panels import (
    BLUE,
    INK,
    NO_VALUE,
    SIGNED,
    TITLE,
    VERMILION,
    compute_extent,
    draw_colour_bar,
    draw_image,
    draw_scale_bar,
    styled,
    thin_image,
)
from gdiv.maps.areas import average_years, states_change
from gdiv.maps.export import north_up
from gdiv.maps.field import ProductError, find_ice
from gdiv.maps.flags import HALF, is_doubted, is_trusted
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.years import is_stack, join_years
from gdiv.pixels.arrays import Image, Mask

#: Size of a graph, longer side of a map, and room for its labels; inches. They are small, so that
#: the text can be read on a phone.
GRAPH_SIZE = (5.6, 2.9)
MAP_SIDE = 4.6
MAP_MARGINS = (1.0, 0.6)
#: Letters of a title that fit above a graph.
TITLE_WIDTH = 68
BAND_OPACITY = 0.25
#: Percentile at the end of a colour scale; it leaves out outliers but not a fast branch.
PERCENTILE = 99.7
#: Hatching of a trend within two errors of zero.
UNSURE_HATCH = "////"
#: Formats of dates by the days between ticks. Each has the year, so that no further line is needed.
DATE_FORMATS = {365.0: "%Y", 30.0: "%b %Y", 1.0: "%Y-%m-%d"}
#: Room above the highest error band, as a factor.
HEADROOM = 1.15
#: Share of steady ice whose change exceeds two errors.
BY_CHANCE = 0.05


@styled()
def plot_speed_in_time(velocity: xr.Dataset) -> Figure:
    """Plot the mean speed of the ice in each year, with its error band.

    Parameters
    ----------
    velocity : xarray.Dataset
        From `gdiv.velocity_from_stack`, or its Zarr store.

    Returns
    -------
    matplotlib.figure.Figure
        One bar per year, as long as its period. The axis of the speed begins at zero.
    """
    require_years(velocity)
    years = average_years(velocity)
    figure, axis = plt.subplots(figsize=GRAPH_SIZE, layout="compressed")
    # A NaN after each period keeps it apart from the next, which need not adjoin it.
    dates = years[["start", "end", "end"]].to_numpy().ravel()
    speed, error = (np.outer(years[name], [1, 1, np.nan]).ravel() for name in ("v", "error"))
    axis.plot(dates, speed, color=BLUE, lw=2, solid_capstyle="butt", label="trusted ice")
    kind = " of the change" if states_change(velocity) else ""
    for sigmas in (1, 2):
        low, high = speed - sigmas * error, speed + sigmas * error
        label = f"{sigmas} sigma{kind}"
        axis.fill_between(dates, low, high, fc=BLUE, alpha=BAND_OPACITY / sigmas, label=label)
    doubted = years[years.doubted >= HALF]
    if len(doubted):
        middle = doubted.start + (doubted.end - doubted.start) / 2
        axis.plot(middle, doubted.v, "x", color=VERMILION, ms=7, label="mostly in doubt")
    top = HEADROOM * largest_value(np.fmax(speed, high), percentile=100)
    axis.set(ylabel="speed (m/yr)", ylim=(0, top))
    axis.update_datalim([(day, 0) for day in mdates.date2num(dates)])  # also years without a speed
    axis.autoscale(axis="x")
    mark_dates(axis.xaxis)
    figure.legend(loc="outside lower center", ncols=4, columnspacing=1, handlelength=1.2)
    draw_title(axis, "Speed in time", velocity)
    _state_change(figure, velocity)
    return figure


@styled()
def plot_trend(velocity: xr.Dataset, image: Image | None = None) -> Figure:
    """Map the trend of the speed, hatched where it is in doubt or within twice its error.

    Parameters
    ----------
    velocity : xarray.Dataset
        A stack with ``flags``, ``v_trend`` and ``v_trend_error`` (m/yr per year).
    image : ndarray, shape (H, W), optional
        Image below the map, north up.

    Returns
    -------
    matplotlib.figure.Figure
        The map; its colours span at least twice the median error, so that noise stays pale.
    """
    if not has_trend(velocity):
        raise ProductError("the velocity has no trend; solve a stack of three or more summers")
    velocity = north_up(velocity)
    ice = thin_image(find_ice(velocity).astype(np.float32))
    trend = np.where(ice, thin_image(velocity.v_trend.values), np.nan)
    error = np.where(ice, thin_image(velocity.v_trend_error.values), np.nan)
    limit = max(largest_value(trend), 2 * largest_value(error, percentile=50))
    figure, axis = make_map(velocity)
    picture = draw_image(axis, trend, velocity, "", SIGNED, (-limit, limit), image)
    draw_colour_bar(figure, picture, axis, "slower   ←   m/yr per year   →   faster", "both")
    extent = compute_extent(velocity)
    doubted = is_doubted(thin_image(velocity["flags"].values))
    classes = np.select([ice == 0, np.isnan(trend), doubted | (abs(trend) <= 2 * error)], [0, 2, 1])
    styles = {
        "within 2 sigma of zero, or in doubt": ("none", UNSURE_HATCH),
        "no value": (NO_VALUE, ""),
    }
    handles = []
    for number, (label, (colour, hatch)) in enumerate(styles.items(), start=1):
        area = axis.contourf(
            classes == number,
            [0.5, 1.5],
            colors=colour,
            hatches=[hatch],
            extent=extent,
            origin="upper",
        )
        area.set(edgecolor=INK, linewidth=0)
        handles.append(Patch(facecolor=colour, edgecolor=INK, lw=0, hatch=hatch, label=label))
    if not ice.all():
        axis.contour(ice, [0.5], colors=INK, linewidths=0.5, extent=extent, origin="upper")
    figure.legend(handles=handles, loc="outside lower center", ncols=2)
    draw_scale_beside(axis, ice > 0)
    draw_title(axis, "Trend of the speed", velocity)
    _state_change(figure, velocity)  # such as that of a surge, which no trend describes
    return figure


def _state_change(figure: Figure, velocity: xr.Dataset) -> None:
    change = "no result" if velocity.attrs.get("verdict") else velocity.attrs.get("change")
    if change:
        text = escape_figure(change[0].upper() + change[1:])
        figure.suptitle(textwrap.fill(text, TITLE_WIDTH), color=INK, weight="bold")


def has_trend(velocity: xr.Dataset) -> bool:
    """Check whether any pixel has a trend."""
    return "v_trend" in velocity and bool(velocity.v_trend.notnull().any())


def shows_trend(velocity: xr.Dataset) -> bool:
    """Check whether more ice has a trend than chance gives."""
    return has_trend(velocity) and _exceeds_chance(velocity.v_trend / velocity.v_trend_error)


def shows_change(velocity: xr.Dataset) -> bool:
    """Check whether the years of a stack differ, as a whole or in some place."""
    years = average_years(velocity)
    if (abs(years.v - years.v.mean()) > 2 * years.error).any() or shows_trend(velocity):
        return True
    trend, error = (velocity.attrs.get(f"relative_trend{end}", 0) for end in ("", "_error"))
    annual = join_years(velocity, ["v", "v_error", "v_change_error", "flags"])
    errors = annual.get("v_change_error", annual.v_error)
    scores = ((annual.v - velocity.v) / errors).where(is_trusted(annual["flags"]))
    return abs(trend) > 2 * error or any(map(_exceeds_chance, scores))


def _exceeds_chance(scores: xr.DataArray) -> bool:
    return bool((abs(scores) > 2).sum() > BY_CHANCE * scores.count())


def require_years(velocity: xr.Dataset) -> None:
    """Check that a velocity, or its profile, is that of a stack."""
    if not is_stack(velocity):
        raise ProductError("this figure needs the years of a stack; see gdiv.velocity_from_stack")


def largest_value(values: Image, percentile: float = PERCENTILE) -> float:
    """Percentile of the absolute values as the end of a scale; 1 if there is none above zero."""
    finite = abs(values[np.isfinite(values)])
    return (float(np.percentile(finite, percentile)) if finite.size else 0) or 1.0


def make_map(velocity: xr.Dataset) -> tuple[Figure, Axes]:
    """Make a figure as wide as a graph, and as high as a grid needs."""
    height = MAP_SIDE * np.clip(velocity.sizes["y"] / velocity.sizes["x"], 0.6, 1)
    figure, axis = plt.subplots(
        figsize=np.add((MAP_SIDE, height), MAP_MARGINS), layout="compressed"
    )
    axis.spines[:].set_visible(False)
    return figure, axis


def draw_scale_beside(axis: Axes, ice: Mask) -> None:
    """Draw the scale bar and the north arrow in the two corners that have less ice."""
    rows, columns = (side // 4 for side in ice.shape)
    usual = ice[-rows:, :columns].sum() + ice[:rows, -columns:].sum()
    mirrored = ice[-rows:, -columns:].sum() + ice[:rows, :columns].sum()
    draw_scale_bar(axis, bool(mirrored < usual))


def mark_dates(axis: Axis) -> None:
    """Label an axis of time with years, or with months if it is short."""
    locator = mdates.AutoDateLocator(minticks=2, maxticks=8)
    axis.set_major_locator(locator)
    formatter = mdates.AutoDateFormatter(locator)
    formatter.scaled = DATE_FORMATS
    axis.set_major_formatter(formatter)


def draw_title(axis: Axes, title: str, velocity: xr.Dataset) -> None:
    """Write a title, which states if the speeds are of seasons, or the scenes synthetic."""
    title += f", within the {part}" if (part := velocity.attrs.get(PART_OF_YEAR)) else ""
    mark = " (synthetic images)" if velocity.attrs.get("synthetic") == "true" else ""
    axis.set_title(title + mark, **TITLE)
