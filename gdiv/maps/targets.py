"""Export a velocity for another program: check the request, choose year and grid, and write."""

import warnings
from pathlib import Path

import pyproj
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox

from gdiv.base.errors import check_limit, listed
from gdiv.maps import SPEED_STYLE, TARGETS
from gdiv.maps.export import write_dataset, write_netcdf
from gdiv.maps.field import Field, ProductError
from gdiv.maps.ice_models import arrange_for_igm, arrange_for_oggm, place_on_grid, read_model_file
from gdiv.maps.reprojection import reproject_velocity
from gdiv.maps.years import list_years, select_year
from gdiv.scenes.grid import grid_crs, require_crs, without_cf_notes


@without_cf_notes()
def export_velocity(
    velocity: xr.Dataset,
    target: str,
    path: Path,
    year: int | None,
    grid_file: str | Path | None,
    crs: int | str | None,
    resolution: float | None,
    dem: str | Path | None,
    keep_flagged: bool,
    overwrite: bool,
) -> Path:
    """Write a velocity, which is north up, for one of the `TARGETS`; see ``.gdiv.export``."""
    if target not in TARGETS:
        raise ProductError(f"cannot export for {target!r}; choose one of {listed(TARGETS)}")
    if dem and target != "igm":
        raise ProductError("only the export for IGM takes an elevation model; leave it out")
    if grid_file and resolution is not None:
        raise ProductError("a grid has its own resolution; pass only one of them")
    if grid_file and Path(grid_file).resolve() == path.resolve():
        raise ProductError(f"the export would replace its grid {path}; name another output")
    _check_path(target, path, overwrite)
    velocity = require_crs(_choose_year(velocity, target, year))
    grid, own = _choose_grid(velocity.odc.geobox, grid_file, crs, resolution)
    if verdict := velocity.attrs.get("verdict"):
        warnings.warn(verdict, stacklevel=4)
    if target in ("igm", "oggm"):
        observed = place_on_grid(Field(velocity), grid, own, keep_flagged)
        if target == "igm":
            return write_dataset(arrange_for_igm(observed, grid, own, dem), path)
        return write_dataset(arrange_for_oggm(observed), path)
    if grid != velocity.odc.geobox:
        velocity = reproject_velocity(velocity.compute(), grid, abs(grid.resolution.x))
    if target == "netcdf":
        return write_netcdf(velocity, path)
    from gdiv.maps.qgis import write_layers  # loads much of SciPy

    write_layers(velocity, path, keep_flagged)
    return path


def _check_path(target: str, path: Path, overwrite: bool) -> None:
    if not path.exists():
        return
    if path.is_dir() != (target == "qgis"):
        kind = "a folder" if target == "qgis" else f"a file, such as {path / TARGETS[target]}"
        raise ProductError(f"cannot write to {path}; name {kind}")
    if path.is_dir() and not any(path.iterdir()):
        return
    if path.is_dir() and not (path / SPEED_STYLE).exists():
        raise ProductError(f"{path} contains other files; name a new folder")
    if not overwrite:
        raise ProductError(
            f"{path} already exists; name another output, or add --overwrite or overwrite=True"
        )


def _choose_year(velocity: xr.Dataset, target: str, year: int | None) -> xr.Dataset:
    years = list_years(velocity)
    if year is None:
        if years and velocity.vx.ndim > 2 and target != "netcdf":
            raise ProductError(f"the velocity has several maps; choose a --year of {listed(years)}")
        return velocity
    if year not in years:
        fix = f"choose one from {min(years)} to {max(years)}" if years else "leave the year out"
        raise ProductError(f"the velocity has no year {year}; {fix}")
    return select_year(velocity, year)


def _choose_grid(
    source: GeoBox, file: str | Path | None, crs: int | str | None, resolution: float | None
) -> tuple[GeoBox, xr.Dataset]:
    """Choose the grid of the export, and read the maps of the user's `file` on it."""
    crs = None if crs is None else _check_crs(crs)
    grid, own = source, xr.Dataset()
    if file:
        grid, own = read_model_file(Path(file), crs)
        _check_crs(grid_crs(grid).to_wkt())
        if crs and grid.crs != crs:
            raise ProductError(f"{file} states another projection; leave out the CRS")
        if not grid.extent.intersects(source.footprint(grid_crs(grid))):
            raise ProductError(f"{file} does not overlap the velocity; check its CRS")
    cell = abs(grid.resolution.x) if resolution is None else resolution
    largest = min(source.shape) * abs(source.resolution.x) / 2  # leaves two rows and columns
    if not 0 < cell <= largest:
        raise ProductError(f"the resolution must be between 0 and {largest:g} m, got {cell:g}")
    if not file and (crs or resolution):
        grid = _make_grid(source, crs, cell)
    check_limit("pixels", grid.width * grid.height, "the grid of the export")
    return grid, own


def _make_grid(source: GeoBox, crs: str | None, resolution: float) -> GeoBox:
    if crs and source.crs != crs:
        return GeoBox.from_geopolygon(source.footprint(crs), resolution=resolution)
    # Whole cells within the map, so that an elevation model of the scenes covers all of them.
    factor = resolution / abs(source.resolution.x)
    shape = int(source.height / factor), int(source.width / factor)
    return GeoBox(shape, source.affine @ Affine.scale(factor), source.crs)


def _check_crs(name: int | str) -> str:
    fix = "name a projected CRS in metres, such as EPSG:3413"
    try:
        crs = pyproj.CRS.from_user_input(name)
    except pyproj.exceptions.CRSError:
        raise ProductError(f"the CRS {name} is unknown; {fix}") from None
    if not crs.is_projected or crs.axis_info[0].unit_name != "metre":
        raise ProductError(f"a velocity cannot be exported in {crs.name}; {fix}")
    return crs.to_string()
