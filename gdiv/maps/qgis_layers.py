"""A folder of layers with styles for QGIS: maps of the ice, arrows, doubts and the centreline."""

import re
import warnings
from pathlib import Path

import geopandas as gpd
import numpy as np
import shapely
import xarray as xr
from rasterio import features

from gdiv.base.parallel import return_freed_memory
from gdiv.maps.export import DEFAULT_LAYERS, write_geotiffs, write_shapes
from gdiv.maps.field import Field, ProductError
from gdiv.maps.flags import is_doubted
from gdiv.maps.main_branch import SIGNIFICANT, find_centreline
from gdiv.maps.qgis_styles import style_hatching, style_lines, style_raster
from gdiv.maps.years import each_year
from gdiv.pixels.arrays import Image

#: File that every such folder has, and the names of all its files.
SPEED_STYLE = "v.qml"
OWN_FILE = re.compile(
    rf"({'|'.join(DEFAULT_LAYERS)}|v_\d{{4}}|arrows|doubted|centreline)\.(tif|gpkg|qml)"
)
#: Percentile of a map at the end of its colours, which leaves out outliers.
PERCENTILE = 99.5
#: About the number of arrows on the ice; chosen by eye on the Rhone Glacier.
ARROWS = 600
#: Corners of an arrow from 0 to 1 in the complex plane. Lines turn with any projection.
ARROW = np.array([0, 1, 0.7 + 0.17j, 1, 0.7 - 0.17j])


def write_layers(field: Field, folder: Path, keep_flagged: bool) -> None:
    """Write GeoTIFFs and GeoPackages, each with its style; other files, such as a project, stay."""
    if not field.measured.any():
        raise ProductError("no pixel of the ice has a velocity; choose another year or grid")
    folder.mkdir(exist_ok=True)
    for path in folder.iterdir():  # layers of an earlier export must not pass for new ones
        if OWN_FILE.fullmatch(path.name):
            path.unlink()
    _write_maps(field, folder, keep_flagged)
    layers = {
        "arrows": (_draw_arrows(field), style_lines("255,255,255,255", 0.25)),
        "doubted": (_outline_doubts(field), style_hatching("255,255,255,200")),
    }
    try:
        line = gpd.GeoDataFrame(geometry=find_centreline(field))
        layers["centreline"] = (line, style_lines("213,94,0,255", 0.6))
    except ProductError as error:
        warnings.warn(f"no centreline is exported: {error}", stacklevel=2)
    marks = {key: value for key, value in field.dataset.attrs.items() if key == "synthetic"}
    for name, (shapes, style) in layers.items():
        if len(shapes):
            write_shapes(shapes.assign(**marks), folder / f"{name}.gpkg", "GPKG")
            (folder / f"{name}.qml").write_text(style, encoding="utf-8")


def _write_maps(field: Field, folder: Path, keep_flagged: bool) -> None:
    def write(dataset: xr.Dataset, name: str, values: Image, style: str) -> None:
        return_freed_memory()
        layer = dataset.get(name, dataset.v).copy(data=values)
        write_geotiffs(dataset.assign({name: layer}), folder, [name])
        (folder / f"{name}.qml").write_text(style, encoding="utf-8")

    velocity = field.dataset
    for name in DEFAULT_LAYERS:
        values = field.read(name)
        if name != "flags" and np.isfinite(values).any():
            write(velocity, name, values, _choose_style(name, values))
        del values
    if years := each_year(velocity):
        # One scale, so that years can be compared; one year at a time is in memory.
        style = _choose_style("v", np.concatenate([own.v.values[field.ice] for own in years]))
        for own in years:
            speed = np.where(field.ice, own.v.values, np.float32("nan"))
            if not keep_flagged:  # the hatching shows only the doubts of the mean
                speed[is_doubted(own["flags"].values) & ~field.doubted] = np.nan
            write(own, f"v_{int(own.year)}", speed, style)


def _choose_style(name: str, values: Image) -> str:
    finite = abs(values[np.isfinite(values)])
    limit = (float(np.percentile(finite, PERCENTILE)) if finite.size else 0) or 1.0
    unit = "m/yr per year" if name.startswith("v_trend") else "m/yr"
    if name == "v":
        return style_raster("viridis", 0, limit, unit)
    if name.endswith("_error"):
        return style_raster("magma", 0, limit, unit)
    return style_raster("RdBu_r", -limit, limit, unit)


def _draw_arrows(field: Field) -> gpd.GeoDataFrame:
    """Arrows of equal length where the ice has a direction, with its values as columns."""
    step = max(round(np.sqrt(field.ice.sum() / ARROWS)), 1)
    moves = field.read("v") > SIGNIFICANT * np.nan_to_num(field.read("v_error"))
    rows, columns = (step * index for index in np.nonzero(moves[::step, ::step]))
    values = {name: field.read(name)[rows, columns] for name in ("v", "vx", "vy", "v_error")}
    x, y = field.to_map(rows, columns).T
    length = 0.7 * step * field.spacing  # leaves a gap to the next arrow
    shafts = length * (values["vx"] + 1j * values["vy"]) / values["v"]
    corners = (x + 1j * y)[:, None] + shafts[:, None] * ARROW
    lines = shapely.linestrings(corners.real, corners.imag)
    return gpd.GeoDataFrame(values, geometry=lines, crs=field.crs)


def _outline_doubts(field: Field) -> gpd.GeoDataFrame:
    flags = np.nan_to_num(field.read("flags")).astype(np.int16)
    patches = features.shapes(flags, field.doubted, transform=field.dataset.odc.geobox.affine)
    rows = [(int(value), shapely.geometry.shape(patch)) for patch, value in patches]
    return gpd.GeoDataFrame(rows, columns=["flags", "geometry"], crs=field.crs)
