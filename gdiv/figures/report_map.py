"""The data of the report's interactive map. Its scripts only draw them and look them up.

A large map is thinned to *cells*, each of which has the values of the pixel in its middle.
"""

from typing import Any, NamedTuple

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import pandas as pd
import PIL.Image
import pyproj
import shapely
import xarray as xr
from matplotlib import colormaps
from matplotlib.colors import Normalize

from gdiv.figures.markup import EMPTY, encode_grey, encode_picture, to_base64
from gdiv.figures.style import (
    QUANTITY,
    SIGNED,
    SPEED,
    largest_value,
    scene_norm,
    signed_limit,
    speed_norm,
)
from gdiv.maps.field import Field
from gdiv.maps.flags import DOUBTS, FLAGS, is_doubted
from gdiv.maps.periods import format_period
from gdiv.maps.uncertainty import solved_side, stands_out
from gdiv.maps.years import each_year
from gdiv.pixels.arrays import Image, Mask

#: Most readings in all cells. Each takes up to 16 bytes, so the report stays below 10 MB.
MAX_READINGS = 300_000
#: Most cells, and most pixels of the scene, along a side. Even noise takes only 1.3 MB as a JPEG.
MAX_SIDE = 1400
#: Number of the colours of a layer, and of the directions of an arrow; the next one means none.
LEVELS = 255
#: Longitudes and latitudes are interpolated between this many nodes per side.
NODES = 17
#: Maps of change: their labels and units.
CHANGES = {"v_trend": ("Trend", "m/yr per year"), "v_seasonal": ("Summer − winter", "m/yr")}
YEAR_ERROR = (
    "Much of the uncertainty of a year is common to all years, so their differences are known "
    "better than these bars suggest. To test a change at this point, use gdiv series."
)


class Reading(NamedTuple):
    """One quantity on all cells, as a row of the table of a clicked point."""

    label: str
    unit: str
    values: Image
    errors: Image
    flags: Image
    year: int | None = None
    period: str = ""


def collect_map(
    field: Field,
    centreline: gpd.GeoSeries | None = None,
    image: Image | None = None,
    stakes: gpd.GeoSeries | None = None,
    max_side: int = MAX_SIDE,
) -> dict[str, Any]:
    """Collect the data of the scripts. Positions count pixels from the upper left corner."""
    velocity = field.dataset
    years = each_year(velocity)
    changes = [name for name in CHANGES if np.isfinite(field.read(name)).any()]
    step = _choose_step(field.ice, 1 + len(years) + len(changes), max_side)
    every = slice(step // 2, None, step)
    ice = field.ice[every, every]

    def read(maps: xr.Dataset, name: str) -> Image:
        values = maps[name].values[every, every] if name in maps else np.nan
        return np.where(ice, values, np.nan).astype(np.float32)

    # 1. Read the mean, each year and the maps of change.
    vx, vy, error, flags = (read(velocity, name) for name in ("vx", "vy", "v_error", "flags"))
    speeds = [Reading("Speed", "m/yr", np.hypot(vx, vy), error, flags)]
    for own in years:
        year = int(own["year"])
        period = format_period(*(pd.Timestamp(own[end].values[()]) for end in ("start", "end")))
        speed = np.hypot(read(own, "vx"), read(own, "vy"))
        errors = read(own, "v_error")
        speeds.append(Reading(str(year), "m/yr", speed, errors, read(own, "flags"), year, period))
    others = [
        Reading(*CHANGES[name], read(velocity, name), read(velocity, f"{name}_error"), flags)
        for name in changes
    ]

    # 2. Paint the layers, and find the direction of the ice that moves clearly.
    views = _paint_speeds(speeds)
    side = solved_side(field.dataset, step)
    views += [_paint_change(each, n, side) for n, each in enumerate(others, len(speeds))]
    turns = np.round(np.arctan2(-vy, vx) / (2 * np.pi) * LEVELS) % LEVELS
    arrows = np.where(speeds[0].values > 2 * error, turns, LEVELS)

    return {
        "size": field.ice.shape[::-1],
        "pixel": field.pixel,
        "step": step,
        "cells": ice.shape[::-1],
        "ice": to_base64(np.packbits(ice).tobytes()),
        "readings": [_encode_reading(each, ice) for each in (*speeds, *others)],
        "yearError": YEAR_ERROR if all("v_change_error" in own for own in years) else "",
        "views": views if np.isfinite(speeds[0].values).any() else [],
        "arrows": _encode(arrows[ice], "u1"),
        "doubts": [(FLAGS[name], label) for name, label in DOUBTS.items()],
        "line": locate_shapes(field, centreline),
        "stakes": locate_shapes(field, stakes),
        "degrees": locate_nodes(field),
        "scene": _encode_scene(image),
    }


def locate_shapes(field: Field, shapes: Any) -> list[Any]:
    """List the vertices of some shapes, or of None, in pixels from the upper left corner."""
    rows, columns = field.to_pixels(shapely.get_coordinates(shapes))
    return list((np.stack([columns, rows], 1) + 0.5).round(1).tolist())


def _choose_step(ice: Mask, readings: int, max_side: int) -> int:
    step = -(-max(ice.shape) // max_side)
    while readings * ice[step // 2 :: step, step // 2 :: step].sum() > MAX_READINGS:
        step += 1
    return step


def _paint_speeds(speeds: list[Reading]) -> list[dict[str, Any]]:
    """Make the views of the speed and of its error; the mean and all years share their scales."""
    mean = speeds[0]
    of_error = Normalize(0, max(largest_value(each.errors) for each in speeds))
    of_speed = speed_norm(mean.values, max(largest_value(each.values) for each in speeds))
    layers: dict[str, list[dict[str, Any]]] = {"Speed": [], "Error": []}
    for number, each in enumerate(speeds):
        shared = {"reading": number, "hatching": _paint_mask(is_doubted(each.flags))}
        period = f", {each.period}" if each.period else ""
        title = f"Speed (m/yr){period}"
        layers["Speed"].append(shared | _describe_layer(title, each.values, SPEED, of_speed))
        title = f"Error (m/yr, 1 sigma){period}"
        layers["Error"].append(shared | _describe_layer(title, each.errors, QUANTITY, of_error))
    return [
        _describe_view("Speed", SPEED, layers["Speed"]),
        _describe_view("Error", QUANTITY, layers["Error"]),
    ]


def _paint_change(change: Reading, number: int, side: float) -> dict[str, Any]:
    limit = signed_limit(change.values, change.errors)
    norm = Normalize(-limit, limit)
    is_unsure = is_doubted(change.flags) | ~stands_out(change.values, change.errors, side)
    layer = _describe_layer(f"{change.label} ({change.unit})", change.values, SIGNED, norm)
    layer |= {"reading": number, "hatching": _paint_mask(is_unsure & np.isfinite(change.values))}
    return _describe_view(change.label, SIGNED, [layer])


def _describe_layer(title: str, values: Image, colours: str, norm: Normalize) -> dict[str, Any]:
    ticks = [float(f"{norm.inverse(fraction):.2g}") for fraction in (0.0, 0.5, 1.0)]
    return {"title": title, "image": _paint(values, colours, norm), "ticks": ticks}


def _describe_view(label: str, colours: str, layers: list[Any]) -> dict[str, Any]:
    ramp = _paint(np.linspace(0, 1, LEVELS)[None], colours, Normalize(0, 1))
    return {"label": label, "ramp": ramp, "isSigned": colours == SIGNED, "layers": layers}


def _paint(values: Image, colours: str, norm: Normalize) -> str:
    """Make a picture of values, which is transparent where there are none."""
    fractions = np.clip(norm(np.nan_to_num(values)), 0, 1)
    levels = np.where(np.isfinite(values), np.round(fractions * (LEVELS - 1)), LEVELS)
    picture = PIL.Image.fromarray(levels.astype(np.uint8))
    picture.putpalette(colormaps[colours](np.linspace(0, 1, 256), bytes=True)[:, :3].tobytes())
    return encode_picture(picture, "png", transparency=LEVELS, compress_level=3)


def _paint_mask(mask: Mask) -> str:
    return encode_picture(PIL.Image.fromarray(mask), "png", transparency=0)


def _encode_reading(reading: Reading, ice: Mask) -> dict[str, Any]:
    return {
        "label": reading.label,
        "unit": reading.unit,
        "year": reading.year,
        "values": _encode(reading.values[ice], "<f4"),
        "errors": _encode(reading.errors[ice], "<f4"),
        "flags": _encode(np.nan_to_num(reading.flags[ice]), "<u2"),
    }


def _encode(values: npt.NDArray[Any], kind: str) -> str:
    return to_base64(values.astype(kind).tobytes())


def locate_nodes(field: Field) -> list[Any]:
    """Longitude and latitude (2, NODES, NODES) from edge to edge, continuous at 180 degrees."""
    rows, columns = (np.linspace(0, side, NODES) - 0.5 for side in field.ice.shape)
    points = field.to_map(*np.meshgrid(rows, columns, indexing="ij"))
    to_degrees = pyproj.Transformer.from_crs(field.crs, 4326, always_xy=True)
    longitude, latitude = to_degrees.transform(points[..., 0], points[..., 1])
    longitude = np.unwrap(np.unwrap(longitude, axis=0, period=360), axis=1, period=360)
    return list(np.round([longitude, latitude], 7).tolist())


def _encode_scene(image: Image | None) -> str:
    if image is None:
        return ""
    step = -(-max(image.shape) // MAX_SIDE)
    image = image[step // 2 :: step, step // 2 :: step]
    grey = np.where(np.isfinite(image), 255 * scene_norm(image)(np.nan_to_num(image)), EMPTY)
    return encode_grey(grey, "jpeg")
