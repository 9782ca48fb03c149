"""Turn a table of files into one lazy cube, whatever its source."""

from collections.abc import Sequence
from typing import Any

import dask.array as da
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.pixels.arrays import Image
from gdiv.scenes.fetch import (
    Lattice,
    Square,
    advising_to_fetch,
    one_per_chunk,
    open_numbers,
    read_square,
)
from gdiv.scenes.grid import MAP_SCALE, grid_crs, lazy_if_large, map_scale, pixel_centres
from gdiv.scenes.load import File
from gdiv.scenes.passes import complete_orbits, join_tiles, lay_over
from gdiv.scenes.sensors import CLASSES, OFFSET, describe_sensors

#: Percentile of the reflectance that stands for the darkest ground.
DARK_PERCENTILE = 1

#: Reflectance of that ground below which ESA's offset was removed twice; noise reaches this far.
TOO_DARK = -0.01

#: Attributes of the coordinate ``resolution``.
RESOLUTION = {"units": "m", "long_name": "size of the scene's own pixels"}


def open_files(
    files: pd.DataFrame, scenes: pd.DataFrame, bands: Sequence[str], lattice: Lattice
) -> xr.Dataset:
    """Open ``reflectance`` (scene, band, y, x) and any classifications, without reading a pixel.

    `scenes` has a row for each ``scene`` of the `files`; its columns become coordinates.
    """
    images = [_open_band(files, scenes, band, lattice) for band in bands]
    reflectance = xr.Variable.concat(images, "band").transpose("scene", "band", "y", "x")
    reflectance.attrs = {"units": "1"}
    layers = {"reflectance": reflectance}
    for kind in CLASSES.keys() & set(files.band):
        layers[kind] = _open_band(files, scenes, kind, lattice)

    grid = lattice.grid
    coords: dict[Any, Any] = pixel_centres(grid) | {"band": list(bands)}
    coords |= {name: ("scene", column.values) for name, column in complete_orbits(scenes).items()}
    coords["map_scale"] = ("y", "x"), lazy_if_large(map_scale, grid), MAP_SCALE
    cube = xr.Dataset(layers, coords, {"crs": grid_crs(grid).to_wkt(), "spacing": grid.affine.a})
    cube.resolution.attrs = RESOLUTION
    return cube.assign_attrs(describe_sensors(files.link[files.band.isin(bands)]))


def _open_band(
    files: pd.DataFrame, scenes: pd.DataFrame, band: str, lattice: Lattice
) -> xr.Variable:
    own = files[(files.band == band) & files.scene.isin(scenes.index)]
    records = own.to_dict("records")
    tiles = xr.Variable(("scene", "y", "x"), _to_values(open_numbers(records, lattice), records))
    positions = own.groupby("scene").indices
    return join_tiles(tiles, (positions.get(scene, []) for scene in scenes.index))


def read_tiles(tiles: Sequence[File], lattice: Lattice, square: Square) -> Image:
    """Read one square of one band of a scene now, with the values that its cube has."""
    numbers = np.stack([read_square(tile, lattice, square) for tile in tiles])
    return lay_over(_to_values(numbers, tiles))


def _to_values(numbers: Any, tiles: Sequence[File]) -> Any:
    """Turn the numbers (tile, y, x) of one band into reflectance; classes stay as they are."""
    if tiles[0]["band"] in CLASSES:
        return numbers
    scale, offset = (
        np.array([tile[name] for tile in tiles], np.float32)[:, None, None]
        for name in ("scale", "offset")
    )
    return numbers * scale + offset


def has_stated_offset(files: pd.DataFrame) -> pd.Series:
    """Mark the files that should have ESA's offset.

    Some archives and programs remove it without saying so. Dark pixels prove that, but bright ones
    prove nothing, since snow and vegetation are bright without an offset.
    """
    return (files.offset == OFFSET) & np.isclose(files.scale, 1e-4)


def thin_out(image: Image, lattice: Lattice) -> Image:
    """Sample the values of a square, so that all squares together have no more than one."""
    return image[np.isfinite(image)][:: len(lattice.squares)].copy()


def is_too_dark(reflectance: Image) -> bool:
    """Check whether the reflectance of a scene shows that its offset had already been removed."""
    valid = reflectance[np.isfinite(reflectance)]
    return bool(valid.size and np.percentile(valid, DARK_PERCENTILE) < TOO_DARK)


def correct_offsets(cube: xr.Dataset, tiles: list[list[File]], lattice: Lattice) -> xr.Dataset:
    """Apply `is_too_dark` lazily, given the tiles of each scene whose offset is still in doubt."""
    if not any(tiles):
        return cube
    meta = np.empty(0, np.float32)
    excess = da.map_blocks(_find_excess, one_per_chunk(tiles), lattice=lattice, meta=meta)
    reflectance = cube.reflectance - xr.Variable("scene", excess)
    return cube.assign(reflectance=reflectance.assign_attrs(units="1"))


def _find_excess(chunk: Any, lattice: Lattice) -> Image:
    (tiles,) = chunk
    if not tiles:
        return np.zeros(1, np.float32)
    with advising_to_fetch():
        samples = [thin_out(read_tiles(tiles, lattice, each), lattice) for each in lattice.squares]
    return np.array([OFFSET if is_too_dark(np.concatenate(samples)) else 0], np.float32)
