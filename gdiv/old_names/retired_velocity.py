"""Released figures that the study no longer draws."""

from collections.abc import Sequence
from itertools import cycle
from typing import TYPE_CHECKING

import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
from matplotlib.figure import Figure

from gdiv.figures.panels import (
    FIGURE_WIDTH,
    GREY,
    MARKERS,
    SPEED,
    draw_colour_bar,
    speed_norm,
    styled,
)
from gdiv.flow.registry import matcher_colour, matcher_label

if TYPE_CHECKING:
    from gdiv.flow.training.scores import Sample


@styled()
def plot_error_by_displacement(tables: dict[str, pd.DataFrame]) -> Figure:
    """Plot the columns ``error`` against ``displacement`` (pixels), one line per matcher."""
    figure, axis = plt.subplots(figsize=(FIGURE_WIDTH, 3))
    for marker, (name, table) in zip(cycle(MARKERS), tables.items()):
        axis.plot(
            table.displacement,
            table.error,
            color=matcher_colour(name),
            marker=marker,
            label=matcher_label(name),
        )
    axis.set(xlabel="true displacement (px)", ylabel="mean error (px)")
    axis.set(xlim=(0, None), ylim=(0, None))
    figure.legend(loc="outside right upper")
    return figure


@styled()
def plot_drawn_pairs(samples: Sequence["Sample"]) -> Figure:
    """Plot both images and the displacement of generated samples, one column per sample."""
    lengths = [np.hypot(*flow) for _, flow in samples]
    norm = speed_norm(lengths, max(float(np.nanmax(length)) for length in lengths))
    figure, axes = plt.subplots(3, len(samples), figsize=(1.7 * len(samples), 5), squeeze=False)
    for column, (pair, _), length in zip(axes.T, samples, lengths, strict=True):
        column[0].imshow(pair[0], cmap=GREY)
        column[1].imshow(pair[1], cmap=GREY)
        picture = column[2].imshow(length, cmap=SPEED, norm=norm)
    for axis, label in zip(axes[:, 0], ("reference", "secondary", "displacement"), strict=True):
        axis.set_ylabel(label)
    for axis in axes.flat:
        axis.set(xticks=[], yticks=[])
    draw_colour_bar(figure, picture, axes[2], "displacement (px)", shrink=1)
    figure.suptitle("Random pairs for training (synthetic)")
    return figure
