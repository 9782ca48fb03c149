"""Interpolate the cells of blocks to the pixels of a window, and join them without a seam."""

from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

import cv2
import numpy as np

from gdiv.maps.flags import HALF
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, GROUND, ICE, Numbers, spread
from gdiv.pixels.windows import Window, overlap, shape_of, within
from gdiv.stack.layout import HALO, Place
from gdiv.stack.one_block import Block

#: Function that gives one value for each cell of a block.
Values = Callable[[Block], Any]


class _Zone(NamedTuple):
    """The ice or the ground of a block. All but `cells` have one value per pixel."""

    cells: Mask  # (rows, columns)
    source: Numbers  # position in the enlarged grid of cells
    target: Numbers  # position in the window
    coverage: Image  # by cells of the zone
    profile: Image
    fade: Image


class _Piece:
    """The pixels of a block in a window, with the work of the interpolation that maps share."""

    def __init__(self, place: Place, block: Block, window: Window) -> None:
        self.block = block
        common = overlap(place.window, window)
        self.source = within(common, place.window)
        self.target = within(common, window)
        self.fade = fade_frame(place.frame)[within(common, place.frame)]
        self.cell_profile = block.cells.average(block.profile)
        self.zones = list(self._find_zones(shape_of(window)))

    def enlarge(self, grid: Any) -> Image:
        side = CELL * self.block.findings.factor
        return np.asarray(cv2.resize(grid.astype(np.float32), None, fx=side, fy=side), np.float32)

    def _find_zones(self, shape: tuple[int, int]) -> Iterator[_Zone]:
        block = self.block
        seen, profile = (
            spread(each, np.ones_like(block.seen), block.findings.factor, block.ice.shape)
            for each in (block.seen, block.profile)
        )
        for zone, pixels in ((GROUND, ~block.ice), (ICE, block.ice)):
            cells = block.cells.zones == zone
            coverage = self.enlarge(cells)
            own = (pixels & (seen > 0))[self.source] & (coverage[self.source] > 0)
            if own.any():
                source = _positions(own, self.source, coverage.shape[1])
                target = _positions(own, self.target, shape[1])
                shaping = profile[self.source][own]
                yield _Zone(cells, source, target, coverage.take(source), shaping, self.fade[own])


class Blend:
    """Maps of a window from the blocks that reach into it; NaN far from the ice."""

    def __init__(self, blocks: Iterable[tuple[Place, Block]], window: Window) -> None:
        self._shape = shape_of(window)
        self._pieces = [_Piece(place, block, window) for place, block in blocks]

    def numbers(self, values: Values) -> Image:
        """Map values without a unit."""
        return self._join(values, is_length=False, shaped=False)

    def mask(self, values: Values) -> Mask:
        """Map a property that a cell has or lacks."""
        return self.numbers(values) >= HALF

    def lengths(self, values: Values, shaped: bool = False) -> Image:
        """Map values in the pixels of each block as pixels of the cube, perhaps along a profile."""
        return self._join(values, is_length=True, shaped=shaped)

    def vectors(self, values: Values, shaped: bool = False) -> Image:
        """Map two lengths per cell as (2, H, W)."""
        right = self.lengths(lambda block: values(block)[:, 0], shaped)
        down = self.lengths(lambda block: values(block)[:, 1], shaped)
        return np.stack([right, down])

    def lost(self, season: int) -> Mask:
        """Find the ice that has turned into water by a season."""
        votes, weights = np.zeros((2, *self._shape), np.float32)
        for piece in self._pieces:
            votes[piece.target] += piece.fade * (piece.block.lost[piece.source] <= season)
            weights[piece.target] += piece.fade
        return (votes >= HALF * weights) & (weights > 0)

    def _join(self, values: Values, is_length: bool, shaped: bool) -> Image:
        total, weights = np.zeros((2, np.prod(self._shape)), np.float32)
        for piece in self._pieces:
            block = piece.block
            own = values(block) / piece.cell_profile if shaped else values(block)
            grid = block.cells.to_grid(np.float32(own))
            for zone in piece.zones:
                pixels = piece.enlarge(np.where(zone.cells, grid, 0)).take(zone.source)
                pixels /= zone.coverage
                if shaped:
                    pixels = pixels * zone.profile
                if is_length:
                    pixels *= block.findings.factor
                known = np.isfinite(pixels)
                total[zone.target] += zone.fade * np.where(known, pixels, 0)
                weights[zone.target] += zone.fade * known
        with np.errstate(invalid="ignore"):
            return (total / weights).reshape(self._shape)


def fade_frame(frame: Window) -> Image:
    """Weights that fall smoothly to zero across the overlap of two blocks."""
    steps = (np.arange(1, side + 1) for side in shape_of(frame))
    rows, columns = (np.minimum(each, each[::-1]).clip(0, 2 * HALO) for each in steps)
    return np.outer(rows, columns).astype(np.float32) ** 2


def _positions(chosen: Mask, window: Window, width: int) -> Numbers:
    """Flat indices of some pixels of a window, in an image of a given width."""
    rows, columns = np.nonzero(chosen)
    return (rows + window[0].start) * width + columns + window[1].start
