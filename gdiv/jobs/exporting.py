"""The command ``gdiv export``: a stored velocity in the form that another program reads."""

from pathlib import Path
from typing import Any

import xarray as xr

from gdiv.base.errors import ForeignFileError, StudyError, short_message
from gdiv.jobs.output_folder import check_outputs, not_written
from gdiv.maps import TARGETS

#: Stores in the output of a command, or in a run, whose stack is its most accurate velocity.
STORES = ("velocity.zarr", "products/stack/velocity.zarr", "products/velocity.zarr")


def export_product(product: Path, target: str, output: str, **options: Any) -> None:
    """Write a velocity for netCDF, IGM, OGGM or QGIS; `options` are those of ``.gdiv.export``."""
    store = find_store(product)
    velocity = open_store(store)
    default = store.parent / TARGETS[target]
    if options["year"] is not None:
        default = default.with_stem(f"{default.stem}-{options['year']}")
    path = Path(output or default)
    try:
        velocity.gdiv.export(target, path, **options)
    except ForeignFileError:
        raise
    except OSError as error:
        raise not_written(path.parent, error) from None
    advice = _advise(target, path, options["keep_flagged"], bool(options["grid"]))
    print(f"wrote {path} from {store}", *advice, sep="\n")


def find_store(product: Path) -> Path:
    """Find the store in an output folder; any other path is taken for a store."""
    return next((product / name for name in STORES if (product / name).is_dir()), product)


def open_store(store: Path) -> xr.Dataset:
    """Open a stored velocity lazily, unless it is damaged."""
    # Zarr would read a lost chunk as no data.
    if fault := check_outputs(store.parent).get(store.name):
        raise StudyError(f"{store} is damaged: {fault}; repeat the command that wrote it")
    fix = "name the output folder of gdiv glacier, stack or pair, or its velocity.zarr"
    if not store.is_dir():
        raise StudyError(f"{store} is not a folder; {fix}")
    try:
        velocity = xr.open_dataset(
            store, engine="zarr", decode_coords="all", consolidated=False, cache=False
        )
    except (OSError, ValueError) as error:
        raise StudyError(f"{store} has no velocity ({short_message(error)}); {fix}") from None
    if not {"vx", "vy"} <= set(velocity):
        raise StudyError(f"{store} has no vx and vy; {fix}")
    return velocity


def _advise(target: str, path: Path, keep_flagged: bool, has_grid: bool) -> list[str]:
    """State what the export contains, and how its program reads it."""
    if target == "netcdf":
        return ["CF-1.8, in m/yr; use the vectors with flags == 0"]
    if target == "qgis":
        return ["next: drag v.tif and the .gpkg files into QGIS; their styles load with them"]
    gaps = "gaps and the ground" if keep_flagged else "gaps, ground and vectors in doubt"
    lines = [f"{gaps} are NaN"]
    if target == "oggm":
        if not has_grid:
            return [*lines, "for the grid of a glacier directory, add: --grid gridded_data.nc"]
        append = "to_netcdf(gdir.get_filepath('gridded_data'), mode='a')"
        return [*lines, f"next: xarray.load_dataset({str(path)!r}).{append}"]
    from gdiv.maps.ice_models import IGM_ERROR

    with xr.open_dataset(path) as model:
        covered = float(model.uvelsurfobs.notnull().where(model.icemask > 0).mean())
        error = model.attrs.get(IGM_ERROR)
    lines.append(f"{100 * covered:.0f} % of the model's ice has a velocity")
    lines.append(f"next: put it into IGM's data folder, with inputs.local.filename={path.name}")
    if error:
        lines.append(f"      and assimilations.data_assimilation.fitting.{IGM_ERROR}={error:.2g}")
    return lines
