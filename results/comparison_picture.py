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
    "composites-autorift-16": ("#C2A5CF", "D"),
    "composites": (matcher_colour("learned-solver"), "^"),
    "clear-learned-solver": (matcher_colour("learned-solver"), "P"),
    "clear-autorift-16": ("#762A83", "X"),
    "zero": (INK, "|"),
    "composites-raft": (matcher_colour("raft"), "<"),
}
#: The stack, a network and the usual method, all with every scene as their input.
AT_SITES = ("stack", "composites-raft", "composites-autorift-16")


def _label(row: dict[str, Any]) -> str:
    return str(row["label"])


def draw_errors(axis: Axes, rows: dict[str, Any]) -> None:
    """Plot the error of some methods, the best first."""
    errors = {key: rows[key]["rhone-all"]["error"] for key in STYLES}
    keys = sorted(errors, key=errors.__getitem__, reverse=True)
    for place, key in enumerate(keys):
        (error, low, high), (colour, marker) = errors[key], STYLES[key]
        axis.hlines(place, low, high, colour, lw=1)
        axis.plot(error, place, marker, color=colour, ms=7)
    axis.set_yticks(range(len(keys)), [_label(rows[key]) for key in keys], fontsize=9)
    axis.set(xlim=(0, None), xlabel="vector error at 12 GPS sites (m/yr), with 95 % interval")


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
    figure, (errors, sites) = plt.subplots(1, 2, figsize=(9, 3.8))
    draw_errors(errors, rows)
    draw_sites(sites, rows)
    figure.suptitle(f"{TITLE}. {CREDIT}", x=0.01, ha="left")
    save_picture(figure, PUBLISHED / "rhone.png")


if __name__ == "__main__":
    main()
