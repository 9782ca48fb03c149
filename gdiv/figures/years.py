"""Maps of speed with the surveyed speed of each stake in the same colours."""

import geopandas as gpd
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.figure import Figure
from matplotlib.image import AxesImage

from gdiv.figures.colour_bars import draw_colour_bar
from gdiv.figures.panels import METRES_PER_KM, NO_VALUE, draw_image, draw_outline_patch, make_panels
from gdiv.figures.scale_bar import draw_scale_bar
from gdiv.figures.style import INK, SPEED, styled

__all__ = ["draw_speed_and_stakes", "plot_years"]


@styled()
def plot_years(
    annual: xr.Dataset, stakes: gpd.GeoDataFrame, outline: gpd.GeoDataFrame, max_speed: float
) -> Figure:
    """Plot the speed of each year, with the stakes of that year.

    Parameters
    ----------
    annual : xarray.Dataset
        Speed ``v`` (m/yr) on ``(year, y, x)``, from `gdiv.study.years.combine_years`.
    stakes : geopandas.GeoDataFrame
        Stakes with ``year`` and ``speed``; may be empty.
    outline : geopandas.GeoDataFrame
        Glacier outline in the projection of the grid.
    max_speed : float
        Upper colour limit in m/yr.

    Returns
    -------
    matplotlib.figure.Figure
        One panel per year. A stake that differs in colour from the ice around it shows an error.
    """
    figure, axes = make_panels(annual.sizes["year"], annual)
    for number, axis in enumerate(axes):
        layer = annual.isel(year=number)
        start, end = (day.compute().dt.strftime("%b %Y").item() for day in (layer.start, layer.end))
        surveyed = stakes[stakes.year == layer.year.item()]
        title = f"{start} to {end}"
        picture = draw_speed_and_stakes(axis, layer.v, surveyed, outline, title, max_speed)
    label = "speed (m/yr); grey: no vector" + ("; circles: stakes" if len(stakes) else "")
    draw_colour_bar(figure, picture, axes, label, "max")
    draw_scale_bar(axes[0], mirrored=True)
    return figure


def draw_speed_and_stakes(
    axis: Axes,
    speed: xr.DataArray,
    stakes: gpd.GeoDataFrame,
    outline: gpd.GeoDataFrame,
    title: str,
    max_speed: float,
) -> AxesImage:
    """Draw one map of speed, and stakes as circles in the colour of their surveyed speed.

    Parameters
    ----------
    axis : matplotlib.axes.Axes
        Panel to draw on.
    speed : xarray.DataArray
        Speed ``(y, x)`` in m/yr.
    stakes, outline : geopandas.GeoDataFrame
        As in `plot_years`.
    title : str
        Title of the panel.
    max_speed : float
        Upper colour limit in m/yr.

    Returns
    -------
    matplotlib.image.AxesImage
        The map, for a colour bar.
    """
    norm = Normalize(0, max_speed)
    draw_outline_patch(axis, outline, color=NO_VALUE, zorder=-1)
    picture = draw_image(axis, speed.values, speed, title, SPEED, norm)
    draw_outline_patch(axis, outline, fill=False, edgecolor=INK, lw=0.4, zorder=2)
    points = stakes.to_crs(outline.crs).geometry
    x, y = points.x / METRES_PER_KM, points.y / METRES_PER_KM
    axis.scatter(x, y, 60, stakes.speed, cmap=SPEED, norm=norm, edgecolor="white", zorder=3)
    left, right, bottom, top = picture.get_extent()
    axis.set(xlim=(left, right), ylim=(bottom, top), xlabel="", ylabel="", facecolor="white")
    axis.spines[:].set_visible(False)
    return picture
