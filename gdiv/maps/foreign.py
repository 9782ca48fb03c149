"""Bring a velocity from elsewhere to gdiv's unit, with NaN for its gaps."""

import xarray as xr

from gdiv.maps.quantities import metres_per_year
from gdiv.scenes.regridding import NODATA_KEYS, decode

LAYERS = ("v", "vx", "vy", "v_error", "vx_error", "vy_error")
#: Attributes that describe the numbers of a file.
PACKING = {*NODATA_KEYS, "scale_factor", "add_offset", "valid_min", "valid_max", "valid_range"}
UNIT = "meter/year"


def in_metres_per_year(velocity: xr.Dataset) -> xr.Dataset:
    """Apply the scale, the no-data value and the unit that each layer declares, lazily."""
    converted = {}
    for name in filter(velocity.__contains__, LAYERS):
        layer = velocity[name]
        unit = layer.attrs.get("units") or velocity.get("vx", layer).attrs.get("units")
        if unit == UNIT and layer.dtype.kind == "f" and PACKING.isdisjoint(layer.attrs):
            continue
        numbers = decode(layer).data * metres_per_year(str(unit or ""))
        labels = {key: text for key, text in layer.attrs.items() if key not in PACKING}
        mapping = {key: text for key, text in layer.encoding.items() if key == "grid_mapping"}
        converted[name] = xr.Variable(layer.dims, numbers, labels | {"units": UNIT}, mapping)
    return velocity.assign(converted)
