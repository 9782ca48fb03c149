"""Draw the maps of real glaciers, which are shared with `bench/comparison.py`."""

from pathlib import Path
from typing import Any

import benches  # noqa: F401
import geopandas as gpd
import matplotlib.pyplot as plt
import pandas as pd
import xarray as xr
from compared_methods import METHODS
from comparison import map_glacier
from matplotlib.axes import Axes
from matplotlib.image import AxesImage
from pictures import PUBLISHED, save_picture
from site_scores import read_sites
from stack_tables import GLACIERS

from gdiv.figures.panels import INK, draw_scale_bar, styled
from gdiv.figures.velocity import draw_speed_and_stakes
from gdiv.base.methods import method_colour
from gdiv.study.published import read_comparison
from gdiv.validation.real_data.sets import RHONE_GPS, RHONE_TEST_GPS, fetch_stack

__all__ = ["main"]

#: Pixels between arrows, and the speed below which there is none, m/yr.
ARROWS, SLOW = 24, 5
TITLE = "Rhone Glacier, real Sentinel-2 scenes, 2015 to 2018"
CREDIT = "Contains modified Copernicus Sentinel data. GPS: GLAMOS (2025)."
#: Colour and marker of the stack, a network and the usual method, which all get every scene. The
#: markers tell them apart in greyscale.
AT_SITES = {
    "stack": (method_colour("stack"), "o"),
    "composites-raft": (method_colour("raft"), "<"),
    "composites-autorift-16": ("#C2A5CF", "D"),
}


def _draw(
    axis: Axes,
    velocity: xr.Dataset,
    folder: Path,
    stakes: gpd.GeoDataFrame,
    title: str,
    limit: float,
) -> AxesImage:
    """Draw speed and direction on the ice."""
    outline = gpd.read_file(folder / "outline.geojson").to_crs(32632)
    picture = draw_speed_and_stakes(axis, velocity.v, stakes, outline, title, limit)
    if "flags" in velocity:
        flagged = (velocity["flags"] != 0) & velocity.v.notnull()
        axis.contourf(
            velocity.x / 1000,
            velocity.y / 1000,
            flagged,
            [0.5, 1.5],
            colors="white",
            alpha=0.6,
            zorder=0.5,
        )
    few = velocity.where(velocity.v > SLOW).thin(x=ARROWS, y=ARROWS)
    style = {"color": "white", "pivot": "middle", "scale_units": "xy", "scale": 5.5}
    axis.quiver(few.x / 1000, few.y / 1000, few.vx / few.v, few.vy / few.v, width=0.005, **style)
    return picture


def _draw_sites(axis: Axes, rows: dict[str, Any]) -> None:
    """Plot estimated against surveyed speeds."""
    axis.axline((0, 0), slope=1, color=INK, lw=0.8)
    for key, (colour, marker) in AT_SITES.items():
        sites = rows[key]["rhone-all"]["sites"]
        axis.plot(sites["measured"], sites["estimated"], marker, c=colour, label=rows[key]["label"])
    axis.set(xlabel="speed from GPS (m/yr)", ylabel="speed from the images (m/yr), every vector")


@styled()
def save_rhone() -> None:
    """Save the maps of three methods beside their speeds at GPS."""
    table = pd.concat(read_sites(name, "EPSG:32632") for name in (RHONE_GPS, RHONE_TEST_GPS))
    sites = gpd.GeoDataFrame(table, geometry=gpd.points_from_xy(table.x, table.y), crs=32632)
    figure = plt.figure(figsize=(9.5, 5.2))
    maps, right = figure.subfigures(1, 2, width_ratios=[3, 2])
    axes, graph = maps.subplots(1, len(AT_SITES)), right.subplots()
    rows = read_comparison()
    for axis, key in zip(axes, AT_SITES, strict=True):
        velocity = map_glacier(METHODS[key], "rhone")
        if "autorift" in key:
            velocity = velocity.drop_vars("flags")  # they are gdiv's, not its own
        picture = _draw(axis, velocity, fetch_stack("rhone"), sites, rows[key]["label"], 70)
    draw_scale_bar(axes[1], mirrored=True)
    label = "mean speed (m/yr); circles: GPS; pale: flagged; grey: no vector"
    maps.colorbar(
        picture, ax=axes, label=label, location="bottom", shrink=0.8, aspect=35, extend="max"
    )
    _draw_sites(graph, rows)
    graph.legend(loc="upper center", bbox_to_anchor=(0.5, -0.14))
    figure.suptitle(f"{TITLE}. {CREDIT}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "stack-rhone.png")


@styled()
def save_all() -> None:
    """Save the map of every glacier, with its flags."""
    figure, axes = plt.subplots(3, 3, figsize=(8.2, 9))
    nowhere = gpd.GeoDataFrame({"speed": []}, geometry=[], crs=32632)
    for axis, (glacier, label) in zip(axes.flat, GLACIERS.items(), strict=True):
        velocity = map_glacier(METHODS["stack"], glacier)
        picture = _draw(axis, velocity, fetch_stack(glacier), nowhere, label, 60)
        draw_scale_bar(axis, mirrored=glacier not in ("mittelaletsch", "ried"))
    label = "mean speed (m/yr); pale: flagged"
    figure.colorbar(picture, ax=axes, location="bottom", shrink=0.5, label=label, extend="max")
    credit = "Contains modified Copernicus Sentinel data 2015 to 2018."
    figure.suptitle(f"Nine Swiss glaciers, real Sentinel-2 scenes. {credit}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "stack-maps.png")


def main() -> None:
    """Run the command line."""
    save_rhone()
    save_all()


if __name__ == "__main__":
    main()
