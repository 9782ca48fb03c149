"""Decide which pixels show the ground, for pairs, folders and cubes alike.

A pixel has no data if it has the value that its image declares, zero, a usual fill value, or the
value of a frame around the image.
`gdiv.scenes.files.reprojection.read_aligned` applies the same values to the files of a folder.
"""

from collections.abc import Mapping
from functools import partial
from numbers import Real
from typing import Any

import numpy as np
import numpy.typing as npt
import xarray as xr
from rasterio.io import DatasetReader
from scipy import ndimage

from gdiv.scenes.clouds import to_view
from gdiv.scenes.files.rasters import CORNER, FILL_VALUES, find_fill
from gdiv.scenes.files.reprojection import Layer, Window
from gdiv.scenes.stac.assets import MASK_VOID

#: Values that mean no data in any image of brightness.
USUAL_VOIDS = (0, *FILL_VALUES)
#: Attributes in which CF, odc-stac and rioxarray declare values for no data.
NODATA_KEYS = ("_FillValue", "missing_value", "nodata", "nodatavals", "fill_value")


def declared_voids(attributes: Mapping[Any, Any]) -> list[float]:
    """List the values for no data that the attributes of an array declare."""
    values = (value for key in NODATA_KEYS for value in np.ravel(attributes.get(key, [])))
    return [float(value) for value in values if isinstance(value, Real)]


def file_void(file: DatasetReader, band: int) -> float | None:
    """Find the value of a frame around the image of a file, or else the one that it declares."""
    declared: float | None = file.nodatavals[band - 1]
    if file.driver == "JP2OpenJPEG":  # it is slow to read, and its products use zero
        return declared
    return find_fill(lambda window: file.read(band, window=window), file.shape) or declared


def without_voids(layer: Layer, nodata: float | None) -> Layer:
    """Make a layer with NaN for the given value, or else for the usual ones and for a frame."""
    voids = [nodata]
    if nodata is None:
        voids = [*USUAL_VOIDS, find_fill(layer.read, layer.grid.shape.yx)]

    def read(window: Window) -> npt.NDArray[np.float32]:
        values = layer.read(window)
        values[np.isin(values, np.array(voids, np.float32)) | np.isinf(values)] = np.nan
        return values

    return Layer(layer.grid, read)


def unpack(array: xr.DataArray, voids: tuple[float, ...] = ()) -> xr.DataArray:
    """Apply the declared no-data, scale and offset, lazily; `voids` are further values for NaN."""
    attributes = array.attrs
    with np.errstate(over="ignore"):  # the fill value of a float64 array
        numbers = array.astype(np.float32, copy=False).drop_attrs(deep=False)
        values = np.array([*declared_voids(attributes), *voids, np.inf, -np.inf], np.float32)
    is_void = numbers.isin(values)
    if array.dtype.kind in "iu":  # once decoded, an array keeps the range of its packed numbers
        ends = attributes.get("valid_min", -np.inf), attributes.get("valid_max", np.inf)
        low, high = attributes.get("valid_range", ends)
        is_void |= (numbers < low) | (numbers > high)
    scale = np.float32(attributes.get("scale_factor", 1))
    offset = np.float32(attributes.get("add_offset", 0))
    return numbers.where(~is_void) * scale + offset


def unpack_images(images: xr.DataArray) -> xr.DataArray:
    """Convert images ``(..., y, x)`` to float32 with NaN for every kind of no data, lazily."""
    images = unpack(images, USUAL_VOIDS)
    if min(images.shape[-2:]) < 3 * CORNER:
        return images
    # Only the corners and the centre are read to find a frame.
    parts = {}
    for axis in ("y", "x"):
        last = images.sizes[axis] - CORNER
        parts[axis] = np.add.outer([0, last // 2, last], np.arange(CORNER)).ravel()
    frames = xr.apply_ufunc(
        _frame_value,
        images.isel(parts),
        input_core_dims=[["y", "x"]],
        vectorize=True,
        dask="parallelized",
        output_dtypes=[np.float32],
        dask_gufunc_kwargs={"allow_rechunk": True},
    )
    return images.where(images != frames)


def without_blank_areas(images: xr.DataArray) -> xr.DataArray:
    """Hide areas of zeros, as ``fillna(0)`` leaves, in images where a single zero is data."""
    found: xr.DataArray = xr.apply_ufunc(
        _hide_zero_areas, images, dask="parallelized", output_dtypes=[images.dtype]
    )
    return found


def _hide_zero_areas(images: npt.NDArray[np.float32]) -> npt.NDArray[np.float32]:
    zeros = images == 0
    if not zeros.any():
        return images
    square = np.ones((1,) * (images.ndim - 2) + (2, 2), bool)
    return np.where(ndimage.binary_opening(zeros, square), np.float32(np.nan), images)


def _frame_value(image: npt.NDArray[np.float32]) -> float:
    return find_fill(image.__getitem__, image.shape) or np.nan


def read_view(classes: xr.DataArray, kind: str) -> xr.Variable:
    """Reduce a classification in a user's cube to the view of `gdiv.scenes.clouds`, lazily."""
    codes = classes.where(~classes.isin(declared_voids(classes.attrs))).fillna(MASK_VOID[kind])
    view: xr.Variable = xr.apply_ufunc(
        partial(to_view, kind=kind),
        codes.variable.astype(np.uint16),
        dask="parallelized",
        output_dtypes=[np.uint8],
    )
    return view


def classification_band(file: DatasetReader, image_band: int) -> int | None:
    """Find the band of a classification that has the time axis of its image; None without one."""
    return image_band if file.driver == "netCDF" and file.count > 1 else None
