"""Open results of earlier formats. Migrations only add, and only in memory; no file is changed.

Format 1 needs none: what it lacks is optional. Format 0 is recognised by its content, because one
run may hold results of several formats.
"""

from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pyproj
import xarray as xr

from gdiv.catalog import Glacier
from gdiv.files import ZARR_ROOT, read_record
from gdiv.formats import FORMAT_KEY, check_format
from gdiv.study.run_record import is_earlier, read_run
from gdiv.velocity.annual import speed
from gdiv.velocity.grid_mapping import GRID_MAPPING, ITSLIVE_MAPPING

__all__ = ["migrate", "with_stored_crs"]

#: Today's names of the columns of format 0, by table.
COLUMNS = {"scores": {"coverage": "valid"}, "validation": {"coverage": "valid"}}


def migrate(name: str, value: Any) -> Any:
    """Add what today's functions need to a result of any known format.

    Parameters
    ----------
    name : str
        Name of the result.
    value : Any
        The result.

    Returns
    -------
    Any
        The result with all its content.

    Raises
    ------
    FormatError
        If it has a newer format.
    """
    if isinstance(value, pd.DataFrame):
        renamed = COLUMNS.get(name, {}).items()
        lacking = {new: value[old] for old, new in renamed if old in value and new not in value}
        return value.assign(**lacking)
    if not isinstance(value, xr.Dataset):
        return value
    check_format(value.attrs.get(FORMAT_KEY), f"the result {name!r}")
    if ITSLIVE_MAPPING in value and GRID_MAPPING not in value:
        value = value.assign({GRID_MAPPING: value[ITSLIVE_MAPPING].variable})
        if {"vx", "vy"} <= set(value) and "v" not in value:
            value["v"] = speed(value)
    if "scene_ids" in value.attrs and "snow" in value and "water" not in value:
        value = value.assign(water=xr.zeros_like(value.snow).assign_attrs(long_name="not recorded"))
    if "reference_ids" in value.attrs and "nmad_x" in value and "reference" not in value.coords:
        value = _complete_displacement(value)
    return value


def _complete_displacement(displacement: xr.Dataset) -> xr.Dataset:
    """Add the scenes of each pair, and the errors of format 0: the noise of stable ground."""
    for image in ("reference", "secondary"):
        ids = np.array(displacement.attrs[f"{image}_ids"], np.dtypes.StringDType())
        displacement = displacement.assign_coords({image: ("pair", ids[displacement.pair.values])})
    for component, axis in (("u", "x"), ("v", "y")):
        sigma = xr.zeros_like(displacement[component]) + displacement[f"nmad_{axis}"]
        sigma.attrs = {"units": "pixel", "long_name": f"noise of {component} on stable ground"}
        displacement[f"sigma_{component}"] = sigma
    return displacement


def with_stored_crs(glacier: Glacier, folder: Path) -> Glacier:
    """Give a glacier the CRS of the results of an earlier format, if the catalog's has changed.

    Parameters
    ----------
    glacier : Glacier
        Entry of the catalog.
    folder : Path
        Folder of the run.

    Returns
    -------
    Glacier
        The entry that the stored results belong to, until the first notebook runs again.
    """
    if not is_earlier(read_run(folder).get("01")):
        return glacier
    for mapping in (GRID_MAPPING, ITSLIVE_MAPPING):
        metadata = read_record(folder / "data" / "masks.zarr" / mapping / ZARR_ROOT)
        wkt = metadata.get("attributes", {}).get("crs_wkt")
        if wkt and pyproj.CRS(wkt) != pyproj.CRS(glacier.crs):
            epsg = pyproj.CRS(wkt).to_epsg()
            return glacier.model_copy(update={"epsg": epsg, "wkt": None if epsg else wkt})
    return glacier
