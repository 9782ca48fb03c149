"""Adapters of the items, cubes, registration and twin of version 0.1.0."""

from dataclasses import astuple, dataclass
from datetime import date
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.catalog import Glacier, Source
from gdiv.imagery import cube as cubes
from gdiv.imagery.registration import register_pairs
from gdiv.imagery.stac import assets
from gdiv.imagery.stac.items import (
    OffsetMetadata,
    SceneItem,
    choose_offset,
    parse_item,
    read_moment,
    read_orbit,
    read_tile,
)
from gdiv.images.arrays import Image, Mask
from gdiv.images.statistics import nmad
from gdiv.old_names.keys import ID_ATTRIBUTES
from gdiv.twin import acquisitions as plans
from gdiv.twin.truth import true_displacement

Item = dict[str, Any]


def to_coordinates(dataset: xr.Dataset) -> xr.Dataset:
    """Turn the attributes that name scenes and pairs into today's coordinates."""
    dataset = dataset.copy()
    for old, new in ID_ATTRIBUTES.items():
        values = dataset.attrs.pop(old, None)
        dimension = "scene" if new in ("scene", "offset") else "pair"
        if values is not None and len(values) == dataset.sizes[dimension]:
            kind: Any = float if new == "offset" else np.dtypes.StringDType()
            dataset = dataset.assign_coords({new: (dimension, np.array(values, kind))})
    return dataset


class Told(NamedTuple):
    """Fields of an item that state its offset."""

    flag: bool | None
    baseline: str | None
    raster: float | None


def _parse(item: Item, asset: str = "") -> SceneItem:
    """Parse an item, which needed neither an id nor a date for its other fields."""
    properties = item["properties"] | {"datetime": moment_of(item) or "2000-01-01"}
    return parse_item({"id": "item", "assets": {}} | item | {"properties": properties}, asset)


def moment_of(item: Item) -> str | None:
    """Read the time of an item as it is written."""
    return item["properties"].get("datetime") or item["properties"].get("start_datetime")


def day_of(item: Item) -> date:
    """Read the date of an item in UTC."""
    return read_moment(item).date()


def orbit_of(item: Item) -> int | None:
    """Read the relative orbit of an item."""
    return read_orbit(item.get("id", ""), item["properties"])


def tile_of(item: Item) -> str:
    """Read the MGRS tile of an item."""
    return read_tile(item.get("id", ""), item["properties"])


def sun_of(item: Item) -> tuple[float | None, float | None]:
    """Read the azimuth and elevation of the sun, in degrees."""
    scene = _parse(item)
    return scene.sun_azimuth, scene.sun_elevation


def offset_fields(item: Item, asset: str) -> Told:
    """Read the fields that state the offset of an asset."""
    offset = _parse(item, asset).offset
    return Told(offset.flag, offset.baseline, offset.raster)


def offset_of(item: Item, source: Source, dark: float | None = None) -> tuple[float, str]:
    """Choose the reflectance to add after scaling, with the reason."""
    metadata = OffsetMetadata(*offset_fields(item, source.image))
    return choose_offset(metadata, source.offset, np.nan if dark is None else dark)


def classify(mask: Any, kind: Any) -> tuple[Mask, ...]:
    """Mark the clear pixels of a mask band, and those of snow."""
    return assets.classify(mask, kind)[:2]


def load_asset(items: list[Item], source: Source, role: str, grid: GeoBox) -> xr.DataArray:
    """Load one asset lazily, as uint16 with the source's value for no data."""
    return assets.load_asset(items, source, role, grid).fillna(source.nodata).astype(np.uint16)


def load_picture(item: Item, source: Source, grid: GeoBox, roles: list[str]) -> xr.DataArray:
    """Load the reflectance ``(y, x)`` of one role, or ``(y, x, band)`` of several."""
    layers = [assets.load_asset([item], source, role, grid) for role in roles]
    picture = xr.concat(layers, "time").rename(time="band").transpose("y", "x", "band")
    reflectance = picture.compute() * np.float32(source.scale)
    return reflectance.squeeze("band") if len(roles) == 1 else reflectance


def load_cube(items: list[Item], scenes: pd.DataFrame, source: Source, grid: GeoBox) -> xr.Dataset:
    """Load the scenes of a table without the columns on joined and resampled tiles."""
    return cubes.load_cube(items, scenes.assign(parts="", resampled=""), source, grid)


def register(cube: xr.Dataset, pairs: pd.DataFrame, masks: xr.Dataset) -> pd.DataFrame:
    """Measure the shift of every pair; one without stable ground is kept."""
    return register_pairs(cube, pairs, masks, aligned=True)


def stable_ground(u: Image, v: Image, stable: Mask, least: int = 100) -> dict[str, float]:
    """Compute bias and spread on stable ground; NaN with fewer than `least` pixels."""
    valid = stable & np.isfinite(u) & np.isfinite(v)
    names = ("bias_x", "bias_y", "nmad_x", "nmad_y")
    if valid.sum() < least:
        return dict.fromkeys(names, np.nan)
    x = u[valid]
    y = v[valid]
    values = (float(np.median(x)), float(np.median(y)), nmad(x), nmad(y))
    return dict(zip(names, values, strict=True))


@dataclass(frozen=True)
class Acquisition:
    """One scene of a twin; `flavour` is the state of its offset."""

    day: date
    kind: plans.Kind = "usable"
    flavour: str = "old"
    cover: float = 0.0

    @property
    def orbit(self) -> int:
        """Relative orbit."""
        return plans.Acquisition(self.day, self.kind).orbit

    @property
    def identifier(self) -> str:
        """Name of the scene that the twin renders."""
        return plans.Acquisition(self.day, self.kind).identifier


def acquisitions(glacier: Glacier, usable: list[int], seed: int) -> list[Acquisition]:
    """Plan the scenes of a twin."""
    planned = map(astuple, plans.plan_acquisitions(glacier, usable, seed))
    return [
        Acquisition(day, kind, "old" if offset == "absent" else offset, cover)
        for day, kind, offset, cover in planned
    ]


def displacement(truth: xr.Dataset, reference: str, secondary: str) -> tuple[Image, Image]:
    """Compute the displacement between two scenes, also in a twin that version 0.1.0 rendered."""
    flat = 0 * truth.relief
    zero = 0 * truth["shift"]
    absent = {
        "thinning_pattern": flat,
        "along": flat,
        "thinning_shift": 0 * truth.relief_shift,
        "front": 0 * truth.relief_shift + np.inf,
        "drift": zero,
        "jitter": zero * truth.y,
    }
    complete = truth.assign({name: each for name, each in absent.items() if name not in truth})
    return true_displacement(complete, reference, secondary)
