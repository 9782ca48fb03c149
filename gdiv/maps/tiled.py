"""A velocity in a Zarr store that is written and read tile by tile.

Tiles far from the ice take no space, except for their integers, which have no value for no data.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import product
from pathlib import Path
from typing import Any

import dask.array as da
import numpy as np
import xarray as xr
import zarr

from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.safe_writing import replacing
from gdiv.maps.flags import FLAGS
from gdiv.maps.stores import encode_as_cf
from gdiv.maps.years import list_year_maps
from gdiv.pixels.arrays import Mask, Series, Window, overlap, whole_of

#: Side of a tile and of a chunk, pixels. With ten years, all maps of a tile take 100 MB.
TILE = 512
#: Most numbers of a velocity, or of a sample of it, that are held in memory: 160 MB. Writing and
#: drawing them takes several times as much.
MAX_VALUES = 40_000_000
#: Most pixels of a thinned map. Matplotlib needs 300 bytes for each, and pictures show no more.
MAX_SHOWN = 600_000
#: Flags of a pixel far from the ice.
FAR = FLAGS["no_vector"] | FLAGS["few_pairs"] | FLAGS["outside_outline"]
Tile = tuple[Window, xr.Dataset]


def list_tiles(shape: tuple[int, ...]) -> list[Window]:
    """List the tiles of a grid, row by row."""
    rows, columns = ([slice(n, n + TILE) for n in range(0, side, TILE)] for side in shape)
    return [overlap(tile, whole_of(shape)) for tile in product(rows, columns)]


def list_maps(velocity: xr.Dataset) -> list[str]:
    """Name the variables that have pixels."""
    return [str(name) for name, layer in velocity.items() if "x" in layer.dims]


def fits_memory(velocity: xr.Dataset) -> bool:
    """Check whether all maps of a velocity may be loaded at once."""
    return sum(velocity[name].size for name in list_maps(velocity)) <= MAX_VALUES


def blank_of(layer: xr.DataArray) -> float:
    """Return the value of a map far from the ice."""
    if layer.dtype.kind == "f":
        return np.nan
    return FAR if "flag_masks" in layer.attrs else 0


def blank_like(velocity: xr.Dataset, y: Series, x: Series, full: Any = np.full) -> xr.Dataset:
    """Make a velocity without ice on other pixels; `full` makes its arrays."""
    axes = {"y": ("y", y, velocity.y.attrs), "x": ("x", x, velocity.x.attrs)}
    blank = velocity.drop_dims(list(axes)).assign_coords(axes)
    maps = {}
    for name in list_maps(velocity):
        layer = velocity[name]
        values = full((*layer.shape[:-2], len(y), len(x)), blank_of(layer), dtype=layer.dtype)
        maps[name] = xr.Variable(layer.dims, values, layer.attrs, layer.encoding)
    return blank.assign(maps)


def write_tiles(tiles: Iterable[Tile], y: Series, x: Series, path: Path) -> None:
    """Write a new store from some of `list_tiles`; the first gives all but the pixels."""
    arrays: dict[str, Any] = {}
    integers: dict[str, float] = {}
    written = set()
    for (rows, columns), tile in tiles:
        if not arrays:
            arrays = _create(blank_like(tile, y, x, da.full), path)
            integers = {
                name: blank_of(tile[name]) for name in arrays if tile[name].dtype.kind == "i"
            }
        for name, array in arrays.items():
            array[..., rows, columns] = tile[name].values
        written.add((rows.start, columns.start))
    for rows, columns in list_tiles((len(y), len(x))):
        if (rows.start, columns.start) not in written:
            for name, blank in integers.items():
                arrays[name][..., rows, columns] = blank


def _create(lazy: xr.Dataset, path: Path) -> dict[str, Any]:
    stored = encode_as_cf(lazy.assign_attrs({FORMAT_KEY: FORMAT}))
    names = list_maps(stored)
    for name in names:
        stored[name].encoding["chunks"] = (*stored[name].shape[:-2], TILE, TILE)
    stored.to_zarr(
        path, mode="w", consolidated=True, zarr_format=2, compute=False, safe_chunks=False
    )
    arrays = {}
    for name in names:
        with zarr.config.set({"array.write_empty_chunks": stored[name].dtype.kind == "i"}):
            arrays[name] = zarr.open_array(path / name, mode="r+", zarr_format=2)
    return arrays


class StoredMap:
    """A stored velocity, north up. It is read without Dask, whose workers may lack its disk."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.dataset = self._open()
        self.shape = self.dataset["flags"].shape
        values = sum(self.dataset[name].size for name in list_maps(self.dataset))
        self._max_pixels = MAX_VALUES * math.prod(self.shape) // values

    def _open(self) -> xr.Dataset:
        return xr.open_dataset(self.path, engine="zarr", decode_coords="all", cache=False)

    @cached_property
    def _counts(self) -> list[tuple[Window, int]]:
        flags = self.dataset["flags"].variable
        return [(tile, int((flags[tile].values != FAR).sum())) for tile in list_tiles(self.shape)]

    @property
    def occupied(self) -> list[Window]:
        """The tiles that have ice or vectors."""
        return [tile for tile, count in self._counts if count]

    def tiles(self) -> Iterator[Tile]:
        """Open the occupied tiles; a map is read when it is used."""
        for rows, columns in self.occupied:
            yield (rows, columns), self.dataset.isel(y=rows, x=columns)

    def change_tiles(self, change: Callable[[xr.Dataset], xr.Dataset]) -> None:
        """Replace the maps of each occupied tile by a function of them."""
        group: Any = zarr.open_group(self.path, mode="r+", use_consolidated=False)
        for window, tile in self.tiles():
            changed = change(tile.compute())
            for name in list_maps(changed):
                group[name][..., *window] = changed[name].values

    def write_changed(self, change: Callable[[xr.Dataset], xr.Dataset], path: Path) -> None:
        """Write a function of each occupied tile as a new store, completely or not at all."""
        tiles = ((window, change(tile)) for window, tile in self.tiles())
        with replacing(path) as partial:
            write_tiles(tiles, self.dataset.y.values, self.dataset.x.values, partial)

    def update(self, described: xr.Dataset) -> None:
        """Store the attributes of a dataset, and those that its maps have gained."""
        group: Any = zarr.open_group(self.path, mode="r+", use_consolidated=False)
        group.attrs.update(described.attrs)
        for name, layer in described.items():
            if gained := layer.attrs.keys() - self.dataset[name].attrs.keys():
                group[name].attrs.put({**group[name].attrs, **{k: layer.attrs[k] for k in gained}})
        zarr.consolidate_metadata(self.path, zarr_format=2)
        self.dataset = self._open()

    def sample(self, names: Sequence[str], yearly: Sequence[str] = (), **masks: Mask) -> xr.Dataset:
        """List the pixels on and beside the ice as one row; too many are thinned evenly.

        `names` are maps of the mean, and `yearly` those of each year.
        """
        names = [*names, *list_year_maps(self.dataset, yearly)]
        layers = {name: self.dataset[name].variable for name in names}
        layers |= {name: xr.Variable(("y", "x"), mask) for name, mask in masks.items()}
        step = math.ceil(sum(count for _, count in self._counts) / self._max_pixels)
        parts: dict[str, list[Any]] = {name: [] for name in layers}
        for window, tile in self.tiles():
            rows, columns = (each[None, ::step] for each in np.nonzero(tile["flags"].values != FAR))
            for name, layer in layers.items():
                parts[name].append(layer[..., *window].values[..., rows, columns])
        joined = {
            name: (layer.dims, np.concatenate(parts[name], -1), layer.attrs)
            for name, layer in layers.items()
        }
        return self.dataset.drop_dims(["y", "x"]).assign(joined).compute()

    def thin(self, max_pixels: int | None = None) -> tuple[xr.Dataset, int]:
        """Read every n-th row and column, so that all maps fit the memory; also return n."""
        pixels = min(self._max_pixels, max_pixels or MAX_SHOWN)
        step = math.ceil(math.sqrt(math.prod(self.shape) / pixels))
        y, x = (self.dataset[axis].values[::step] for axis in "yx")
        thinned = blank_like(self.dataset, y, x).compute()
        for window, tile in self.tiles():
            top, left = (-span.start % step for span in window)
            rows, columns = (
                slice(-(-each.start // step), -(-each.stop // step)) for each in window
            )
            for name in list_maps(tile):
                values = tile[name].values[..., top::step, left::step]
                thinned[name].values[..., rows, columns] = values
        return thinned, step
