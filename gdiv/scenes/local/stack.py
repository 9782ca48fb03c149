"""All scenes of a folder as one lazy cube of several bands, without a catalog."""

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import datetime
from functools import partial
from itertools import chain, compress, product
from pathlib import Path
from typing import Any, TypeAlias

import geopandas as gpd
import numpy as np
import pandas as pd
import rasterio
import xarray as xr
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling
from rasterio.errors import RasterioIOError

from gdiv.base.errors import check_limit, counted
from gdiv.base.files import short_message
from gdiv.base.home import expanding_home
from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image
from gdiv.scenes.acquisitions import are_newest, find_acquisitions
from gdiv.scenes.clouds import UNKNOWN, View, to_view, with_masks
from gdiv.scenes.elevation import TERRAIN_FILE, open_elevation
from gdiv.scenes.files.locations import find_companion
from gdiv.scenes.files.rasters import open_raster
from gdiv.scenes.files.reprojection import (
    KERNEL,
    Window,
    cover,
    describe_difference,
    file_grid,
    first_with_data,
    read_aligned,
    spanning_grid,
)
from gdiv.scenes.grid import grid_crs
from gdiv.scenes.loading import Reader, load_scenes
from gdiv.scenes.local.folder import (
    FolderError,
    SceneFile,
    find_damage,
    folder_of,
    read_folder,
    require_two_dates,
    warn_of_damage,
)
from gdiv.scenes.local.image import SYNTHETIC_MARK
from gdiv.scenes.local.item_facts import read_geometries
from gdiv.scenes.local.names import mask_kind
from gdiv.scenes.local.pair import SIMILAR
from gdiv.scenes.local.polygons import draw_masks, raised_as, read_within
from gdiv.scenes.local.visibility import classification_band
from gdiv.scenes.masks import SURROUNDINGS, UNSTABLE_FILE, check_margin
from gdiv.scenes.stac.assets import read_classes

#: Bands that are added to the first by default, where all scenes have them at its resolution.
FURTHER_BANDS = ("blue", "red")
#: Size of the pixels above which a finer panchromatic band takes the place of all others, m.
FINEST_PAN = 10
#: Largest factor by which the most common pixels are enlarged to match finer ones. It admits
#: Landsat beside Sentinel-2 (3) and Sentinel-2 beside Planet (3.3), but no aerial images.
MAX_ENLARGEMENT = 4
#: Rows of a file that are read at once to check it.
CHECKED_ROWS = 1024
#: Cache of GDAL during that check, bytes; by default it would keep the whole file.
CHECK_CACHE = 64 * 2**20
#: Scenes of each band, by its name; the first band decides which scenes the cube has.
Bands: TypeAlias = dict[str, list[SceneFile]]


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
) -> xr.Dataset:
    """Open all scenes of a folder for `gdiv.velocity_from_stack`.

    The folder is read as by ``gdiv items``, with dates, orbits and cloud masks, but nothing is
    written to it. Tiles of one acquisition are joined, and other grids are resampled once, to the
    finer pixels. Each file is read once as a check; a damaged one is left out with a warning.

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
        Names or numbers of bands, perhaps separated by commas. By default near infrared, with blue
        and red where the scenes have them; or the finer panchromatic band of Landsat.
    elevation : path, optional
        Elevation model, to flag vectors that point uphill; by default ``dem.tif`` of the folder.
    margin : float, optional
        Smallest distance of stable ground from the ice, m; by default as in `gdiv.make_masks`.

    Returns
    -------
    xarray.Dataset
        Lazy ``reflectance`` (scene, band, y, x) with ``time``, ``orbit``, Sentinel-2's processing
        ``baseline`` and ``resolution``, the size of each scene's own pixels (m); the masks
        ``glacier`` and ``stable``; and ``elevation`` if there is a model. The attribute
        ``resampled`` counts the scenes that were on other grids.

    Raises
    ------
    FolderError, PairError
        If a file cannot be used, damaged files leave fewer than two dates, or the outline is
        missing or lies elsewhere.
    """
    source = Path(folder)
    folder = folder_of(source)
    listed = [each.strip() for each in bands.split(",")] if isinstance(bands, str) else bands
    by_band, damage = _read_bands(source, [str(each) for each in listed if each != ""])
    scenes = next(iter(by_band.values()))
    outline = find_companion(folder, "outline.geojson") if outline is None else outline
    if outline is None:
        raise FolderError(f"{folder} has no file named outline; name one: --outline FILE")
    with raised_as(FolderError):
        check_margin(margin)
    when = scenes[len(scenes) // 2].moment
    whole = spanning_grid(_finest_common_grid(scenes), {scene.grid for scene in scenes})
    ice = read_within(outline, "outline", whole, when)
    grid = _around(ice, whole)
    check_limit("pixels", grid.width * grid.height, "the outline with its surroundings")
    count = len(_by_acquisition({"": scenes}))
    check_limit("pixels times scenes", grid.width * grid.height * count, "the stack")
    stable = find_companion(folder, "stable.geojson") if stable is None else stable
    unstable = find_companion(folder, UNSTABLE_FILE) if unstable is None else unstable
    masks = draw_masks(ice, grid, when, margin, stable, unstable)
    if model := elevation or next(folder.glob(TERRAIN_FILE), None):
        masks["elevation"] = (("y", "x"), open_elevation(model, grid))

    by_band, damage = _without_damage(folder, by_band, damage, grid)
    require_two_dates(next(iter(by_band.values())), damage, folder)
    warn_of_damage(damage)
    return with_masks(_load(folder, by_band, grid), masks)


def _around(ice: gpd.GeoDataFrame, grid: GeoBox) -> GeoBox:
    box = ice.to_crs(grid_crs(grid).to_wkt()).total_bounds + SURROUNDINGS * np.array([-1, -1, 1, 1])
    return grid[cover(grid, GeoBox.from_bbox(tuple(box), grid.crs, shape=(8, 8), tight=True))]


def _by_acquisition(by_band: Bands) -> list[Bands]:
    """The tiles of each band in each acquisition of the first band, in order of time."""
    files = [(band, scene) for band, scenes in by_band.items() for scene in scenes]
    files.sort(key=lambda file: file[1].moment)
    rows = [(scene.moment, scene.orbit or 0) for _, scene in files]
    firsts = find_acquisitions(pd.DataFrame(rows, columns=["time", "orbit"]))
    groups: dict[int, Bands] = defaultdict(lambda: {band: [] for band in by_band})
    for first, (band, scene) in zip(firsts, files, strict=True):
        groups[first][band].append(scene)
    return [group for group in groups.values() if next(iter(group.values()))]


def _load(folder: Path, by_band: Bands, grid: GeoBox) -> xr.Dataset:
    """Fill the table of scenes, and open its cube."""
    first, scenes = next(iter(by_band.items()))
    groups = _by_acquisition(by_band)
    stated = read_geometries(folder, [file.name for files in by_band.values() for file in files])
    for tiles in (tiles for group in groups for tiles in group.values() if len(tiles) > 1):
        is_newest = are_newest(pd.Series([stated[tile.name].baseline for tile in tiles]))
        tiles[:] = compress(tiles, is_newest)
    rows = []
    for tiles in (group[first] for group in groups):
        last = tiles[-1]
        orbit = last.orbit or stated[last.name].orbit or 0
        rows.append((last.moment, orbit, stated[last.name].baseline, max(map(_pixel_size, tiles))))
    table = pd.DataFrame(rows, columns=["time", "orbit", "baseline", "resolution"])

    def bind(read: Callable[..., Any], tiles: list[SceneFile]) -> Reader | None:
        return partial(read, folder, tiles, grid) if tiles else None

    bands = {band: [bind(_read_image, group[band]) for group in groups] for band in by_band}
    classified = ([tile for tile in group[first] if tile.classification] for group in groups)
    cube = load_scenes(table, bands, [bind(_read_view, tiles) for tiles in classified], grid)
    if resampled := _describe_resampling(scenes, grid):
        cube.attrs["resampled"] = resampled
    with open_raster(folder / scenes[0].name) as file:
        return cube.assign_attrs({SYNTHETIC_MARK: "true"} if "SYNTHETIC" in file.tags() else {})


def _read_image(folder: Path, tiles: list[SceneFile], grid: GeoBox, window: Window) -> Image:
    """Reflectance of one band of an acquisition; each file keeps its own scale."""

    def read(tile: SceneFile) -> Image:
        how = Resampling.cubic if _difference(tile, grid) else Resampling.nearest
        file, fill = str(folder / tile.name), tile.nodata or 0
        (numbers,) = read_aligned(file, tile.band, [grid[window]], resampling=how, fill=fill)
        return numbers * np.float32(tile.scale) + np.float32(tile.offset)

    return first_with_data(map(read, tiles))


def _read_view(folder: Path, tiles: list[SceneFile], grid: GeoBox, window: Window) -> View:
    def read(tile: SceneFile) -> View:
        path, kind = folder / tile.classification, mask_kind(tile.classification)
        with open_raster(path) as file:
            band = classification_band(file, tile.band) or 1
        return to_view(read_classes(str(path), kind, band, [grid[window]])[0], kind)

    return first_with_data(map(read, tiles), int(UNKNOWN))


def _times(scenes: list[SceneFile]) -> set[datetime]:
    return {scene.moment for scene in scenes}


def _read_bands(folder: Path, names: list[str]) -> tuple[Bands, dict[str, str]]:
    """Scenes of the named bands, or of the default ones, and the damaged files among them."""
    if names:
        read = {name: read_folder(folder, name) for name in dict.fromkeys(names)}
        damage = {key: why for _, each in read.values() for key, why in find_damage(each).items()}
        return {name: scenes for name, (scenes, _) in read.items()}, damage
    first, fates = read_folder(folder)
    damage = find_damage(fates)
    if min(map(_pixel_size, first)) > FINEST_PAN:
        with suppress(FolderError):
            pan, of_pan = read_folder(folder, "pan")
            is_finer = max(map(_pixel_size, pan)) < min(map(_pixel_size, first))
            if is_finer and _times(pan) >= _times(first):
                return {"pan": pan}, find_damage(of_pan)
    found = {_name_band(first[0]): first}
    used = {(scene.name, scene.band) for scene in first}
    places = {(scene.moment, scene.grid) for scene in first}
    for name in FURTHER_BANDS:
        try:
            scenes, fates = read_folder(folder, name)
        except FolderError:
            continue
        lost = {key: why for key, why in find_damage(fates).items() if key not in damage}
        scenes = [scene for scene in scenes if (scene.moment, scene.grid) in places]
        is_complete = bool(scenes) and len(scenes) + len(lost) >= len(first)
        if is_complete and used.isdisjoint((scene.name, scene.band) for scene in scenes):
            found[scenes[0].band_name or name] = scenes
            damage |= lost
    return found, damage


def _name_band(scene: SceneFile) -> str:
    if scene.band_name or scene.is_near_infrared:
        return scene.band_name or "nir"
    return f"band {scene.band}" if scene.is_near_infrared is False and scene.band > 1 else "first"


def _without_damage(
    folder: Path, by_band: Bands, damage: dict[str, str], grid: GeoBox
) -> tuple[Bands, dict[str, str]]:
    """Scenes whose pixels and cloud mask can be read on the grid, and all damaged files."""
    layers: dict[str, set[int]] = {}
    for scene in chain.from_iterable(by_band.values()):
        layers.setdefault(scene.name, set()).add(scene.band)
        if scene.classification:
            layers[scene.classification] = set()
    faults = in_parallel(lambda name: _read_fault(folder, name, layers[name], grid), list(layers))
    with rasterio.Env(GDAL_CACHEMAX=CHECK_CACHE):
        damage = damage | {name: fault for name, fault in zip(layers, faults, strict=True) if fault}
    intact = {
        band: [scene for scene in scenes if damage.keys().isdisjoint(_files_of(scene))]
        for band, scenes in by_band.items()
    }
    first = next(iter(intact))
    return {band: scenes for band, scenes in intact.items() if scenes or band == first}, damage


def _files_of(scene: SceneFile) -> tuple[str, str]:
    return scene.name, scene.classification


def _read_fault(folder: Path, name: str, bands: set[int], grid: GeoBox) -> str:
    """Reason why some bands of a file, or else all, cannot be read on a grid; empty if they can."""
    try:
        with open_raster(folder / name) as file:
            rows, columns = cover(file_grid(file, name), grid, KERNEL)
            tops = range(rows.start, rows.stop, CHECKED_ROWS)
            for band, top in product(bands or file.indexes, tops):
                file.read(band, window=(slice(top, min(top + CHECKED_ROWS, rows.stop)), columns))
    except RasterioIOError as error:
        return f"{name} cannot be read: {short_message(error.__cause__ or error)}"
    return ""


def _pixel_size(scene: SceneFile) -> float:
    return float(abs(scene.grid.resolution.x))


def _finest_common_grid(scenes: list[SceneFile]) -> GeoBox:
    """Most common grid among the finest pixels that two passes have; one scene shows no motion."""
    usual = Counter(map(_pixel_size, scenes)).most_common(1)[0][0]
    fine = scenes
    for size in sorted({*map(_pixel_size, scenes)}):
        similar = [scene for scene in scenes if size <= _pixel_size(scene) <= SIMILAR * size]
        if MAX_ENLARGEMENT * size >= usual and len(_by_acquisition({"": similar})) > 1:
            fine = similar
            break
    return Counter(scene.grid for scene in fine).most_common(1)[0][0]


def _difference(scene: SceneFile, grid: GeoBox) -> str:
    """Reason for resampling a scene; empty if its pixels are those of the grid."""
    return scene.resampled or describe_difference(scene.grid.crs, scene.grid.affine, grid, True)


def _describe_resampling(scenes: list[SceneFile], grid: GeoBox) -> str:
    """Count the scenes that are resampled, by their reason; empty if there are none."""
    size = abs(grid.resolution.x)
    reasons: Counter[str] = Counter()
    for scene in scenes:
        if reason := _difference(scene, grid):
            is_coarser = _pixel_size(scene) > SIMILAR * size
            reasons[f"{reason}, interpolated to {size:g} m" if is_coarser else reason] += 1
    return "; ".join(f"{counted(count, 'scene')} ({why})" for why, count in reasons.items())
