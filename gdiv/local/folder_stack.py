"""All scenes of a folder as one lazy cube of several bands, without a catalog."""

import warnings
from collections import Counter
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import rasterio
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError, check_limit, counted, listed
from gdiv.base.files import expanding_home
from gdiv.base.parallel import in_parallel
from gdiv.geo.common_grid import choose_pixels, describe_too_coarse, widen_for_stack
from gdiv.geo.dates import select_seasons
from gdiv.geo.elevation import TERRAIN_FILE, open_elevation
from gdiv.geo.grid import (
    KERNEL,
    SIMILAR,
    cover,
    crop_to_box,
    describe_difference,
    grid_crs,
    spanning_grid,
)
from gdiv.geo.masks import SURROUNDINGS, UNSTABLE_FILE, draw_masks
from gdiv.geo.outlines import find_companion
from gdiv.geo.rasters import SYNTHETIC_MARK, DamageError, check_pixels, reporting_damage
from gdiv.geo.sensors import CLASSES
from gdiv.local.folder import Folder
from gdiv.local.folder_bands import find_bands
from gdiv.local.footprints import select_useful, trace_versions
from gdiv.local.listing import LeftOut, Row, group_by
from gdiv.scenes.cube import (
    has_lost_offset,
    has_stated_offset,
    hide_clouds,
    open_files,
    sample_scene,
    with_masks,
)
from gdiv.scenes.fetch import Tiling
from gdiv.scenes.passes import find_passes, order_tiles, share_orbits

#: Status of the files outside the chosen years.
OTHER_YEAR = "left out: outside the chosen years"


#: Cache of GDAL while files are checked, bytes; by default it would keep a whole file.
CHECK_CACHE = 64 * 2**20


@expanding_home
def open_stack(
    folder: str | Path,
    *,
    outline: str | Path | gpd.GeoDataFrame | None = None,
    stable: str | Path | gpd.GeoDataFrame | None = None,
    unstable: str | Path | gpd.GeoDataFrame | None = None,
    bands: str | Sequence[str | int] = "",
    elevation: str | Path | None = None,
    margin: float | None = None,
    years: Sequence[int] | None = None,
) -> xr.Dataset:
    """Open all scenes in a folder as a lazy cube, for `gdiv.velocity_from_stack`.

    The folder is read in the same way as by ``gdiv items``, including dates, orbits and cloud
    masks, but nothing is written to it. Tiles of one acquisition are merged, and scenes on other
    grids are resampled once to the most common grid. Every file is read once as a check, and a
    damaged file is skipped with a warning.

    Parameters
    ----------
    folder : path
        Folder of scenes, or one file with all of them: an archive, or netCDF with a time axis.
    outline : path or geopandas.GeoDataFrame, optional
        Polygons of the ice; by default the file ``outline`` of the folder.
    stable : path or geopandas.GeoDataFrame, optional
        Polygons of stable ground; by default the file ``stable``, or else all other ground.
    unstable : path or geopandas.GeoDataFrame, optional
        Polygons of other moving terrain, such as a neighbouring glacier; by default the file
        ``unstable``. Ground within `margin` of them is not stable.
    bands : str or sequence, optional
        Names or numbers of bands, optionally separated by commas. By default near infrared, with
        blue and red where the scenes have them; or the finer panchromatic band of Landsat.
    elevation : path, optional
        Elevation model, to flag vectors that point uphill; by default ``dem.tif`` of the folder.
    margin : float, optional
        Minimum distance of stable ground from the ice, in metres; by default as in
        `gdiv.make_masks`.
    years : sequence of int, optional
        First and last season, by the year in which each ends; by default all.

    Returns
    -------
    xarray.Dataset
        Lazy ``reflectance`` (scene, band, y, x) with ``time``, ``orbit``, Sentinel-2's processing
        ``baseline`` and ``resolution``, the size of each scene's own pixels (m); the masks
        ``glacier`` and ``stable``; and ``elevation`` if there is a model. The attribute
        ``resampled`` counts the scenes that were on other grids.

    Raises
    ------
    InputError
        If a file cannot be used, damaged files leave fewer than two dates, the `years` have fewer,
        or the outline is missing or lies outside the scenes.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> cube = gdiv.open_stack(examples.scene_folder(), years=(2020, 2021))
    >>> cube.reflectance.dims, cube.reflectance.shape
    (('scene', 'band', 'y', 'x'), (6, 1, 128, 128))
    """
    files = Folder(Path(folder))
    return open_folder(files, outline, stable, unstable, bands, elevation, margin, years)


def open_folder(
    folder: Folder,
    outline: str | Path | gpd.GeoDataFrame | None,
    stable: str | Path | gpd.GeoDataFrame | None,
    unstable: str | Path | gpd.GeoDataFrame | None,
    bands: str | Sequence[str | int],
    elevation: str | Path | None,
    margin: float | None,
    years: Sequence[int] | None,
) -> xr.Dataset:
    """Open a folder as `open_stack` does; it then has the status of each file."""
    # 1. Describe the files.
    images, *others = find_bands(folder, bands)
    if years is not None:
        images, *others = _select_years(folder, [images, *others], years)

    # 2. Choose the grid, and draw the masks.
    outline = find_companion(folder.root, "outline.geojson") if outline is None else outline
    if outline is None:
        raise InputError(f"{folder.root} has no file named outline; name one: --outline FILE")
    when = images.time.iloc[len(images) // 2]
    images, ice = select_useful(folder, images, outline, when)
    whole = spanning_grid(choose_pixels(list(images.metric), images.time), set(images.metric))
    images = _leave_out_coarse(folder, images, whole)
    ice = ice.to_crs(grid_crs(whole).to_wkt())
    grid = crop_to_box(whole, ice.total_bounds, widen_for_stack(SURROUNDINGS, whole))
    pixels = grid.width * grid.height
    check_limit("pixels", pixels, "the outline with its surroundings")
    check_limit("pixels times scenes", pixels * len(set(find_passes(images))), "the stack")
    stable = find_companion(folder.root, "stable.geojson") if stable is None else stable
    unstable = find_companion(folder.root, UNSTABLE_FILE) if unstable is None else unstable
    masks = draw_masks(ice, grid, when, margin, stable, unstable)
    if model := elevation or next(folder.root.glob(TERRAIN_FILE), None):
        masks["elevation"] = (("y", "x"), open_elevation(model, grid))

    # 3. Read each file once as a check, and join the tiles of each acquisition.
    files = _check_files(folder, folder.add_classes(images), others, grid)
    return with_masks(hide_clouds(_open_passes(files, grid)), masks)


def _select_years(
    folder: Folder, tables: list[pd.DataFrame], years: Sequence[int]
) -> list[pd.DataFrame]:
    """Leave the other seasons out of the table of each band, before they can decide the grid."""
    times = pd.DatetimeIndex(tables[0].time)
    latitude = tables[0].metric.iloc[0].extent.centroid.to_crs(4326).coords[0][1]
    days = times[select_seasons(times, latitude, years)].date
    selected = [table[table.time.dt.date.isin(days)] for table in tables]
    others = set(pd.concat(tables).file) - set(pd.concat(selected).file)
    folder.statuses |= dict.fromkeys(sorted(others), OTHER_YEAR)
    return selected


def _leave_out_coarse(folder: Folder, images: pd.DataFrame, grid: GeoBox) -> pd.DataFrame:
    """Leave out the images that do not resolve a grid, with a warning."""
    reasons = images.resolution.map(lambda size: describe_too_coarse(size, grid))
    is_coarse = reasons != ""
    statuses = map(LeftOut, reasons[is_coarse])
    folder.statuses |= dict(zip(images.file[is_coarse], statuses, strict=True))
    if is_coarse.any():
        warnings.warn(
            f"left out, because their pixels are too coarse for the grid of {grid.affine.a:g} m: "
            f"{listed(images.file[is_coarse])}",
            stacklevel=5,
        )
    return images[~is_coarse]


def _check_files(
    folder: Folder, images: pd.DataFrame, others: list[pd.DataFrame], grid: GeoBox
) -> pd.DataFrame:
    """Read each file once, and join all tables without the damaged files."""
    rows = [row for table in (images, *others) for row in table.to_dict("records")]
    rows += list(images.classes.dropna())
    with rasterio.Env(GDAL_CACHEMAX=CHECK_CACHE):
        by_file = group_by(rows, lambda row: row["link"])
        list(in_parallel(partial(_check_file, folder, grid), by_file))

    damage = folder.damage
    # A scene would pass with all its clouds without the classification that it has.
    is_unmasked = [bool(row and row["file"] in damage) for row in images.classes]
    images = images[~(images.file.isin(damage) | np.array(is_unmasked, bool))]
    folder.report_damage(images)
    classes = pd.DataFrame(list(images.classes.dropna()))
    tables = [images, *(table[~table.file.isin(damage)] for table in others), classes]
    return pd.concat([table for table in tables if len(table)], ignore_index=True)


def _check_file(folder: Folder, grid: GeoBox, rows: list[Row]) -> None:
    """Read the bands of one file on a grid, and note any damage."""
    name, link, stored = (rows[0][key] for key in ("file", "link", "grid"))
    try:
        with reporting_damage(name):
            check_pixels(link, [row["number"] for row in rows], cover(stored, grid, KERNEL))
    except DamageError as error:
        folder.note_damage(name, error)


def _order_tiles(files: pd.DataFrame, grid: GeoBox) -> pd.DataFrame:
    """Apply `order_tiles` to each band of a scene that has several files."""
    is_tiled = files.duplicated(["scene", "band"], keep=False)
    if not is_tiled.any():
        return files
    tiles = files[is_tiled]
    tiles = tiles.assign(
        footprint=[each.to_crs(grid_crs(grid)).geom for each in trace_versions(tiles, grid)],
        is_native=[not describe_difference(each, grid) for each in tiles.metric],
    )
    groups = tiles.groupby(["scene", "band"])
    ordered = [row for _, own in groups for row in order_tiles(own, grid.extent.geom).index]
    return files.loc[[*files.index[~is_tiled], *ordered]].sort_values("scene", kind="stable")


def _correct_offsets(files: pd.DataFrame, band: str, tiling: Tiling) -> pd.DataFrame:
    """Remove the stated offset from all bands of a scene whose first `band` has lost it."""
    in_doubt = files[(files.band == band) & has_stated_offset(files)].scene
    images = files[(files.band == band) & files.scene.isin(in_doubt)]
    scenes = group_by(images.to_dict("records"), lambda row: row["scene"])
    answers = in_parallel(lambda tiles: has_lost_offset(tiles, sample_scene(tiles, tiling)), scenes)
    lost = [tiles[0]["scene"] for tiles, is_lost in zip(scenes, answers, strict=True) if is_lost]
    is_removed = has_stated_offset(files) & files.scene.isin(lost)
    return files.assign(offset=files.offset.mask(is_removed, 0))


def _open_passes(files: pd.DataFrame, grid: GeoBox) -> xr.Dataset:
    """Open the acquisitions that have the first band, each in one version."""
    bands = [band for band in dict.fromkeys(files.band) if band not in CLASSES]
    # A table or an item may state the orbit for only one band of a scene.
    files = files.assign(orbit=share_orbits(files), scene=find_passes(files))
    files = files[files.scene.isin(files.scene[files.band == bands[0]])]
    tiling = Tiling(files, grid)
    files = _correct_offsets(_order_tiles(files, grid), bands[0], tiling)

    images = files[files.band == bands[0]]
    facts = {"time": "first", "orbit": "first", "baseline": "first", "resolution": "max"}
    present = [band for band in bands if band in set(files.band)]
    cube = open_files(files, images.groupby("scene").agg(facts), present, tiling)
    if resampled := _describe_resampling(images, grid):
        cube.attrs["resampled"] = resampled
    if images.is_synthetic.any():
        cube.attrs[SYNTHETIC_MARK] = "true"
    return cube


def _describe_resampling(images: pd.DataFrame, grid: GeoBox) -> str:
    """Count the images that are resampled, by their reason; empty if there are none."""
    size = grid.affine.a
    reasons = Counter[str]()
    for stored, resolution in zip(images.grid, images.resolution, strict=True):
        if reason := describe_difference(stored, grid):
            is_coarser = resolution > SIMILAR * size
            reasons[f"{reason}, interpolated to {size:g} m" if is_coarser else reason] += 1
    return "; ".join(f"{counted(count, 'scene')} ({reason})" for reason, count in reasons.items())
