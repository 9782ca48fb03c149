"""Divide the ice into blocks that fit the memory, where possible between the glaciers."""

import math
from collections.abc import Iterator
from itertools import pairwise
from typing import NamedTuple

import numpy as np

from gdiv.pixels.arrays import Mask, Window, overlap, shape_of, whole_of
from gdiv.stack.scene_contrast import SURROUNDINGS

#: Most pixels of ice and ground that are solved without a cut.
WHOLE = 2**20
#: Largest side of a cut block, and of the halo around it, pixels. The halo holds half of the
#: longest motion that is fitted, and two windows of the fit.
BLOCK = 768
HALO = 48
#: Side of a block with its halos, in halos. Wider ones would solve most pixels twice.
HALOS = 12
#: Bytes for the solver; with the libraries and the masks, a process stays below 2 GB.
BUDGET = 1.25e9
#: Peak bytes of the solver per pixel on or beside the ice, and per pixel of each scene. Fitted to
#: blocks full of ice, with 20 and with 200 scenes.
PIXEL_BYTES = 1800
SCENE_BYTES = 23
#: Bytes per pixel of an image, and the copies of a scene that exist beside its bands.
FLOAT_BYTES = 4
COPIES = 3


class Place(NamedTuple):
    """Position of a block on the grid."""

    window: Window  # that is solved
    frame: Window  # towards whose edges its weight fades; it contains the window


def place_blocks(ice: Mask, scenes: int, bands: int) -> list[Place]:
    """Place the blocks of a stack; the more scenes it has, the smaller they are."""
    depth = _depth(scenes, bands)
    waiting = [_around_ice(ice, whole_of(ice.shape), SURROUNDINGS)]
    if _fits(ice[waiting[0]], depth):
        return [Place(waiting[0], waiting[0])]
    places = []
    while waiting:
        window = waiting.pop()
        if parts := _split_at_gaps(ice, window):
            waiting += reversed(parts)
        elif _fits(ice[window], depth):
            places.append(Place(window, window))
        else:
            places += _cut(ice, window, depth)
    return places


def estimate_block(ice: Mask, scenes: int, bands: int) -> int:
    """Estimate the peak bytes of the solver in one block."""
    return _bytes(ice, _depth(scenes, bands))


def holds_second_search(ice: Mask, scenes: int) -> bool:
    """Check that a block leaves enough of the budget for two searches of its ice at once."""
    return estimate_block(ice, scenes, 1) + PIXEL_BYTES * int(ice.sum()) <= BUDGET


def _depth(scenes: int, bands: int) -> int:
    return scenes * max(SCENE_BYTES, FLOAT_BYTES * (bands + COPIES))


def _bytes(ice: Mask, depth: int) -> int:
    used = min(2 * int(ice.sum()), ice.size)  # a valley glacier has as much ground as ice
    return depth * ice.size + PIXEL_BYTES * used


def _fits(ice: Mask, depth: int) -> bool:
    return ice.size <= WHOLE and _bytes(ice, depth) <= BUDGET


def _lines_with_ice(ice: Mask, window: Window, axis: int) -> list[int]:
    return list(map(int, window[axis].start + np.flatnonzero(ice[window].any(1 - axis))))


def _around_ice(ice: Mask, window: Window, margin: int) -> Window:
    rows, columns = (_lines_with_ice(ice, window, axis) for axis in (0, 1))
    box = slice(rows[0], rows[-1] + 1), slice(columns[0], columns[-1] + 1)
    return overlap(box, window, margin)


def _split_at_gaps(ice: Mask, window: Window) -> list[Window]:
    """Split along strips without ice, which needs no halo; empty if there is none."""
    for axis in (0, 1):
        lines = _lines_with_ice(ice, window, axis)
        gaps = [(a + b + 1) // 2 for a, b in pairwise(lines) if b - a > 2 * SURROUNDINGS]
        if gaps:
            strips = (
                slice(*ends) for ends in pairwise([window[axis].start, *gaps, window[axis].stop])
            )
            parts = ((window[0], each) if axis else (each, window[1]) for each in strips)
            return [_around_ice(ice, part, SURROUNDINGS) for part in parts]
    return []


def _cut(ice: Mask, window: Window, depth: int) -> Iterator[Place]:
    """Cut connected ice into strips across its length, and each into as few blocks as fit."""
    side = math.isqrt(int(BUDGET / (depth + PIXEL_BYTES)))
    halo = min(HALO, side // HALOS)
    along = int(np.argmax(shape_of(window)))

    def place(core: Window) -> Place:
        needed = overlap(core, window, halo)
        return Place(_around_ice(ice, needed, SURROUNDINGS), needed)

    def pieces(outer: Window, axis: int, longest: int) -> list[Window]:
        cores = ((outer[0], n) if axis else (n, outer[1]) for n in _divide(outer[axis], longest))
        return [_around_ice(ice, core, 0) for core in cores if ice[core].any()]

    for strip in pieces(window, along, min(BLOCK, side - 2 * halo)):
        for longest in range(BLOCK, 0, -halo):
            places = [place(core) for core in pieces(strip, 1 - along, longest)]
            if all(_bytes(ice[each.window], depth) <= BUDGET for each in places):
                break
        yield from places


def _divide(span: slice, longest: int) -> list[slice]:
    count = math.ceil((span.stop - span.start) / longest)
    edges = np.linspace(span.start, span.stop, count + 1).astype(int)
    return [slice(*ends) for ends in pairwise(edges.tolist())]
