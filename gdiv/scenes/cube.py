"""Open a table of files as one lazy cube, and hide its clouds by one rule for all sources.

Every kind of classification is first reduced to a *view*, with one code for each pixel.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cache, partial, reduce
from typing import Any

import dask.array as da
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.base.parallel import load_in_task
from gdiv.geo.grid import MAP_SCALE, Variable, grid_crs, lazy_if_large, map_scale, pixel_centres
from gdiv.geo.masks import MIN_WATER_FRACTION
from gdiv.geo.sensors import CLASSES, OFFSET, describe_sensors
from gdiv.pixels.arrays import Image
from gdiv.scenes.fetch import (
    Square,
    Tiling,
    advising_to_fetch,
    one_per_chunk,
    read_square,
)
from gdiv.scenes.load import File
from gdiv.scenes.passes import complete_orbits, join_tiles, lay_over
from gdiv.scenes.stacking import name_items, stack_files

#: Percentile of the reflectance that stands for the darkest ground.
DARK_PERCENTILE = 1

#: Reflectance of that ground below which ESA's offset was removed twice; noise reaches this far.
TOO_DARK = -0.01

#: Attributes of the coordinate ``resolution``.
RESOLUTION = {"units": "m", "long_name": "size of the scene's own pixels"}

View = npt.NDArray[np.uint8]

#: Codes of a view. From `BARE` on, they show the ground; `SNOW` may be bare ice too.
UNKNOWN, HIDDEN, BARE, SHADE, SNOW, WATER = np.arange(6, dtype=np.uint8)

#: Clear part below which a scene is overcast. It is low, so that a bare tongue keeps a scene whose
#: snow is classified as cloud.
OVERCAST = 0.1

#: Scenes that a season keeps whatever their classification, which can fail on a whole ice cap.
#: Three seasons then have more than the eight scenes that a stack needs.
MIN_SCENES = 4

#: Part of the scenes in which a pixel must be clear for its masks to count. Overcast scenes are
#: left out before, so real cloud seldom hides one place in most.
SELDOM = 1 / 3

#: Classified scenes from which that is judged.
ENOUGH_MASKS = 6


def open_files(
    files: pd.DataFrame,
    scenes: pd.DataFrame,
    bands: Sequence[str],
    tiling: Tiling,
    numbers: xr.DataArray | None = None,
) -> xr.Dataset:
    """Open ``reflectance`` (scene, band, y, x) and any classifications, without reading a pixel.

    `scenes` has a row for each ``scene`` of the `files`; its columns become coordinates. `numbers`
    is the caller's own stack of these files, in place of that of `stack_files`. It need not have
    the classifications.
    """
    files = files[files.scene.isin(scenes.index) & files.band.isin([*bands, *CLASSES])]
    if numbers is None:
        numbers = stack_files(files, tiling)

    images = [_open_band(numbers, files, scenes, band) for band in bands]
    reflectance = xr.Variable.concat(images, "band").transpose("scene", "band", "y", "x")
    reflectance.attrs = {"units": "1"}
    layers = {"reflectance": reflectance}
    for kind in CLASSES.keys() & set(files.band):
        is_given = kind in numbers.band.values
        classes = numbers if is_given else stack_files(files[files.band == kind], tiling)
        layers[kind] = _open_band(classes, files, scenes, kind)

    grid = tiling.grid
    coords: dict[Any, Any] = pixel_centres(grid) | {"band": list(bands)}
    coords |= {name: ("scene", column.values) for name, column in complete_orbits(scenes).items()}
    coords["map_scale"] = ("y", "x"), lazy_if_large(map_scale, grid), MAP_SCALE
    cube = xr.Dataset(layers, coords, {"crs": grid_crs(grid).to_wkt(), "spacing": grid.affine.a})
    cube.resolution.attrs = RESOLUTION
    return cube.assign_attrs(describe_sensors(files.link[files.band.isin(bands)]))


def _open_band(
    numbers: xr.DataArray, files: pd.DataFrame, scenes: pd.DataFrame, band: str
) -> Variable:
    """Select one band of a stack, convert its numbers, and join the tiles of each scene."""
    own = files[files.band == band]
    own = own.assign(position=pd.Index(numbers.id.values).get_indexer(name_items(own)))
    own = own[own.position >= 0]
    stored = numbers.sel(band=band).data[own.position.to_numpy()].astype(np.float32)
    tiles = xr.Variable(("scene", "y", "x"), _to_values(stored, own.to_dict("records")))
    positions = own.groupby("scene").indices
    return join_tiles(tiles, (positions.get(scene, []) for scene in scenes.index))


def read_tiles(tiles: Sequence[File], tiling: Tiling, square: Square) -> Image:
    """Read one square of one band of a scene now, with the values that its cube has."""
    numbers = np.stack([read_square(tile, tiling, square) for tile in tiles])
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


def thin_out(image: Image, tiling: Tiling) -> Image:
    """Sample the values of a square, so that all squares together have no more than one."""
    return image[np.isfinite(image)][:: len(tiling.squares)].copy()


def has_lost_offset(tiles: Sequence[File], samples: Iterable[Image]) -> bool:
    """Check whether dark pixels show that a scene no longer has the offset that its tiles state.

    `samples` of its reflectance are only consumed if all tiles state ESA's offset.
    """
    if not has_stated_offset(pd.DataFrame(tiles)).all():
        return False
    reflectance = np.concatenate(list(samples))
    return bool(reflectance.size and np.percentile(reflectance, DARK_PERCENTILE) < TOO_DARK)


def sample_scene(tiles: Sequence[File], tiling: Tiling) -> Iterator[Image]:
    """Read one band of a scene square by square, and yield a sample of each."""
    for square in tiling.squares:
        yield thin_out(read_tiles(tiles, tiling, square), tiling)


def correct_offsets(cube: xr.Dataset, tiles: list[list[File]], tiling: Tiling) -> xr.Dataset:
    """Apply `has_lost_offset` lazily, given the tiles of each scene whose offset is unchecked."""
    if not any(tiles):
        return cube
    meta = np.empty(0, np.float32)
    excess = da.map_blocks(_find_excess, one_per_chunk(tiles), tiling=tiling, meta=meta)
    reflectance = cube.reflectance - xr.Variable("scene", excess)
    return cube.assign(reflectance=reflectance.assign_attrs(units="1"))


def _find_excess(chunk: Any, tiling: Tiling) -> Image:
    (tiles,) = chunk
    if not tiles:
        return np.zeros(1, np.float32)
    with advising_to_fetch():
        is_lost = has_lost_offset(tiles, sample_scene(tiles, tiling))
    return np.array([OFFSET if is_lost else 0], np.float32)


def to_view(classes: npt.NDArray[Any], kind: str) -> View:
    """Reduce a classification of a kind in `CLASSES`, with NaN for no data, to a view."""
    numbers = np.where(np.isnan(classes), CLASSES[kind].void, classes).astype(np.uint16)
    return _tabulate_views(kind).take(numbers)


@cache
def _tabulate_views(kind: str) -> View:
    meaning, numbers = CLASSES[kind], np.arange(2**16)

    def has(*values: int | None) -> Any:
        known = [value for value in values if value is not None]
        if meaning.is_bits:
            return numbers & sum(1 << bit for bit in known) > 0
        return np.isin(numbers, known)

    is_hidden = has(*meaning.ground) if meaning.is_bits else ~has(*meaning.ground)
    cases = {
        UNKNOWN: numbers == meaning.void,
        HIDDEN: is_hidden,
        WATER: has(meaning.water),
        SNOW: has(meaning.snow),
        SHADE: has(meaning.shade),
    }
    return np.select(list(cases.values()), list(cases), BARE).astype(np.uint8)


def read_views(cube: xr.Dataset) -> Variable | None:
    """Reduce the classifications of a cube, named by their kind, lazily; None without one."""
    views = [
        xr.apply_ufunc(
            partial(to_view, kind=kind),
            cube[kind].variable,
            dask="parallelized",
            output_dtypes=[np.uint8],
        )
        for kind in CLASSES
        if kind in cube
    ]
    # A cube of several sensors has each scene's classes in one of its variables.
    return reduce(lambda a, b: a.where((a != UNKNOWN) & (b != HIDDEN), b), views) if views else None


def are_overcast(clear: pd.Series, ranks: pd.Series) -> pd.Series:
    """Mark the scenes that are hidden nearly everywhere, unless they rank among a season's best."""
    return (clear < OVERCAST) & (ranks > MIN_SCENES)


def hide_clouds(cube: xr.Dataset) -> xr.Dataset:
    """Replace the classifications of a cube by gaps in its ``reflectance``, and by ``water``.

    Only the classifications are read now. Scenes that are ``overcast`` are hidden as a whole.
    Pixels that most other scenes hide stay visible, since bright ice is often taken for cloud; the
    stack gives little weight to a real one.
    """
    views = read_views(cube)
    if views is None:
        return cube
    overcast = _find_overcast(views, pd.DatetimeIndex(cube.time.values))
    shown = views.isel(scene=~overcast.values)
    marks = (shown > UNKNOWN, shown >= BARE, shown == WATER)
    known, clear, water = load_in_task([each.sum("scene", dtype=np.uint16) for each in marks])
    counts = (known < ENOUGH_MASKS) | (clear >= np.float32(SELDOM) * known)
    counts = counts.chunk(views.chunksizes) if views.chunks else counts
    is_hidden = xr.DataArray((views == HIDDEN) & counts | overcast)
    is_water = (water > 0) & (water >= np.float32(MIN_WATER_FRACTION) * clear)
    visible = cube.assign(reflectance=cube.reflectance.where(~is_hidden), water=is_water)
    return visible.drop_vars(CLASSES, errors="ignore").assign_coords(overcast=overcast)


def _find_overcast(views: Variable, times: pd.DatetimeIndex) -> Variable:
    counts = [each.sum(("y", "x")) for each in (views > UNKNOWN, views == HIDDEN)]
    known, hidden = (each.values for each in load_in_task(counts))
    # A date without any class, such as an empty one, has no rank.
    clear = pd.Series(1 - hidden / known.clip(1)).where(known > 0)
    ranks = clear.groupby(times.year).rank(method="first", ascending=False)
    return xr.Variable("scene", are_overcast(clear, ranks).to_numpy())


def with_masks(cube: xr.Dataset, masks: xr.Dataset) -> xr.Dataset:
    """Add masks on the same pixels to a cube; its ``water`` is no stable ground."""
    layers = {name: layer.variable for name, layer in masks.items()}
    if "water" in cube and cube.water.ndim == 2 and "stable" in layers:
        layers["stable"] = layers["stable"].copy(data=masks.stable.values & ~cube.water.values)
    return cube.drop_vars(["water", "overcast"], errors="ignore").assign(layers)
