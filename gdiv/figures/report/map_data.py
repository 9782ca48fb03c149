"""The data of the interactive map: the cells of the ice as 16-bit numbers, and one scene."""

from typing import Any

import cv2
import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj
import xarray as xr
from matplotlib import colormaps

from gdiv.figures.change import largest_value
from gdiv.figures.panels import QUANTITY, SIGNED, SPEED, scene_norm, speed_norm
from gdiv.figures.report.markup import to_base64
from gdiv.maps.export import MAX_PACKED
from gdiv.maps.field import Field
from gdiv.maps.flags import DOUBTS, FLAGS
from gdiv.maps.periods import format_period
from gdiv.maps.products import CHANGE_LAYERS, FILL
from gdiv.maps.years import is_stack, join_years
from gdiv.pixels.arrays import Image, Mask

#: Most numbers in all layers. They take 3.7 MB, which keeps the whole report below 10 MB.
MAX_NUMBERS = 1_400_000
#: Most cells, and most pixels of the scene, along a side. Even noise takes only 1.3 MB as a JPEG.
MAX_SIDE = 1400
JPEG_QUALITY = 75
#: Grey of the scene where it has no data, 0 to 255; the page has it around the map too.
EMPTY = 228
#: Longitudes and latitudes are interpolated between this many nodes per side.
NODES = 17
#: Maps that the page reads, where a velocity has them.
LAYERS = ("v", "vx", "vy", "v_error", "flags", *CHANGE_LAYERS)
YEARLY = ("v", "v_error", "v_change_error", "flags")
#: Layers to choose from: label, unit and colours.
VIEWS = {
    "v": ("Speed", "m/yr", SPEED),
    "v_error": ("Error", "m/yr, 1 sigma", QUANTITY),
    "v_trend": ("Trend", "m/yr per year", SIGNED),
    "v_seasonal": ("Summer − winter", "m/yr", SIGNED),
}


def collect_map(
    field: Field,
    centreline: gpd.GeoSeries | None = None,
    image: Image | None = None,
    max_side: int = MAX_SIDE,
) -> dict[str, Any]:
    """Collect the data of ``map.js``. Positions count pixels from the upper left corner."""
    velocity = field.dataset
    annual = join_years(velocity, YEARLY) if is_stack(velocity) else xr.Dataset()
    shown = {name: velocity[name] for name in LAYERS if name in velocity}
    shown |= {f"annual_{name}": annual[name] for name in YEARLY if name in annual}
    names = [name for name, layer in shown.items() if layer.notnull().any()]
    maps = sum(shown[name].size for name in names) // field.ice.size
    step = _choose_step(field.ice, maps, max_side)
    # Each cell shows the pixel in its middle, so that its numbers are those of the product.
    every = slice(step // 2, None, step)
    ice = field.ice[every, every]
    layers = {name: shown[name].values[..., every, every][..., ice] for name in names}
    line = np.empty((0, 2)) if centreline is None else np.array(centreline.iloc[0].coords)
    rows, columns = field.to_pixels(line)
    return {
        "size": field.ice.shape[::-1],
        "pixel": field.spacing * field.ground,
        "step": step,
        "cells": ice.shape[::-1],
        "ice": to_base64(np.packbits(ice).tobytes()),
        "fill": FILL,
        "layers": {name: _pack(name, values) for name, values in layers.items()},
        "views": [_describe_view(name, layers) for name in VIEWS if name in layers],
        "years": _describe_years(annual),
        "doubts": [(FLAGS[name], label) for name, label in DOUBTS.items()],
        "line": (np.stack([columns, rows], 1) + 0.5).round(1).tolist(),
        "degrees": _locate_nodes(field),
        "scene": _encode_scene(image),
    }


def _choose_step(ice: Mask, maps: int, max_side: int) -> int:
    step = -(-max(ice.shape) // max_side)
    while maps * ice[step // 2 :: step, step // 2 :: step].sum() > MAX_NUMBERS:
        step += 1
    return step


def _pack(name: str, values: Image) -> dict[str, Any]:
    """Store the signed square root, which keeps slow ice precise beside a very large value."""
    power = 1 if name.endswith("flags") else 2
    roots = np.sign(values) * abs(values) ** (1 / power)
    scale = 1 if power == 1 else largest_value(roots, percentile=100) / MAX_PACKED
    packed = np.where(np.isfinite(roots), np.round(roots / scale), FILL).astype("<i2")
    return {"scale": scale, "power": power, "values": to_base64(packed.tobytes())}


def _describe_view(name: str, layers: dict[str, Image]) -> dict[str, Any]:
    label, unit, colours = VIEWS[name]
    # All years share one scale, so that they can be compared.
    high = max(largest_value(layers[key]) for key in (name, f"annual_{name}") if key in layers)
    low, gamma = 0.0, getattr(speed_norm([layers[name]], high), "gamma", 1)
    if colours == SIGNED:
        high = max(high, 2 * largest_value(layers[f"{name}_error"], percentile=50))
        low, gamma = -high, 1
    table = colormaps[colours](np.linspace(0, 1, 256), bytes=True)
    scale = {"low": low, "high": high, "gamma": gamma, "colours": to_base64(table.tobytes())}
    return {"name": name, "label": label, "unit": unit, **scale}


def _describe_years(annual: xr.Dataset) -> list[dict[str, Any]]:
    if "year" not in annual.dims:
        return []
    starts, ends = (pd.DatetimeIndex(annual[name].values) for name in ("start", "end"))
    return [
        {"year": int(year), "period": format_period(start, end)}
        for year, start, end in zip(annual.year.values, starts, ends, strict=True)
    ]


def _locate_nodes(field: Field) -> list[Any]:
    """Longitude and latitude (2, NODES, NODES) from edge to edge, continuous at 180 degrees."""
    rows, columns = (np.linspace(0, side, NODES) - 0.5 for side in field.ice.shape)
    points = field.to_map(*np.meshgrid(rows, columns, indexing="ij"))
    to_degrees = pyproj.Transformer.from_crs(field.crs, 4326, always_xy=True)
    longitude, latitude = to_degrees.transform(points[..., 0], points[..., 1])
    longitude = np.unwrap(np.unwrap(longitude, axis=0, period=360), axis=1, period=360)
    return np.round([longitude, latitude], 6).tolist()


def _encode_scene(image: Image | None) -> str:
    if image is None:
        return ""
    step = -(-max(image.shape) // MAX_SIDE)
    image = image[step // 2 :: step, step // 2 :: step]
    grey = np.where(np.isfinite(image), 255 * scene_norm(image)(np.nan_to_num(image)), EMPTY)
    options = [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY]
    _, content = cv2.imencode(".jpg", grey.clip(0, 255).astype(np.uint8), options)
    return f"data:image/jpeg;base64,{to_base64(content.tobytes())}"
