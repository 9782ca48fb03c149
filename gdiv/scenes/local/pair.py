"""Open two images as a pair with dates and one grid, from files or arrays, without a catalog."""

import warnings
from collections.abc import Callable, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, TypeAlias

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.home import expanding_home
from gdiv.pixels.contrast import describe_weights, merge_bands
from gdiv.scenes.clouds import with_masks
from gdiv.scenes.dates import DateError, day_comes_first, parse_date
from gdiv.scenes.files.bands import FIRST_BAND
from gdiv.scenes.files.locations import find_companion
from gdiv.scenes.files.rasters import PairError, crs_name, is_metric, metric_grid, utm_code
from gdiv.scenes.files.reprojection import cover, describe_difference
from gdiv.scenes.grid import grid_crs, map_scale
from gdiv.scenes.local.image import (
    NEAR_INFRARED,
    ORBIT,
    SYNTHETIC_MARK,
    PairImage,
    Picture,
    open_lazily,
)
from gdiv.scenes.local.names import (
    date_of_folder,
    describe_undated,
    find_images,
    look_up,
    read_date,
)
from gdiv.scenes.local.polygons import draw_masks, raised_as, read_within
from gdiv.scenes.masks import MARGIN, SURROUNDINGS, UNSTABLE_FILE, check_margin

#: Hint for error messages about dates.
HINT = 'give dates=("2020-08-03", "2021-08-08"), or --dates 2020-08-03 2021-08-08'
#: One day, as `gdiv.scenes.dates.parse_date` reads it.
Date: TypeAlias = str | datetime | np.datetime64
#: Maximum ratio of two pixel sizes that count as similar. Beyond it, the larger pixels are used,
#: since smaller ones would show details of one image only.
SIMILAR = 1.25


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
    """Open two images of the same area as a pair that can be matched.

    Parameters
    ----------
    reference, secondary : path, xarray.DataArray or ndarray of shape (H, W)
        The earlier and the later image. Files may be of any format that GDAL reads. The folder or
        the zip or tar archive of a downloaded product stands for its near-infrared band. The images
        are cropped to their common area. If they are not on one grid of square pixels in metres,
        they are resampled once, with a warning.
    outline : path or geopandas.GeoDataFrame, optional
        Polygons of the ice or other moving terrain. Only two kilometres around them are read.
        Ground outside them counts as stable and is used to register the images and to estimate
        errors.
    stable : path or geopandas.GeoDataFrame, optional
        Polygons of stable ground, without water and other glaciers; ice inside `outline` is
        excluded. Without `outline` and `stable`, the images are not registered.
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
        Several, separated by commas, are merged into one image, each weighted by what it shows.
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
        a ``scenes.csv`` beside the files, their tags or their names. ``resampled`` states which
        image was resampled and to which grid; it is absent if none was.

    Raises
    ------
    PairError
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
    with raised_as(PairError):
        check_margin(margin)
    if isinstance(band, str) and "," in band:
        shapes = {"outline": outline, "stable": stable, "unstable": unstable}
        options: dict[str, Any] = shapes | {"dates": dates, "margin": margin}
        opening = partial(open_pair, reference, secondary, nodata=nodata, geobox=geobox, **options)
        return _merged(opening, [name.strip() for name in band.split(",")])
    chosen = (None, None) if dates is None else find_dates((reference, secondary), dates)
    with (
        open_lazily(reference, band, nodata, geobox, chosen[0]) as one,
        open_lazily(secondary, band, nodata, geobox, chosen[1]) as other,
    ):
        images = (one, other)
        _check_bands(images)
        grids = [image.layer.grid for image in images]
        names = [image.name for image in images]
        start, end = find_dates((one.dated, other.dated), dates)
        middle = start + (end - start) / 2
        ice = None if outline is None else read_within(outline, "outline", grids[0], middle)
        grid = common_grid(grids, names, ice)
        first, second = (image.to_xarray(grid) for image in images)
    orbits = [image.attrs[ORBIT] for image in images]
    if all(orbits) and orbits[0] != orbits[1]:
        warnings.warn(
            f"the images are from the orbits {min(orbits)} and {max(orbits)}, which "
            f"displaces steep ground and looks like motion; use images of one orbit",
            stacklevel=2,
        )
    if not (np.isfinite(first.values) & np.isfinite(second.values)).any():
        raise PairError(
            "no pixel has data in both images; check their band, their no-data value and the "
            "position of the outline"
        )
    resampled = _describe_resampling(images, grid)
    if resampled:
        warnings.warn(f"resampled {resampled}", stacklevel=2)
    is_synthetic = any(SYNTHETIC_MARK in image.attrs for image in images)
    pair = xr.Dataset({"reference": first, "secondary": second.drop_vars("spatial_ref")})
    if ice is not None or stable is not None:
        if unstable is None and isinstance(reference, str | Path) and Path(reference).exists():
            unstable = find_companion(Path(reference).parent, UNSTABLE_FILE)
        masks = draw_masks(ice, grid, middle, margin, stable, unstable)
        if not masks.stable.any():
            warnings.warn(
                f"no stable pixel is farther than {MARGIN if margin is None else margin:g} m from "
                "the ice, so the images are not registered; pass a smaller margin",
                stacklevel=2,
            )
        pair = with_masks(pair, masks)
    return pair.assign_coords(map_scale=map_scale(grid).variable).assign_attrs(
        reference_date=start.isoformat(),
        secondary_date=end.isoformat(),
        spacing=float(abs(grid.resolution.x)),
        crs=grid_crs(grid).to_wkt(),
        relative_orbits=" ".join(str(orbit or "unknown") for orbit in orbits),
        **({SYNTHETIC_MARK: "true"} if is_synthetic else {}),
        **({"resampled": resampled} if resampled else {}),
    )


def _merged(opening: Callable[..., xr.Dataset], bands: list[str]) -> xr.Dataset:
    """Pair whose images are weighted means of several bands."""
    pairs = [opening(band=bands[0])]
    with warnings.catch_warnings(action="ignore"):  # they would repeat those of the first band
        pairs += [opening(band=name).reindex_like(pairs[0]) for name in bands[1:]]
    roles = ("reference", "secondary")
    images, weights = merge_bands(np.array([[pair[role] for pair in pairs] for role in roles]))
    merged = {
        role: pairs[0][role].copy(data=image) for role, image in zip(roles, images, strict=True)
    }
    return pairs[0].assign(merged).assign_attrs(bands=describe_weights(bands, weights))


def _check_bands(images: Sequence[PairImage]) -> None:
    """Warn if the first band stands in for near infrared; raise an error if only in one image."""
    described = {image.attrs[NEAR_INFRARED] for image in images}
    if True in described and False in described:
        raise PairError(
            "only one of the images has a band described as near infrared; choose the band of both "
            "by its number: band=N, or --bands N"
        )
    if False in described:
        warnings.warn(FIRST_BAND, stacklevel=3)


def _describe_resampling(images: Sequence[PairImage], grid: GeoBox) -> str:
    """Describe which images were resampled, and why; empty if both lie on the grid."""
    reasons = [
        f"the {role} ({describe_difference(layer.grid.crs, layer.grid.affine, grid, True)})"
        for role, (_, layer, *_) in zip(("reference", "secondary"), images, strict=True)
        if not layer.lies_on(grid)
    ]
    target = f"pixels of {grid.affine.a:g} m in {crs_name(grid)}"
    return f"{' and '.join(reasons)} once to {target}, by cubic convolution" if reasons else ""


def find_dates(
    images: tuple[Picture, Picture], dates: tuple[Date, Date] | str | None
) -> tuple[pd.Timestamp, pd.Timestamp]:
    """Find both dates in UTC: as given, or else from ``time``, ``scenes.csv`` or file names."""
    if dates is None:
        given = tuple(_date_of(image) for image in images)
    else:
        given = (dates,) if isinstance(dates, str) else tuple(dates)
    if len(given) != 2:
        raise PairError(f"two dates are needed, got {len(given)}; {HINT}")
    start, end = (_parse(date, day_comes_first(given)) for date in given)
    day = start.normalize()
    if start == end or (day == end.normalize() and day in (start, end)):  # one has no time
        raise PairError(f"both images are dated {start:%Y-%m-%d}; {HINT}")
    if start > end:
        raise PairError(
            f"the reference ({start:%Y-%m-%d}) must be earlier than the secondary "
            f"({end:%Y-%m-%d}); swap the images, or give both dates in the same order"
        )
    return start, end


def _parse(date: object, day_first: bool | None) -> pd.Timestamp:
    """Date in UTC without a time zone."""
    try:
        return pd.Timestamp(parse_date(date, day_first))
    except DateError as error:
        raise PairError(f"{date!r} {error}; {HINT} (YYYY-MM-DD)") from None


def _date_of(image: Picture) -> Any:
    """Date in the ``time`` of a DataArray, in a table, or in the name of a file or folder."""
    if isinstance(image, xr.DataArray) and "time" in image.coords and image.time.size == 1:
        return image.time.values.ravel()[0]
    if not isinstance(image, str | Path):
        raise PairError(f"arrays have no dates; {HINT}")
    # The signature of a link may contain dates as well.
    name = str(image)
    path = Path(name.partition("?")[0] if "://" in name else name)
    files = find_images(path, "") if path.is_dir() else []
    date = next(filter(None, map(read_date, (path, *files))), None)
    listed = look_up(path).date
    if listed and not (date and date.date() == listed.date()):  # a name may add the time of day
        return listed
    if not date and "://" not in name:
        date = date_of_folder(path)
    if not date:
        raise PairError(f"{path.name} {describe_undated(path.stem)}; {HINT}")
    return date


def common_grid(
    grids: Sequence[GeoBox], names: Sequence[str], ice: gpd.GeoDataFrame | None
) -> GeoBox:
    """Make a grid of square pixels in metres over the common area of images, around the ice.

    It is part of the first grid that needs no resampling, or else of the reference's metric grid.
    Much smaller pixels than those of the other image are not used.
    """
    if ice is not None:  # the projection of a large mosaic is judged at the ice
        grids = [
            grid if is_metric(grid, name) else _near(ice, grid)
            for grid, name in zip(grids, names, strict=True)
        ]
    candidates = sorted(zip(grids, names, strict=True), key=lambda each: not is_metric(*each))
    metric = [metric_grid(*each) for each in candidates]
    coarsest = max(grid.affine.a for grid in metric)
    common = next(grid for grid in metric if SIMILAR * grid.affine.a >= coarsest)
    for grid in grids:
        common = _crop(common, grid)
    if ice is None:
        return common
    left, bottom, right, top = _shown(ice, common).total_bounds
    first = ~common.affine @ (left - SURROUNDINGS, top + SURROUNDINGS)
    last = ~common.affine @ (right + SURROUNDINGS, bottom - SURROUNDINGS)
    # Pixels whose centre lies in the box.
    starts = np.maximum(np.ceil(np.subtract(first, 0.5)), 0).astype(int).tolist()
    stops = np.minimum(np.floor(np.add(last, 0.5)), common.shape.xy).astype(int).tolist()
    return common[starts[1] : stops[1], starts[0] : stops[0]]


def _crop(grid: GeoBox, other: GeoBox) -> GeoBox:
    """Part of a grid that another one covers; the other may be too large for its projection."""
    near = cover(other, grid, margin=1)
    window = cover(grid, other[near]) if all(part.stop > part.start for part in near) else near
    if min(part.stop - part.start for part in window) < 2:
        raise PairError("the images do not overlap; check their CRS and position")
    return grid[window]


def _shown(ice: gpd.GeoDataFrame, grid: GeoBox) -> gpd.GeoDataFrame:
    """Polygons that touch a grid, in its CRS."""
    polygons = ice.to_crs(grid_crs(grid).to_wkt())
    shown = polygons[polygons.intersects(shapely.box(*grid.boundingbox))]
    if shown.empty:
        raise PairError(
            "the outline has no polygon within the images; check its shapes, CRS and position"
        )
    return shown


def _near(ice: gpd.GeoDataFrame, grid: GeoBox) -> GeoBox:
    """Part of a grid in any projection that includes the surroundings of polygons."""
    shown = _shown(ice, grid)
    place = shown.iloc[:1].representative_point().to_crs(4326).iloc[0]
    zone = f"EPSG:{utm_code(place.x, place.y)}"
    box = shapely.box(*shown.to_crs(zone).total_bounds).buffer(2 * SURROUNDINGS)
    return grid[cover(grid, GeoBox.from_bbox(box.bounds, zone, resolution=1))]
