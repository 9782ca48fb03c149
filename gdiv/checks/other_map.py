"""Compare a velocity with a published map of speed: a file, or the mosaic of ITS_LIVE."""

import re
import warnings
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import pyproj
import rasterio
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError, redacted, short_message
from gdiv.catalog import ItsLive
from gdiv.geo.grid import pixel_centres
from gdiv.geo.regridding import open_map, read_part
from gdiv.maps.field import Field
from gdiv.maps.overlays import SPEED, convert_map
from gdiv.maps.uncertainty import format_value
from gdiv.maps.units import is_unstated
from gdiv.pixels.arrays import Image

#: Most pixels along a side on which a map is kept; published maps are coarser than the scenes.
MAX_SIDE = 1500
#: GDAL's settings for a map on which no result depends: one attempt of some seconds.
IMPATIENT = {"GDAL_HTTP_MAX_RETRY": "0", "GDAL_HTTP_TIMEOUT": "5", "GDAL_HTTP_CONNECTTIMEOUT": "3"}
#: Region in an identifier of RGI 6 or 7.
REGION = re.compile(r"RGI.*-(\d\d)[-.]\d{5}")
#: High Mountain Asia has one mosaic, and the low latitudes have none.
HIGH_MOUNTAIN_ASIA = "14"
MOSAICS = {"13": HIGH_MOUNTAIN_ASIA, "15": HIGH_MOUNTAIN_ASIA, "16": ""}
#: Latitude north of which western Canada is in the mosaic of Alaska, as OGGM reads it.
ALASKAN = 55
NO_UNIT = "; that file states no unit, so its values were read as m/yr"


class OtherMap(NamedTuple):
    """A map of speed (y, x) in m/yr, in the projection of the velocity."""

    label: str
    period: str
    speed: xr.DataArray
    has_unit: bool = True

    def at(self, places: xr.Dataset) -> Image:
        """Read the speed at the pixels of a map, or at the points of a profile."""
        return self.speed.sel(x=places.x.variable, y=places.y.variable, method="nearest").values

    def state_difference(self, field: Field) -> str:
        """Compare the speeds on the trusted ice, and name both periods."""
        differences = (field.read("v") - self.at(field.dataset))[field.trusted]
        shared = differences[np.isfinite(differences)]
        if not shared.size:
            return f"{self.label} ({self.period}) has no value on the trusted ice"
        first, last = (field.dataset.attrs[name][:4] for name in ("date_start", "date_end"))
        return (
            f"this map ({first} to {last}) is {format_value(abs(shared.mean()))} m/yr "
            f"{'faster' if shared.mean() > 0 else 'slower'} on average than {self.label} "
            f"({self.period}), which covers {100 * shared.size / differences.size:.0f} % of the "
            "trusted ice; the median absolute difference is "
            f"{format_value(np.median(abs(shared)))} m/yr{'' if self.has_unit else NO_UNIT}"
        )


def read_other_map(
    location: str, label: str, period: str, grid: GeoBox, on_map: bool = False
) -> OtherMap:
    """Read a map of speed over a grid; with `on_map`, its lengths are those of its projection."""
    grid = grid.zoom_to(MAX_SIDE) if max(grid.shape.yx) > MAX_SIDE else grid
    try:
        part = read_part(location, SPEED.names, grid)
        speed = convert_map(part, SPEED, grid)
        speed = speed / _scale_of(location, grid) if on_map else speed
    except (OSError, ValueError) as error:
        raise InputError(f"{label} could not be read: {redacted(short_message(error))}") from None
    if np.isnan(speed).all():
        raise InputError(f"{label} has no speed over the glacier")
    has_unit = not is_unstated(part.unit)
    located = xr.DataArray(speed, pixel_centres(grid), ("y", "x"))
    return OtherMap(label, period or "period not stated", located, has_unit)


def _scale_of(location: str, grid: GeoBox) -> float:
    """Map distance per ground distance of a file, at the centre of a grid."""
    with open_map(location) as file:
        projection = pyproj.Proj(file.crs)
    return float(projection.get_factors(*_centre_of(grid)).areal_scale ** 0.5)


def _centre_of(grid: GeoBox) -> tuple[float, float]:
    return grid.extent.centroid.to_crs(4326).coords[0]


def fetch_mosaic(
    service: ItsLive | None, identifiers: Iterable[str], grid: GeoBox
) -> OtherMap | None:
    """Read ITS_LIVE's mosaic of the region of some glaciers; a failure gives only a warning.

    Its lengths are those of its map (guide to NSIDC-0776). In High Mountain Asia the scale is up to
    0.91, and the guide and the code of ITS_LIVE disagree on whether it is removed already.
    """
    if service is None or not service.mosaic:
        return None
    regions = (found[1] for each in identifiers if (found := REGION.match(str(each))))
    region = next(regions, "")
    region = (
        "01" if region == "02" and _centre_of(grid)[1] > ALASKAN else MOSAICS.get(region, region)
    )
    try:
        if not region:
            raise InputError("no ITS_LIVE mosaic is known for this glacier")
        address = service.mosaic.replace("{region}", region)
        is_open = region == HIGH_MOUNTAIN_ASIA
        label = "ITS_LIVE, whose scale is uncertain by 10 % here" if is_open else "ITS_LIVE"
        with rasterio.Env(**IMPATIENT):
            mosaic = read_other_map(address, label, service.mosaic_period, grid, not is_open)
        return mosaic._replace(has_unit=True)  # its guide states m/yr
    except InputError as error:
        warnings.warn(f"{error}; to compare with a map, add --compare FILE", stacklevel=2)
        return None
