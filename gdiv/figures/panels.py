"""Style and parts of all figures: panels, images, outlines, colour bars, scales and signs.

Panels with a grid have coordinates in kilometres; grids and outlines are given in metres.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Literal, TypeAlias, cast

import cv2
import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import shapely
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.collections import QuadMesh
from matplotlib.colorbar import Colorbar
from matplotlib.colors import Normalize, PowerNorm
from matplotlib.figure import Figure
from matplotlib.image import AxesImage
from matplotlib.patches import PathPatch
from matplotlib.path import Path
from matplotlib.patheffects import AbstractPathEffect, withStroke
from matplotlib.ticker import MaxNLocator, StrMethodFormatter
from matplotlib.transforms import Affine2D, Bbox
from shapely.geometry.polygon import orient

from gdiv.pixels.arrays import Image

#: Width of most figures, inches: a column of a notebook or page.
FIGURE_WIDTH = 7.4
#: Height over width below which maps are stacked; side by side, they would be too low to draw.
WIDE = 0.45
#: Number of speeds of a map that decide its colour scale.
MAX_SAMPLE = 1_000_000
#: If the median is below this fraction of the limit, most of the ice would have the same colour.
SLOW_FRACTION = 0.15
#: Exponent of the colour scale where most of the ice is slow, chosen by eye on Yahtse.
SLOW_EXPONENT = 0.5
# Colour maps, perceptually uniform and safe for colour-blind readers.
SPEED = "viridis"
SIGNED = "RdBu_r"
QUANTITY = "magma"  # errors, counts and quality; contains no grey, unlike images below
GREY = "gray"
INK = "#1b2a3a"  # text, outlines and reference lines
# Colours of Okabe and Ito (2008), https://jfly.uni-koeln.de/color/.
BLUE = "#0072B2"
VERMILION = "#D55E00"
ORANGE = "#E69F00"
#: Colours of series that are not methods, such as networks or sets of pairs.
PALETTE = [BLUE, VERMILION, "#009E73", "#CC79A7", ORANGE, "#56B4E9", "#000000"]
#: Shapes of the series of a graph, in order. Colours alone cannot be distinguished in grey print.
MARKERS = ("o", "s", "^", "D", "v", "X", "P", "*")
MOVING_FRACTION = 0.1  # of the colour limit; slower pixels get no arrow. Chosen by eye on the twin.
OUTLINE_WIDTH = 2.5  # points, around white text and lines
STYLE: dict[str, Any] = {
    "font.size": 9,
    "axes.titlesize": 9,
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
    "figure.constrained_layout.use": True,
    "figure.titlesize": 9,
}
#: Title of a panel. Without ``y``, each drawing would measure all labels to place it.
TITLE: dict[str, Any] = {"loc": "left", "color": INK, "y": 1}
#: Data on a grid of projected coordinates ``x`` and ``y``, in metres.
Gridded: TypeAlias = xr.DataArray | xr.Dataset
METRES_PER_KM = 1000
STRETCH = (2, 98)  # percentiles of an image shown as black and white
SCENE_GAMMA = 0.5  # brightens ice and rock, which are much darker than snow
# White would look like snow in an image, and like a value in a map.
NO_DATA = "#fdd0a2"  # pixels without data in grey images, ice without a match: light orange
NO_VALUE = "#d9d9d9"  # pixels without a value in maps that have no image below: light grey
BACKGROUND_OPACITY = 0.55  # of the image under a map, chosen by eye
MAX_SIDE = 2000  # pixels drawn along the longer side; a page does not show more
PANEL_HEIGHT_EXTRA = 0.3  # inch, for the title
MAX_COLUMNS = 4
BAR_WIDTH = 0.5  # inch, of a colour bar with its numbers
#: Length of a colour bar over its width.
BAR_ASPECT = 25
MAX_TICKS = 5  # of a horizontal colour bar
MAX_COUNT_TICKS = 6  # about, on a colour bar of numbers of pairs
STRETCHED_TICK = 0.2  # position of an extra tick on a square-root scale, as a fraction of a step
EMPTY_PANEL_BAR = (0.1, 0.55, 0.8, 0.07)  # left, bottom, width and height in an empty panel
SCALE_LENGTHS = (0.001, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10, 50)  # km
PIXEL_LENGTHS = (1, 10, 20, 50, 100, 200, 500)  # px
SMALLEST_KM = 0.1  # shorter scale bars are labelled in metres
MAX_SCALE_FRACTION = 0.35  # of the panel's width
ARROW = 26  # length of the north arrow with its letter, points


@contextmanager
def styled() -> Iterator[None]:
    """Apply `STYLE` while a figure is drawn; use as a context or as a decorator.

    `matplotlib.rc_context` is not suitable: it also restores ``interactive`` to its value before
    the notebook's backend was loaded, so that only the first figure would be shown.
    """
    # matplotlib types the keys as literals, which a dictionary of settings does not satisfy.
    settings = cast(dict[str, Any], plt.rcParams)
    before = {name: settings[name] for name in STYLE}
    settings.update(STYLE)
    try:
        yield
    finally:
        settings.update(before)


def dark_outline() -> list[AbstractPathEffect]:
    """Outline that keeps white text and lines legible on any background."""
    return [withStroke(linewidth=OUTLINE_WIDTH, foreground=INK)]


def white_text() -> dict[str, Any]:
    """Style of white text on an image."""
    return {"color": "white", "path_effects": dark_outline(), "fontsize": 8, "weight": "bold"}


def make_panels(
    count: int, data: Gridded, bars: int = 1, columns: int = 0
) -> tuple[Figure, npt.NDArray[Any]]:
    """Make `count` panels with the aspect ratio of a grid, and room for `bars` colour bars."""
    aspect = data.sizes["y"] / data.sizes["x"]
    if not columns and aspect < WIDE:
        columns, bars = 1, min(bars, 1)
    columns = columns or choose_columns(count)
    rows = -(-count // columns)
    if rows * columns > count:
        bars = 0  # a shared bar is drawn in an empty panel
    panel = (FIGURE_WIDTH - bars * BAR_WIDTH) / columns
    height = panel * aspect + PANEL_HEIGHT_EXTRA
    figure, axes = plt.subplots(
        rows,
        columns,
        figsize=(FIGURE_WIDTH, height * rows),
        squeeze=False,
        layout="compressed",
    )
    for axis in axes.ravel()[count:]:
        axis.set_axis_off()
    return figure, axes.ravel()[:count]


def choose_columns(count: int) -> int:
    """Choose the panels per row: up to three in one row, else so that few stay empty."""
    if count <= MAX_COLUMNS:
        return 2 if count == MAX_COLUMNS else count
    return min((3, MAX_COLUMNS), key=lambda columns: -count % columns)


def compute_extent(data: Gridded) -> tuple[float, float, float, float]:
    """Compute the left, right, bottom and top edge of a grid in km; its ``y`` must decrease."""
    x = np.asarray(data.x) / METRES_PER_KM
    y = np.asarray(data.y) / METRES_PER_KM
    half = abs(x[1] - x[0]) / 2
    return x[0] - half, x[-1] + half, y[-1] - half, y[0] + half


def thin_image(values: Image) -> Image:
    """Leave out rows and columns of a large image, which would take gigabytes to draw."""
    step = -(-max(values.shape[:2]) // MAX_SIDE)  # rounded up
    return values[::step, ::step].copy()  # a view would keep the whole image in memory


def speed_norm(speeds: Iterable[npt.NDArray[np.floating]], max_speed: float) -> Normalize:
    """Choose one colour scale for maps of speed: linear, or square root if most ice is slow."""
    samples = [np.ravel(speed)[:: np.size(speed) // MAX_SAMPLE + 1] for speed in speeds]
    values = np.concatenate(samples)
    if np.isfinite(values).any() and np.nanmedian(values) < SLOW_FRACTION * max_speed:
        return PowerNorm(SLOW_EXPONENT, 0, max_speed)
    return Normalize(0, max_speed)


def scene_norm(image: Image) -> Normalize:
    """Choose the grey scale of a whole scene, which shows ice and rock as well as snow."""
    return PowerNorm(SCENE_GAMMA, *np.nanpercentile(thin_image(image), STRETCH))


class _Raster(AxesImage):
    """A north-up image that is resized as bytes, which is faster than Matplotlib's floats."""

    def make_image(self, renderer: Any, magnification: float = 1, unsampled: bool = False) -> Any:
        """Return the pixels from the bottom row up, their lower left corner, and a transform."""
        view = *self.axes.get_xlim(), *self.axes.get_ylim()
        corners = (self.axes.bbox.get_points() * magnification).round().astype(int)
        size = (corners[1] - corners[0]).tolist()
        values: Any = self.get_array()
        if unsampled or view != tuple(self.get_extent()) or values.ndim != 2 or min(size) < 1:
            return super().make_image(renderer, magnification, unsampled)
        colours = self.to_rgba(values[::-1], self.get_alpha(), bytes=True)
        if self.get_interpolation() == "nearest":
            pixels = cv2.resize(colours, size, interpolation=cv2.INTER_NEAREST_EXACT)
        else:  # weighted by their opacity, so that gaps do not darken their neighbours
            weighted = cv2.cvtColor(colours, cv2.COLOR_RGBA2mRGBA)
            averaged = cv2.resize(weighted, size, interpolation=cv2.INTER_AREA)
            pixels = cv2.cvtColor(averaged, cv2.COLOR_mRGBA2RGBA)
        return pixels, *corners[0] / magnification, Affine2D()


def _add_raster(axis: Axes, values: Image, data: Gridded, **style: Any) -> AxesImage:
    picture = _Raster(axis, origin="upper", **style)
    picture.set_data(values)
    picture.set_clip_path(axis.patch)
    picture.set_extent(compute_extent(data))
    picture.autoscale_None()
    axis.set_aspect("equal")
    return axis.add_image(picture)


def draw_image(
    axis: Axes,
    values: Image,
    data: Gridded,
    title: str,
    colours: str = GREY,
    limits: tuple[float, float] | Normalize | None = None,
    background: Image | None = None,
) -> AxesImage:
    """Draw values on the grid of `data`, above a pale `background`; NaN is transparent.

    The colours span `limits`, by default the percentiles `STRETCH`.
    """
    values = thin_image(values)
    if background is not None:
        background = thin_image(background)
        grey = Normalize(*np.nanpercentile(background, STRETCH))
        _add_raster(axis, background, data, cmap=GREY, norm=grey, alpha=BACKGROUND_OPACITY)
    if not isinstance(limits, Normalize):
        limits = Normalize(*(limits or np.nanpercentile(values, STRETCH)))
    picture = _add_raster(axis, values, data, cmap=colours, norm=limits, interpolation="nearest")
    if background is None:
        axis.set_facecolor(NO_DATA if colours == GREY else NO_VALUE)
    axis.set_title(title, **TITLE)
    axis.set(xticks=[], yticks=[])
    return picture


def outline_in_km(outline: gpd.GeoDataFrame) -> gpd.GeoSeries:
    """Convert an outline from metres to kilometres, the unit of `compute_extent`."""
    return outline.geometry.affine_transform([1 / METRES_PER_KM, 0, 0, 1 / METRES_PER_KM, 0, 0])


def draw_outline_patch(axis: Axes, outline: gpd.GeoDataFrame, **style: Any) -> None:
    """Draw the polygons of an outline; GeoPandas would draw the whole figure after each call."""
    polygons = [orient(each) for each in shapely.get_parts(outline_in_km(outline).values)]
    rings = [ring for each in polygons for ring in (each.exterior, *each.interiors)]
    paths = [Path(shapely.get_coordinates(ring), closed=True) for ring in rings]
    axis.add_artist(PathPatch(Path.make_compound_path(*paths), **style))


def draw_colour_bar(
    figure: Figure,
    picture: AxesImage | QuadMesh,
    axes: Axes | npt.NDArray[Any],
    label: str = "",
    extend: Literal["neither", "both", "min", "max"] = "neither",
    shrink: float = 0.75,
    location: Literal["right", "bottom"] = "right",
) -> Colorbar:
    """Draw a colour bar in an empty panel, or beside `axes` along `shrink` of their length."""
    draw = partial(figure.colorbar, picture, label=label, extend=extend)
    empty = [axis for axis in figure.axes if not axis.axison]
    if empty and isinstance(axes, np.ndarray):
        bar = draw(cax=empty[0].inset_axes(EMPTY_PANEL_BAR), orientation="horizontal")
        bar.ax.xaxis.set_major_locator(MaxNLocator(MAX_TICKS))
        return bar
    bar = draw(ax=axes, location=location, shrink=shrink, aspect=BAR_ASPECT)
    if isinstance(picture.norm, PowerNorm):  # its first step fills almost half of the bar
        ticks = [tick for tick in bar.get_ticks() if tick <= picture.get_clim()[1]]
        bar.set_ticks(sorted([*ticks, STRETCHED_TICK * ticks[1]]))
        bar.formatter = StrMethodFormatter("{x:g}")
    return bar


def count_ticks(largest: int) -> list[int]:
    """Choose ticks for a colour bar of the whole numbers from 1."""
    return list(range(1, largest + 1, max(largest // MAX_COUNT_TICKS, 1)))


def has_room_on_right(values: Image) -> bool:
    """Check whether the lower right corner of a map has fewer values than the lower left."""
    has_value = np.isfinite(values)
    left, _, right = np.array_split(has_value[-len(has_value) // 4 :], 3, axis=1)
    return bool(right.mean() < left.mean())


def draw_scale_bar(axis: Axes, mirrored: bool = False) -> None:
    """Draw a scale bar at the lower left of a map and a north arrow at the upper right."""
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
        **white_text(),
    )


def draw_pixel_scale(axis: Axes) -> None:
    """Draw a scale bar in pixels at the lower left of an image without coordinates."""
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
        **white_text(),
    )


def _length_label(km: float) -> str:
    return f"{km:g} km" if km >= SMALLEST_KM else f"{km * METRES_PER_KM:.3g} m"


@contextmanager
def fixed_layout(figure: Figure) -> Iterator[Bbox]:
    """Arrange a figure once and give its tight box; Matplotlib would do both for every file."""
    engine = figure.get_layout_engine()
    if engine is not None:
        engine.execute(figure)
    # With "none", a placeholder would remain, for which savefig draws the figure twice.
    with plt.rc_context({"figure.autolayout": False, "figure.constrained_layout.use": False}):
        figure.set_layout_engine(None)
    try:
        yield figure.get_tightbbox().padded(plt.rcParams["savefig.pad_inches"])
    finally:
        figure.set_layout_engine(engine or "none")
