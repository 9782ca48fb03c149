"""Draw `published/rhone.png` from the results of `bench/comparison.py`."""

from typing import Any

import matplotlib.pyplot as plt
from matplotlib.axes import Axes
from pictures import PUBLISHED, save_picture

from gdiv.figures.panels import INK, styled
from gdiv.flow.registry import matcher_colour
from gdiv.study.published import read_comparison

__all__ = ["AT_SITES", "CREDIT", "TITLE", "draw_sites", "main"]

TITLE = "Rhone Glacier, real Sentinel-2 scenes, 2015 to 2018"
CREDIT = "Contains modified Copernicus Sentinel data. GPS: GLAMOS (2025)."
#: Colour and marker of each method; the markers tell them apart in greyscale.
STYLES = {
    "stack": (matcher_colour("stack"), "o"),
    "autorift-16": ("#762A83", "s"),
    "composites-autorift-16": ("#C2A5CF", "D"),
    "learned-solver": (matcher_colour("learned-solver"), "^"),
    "clear-learned-solver": (matcher_colour("learned-solver"), "P"),
    "clear-autorift-16": ("#762A83", "X"),
    "composites-raft": (matcher_colour("raft"), "<"),
}
#: The stack, a network and the usual method, all with every scene as their input.
AT_SITES = ("stack", "composites-raft", "composites-autorift-16")


def _label(row: dict[str, Any]) -> str:
    return str(row["label"])


def draw_cost(axis: Axes, rows: dict[str, Any]) -> None:
    """Plot the error of some methods against their time."""
    axis.axhline(
        rows["zero"]["rhone-all"]["error"][0], color=INK, lw=0.8, ls=":", label="zero motion"
    )
    for key, (colour, marker) in STYLES.items():
        (error, low, high), seconds = (
            rows[key]["rhone-all"]["error"],
            rows[key]["rhone-all"]["seconds"],
        )
        axis.vlines(seconds, low, high, colour, lw=0.8, alpha=0.5)
        axis.plot(seconds, error, marker, color=colour, ms=7, label=_label(rows[key]))
    axis.set(xlim=(0, None), ylim=(0, None), xlabel="processor time (s)")
    axis.set_ylabel("vector error at 12 GPS sites (m/yr), with 95 % interval")


def draw_sites(axis: Axes, rows: dict[str, Any]) -> None:
    """Plot estimated against surveyed speeds."""
    axis.axline((0, 0), slope=1, color=INK, lw=0.8)
    for key in AT_SITES:
        sites, (colour, marker) = rows[key]["rhone-all"]["sites"], STYLES[key]
        axis.plot(sites["measured"], sites["estimated"], marker, c=colour, label=_label(rows[key]))
    axis.set(xlabel="speed from GPS (m/yr)", ylabel="speed from the images (m/yr), every vector")


@styled()
def main() -> None:
    """Run the command line."""
    rows = read_comparison()
    figure, (cost, sites) = plt.subplots(1, 2, figsize=(9.5, 5), width_ratios=[3, 2])
    draw_cost(cost, rows)
    draw_sites(sites, rows)
    figure.legend(*cost.get_legend_handles_labels(), loc="outside lower center", ncols=3)
    figure.suptitle(f"{TITLE}. {CREDIT}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "rhone.png")


if __name__ == "__main__":
    main()
