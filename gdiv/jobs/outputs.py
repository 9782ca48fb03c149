"""The files that a pair, a stack or a region's mosaic puts into its output folder."""

import json
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pandas as pd
import xarray as xr
from dask.base import tokenize

from gdiv.base.escaping import encode_csv, escape_file_name
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.hashes import measure
from gdiv.base.safe_writing import Content
from gdiv.figures.report_contents import COMPANIONS, MAP, REPORT, Context
from gdiv.jobs.output_folder import write_outputs
from gdiv.jobs.replaced import Replaced
from gdiv.maps.export import create_zarr
from gdiv.maps.product_files import PRODUCT_FILES, arrange_for_ticoi, plan_product
from gdiv.maps.years import is_stack

if TYPE_CHECKING:
    from gdiv.maps.tiled import StoredMap

#: Store with the years of a stack in the form that TICOI loads.
YEARS = "years.zarr"


def save_velocity(
    velocity: xr.Dataset,
    summary: dict[str, Any],
    context: Context,
    replaced: Replaced,
    identifier: str = "",
    further: Mapping[str, Content | pd.DataFrame] | None = None,
    stored: "StoredMap | None" = None,
) -> list[str]:
    """Write a product with its summary and its maps; `further` may have tables for CSV files."""
    from gdiv.figures.style import as_png  # loads Matplotlib

    def drawing(plot: Callable[..., Any], **options: Any) -> Content:
        return lambda path: path.write_bytes(as_png(plot(**options), velocity))

    marks = _marks(velocity)
    summary = summary | marks | {FORMAT_KEY: str(FORMAT)}
    files: dict[str, Content] = {"summary.json": json.dumps(summary, indent=1, ensure_ascii=False)}
    shown: list[object] = [summary]
    for name, each in (further or {}).items():
        if isinstance(each, pd.DataFrame):
            shown.append(each.to_csv())
            each = encode_csv(each.assign(**marks))
        files[name] = each
    files["errors.png"] = drawing(velocity.gdiv.plot)
    if not is_stack(velocity):  # a stack shares its map with its report
        files[MAP] = drawing(velocity.gdiv.plot_map, image=context.image)
    if not identifier:
        dates = (velocity.attrs[name][:10] for name in ("date_start", "date_end"))
        identifier = escape_file_name(" ".join([velocity.attrs["matcher"], *dates]))
    return save_product(velocity, identifier, replaced, files, shown, context, stored)


def _marks(velocity: xr.Dataset) -> dict[str, Any]:
    return {key: text for key, text in velocity.attrs.items() if key == "synthetic"}


def list_written(folder: Path, names: Sequence[str]) -> str:
    """Tell the user which files were written, and which to open first."""
    first = folder / (REPORT if REPORT in names else MAP)
    return (
        f"\nwrote to {folder}: {', '.join(names)}\n"
        "the GeoTIFFs leave out the vectors in doubt; velocity.zarr has all, with their flags\n"
        f"start with: {first}"
    )


def save_product(
    velocity: xr.Dataset,
    identifier: str,
    replaced: Replaced,
    further: Mapping[str, Content],
    shown: object = None,
    context: Context | None = None,
    stored: "StoredMap | None" = None,
) -> list[str]:
    """Write a velocity and `further` files to ``replaced.folder``, and return their names.

    The caller holds the lock. `identifier` is that of the STAC item. `shown` is the data, as for
    JSON, that the further files show in addition to the velocity. A stack also gets its report,
    which states the `context`, its pictures and its years. If the velocity is `stored`, the data
    come from there, and `velocity` is a thinned copy for the pictures.
    """
    token = tokenize(velocity, json.dumps(shown, sort_keys=True))
    if stored:
        token = tokenize(token, measure(stored.path))
        files = plan_product(stored.dataset, identifier, stored=stored.path) | dict(further)
    else:
        files = plan_product(velocity, identifier) | dict(further)
    outdated = list(PRODUCT_FILES)
    if is_stack(velocity):
        from gdiv.figures.report import companion_files  # loads Matplotlib

        if stored:
            files[YEARS] = partial(stored.write_changed, arrange_for_ticoi)
        else:
            files[YEARS] = lambda path: create_zarr(arrange_for_ticoi(velocity), path)
        files |= companion_files(velocity, context or Context())
        outdated += COMPANIONS
    write_outputs(replaced, files, token, outdated, **_marks(velocity))
    return list(files)
