"""Read the thickness of the ice, or its error, on the grid of a velocity."""

import re
from pathlib import Path
from typing import TypeAlias

import numpy as np
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import listed, redacted
from gdiv.maps.field import Field, ProductError
from gdiv.maps.quantities import THICKNESS, THICKNESS_ERROR, convert_map, read_map
from gdiv.pixels.arrays import Image
from gdiv.scenes.regridding import Map, decode

#: Metres: one number, a raster file, or a map with a CRS.
Thickness: TypeAlias = float | str | Path | xr.DataArray | xr.Dataset
QUANTITIES = {"thickness": THICKNESS, "thickness_error": THICKNESS_ERROR}


def read_thickness(source: Thickness, field: Field, name: str) -> Image:
    """Read metres (H, W), NaN without data; `name` is that of the argument."""
    grid, quantity = field.dataset.odc.geobox, QUANTITIES[name]
    if isinstance(source, xr.Dataset):
        source = _choose_variable(source, name)
    if not isinstance(source, xr.DataArray) and getattr(source, "shape", ()) == field.ice.shape:
        raise ProductError(f"{name} needs coordinates; pass velocity.v.copy(data={name})")
    if isinstance(source, str | Path):
        try:
            values = read_map(source, quantity, grid)
        except (OSError, ValueError) as error:
            raise ProductError(redacted(f"{name} {source} could not be read: {error}")) from None
    elif isinstance(source, xr.DataArray) and source.ndim:
        source = source.squeeze()
        if source.ndim != 2 or source.rio.crs is None:
            raise ProductError(f"{name} must be one map with a CRS; see .rio.write_crs")
        source = source.transpose(source.rio.y_dim, source.rio.x_dim)
        own = GeoBox(source.rio.shape, source.rio.transform(recalc=True), source.rio.crs)
        unit = str(source.attrs.get("units", ""))
        values = convert_map(Map(decode(source).values, own, unit), quantity, grid)
    elif (
        np.ndim(source) == 0
        and np.asarray(source).dtype.kind in "iuf"
        and 0 <= source <= quantity.highest
    ):
        return np.full(field.ice.shape, source, np.float32)
    else:
        raise ProductError(
            f"{name} must be a number from 0 to {quantity.highest} m, a GeoTIFF or a DataArray"
        )
    if np.isnan(values).all():
        raise ProductError(f"the {name} has no data over the velocity; check its place and unit")
    if quantity is THICKNESS:  # many maps have zeros beyond their own outline, but this ice moves
        moves = np.hypot(*field.vectors) > 2 * np.nan_to_num(field.errors.max(0))
        values[(values == 0) & moves] = np.nan
    return values


def _choose_variable(maps: xr.Dataset, name: str) -> xr.DataArray:
    """The only map of a dataset, or the one with a usual name."""
    names = [str(key) for key, layer in maps.items() if layer.ndim >= 2]
    fitting = [key for key in names if re.fullmatch(QUANTITIES[name].names, key.lower())] or names
    if len(fitting) != 1:
        raise ProductError(f"{name} has the variables {listed(fitting)}; pass one of them")
    crs = maps.rio.crs or maps.attrs.get("pyproj_srs")  # as OGGM and IGM state it
    return maps[fitting[0]].rio.write_crs(crs) if crs else maps[fitting[0]]
