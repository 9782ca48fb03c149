"""Maps that compare matchers: their speeds, mosaics and differences."""

import geopandas as gpd
import numpy as np
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from gdiv.figures.colour_bars import draw_colour_bar
from gdiv.figures.panels import (
    METRES_PER_KM,
    NO_DATA,
    Gridded,
    compute_extent,
    draw_image,
    draw_outline_patch,
    make_panels,
    scene_norm,
)
from gdiv.figures.scale_bar import draw_scale_bar
from gdiv.figures.signs import draw_signs
from gdiv.figures.style import INK, SIGNED, SPEED, VERMILION, speed_norm, styled
from gdiv.flow.matchers.registry import matcher_label
from gdiv.images.arrays import Image

__all__ = ["plot_differences", "plot_mosaics", "plot_speeds"]

DIFFERENCE_PERCENTILE = 95  # percentile of the absolute differences used as colour limit
#: Style of ice without a match. In grey print, its colour alone would look like the fastest ice.
NO_MATCH = {"facecolor": NO_DATA, "edgecolor": INK, "linewidth": 0, "hatch": 7 * "/"}


@styled()
def plot_speeds(speeds: dict[str, Image], data: Gridded, max_speed: float) -> Figure:
    """Plot speed maps side by side with one colour bar.

    Parameters
    ----------
    speeds : dict of str to ndarray, shape (H, W)
        Speed in m/yr by name of the matcher.
    data : xarray.DataArray or xarray.Dataset
        Grid of the maps.
    max_speed : float
        Upper colour limit in m/yr.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per matcher.
    """
    figure, axes = make_panels(len(speeds), data)
    norm = speed_norm(speeds.values(), max_speed)
    for axis, (name, values) in zip(axes, speeds.items(), strict=True):
        picture = draw_image(axis, values, data, matcher_label(name), SPEED, norm)
    draw_colour_bar(figure, picture, axes, "speed (m/yr)", "max")
    # The scale bar goes into the lower corner with fewer values.
    has_value = np.isfinite(next(iter(speeds.values())))
    left, _, right = np.array_split(has_value[-len(has_value) // 4 :], 3, axis=1)
    draw_scale_bar(axes[0], mirrored=bool(right.mean() < left.mean()))
    return figure


@styled()
def plot_mosaics(
    speeds: dict[str, xr.DataArray],
    stakes: gpd.GeoDataFrame | None,
    outline: gpd.GeoDataFrame,
    image: Image,
    max_speed: float,
    notes: dict[str, str] | None = None,
) -> Figure:
    """Plot the stakes on a scene and the annual speed of each matcher (Figure 3).

    Parameters
    ----------
    speeds : dict of str to xarray.DataArray
        Speed ``(y, x)`` in m/yr by name of the matcher, all on one grid.
    stakes : geopandas.GeoDataFrame or None
        Stakes with ``name``, in any projection; may be empty.
    outline : geopandas.GeoDataFrame
        Glacier outline in the projection of the grid.
    image : ndarray, shape (H, W)
        Scene for the first panel and below the maps.
    max_speed : float
        Upper colour limit in m/yr.
    notes : dict of str to str, optional
        Second line of the title, by name of the matcher.

    Returns
    -------
    matplotlib.figure.Figure
        The scene and one panel per matcher. Ice without a match is hatched.
    """
    if stakes is None:
        stakes = outline[:0]
    grid = next(iter(speeds.values()))
    figure, axes = make_panels(len(speeds) + 1, grid)
    title = "scene and stakes" if len(stakes) else "scene"
    draw_image(axes[0], image, grid, title, limits=scene_norm(image))
    norm = speed_norm([values.values for values in speeds.values()], max_speed)
    for axis, (name, values) in zip(axes[1:], speeds.items(), strict=True):
        title = _title_of(name, notes)
        picture = draw_image(axis, values.values, grid, title, SPEED, norm, image)
        # Between the scene and the speed, so that it shows where the ice has no match.
        draw_outline_patch(axis, outline, zorder=0.5, **NO_MATCH)
        picture.set_zorder(0.6)
    points = stakes.drop_duplicates("name").to_crs(outline.crs) if len(stakes) else stakes
    for axis in axes:
        _draw_outline_and_stakes(axis, outline, points, grid, "white" if axis is axes[0] else INK)
    draw_colour_bar(figure, picture, axes, "speed (m/yr); hatched: no vector kept", "max")
    draw_scale_bar(axes[0])
    return figure


def _title_of(name: str, notes: dict[str, str] | None) -> str:
    """Label of a matcher, with its note on a second line if there is one."""
    note = (notes or {}).get(name, "")
    label = matcher_label(name)
    return "\n".join([label.replace(", ", ",\n"), note]) if note else label


def _draw_outline_and_stakes(
    axis: Axes, outline: gpd.GeoDataFrame, points: gpd.GeoDataFrame, grid: xr.DataArray, colour: str
) -> None:
    """Draw an outline and stakes, both in metres, without changing the limits of the panel."""
    draw_outline_patch(axis, outline, fill=False, edgecolor=colour, lw=0.7, zorder=2)
    if len(points):
        x = points.geometry.x / METRES_PER_KM
        y = points.geometry.y / METRES_PER_KM
        axis.scatter(x, y, s=26, facecolor="none", edgecolor=VERMILION, lw=1.5)
    left, right, bottom, top = compute_extent(grid)
    axis.set(xlim=(left, right), ylim=(bottom, top), aspect="equal", xlabel="", ylabel="")


@styled()
def plot_differences(speeds: dict[str, xr.DataArray], matcher: str, image: Image) -> Figure:
    """Plot the error of each speed or, without a known truth, its difference from one matcher.

    Parameters
    ----------
    speeds : dict of str to xarray.DataArray
        Speed ``(y, x)`` in m/yr by name of the matcher, all on one grid; under ``"truth"`` the true
        speed, if it is known.
    matcher : str
        Name of the matcher that is subtracted from the others without a true speed.
    image : ndarray, shape (H, W)
        Image below the maps.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per other matcher: red with plus signs where it is faster, blue with minus
        signs where it is slower.
    """
    baseline = "truth" if "truth" in speeds else matcher
    differences = {
        name: values - speeds[baseline] for name, values in speeds.items() if name != baseline
    }
    percentiles = [
        np.nanpercentile(np.abs(values), DIFFERENCE_PERCENTILE) for values in differences.values()
    ]
    limit = float(max(percentiles))
    figure, axes = make_panels(len(differences), speeds[baseline])
    for axis, (name, values) in zip(axes, differences.items(), strict=True):
        title = f"{matcher_label(name)} − {matcher_label(baseline)}"
        picture = draw_image(axis, values.values, values, title, SIGNED, (-limit, limit), image)
        draw_signs(axis, values, limit)
    draw_colour_bar(figure, picture, axes, "speed difference (m/yr)", "both")
    draw_scale_bar(axes[0])
    return figure
