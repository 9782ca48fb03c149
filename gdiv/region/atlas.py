"""The atlas of a region: the mosaic of its stacks, and a page with their map and their table."""

from pathlib import Path

import geopandas as gpd
import pandas as pd
import xarray as xr

from gdiv.base.files import hash_file, read_record
from gdiv.base.hashes import hash_values
from gdiv.base.safe_writing import remove
from gdiv.figures.region_page import MAX_CELLS, render_atlas_page
from gdiv.jobs.output_folder import CHECKSUMS, check_outputs, is_unfinished
from gdiv.jobs.outputs import REPORT, save_product
from gdiv.jobs.replaced import Replaced
from gdiv.maps.export import STORE
from gdiv.region.folders import ATLAS, OUTLINE, PAGE, PRODUCTS, list_sheets
from gdiv.region.mosaic import Lattice, lattice_of, open_mean, write_mosaic

#: Folder of a region that holds a mosaic until its files are written.
SCRATCH = ".mosaic"


def write_atlas(table: pd.DataFrame, replaced: Replaced) -> None:
    """Write one sheet per grid for the `table` of a region, beginning with the most glaciers."""
    folder = replaced.folder
    by_grid: dict[Lattice, dict[str, xr.Dataset]] = {}
    for key in table.glacier[table.status == "done"]:
        velocity = open_mean(folder / key / PRODUCTS / STORE)
        by_grid.setdefault(lattice_of(velocity), {})[key] = velocity
    ordered = enumerate(sorted(by_grid.values(), key=len, reverse=True), 1)
    sheets = {ATLAS if n == 1 else f"{ATLAS}.{n}": glaciers for n, glaciers in ordered}
    replaced.set_aside(path.name for path in list_sheets(folder) if path.name not in sheets)
    pages = {key: f"../{name}/{PAGE}" for name, keys in sheets.items() for key in keys}
    reports = {key: f"../{key}/{PRODUCTS}/{REPORT}" for key in pages}
    table = table.assign(page=table.glacier.map(pages), report=table.glacier.map(reports))
    for name, glaciers in sheets.items():
        _write_sheet(glaciers, table, replaced.within(name))


def _write_sheet(glaciers: dict[str, xr.Dataset], table: pd.DataFrame, replaced: Replaced) -> None:
    region = replaced.folder.parent
    products = {key: region / key / PRODUCTS for key in glaciers}
    recipe = hash_values(table.to_csv(), [hash_file(p / CHECKSUMS) for p in products.values()])
    remove(region / SCRATCH)
    if _is_current(replaced.folder, recipe):
        return
    print(f"writing {replaced.folder}", flush=True)
    stored = write_mosaic(list(glaciers.values()), region / SCRATCH / STORE)
    stored.update(xr.Dataset(attrs={"recipe": recipe}))
    shown, _ = stored.thin(MAX_CELLS)
    shapes = {key: gpd.read_file(path / OUTLINE).geometry[0] for key, path in products.items()}
    page = render_atlas_page(region.name, shown, table, gpd.GeoSeries(shapes, crs=4326))
    files = {PAGE: lambda path: path.write_text(page, encoding="utf-8", errors="replace")}
    save_product(shown, replaced.folder.name, replaced, files, stored=stored)
    remove(region / SCRATCH)


def _is_current(sheet: Path, recipe: str) -> bool:
    if read_record(sheet / STORE / ".zattrs").get("recipe") != recipe or is_unfinished(sheet):
        return False
    return set(check_outputs(sheet).values()) == {""}
