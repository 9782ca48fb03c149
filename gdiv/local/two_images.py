"""Open two images as a pair with dates and one grid, from files, products, URLs or arrays."""

import warnings
from collections.abc import Callable, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import pandas as pd
import shapely
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.conventions import ROLES
from gdiv.base.errors import InputError, check_limit, listed
from gdiv.base.files import expanding_home
from gdiv.geo.axes import check_scale, place
from gdiv.geo.common_grid import choose_pixels
from gdiv.geo.dates import DATES_HINT, parse_two_dates
from gdiv.geo.grid import (
    KERNEL,
    choose_projection,
    cover,
    crop_to_box,
    describe_difference,
    grid_crs,
    is_metric,
    make_grid,
    map_scale,
    metric_grid,
    pixel_centres,
    spanning_grid,
    with_crs,
)
from gdiv.geo.masks import MARGIN, SURROUNDINGS, UNSTABLE_FILE, check_margin, draw_masks
from gdiv.geo.outlines import find_companion, read_area
from gdiv.geo.rasters import SYNTHETIC_MARK, find_frame, is_remote, list_layers, reporting_damage
from gdiv.geo.regridding import NODATA_KEYS, describe_resampling, resample
from gdiv.geo.sensors import describe_sensors, orbit_in_name, orbit_in_tags, parse_baseline
from gdiv.local.folder import Folder
from gdiv.local.listing import (
    ARCHIVES,
    CHOOSE_BAND,
    FIRST_BAND,
    GUESSED,
    ONLY,
    Listed,
    Row,
    add_frames,
    choose_layers,
    choose_time,
    describe_lack,
    make_row,
    match_scene_list,
)
from gdiv.pixels.arrays import Image, as_image, shape_of
from gdiv.pixels.contrast import describe_weights, merge_bands
from gdiv.scenes.cube import with_masks
from gdiv.scenes.fetch import read_now
from gdiv.scenes.load import FILL_VALUES, hide_voids
from gdiv.scenes.passes import lay_over

#: Types of images and of dates that a user may pass.
type Picture = str | Path | xr.DataArray | npt.NDArray[Any]
type Date = str | datetime | np.datetime64
#: Most pixels of a lazy array that is computed at once, which avoids repeated work.
MAX_EAGER = 4096**2


class PairImage(NamedTuple):
    """An image whose pixels have not been read."""

    name: str
    grid: GeoBox
    read: Callable[[GeoBox], Image]
    time: Any
    orbit: int
    is_synthetic: bool
    #: How well the name of its band fits, as in `gdiv.local.listing`.
    rank: int = ONLY
    baseline: float = np.nan


@expanding_home
def open_pair(
    reference: Picture,
    secondary: Picture,
    *,
    outline: str | Path | gpd.GeoDataFrame | None = None,
    stable: str | Path | gpd.GeoDataFrame | None = None,
    unstable: str | Path | gpd.GeoDataFrame | None = None,
    dates: tuple[Date, Date] | None = None,
    margin: float | None = None,
    band: int | str | None = None,
    nodata: float | None = None,
    geobox: GeoBox | None = None,
) -> xr.Dataset:
    """Open two images of the same area on a common grid, for `gdiv.velocity_from_pair`.

    Parameters
    ----------
    reference, secondary : path, xarray.DataArray or ndarray of shape (H, W)
        The earlier and the later image. Files may be of any format that GDAL reads. The folder or
        the zip or tar archive of a downloaded product can be given instead, and its near-infrared
        band is used. The images are cropped to their common area. If they are not on one grid of
        square pixels in metres, they are resampled once, with a warning.
    outline : path or geopandas.GeoDataFrame, optional
        Polygons of the ice or other moving terrain. Only two kilometres around them are read.
        Ground outside them is treated as stable, and is used to co-register the images and to
        estimate the uncertainty.
    stable : path or geopandas.GeoDataFrame, optional
        Polygons of stable ground, without water and other glaciers; ice inside `outline` is
        excluded. Without `outline` and `stable`, the images are not co-registered.
    unstable : path or geopandas.GeoDataFrame, optional
        Polygons of other moving terrain, such as a neighbouring glacier; by default a file named
        ``unstable`` beside the reference. Ground within `margin` of them is not stable.
    dates : tuple of two dates, optional
        Dates as strings, datetimes or Timestamps. By default, they are read from the coordinate
        ``time`` of DataArrays and netCDF files, or from file names. Where an image has several
        times, the dates choose among them.
    margin : float, optional
        Minimum distance of stable ground from the ice, in metres. The default of 100 m suits pixels
        of 10 m and outlines that are a few years old; `gdiv.make_masks` narrows it for finer ones.
    band : int or str, optional
        Number of the band of the files, from 1, or a name such as "red" or "B04". By default near
        infrared, which is best on ice, if a band has such a name, otherwise the first band.
        Several, separated by commas, are merged into one image, each weighted by its usable
        texture.
    nodata : float, optional
        Value of pixels without data; by default that of the file, 0, common fill values, such as
        -9999, and the value that fills a corner of the image.
    geobox : odc.geo.geobox.GeoBox, optional
        Grid of images given as NumPy arrays.

    Returns
    -------
    xarray.Dataset
        ``reference`` and ``secondary``, float32 ``(y, x)``, NaN where there is no data; with
        `outline`, the mask ``glacier``; with `outline` or `stable`, the mask ``stable``.
        Coordinate ``map_scale``, map distance per ground distance. Attributes:
        ``reference_date``, ``secondary_date``, ``spacing`` (m), ``crs`` (WKT), ``synthetic`` if a
        file is marked as such, and ``relative_orbits``, such as "108 65" or "unknown unknown", from
        a ``scenes.csv`` beside the files, their tags or their names. ``baselines`` has the
        processing baselines of Sentinel-2, if both names state them. ``resampled`` states which
        image was resampled and to which grid; it is absent if none was.

    Raises
    ------
    InputError
        If a file cannot be read, dates are missing or in the wrong order, or no pixel has data in
        both images.
    LimitError
        If the area to match has too many pixels (`gdiv.base.errors`).

    See Also
    --------
    gdiv.velocity_from_pair : Compute the velocity between the two images.

    Examples
    --------
    >>> from affine import Affine
    >>> grid = GeoBox((64, 64), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")
    >>> images = np.random.default_rng(0).normal(size=(2, 64, 64))
    >>> pair = open_pair(*images, geobox=grid, dates=("2020-08-01", "2021-08-01"))
    >>> pair.sizes["x"], pair.attrs["spacing"]
    (64, 10.0)
    """
    # 1. Open each band of both images, and find their dates.
    check_margin(margin)
    given = None if dates is None else parse_two_dates(dates)
    bands = [name.strip() for name in ("" if band is None else str(band)).split(",")]
    layers = []
    for image, date in zip((reference, secondary), given or (None, None), strict=True):
        if isinstance(image, str | Path):
            layers.append([_open_file(str(image), name, nodata, date) for name in bands])
        else:
            layers.append([_open_array(image, nodata, geobox, date)] * len(bands))
    images = [own[0] for own in layers]
    _check_images(images)
    start, end = given or parse_two_dates([image.time for image in images])
    middle = start + (end - start) / 2

    # 2. Read them on one grid, and merge their bands.
    ice = None if outline is None else read_area(outline, "outline", images[0].grid, middle)
    grid = _find_overlap(images, (start, end), ice)
    check_limit("pixels", grid.width * grid.height, f"the area to match in {images[0].name}")
    pixels = np.array([[layer.read(grid) for layer in own] for own in layers])
    attributes = _describe_images(images, grid)
    if len(bands) > 1:
        pixels, weights = merge_bands(pixels)
        attributes["bands"] = describe_weights(bands, weights)
    first, second = np.reshape(pixels, (2, *grid.shape.yx))
    if not (np.isfinite(first) & np.isfinite(second)).any():
        raise InputError(
            "no pixel has data in both images; check their band, their no-data value and the "
            "position of the outline"
        )

    # 3. Add the masks.
    variables = {"reference": (("y", "x"), first), "secondary": (("y", "x"), second)}
    pair = with_crs(xr.Dataset(variables, pixel_centres(grid)), grid_crs(grid).to_wkt())
    if ice is not None or stable is not None:
        if unstable is None and isinstance(reference, str | Path) and Path(reference).exists():
            unstable = find_companion(Path(reference).parent, UNSTABLE_FILE)
        pair = with_masks(pair, draw_masks(ice, grid, middle, margin, stable, unstable))
        if not pair.stable.any():
            warnings.warn(
                f"no stable pixel is farther than {MARGIN if margin is None else margin:g} m from "
                "the ice, so the images are not co-registered; pass a smaller margin",
                stacklevel=3,
            )
    attributes |= {"reference_date": start.isoformat(), "secondary_date": end.isoformat()}
    attributes |= describe_sensors(
        each if isinstance(each, str | Path) else "" for each in (reference, secondary)
    )
    return pair.assign_coords(map_scale=map_scale(grid).variable).assign_attrs(attributes)


def _check_images(images: Sequence[PairImage]) -> None:
    """Refuse two different bands, and warn of a guessed one and of two orbits."""
    ranks = [image.rank for image in images]
    if min(ranks) < ONLY and max(ranks) == GUESSED:
        raise InputError(
            "only one of the images has a band described as near infrared; choose the band of both "
            "by its number: band=N, or --bands N"
        )
    if GUESSED in ranks:
        warnings.warn(FIRST_BAND, stacklevel=4)
    first, second = sorted(image.orbit for image in images)
    if first and first != second:
        warnings.warn(
            f"the images come from the orbits {first} and {second}, so parallax on steep ground "
            "will look like motion; use images from one orbit",
            stacklevel=4,
        )


def _describe_images(images: Sequence[PairImage], grid: GeoBox) -> dict[str, Any]:
    """Make the attributes of a pair but its dates, and warn if an image is resampled."""
    attributes: dict[str, Any] = {
        "spacing": float(grid.affine.a),
        "crs": grid_crs(grid).to_wkt(),
        "relative_orbits": " ".join(str(image.orbit or "unknown") for image in images),
    }
    if all(np.isfinite(image.baseline) for image in images):
        attributes["baselines"] = " ".join(f"{image.baseline:05.2f}" for image in images)
    if any(image.is_synthetic for image in images):
        attributes[SYNTHETIC_MARK] = "true"
    differences = (describe_difference(image.grid, grid) for image in images)
    reasons = [
        f"the {role} ({each})" for role, each in zip(ROLES, differences, strict=True) if each
    ]
    if reasons:
        attributes["resampled"] = f"{' and '.join(reasons)} {describe_resampling(grid)}"
        warnings.warn(f"resampled {attributes['resampled']}", stacklevel=4)
    return attributes


def _find_overlap(
    images: Sequence[PairImage], times: Sequence[pd.Timestamp], ice: gpd.GeoDataFrame | None
) -> GeoBox:
    """Make a grid of square pixels in metres over the common area of images, around the ice.

    Of equally suitable pixels, those that need no resampling come first, and then the reference's.
    """
    placed = [(image.grid, image.name) for image in images]
    if ice is not None:  # the projection of a large mosaic is judged at the ice
        placed = [
            (grid if is_metric(grid, name) else _near(ice, grid), name) for grid, name in placed
        ]
    unchanged_first = sorted(placed, key=lambda each: not is_metric(*each))
    metric = [metric_grid(grid, name) for grid, name in unchanged_first]
    common = choose_pixels(metric, times)  # both dates are needed, so their order does not matter
    for other, _ in placed:
        near = cover(other, common, margin=1)  # all of it may be too large for this projection
        window = cover(common, other[near]) if all(shape_of(near)) else near
        if min(shape_of(window)) < 2:
            raise InputError("the images do not overlap; check their CRS and position")
        common = common[window]
    if ice is None:
        return common
    return crop_to_box(common, _shown(ice, common).total_bounds, SURROUNDINGS)


def _shown(ice: gpd.GeoDataFrame, grid: GeoBox) -> gpd.GeoDataFrame:
    """Polygons that touch a grid, in its CRS."""
    polygons = ice.to_crs(grid_crs(grid).to_wkt())
    shown = polygons[polygons.intersects(shapely.box(*grid.boundingbox))]
    if shown.empty:
        raise InputError(
            "the outline has no polygon within the images; check its shapes, CRS and position"
        )
    return shown


def _near(ice: gpd.GeoDataFrame, grid: GeoBox) -> GeoBox:
    """Part of a grid in any projection that includes the surroundings of polygons."""
    shown = _shown(ice, grid)
    centre = shown.iloc[:1].representative_point().to_crs(4326).iloc[0]
    zone = f"EPSG:{choose_projection(centre.x, centre.y)}"
    box = shapely.box(*shown.to_crs(zone).total_bounds).buffer(2 * SURROUNDINGS)
    return grid[cover(grid, GeoBox.from_bbox(box.bounds, zone, resolution=1))]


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
        raise InputError(f"{error}; or {DATES_HINT}") from None
    if time is None:
        raise InputError(f"{path.name} has no date in its name; {DATES_HINT}")
    orbit = row.orbit or first["orbit"] or orbit_in_name(str(path), time)
    grid = first["grid"]
    if len(tiles) > 1:
        grid = spanning_grid(grid, [tile["grid"] for tile in tiles])

    def read(target: GeoBox) -> Image:
        return lay_over(read_now(tile, target) for tile in tiles)

    facts = first["is_synthetic"], first["rank"], parse_baseline(f"_{path}")
    return PairImage(path.name, grid, read, time, orbit, *facts)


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
        raise InputError(f"arrays have no dates; {DATES_HINT}")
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
