"""A layout with margins in inches, for the figures that every command draws.

Matplotlib's constrained layout measures every label several times, which takes as long as drawing.
"""

import numpy as np
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.layout_engine import LayoutEngine
from matplotlib.transforms import Bbox

# Lengths are in inches, for the fonts of `gdiv.figures.panels.STYLE`.
#: Gap between two parts, and at the edge of the figure.
GAP = 0.05
#: Height of a title, of a label, and of ticks with their numbers.
LINE = 0.2
#: Width of a tick with its padding, and of a character of its number.
TICK, DIGIT = 0.12, 0.065
#: Room for the half of the last number of a horizontal axis that lies beyond it.
OVERHANG = 0.12
#: Length of a colour bar over its width.
BAR_ASPECT = 25
#: Smallest side of a panel, which remains if the labels fill the figure.
SMALLEST = 0.1


class InchLayout(LayoutEngine):
    """Arrange a grid of equal panels and their colour bars, below a title and above a legend."""

    _adjust_compatible = False
    _colorbar_gridspec = False

    def __init__(self) -> None:
        super().__init__()
        self._bars: dict[Axes, tuple[Axes, float]] = {}

    def add_bar(self, panel: Axes, length: float) -> Axes:
        """Add the axes of a colour bar to the right of a panel, along a part of its height."""
        bar = panel.figure.add_axes((0, 0, 1, 1))
        self._bars[panel] = bar, length
        return bar

    def execute(self, fig: Figure) -> None:
        """Place all axes; Matplotlib calls this before it draws."""
        room = _find_room(fig)
        for _ in range(2):  # the numbers of an axis depend on its length
            self._place(fig, room)

    def _place(self, fig: Figure, room: Bbox) -> None:
        panels = {axis: spec for axis in fig.axes if (spec := axis.get_subplotspec())}
        if not panels:
            return
        first = next(iter(panels))
        rows, columns, *_ = panels[first].get_geometry()
        left, bottom, right, top = np.max([self._margins(panel) for panel in panels], axis=0)
        top += GAP * (rows > 1)  # for the ticks of the row above; only the last has labels
        tallest = max((room.height - bottom) / rows - top, SMALLEST)
        bar_length = tallest * max((length for _, length in self._bars.values()), default=0)
        right += bar_length / BAR_ASPECT
        width, height = max(room.width / columns - left - right, SMALLEST), tallest
        if first.get_aspect() != "auto":
            width = min(width, tallest / first.get_data_ratio())
            height = width * first.get_data_ratio()
        spare_x = room.width - columns * (left + width + right)
        to_figure = fig.dpi_scale_trans + fig.transFigure.inverted()
        for panel, spec in panels.items():
            x = room.x0 + spare_x / 2 + left + spec.colspan.start * (left + width + right)
            middle = room.y1 - (spec.rowspan.start + 1) * (top + tallest) + tallest / 2
            boxes = {panel: (x, middle - height / 2, width, height)}
            if panel in self._bars:
                size = bar_length / BAR_ASPECT, bar_length
                boxes[self._bars[panel][0]] = (x + width + 2 * GAP, middle - bar_length / 2, *size)
            for axis, bounds in boxes.items():
                axis.set_position(Bbox.from_bounds(*bounds).transformed(to_figure))
                axis.set_in_layout(True)  # set_position takes it out of the tight box

    def _margins(self, panel: Axes) -> tuple[float, float, float, float]:
        """Room for the labels to the left, below, to the right and above a panel."""
        left = _width_of_labels(panel)
        right = (
            2 * GAP + _width_of_labels(self._bars[panel][0]) if panel in self._bars else OVERHANG
        )
        return (
            left,
            LINE * (bool(left) + bool(panel.get_xlabel())),
            right,
            GAP + LINE * bool(panel.get_title("left") or panel.get_title()),
        )


def _width_of_labels(axis: Axes) -> float:
    """Estimate the width of the numbers and the label of a vertical axis by counting characters."""
    numbers = axis.yaxis.get_major_formatter().format_ticks(list(axis.get_yticks()))
    widths = (TICK + DIGIT * len(number) for number in numbers)
    return max(widths, default=0) + LINE * bool(axis.get_ylabel())


def _find_room(figure: Figure) -> Bbox:
    """Move the title of a figure to its top, and return the inches that it and a legend leave."""
    width, height = figure.get_size_inches()
    top = height
    for text in figure.texts:
        if text.get_text() == figure.get_suptitle():
            text.set_y(1 - GAP / height)
            top -= GAP + text.get_window_extent().height / figure.dpi
    legends = [legend.get_window_extent().y1 / figure.dpi for legend in figure.legends]
    return Bbox.from_extents(GAP, GAP + max(legends, default=0), width - GAP, top)
