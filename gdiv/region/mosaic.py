"""Join the mean velocities of many glaciers on one grid, tile by tile and without resampling."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import xarray as xr

from gdiv.maps.field import find_ice
from gdiv.maps.flags import FLAGS
from gdiv.maps.periods import PART_OF_YEAR
from gdiv.maps.products import CF_ATTRIBUTES
from gdiv.maps.tiled import (
    StoredMap,
    Tile,
    blank_like,
    list_maps,
    list_tiles,
    write_tiles,
)
from gdiv.maps.years import without_years
from gdiv.pixels.arrays import Series
from gdiv.pixels.windows import Window, meet, overlap, within
from gdiv.scenes.grid import with_crs
from gdiv.scenes.stac_items import MARKS

#: Decimals of a pixel to which the grids of one mosaic agree.
DECIMALS = 2


class Lattice(NamedTuple):
    """The pixels of a grid, without its extent."""

    crs: str
    spacing: float
    phases: tuple[float, ...]


def open_mean(path: Path) -> xr.Dataset:
    """Open a stack lazily, without its years: their dates differ between glaciers."""
    return without_years(StoredMap(path).dataset)


def lattice_of(velocity: xr.Dataset) -> Lattice:
    """Describe the pixels of a velocity; equal ones can be joined."""
    spacing = float(f"{velocity.x.values[1] - velocity.x.values[0]:.8g}")
    phases = (round(float(velocity[axis][0]) / spacing % 1, DECIMALS) % 1 for axis in "yx")
    return Lattice(velocity.rio.crs.to_string(), spacing, tuple(phases))


def write_mosaic(glaciers: Sequence[xr.Dataset], path: Path) -> StoredMap:
    """Store the ice of some results of `open_mean`; a glacier with a verdict gets no vectors."""
    spacing = lattice_of(glaciers[0]).spacing
    y, rows = _span([each.y.values for each in glaciers], -spacing)
    x, columns = _span([each.x.values for each in glaciers], spacing)
    placed = list(zip(zip(rows, columns, strict=True), glaciers, strict=True))
    write_tiles(_each_tile(placed, y, x), y, x, path)
    stored = StoredMap(path)
    stored.update(xr.Dataset(attrs=_describe([each.attrs for each in glaciers])))
    return stored


def _span(axes: list[Series], step: float) -> tuple[Series, list[slice]]:
    """One axis that contains all others, and their places on it."""
    first = min((axis[0] for axis in axes), key=lambda value: value / step)
    starts = [round((axis[0] - first) / step) for axis in axes]
    spans = [slice(start, start + len(axis)) for start, axis in zip(starts, axes, strict=True)]
    return first + step * np.arange(max(span.stop for span in spans)), spans


def _each_tile(placed: list[Tile], y: Series, x: Series) -> Iterator[Tile]:
    # A glacier with an elevation model defines one more flag.
    model = max((each for _, each in placed), key=lambda each: len(each["flags"].flag_masks))
    crs = model.rio.crs.to_wkt()
    model = model.reset_coords(drop=True).drop_encoding().drop_attrs(deep=False)
    for window in list_tiles((len(y), len(x))):
        if near := [(place, each) for place, each in placed if meet(place, window)]:
            tile = blank_like(model, y[window[0]], x[window[1]])
            for place, glacier in near:
                common = overlap(place, window)
                _paste(_select(glacier, common, place), _select(tile, common, window))
            yield window, with_crs(tile, crs)


def _select(velocity: xr.Dataset, window: Window, outer: Window) -> xr.Dataset:
    rows, columns = within(window, outer)
    return velocity.isel(y=rows, x=columns)


def _paste(glacier: xr.Dataset, target: xr.Dataset) -> None:
    ice = find_ice(glacier) & target.v.isnull().values
    if glacier.attrs["verdict"]:
        target["flags"].values[ice] = FLAGS["no_vector"]
    elif ice.any():
        for name in list_maps(target):
            target[name].values[ice] = glacier[name].values[ice]


def _describe(glaciers: list[dict[Any, Any]]) -> dict[str, Any]:
    first = min(each["date_start"] for each in glaciers)
    last = max(each["date_end"] for each in glaciers)
    is_synthetic = any(each.get("synthetic") == "true" for each in glaciers)
    travels = {each["travel_years"] for each in glaciers}
    title = f"Mosaic of the mean surface velocity, from scenes of {first} to {last}"
    if parts := [each[PART_OF_YEAR] for each in glaciers if PART_OF_YEAR in each]:
        title += f"; within the {parts[0]} for {len(parts)} of {len(glaciers)} glaciers"
    return {
        **CF_ATTRIBUTES,
        "title": title,
        "date_start": first,
        "date_end": last,
        **{
            name: "; ".join(dict.fromkeys(each[name] for each in glaciers))
            for name in ("matcher", "source", "licence")
        },
        **({"travel_years": travels.pop()} if len(travels) == 1 else {}),
        **(MARKS if is_synthetic else {}),
    }
