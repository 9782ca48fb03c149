"""The product of the joint network, and the interactive map of both recipes."""

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np
import xarray as xr

from gdiv.imagery.grid import GRID_MAPPING, with_crs
from gdiv.study.published import CHAIN, JOINT
from gdiv.study.stored.replaced import Replaced
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth
from gdiv.validation.mosaics import true_mosaic
from gdiv.validation.stakes import compare_with_stakes
from gdiv.velocity.export import PRODUCT_FILES, write_geotiffs, write_product, write_zarr
from gdiv.velocity.mosaic import speed
from gdiv.velocity.periods import is_stack, with_own_period
from gdiv.velocity.stack.product import annual_velocity

if TYPE_CHECKING:
    from bokeh.models import Column

#: Files that only the product of a matcher has.
OF_PAIRS = ("pairs.zarr", "stakes-and-profile.gpkg")


def publish_joint(study: Study, packed: bool = False) -> Path:
    """Write the joint network's map of all years, and each year, as Zarr and GeoTIFFs.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 05.
    packed : bool, optional
        Store velocities as 16-bit integers with a scale, which takes half the space.

    Returns
    -------
    pathlib.Path
        The folder: ``products``, or ``products/joint`` in a study that compares other matchers.
    """
    product = study.open(f"mosaic-{JOINT[1]}").load().drop_encoding()
    product = with_crs(product.drop_vars(GRID_MAPPING), study.glacier.crs)
    product.attrs.pop("written", None)
    product.attrs |= study.provenance() | {
        "title": f"Surface velocity from the joint RAFT: {study.subject}",
        "matcher": JOINT[1],
        "scenes": " ".join(study.open("cube").scene.values.tolist()),
    }
    annual = annual_velocity(product)
    folder = study.folder / ("products/joint" if study.profile.matchers else "products")
    _set_aside_others(study, folder, annual.year.values.tolist())
    folder.mkdir(parents=True, exist_ok=True)
    written = write_product(product, folder, f"{study._identifier}-{JOINT[1]}", packed)
    written.append(write_zarr(annual, folder / "annual.zarr", packed))
    for year in annual.year.values.tolist():
        own = with_own_period(annual.sel(year=year))
        written += write_geotiffs(own, folder / "annual" / str(year))
    for path in written:
        study._note_written(path.relative_to(study.folder).as_posix())
    names = sorted({path.relative_to(folder).parts[0] for path in written})
    print(f"published in {folder.relative_to(study.folder).as_posix()}: {', '.join(names)}")
    return folder


def _set_aside_others(study: Study, folder: Path, years: list[int]) -> None:
    """Move the files of other years, and of a matcher's product, out of the way."""
    others = [path for path in folder.glob("annual/*") if path.name not in map(str, years)]
    if (folder / OF_PAIRS[0]).exists():
        others = [folder / name for name in (*PRODUCT_FILES, *OF_PAIRS, "annual", "annual.zarr")]
    replaced = Replaced(study.folder)
    if replaced.set_aside(path.relative_to(study.folder).as_posix() for path in others):
        print(f"earlier products are kept in {replaced.name}")


def map_recipes(study: Study, further: Mapping[str, xr.Dataset] | None = None) -> "Column":
    """Draw the interactive map of the joint network, its labels, the paper's RAFT and any truth.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 06.
    further : mapping of str to xarray.Dataset, optional
        Other velocities by name, which come first.

    Returns
    -------
    bokeh.models.Column
        As from `gdiv.figures.interactive_map`; a click shows the years.
    """
    from gdiv.figures.interactive import interactive_map

    masks = study.open("masks").load()
    maps = dict(further or {})
    maps |= {name: study.open(f"mosaic-{name}").load() for name in (*JOINT[::-1], CHAIN[1])}
    name, first = next(iter(maps.items()))
    if (truth := read_truth(study.companions, masks)) is not None:
        maps["truth"] = true_mosaic(first, truth).assign(v_error=0.0).assign_attrs(first.attrs)
    series = {key: _as_series(each).where(masks.glacier) for key, each in maps.items()}
    others = {key: speed(each).where(masks.glacier) for key, each in maps.items() if key != name}
    year, crs = study.glacier.years.validation[-1], study.glacier.crs
    stakes = compare_with_stakes(first[["vx", "vy"]], study.stakes(), year, crs), study.stakes(year)
    title = f"Surface velocity: {study.subject}"
    on_ice = first.where(masks.glacier).assign_attrs(study.marks, matcher=name, title=title)
    limit = study.speed_limit()
    return interactive_map(on_ice, others, *stakes, crs, limit, series, study.background())


def _as_series(velocity: xr.Dataset) -> xr.Dataset:
    """Arrange the years of a velocity, or else its one period, along ``interval``."""
    if is_stack(velocity):
        series = annual_velocity(velocity).swap_dims(year="interval")
    else:
        keys = {"start": ("first_date", "date_start"), "end": ("last_date", "date_end")}
        days = {end: velocity.attrs.get(a) or velocity.attrs[b] for end, (a, b) in keys.items()}
        period = {end: ("interval", [np.datetime64(day, "ns")]) for end, day in days.items()}
        series = velocity[["vx", "vy", "v_error"]].expand_dims("interval").assign_coords(period)
    return series[["vx", "vy"]].assign(error=series.v_error + 0 * series.vx)
