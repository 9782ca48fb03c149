"""Panels for images and maps: layout, extents and images."""

from typing import Any, TypeAlias

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import numpy.typing as npt
import shapely
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colors import Normalize, PowerNorm
from matplotlib.figure import Figure
from matplotlib.image import AxesImage
from matplotlib.patches import PathPatch
from matplotlib.path import Path
from shapely.geometry.polygon import orient

from gdiv.figures.style import FIGURE_WIDTH, GREY, INK
from gdiv.images.arrays import Image

__all__ = [
    "BACKGROUND_OPACITY",
    "METRES_PER_KM",
    "NO_DATA",
    "NO_VALUE",
    "STRETCH",
    "Gridded",
    "choose_columns",
    "compute_extent",
    "draw_image",
    "draw_outline_patch",
    "make_panels",
    "outline_in_km",
    "scene_norm",
    "thin_image",
]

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


def compute_extent(data: Gridded) -> tuple[float, float, float, float]:
    """Compute the outer edges of a grid, for `imshow`.

    Parameters
    ----------
    data : xarray.DataArray or xarray.Dataset
        Coordinates ``x`` and ``y`` of pixel centres, in metres; ``y`` decreases.

    Returns
    -------
    left, right, bottom, top : float
        Outer edges in kilometres.
    """
    x = np.asarray(data.x) / METRES_PER_KM
    y = np.asarray(data.y) / METRES_PER_KM
    half = abs(x[1] - x[0]) / 2
    return x[0] - half, x[-1] + half, y[-1] - half, y[0] + half


def outline_in_km(outline: gpd.GeoDataFrame) -> gpd.GeoSeries:
    """Convert an outline to kilometres, the unit of `compute_extent`.

    Parameters
    ----------
    outline : geopandas.GeoDataFrame
        Shapes in a projection in metres.

    Returns
    -------
    geopandas.GeoSeries
        The shapes in kilometres.
    """
    return outline.geometry.affine_transform([1 / METRES_PER_KM, 0, 0, 1 / METRES_PER_KM, 0, 0])


def draw_outline_patch(axis: Axes, outline: gpd.GeoDataFrame, **style: Any) -> None:
    """Draw the polygons of an outline; GeoPandas would draw the whole figure after each call."""
    polygons = [orient(each) for each in shapely.get_parts(outline_in_km(outline).values)]
    rings = [ring for each in polygons for ring in (each.exterior, *each.interiors)]
    paths = [Path(shapely.get_coordinates(ring), closed=True) for ring in rings]
    axis.add_artist(PathPatch(Path.make_compound_path(*paths), **style))


def make_panels(count: int, data: Gridded, bars: int = 1) -> tuple[Figure, npt.NDArray[Any]]:
    """Make a figure with equal panels that have the aspect ratio of a grid.

    Parameters
    ----------
    count : int
        Number of panels.
    data : xarray.DataArray or xarray.Dataset
        Grid, of which only the size is used.
    bars : int
        Number of colour bars side by side for which to reserve space.

    Returns
    -------
    figure : matplotlib.figure.Figure
        The figure.
    axes : ndarray, shape (count,)
        The panels.
    """
    columns = choose_columns(count)
    rows = -(-count // columns)
    if rows * columns > count:
        bars = 0  # a shared bar is drawn in an empty panel
    panel = (FIGURE_WIDTH - bars * BAR_WIDTH) / columns
    height = panel * data.sizes["y"] / data.sizes["x"] + PANEL_HEIGHT_EXTRA
    figure, axes = plt.subplots(
        rows, columns, figsize=(FIGURE_WIDTH, height * rows), squeeze=False, layout="compressed"
    )
    for axis in axes.ravel()[count:]:
        axis.set_axis_off()
    return figure, axes.ravel()[:count]


def choose_columns(count: int) -> int:
    """Choose how many panels go into a row.

    Parameters
    ----------
    count : int
        Number of panels.

    Returns
    -------
    int
        At most three panels in one row, four in two rows; otherwise three or four per row,
        whichever leaves fewer panels empty.

    Examples
    --------
    >>> [choose_columns(count) for count in (1, 3, 4, 5, 6, 7, 8)]
    [1, 3, 2, 3, 3, 4, 4]
    """
    if count <= MAX_COLUMNS:
        return 2 if count == MAX_COLUMNS else count
    return min((3, MAX_COLUMNS), key=lambda columns: -count % columns)


def thin_image(values: Image) -> Image:
    """Leave out rows and columns of a large image, which would take gigabytes to draw.

    Parameters
    ----------
    values : ndarray, shape (H, W) or (H, W, 3)
        Image.

    Returns
    -------
    ndarray
        Copy of every n-th row and column, at most 2000 of each.

    Examples
    --------
    >>> thin_image(np.zeros((4000, 6000))).shape
    (1334, 2000)
    """
    step = -(-max(values.shape[:2]) // MAX_SIDE)  # rounded up
    return values[::step, ::step].copy()  # a view would keep the whole image in memory


def scene_norm(image: Image) -> Normalize:
    """Choose the grey scale of a whole scene, which shows ice and rock as well as snow.

    Parameters
    ----------
    image : ndarray, shape (H, W)
        The scene.

    Returns
    -------
    matplotlib.colors.Normalize
        Square root between the 2nd and the 98th percentile.
    """
    return PowerNorm(SCENE_GAMMA, *np.nanpercentile(thin_image(image), STRETCH))


def draw_image(
    axis: Axes,
    values: Image,
    data: Gridded,
    title: str,
    colours: str = GREY,
    limits: tuple[float, float] | Normalize | None = None,
    background: Image | None = None,
) -> AxesImage:
    """Draw values on their grid, without ticks.

    Parameters
    ----------
    axis : matplotlib.axes.Axes
        Panel to draw on.
    values : ndarray, shape (H, W)
        Values; NaN is transparent.
    data : xarray.DataArray or xarray.Dataset
        Grid of `values`.
    title : str
        Title of the panel, with the unit.
    colours : str
        Name of a colour map.
    limits : tuple of float or matplotlib.colors.Normalize, optional
        Values of the first and last colour, or a normalisation; by default from the 2nd to the 98th
        percentile.
    background : ndarray, shape (H, W), optional
        Image drawn in pale grey below `values`.

    Returns
    -------
    matplotlib.image.AxesImage
        The drawn values, for a colour bar.
    """
    extent = compute_extent(data)
    values = thin_image(values)
    if background is not None:
        background = thin_image(background)
        black, white = np.nanpercentile(background, STRETCH)
        axis.imshow(
            background,
            cmap=GREY,
            extent=extent,
            vmin=black,
            vmax=white,
            alpha=BACKGROUND_OPACITY,
        )
    if not isinstance(limits, Normalize):
        limits = Normalize(*(limits or np.nanpercentile(values, STRETCH)))
    picture = axis.imshow(values, cmap=colours, extent=extent, norm=limits, interpolation="nearest")
    if background is None:
        axis.set_facecolor(NO_DATA if colours == GREY else NO_VALUE)
    axis.set_title(title, loc="left", color=INK)
    axis.set_xticks([])
    axis.set_yticks([])
    return picture
