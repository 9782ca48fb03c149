"""The parts of a map: panels, images, outlines, colour bars and scales.

The axes of a map have the coordinates of its grid, in metres.
"""

from collections.abc import Iterable
from typing import Any, Literal, TypeAlias

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import shapely
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colorbar import Colorbar
from matplotlib.colorizer import ColorizingArtist
from matplotlib.colors import Normalize, PowerNorm
from matplotlib.figure import Figure
from matplotlib.image import AxesImage
from matplotlib.patches import PathPatch
from matplotlib.path import Path
from matplotlib.ticker import MaxNLocator, StrMethodFormatter
from shapely.geometry.polygon import orient

from gdiv.base.escaping import escape_figure
from gdiv.figures.style import (
    FIGURE_WIDTH,
    GREY,
    INK,
    METRES_PER_KM,
    NO_DATA,
    NO_VALUE,
    OUTLINED,
    TITLE,
    VERMILION,
    WHITE_TEXT,
)
from gdiv.pixels.arrays import Image, Mask

#: Data on a grid of projected coordinates ``x`` and ``y``, in metres.
Gridded: TypeAlias = xr.DataArray | xr.Dataset
#: Height over width below which maps are stacked; side by side, they would be too low to draw.
WIDE = 0.45
#: Room for the title of a panel, and for a colour bar with its numbers; inches.
TITLE_HEIGHT, BAR_WIDTH = 0.3, 0.5
#: Pixels that are drawn along the longer side; a page does not show more.
MAX_SIDE = 2000
#: Number of speeds of a map that decide its colour scale.
MAX_SAMPLE = 1_000_000
#: If the median is below this fraction of the limit, most of the ice would have the same colour.
SLOW_FRACTION = 0.15
#: Percentiles of an image that are shown as black and white.
STRETCH = (2, 98)
BACKGROUND_OPACITY = 0.55  # of the scene below a map, chosen by eye
#: Most stakes that are named on a map; more names would hide it.
MAX_NAMES = 30


def make_panels(
    count: int, data: Gridded, bars: int = 1, columns: int = 0
) -> tuple[Figure, npt.NDArray[Any]]:
    """Make `count` panels with the aspect ratio of a grid, and room for `bars` colour bars."""
    aspect = data.sizes["y"] / data.sizes["x"]
    columns = columns or (1 if aspect < WIDE else choose_columns(count))
    rows = -(-count // columns)
    height = aspect * (FIGURE_WIDTH - bars * BAR_WIDTH) / columns + TITLE_HEIGHT
    size = (FIGURE_WIDTH, height * rows)
    figure, axes = plt.subplots(rows, columns, figsize=size, squeeze=False, layout="compressed")
    for axis in axes.ravel()[count:]:
        axis.set_axis_off()
    return figure, axes.ravel()[:count]


def choose_columns(count: int) -> int:
    """Choose the panels per row: up to three in one row, else so that few stay empty."""
    if count <= 4:
        return 2 if count == 4 else count
    return min((3, 4), key=lambda columns: -count % columns)


def compute_extent(data: Gridded) -> tuple[float, float, float, float]:
    """Compute the left, right, bottom and top edge of a grid; its ``y`` must decrease."""
    x, y = data.x.values, data.y.values
    half = abs(x[1] - x[0]) / 2
    return x[0] - half, x[-1] + half, y[-1] - half, y[0] + half


def thin_image(values: npt.NDArray[Any]) -> npt.NDArray[Any]:
    """Leave out rows and columns of a large image, which would take gigabytes to draw."""
    step = -(-max(values.shape[:2]) // MAX_SIDE)  # rounded up
    return values[::step, ::step].copy()  # a view would keep the whole image in memory


def speed_norm(speeds: Iterable[Image], max_speed: float) -> Normalize:
    """Choose one colour scale for maps of speed: linear, or square root if most ice is slow."""
    samples = [np.ravel(speed)[:: np.size(speed) // MAX_SAMPLE + 1] for speed in speeds]
    values = np.concatenate(samples)
    if np.isfinite(values).any() and np.nanmedian(values) < SLOW_FRACTION * max_speed:
        return PowerNorm(0.5, 0, max_speed)
    return Normalize(0, max_speed)


def scene_norm(image: Image) -> Normalize:
    """Choose the grey scale of a scene; its square root shows ice and rock as well as snow."""
    return PowerNorm(0.5, *np.nanpercentile(thin_image(image), STRETCH))


def draw_image(
    axis: Axes,
    values: Image,
    data: Gridded,
    title: str = "",
    colours: str = GREY,
    norm: Normalize | None = None,
    background: Image | None = None,
) -> AxesImage:
    """Draw values on the grid of `data`, above a pale `background`; NaN is transparent.

    By default, the colours span the percentiles `STRETCH`.
    """
    place: dict[str, Any] = {"extent": compute_extent(data), "origin": "upper", "aspect": "equal"}
    place |= {"interpolation": "nearest", "interpolation_stage": "data"}
    values = thin_image(values)
    if background is None:
        axis.set_facecolor(NO_DATA if colours == GREY else NO_VALUE)
    else:
        background = thin_image(background)
        grey = Normalize(*np.nanpercentile(background, STRETCH))
        axis.imshow(background, GREY, grey, alpha=BACKGROUND_OPACITY, **place)
    norm = norm or Normalize(*np.nanpercentile(values, STRETCH))
    picture = axis.imshow(values, colours, norm, **place)
    axis.set_title(title, **TITLE)
    axis.set(xticks=[], yticks=[], autoscale_on=False)
    return picture


def label_coordinates(axis: Axes, data: Gridded) -> None:
    """Label the axes of a map in kilometres, and name its projection."""
    for ticks in (axis.xaxis, axis.yaxis):
        ticks.set_major_locator(MaxNLocator("auto", steps=[1, 2, 5, 10]))
        ticks.set_major_formatter(lambda metres, _: f"{metres / METRES_PER_KM:.8g}")
    mapping = data.coords["spatial_ref"].attrs if "spatial_ref" in data.coords else {}
    projection = f", {mapping['projected_crs_name']}" if "projected_crs_name" in mapping else ""
    axis.set(xlabel=f"easting (km){projection}", ylabel="northing (km)")


def draw_outline_patch(axis: Axes, outline: gpd.GeoDataFrame, **style: Any) -> None:
    """Draw the polygons of an outline; GeoPandas would draw the whole figure after each call."""
    polygons = [orient(each) for each in shapely.get_parts(outline.geometry.values)]
    rings = [ring for each in polygons for ring in (each.exterior, *each.interiors)]
    paths = [Path(shapely.get_coordinates(ring), closed=True) for ring in rings]
    axis.add_artist(PathPatch(Path.make_compound_path(*paths), **style))


def draw_stakes(axis: Axes, points: gpd.GeoSeries) -> None:
    """Mark points, whose index holds their names, in the CRS of a map."""
    points = points[~points.index.duplicated()]
    axis.scatter(points.x, points.y, s=26, color=VERMILION, edgecolor="white", zorder=3)
    if len(points) <= MAX_NAMES:
        for name, point in points.items():
            draw_name(axis, name, point.coords[0])


def draw_name(axis: Axes, name: object, place: tuple[float, float]) -> None:
    """Write a name beside a place of a map."""
    axis.annotate(escape_figure(name), place, (5, 2), textcoords="offset points", **WHITE_TEXT)


def draw_colour_bar(
    picture: ColorizingArtist,
    axes: Axes | npt.NDArray[Any],
    label: str = "",
    extend: Literal["neither", "both", "min", "max"] = "neither",
    shrink: float = 0.75,
) -> Colorbar:
    """Draw a colour bar beside `axes`, along `shrink` of their length."""
    options = {"label": label, "extend": extend, "shrink": shrink}
    first: Any = axes if isinstance(axes, Axes) else axes.flat[0]
    bar: Colorbar = first.figure.colorbar(picture, ax=axes, aspect=25, **options)
    if isinstance(picture.norm, PowerNorm):  # its first step fills almost half of the bar
        ticks = [tick for tick in bar.get_ticks() if tick <= picture.get_clim()[1]]
        bar.set_ticks(sorted([*ticks, ticks[1] / 5]))
        bar.formatter = StrMethodFormatter("{x:g}")
    return bar


def rank_corners(is_taken: Mask) -> list[str]:
    """Name the corners of a map, such as "lower left", the emptiest first."""
    height, width = (max(side // 4, 1) for side in is_taken.shape)
    rows = {"lower": slice(-height, None), "upper": slice(height)}
    columns = {"left": slice(width), "right": slice(-width, None)}
    taken = {f"{y} {x}": is_taken[rows[y], columns[x]].sum() for y in rows for x in columns}
    return sorted(taken, key=taken.__getitem__)


def draw_scale_bar(axis: Axes, is_taken: Mask | None = None) -> None:
    """Draw a scale bar in the emptier lower corner of a map, and a north arrow opposite it."""
    corners = [] if is_taken is None else rank_corners(is_taken)
    on_right = bool(corners) and corners.index("lower right") < corners.index("lower left")
    metres = _round_length(axis)
    label = f"{metres / METRES_PER_KM:g} km" if metres >= 100 else f"{metres:g} m"
    _draw_length(axis, metres, label, on_right)
    axis.annotate(
        "N",
        (0.06 if on_right else 0.94, 0.97),
        (0, -26),
        xycoords="axes fraction",
        textcoords="offset points",
        ha="center",
        va="top",
        arrowprops={"arrowstyle": "->", "lw": 1.5, **OUTLINED},
        **WHITE_TEXT,
    )


def draw_pixel_scale(axis: Axes) -> None:
    """Draw a scale bar in pixels at the lower left of an image without coordinates."""
    pixels = _round_length(axis)
    _draw_length(axis, pixels, f"{pixels:g} px", on_right=False)


def _round_length(axis: Axes) -> float:
    """Find the largest of 1, 2, 5, 10, 20 ... that spans at most 35 % of a panel."""
    longest = 0.35 * np.ptp(axis.get_xlim())
    lengths = 10 ** np.floor(np.log10(longest)) * np.array([1, 2, 5])
    return float(lengths[lengths <= longest].max())


def _draw_length(axis: Axes, length: float, label: str, on_right: bool) -> None:
    share = length / np.ptp(axis.get_xlim())
    ends = (0.95, 0.95 - share) if on_right else (0.05, 0.05 + share)
    line: dict[str, Any] = {"solid_capstyle": "butt", "zorder": 3, "transform": axis.transAxes}
    axis.plot(ends, [0.05, 0.05], color=INK, lw=5, **line)
    axis.plot(ends, [0.05, 0.05], color="white", lw=2, **line)
    axis.annotate(
        label,
        (ends[0], 0.05),  # if centred, it could extend beyond a small panel
        (0, 5),
        xycoords="axes fraction",
        textcoords="offset points",
        ha="right" if on_right else "left",
        **WHITE_TEXT,
    )
