"""What earlier releases have stored in the folder of a study.

Migrations only add, and only in memory; no file is changed. Format 1 needs none: what it lacks is
optional. Format 0 is recognised by its content, because one run may hold several formats.
"""

from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pyproj
import xarray as xr

from gdiv.base.files import ZARR_ROOT, read_record
from gdiv.base.formats import FORMAT_KEY, check_format
from gdiv.base.hashes import Measure
from gdiv.catalog import Glacier
from gdiv.jobs.output_folder import read_sealed
from gdiv.maps.products import speed
from gdiv.scenes.grid import GRID_MAPPING, ITSLIVE_MAPPING

#: Files in which releases up to 0.7.0 listed the outputs of all notebooks.
RUN, SPARE = "run.json", "run.spare.json"
#: These and their other records.
BOOKKEEPING = ("claims.json", "data/inputs", SPARE, RUN)
#: Today's names of the columns of format 0, by table.
COLUMNS = {"scores": {"coverage": "valid"}, "validation": {"coverage": "valid"}}


def list_earlier(folder: Path) -> dict[str, Measure]:
    """List the outputs of an earlier release with their measures, which formats 0 and 1 lack."""
    run = read_sealed(folder / RUN) or read_sealed(folder / SPARE)
    steps = [step for step in run.values() if isinstance(step, dict)]
    outputs: dict[str, Measure] = {name: [] for step in steps for name in step.get("outputs", [])}
    outputs |= {name: each for step in steps for name, each in step.get("measures", {}).items()}
    return {name: each for name, each in outputs.items() if _is_below(folder, name)}


def _is_below(folder: Path, name: str) -> bool:
    return folder.resolve() in (folder / name).resolve().parents


def with_stored_crs(glacier: Glacier, folder: Path) -> Glacier:
    """Give a glacier the projection of an earlier release's results, if the catalog's differs."""
    for mapping in (GRID_MAPPING, ITSLIVE_MAPPING) if (folder / RUN).exists() else ():
        metadata = read_record(folder / "data" / "masks.zarr" / mapping / ZARR_ROOT)
        wkt = metadata.get("attributes", {}).get("crs_wkt")
        if wkt and pyproj.CRS(wkt) != pyproj.CRS(glacier.crs):
            epsg = pyproj.CRS(wkt).to_epsg()
            return glacier.model_copy(update={"epsg": epsg, "wkt": None if epsg else wkt})
    return glacier


def migrate(name: str, value: Any) -> Any:
    """Add what today's functions need to a result; raise a FormatError if its format is newer."""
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
