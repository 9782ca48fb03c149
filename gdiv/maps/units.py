"""Convert the maps of a velocity from the units that they state to metres per year."""

import re

import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import InputError
from gdiv.geo.axes import LENGTHS, UNSTATED
from gdiv.geo.dates import plain_text
from gdiv.geo.regridding import NODATA_KEYS, decode

#: Units in which gdiv states a speed and its trend.
SPEED_UNIT = "meter/year"
TREND_UNIT = "meter/year^2"
#: Years, by the pattern of a unit of time in English, German or French.
TIMES = {
    "a|y|yrs?|years?|annum|an|jahr": 1.0,
    "d|days?|tag|jour": 1 / DAYS_PER_YEAR,
    "s|sec|seconds?": 1 / (86_400 * DAYS_PER_YEAR),
}
#: A unit of time in a denominator, as in "/yr", " per day" or "a-1", for a group's name.
PER_TIME = r"[\W_]*(?:(?:per|pro|par)[\W_]*)?(?P<{}>" + "|".join(TIMES) + r")(?:[\^*(]*-1\)?)?"
#: A length per time. That of a trend has a second time, or a square.
RATE = re.compile(
    f"(?P<length>{'|'.join(LENGTHS)}){PER_TIME.format('time')}"
    rf"(?:(?P<square>[\^*]*-?2)|{PER_TIME.format('second')})?"
)
#: Name of a variable that holds a speed, a component, a trend or their error, perhaps of one year.
VELOCITY_NAME = re.compile(
    r"(v[xy]?|v_(east|north|change(?=_error)|seasonal|(?P<trend>trend))|glacier_speed)"
    r"(_error)?(?P<year>_\d{4})?"
)
#: Attributes that describe how the numbers of a file are packed.
PACKING = {*NODATA_KEYS, "scale_factor", "add_offset", "valid_min", "valid_max", "valid_range"}


def in_metres_per_year(velocity: xr.Dataset) -> xr.Dataset:
    """Apply the scale, the no-data value and the unit that each map states.

    A map without a unit has that of ``vx`` in the same period. Dask arrays stay lazy.
    """
    converted = {}
    for name in map(str, velocity.data_vars):
        match = VELOCITY_NAME.fullmatch(name)
        if match is None:
            continue
        layer = velocity.variables[name]
        unit = _find_unit(velocity, [name, f"vx{match['year'] or ''}", "vx"])
        target = TREND_UNIT if match["trend"] else SPEED_UNIT
        is_plain = layer.dtype.kind == "f" and PACKING.isdisjoint(layer.attrs)
        if is_plain and unit in (target, SPEED_UNIT):
            continue
        try:
            factor = metres_per_year(unit, is_trend=bool(match["trend"]))
        except InputError as error:
            raise InputError(f"{name}: {error}") from None
        numbers = decode(velocity[name]).data * factor
        labels = {key: text for key, text in layer.attrs.items() if key not in PACKING}
        mapping = {key: text for key, text in layer.encoding.items() if key == "grid_mapping"}
        converted[name] = xr.Variable(layer.dims, numbers, labels | {"units": target}, mapping)
    return velocity.assign(converted) if converted else velocity


def is_unstated(unit: str) -> bool:
    """Check whether a unit is empty, says that it is unknown, or is the 1 of a plain number."""
    return re.fullmatch(UNSTATED, plain_text(unit).strip("1-? ")) is not None


def metres_per_year(unit: str, is_trend: bool = False) -> float:
    """Convert the unit of a map or a survey to m/yr, which a missing unit is taken to be.

    That of a trend is converted to m/yr per year; its second time is a year unless it states one.
    """
    if is_unstated(unit):
        return 1.0
    rate = RATE.fullmatch(plain_text(unit).strip("[]() ."))
    if rate is None or ((rate["square"] or rate["second"]) and not is_trend):
        raise InputError(f"the unit {unit!r} is unknown; set it to one such as m/yr or m/day")
    years = _look_up(rate["time"], TIMES)
    second = years if rate["square"] else _look_up(rate["second"] or "yr", TIMES)
    return _look_up(rate["length"], LENGTHS) / years / second


def _find_unit(velocity: xr.Dataset, names: list[str]) -> str:
    """Return the first unit that one of some variables states; empty if none does."""
    units = (velocity.variables[name].attrs.get("units") for name in names if name in velocity)
    return str(next(filter(None, units), ""))


def _look_up(word: str, factors: dict[str, float]) -> float:
    return next(factor for pattern, factor in factors.items() if re.fullmatch(pattern, word))
