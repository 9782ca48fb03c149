"""Choose a band within a file: by any usual name, by its number, or else the first sharp one."""

from collections.abc import Callable, Hashable, Iterable
from typing import Any, NamedTuple, TypeVar

import numpy as np

from gdiv.pixels.enlargement import ENLARGED, SIDE, measure_enlargement
from gdiv.scenes.rasters import Layer, find_frames, open_raster
from gdiv.scenes.sensors import find_band, is_mask, rank_name

#: A row of the table of files of `gdiv.scenes.load`, while it is being made.
Row = dict[str, Any]
Thing = TypeVar("Thing")

#: Note for files of several bands without a known name.
FIRST_BAND = (
    "no band is described as near infrared, so the first one is matched; choose another by its "
    "number: band=N, or --bands N. Bands with enlarged pixels are skipped"
)
CHOOSE_BAND = "choose one: --bands NUMBER or NAME"

#: Ranks below those of all names: a number, the only band of a file, and the first of several.
BY_NUMBER, ONLY, GUESSED = 100, 101, 102


class Choice(NamedTuple):
    """The layer of a file that is taken for a band, and how well its name fits; 0 is best."""

    layer: Layer
    rank: int
    #: Descriptions of all layers of the file at that time, which its tiles share.
    bands: tuple[str, ...] = ()


def group_by(things: Iterable[Thing], key: Callable[[Thing], Hashable]) -> list[list[Thing]]:
    """Group things by a key, in their order."""
    groups: dict[Hashable, list[Thing]] = {}
    for thing in things:
        groups.setdefault(key(thing), []).append(thing)
    return list(groups.values())


def choose_layers(layers: list[Layer], band: str, name: str, folder: str) -> list[Choice]:
    """Choose the layer of a band at each time of a file; none if the file lacks that band.

    An empty `band` means the near infrared, or else any band. The `name` of the file may name its
    only band, and it or its `folder` may name the sensor.
    """
    times = group_by(layers, lambda layer: layer.time)
    if len(times) > 1 and not layers[0].is_variable:  # a number or a full name is one dated band
        for layer in layers:
            if band in (layer.description, str(layer.number)):
                return [Choice(layer, 0)]
    return [
        choice._replace(bands=tuple(layer.description for layer in own))
        for own in times
        if (choice := _choose_layer(own, band, name, f"{folder}/{name}"))
    ]


def _choose_layer(layers: list[Layer], band: str, name: str, context: str) -> Choice | None:
    texts = [layer.description for layer in layers]
    number = find_band(texts, band, context)
    if number and not band.isdecimal():
        rank = rank_name(texts[number - 1], band, " ".join([context, *texts]))
        return Choice(layers[number - 1], rank or 0)

    images = [layer for layer in layers if not is_mask(layer.description)] or layers
    rank = rank_name(name, band, context)
    if len(images) == 1 and rank is not None:
        return Choice(images[0], rank)
    if band:
        return Choice(layers[number - 1], BY_NUMBER) if number else None
    if len(images) == 1:
        return Choice(images[0], ONLY)
    # The order of variables means nothing.
    is_ordered = all(layer.link == images[0].link for layer in images)
    return Choice(_find_sharp(images), GUESSED) if is_ordered else None


def _find_sharp(layers: list[Layer]) -> Layer:
    """Find the first band whose pixels are not enlarged; Sentinel-2's own first has 60 m."""
    sizes: list[float] = []
    with open_raster(layers[0].link, any_format=True) as file:
        centre = tuple((max(n // 2 - SIDE, 0), min(n // 2 + SIDE, n)) for n in file.shape)
        for layer in layers:
            sizes.append(measure_enlargement(file.read(layer.number, window=centre).real))
            if sizes[-1] == 1:
                break
    is_sharp = np.less(sizes, ENLARGED * min(sizes))
    return layers[int(is_sharp.argmax())]


def describe_lack(layers: list[Layer], band: str) -> str:
    """Continue a sentence about a file that lacks a band, with those that it has."""
    texts = [layer.description for layer in layers if layer.time == layers[0].time]
    own = ", ".join(f"{number} {text}".strip() for number, text in enumerate(texts, 1))
    return f"has no band {band or 'described as near infrared'} among {own}"


def make_row(choice: Choice, name: str) -> Row:
    """Make the columns of the table of files that a header gives."""
    layer, rank, bands = choice
    return layer._asdict() | {"id": name, "band": "image", "rank": rank, "bands": bands}


def add_frames(rows: Iterable[Row]) -> None:
    """Give each row the value of its frame as ``nodata``; each file is opened once."""
    for own in group_by(rows, lambda row: row["link"]):
        frames = find_frames(own[0]["link"], [row["number"] for row in own])
        for row, frame in zip(own, frames, strict=True):
            row["nodata"] = frame
