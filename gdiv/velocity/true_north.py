"""Velocity towards true east and north, and on the axes of other map projections."""

from typing import Any

import numpy as np
import odc.geo.xr  # noqa: F401  (registers .odc)
import pyproj
import xarray as xr

from gdiv.imagery.projection import meridian_convergence
from gdiv.velocity.grid_mapping import require_crs, with_crs
from gdiv.velocity.products import layer_attributes
from gdiv.velocity.uncertainty import speed_error

__all__ = ["reproject_velocity", "rotate_to_true_north"]

#: Minimum fraction of a new pixel that has velocities; other pixels stay empty.
MIN_COVERED = 0.5


def rotate_to_true_north(velocity: xr.Dataset) -> xr.Dataset:
    """Add the components of the velocity to true east and true north.

    ``vx`` and ``vy`` follow the axes of the grid, as in ITS_LIVE. Grid north deviates from true
    north by a few degrees in UTM, and by any angle on polar grids.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx`` and ``vy`` (m/yr) on ``(y, x)``, with a CRS.

    Returns
    -------
    xarray.Dataset
        The dataset with ``v_east`` and ``v_north`` (m/yr) and, if it has ``vx_error`` and
        ``vy_error``, with ``v_east_error`` and ``v_north_error`` (1 sigma, assuming independent
        errors of both components).

    Raises
    ------
    ValueError
        If the dataset has no projected CRS, or only one row or column.

    Examples
    --------
    Motion along the grid's x axis, at 39.3° W on Greenland's polar grid:

    >>> axes = {"y": -2000000.0 - 100 * np.arange(8), "x": 200000.0 + 100 * np.arange(8)}
    >>> vx = xr.DataArray(np.full((8, 8), 100.0), coords=axes, dims=("y", "x"))
    >>> velocity = xr.Dataset({"vx": vx, "vy": 0 * vx}).rio.write_crs("EPSG:3413")
    >>> rotated = rotate_to_true_north(velocity)
    >>> round(float(rotated.v_east.mean())), round(float(rotated.v_north.mean()))
    (100, -10)
    """
    velocity = require_crs(velocity)
    if not velocity.rio.crs.is_projected:
        raise ValueError("components of a velocity need a projected CRS in metres, such as UTM")
    if min(velocity.sizes["x"], velocity.sizes["y"]) < 2:
        raise ValueError("the velocity has only one row or column, so its pixel size is unknown")
    cosine, sine = _direction_of_north(velocity)
    rotated = _rotate(velocity, ("vx", "vy"), ("v_east", "v_north"), cosine, sine)
    added = {name: values.assign_attrs(_attributes(name)) for name, values in rotated.items()}
    # Arithmetic drops the reference to the CRS, which readers of the stored components need.
    return velocity.assign(added).rio.write_grid_mapping(velocity.rio.grid_mapping)


def reproject_velocity(velocity: xr.Dataset, crs: int | str, resolution: float) -> xr.Dataset:
    """Resample a velocity to another projection, and rotate its components to the new axes.

    General tools such as ``gdalwarp`` resample both components without rotating them, so the
    direction is wrong by the angle between the axes of the projections.

    Parameters
    ----------
    velocity : xarray.Dataset
        ``vx``, ``vy`` and optionally ``vx_error`` and ``vy_error`` (m/yr) on ``(y, x)``, with a
        CRS.
    crs : int or str
        EPSG code or WKT of a projected CRS.
    resolution : float
        Size of the new pixels, m.

    Returns
    -------
    xarray.Dataset
        ``v``, ``vx``, ``vy`` (m/yr) on the new grid, and their errors, ``count`` and ``quality`` if
        the dataset has them. Larger pixels have the mean of the pixels in them, if half of these
        have a velocity.

    Raises
    ------
    ValueError
        If either CRS is not projected, or the new pixels are larger than the map or not positive.

    Examples
    --------
    Grid north of Greenland's polar grid points 5.7° to the right of true north at 39.3° W:

    >>> axes = {"y": 7950000.0 - 100 * np.arange(40), "x": 490000.0 + 100 * np.arange(40)}
    >>> north = xr.DataArray(np.full((40, 40), 100.0), coords=axes, dims=("y", "x"))
    >>> layers = {"vx": 0 * north, "vy": north, "vx_error": north / 50, "vy_error": north / 50}
    >>> velocity = xr.Dataset(layers).rio.write_crs("EPSG:32624")
    >>> polar = reproject_velocity(velocity, 3413, resolution=500)
    >>> round(float(polar.vx.median())), round(float(polar.vy.median()))
    (-10, 99)
    """
    if not pyproj.CRS.from_user_input(crs).is_projected:
        raise ValueError("reproject needs a projected CRS in metres, such as EPSG:3413")
    rotated = rotate_to_true_north(velocity)
    left, bottom, right, top = rotated.rio.bounds()
    size = min(right - left, top - bottom)
    if not 0 < resolution <= size:
        raise ValueError(f"the resolution must be between 0 and {size:g} m, got {resolution}")
    others = [name for name in ("count", "quality") if name in velocity]
    components = ("v_east", "v_north", "v_east_error", "v_north_error")
    names = [name for name in components if name in rotated]
    measured = rotated[[*names, *others]].assign(
        covered=rotated.v_east.notnull().astype(np.float32)
    )
    coarser = resolution > abs(rotated.rio.resolution()[0])
    resampling = "average" if coarser else "bilinear"
    on_grid = measured.odc.reproject(crs, resolution=resolution, resampling=resampling)
    on_grid = on_grid.where(on_grid.covered >= MIN_COVERED)
    cosine, sine = _direction_of_north(on_grid)
    layers = _rotate(on_grid, ("v_east", "v_north"), ("vx", "vy"), cosine, -sine)
    product = xr.Dataset(layers | {name: on_grid[name] for name in others}, attrs=velocity.attrs)
    product["v"] = np.hypot(product.vx, product.vy)
    for name in ("v", *layers):
        product[name].attrs = layer_attributes(name)
    if "vx_error" in product:
        product["v_error"] = speed_error(product).assign_attrs(layer_attributes("v_error"))
    return with_crs(product, crs).rio.write_coordinate_system()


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


def _attributes(name: str) -> dict[str, str]:
    """CF attributes of a rotated component or its error."""
    if name.endswith("_error"):
        return layer_attributes(name)
    direction = "east" if name == "v_east" else "north"
    return {"units": "meter/year", "long_name": f"velocity towards true {direction}"}
