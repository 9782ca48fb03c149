"""Divide a grid into the squares in which scenes are fetched and cached.

The squares begin at the corner of the scenes, like the blocks of their files, and not at that of
the grid. Another outline therefore needs the same squares.
"""

from itertools import product
from typing import TypeAlias

import numpy as np
from odc.geo.geobox import GeoBox

from gdiv.pixels.arrays import Mask
from gdiv.scenes.fetching.by_place import RIM
from gdiv.scenes.files.reprojection import CHUNK, Window

#: Row and column of a square.
Square: TypeAlias = tuple[int, int]


class Lattice:
    """The squares near the `wanted` pixels of a grid; one has its top left at `corner`."""

    def __init__(self, grid: GeoBox, wanted: Mask, corner: tuple[float, float]) -> None:
        self.grid = grid
        column, row = ~grid.affine @ corner
        #: Pixels by which the first square begins before the grid.
        self.lead = -round(row) % CHUNK, -round(column) % CHUNK
        #: Row and column of the first square, counted from the corner.
        self.first = -round(row) // CHUNK, -round(column) // CHUNK
        self.chunks = tuple(
            tuple(np.diff([0, *range(CHUNK - lead, side, CHUNK), side]).tolist())
            for lead, side in zip(self.lead, wanted.shape, strict=True)
        )
        rows, columns = (range(len(each)) for each in self.chunks)
        self.squares = [
            each for each in product(rows, columns) if wanted[self.window(each, RIM)].any()
        ]
        #: Map coordinates of each square's top left, as text.
        self.corners = {
            each: "{0.c:.2f}_{0.f:.2f}".format(self.grid_of(each).affine) for each in self.squares
        }

    def window(self, square: Square, rim: int = 0) -> Window:
        """Locate a square and a rim on the grid."""
        rows, columns = (
            slice(max(n * CHUNK - lead - rim, 0), min((n + 1) * CHUNK - lead + rim, side))
            for n, lead, side in zip(square, self.lead, self.grid.shape.yx, strict=True)
        )
        return rows, columns

    def square_of(self, window: Window) -> Square:
        """Find the square in which a window of the grid begins."""
        row, column = (span.start + lead for span, lead in zip(window, self.lead, strict=True))
        return row // CHUNK, column // CHUNK

    def inside(self, square: Square) -> Window:
        """Select the pixels of a square that lie on the grid."""
        rows, columns = (
            slice(span.start + lead - n * CHUNK, span.stop + lead - n * CHUNK)
            for span, n, lead in zip(self.window(square), square, self.lead, strict=True)
        )
        return rows, columns

    def grid_of(self, square: Square) -> GeoBox:
        """Make the grid of a whole square."""
        top, left = np.multiply(square, CHUNK) - self.lead
        return GeoBox((CHUNK, CHUNK), self.grid.translate_pix(left, top).affine, self.grid.crs)
