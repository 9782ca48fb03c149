"""Released names of `gdiv.imagery` that gdiv no longer uses."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.imagery.files.bands import band_names, has_name
from gdiv.imagery.files.rasters import (
    GridError,
    _centre,
    _is_square,
    _projection_fault,
    metric_grid,
)
from gdiv.imagery.files.tables import open_table
from gdiv.imagery.grid import grid_crs
from gdiv.imagery.local.image import Picture, open_lazily
from gdiv.imagery.local.names import CLASSIFICATION, MASK, scene_name, sort_files
from gdiv.imagery.outlines import _select

#: Names of the near-infrared band, in the descriptions of the bands of a file and in file names.
NEAR_INFRARED = ("nir", "nir08", "nir1", "b08", "b8", "b8a", "near infrared", "near-infrared")


def open_image(
    image: Picture | Any, band: int | str | None, nodata: float | None, geobox: GeoBox | None
) -> xr.DataArray:
    """Open an image as float32 ``(y, x)`` with its CRS, NaN where there is no data."""
    with open_lazily(image, band, nodata, geobox) as opened:
        grid = metric_grid(opened.layer.grid, opened.name)
        return opened.to_xarray(grid).assign_attrs(opened.attrs)


def find_classifications(folder: Path) -> dict[str, str]:
    """Find the scene classifications in a folder, as supplied with Sentinel-2 and Landsat."""
    paths = [path for path, fate in sort_files(folder, "").items() if fate == MASK]
    paths = [path for path in paths if CLASSIFICATION.search(path.stem)]
    return {  # 20 m is sorted before 60 m
        scene_name(path): path.relative_to(folder).as_posix() for path in reversed(paths)
    }


def names_band(path: Path, band: str) -> bool:
    """Check whether a part of a path, between separators, is the name of a band."""
    text = path.with_suffix("").as_posix()
    return bool(band) and not band.isdigit() and has_name(text, band_names(band)[0])


def polygon_parts(shapes: gpd.GeoDataFrame, grid: GeoBox) -> gpd.GeoDataFrame:
    """Extract the polygons from shapes, in the projection of a grid."""
    polygons = _select(shapes, "outline", None, "outline").explode(index_parts=False)
    return polygons.to_crs(grid_crs(grid).to_wkt())


def check_pixels(grid: GeoBox, name: str) -> None:
    """Raise an error unless pixels are square and north up in metres of true scale."""
    fault = _projection_fault(grid, *_centre(grid, name))
    if not fault and not (_is_square(grid) and grid.affine.a > 0 > grid.affine.e):
        fault = "has pixels that are not square and north up"
    if fault:
        raise GridError(f"{name} {fault}; gdiv.open_pair resamples such images")


def read_table(path: str | Path, text_columns: Sequence[str] = ()) -> pd.DataFrame:
    """Read a table with one row of column names, as `open_table` does."""
    Path(path).stat()
    table = open_table(Path(path), {})
    texts = table.cells.astype(str).where(table.cells != "")
    values = {name: texts[name] if name in text_columns else table.infer(name) for name in texts}
    return pd.DataFrame(values).reset_index(drop=True)
