"""Assemble products with the names, attributes and axes of CF and ITS_LIVE.

``vx`` and ``vy`` are along the x and y axes of the map. Grid north deviates from true north by a
few degrees in UTM, and by any angle on polar grids, so other axes need a rotation.
"""

from typing import Any

import numpy as np
import odc.geo.xr  # noqa: F401  (registers .odc)
import pyproj
import rioxarray  # noqa: F401  (registers .rio)
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.installation import __version__
from gdiv.maps.flags import FLAGS, HALF, has_flag
from gdiv.maps.periods import own_periods, with_own_period, without_period
from gdiv.maps.standard_errors import speed_error
from gdiv.maps.years import REPEATS_LABEL, each_year, with_years, without_years
from gdiv.scenes.grid import grid_crs, meridian_convergence, require_crs, with_crs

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
#: Maps that do not depend on the axes, so that a new grid only averages them.
SCALAR_LAYERS = ("count", "quality", "resolution", "v_change_error", *CHANGE_LAYERS)
#: Minimum fraction of a new pixel that has velocities; other pixels stay empty.
MIN_COVERED = 0.5
#: Unit of dates, in which float64 keeps every microsecond.
TIME_UNITS = "microseconds since 2000-01-01"
#: Encodings that name another variable.
LINKS = ("grid_mapping", "bounds")
#: Fill value of int16, as in ITS_LIVE.
FILL = -32767
#: Descriptions of the coordinates of years, where they have none.
TIME_NAMES = {"year": "year", "start": "start of the period", "end": "end of the period"}


def speed(velocity: xr.Dataset) -> xr.DataArray:
    """Compute the length of the velocity vector.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx`` and ``vy`` in m/yr.

    Returns
    -------
    xarray.DataArray
        Speed in m/yr.
    """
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
    bounds = _link_bounds(encoded)
    for name, variable in encoded.variables.items():
        encoding = {key: value for key, value in variable.encoding.items() if key in LINKS}
        # CF-1.8 has no 64-bit integers, and no fill value in coordinates.
        if variable.dtype.kind == "M":
            encoding |= {"dtype": "float64", "units": TIME_UNITS}
        if name == "year" and variable.dtype == np.int64:
            encoding["dtype"] = "int32"
        if name in encoded.dims or name in bounds:
            encoding["_FillValue"] = None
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


def _link_bounds(dataset: xr.Dataset) -> set[str]:
    """Keep only the links to bounds that a selection has kept, and return the names of these."""
    names = set()
    for axis, variable in dataset.variables.items():
        name = variable.attrs.pop("bounds", variable.encoding.pop("bounds", f"{axis}_bounds"))
        if name in dataset.variables:
            # As an attribute: xarray then keeps the bounds a coordinate in a plain `open_zarr`.
            variable.attrs["bounds"] = name
            names.add(name)
    return names


def rotate_to_true_north(velocity: xr.Dataset) -> xr.Dataset:
    """Add ``v_east`` and ``v_north`` (m/yr), and errors that assume independent components."""
    velocity = require_crs(velocity)
    if not velocity.rio.crs.is_projected:
        raise ValueError("components of a velocity need a projected CRS in metres, such as UTM")
    if min(velocity.sizes["x"], velocity.sizes["y"]) < 2:
        raise ValueError("the velocity has only one row or column, so its pixel size is unknown")
    cosine, sine = _direction_of_north(velocity)
    rotated = _rotate(velocity, ("vx", "vy"), ("v_east", "v_north"), cosine, sine)
    added = {name: values.assign_attrs(layer_attributes(name)) for name, values in rotated.items()}
    # Arithmetic drops the reference to the CRS, which readers of the stored components need.
    return velocity.assign(added).rio.write_grid_mapping(velocity.rio.grid_mapping)


def reproject_velocity(
    velocity: xr.Dataset, crs: int | str | GeoBox, resolution: float
) -> xr.Dataset:
    """Resample a velocity to another projection, and rotate its components to the new axes.

    Tools such as ``gdalwarp`` do not rotate, so their direction is wrong by the angle between the
    axes. Larger pixels (`resolution` is in metres) have the mean of the vectors in them, and all
    their flags. The years of a stack are resampled like its mean. `crs` may be a whole grid.
    """
    target = crs
    crs = grid_crs(crs).to_wkt() if isinstance(crs, GeoBox) else crs
    if not pyproj.CRS.from_user_input(crs).is_projected:
        raise ValueError("reproject needs a projected CRS in metres, such as EPSG:3413")
    velocity = require_crs(velocity)
    mean = _reproject_maps(without_years(velocity), target, resolution)
    years = (_reproject_maps(own, target, resolution) for own in each_year(velocity) if "vx" in own)
    product = with_years(mean, years)
    if own_periods(product) is not None:
        # A year may be selected later, and then written without gdiv.
        is_single = product["start"].size == 1
        product = with_own_period(product) if is_single else without_period(product)
    return encode_as_cf(with_crs(product, crs).rio.write_coordinate_system())


def _reproject_maps(velocity: xr.Dataset, crs: int | str | GeoBox, resolution: float) -> xr.Dataset:
    """Resample ``vx``, ``vy`` and the layers that describe them; the result has no CRS yet."""
    rotated = rotate_to_true_north(velocity)
    left, bottom, right, top = rotated.rio.bounds()
    size = min(right - left, top - bottom)
    if not 0 < resolution <= size:
        raise ValueError(f"the resolution must be between 0 and {size:g} m, got {resolution}")
    others = [name for name in SCALAR_LAYERS if name in velocity]
    components = ("v_east", "v_north", "v_east_error", "v_north_error")
    names = [name for name in components if name in rotated]
    has_vector = rotated.v_east.notnull()
    # The mean of a bit field has no meaning, so each flag is resampled alone.
    flags = rotated.get("flags")
    meanings = "" if flags is None else flags.attrs.get("flag_meanings", " ".join(FLAGS))
    defined = [name for name in meanings.split() if name in FLAGS]
    flagged = {name: has_flag(rotated["flags"], name) & has_vector for name in defined}
    masks = flagged | {"covered": has_vector}
    if "outside_outline" in defined:
        masks["ice"] = ~has_flag(rotated["flags"], "outside_outline")
    fractions = {name: where.astype(np.float32) for name, where in masks.items()}
    measured = rotated[[*names, *others]].assign(fractions)
    coarser = resolution > abs(rotated.rio.resolution()[0])
    resampling = "average" if coarser else "bilinear"
    on_grid = measured.odc.reproject(crs, resolution=resolution, resampling=resampling)
    ice = on_grid.get("ice")
    if ice is not None:  # the ground must not slow a pixel that counts as ice
        inside = measured.where(masks["ice"]).odc.reproject(
            on_grid.odc.geobox, resampling=resampling
        )
        on_grid = on_grid.where(~(ice >= HALF), inside.assign_coords(on_grid.coords))
    on_grid = on_grid.where(on_grid.covered >= MIN_COVERED)
    cosine, sine = _direction_of_north(on_grid)
    layers = _rotate(on_grid, ("v_east", "v_north"), ("vx", "vy"), cosine, -sine)
    product = xr.Dataset(layers | {name: on_grid[name] for name in others}, attrs=velocity.attrs)
    product["v"] = np.hypot(product.vx, product.vy)
    for name in ("v", *layers):
        product[name].attrs = layer_attributes(name)
    if "vx_error" in product:
        product["v_error"] = speed_error(product).assign_attrs(layer_attributes("v_error"))
    if flags is not None:
        conditions = {name: on_grid[name] > 0 for name in defined}
        conditions["no_vector"] = product.vx.isnull()
        if ice is not None:  # by majority, so that the ice keeps its area and its slow margins
            conditions["outside_outline"] = ~(ice >= HALF)
        bits = sum(FLAGS[name] * where for name, where in conditions.items())
        product["flags"] = xr.DataArray(bits).astype(np.int16)
        product["flags"].attrs = flags.attrs
    return product


def _direction_of_north(velocity: xr.Dataset) -> tuple[xr.DataArray, xr.DataArray]:
    """Cosine and sine of the angle from grid north to true north at each pixel."""
    convergence = np.radians(meridian_convergence(velocity.odc.geobox).variable)
    return xr.DataArray(np.cos(convergence)), xr.DataArray(np.sin(convergence))


def _rotate(
    velocity: xr.Dataset,
    names: tuple[str, str],
    new_names: tuple[str, str],
    cosine: xr.DataArray,
    sine: xr.DataArray,
) -> dict[str, Any]:
    """Both components along axes rotated by an angle, and their errors if the dataset has them."""
    x, y = (velocity[name] for name in names)
    new_x, new_y = new_names
    rotated: dict[str, Any] = {new_x: x * cosine + y * sine, new_y: y * cosine - x * sine}
    if f"{names[0]}_error" in velocity:
        x_error, y_error = (velocity[f"{name}_error"] for name in names)
        rotated[f"{new_x}_error"] = np.hypot(x_error * cosine, y_error * sine)
        rotated[f"{new_y}_error"] = np.hypot(y_error * cosine, x_error * sine)
    return rotated
