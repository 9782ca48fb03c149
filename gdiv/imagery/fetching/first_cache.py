"""Read the cache of release 0.3, which kept each band of a scene on one grid in one file."""

from pathlib import Path
from typing import Any

import numpy as np

from gdiv.base.files import hash_parts
from gdiv.imagery.fetching.lattice import Lattice
from gdiv.imagery.files.cache import read_array
from gdiv.imagery.files.reprojection import Window


def name_file(files: object, meaning: object, lattice: Lattice) -> str:
    """Name the file of an asset; the `lattice` begins at the corner of its grid."""
    grid = lattice.grid
    pixels = (str(grid.crs), [*map(float, grid.affine)], grid.shape.yx)
    return f"{hash_parts(repr((1, files, pixels, lattice.squares, meaning)))[:32]}.npz"


def read_window(path: Path, lattice: Lattice, window: Window, void: Any) -> Any:
    """Read a window of the grid; None if the file is damaged."""
    rows, columns = (np.arange(span.start, span.stop) for span in window)
    values = np.full((len(rows), len(columns)), void)
    for square in lattice.squares:
        y, x = lattice.window(square)
        down, across = (
            (rows >= y.start) & (rows < y.stop),
            (columns >= x.start) & (columns < x.stop),
        )
        if down.any() and across.any():
            if (stored := read_array(path, str(square))) is None:
                return None
            values[np.ix_(down, across)] = stored[
                np.ix_(rows[down] - y.start, columns[across] - x.start)
            ]
    return values
