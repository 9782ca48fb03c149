"""Choose a band within a file: by its number, by any usual name, or else the first sharp one."""

from itertools import groupby
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from gdiv.base.errors import InputError
from gdiv.pixels.enlargement import ENLARGED, SIDE, measure_enlargement
from gdiv.scenes.fetch import read_now
from gdiv.scenes.placing import metric_grid
from gdiv.scenes.rasters import Layer, frame_of_layer
from gdiv.scenes.sensors import find_band, rank_name

#: Note for files of several bands without a known name.
FIRST_BAND = (
    "no band is described as near infrared, so the first one is matched; choose another by its "
    "number: band=N, or --bands N. Bands with enlarged pixels are skipped"
)

#: Ranks below those of all names: the only band of a file, and the first of several.
ONLY, GUESSED = 100, 101


class Choice(NamedTuple):
    """The layer of a file that is taken for a band, and how well its name fits; 0 is best."""

    layer: Layer
    rank: int


def choose_layers(
    layers: list[Layer], name: str, band: str, needs_name: bool = False
) -> list[Choice]:
    """Choose the layer of a band at each time of a file; none if the file lacks that band.

    An empty `band` means the near infrared, or else any band, unless it `needs_name`.
    """
    exact = [each for each in layers if band and each.time and each.description == band]
    if exact and not exact[0].link.lower().count(".nc"):  # one of the dated bands of a series
        return [Choice(exact[0], 0)]
    by_time = sorted(layers, key=lambda each: each.time or pd.Timestamp.min)
    choices = []
    for _, group in groupby(by_time, lambda each: each.time):
        own = list(group)
        texts = [each.description for each in own]
        context = " ".join([name, *texts])
        is_variables = len({each.link for each in own}) > 1
        if number := find_band(texts, band, name):
            choice = Choice(own[number - 1], rank_name(texts[number - 1], band, context) or 0)
        elif len(own) == 1 and (rank := rank_name(name.partition("/")[2], band, name)) is not None:
            choice = Choice(own[0], rank)
        elif band or needs_name or is_variables:
            continue
        else:
            choice = Choice(own[0], ONLY) if len(own) == 1 else Choice(_find_finest(own), GUESSED)
        if choice.layer.fault:
            raise InputError(f"{name.partition('/')[2]} {choice.layer.fault}")
        choices.append(choice)
    return choices


def _find_finest(layers: list[Layer]) -> Layer:
    """Find the first band whose pixels are not enlarged; Sentinel-2's own first has 60 m."""
    grid = metric_grid(layers[0].grid)
    centre = grid[tuple(slice(max(n // 2 - SIDE, 0), min(n // 2 + SIDE, n)) for n in grid.shape.yx)]
    sizes: list[float] = []
    for layer in layers:
        image = read_now(describe_layer(Choice(layer, ONLY), layer.link), centre)
        sizes.append(measure_enlargement(np.nan_to_num(image)))
        if sizes[-1] == 1:
            break
    return layers[int(np.argmax(np.less(sizes, ENLARGED * min(sizes))))]


def describe_lack(layers: list[Layer], name: str, band: str) -> str:
    """State that a file lacks a band, and list those that it has."""
    texts = [each.description for each in layers if each.time == layers[0].time]
    own = ", ".join(f"{number} {text}".strip() for number, text in enumerate(texts, 1))
    wanted = band or "described as near infrared"
    return f"{name} has no band {wanted} among {own}; choose one: --bands NUMBER or NAME"


def describe_layer(choice: Choice, name: str) -> dict[str, Any]:
    """Make the columns of the table of files that a header gives."""
    layer = choice.layer
    metric = metric_grid(layer.grid, name)
    return layer._asdict() | {
        "id": name,
        "time": layer.time or pd.Timestamp(0),
        "band": layer.description,
        "rank": choice.rank,
        "nodata": frame_of_layer(layer),
        "metric": metric,
        "resolution": float(metric.affine.a),
    }
