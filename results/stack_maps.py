"""Draw the stack's maps of nine real glaciers, which are shared with the benches."""

import benches  # noqa: F401
import geopandas as gpd
import matplotlib.pyplot as plt
from matplotlib.axes import Axes
from matplotlib.colors import Normalize
from matplotlib.image import AxesImage
from method_rows import open_glacier, stack_of
from pictures import PUBLISHED, save_picture
from stack_tables import GLACIERS

from gdiv.checks.data_sets import fetch_stack
from gdiv.figures.panels import draw_image, draw_outline_patch, draw_scale_bar
from gdiv.figures.style import INK, NO_VALUE, SPEED, styled

__all__ = ["main"]

#: Pixels between arrows, and the speed below which there is none, m/yr.
ARROWS, SLOW = 24, 5
#: Top of the colour scale, m/yr.
LIMIT = 60


def _draw(axis: Axes, glacier: str, title: str) -> AxesImage:
    """Draw speed, flags and direction on the ice."""
    velocity = stack_of(open_glacier(glacier))
    outline = gpd.read_file(fetch_stack(glacier) / "outline.geojson").to_crs(32632)
    draw_outline_patch(axis, outline, color=NO_VALUE, zorder=-1)
    picture = draw_image(axis, velocity.v.values, velocity.v, title, SPEED, Normalize(0, LIMIT))
    draw_outline_patch(axis, outline, fill=False, edgecolor=INK, lw=0.4, zorder=2)
    left, right, bottom, top = picture.get_extent()
    axis.set(xlim=(left, right), ylim=(bottom, top), facecolor="white")
    axis.spines[:].set_visible(False)
    flagged = (velocity["flags"] != 0) & velocity.v.notnull()
    pale = {"colors": "white", "alpha": 0.6, "zorder": 0.5}
    axis.contourf(velocity.x, velocity.y, flagged, [0.5, 1.5], **pale)
    few = velocity.where(velocity.v > SLOW).thin(x=ARROWS, y=ARROWS)
    style = {"color": "white", "pivot": "middle", "scale_units": "xy", "scale": 0.0055}
    axis.quiver(few.x, few.y, few.vx / few.v, few.vy / few.v, width=0.005, **style)
    draw_scale_bar(axis, velocity.v.notnull().values)
    return picture


@styled()
def main() -> None:
    """Save the map of every glacier, with its flags."""
    figure, axes = plt.subplots(3, 3, figsize=(8.2, 9), layout="constrained")
    for axis, (glacier, label) in zip(axes.flat, GLACIERS.items(), strict=True):
        picture = _draw(axis, glacier, label)
    label = "mean speed (m/yr); pale: flagged"
    figure.colorbar(picture, ax=axes, location="bottom", shrink=0.5, label=label, extend="max")
    credit = "Contains modified Copernicus Sentinel data 2015 to 2018."
    figure.suptitle(f"Nine Swiss glaciers, real Sentinel-2 scenes. {credit}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "stack-maps.png")


if __name__ == "__main__":
    main()
