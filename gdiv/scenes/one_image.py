"""Open one image of a pair lazily: a file, a URL, a product, a DataArray or an array."""

import warnings
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError, listed
from gdiv.pixels.arrays import Image, as_image
from gdiv.scenes.axes import check_scale, place
from gdiv.scenes.bands import (
    CHOOSE_BAND,
    ONLY,
    Row,
    add_frames,
    choose_layers,
    describe_lack,
    make_row,
)
from gdiv.scenes.fetch import read_now
from gdiv.scenes.folder import Folder
from gdiv.scenes.listing import ARCHIVES, Listed, choose_time, match_scene_list
from gdiv.scenes.load import FILL_VALUES, hide_voids
from gdiv.scenes.passes import lay_over
from gdiv.scenes.placing import (
    KERNEL,
    cover,
    make_grid,
    spanning_grid,
)
from gdiv.scenes.rasters import SYNTHETIC_MARK, find_frame, is_remote, list_layers, reporting_damage
from gdiv.scenes.regridding import NODATA_KEYS, resample
from gdiv.scenes.sensors import orbit_in_name, orbit_in_tags

#: Most pixels of a lazy array that is computed at once, which avoids repeated work.
MAX_EAGER = 4096**2

HINT = 'give dates=("2020-08-03", "2021-08-08"), or --dates 2020-08-03 2021-08-08'


class PairImage(NamedTuple):
    """An image whose pixels have not been read."""

    name: str
    grid: GeoBox
    read: Callable[[GeoBox], Image]
    time: Any
    orbit: int
    is_synthetic: bool
    #: How well the name of its band fits, as in `gdiv.scenes.bands`.
    rank: int = ONLY


def open_image(
    image: Any, band: str, nodata: float | None, geobox: GeoBox | None, date: pd.Timestamp | None
) -> PairImage:
    """Open an image with the options of `gdiv.open_pair`; `date` is that which the user gave."""
    if isinstance(image, str | Path):
        return _open_file(str(image), band, nodata, date)
    return _open_array(image, nodata, geobox, date)


def _open_file(link: str, band: str, nodata: float | None, date: pd.Timestamp | None) -> PairImage:
    """Open a file, or the tiles in the folder or archive of one product."""
    if is_remote(link):
        path, row = Path(urlsplit(link).path), Listed()  # a signature has dates too
    else:
        path, row = Path(link), _look_up(Path(link).absolute())
    is_product = not is_remote(link) and (path.is_dir() or path.suffix.lower() in ARCHIVES)
    tiles = _find_tiles(path, band) if is_product else [_describe_file(link, path, band, date)]
    if nodata is not None:
        tiles = [tile | {"nodata": nodata, "void": nodata} for tile in tiles]

    first = tiles[0]
    try:
        time = date or choose_time(row.time, first["time"], path)
    except InputError as error:
        raise InputError(f"{error}; or {HINT}") from None
    if time is None:
        raise InputError(f"{path.name} has no date in its name; {HINT}")
    orbit = row.orbit or first["orbit"] or orbit_in_name(str(path), time)
    grid = first["grid"]
    if len(tiles) > 1:
        grid = spanning_grid(grid, [tile["grid"] for tile in tiles])
    read = partial(_read_tiles, tiles)
    return PairImage(path.name, grid, read, time, orbit, first["is_synthetic"], first["rank"])


def _find_tiles(product: Path, band: str) -> list[Row]:
    """Describe the files of one band in the folder or archive of one acquisition."""
    folder = Folder(product, needs_dates=False)
    search = folder.search(band)
    files = folder.use(search)
    folder.report_damage(files)
    if len({row["time"] and row["time"].date() for row in search.rows}) > 1:
        raise InputError(
            f"{product} contains {len(files)} images that may be matched, such as "
            f"{files.id.iloc[0]} and {files.id.iloc[-1]}; pass one of them"
        )
    return search.rows


def _describe_file(link: str, path: Path, band: str, date: pd.Timestamp | None) -> Row:
    """Describe one band of a file; `date` chooses among its times."""
    name = path.name
    layers = list_layers(link, name, any_format=True)
    with reporting_damage(name):
        choices = choose_layers(layers, band, name, path.parent.name)
    if not choices:
        raise InputError(f"{name} {describe_lack(layers, band)}; {CHOOSE_BAND}")
    choice = choices[_choose_time([each.layer.time for each in choices], date, name)]
    if choice.layer.fault:
        raise InputError(f"{name} {choice.layer.fault}")
    row = make_row(choice, name)
    add_frames([row])
    return row


def _read_tiles(tiles: list[Row], grid: GeoBox) -> Image:
    return lay_over(read_now(tile, grid) for tile in tiles)


def _look_up(image: Path) -> Listed:
    """Find an image in the table of its folder or the one above; a fault is only a warning."""
    for folder in image.parents[:2]:
        try:
            if rows := match_scene_list(folder, [image])[0]:
                return rows[image]
        except InputError as error:
            warnings.warn(f"dates and orbits in {folder} are not used: {error}", stacklevel=2)
    return Listed()


def _choose_time(times: Any, date: pd.Timestamp | None, name: str) -> int:
    """Index of the only time, or of the nearest one on the day of a date."""
    if len(times) == 1:
        return 0
    index = pd.DatetimeIndex(times)
    if date is None or date.normalize() not in index.normalize():
        raise InputError(
            f"{name} has {len(index)} times ({listed(index.strftime('%Y-%m-%d'))}); choose two of "
            f"them with dates=(..., ...), or --dates DATE DATE"
        )
    on_day = np.flatnonzero(index.normalize() == date.normalize())
    return int(on_day[np.argmin(abs(index[on_day] - date))])


def _open_array(
    image: Any, nodata: float | None, geobox: GeoBox | None, date: pd.Timestamp | None
) -> PairImage:
    if isinstance(image, xr.Dataset):
        raise InputError("a Dataset has several variables; choose one, such as dataset['nir']")
    pixels: Any
    if isinstance(image, xr.DataArray):
        name = "the DataArray"
        pixels, stored, tags = _place_array(image, date, name)
    elif geobox is None:
        raise InputError("arrays need a grid: open_pair(..., geobox=odc.geo.geobox.GeoBox(...))")
    else:
        name, tags = "the array", {}
        pixels = image if hasattr(image, "shape") else np.asarray(image)
        if tuple(pixels.shape) != geobox.shape.yx:
            raise InputError(f"shape {pixels.shape} of {name} must be {geobox.shape.yx} (GeoBox)")
        stored = make_grid(geobox.shape.yx, geobox.crs, geobox.affine, name)
    if date is None and pd.isna(tags.get("time")):
        raise InputError(f"arrays have no dates; {HINT}")
    if hasattr(pixels, "compute") and pixels.size <= MAX_EAGER:
        pixels = pixels.compute()
    declared = [value for key in NODATA_KEYS for value in np.ravel(tags.get(key, []))]
    read = partial(_read_array, pixels, stored, declared, nodata, name)
    is_synthetic = SYNTHETIC_MARK in tags or SYNTHETIC_MARK.upper() in tags
    return PairImage(name, stored, read, tags.get("time"), orbit_in_tags(tags), is_synthetic)


def _place_array(
    image: xr.DataArray, date: pd.Timestamp | None, name: str
) -> tuple[xr.DataArray, GeoBox, dict[Any, Any]]:
    """Select the pixels ``(y, x)`` of a date; return them with their grid and their attributes."""
    for axis in [dim for dim in image.dims if image[dim].dtype.kind == "M"]:
        image = image.isel({axis: _choose_time(image[axis].values, date, name)})
        image = image.assign_coords(time=image[axis].values)
    # stackstac keeps properties as coordinates.
    single = {key: each.values.ravel()[0] for key, each in image.coords.items() if each.size == 1}
    image = image.squeeze(drop=True)
    if image.ndim != 2:
        raise InputError(f"{name} has the dimensions {image.dims}; select one band, (y, x)")
    data, grid, _ = place(image.to_dataset(name="image", promote_attrs=True), name)
    grid = make_grid(grid.shape.yx, grid.crs, grid.affine, name)
    check_scale(grid, name)
    return data.image.transpose("y", "x"), grid, image.attrs | single


def _read_array(
    pixels: Any, stored: GeoBox, declared: list[Any], nodata: float | None, name: str, grid: GeoBox
) -> Image:
    def read(window: Any) -> Image:
        try:
            return as_image(pixels[window]).astype(np.float32)
        except ValueError as error:
            raise InputError(f"{name} cannot be matched: {error}") from None

    usual = [0, *FILL_VALUES, find_frame(read, stored.shape.yx)] if nodata is None else [nodata]
    window = cover(stored, grid, KERNEL)
    image = hide_voids(read(window), np.array([*declared, *usual], np.float32))
    return resample(xr.Variable(("y", "x"), image), stored[window], grid).values
