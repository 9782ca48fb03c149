"""The names, attributes and encodings of a result, which follow CF and ITS_LIVE."""

import numpy as np
import xarray as xr

from gdiv.base.installation import __version__
from gdiv.maps.flags import FLAGS
from gdiv.maps.years import REPEATS_LABEL

#: Global attributes of every product. The history has no date, so that files are reproducible.
CF_ATTRIBUTES = {"Conventions": "CF-1.8", "history": f"created by gdiv {__version__}"}
#: CF standard names. The table has none for the speed.
STANDARD_NAMES = {
    "vx": "land_ice_surface_x_velocity",
    "vy": "land_ice_surface_y_velocity",
}
#: Maps of a stack that describe the change of its speed.
CHANGE_LAYERS = ("v_trend", "v_trend_error", "v_seasonal", "v_seasonal_error")
#: Layers that mark some ice, and are exported if they mark any. The second is of stored maps of
#: earlier releases, where the speed is that of the summers.
MARKING_LAYERS = (REPEATS_LABEL, "of_summer")
#: Unit of dates, in which float64 keeps every microsecond.
TIME_UNITS = "microseconds since 2000-01-01"
#: Fill value of int16, as in ITS_LIVE.
FILL = -32767
#: Descriptions of the coordinates of years, where they have none.
TIME_NAMES = {"year": "year", "start": "start of the period", "end": "end of the period"}


def speed(velocity: xr.Dataset) -> xr.DataArray:
    """Compute the length of the velocity vector, m/yr."""
    return np.hypot(velocity.vx, velocity.vy).assign_attrs(units="meter/year", long_name="speed")


def layer_attributes(name: str) -> dict[str, str]:
    """Return the CF attributes of one layer or axis of a product, such as ``"vx_error"``."""
    if name == "count":
        return {"units": "1", "long_name": "number of pairs"}
    if name == "v":
        return {"units": "meter/year", "long_name": "surface speed"}
    if name in ("x", "y"):
        return {
            "units": "m",
            "standard_name": f"projection_{name}_coordinate",
            "axis": name.upper(),
        }
    if name in STANDARD_NAMES:
        return {"units": "meter/year", "standard_name": STANDARD_NAMES[name]}
    if name in ("v_east", "v_north"):
        direction = name.removeprefix("v_")
        return {"units": "meter/year", "long_name": f"velocity towards true {direction}"}
    component = name.removesuffix("_error")
    return {"units": "meter/year", "long_name": f"uncertainty (1 sigma) of {component}"}


def encode_as_cf(dataset: xr.Dataset) -> xr.Dataset:
    """Copy a dataset with the encodings of CF-1.8 instead of those of the file that it is from."""
    encoded = dataset.copy()
    encoded.attrs = CF_ATTRIBUTES | dataset.attrs
    for name, variable in encoded.variables.items():
        encoding = {key: value for key, value in variable.encoding.items() if key == "grid_mapping"}
        # CF-1.8 has no 64-bit integers, and no fill value in coordinates.
        if variable.dtype.kind == "M":
            encoding |= {"dtype": "float64", "units": TIME_UNITS}
        if name == "year" and variable.dtype == np.int64:
            encoding["dtype"] = "int32"
        if name in encoded.dims:
            encoding["_FillValue"] = None
        if variable.attrs.get("bounds") not in encoded.variables:  # a selection has dropped them
            variable.attrs.pop("bounds", None)
        if name in ("x", "y") and not variable.attrs.keys() & {"units", "standard_name"}:
            variable.attrs = layer_attributes(str(name)) | variable.attrs
        if name in TIME_NAMES:
            variable.attrs = {"long_name": TIME_NAMES[str(name)]} | variable.attrs
        if variable.attrs.get("grid_mapping_name") == "polar_stereographic":
            # pyproj omits the pole of a projection with a standard parallel.
            pole = float(np.copysign(90, variable.attrs.get("standard_parallel", 1)))
            variable.attrs = {"latitude_of_projection_origin": pole} | variable.attrs
        masks = np.array(variable.attrs.get("flag_masks", []))
        if masks.size and np.isin(masks, list(FLAGS.values())).all():
            # Zarr stores attributes without their type, which must be that of the variable.
            variable.attrs = variable.attrs | {"flag_masks": masks.astype(np.int16)}
            encoding["dtype"] = "int16"
            if variable.dtype.kind == "f":  # masked flags
                encoding["_FillValue"] = np.int16(FILL)
        variable.encoding = encoding
    return encoded
