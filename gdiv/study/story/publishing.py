"""The product of the joint network."""

import os
from functools import partial
from pathlib import Path

from gdiv.base.safe_writing import is_kept_elsewhere, write_results
from gdiv.maps.export import create_zarr, north_up
from gdiv.maps.geotiffs import plan_geotiffs
from gdiv.maps.product_files import PRODUCT_FILES, plan_product
from gdiv.maps.years import annual_velocity
from gdiv.scenes.grid import GRID_MAPPING, with_crs
from gdiv.study.costs import LARGE
from gdiv.study.published import JOINT
from gdiv.study.stored.replaced import Replaced
from gdiv.study.stored.workspace import JOURNAL
from gdiv.study.study import Study

#: Files of a product that hold its years.
OF_YEARS = ("annual.zarr", "annual/*/*.tif")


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
        The folder ``products`` of the study.
    """
    product = study.open(f"mosaic-{JOINT[1]}").drop_encoding()
    if product.v.size <= LARGE:
        product = product.load()
    product = with_crs(product.drop_vars(GRID_MAPPING), study.glacier.crs)
    product.attrs.pop("written", None)
    product.attrs |= study.provenance() | {
        "title": f"Surface velocity from the joint RAFT: {study.subject}",
        "matcher": JOINT[1],
        "scenes": study.open("joint-labels").attrs["scenes"],
    }
    annual = annual_velocity(product)
    folder = study.folder / "products"
    if JOURNAL not in os.environ:  # `gdiv run` does that once the notebook has succeeded
        _set_aside_other_years(study, folder, annual.year.values.tolist())
    files = plan_product(product, f"{study._identifier}-{JOINT[1]}", packed)
    files["annual.zarr"] = partial(create_zarr, annual, packed=packed)
    for year in annual.year.values.tolist():
        geotiffs = plan_geotiffs(north_up(annual.sel(year=year)))
        files |= {f"annual/{year}/{name}": write for name, write in geotiffs.items()}
    with study._publishing(folder, *PRODUCT_FILES, *OF_YEARS) as written:
        written += write_results(folder, files, is_kept_elsewhere)
    names = sorted({path.relative_to(folder).parts[0] for path in written})
    print(f"published in {folder.name}: {', '.join(names)}")
    return folder


def _set_aside_other_years(study: Study, folder: Path, years: list[int]) -> None:
    """Move the files of other years out of the way."""
    others = [path for path in folder.glob("annual/[12]???") if path.name not in map(str, years)]
    replaced = Replaced(study.folder, name=study._lineage.place)
    if replaced.set_aside(path.relative_to(study.folder).as_posix() for path in others):
        print(f"earlier products are kept in {replaced.name}")
