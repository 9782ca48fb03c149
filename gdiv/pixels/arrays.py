"""Array types whose names imply the shape; ``H`` and ``W`` are the rows and columns of an image."""

import numbers
from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt

#: ``(H, W)``, brightness or another quantity at each pixel; NaN is no data.
Image: TypeAlias = npt.NDArray[np.floating[Any]]
#: ``(H, W)``, one component of a displacement (pixel) or velocity (m/yr).
Component: TypeAlias = npt.NDArray[np.floating[Any]]
#: ``(2, H, W)``, a displacement in pixels: along columns, then along rows.
Flow: TypeAlias = npt.NDArray[np.floating[Any]]
#: ``(H, W)``, True for the selected pixels.
Mask: TypeAlias = npt.NDArray[np.bool_]
#: ``(2, N)`` or ``(2, H, W)``, positions as (column, row) in pixels.
Points: TypeAlias = npt.NDArray[np.floating[Any]]
#: ``(C, H, W)``, several quantities at each pixel, such as a displacement and its errors.
Layers: TypeAlias = npt.NDArray[np.floating[Any]]
#: ``(N,)``, values without positions.
Series: TypeAlias = npt.NDArray[np.floating[Any]]
#: ``(N,)``, whole numbers, such as the season or the orbit of each scene.
Integers: TypeAlias = npt.NDArray[np.int64]


def as_image(values: Any) -> Image:
    """Convert a 2-D array of real numbers to float32, or float64 if it has that precision.

    Masked elements, and those equal to the attribute ``_FillValue`` or ``nodata``, become NaN.
    """
    if hasattr(values, "compute"):  # a Dask array would lose its mask
        values = values.compute()
    if hasattr(values, "detach"):  # a tensor may have a gradient, or a type that NumPy lacks
        values = values.detach().cpu()
        values = values.float() if values.is_floating_point() and values.itemsize < 4 else values
    void = np.ma.getmaskarray(values) if isinstance(values, np.ma.MaskedArray) else None
    array = np.asarray(np.ma.getdata(values) if void is not None else values)
    if array.dtype.kind not in "buif":
        raise ValueError(f"an image must contain real numbers, got {array.dtype}")
    if array.ndim != 2:
        raise ValueError(f"an image must have two dimensions, (H, W), got shape {array.shape}")
    dtype = np.float64 if array.dtype.itemsize > 4 else np.float32
    image: Image = array.astype(dtype, copy=False)
    if void is not None:
        image = np.where(void, np.nan, image)
    attributes = getattr(values, "attrs", {})
    fill = attributes.get("_FillValue", attributes.get("nodata"))
    if isinstance(fill, numbers.Real):
        image = np.where(array == fill, dtype(np.nan), image)
    return image
