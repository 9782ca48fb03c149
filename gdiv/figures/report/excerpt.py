"""The composites of the ice that shows its motion best, for the animation of a report."""

import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.base.parallel import load_in_task
from gdiv.velocity.export import north_up
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.stack.composites.as_scenes import REMOVED
from gdiv.velocity.stack.composites.summers import seasonal_composites

#: Side of the excerpt, pixels; on a page, each is then large enough to be followed.
SHOWN = 144
#: Side of the area that is registered, which must include ground or much of the glacier.
REGISTERED = 512
#: Most scenes that are averaged, which bounds the memory.
SCENES = 50


def clearest_summers(cube: xr.Dataset, stack: xr.Dataset) -> xr.DataArray | None:
    """Average each summer where the speed most exceeds its error; the stack may be thinned.

    The velocity chooses only the place. None if it follows no trusted ice through a year.
    """
    trusted = is_trusted(stack["flags"])
    if stack.attrs.get("verdict") or stack.attrs.get("travel_years") != 1 or not trusted.any():
        return None
    # The square keeps out icefalls, which are fast, but whose texture does not last a year.
    clarity = np.where(trusted, stack.v / stack.v_error**2, 0)
    sigma = SHOWN / 4 * stack.sizes["x"] / cube.sizes["x"]
    nearby = trusted * ndimage.gaussian_filter(clarity, sigma, mode="constant")
    row, column = np.unravel_index(nearby.argmax(), trusted.shape)
    centre = {"y": float(stack.y[row]), "x": float(stack.x[column])}
    cube = cube.isel(scene=np.unique(np.linspace(0, cube.sizes["scene"] - 1, SCENES, dtype=int)))
    summers = north_up(
        _around(seasonal_composites(_around(cube, centre, REGISTERED)), centre, SHOWN)
    )
    return load_in_task(summers.contrast - REMOVED * summers.stationary * summers.glacier)


def _around(maps: xr.Dataset, centre: dict[str, float], side: int) -> xr.Dataset:
    window = {}
    for axis, position in centre.items():
        middle = int(np.abs(maps[axis].values - position).argmin())
        start = max(min(middle - side // 2, maps.sizes[axis] - side), 0)
        window[axis] = slice(start, start + side)
    return maps.isel(window)
