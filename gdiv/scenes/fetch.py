"""Download the squares of a file that lie near the ice, once, into a disposable cache.

A failed request raises an UnreachableError, and the next run resumes from the cache. Only a file
that the server lacks, or that arrives damaged every time, raises a DamageError.
"""

import hashlib
import math
import re
import shutil
import threading
import time
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import nullcontext, suppress
from functools import cache
from itertools import product
from pathlib import Path
from statistics import mean
from typing import Any
from urllib.parse import urlsplit

import dask.array as da
import numpy as np
import pandas as pd
import rasterio
from dask.utils import SerializableLock
from numcodecs import Blosc
from odc.geo.geobox import GeoBox

from gdiv.base.errors import FixableError, UnreachableError
from gdiv.base.files import cache_folder, replacing, short_message
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.windows import Window, shape_of
from gdiv.scenes.access import bucket_options, describe_access, sign_link
from gdiv.scenes.load import CHUNK, File, read_numbers
from gdiv.scenes.placing import cover, make_grid
from gdiv.scenes.rasters import DamageError, gdal_options, is_remote, open_raster
from gdiv.scenes.sensors import CLASSES

#: Row and column of a square, counted from the corner of the scenes.
Square = tuple[int, int]

#: Folder in the user's cache.
FOLDER = "scenes"

#: Ground that is read around the ice, pixels. The stack uses 40; the rest frames its maps.
RIM = 60

#: Squares along a side that one request fetches: a block of Sentinel-2 in the archives.
BATCH = 2

#: As small as zlib makes the squares, and several times faster.
CODEC = Blosc("zstd", clevel=1, shuffle=Blosc.SHUFFLE)

#: Seconds before each further attempt. GDAL repeats a refused request itself, but not a cut one.
PAUSES = (1, 2)

#: GDAL's words for a file that is missing or no image, and for a request that has failed.
MISSING = re.compile(r"code\W+(404|410)|key does not exist|not recognized as", re.I)
REFUSED = re.compile(r"(code|status)\W+(0|[45]\d\d)\b|curl error", re.I)

#: Approximate bytes per pixel of a compressed band, and of a classification.
BAND_BYTES, CLASS_BYTES = 1.5, 0.05

#: Files of a band whose headers are read for an estimate, and the bytes of a header.
SAMPLED, HEADER = 5, 2**14

ADVICE = "free some space, or set XDG_CACHE_HOME to a folder on another disk; the command resumes"

#: NumPy parses the header of an array as Python, which version 3.11 cannot do in two threads.
_PARSING = threading.Lock()


class CacheError(FixableError):
    """The cache has no room; no other server or copy would help."""


class Lattice:
    """The squares of a grid that lie near the `wanted` pixels, by default all.

    One square begins at `corner`, as the blocks of the files do. Another outline therefore needs
    the same squares.
    """

    def __init__(
        self,
        grid: GeoBox,
        wanted: Mask | None = None,
        corner: tuple[float, float] | None = None,
        side: int = CHUNK,
    ) -> None:
        self.grid, self.side = grid, side
        column, row = ~grid.affine @ corner if corner else (0, 0)
        #: Position of the grid's first pixel from the corner.
        self.start = -round(row), -round(column)
        rows, columns = (
            range(first // side, (first + size - 1) // side + 1)
            for first, size in zip(self.start, grid.shape.yx, strict=True)
        )
        self.chunks = (
            tuple(shape_of(self.window((row, 0)))[0] for row in rows),
            tuple(shape_of(self.window((0, column)))[1] for column in columns),
        )
        self.squares = [
            square
            for square in product(rows, columns)
            if wanted is None or wanted[self.window(square, RIM)].any()
        ]

    def window(self, square: Square, rim: int = 0) -> Window:
        """Locate a square and a rim on the grid."""
        rows, columns = (
            slice(max(n * self.side - first - rim, 0), min((n + 1) * self.side - first + rim, size))
            for n, first, size in zip(square, self.start, self.grid.shape.yx, strict=True)
        )
        return rows, columns

    def grid_of(self, first: Square, last: Square | None = None) -> GeoBox:
        """Make the grid of a whole square, or of all from the first to the last."""
        top, left = np.multiply(first, self.side) - self.start
        shape = (np.subtract(last or first, first) + 1) * self.side
        return GeoBox(tuple(shape), self.grid.translate_pix(left, top).affine, self.grid.crs)


def make_lattice(files: pd.DataFrame, grid: GeoBox, wanted: Mask | None = None) -> Lattice:
    """Divide a grid for some files: from the corner of the westernmost, if they are remote."""
    if not any(map(is_remote, files.link)):
        return Lattice(grid, wanted, side=BATCH * CHUNK)
    corners = [
        (each.affine.c, each.affine.f) for each in files.grid if each and each.crs == grid.crs
    ]
    return Lattice(grid, wanted, min(corners, default=None))


def open_numbers(files: Sequence[File], lattice: Lattice) -> da.Array:
    """Open one band as `read_numbers` does; remote files go through the cache, square by square."""
    if not any(is_remote(file["link"]) for file in files):
        return read_numbers(files, lattice.grid)
    rows = np.empty(len(files), object)
    rows[:] = [dict(file) for file in files]
    y, x = (da.arange(sum(sizes), chunks=(sizes,)) for sizes in lattice.chunks)
    return da.blockwise(
        _read_chunk,
        "fyx",
        *(da.from_array(rows, chunks=1), "f", y, "y", x, "x"),
        lattice=lattice,
        meta=np.empty((0, 0, 0), np.float32),
    )


def _read_chunk(files: Any, rows: Any, columns: Any, lattice: Lattice) -> Image:
    top, left = np.add(lattice.start, (rows[0], columns[0])) // lattice.side
    if (top, left) not in lattice.squares:
        return np.full((1, len(rows), len(columns)), np.nan, np.float32)
    return read_square(files[0], lattice, (int(top), int(left)))[None]


def read_square(file: File, lattice: Lattice, square: Square) -> Image:
    """Read the numbers of the part of a square that lies on the grid, now."""
    part = lattice.grid[lattice.window(square)]
    if not is_remote(file["link"]):
        return read_now(file, part)

    # The tasks of neighbouring squares wait for each other, so that each is fetched only once.
    with SerializableLock(f"{file['link']} {np.floor_divide(square, BATCH)}"):
        numbers = _read_cached(*_cached_paths(file, lattice, [square]))
        numbers = _fetch_batch(file, lattice, square) if numbers is None else numbers
    top, left = np.maximum(lattice.start - np.multiply(square, lattice.side), 0)
    return numbers[top : top + part.height, left : left + part.width]


def read_now(file: File, grid: GeoBox) -> Image:
    """Read the numbers of a file on a grid at once, without the cache."""
    numbers = read_numbers([file], grid, max(grid.shape), gdal_options(file["link"]))
    try:
        return _compute(numbers)
    except RuntimeError as error:
        raise DamageError(f"{file['id']} could not be read ({_first_cause(error)})") from None


def _compute(numbers: da.Array) -> Image:
    image: Image = numbers.compute(scheduler="synchronous", optimize_graph=False)[0]
    return image


def _fetch_batch(file: File, lattice: Lattice, square: Square) -> Image:
    """Fetch a square, with the missing ones that may share a block of the file with it."""
    top, left = np.floor_divide(square, BATCH) * BATCH
    batch = product(range(top, top + BATCH), range(left, left + BATCH))
    missing = [square, *list_missing(file, lattice, [n for n in batch if n in lattice.squares])]
    first, last = tuple(np.min(missing, 0)), tuple(np.max(missing, 0))
    numbers = _request(file, lattice.grid_of(first, last))

    parts = {}
    for each in missing:
        row, column = np.subtract(each, first) * lattice.side
        parts[each] = numbers[row : row + lattice.side, column : column + lattice.side]
    for path, part in zip(_cached_paths(file, lattice, list(parts)), parts.values(), strict=True):
        _write_cached(path, part)
    return parts[square]


def _request(file: File, grid: GeoBox) -> Image:
    """Read a remote file on a grid, in several attempts, and tell damage from a failed request."""
    link = sign_link(file["link"]) if file["is_signed"] else file["link"]
    options = gdal_options(link) | bucket_options(file["bucket"])
    connections = file["bucket"] and file["bucket"].connections
    slot = _slots(urlsplit(link).netloc, connections) if connections else nullcontext()
    with slot, rasterio.Env(**options):
        for pause in (*PAUSES, None):
            try:
                with open_raster(link) as header:  # which refuses other formats than GeoTIFF
                    stored = make_grid(header.shape, header.crs, header.transform, file["id"])
                    located = {**file, "link": link, "grid": stored}
                    return _compute(read_numbers([located], grid, max(grid.shape), options))
            except (OSError, RuntimeError) as error:
                causes = " ".join(map(str, _list_causes(error)))
                reason = _first_cause(error)
                is_open = _reopen(link)
            is_missing = bool(MISSING.search(causes))
            if is_missing or not is_open or pause is None:
                break
            time.sleep(pause)

    fault = f"{file['id']} could not be read ({reason})"
    if is_missing or (is_open and not REFUSED.search(causes)):
        raise DamageError(fault)
    remedy = describe_access(file["link"], file["bucket"]) or "check the network"
    raise UnreachableError(f"{fault}; {remedy}, and repeat the command, which then resumes")


def _reopen(link: str) -> bool:
    """Make GDAL forget what it has of a file, such as a cut response; True if it then opens."""
    is_open = False
    for _ in range(2):  # the copy is dropped when the file is closed
        once = {"CPL_VSIL_CURL_NON_CACHED": "/vsi", "GDAL_HTTP_TIMEOUT": "5"}
        with suppress(OSError), rasterio.Env(**once), open_raster(link):
            is_open = True
    return is_open


def _list_causes(error: BaseException | None) -> Iterator[BaseException]:
    while error:
        yield error
        error = error.__cause__


def _first_cause(error: Exception) -> str:
    *_, first = _list_causes(error)
    return short_message(first)


@cache
def _slots(_bucket: str, connections: int) -> threading.Semaphore:
    return threading.Semaphore(connections)


def _cached_paths(file: File, lattice: Lattice, squares: Sequence[Square]) -> list[Path]:
    """Name squares in the cache of this machine, which may be a worker of a cluster."""
    step, _, left, _, _, top = lattice.grid.affine[:6]
    content = [file[key] for key in ("link", "version", "number", "band", "nodata")]
    identity = repr([*map(str, content), str(lattice.grid.crs), step]).encode()
    stem = cache_folder(FOLDER) / hashlib.sha256(identity).hexdigest()[:32]
    corners = (np.multiply(squares, lattice.side) - lattice.start) * step
    return [Path(f"{stem}_{left + east:.2f}_{top - south:.2f}.npz") for south, east in corners]


def list_missing(file: File, lattice: Lattice, squares: Sequence[Square]) -> list[Square]:
    """List those of some squares that are not in the cache; all of a local file."""
    if not (squares and is_remote(file["link"])):
        return list(squares)
    paths = _cached_paths(file, lattice, squares)
    return [square for square, path in zip(squares, paths, strict=True) if not path.exists()]


def _read_cached(path: Path) -> Image | None:
    """Read a square; None if its file is missing, or fails its checksum."""
    try:
        with path.open("rb") as file, np.load(file) as members, _PARSING:
            packed = members["blosc"]
    except (OSError, EOFError, ValueError, KeyError, zipfile.BadZipFile):
        return None
    return np.frombuffer(CODEC.decode(packed), np.float32).reshape(CHUNK, CHUNK)


def _write_cached(path: Path, numbers: Image) -> None:
    packed = np.frombuffer(CODEC.encode(np.ascontiguousarray(numbers)), np.uint8)
    try:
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


def estimate_bytes(files: Sequence[File], lattice: Lattice) -> tuple[float, float]:
    """Estimate the bytes of one band that are still to read, and those that the cache gains.

    The sizes of the blocks come from the headers of a few files, or else are typical ones.
    """
    missing = [(file, list_missing(file, lattice, lattice.squares)) for file in files]
    missing = [(file, squares) for file, squares in missing if squares]
    if not missing:
        return 0.0, 0.0
    sample = missing[:: max(len(missing) // SAMPLED, 1)][:SAMPLED]
    per_square = mean(_measure(file, lattice, squares) / len(squares) for file, squares in sample)
    size = per_square * sum(len(squares) for _, squares in missing)
    cached = sum(len(squares) for file, squares in missing if is_remote(file["link"]))
    return size, min(size, cached * CHUNK**2 * BAND_BYTES)


def _measure(file: File, lattice: Lattice, squares: Sequence[Square]) -> float:
    """Bytes of the header of a GeoTIFF and of its blocks that some squares touch."""
    link = sign_link(file["link"]) if file["is_signed"] else file["link"]
    with suppress(OSError), rasterio.Env(**bucket_options(file["bucket"])):
        if not describe_access(file["link"], file["bucket"]):
            with open_raster(link) as header:
                if header.driver == "GTiff" and header.crs:  # JPEG 2000 states no sizes
                    return _measure_blocks(header, [lattice.grid_of(each) for each in squares])
    batches = {tuple(np.floor_divide(square, BATCH)) for square in squares}
    pixels = len(batches) * (BATCH * lattice.side) ** 2
    return pixels * (CLASS_BYTES if file["band"] in CLASSES else BAND_BYTES)


def _measure_blocks(header: Any, grids: Sequence[GeoBox]) -> float:
    stored = GeoBox(header.shape, header.transform, header.crs)
    # A coarser grid is read from the first overview.
    level = int(grids[0].affine.a >= 2 * header.res[0] and bool(header.overviews(1)))
    blocks: set[tuple[int, ...]] = set()
    for grid in grids:
        axes = zip(cover(stored, grid), np.multiply(header.block_shapes[0], 2**level), strict=True)
        spans = [range(span.start // side, math.ceil(span.stop / side)) for span, side in axes]
        blocks.update(product(*spans))
    overview = {"ovr": 0} if level else {}
    sizes = (
        header.get_tag_item(f"BLOCK_SIZE_{column}_{row}", "TIFF", bidx=1, **overview) or 0
        for row, column in blocks
    )
    return HEADER + sum(map(int, sizes))
