"""A glacier of the catalog: position, seasons, pairing rule, stakes and synthetic twin."""

import math
from datetime import date
from itertools import pairwise
from typing import Annotated, Any, Literal, Self

import pyproj
from pydantic import BaseModel, ConfigDict, Field, PositiveFloat, PositiveInt, model_validator

from gdiv.base.errors import FixableError

#: Any year without 29 February, to check that a day exists in every year.
COMMON_YEAR = 2001
#: Minimum length of a season, days.
SHORTEST_SEASON = 7
Longitude = Annotated[float, Field(ge=-180, le=180, description="degrees east")]
Latitude = Annotated[float, Field(ge=-90, le=90, description="degrees north")]
MONTH_DAY = r"^(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])$"
MonthDay = Annotated[str, Field(pattern=MONTH_DAY, description="MM-DD")]
Year = Annotated[int, Field(ge=1972, le=2100, description="season year; Landsat began in 1972")]
#: Length of a degree of latitude, and minimum and maximum side of a study's box, kilometres.
KM_PER_DEGREE = 111.2
SMALLEST_BOX = 0.2
LARGEST_BOX = 400.0
#: Width of a UTM zone, degrees; a study may use the neighbouring zone.
UTM_ZONE_WIDTH = 6.0


class CatalogError(FixableError, ValueError):
    """Raised for an invalid catalog or an unknown name; the message lists the valid choices."""


class Entry(BaseModel):
    """Mapping of the YAML file; errors about unknown or missing keys list the valid keys."""

    model_config = ConfigDict(
        extra="forbid",
        frozen=True,
        strict=False,
        allow_inf_nan=False,
        defer_build=True,  # commands on local scenes validate no entry
    )

    @model_validator(mode="before")
    @classmethod
    def _check_keys(cls, value: Any) -> Any:
        allowed = ", ".join(cls.model_fields)
        if not isinstance(value, dict):
            raise ValueError(f"must be a mapping with the keys {allowed}, got {value!r}")
        flags = [name for name, field in cls.model_fields.items() if field.annotation is bool]
        booleans = [str(key) for key, each in value.items() if each is True or each is False]
        wrong = [key for key in booleans if key in cls.model_fields and key not in flags]
        if wrong:
            raise ValueError(f"{', '.join(wrong)} must not be true or false")
        unknown = [str(key) for key in value if key not in cls.model_fields]
        if unknown:
            raise ValueError(f"unknown key {', '.join(unknown)}; allowed: {allowed}")
        required = [name for name, field in cls.model_fields.items() if field.is_required()]
        missing = [name for name in required if name not in value]
        if missing:
            raise ValueError(
                f"key {', '.join(missing)} is missing; required: {', '.join(required)}"
            )
        return value


class Season(Entry):
    """Part of the year in which the ice is free of snow."""

    start: MonthDay = Field(description="first day, MM-DD")
    end: MonthDay = Field(
        description="last day, MM-DD; a season that crosses New Year belongs to the year in which "
        "it ends"
    )

    @model_validator(mode="after")
    def _check_days(self) -> Self:
        for key in ("start", "end"):
            day = getattr(self, key)
            try:
                _to_date(COMMON_YEAR, day)
            except ValueError:
                raise ValueError(f"{key} {day!r} does not exist in every year; use MM-DD") from None
        first, last = self.dates(COMMON_YEAR)
        if (last - first).days + 1 < SHORTEST_SEASON:
            raise ValueError(
                f"a season must have at least {SHORTEST_SEASON} days; {self.start} to {self.end} "
                f"has {(last - first).days + 1}"
            )
        return self

    def dates(self, year: int) -> tuple[date, date]:
        """Return the first and last day of a season.

        Parameters
        ----------
        year : int
            Season year: the year in which the season ends.

        Returns
        -------
        first, last : datetime.date
            Both days belong to the season.
        """
        first = _to_date(year, self.start)
        last = _to_date(year, self.end)
        if first > last:
            first = first.replace(year=year - 1)
        return first, last

    def year_of(self, day: date) -> int | None:
        """Return the year in which the season of a day ends; None outside the season."""
        for year in (day.year, day.year + 1):
            first, last = self.dates(year)
            if first <= day <= last:
                return year
        return None


def _to_date(year: int, month_day: str) -> date:
    month, day = map(int, month_day.split("-"))
    return date(year, month, day)


class Pairing(Entry):
    """Rule by which scenes are paired."""

    rule: Literal["annual", "interval", "paper"] = Field(
        description="annual: scenes of consecutive seasons, same orbit, similar sun; interval: "
        "scenes a given number of days apart; paper: every scene of one season with every scene "
        "of the next"
    )
    days: tuple[PositiveInt, PositiveInt] | None = Field(
        None, description="interval: minimum and maximum number of days between the scenes"
    )
    day_of_year_difference: Annotated[int, Field(ge=0, le=182)] = Field(
        45,
        description="annual: maximum deviation of the time between the scenes from whole years, "
        "days",
    )
    sun_difference: Annotated[float, Field(gt=0, le=180)] = Field(
        20,
        description="maximum difference in solar azimuth, degrees; a change in illumination "
        "resembles motion",
    )

    @model_validator(mode="after")
    def _check_days(self) -> Self:
        if self.rule == "interval" and (self.days is None or self.days[0] > self.days[1]):
            raise ValueError(
                f"rule interval needs days: [min, max] with min <= max, got {self.days}"
            )
        return self


class Years(Entry):
    """Season years; each list names the reference and the secondary season.

    Under the interval rule, whose pairs lie within one season, each list names one year.
    """

    train: Annotated[list[Year], Field(min_length=1, max_length=2)] = Field(
        description="season years of the training pairs"
    )
    validation: Annotated[list[Year], Field(min_length=1, max_length=2)] = Field(
        description="season years of the validation pairs"
    )
    annual: list[Year] = Field(
        [],
        description="season years, increasing; the velocity is measured from each to the next. "
        "By default only that of the validation pairs is measured",
    )

    @property
    def seasons(self) -> list[int]:
        """All season years, each once."""
        return sorted({*self.train, *self.validation, *self.annual})

    @property
    def spanned(self) -> list[int]:
        """Season years from the first to the last."""
        return list(range(self.seasons[0], self.seasons[-1] + 1))

    @property
    def required(self) -> list[int]:
        """Season years without which a study cannot run: those of training and validation."""
        return sorted({*self.train, *self.validation})

    @property
    def periods(self) -> list[list[int]]:
        """Season pairs whose velocity is measured, oldest first."""
        consecutive = [list(period) for period in pairwise(self.annual)]
        return sorted([self.validation, *(each for each in consecutive if each != self.validation)])

    @property
    def sets(self) -> dict[str, list[int]]:
        """Season years of each set of pairs; further periods are named like ``2016-2017``."""
        named = {"train": self.train, "validation": self.validation}
        further = [period for period in self.periods if period not in named.values()]
        return named | {f"{first}-{last}": [first, last] for first, last in further}


class Stake(Entry):
    """Stake in the ice, surveyed every year."""

    name: str = Field(description="name of the stake")
    lon: Longitude = Field(description="longitude, degrees east")
    lat: Latitude = Field(description="latitude, degrees north")
    speed: dict[int, Annotated[float, Field(ge=0, le=20000)]] = Field(
        description="speed by year of the second survey, m/yr"
    )
    source: str = Field(description="origin of the measurements")


class Branch(Entry):
    """Stream of ice of the synthetic twin."""

    name: str = Field(description="name of the branch")
    points: Annotated[
        list[tuple[Longitude, Latitude, PositiveFloat, Annotated[float, Field(ge=0)]]],
        Field(min_length=3),
    ] = Field(
        description="points down the centreline: longitude, latitude, half width (m), speed (m/yr)"
    )
    ogives: bool = Field(False, description="whether an icefall forms ogives on the surface")
    debris: Annotated[float, Field(ge=0, le=1)] = Field(
        0.2, description="debris-covered fraction of the surface"
    )


class TwinConditions(Entry):
    """Difficulties of the synthetic twin; each is switched off by zero or false.

    The defaults are easier than real ice; `docs/study.md` says how those of the demo were set.
    """

    seasonal_speed: Annotated[float, Field(ge=0, lt=1)] = Field(
        0.15, description="amplitude of the seasonal speed, relative to the mean"
    )
    speed_trend: Annotated[float, Field(gt=-0.2, lt=0.2)] = Field(
        0.02, description="change of the speed from year to year, relative to the mean"
    )
    thinning: Annotated[float, Field(ge=0)] = Field(
        3.0,
        description="thinning at the terminus, m/yr; scenes are rectified with elevation models of "
        "earlier years, so that thinned ice appears to move",
    )
    jitter: Annotated[float, Field(ge=0)] = Field(
        0.14, description="mis-registration that varies along the track, sigma, pixels"
    )
    stripes: Annotated[float, Field(ge=0)] = Field(
        0.001, description="stripes of the detectors, sigma, reflectance"
    )
    class_errors: Annotated[float, Field(ge=0, lt=0.5)] = Field(
        0.02, description="fraction of the scene covered by misclassified patches"
    )
    ground_change: Annotated[float, Field(ge=0)] = Field(
        0.22, description="change of stable ground between scenes, sigma of log-brightness"
    )
    ice_change: Annotated[float, Field(ge=0)] = Field(
        0.1, description="change of ice within a season and between years, defined as ground_change"
    )
    opening_crevasses: bool = Field(True, description="whether crevasses open and close")
    outline_age: Annotated[float, Field(ge=0)] = Field(
        15, description="age of the outline, years, during which the ice has shrunk"
    )
    band_light: bool = Field(
        True, description="whether each band has its own sky light in shadow and its own noise"
    )
    margin_slip: Annotated[float, Field(ge=0, le=1)] = Field(
        0.3,
        description="fractions of the speed that remain at a margin in spite of drag: in the "
        "profile of each stream, and near the outline",
    )
    standing_bumps: Annotated[float, Field(ge=0)] = Field(
        0, description="height of bumps that the bed holds in place and the sun shades, sigma, m"
    )
    standing_crevasses: Annotated[float, Field(ge=0)] = Field(
        0, description="contrast of crevasse fields that open again in place, of log-brightness"
    )
    firn_texture: Annotated[float, Field(ge=0, le=1)] = Field(
        0, description="fraction of the moving texture that shows through snow"
    )
    masked: bool = Field(False, description="whether scenes have no data beside the ice")


class TwinDescription(Entry):
    """Description of the synthetic twin of a glacier: a sketch, not a map."""

    branches: Annotated[list[Branch], Field(min_length=1)] = Field(
        description="streams of ice, which merge where they meet"
    )
    elevation: tuple[float, float] = Field(
        description="elevation of the ice surface at the terminus and at the head, m"
    )
    relief: PositiveFloat = Field(800, description="height of the valley walls above the ice, m")
    snow_line: float = Field(
        description="elevation of the snow line in the middle of the season, m"
    )
    years: Annotated[list[Year], Field(min_length=1, max_length=5)] = Field(
        description="season years to render"
    )
    conditions: TwinConditions = Field(
        default_factory=TwinConditions.model_construct, description="difficulties of the twin"
    )


class Glacier(Entry):
    """One glacier."""

    label: str = Field(description="name of the glacier")
    country: str = Field(description="country of the glacier")
    rgi: str | None = Field(
        None, description="identifier in the Randolph Glacier Inventory 6; omit it if there is none"
    )
    outline: str | Annotated[list[str], Field(min_length=1)] | None = Field(
        None,
        description="URL or file of outlines, or several that are tried in turn; used if the "
        "source has none",
    )
    outline_sha256: Annotated[str, Field(pattern=r"^[0-9a-f]{64}$")] | None = Field(
        None, description="checksum that the file of outlines must have"
    )
    dem: str | None = Field(
        None,
        description="elevation model used to flag motion against the slope: a GeoTIFF or a "
        "STAC collection; by default services.elevation",
    )
    bbox: tuple[Longitude, Latitude, Longitude, Latitude] = Field(
        description="west, south, east, north, degrees; west exceeds east across 180 degrees"
    )
    epsg: int | None = Field(
        None, description="EPSG code of the study's projection in metres, such as a UTM zone"
    )
    wkt: str | None = Field(
        None, description="projection in metres as WKT, where it has no EPSG code"
    )
    tile: Annotated[str, Field(pattern=r"^\d{2}[C-X][A-Z]{2}$")] | None = Field(
        None,
        description="MGRS tile to which scenes are limited; without it, tiles of one acquisition "
        "are mosaicked where no tile covers the whole box",
    )
    season: Season = Field(description="part of the year in which the ice is free of snow")
    pairing: Pairing = Field(description="rule by which scenes are paired")
    years: Years = Field(description="season years of training and validation")
    max_cloud: Annotated[float, Field(ge=0, le=100)] = Field(
        15, description="maximum cloud cover of a whole scene without a mask, percent"
    )
    min_clear: Annotated[float, Field(ge=0, le=1)] = Field(
        0.7,
        description="minimum fraction of the glacier without fresh snow, cloud and shadow in a "
        "scene without a mask; 0 keeps all such scenes",
    )
    speed: tuple[Annotated[float, Field(ge=0)], Annotated[float, Field(gt=0)]] = Field(
        description="expected range of speed, m/yr; sets the colour limits"
    )
    stakes: list[Stake] = Field([], description="stakes surveyed every year")
    twin: TwinDescription | None = Field(None, description="what the source twin renders")
    source: str | None = Field(
        None, description="key in sources; by default one of services.scenes; twin renders it"
    )
    references: list[str] = Field([], description="publications about the glacier")

    @property
    def crs(self) -> int | str:
        """Projection of the study: its EPSG code, or WKT."""
        return self.epsg or self.wkt or ""

    @property
    def _projection_name(self) -> str:
        return "wkt" if self.epsg is None else f"epsg {self.epsg}"

    @property
    def centre(self) -> tuple[float, float]:
        """Longitude and latitude of the middle of the box, degrees."""
        west, south, east, north = self.bbox
        middle = (west + east) / 2
        if west > east:
            middle += 180 if middle <= 0 else -180
        return middle, (south + north) / 2

    @model_validator(mode="after")
    def _check_projection(self) -> Self:
        if (self.epsg is None) == (self.wkt is None):
            raise ValueError("give exactly one projection: epsg, or wkt if it has no EPSG code")
        name = self._projection_name
        try:
            crs = pyproj.CRS.from_user_input(self.crs)
        except pyproj.exceptions.CRSError as error:
            raise ValueError(f"{name} cannot be read: {error}") from None
        units = {axis.unit_name for axis in crs.axis_info if axis.unit_conversion_factor != 1}
        if not crs.is_projected or units:
            raise ValueError(
                f"{name} is {crs.name}, in {', '.join(sorted(units))}; a projection in metres is "
                f"needed"
            )
        return self

    @model_validator(mode="after")
    def _check_box(self) -> Self:
        west, south, east, north = self.bbox
        crosses = west > 0 > east  # 180 degrees
        if (west >= east and not crosses) or south >= north:
            raise ValueError(
                f"bbox must be [west, south, east, north] with west < east and south < north, "
                f"got {list(self.bbox)}"
            )
        longitude, latitude = self.centre
        degrees = east - west + (360 if crosses else 0)
        width = degrees * math.cos(math.radians(latitude)) * KM_PER_DEGREE
        height = (north - south) * KM_PER_DEGREE
        if max(width, height) > LARGEST_BOX or min(width, height) < SMALLEST_BOX:
            raise ValueError(
                f"bbox {list(self.bbox)} is {width:.3g} x {height:.3g} km; each side must "
                f"be {SMALLEST_BOX:g} to {LARGEST_BOX:g} km"
            )
        area = pyproj.CRS.from_user_input(self.crs).area_of_use
        if area is not None and not _is_near(area.bounds, longitude, latitude):
            raise ValueError(
                f"bbox is near {latitude:.1f} N, {longitude:.1f} E, but {self._projection_name} is "
                f"used from {area.south:g} to {area.north:g} N, {area.west:g} to {area.east:g} E; "
                f"the order of bbox is [west, south, east, north]"
            )
        return self

    @model_validator(mode="after")
    def _check_speed(self) -> Self:
        if self.speed[0] >= self.speed[1]:
            raise ValueError(f"speed must be [min, max] with min < max, got {list(self.speed)}")
        return self

    @model_validator(mode="after")
    def _check_years(self) -> Self:
        rule = self.pairing.rule
        needed = 1 if rule == "interval" else 2
        for key in ("train", "validation"):
            years = getattr(self.years, key)
            if len(years) != needed:
                raise ValueError(
                    f"years.{key} needs {needed} season year(s) under the {rule} rule, got {years}"
                )
            if years != sorted(set(years)):
                raise ValueError(f"years.{key} must increase, got {years}")
        annual = self.years.annual
        if annual and (rule == "interval" or len(annual) < 2 or annual != sorted(set(annual))):
            raise ValueError(
                f"years.annual needs two or more increasing season years and pairs between "
                f"seasons, got {annual} under the {rule} rule"
            )
        ends = [period[-1] for period in self.years.periods]
        if len(set(ends)) < len(ends):
            raise ValueError(
                f"years.validation must be consecutive in years.annual, got "
                f"{self.years.validation} and {annual}"
            )
        return self


def _is_near(area: tuple[float, ...], longitude: float, latitude: float) -> bool:
    """Check that a position lies in the area of a projection or in a neighbouring UTM zone."""
    west, south, east, north = area
    if not south - 1 <= latitude <= north + 1:
        return False
    span = east - west + (360 if west > east else 0)
    distance = abs((longitude - west - span / 2 + 180) % 360 - 180)
    return distance <= span / 2 + UTM_ZONE_WIDTH
