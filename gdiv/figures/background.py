"""Place the image that is drawn below a map on the pixels of its velocity."""

from typing import Any

import numpy as np
import xarray as xr

from gdiv.maps.field import ProductError

#: Largest distance between the centres of a pixel of the image and one of the map, in pixels.
TOLERANCE = 0.05


def place_image(image: Any, velocity: xr.Dataset) -> Any:
    """Select the pixels of a DataArray by their coordinates; other arrays must have their order.

    The result has the shape of the velocity, and is lazy if the image is. None remains None.
    """
    if image is None:
        return None
    shape = velocity.sizes["y"], velocity.sizes["x"]
    if isinstance(image, xr.DataArray) and image.ndim == 2 and image.indexes:
        centres = {axis: velocity[axis].values for axis in "yx"}
        distance = TOLERANCE * abs(np.diff(centres["x"])).max(initial=0)
        try:
            image = image.sel(centres, method="nearest", tolerance=distance).transpose("y", "x")
        except (KeyError, ValueError):
            raise ProductError(
                "the coordinates y and x of the image do not include the pixels of the velocity; "
                "resample it to that grid: image.rio.reproject_match(velocity)"
            ) from None
    if np.shape(image) != shape:
        raise ProductError(
            f"the image has the shape {np.shape(image)}; pass one band on the grid of the "
            f"velocity, {shape}"
        )
    return image.data if isinstance(image, xr.DataArray) else image
