"""Open one image of a pair, with its orbit, from a file, a product, a DataArray or an array."""

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple, TypeAlias

import numpy as np
import numpy.typing as npt
import pandas as pd
import rioxarray  # noqa: F401  (registers .rio)
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import check_limit
from gdiv.pixels.arrays import as_image
from gdiv.scenes.files.bands import open_band
from gdiv.scenes.files.locations import list_members
from gdiv.scenes.files.parts import are_tiles
from gdiv.scenes.files.rasters import PairError
from gdiv.scenes.files.reprojection import Layer, Window, file_layer, join_layers, place_image
from gdiv.scenes.grid import pixel_centres, without_cf_notes
from gdiv.scenes.local.names import (
    ARCHIVES,
    SCENE_LIST,
    SUFFIXES,
    find_images,
    look_up,
    rank,
    read_date,
)
from gdiv.scenes.local.own_grid import check_scale, place
from gdiv.scenes.local.visibility import declared_voids, without_voids
from gdiv.scenes.stac.items import orbit_in_path, read_orbit
from gdiv.scenes.tables import parse_orbit

#: Attribute of an image from a file of several bands: whether a description chose the band.
NEAR_INFRARED = "near_infrared"
#: Attribute of an image: the relative orbit in its tags, or None.
ORBIT = "orbit"
#: Attribute, and tag of a file in capitals, that marks images that were rendered, not acquired.
SYNTHETIC_MARK = "synthetic"
#: Maximum number of pixels of a lazy array that is computed whole, which avoids repeated work.
MAX_EAGER = 4096**2
#: Types of images that a user may pass.
Picture: TypeAlias = str | Path | xr.DataArray | npt.NDArray[Any]
#: Endings of the names of tags that state a relative orbit, and of those that name a product.
ORBIT_TAGS = ("relative_orbit", "sensing_orbit_number", "wrs_path")
PRODUCT_TAGS = ("product_uri", "product_id")
#: Printed where orbits are unknown.
ORBIT_ADVICE = (
    f"to check them, list them in a {SCENE_LIST} beside the images (columns file and orbit)"
)


class PairImage(NamedTuple):
    """Image whose pixels have not been read."""

    name: str
    layer: Layer
    #: `NEAR_INFRARED`, `ORBIT`, and `SYNTHETIC_MARK` if the image has one.
    attrs: dict[str, Any]
    #: Form of the image that states its date, if any does.
    dated: Picture

    def to_xarray(self, grid: GeoBox) -> xr.DataArray:
        """Read the pixels on a grid, as float32 ``(y, x)`` with the CRS."""
        check_limit("pixels", grid.width * grid.height, f"the area to match in {self.name}")
        image = xr.DataArray(self.layer.on_grid(grid), pixel_centres(grid), ("y", "x"))
        with without_cf_notes():
            return image.rio.write_crs(str(grid.crs))


@contextmanager
def open_lazily(
    image: Picture | Any,
    band: int | str | None,
    nodata: float | None,
    geobox: GeoBox | None,
    date: pd.Timestamp | None,
) -> Iterator[PairImage]:
    """Open an image, as for `gdiv.open_pair`, without its pixels; `date` selects on a time axis."""
    if not isinstance(image, str | Path):
        yield _from_array(image, nodata, geobox, date)
        return
    wanted = "" if band is None else str(band)
    is_packed = Path(image).is_file() and Path(image).suffix.lower() in ARCHIVES
    is_product = is_packed or Path(image).is_dir()
    links = [str(each) for each in _find_tiles(Path(image), wanted)] if is_product else [str(image)]
    with ExitStack() as opened:
        tiles: list[Any] = []
        for link in reversed(links):  # the first one describes the image
            name = Path(link).relative_to(Path(image).parent).as_posix()
            chosen = opened.enter_context(open_band(link, name, wanted, any_format=True))
            times = list(chosen.numbers)
            time = times[_choose_time(times, date, name)]
            layer = file_layer(chosen.file, chosen.numbers[time], name, [], masked=nodata is None)
            tiles.insert(0, without_voids(layer, nodata))
        tags = chosen.file.tags(chosen.numbers[time]) | chosen.file.tags()
        attrs = _attributes(image, tags) | {NEAR_INFRARED: chosen.is_near_infrared}
        attrs[ORBIT] = attrs[ORBIT] or find_orbit(link, None)
        dated = link if is_packed and not read_date(Path(image)) else image
        timed = dated if time is None else xr.DataArray(0, {"time": time})
        yield PairImage(Path(name).name, join_layers(tiles), attrs, timed)


def _find_tiles(product: Path, band: str) -> list[Path]:
    """Images of a band in the folder or archive of one acquisition, such as ``.SAFE``."""
    if product.is_file():
        try:
            list_members(product)
        except OSError as error:
            raise PairError(f"{product} cannot be read: {error}; download it again") from None
    found = find_images(product, band)
    found = [path for path in found if rank(path) == min(map(rank, found))]
    if not found:
        raise PairError(
            f"{product} contains no GeoTIFF or JPEG 2000 ({', '.join(SUFFIXES)}); pass the file "
            "of the image"
        )
    days = {date and date.date() for date in map(read_date, found)}
    if len(found) > 1 and (len(days) > 1 or not are_tiles(found)):
        raise PairError(
            f"{product} contains {len(found)} images that may be matched, such as "
            f"{found[0]} and {found[1]}; pass one of them, or choose a band: --bands NAME"
        )
    return found


def _choose_time(times: Any, date: pd.Timestamp | None, name: str) -> int:
    """Index of the only time, or of the nearest one on the day of a date."""
    if len(times) == 1:
        return 0
    index = pd.DatetimeIndex(times)
    if date is None or date.normalize() not in index.normalize():
        days = ", ".join(index.strftime("%Y-%m-%d")[:10]) + (", ..." if len(index) > 10 else "")
        raise PairError(
            f"{name} has {len(index)} times ({days}); choose two of them with dates=(..., ...), or "
            f"--dates DATE DATE"
        )
    on_day = np.flatnonzero(index.normalize() == date.normalize())
    return int(on_day[np.argmin(abs(index[on_day] - date))])


def _attributes(image: Any, tags: dict[Any, Any]) -> dict[str, Any]:
    is_synthetic = SYNTHETIC_MARK in tags or SYNTHETIC_MARK.upper() in tags
    attrs = {NEAR_INFRARED: None, ORBIT: find_orbit(image, orbit_in_tags(tags))}
    return attrs | ({SYNTHETIC_MARK: "true"} if is_synthetic else {})


def _from_array(
    image: Any, nodata: float | None, geobox: GeoBox | None, date: pd.Timestamp | None
) -> PairImage:
    if isinstance(image, xr.Dataset):
        raise PairError("a Dataset has several variables; choose one, such as dataset['nir']")
    tags = {}
    pixels: Any
    if isinstance(image, xr.DataArray):
        name = "the DataArray"
        for axis in [dim for dim in image.dims if image[dim].dtype.kind == "M"]:
            image = image.isel({axis: _choose_time(image[axis].values, date, name)})
            image = image.assign_coords(time=image[axis].values)
        # stackstac keeps properties as coordinates.
        tags = image.attrs | {key: c.values for key, c in image.coords.items() if c.size == 1}
        pixels, grid = _placed(image.squeeze(drop=True), name)
    elif geobox is None:
        raise PairError("arrays need a grid: open_pair(..., geobox=odc.geo.geobox.GeoBox(...))")
    else:
        name = "the array"
        pixels = image if hasattr(image, "shape") else np.asarray(image)
        if tuple(pixels.shape) != geobox.shape.yx:
            raise PairError(f"shape {pixels.shape} of the array must be {geobox.shape.yx} (GeoBox)")
        grid = place_image(geobox.shape.yx, geobox.crs, geobox.affine, name)
    if hasattr(pixels, "compute") and pixels.size <= MAX_EAGER:
        pixels = pixels.compute()

    def read(window: Window) -> npt.NDArray[np.float32]:
        try:
            values = as_image(pixels[window]).astype(np.float32)
        except ValueError as error:
            raise PairError(f"{name} cannot be matched: {error}") from None
        values[np.isin(values, np.array(declared_voids(tags), np.float32))] = np.nan
        return values

    layer = without_voids(Layer(grid, read), nodata)
    return PairImage(name, layer, _attributes(None, tags), image)


def _placed(image: xr.DataArray, name: str) -> tuple[xr.DataArray, GeoBox]:
    """Image with the dimensions ``(y, x)``, and its grid."""
    if image.ndim != 2:
        raise PairError(f"{name} has the dimensions {image.dims}; select one band, (y, x)")
    data, grid, _ = place(image.to_dataset(name="image", promote_attrs=True), name)
    grid = place_image(grid.shape.yx, grid.crs, grid.affine, name)
    check_scale(grid, name)
    return data.image.transpose("y", "x"), grid


def orbit_in_tags(tags: Mapping[Any, Any]) -> int | None:
    """Find the relative orbit, or the path of Landsat, among tags or attributes."""
    for key, value in tags.items():
        name = str(key).lower()
        with suppress(ValueError):
            if name.endswith(ORBIT_TAGS) and (number := parse_orbit(value)):
                return number
        if name.endswith(PRODUCT_TAGS) and (orbit := read_orbit(str(value), {})):
            return orbit
    return None


def find_orbit(image: Any, tagged: int | None) -> int | None:
    """Find the relative orbit in a ``scenes.csv`` nearby, else in the tags, else in the path."""
    if not isinstance(image, str | Path):
        return tagged
    return look_up(Path(image)).orbit or tagged or orbit_in_path(Path(image))
