"""Draw the maps that `bench/stack.py` has stored: `published/stack-rhone.png`, `stack-maps.png`.

The scenes may not be redistributed, so the figures do not show them.
"""

import argparse
from pathlib import Path

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import xarray as xr
from gps import CREDIT, PUBLISHED, TITLE
from matplotlib.axes import Axes
from matplotlib.image import AxesImage
from pictures import save_picture
from stack_tables import GLACIERS

import gdiv
from gdiv.figures.panels import INK, MARKERS, draw_scale_bar, styled
from gdiv.figures.velocity import draw_speed_and_stakes
from gdiv.flow.registry import matcher_colour
from gdiv.validation.stakes import read_stakes

__all__ = ["main"]

ROOT = Path(__file__).parent.parent
#: Stored maps, and their titles and colours.
METHODS = {
    "the stack": ("the stack", matcher_colour("stack")),
    "RAFT hybrid": ("pairs, RAFT hybrid", matcher_colour("raft")),
    "tuned autoRIFT": ("pairs, autoRIFT", "#762A83"),
}
#: Pixels between arrows, and the speed below which there is none, m/yr.
ARROWS, SLOW = 24, 5


def _open(glacier: str, method: str) -> xr.Dataset:
    path = ROOT / "runs" / "stack" / f"{glacier}, {method}.zarr"
    return xr.open_zarr(path, decode_coords="all").load()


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
    few = velocity.where(velocity.v > SLOW).thin(x=ARROWS, y=ARROWS)
    style = {"color": "white", "pivot": "middle", "scale_units": "xy", "scale": 5.5}
    axis.quiver(few.x / 1000, few.y / 1000, few.vx / few.v, few.vy / few.v, width=0.005, **style)
    return picture


@styled()
def save_rhone(swiss: Path) -> None:
    """Save the figure of the README."""
    surveys = read_stakes(swiss / "rhone-gps.csv", gdiv.load_catalog().glaciers["rhone"])
    sites = surveys.drop_duplicates("name").set_index("name")
    sites["speed"] = surveys.groupby("name").speed.mean()
    figure = plt.figure(figsize=(9.5, 5.2))
    maps, right = figure.subfigures(1, 2, width_ratios=[3, 2])
    axes, graph = maps.subplots(1, len(METHODS)), right.subplots()
    graph.plot([0, 70], [0, 70], color=INK, lw=0.8)
    for axis, marker, (method, (title, colour)) in zip(
        axes, MARKERS, METHODS.items(), strict=False
    ):
        velocity = _open("rhone", method)
        picture = _draw(axis, velocity, swiss / "rhone", sites, title, 70)
        table = gdiv.compare_with_stakes(
            velocity, sites.reset_index()[["name", "speed", "geometry"]], crs=32632
        )
        label = f"{title}: {table.estimated.count()} of {len(table)} sites"
        errors = table.get("error")
        graph.errorbar(table.measured, table.estimated, errors, fmt=marker, c=colour, label=label)
    draw_scale_bar(axes[1], mirrored=True)
    label = "mean speed (m/yr); circles: GPS, in the same colours; grey: no vector"
    maps.colorbar(
        picture, ax=axes, label=label, location="bottom", shrink=0.8, aspect=35, extend="max"
    )
    graph.set(xlim=(0, 70), ylim=(0, 70), xlabel="mean speed from GPS (m/yr)")
    graph.set_ylabel("mean speed from the images (m/yr)")
    graph.legend(loc="upper center", bbox_to_anchor=(0.5, -0.14))
    figure.suptitle(f"{TITLE}. {CREDIT}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "stack-rhone.png")


@styled()
def save_all(swiss: Path) -> None:
    """Save the maps of every glacier and method."""
    figure, axes = plt.subplots(5, 6, figsize=(13, 14.5))
    groups = np.reshape(axes, (-1, len(METHODS)))
    nowhere = gpd.GeoDataFrame({"speed": []}, geometry=[], crs=32632)
    for group, (glacier, label) in zip(groups, GLACIERS.items(), strict=False):
        for axis, (method, (title, _)) in zip(group, METHODS.items(), strict=True):
            velocity = _open(glacier, method)
            picture = _draw(axis, velocity, swiss / glacier, nowhere, f"{label}\n{title}", 60)
        draw_scale_bar(group[2], mirrored=glacier != "mittelaletsch")
    for axis in groups[-1]:
        axis.set_axis_off()
    bar = groups[-1][1].inset_axes((-0.8, 0.5, 2.6, 0.06))
    groups[-1][1].set_in_layout(False)
    label = "mean speed (m/yr); grey: no vector"
    figure.colorbar(picture, bar, orientation="horizontal", label=label, extend="max")
    credit = "Contains modified Copernicus Sentinel data 2015 to 2018."
    figure.suptitle(f"Nine Swiss glaciers, real Sentinel-2 scenes. {credit}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "stack-maps.png")


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--swiss", type=Path, default=ROOT.parent / "shared" / "swiss")
    swiss = parser.parse_args().swiss
    save_rhone(swiss)
    save_all(swiss)


if __name__ == "__main__":
    main()
