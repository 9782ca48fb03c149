"""The years of a stack as a cube that TICOI loads; it needs ``vx`` itself along ``mid_date``."""

import xarray as xr

from gdiv.maps.products import layer_attributes
from gdiv.maps.years import join_years
from gdiv.scenes.grid import ITSLIVE_MAPPING, require_crs, with_crs

#: TICOI's names of the maps.
NAMES = {"vx": "vx", "vy": "vy", "errorx": "vx_error", "errory": "vy_error", "flags": "flags"}
DATES = {"date1": "start", "date2": "end"}
MID_DATE = {"standard_name": "time", "long_name": "middle of the year", "axis": "T"}


def years_as_cube(stack: xr.Dataset) -> xr.Dataset:
    """Arrange each year of a stack like one pair of an ITS_LIVE cube."""
    years = join_years(stack, NAMES.values())
    crs = require_crs(stack).rio.crs
    axes = {axis: (axis, stack[axis].values, layer_attributes(axis)) for axis in ("y", "x")}
    cube = xr.Dataset(coords={"mid_date": ("mid_date", years.time.values, MID_DATE), **axes})
    for name, own in NAMES.items():
        layer = years[own].transpose("year", "y", "x")
        cube[name] = (("mid_date", "y", "x"), layer.data, layer.attrs)
    for name, own in DATES.items():
        cube[name] = ("mid_date", years[own].values, {"long_name": f"{own} of the year"})
    cube.attrs = stack.attrs | {"author": "gdiv", "proj4": crs.to_string()}
    # TICOI takes any coordinate other than x and y for the time.
    return with_crs(cube, crs, ITSLIVE_MAPPING).reset_coords(ITSLIVE_MAPPING)
