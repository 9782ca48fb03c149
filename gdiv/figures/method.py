"""A diagram of the parts of RAFT."""

from typing import Any

import matplotlib.pyplot as plt
from matplotlib.figure import Figure

from gdiv.figures.panels import BLUE, FIGURE_WIDTH, INK, styled

#: Text and position of each part of RAFT.
PARTS = {
    "reference": ("reference\nimage", 0, 1),
    "secondary": ("secondary\nimage", 0, 2),
    "features": ("feature\nencoder", 1, 2),
    "context": ("context\nencoder", 1, 0),
    "costs": ("cost volume:\nsimilarity of all\npairs of places", 2.15, 2),
    "lookup": ("lookup:\nthe costs around\nthe current flow", 3.5, 2),
    "unit": ("recurrent unit:\npredicts a step", 3.5, 0),
    "flow": ("flow:\nstarts at zero,\nadds each step", 4.8, 1),
}
LEARNED = ("features", "context", "unit")
ARROWS = (
    ("reference", "features"),
    ("secondary", "features"),
    ("reference", "context"),
    ("features", "costs"),
    ("costs", "lookup"),
    ("context", "unit"),
    ("lookup", "unit"),
    ("unit", "flow"),
    ("flow", "lookup"),
)


@styled()
def plot_raft() -> Figure:
    """Draw the parts of RAFT, and the loop in which it refines the flow.

    Returns
    -------
    matplotlib.figure.Figure
        The diagram; the parts with weights are blue.
    """
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 2.6))
    boxes = {}
    for name, (text, x, y) in PARTS.items():
        fill, ink = (BLUE, "white") if name in LEARNED else ("white", INK)
        box = {"boxstyle": "round,pad=0.5", "facecolor": fill, "edgecolor": INK}
        boxes[name] = axis.text(x, y, text, color=ink, size=9, ha="center", va="center", bbox=box)
    for start, end in ARROWS:
        style: dict[str, Any] = {"arrowstyle": "-|>", "color": INK}
        style |= {"patchA": boxes[start].get_bbox_patch(), "patchB": boxes[end].get_bbox_patch()}
        axis.annotate("", PARTS[end][1:], PARTS[start][1:], arrowprops=style)
    axis.text(3.9, 1, "repeat", ha="center", va="center", style="italic")
    axis.set(xlim=(-0.45, 5.35), ylim=(-0.4, 2.5))
    axis.set_axis_off()
    figure.suptitle("RAFT. Only the blue parts have weights to learn.", fontsize=10)
    return figure
