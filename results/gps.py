"""Publish the comparison with GPS on the Rhone Glacier, from the run of `make archive`.

`make gps` makes that run with every matcher and autoRIFT, and then runs this script. It writes
`published/rhone.json`, `rhone.png` and `rhone-matchers.png`. The scenes may not be redistributed,
so the figures do not show them.
"""

import sys
from pathlib import Path

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import xarray as xr
from matplotlib.axes import Axes
from matplotlib.figure import FigureBase
from pictures import save_picture

from gdiv import open_study
from gdiv.base.files import read_record, write_json
from gdiv.figures.panels import INK, MARKERS, draw_scale_bar, styled
from gdiv.figures.velocity import draw_speed_and_stakes
from gdiv.flow.registry import matcher_colour, matcher_label
from gdiv.study.claims import read_claims
from gdiv.study.published import STAKES
from gdiv.study.study import Study

__all__ = ["main"]

PUBLISHED = Path(__file__).parent / "published"
RUN = Path(__file__).parent.parent / "runs" / "archive"
#: Matchers of the first figure: the default, the paper's labels, and the standard tool.
HEADLINE = ("raft", "horn-schunck", "autorift-tuned")
TITLE = "Rhone Glacier, real Sentinel-2 scenes, 2015 to 2018"
CREDIT = "Contains modified Copernicus Sentinel data. GPS: GLAMOS (2025)."


def draw_maps(study: Study, figure: FigureBase, axes: dict[str, Axes]) -> None:
    """Draw the mean speed of all years of each matcher, with the mean speeds from GPS."""
    ice = study.open("masks").glacier.load()
    surveys = study.stakes()
    stakes = surveys.drop_duplicates("name").set_index("name")
    stakes["speed"] = surveys.groupby("name").speed.mean()
    for name, axis in axes.items():
        mean = study.open(f"annual-{name}")[["vx", "vy"]].load().mean("year")
        speed: xr.DataArray = np.hypot(mean.vx, mean.vy).where(ice)
        limit = study.glacier.speed[1]
        label = matcher_label(name)
        picture = draw_speed_and_stakes(axis, speed, stakes, study.outline(), label, limit)
    first = next(iter(axes.values()))
    for name, point in stakes.to_crs(study.glacier.crs).geometry.items():
        position = (point.x / 1000, point.y / 1000)
        beside = {"xytext": (8, -2), "textcoords": "offset points", "fontsize": 7}
        first.annotate(
            str(name), position, **beside, bbox={"fc": "white", "ec": "none", "pad": 0.5}
        )
    draw_scale_bar(list(axes.values())[1], mirrored=True)
    label = "mean speed (m/yr); circles: GPS, in the same colours; grey: no vector"
    bar = {"location": "bottom", "shrink": 0.8, "aspect": 35, "extend": "max"}
    figure.colorbar(picture, ax=list(axes.values()), label=label, **bar)


def draw_speeds(axis: Axes, surveys: pd.DataFrame, limit: float) -> None:
    """Plot estimated against surveyed speeds, and those that the paper reports."""
    axis.plot([0, limit], [0, limit], color=INK, lw=0.8)
    for name, marker in zip(HEADLINE, MARKERS, strict=False):
        rows = surveys[surveys.matcher == name]
        label = f"{matcher_label(name)}: {rows.estimated.count()} of {len(rows)} surveys"
        style = {"color": matcher_colour(name), "fmt": marker, "elinewidth": 0.8}
        axis.errorbar(rows.measured, rows.estimated, rows.error, label=label, **style)
    for name, label, marker in (("horn-schunck", "Horn-Schunck", "+"), ("raft", "RAFT", "x")):
        label = f"the paper's {label}, Mer de Glace"
        axis.scatter(STAKES.measured, STAKES[name], c="black", marker=marker, lw=1, label=label)
    axis.set(xlim=(0, limit), ylim=(0, limit))
    axis.set(xlabel="speed from GPS (m/yr)", ylabel="speed from the images (m/yr), with 1 sigma")
    axis.legend(loc="upper center", bbox_to_anchor=(0.5, -0.14))


@styled()
def save_figures(study: Study) -> None:
    """Save the figure of the README, and the maps of all matchers."""
    figure = plt.figure(figsize=(9.5, 5.2))
    maps, graph = figure.subfigures(1, 2, width_ratios=[3, 2])
    draw_maps(study, maps, dict(zip(HEADLINE, maps.subplots(1, len(HEADLINE)), strict=True)))
    draw_speeds(graph.subplots(), study.open("surveys"), study.glacier.speed[1])
    figure.suptitle(f"{TITLE}. {CREDIT}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "rhone.png")
    names = study.profile.matchers
    figure, axes = plt.subplots(2, -(-len(names) // 2), figsize=(9, 8.6))
    for axis in axes.flat[len(names) :]:
        axis.set_axis_off()
    draw_maps(study, figure, dict(zip(names, axes.flat, strict=False)))
    figure.suptitle(f"{TITLE}. {CREDIT}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "rhone-matchers.png")


def main() -> None:
    """Run the command line."""
    claims = read_claims(RUN)
    if "scenes.synthetic" in claims or "stakes.autorift.surveys" not in claims:
        sys.exit("the last run of the archive lacks the real scenes or autoRIFT; run make gps")
    surveys = pd.read_csv(RUN / "data" / "surveys.csv")
    names = [name for name in surveys.matcher.unique() if "," not in name]
    # With a source on this machine, the study contacts no service.
    study = open_study("rhone", "demo", "earth-search-l1c@http://127.0.0.1", RUN, names)
    save_figures(study)
    # One mean per site, of the surveys that have a velocity.
    surveys["ratio"] = surveys.estimated / surveys.measured
    ratios = surveys.groupby(["matcher", "name"], sort=False).ratio.agg(["mean", "count"])
    sites = {
        name: {
            site: [round(row["mean"], 3), int(row["count"])]
            for site, row in ratios.loc[name].fillna(0).iterrows()
        }
        for name in names
    }
    published = {
        "labels": {name: matcher_label(name) for name in names},
        "gps": surveys.groupby("name").measured.mean().round(1).to_dict(),
        "sites": sites,
        "claims": claims,
    }
    write_json(PUBLISHED / "rhone.json", published | read_record(RUN / "archive.json"))


if __name__ == "__main__":
    main()
