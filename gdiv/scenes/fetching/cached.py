"""One band of one scene near the ice, fetched when it is first read and then kept in the cache."""

import threading
from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from numcodecs import Blosc

from gdiv.base.files import hash_parts, retry
from gdiv.catalog import Source
from gdiv.pixels.arrays import Image
from gdiv.scenes.clouds import to_view
from gdiv.scenes.fetching.lattice import Lattice, Square
from gdiv.scenes.files.cache import read_array, write_arrays
from gdiv.scenes.files.locations import cache_folder, stored_file
from gdiv.scenes.files.reprojection import CHUNK, Window
from gdiv.scenes.judging.pixels import DARK_PERCENTILE, describe_failure
from gdiv.scenes.stac.archive import SceneError
from gdiv.scenes.stac.assets import read_asset, void_of_role
from gdiv.scenes.stac.items import RESAMPLED, choose_offset, parse_item, parts_of, read_id

#: Folder in the user's cache, and the version of its files.
FOLDER = "scenes"
VERSION = 2
#: Squares along a side that one thread reads from an open file: 16 MB, in whole blocks of an
#: archive.
BATCH = 4
#: As small as zlib makes the squares, and several times faster.
CODEC = Blosc("zstd", clevel=1, shuffle=Blosc.SHUFFLE)
#: One lock per asset, so that the tasks of its squares fetch each only once.
_LOCKS: dict[str, threading.Lock] = defaultdict(threading.Lock)


class UnreadableError(Exception):
    """The files of a scene cannot be read; the message is a short reason."""


class CachedAsset:
    """The digital numbers of `read_asset` in the squares of a lattice, each in one file."""

    def __init__(
        self, item: dict[str, Any], source: Source, role: str, name: str, lattice: Lattice
    ) -> None:
        self.item, self.source, self.role, self.name = item, source, role, name
        self.lattice = lattice
        #: Value without data.
        self.void = void_of_role(source, role)
        files = [_identify(tile, name) for tile in parts_of(item)]
        meaning = (source.nodata, source.scale, source.offset, source.mask_kind)
        grid = self.lattice.grid
        pixels = (VERSION, files, str(grid.crs), float(grid.affine.a), meaning)
        self.key = hash_parts(repr(pixels))[:32]
        self._offset: tuple[float, str] | None = None

    def path(self, square: Square) -> Path:
        """Name the file in the cache of this machine, which may be a worker of a cluster."""
        return cache_folder(FOLDER) / f"{self.key}_{self.lattice.corners[square]}.npz"

    def missing(self) -> list[Square]:
        """List the squares that are not in the cache."""
        return [square for square in self.lattice.squares if not self.path(square).exists()]

    def read(self, square: Square) -> Image:
        """Read the part of a square that lies on the grid."""
        with _LOCKS[self.key]:
            inside = self.lattice.inside(square)
            stored = self._unpack(self.path(square), inside)
            return self._fetch(square)[inside] if stored is None else stored

    def _read_dark(self) -> float:
        """Find the number of the darkest ground, which reveals an offset; NaN without data."""
        parts, step = map(self.read, self.lattice.squares), len(self.lattice.squares)
        valid = np.concatenate([part[np.isfinite(part)][::step].copy() for part in parts])
        return float(np.percentile(valid, DARK_PERCENTILE)) if valid.size else np.nan

    def find_offset(self) -> tuple[float, str]:
        """Choose the offset of an image's reflectance, with the reason."""
        if self._offset is None:
            stated = parse_item(self.item, self.source.image).offset
            self._offset = choose_offset(stated, self.source.offset, self._read_dark())
        return self._offset

    def fetch(self) -> None:
        """Bring all squares into the cache."""
        for square in self.missing():
            if not self.path(square).exists():
                self.read(square)

    def _fetch(self, square: Square) -> Image:
        """Fetch a square, and the missing ones of its batch, which may share its block."""
        top, left = square - np.add(square, self.lattice.first) % BATCH
        near = [
            (y, x)
            for y, x in self.lattice.squares
            if 0 <= y - top < BATCH and 0 <= x - left < BATCH
        ]
        squares = [each for each in near if each == square or not self.path(each).exists()]
        grids = [self.lattice.grid_of(each) for each in squares]
        try:
            parts = retry(partial(read_asset, self.item, self.source, self.role, grids))
        except MemoryError:
            raise
        except Exception as error:  # any reader may fail
            link = self.item["assets"][self.name]["href"]
            raise UnreadableError(describe_failure(error, link)) from None
        for each, numbers in zip(squares, parts, strict=True):
            write_arrays(self.path(each), self._pack(numbers), compress=False)
        return parts[squares.index(square)]

    def _pack(self, numbers: Image) -> dict[str, Any]:
        """Compress a square; whole numbers take two bytes, with zero for NaN."""
        with np.errstate(invalid="ignore"):
            whole = np.fmax(numbers, 0).astype(np.uint16)
        is_whole = (
            self.role == "mask" or ((whole == numbers) & (whole > 0) | np.isnan(numbers)).all()
        )
        return {"blosc": np.frombuffer(CODEC.encode(whole if is_whole else numbers), np.uint8)}

    def _unpack(self, path: Path, window: Window) -> Image | None:
        """Read a part of a square; None if its file is missing or damaged."""
        if (packed := read_array(path, "blosc")) is None:
            return None
        content = CODEC.decode(packed)
        stored = np.frombuffer(content, "u2" if len(content) == 2 * CHUNK**2 else "f4")
        stored = stored.reshape(CHUNK, CHUNK)[window]
        if self.role == "mask" or stored.dtype != np.uint16:
            return stored
        return np.where(stored, stored, self.void)


@dataclass(frozen=True, repr=False)
class AssetReader:
    """A `gdiv.scenes.loading.Reader` of reflectance or classes, for the chunks of the lattice."""

    asset: CachedAsset
    image: CachedAsset  # of the same scene; it reveals the offset

    def __repr__(self) -> str:
        return f"{type(self).__name__} {self.asset.key} {self.asset.lattice.squares}"

    def __call__(self, window: Window) -> Any:
        asset = self.asset
        square = asset.lattice.square_of(window)
        if square not in asset.lattice.squares:
            return np.full([span.stop - span.start for span in window], asset.void)
        try:
            numbers = asset.read(square)
            if asset.role == "mask":
                return numbers
            offset, _ = self.image.find_offset()
        except UnreadableError as error:
            name = read_id(asset.item)
            raise SceneError(f"{name} {error}; try again, or leave this scene out") from None
        return numbers * np.float32(asset.source.scale) + np.float32(offset)


class ViewReader(AssetReader):
    """The same for the view of a classification."""

    def __call__(self, window: Window) -> Any:
        return to_view(super().__call__(window), self.asset.source.mask_kind)


def _identify(tile: dict[str, Any], name: str) -> tuple[object, ...]:
    """Link and version of a file. Archives give a new link to a scene that they process again."""
    asset = tile["assets"][name]
    file = stored_file(Path(asset["href"]))
    version = file.stat().st_mtime_ns if file.is_file() else asset.get("file:checksum")
    return asset["href"], version, asset.get("gdiv:band"), bool(tile.get(RESAMPLED))
