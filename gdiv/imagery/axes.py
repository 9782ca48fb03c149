"""Find the axes x, y and time of arrays and netCDF files by their names, never by their order."""

from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from affine import Affine
from rasterio.crs import CRS
from rasterio.errors import RasterioIOError
from rasterio.io import DatasetReader

from gdiv.imagery.pixel_checks import GridError
from gdiv.imagery.rasters import open_raster

__all__ = ["band_times", "check_axis", "place_netcdf", "with_named_axes"]

#: Names of each axis in lower case, and values of its CF attributes.
AXES = {
    "x": "x lon longitude easting east xdim col column projection_x_coordinate degrees_east",
    "y": "y lat latitude northing north ydim row projection_y_coordinate degrees_north",
}
CF_KEYS = ("axis", "standard_name", "units")
#: Maximum distance of a coordinate from an even grid, pixels.
MAX_UNEVENNESS = 0.1


def with_named_axes(image: xr.DataArray, name: str) -> xr.DataArray:
    """Order and rename the dimensions of an image to ``(y, x)``.

    Parameters
    ----------
    image : xarray.DataArray
        Image with two dimensions.
    name : str
        Its name, for messages.

    Returns
    -------
    xarray.DataArray
        The image.

    Raises
    ------
    GridError
        If names and attributes do not identify the axes.
    """
    first, second = image.dims
    kinds = [_kinds(str(dim), image[dim].attrs) for dim in image.dims]
    is_upright = "y" in kinds[0] or "x" in kinds[1]
    if is_upright == ("x" in kinds[0] or "y" in kinds[1]):
        raise GridError(
            f"the names of the dimensions {image.dims} of {name} do not show which is x and which "
            f"is y; rename them, for example with image.rename({{{first!r}: 'y', {second!r}: 'x'}})"
        )
    rows, columns = (first, second) if is_upright else (second, first)
    others = {"x", "y"} - set(image.dims)
    image = image.drop_vars(others, errors="ignore").transpose(rows, columns)
    return image.rename({rows: "y", columns: "x"})


def check_axis(values: Any, even: Any, unit: str, crs: Any, name: str) -> None:
    """Raise an error unless coordinates are evenly spaced, and in the unit of their CRS.

    Parameters
    ----------
    values, even : ndarray
        Coordinates along one axis, and those of an even grid.
    unit : str
        Their unit; may be empty.
    crs : rasterio.crs.CRS or None
        Their CRS.
    name : str
        Name of the image, for messages.
    """
    if not np.allclose(values, even, rtol=0, atol=MAX_UNEVENNESS * abs(even[1] - even[0])):
        raise GridError(
            f"the coordinates of {name} are not evenly spaced; fill its gaps, for example with "
            f"reindex"
        )
    is_metric = crs is not None and crs.linear_units.lower().startswith("met")
    if is_metric and unit not in ("", "m") and not unit.lower().startswith("met"):
        raise GridError(
            f"the coordinates of {name} are in {unit}, but its CRS is in metres; correct them, "
            f"from km with image.assign_coords(x=1000 * image.x.values, y=1000 * image.y.values)"
        )


def place_netcdf(file: DatasetReader, name: str) -> tuple[CRS | None, Affine]:
    """Find the position of a variable of a netCDF file; GDAL takes its last dimension for x.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        Open variable.
    name : str
        Its name, for messages.

    Returns
    -------
    crs, transform : rasterio.crs.CRS or None, and Affine
        Position of the pixels.

    Raises
    ------
    GridError
        If the last two dimensions are not x and y, in any order.
    """
    tags = file.tags()
    crs = file.crs
    with suppress(ValueError):  # Xee and stackstac state the CRS in an attribute
        crs = crs or CRS.from_string(file.tags(1).get("crs") or tags.get("NC_GLOBAL#crs", ""))
    axes = _read_axes(file)
    disorder = (
        f"the last two dimensions of {name} are not named y and x; rename them, and save it again "
        f"with dataset.transpose(..., 'y', 'x').to_netcdf(file)"
    )
    if len(axes) < len(AXES):
        is_stated = any(key.endswith("#GeoTransform") for key in tags)
        if not is_stated and not file.transform.is_identity:  # GDAL has guessed the axes
            raise GridError(disorder)
        return crs, file.transform
    if not crs and axes["x"][1] == "degrees_east":
        crs = CRS.from_epsg(4326)
    for values, unit in axes.values():
        check_axis(values, np.linspace(values[0], values[-1], len(values)), unit, crs, name)
    middle = [axes[axis][0].mean() for axis in AXES]
    sizes = tuple(len(axes[axis][0]) for axis in ("y", "x"))
    swapped = Affine.permutation() @ file.transform
    for transform, shape in ((file.transform, file.shape), (swapped, file.shape[::-1])):
        centre = transform @ (file.width / 2, file.height / 2)
        # GDAL subtracts 360 from coordinates that it takes for longitudes.
        offset = np.subtract(centre, middle) - [[0, 0], [360, 0]]
        if shape == sizes and (abs(offset) < max(file.res)).all(axis=1).any():
            return crs, transform
    raise GridError(disorder)


def band_times(file: DatasetReader) -> list[datetime | None]:
    """Read the time of each band from the time axis of a netCDF file.

    Parameters
    ----------
    file : rasterio.io.DatasetReader
        Open file.

    Returns
    -------
    list of datetime or None
        Times in UTC; None without a time axis.
    """
    tags = file.tags()
    for axis in tags.get("NETCDF_DIM_EXTRA", "").strip("{}").split(","):
        attributes = {key: tags.get(f"{axis}#{key}", "standard") for key in ("units", "calendar")}
        with suppress(KeyError, ValueError, ImportError):  # other calendars need another package
            if " since " in attributes["units"]:
                numbers = [float(file.tags(n)[f"NETCDF_DIM_{axis}"]) for n in file.indexes]
                times = xr.decode_cf(xr.Dataset({"time": ("time", numbers, attributes)})).time
                return list(pd.DatetimeIndex(times.values).round("s").to_pydatetime())
    return [None] * file.count


def _kinds(name: str, attributes: Mapping[Any, Any]) -> set[str]:
    """Axes that the name and the attributes of a coordinate stand for."""
    words = {str(word).lower() for word in (name, *map(attributes.get, CF_KEYS))}
    return {axis for axis, names in AXES.items() if words & set(names.split())}


def _read_axes(file: DatasetReader) -> dict[str, tuple[Any, str]]:
    """Values and unit of the coordinates x and y of a netCDF file, where it has them."""
    tags = file.tags()
    described = sorted({key.partition("#")[0] for key in tags if "#" in key})
    axes: dict[str, tuple[Any, str]] = {}
    for name in (*described, "x", "y", "X", "Y", "lon", "lat"):
        attributes = {key: tags.get(f"{name}#{key}", "") for key in CF_KEYS}
        for axis in _kinds(name, attributes) - set(axes):
            with suppress(RasterioIOError), open_raster(f"{file.files[0]}/{name}") as variable:
                if variable.height == 1 < variable.width:
                    axes[axis] = variable.read(1)[0].astype(float), attributes["units"]
    return axes
