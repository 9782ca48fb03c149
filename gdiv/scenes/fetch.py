"""Download the squares of a file that lie near the ice, once, into a disposable cache.

After a failed request, the next run therefore resumes.
"""

import math
import shutil
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import product
from pathlib import Path
from statistics import mean
from typing import Any

import dask.array as da
import numpy as np
import pandas as pd
import rasterio
from dask.utils import SerializableLock
from numcodecs import Blosc
from odc.geo.geobox import GeoBox
from rasterio.io import DatasetReader

from gdiv.base.errors import FixableError, list_causes, raise_if_out_of_memory, short_message
from gdiv.base.files import cache_folder, hash_parts
from gdiv.base.safe_writing import remove_other_versions, replacing
from gdiv.geo.buckets import bucket_options, describe_access, sign_link
from gdiv.geo.grid import cover
from gdiv.geo.rasters import DamageError, gdal_options, is_remote, open_raster
from gdiv.geo.sensors import CLASSES
from gdiv.pixels.arrays import Image, Mask, Window, shape_of
from gdiv.scenes.load import CHUNK, HEADER, File, read_numbers, request_numbers
from gdiv.scenes.remote_versions import read_version, renew_version, with_versioned_link

#: Row and column of a square, counted from the corner of the scenes.
Square = tuple[int, int]

#: Folder in the user's cache.
FOLDER = "scenes"

#: Ground that is read around the ice, pixels. The stack uses 40; the rest frames its maps.
RIM = 60

#: Squares along a side of a block of Sentinel-2 in the archives, and along a side of a batch, which
#: is read from one open file: 16 MB.
BLOCK, BATCH = 2, 4

#: As small as zlib makes the squares, and several times faster.
CODEC = Blosc("zstd", clevel=1, shuffle=Blosc.SHUFFLE)

#: Approximate bytes per pixel of a compressed band, and of a classification.
BAND_BYTES, CLASS_BYTES = 1.5, 0.05

#: Files of a band whose headers are read for an estimate.
SAMPLED = 5

#: Remedies for a damaged file in a lazy cube, and for a full cache.
LEAVE_OUT = "leave this scene out, as gdiv.open_glacier does with fetch=True"
ADVICE = (
    "free some space, or set XDG_CACHE_HOME to a folder on another disk, and repeat the command to "
    "resume"
)


class CacheError(FixableError):
    """The cache has no room; no other server or copy would help."""


class Tiling:
    """The squares of a grid that lie near the `wanted` pixels, by default all.

    One square begins at `corner`, as the blocks of the files do. Another outline therefore needs
    the same squares. Local `files` are not cached, and get larger squares, which read faster.
    """

    def __init__(
        self,
        files: pd.DataFrame,
        grid: GeoBox,
        wanted: Mask | None = None,
        corner: tuple[float, float] | None = None,
    ) -> None:
        self.grid = grid
        self.side = side = CHUNK if any(map(is_remote, files.link)) else BLOCK * CHUNK
        column, row = ~grid.affine @ corner if corner else (0, 0)
        #: Position of the grid's first pixel from the corner.
        self.start = top, left = -round(row), -round(column)
        rows = range(top // side, (top + grid.height - 1) // side + 1)
        columns = range(left // side, (left + grid.width - 1) // side + 1)

        heights = tuple(shape_of(self.window((row, 0)))[0] for row in rows)
        widths = tuple(shape_of(self.window((0, column)))[1] for column in columns)
        self.chunks = heights, widths
        self.squares = [
            square
            for square in product(rows, columns)
            if wanted is None or wanted[self.window(square, RIM)].any()
        ]
        self._checked: set[str] = set()

    def check_version(self, file: File) -> None:
        """Find out whether a file has been replaced; once for each cube, not for each square."""
        with SerializableLock(f"{file['link']} version"):
            if file["link"] not in self._checked:
                renew_version(file)
                self._checked.add(file["link"])

    def locate(self, square: Square) -> tuple[int, int]:
        """Find the row and the column of the grid at which a square begins, perhaps before it."""
        return square[0] * self.side - self.start[0], square[1] * self.side - self.start[1]

    def window(self, square: Square, rim: int = 0) -> Window:
        """Select the pixels of the grid within a square and a rim."""
        top, left = self.locate(square)
        rows = slice(max(top - rim, 0), min(top + self.side + rim, self.grid.height))
        columns = slice(max(left - rim, 0), min(left + self.side + rim, self.grid.width))
        return rows, columns

    def find_squares(self, window: Window) -> list[Square]:
        """List the `squares` that overlap a window of the grid."""
        rows, columns = (
            range((start + part.start) // self.side, (start + part.stop - 1) // self.side + 1)
            for start, part in zip(self.start, window, strict=True)
        )
        return [square for square in product(rows, columns) if square in self.squares]

    def grid_of(self, squares: Sequence[Square]) -> GeoBox:
        """Make the grid that spans some whole squares."""
        corners = np.array([self.locate(square) for square in squares])
        top, left = corners.min(0)
        height, width = np.ptp(corners, axis=0) + self.side
        return GeoBox((height, width), self.grid.translate_pix(left, top).affine, self.grid.crs)


def one_per_chunk(things: Sequence[Any]) -> da.Array:
    """Make a lazy array of objects, so that a task gets only its own."""
    array: da.Array = da.from_array(np.fromiter(things, object, len(things)), chunks=1)
    return array


@contextmanager
def advising_to_fetch() -> Iterator[None]:
    """Add the remedy to the error of a damaged file; a lazy cube cannot drop its scene."""
    try:
        yield
    except DamageError as error:
        raise DamageError(f"{error}; {LEAVE_OUT}") from None


def read_square(file: File, tiling: Tiling, square: Square) -> Image:
    """Read the numbers of the part of a square that lies on the grid, now."""
    window = tiling.window(square)
    if not is_remote(file["link"]):
        return read_now(file, tiling.grid[window])

    tiling.check_version(file)
    # The tasks of neighbouring squares wait for each other, so that each is fetched only once.
    with SerializableLock(f"{file['link']} {_batch_of(square)}"):
        (path,) = _cached_paths(file, tiling, [square])
        numbers = _read_cached(path)
        if numbers is None:
            numbers = _fetch_batch(file, tiling, square)
    top, left = (max(-start, 0) for start in tiling.locate(square))
    height, width = shape_of(window)
    return numbers[top : top + height, left : left + width]


def read_now(file: File, grid: GeoBox) -> Image:
    """Read the numbers of a file on a grid at once, without the cache."""
    lazy = read_numbers([file], grid, max(grid.shape), gdal_options(file["link"]))
    try:
        numbers: Image = lazy.compute(scheduler="synchronous", optimize_graph=False)[0]
    except RuntimeError as error:
        raise_if_out_of_memory(error)
        reason = short_message(list_causes(error)[-1])
        raise DamageError(f"{file['id']} could not be read ({reason})") from None
    return numbers


def _batch_of(square: Square) -> Square:
    return square[0] // BATCH, square[1] // BATCH


def _fetch_batch(file: File, tiling: Tiling, square: Square) -> Image:
    """Fetch a square, with the missing ones that may share a block of the file with it."""
    batch = [each for each in tiling.squares if _batch_of(each) == _batch_of(square)]
    squares = sorted({square, *list_missing(file, tiling, batch)})
    top, left = np.min(squares, axis=0)
    chunks = [(row - top, column - left) for row, column in squares]
    parts = request_numbers(with_versioned_link(file), tiling.grid_of(squares), chunks)
    paths = _cached_paths(file, tiling, squares)
    remove_other_versions(paths[0].parent)
    for path, numbers in zip(paths, parts, strict=True):
        _write_cached(path, numbers)
    return parts[squares.index(square)]


def _cached_paths(file: File, tiling: Tiling, squares: Sequence[Square]) -> list[Path]:
    """Name squares in the cache of this machine, in a folder for each file and version."""
    grid = tiling.grid
    content = [str(file[key]) for key in ("number", "band", "nodata")]
    names = file["link"], read_version(file), repr([*content, str(grid.crs), float(grid.affine.a)])
    stem = cache_folder(FOLDER).joinpath(*(hash_parts(name)[:20] for name in names))
    corners = [grid.affine @ (left, top) for top, left in map(tiling.locate, squares)]
    return [Path(f"{stem}_{east:.2f}_{north:.2f}.npz") for east, north in corners]


def list_missing(file: File, tiling: Tiling, squares: Sequence[Square]) -> list[Square]:
    """List those of some squares that are not in the cache; all of a local file."""
    if not (squares and is_remote(file["link"])):
        return list(squares)
    paths = _cached_paths(file, tiling, squares)
    return [square for square, path in zip(squares, paths, strict=True) if not path.exists()]


def _read_cached(path: Path) -> Image | None:
    """Read a square; None if its file is missing, or fails its checksum."""
    try:
        with path.open("rb") as file, np.load(file) as members:
            packed = members["blosc"]
    except (OSError, EOFError, ValueError, KeyError, zipfile.BadZipFile):
        return None
    content = CODEC.decode(packed)
    if len(content) > 2 * CHUNK**2:
        return np.frombuffer(content, np.float32).reshape(CHUNK, CHUNK)
    whole = np.frombuffer(content, np.uint16).reshape(CHUNK, CHUNK)
    numbers = whole.astype(np.float32)
    numbers[whole == 0] = np.nan
    return numbers


def _write_cached(path: Path, numbers: Image) -> None:
    """Compress a square; whole numbers take two bytes, with zero for NaN."""
    with np.errstate(invalid="ignore"):
        whole = np.fmax(numbers, 0).astype(np.uint16)
    is_whole = ((whole == numbers) & (whole > 0) | np.isnan(numbers)).all()
    packed = np.frombuffer(CODEC.encode(whole if is_whole else numbers), np.uint8)
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        with replacing(path) as partial:
            np.savez(partial, blosc=packed)
    except OSError as error:
        raise CacheError(
            f"cannot write to the cache {path.parent} ({error.strerror}); {ADVICE}"
        ) from None


def require_room(size: float) -> None:
    """Raise a `CacheError` unless the cache has room for some bytes."""
    free = shutil.disk_usage(cache_folder()).free
    if size > free:
        raise CacheError(
            f"the cache {cache_folder()} needs {size / 1e9:.1f} GB, but {free / 1e9:.1f} GB are "
            f"free; {ADVICE}"
        )


def estimate_bytes(files: Sequence[File], tiling: Tiling) -> tuple[float, float]:
    """Estimate the bytes of one band that are still to read, and those that the cache gains.

    The sizes of the blocks come from the headers of a few files, or else are typical ones.
    """
    listed = ((file, list_missing(file, tiling, tiling.squares)) for file in files)
    missing = [(file, squares) for file, squares in listed if squares]
    if not missing:
        return 0.0, 0.0
    sample = missing[:: max(len(missing) // SAMPLED, 1)][:SAMPLED]
    try:
        sizes = [_measure(file, tiling, squares) / len(squares) for file, squares in sample]
    except OSError:  # the download reports the fault
        sizes = [_typical_bytes(file, tiling, squares) / len(squares) for file, squares in sample]

    download = mean(sizes) * sum(len(squares) for _, squares in missing)
    # The cache compresses like the archive, but omits the squares of a block that are far away.
    cached = sum(len(squares) for file, squares in missing if is_remote(file["link"]))
    return download, min(download, cached * CHUNK**2 * BAND_BYTES)


def _typical_bytes(file: File, tiling: Tiling, squares: Sequence[Square]) -> float:
    blocks = {(row // BLOCK, column // BLOCK) for row, column in squares}
    pixels = len(blocks) * (BLOCK * tiling.side) ** 2
    return pixels * (CLASS_BYTES if file["band"] in CLASSES else BAND_BYTES)


def _measure(file: File, tiling: Tiling, squares: Sequence[Square]) -> float:
    """Bytes of the header of a GeoTIFF and of its blocks that some squares touch."""
    if describe_access(file["link"], file["bucket"]):  # a request may cost money
        return _typical_bytes(file, tiling, squares)
    link = sign_link(file["link"]) if file["is_signed"] else file["link"]
    with rasterio.Env(**bucket_options(file["bucket"])), open_raster(link) as header:
        if header.driver != "GTiff" or not header.crs:  # JPEG 2000 states no sizes
            return _typical_bytes(file, tiling, squares)
        return HEADER + _measure_blocks(header, [tiling.grid_of([each]) for each in squares])


def _measure_blocks(header: DatasetReader, grids: Sequence[GeoBox]) -> int:
    # A coarser grid is read from the first overview, whose blocks cover twice as many pixels.
    is_coarse = grids[0].affine.a >= 2 * header.res[0] and bool(header.overviews(1))
    height, width = np.multiply(header.block_shapes[0], 2 if is_coarse else 1)
    stored = GeoBox(header.shape, header.transform, header.crs)
    blocks: set[tuple[int, int]] = set()
    for grid in grids:
        rows, columns = cover(stored, grid)
        down = range(rows.start // height, math.ceil(rows.stop / height))
        across = range(columns.start // width, math.ceil(columns.stop / width))
        blocks.update(product(down, across))

    overview = 0 if is_coarse else None
    tags = (f"BLOCK_SIZE_{column}_{row}" for row, column in blocks)
    # The empty blocks of a sparse file have no size.
    return sum(int(header.get_tag_item(tag, "TIFF", bidx=1, ovr=overview) or 0) for tag in tags)
