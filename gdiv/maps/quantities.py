"""Read other people's maps of thickness, speed or velocity, in metres or m/yr."""

import re
from pathlib import Path
from typing import NamedTuple

import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import InputError
from gdiv.pixels.arrays import Image
from gdiv.scenes.axes import LENGTHS, UNSTATED, metres_per
from gdiv.scenes.regridding import NODATA_KEYS, Map, decode, interpolate, read_part

#: Years, by the pattern of a unit.
TIMES = {
    "a|y|yr|years?|annum": 1.0,
    "d|days?": 1 / DAYS_PER_YEAR,
    "s|sec|seconds?": 1 / (86_400 * DAYS_PER_YEAR),
}
#: A rate without a gap, such as ma-1.
JOINED_RATE = r"^([kcm]?m)(a|yr?|d|s)(?=\^?-1)"
#: Maps of a velocity whose unit is converted.
LAYERS = ("v", "vx", "vy", "v_error", "vx_error", "vy_error")
#: Attributes that describe the numbers of a file.
PACKING = {*NODATA_KEYS, "scale_factor", "add_offset", "valid_min", "valid_max", "valid_range"}
UNIT = "meter/year"


class Quantity(NamedTuple):
    """The content of a map."""

    names: str  # pattern of the variables or bands that hold it
    highest: float  # possible value on Earth, in metres or m/yr
    is_rate: bool = False


THICKNESS = Quantity("thk|.*thickness", 5000)
THICKNESS_ERROR = Quantity("errbed|(thk|.*thickness)_(err|error|std)", 5000)
SPEED = Quantity("(.*_)?v|speed|velocity|velsurf_mag", 50_000, is_rate=True)


def metres_per_year(unit: str) -> float:
    """Convert a unit of speed to m/yr; a map without a unit is taken to have these."""
    text = re.sub(JOINED_RATE, r"\1 \2", unit.lower())
    length, time, *_ = [word for word in re.findall("[a-z]+", text) if word != "per"] + ["", ""]
    if re.fullmatch(UNSTATED, length):
        return 1.0
    metres = [factor for pattern, factor in LENGTHS.items() if re.fullmatch(pattern, length)]
    years = [factor for pattern, factor in TIMES.items() if re.fullmatch(pattern, time)]
    if not metres or not years:
        raise InputError(f"the unit {unit!r} is unknown; set it to one such as m/yr or m/day")
    return metres[0] / years[0]


def read_map(location: str | Path, quantity: Quantity, grid: GeoBox) -> Image:
    """Read a file on a grid, in metres or m/yr. ``FILE.nc/NAME`` chooses a variable."""
    return convert_map(read_part(location, quantity.names, grid), quantity, grid)


def convert_map(part: Map, quantity: Quantity, grid: GeoBox) -> Image:
    """Bring a map onto a grid, in metres or m/yr, without its impossible values."""
    factor = metres_per_year(part.unit) if quantity.is_rate else metres_per(part.unit)
    return interpolate(part, factor, (0, quantity.highest), grid)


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
