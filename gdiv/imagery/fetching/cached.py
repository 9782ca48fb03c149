"""One band of one scene near the ice, fetched when it is first read and then kept in the cache."""

import threading
from collections import defaultdict
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from gdiv.base.files import hash_parts, retry
from gdiv.base.parallel import load_in_task
from gdiv.catalog import Source
from gdiv.imagery.fetching import first_cache
from gdiv.imagery.fetching.lattice import Lattice, Square
from gdiv.imagery.files.cache import read_array, write_arrays
from gdiv.imagery.files.locations import cache_folder, stored_file
from gdiv.imagery.judging.pixels import DARK_PERCENTILE, describe_failure
from gdiv.imagery.stac.assets import MASK_VOID, load_asset
from gdiv.imagery.stac.items import RESAMPLED, parts_of
from gdiv.images.arrays import Image

#: Folder in the user's cache, and the version of its files.
FOLDER = "scenes"
VERSION = 2
#: Squares along a side that one thread reads from an open file: 16 MB, in whole blocks of an
#: archive.
BATCH = 4
#: One lock per asset, so that the tasks of its squares fetch each only once.
_LOCKS: dict[str, threading.Lock] = defaultdict(threading.Lock)


class UnreadableError(Exception):
    """The files of a scene cannot be read; the message is a short reason."""


class CachedAsset:
    """The digital numbers of `load_asset` in the squares of a lattice, each in one file."""

    def __init__(
        self, item: dict[str, Any], source: Source, role: str, name: str, lattices: list[Lattice]
    ) -> None:
        self.item, self.source, self.role, self.name = item, source, role, name
        self.lattice, self._old_lattice = lattices
        #: Value without data.
        self.void = np.uint16(MASK_VOID[source.mask_kind]) if role == "mask" else np.float32("nan")
        files = [_identify(tile, name) for tile in parts_of(item)]
        meaning = (source.nodata, source.scale, source.offset, source.mask_kind)
        grid = self.lattice.grid
        self.key = hash_parts(repr((VERSION, files, str(grid.crs), float(grid.affine.a), meaning)))[
            :32
        ]
        self._old_name = first_cache.name_file(files, meaning, self._old_lattice)
        self._dark: float | None = None

    def path(self, square: Square) -> Path:
        """Name the file in the cache of this machine, which may be a worker of a cluster."""
        corner = self.lattice.grid_of(square).affine
        return cache_folder(FOLDER) / f"{self.key}_{corner.c:.2f}_{corner.f:.2f}.npz"

    def missing(self) -> list[Square]:
        """List the squares that are not in the cache."""
        if (cache_folder(FOLDER) / self._old_name).exists():
            return []
        return [square for square in self.lattice.squares if not self.path(square).exists()]

    def read(self, square: Square) -> Image:
        """Read the part of a square that lies on the grid."""
        if (old := cache_folder(FOLDER) / self._old_name).exists():
            values = first_cache.read_window(
                old, self._old_lattice, self.lattice.window(square), self.void
            )
            if values is not None:
                return values
        with _LOCKS[self.key]:
            stored = read_array(self.path(square), "numbers")
            numbers = self._fetch(square) if stored is None else self._unpack(stored)
        return numbers[self.lattice.inside(square)]

    def read_dark(self) -> float:
        """Find the number of the darkest ground, which reveals an offset; NaN without data."""
        if self._dark is None:
            parts, step = map(self.read, self.lattice.squares), len(self.lattice.squares)
            valid = np.concatenate([part[np.isfinite(part)][::step].copy() for part in parts])
            self._dark = float(np.percentile(valid, DARK_PERCENTILE)) if valid.size else np.nan
        return self._dark

    def _fetch(self, square: Square) -> Image:
        """Fetch a square, and the missing ones of its batch, which may share its block."""
        top, left = square - np.add(square, self.lattice.first) % BATCH
        near = [
            (y, x)
            for y, x in self.lattice.squares
            if 0 <= y - top < BATCH and 0 <= x - left < BATCH
        ]
        squares = [each for each in near if each == square or not self.path(each).exists()]
        grid = self.lattice.grid_of((top, left), (BATCH, BATCH))
        try:
            lazy = load_asset([self.item], self.source, self.role, grid).data
            parts = retry(
                partial(load_in_task, [lazy.blocks[0, y - top, x - left] for y, x in squares])
            )
        except MemoryError:
            raise
        except Exception as error:  # any reader may fail
            link = self.item["assets"][self.name]["href"]
            raise UnreadableError(describe_failure(error, link)) from None
        for each, (numbers,) in zip(squares, parts, strict=True):
            write_arrays(self.path(each), {"numbers": self._pack(numbers)})
        return parts[squares.index(square)][0]

    def _pack(self, numbers: Image) -> Any:
        """Split whole numbers into their two bytes, which compress better than floats."""
        with np.errstate(invalid="ignore"):
            whole = np.where(np.isnan(numbers), 0, numbers).astype(np.uint16)
        packed = np.stack([whole >> 8, whole & 255]).astype(np.uint8)
        return packed if np.array_equal(self._unpack(packed), numbers, equal_nan=True) else numbers

    def _unpack(self, stored: Any) -> Image:
        if stored.ndim == 2:
            return stored
        whole = stored[0].astype(np.uint16) << 8 | stored[1]
        return whole if self.role == "mask" else np.where(whole, whole, self.void)


def _identify(tile: dict[str, Any], name: str) -> tuple[object, ...]:
    """Link and version of a file. Archives give a new link to a scene that they process again."""
    asset = tile["assets"][name]
    file = stored_file(Path(asset["href"]))
    version = file.stat().st_mtime_ns if file.is_file() else asset.get("file:checksum")
    return asset["href"], version, asset.get("gdiv:band"), bool(tile.get(RESAMPLED))
