"""All scenes of a folder as one lazy cube of several bands, without a catalog."""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from itertools import chain, product
from pathlib import Path
from typing import TypeAlias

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
from gdiv.base.parallel import in_parallel
from gdiv.imagery.acquisitions import complete_orbits
from gdiv.imagery.elevation import TERRAIN_FILE, open_elevation
from gdiv.imagery.files.locations import find_companion
from gdiv.imagery.files.rasters import open_raster
from gdiv.imagery.files.reprojection import (
    KERNEL,
    cover,
    describe_difference,
    file_grid,
    load_aligned,
)
from gdiv.imagery.grid import MAP_SCALE, grid_crs, lazy_if_large, map_scale
from gdiv.imagery.local.folder import (
    FolderError,
    SceneFile,
    find_damage,
    read_folder,
    require_two_dates,
    warn_of_damage,
)
from gdiv.imagery.local.image import SYNTHETIC_MARK
from gdiv.imagery.local.item_facts import read_geometries
from gdiv.imagery.local.pair import SIMILAR, UNSTABLE_FILE, masks_of, read_unstable, read_within
from gdiv.imagery.local.visibility import find_misclassified, load_clear
from gdiv.imagery.masks import MARGIN, SURROUNDINGS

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
#: Attributes of the coordinate ``resolution``.
RESOLUTION = {"units": "m", "long_name": "size of the scene's own pixels"}
#: Scenes of each band, by its name; the first band decides which scenes the cube has.
Bands: TypeAlias = dict[str, list[SceneFile]]


def open_stack(
    folder: str | Path,
    *,
    outline: str | Path | gpd.GeoDataFrame | None = None,
    stable: str | Path | gpd.GeoDataFrame | None = None,
    unstable: str | Path | gpd.GeoDataFrame | None = None,
    bands: str | Sequence[str | int] = "",
    elevation: str | Path | None = None,
    margin: float = MARGIN,
) -> xr.Dataset:
    """Open all scenes of a folder for `gdiv.velocity_from_stack`.

    The folder is read as by ``gdiv items``, with dates, orbits and cloud masks, but nothing is
    written to it. Tiles of one acquisition are joined, and other grids are resampled once, to the
    finer pixels. Each file is read once as a check; a damaged one is left out with a warning.

    Parameters
    ----------
    folder : path
        Folder of scenes.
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
        Smallest distance of stable ground from the ice, m.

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
    folder = Path(folder)
    listed = [each.strip() for each in bands.split(",")] if isinstance(bands, str) else bands
    by_band, damage = _read_bands(folder, [str(each) for each in listed if each != ""])
    scenes = next(iter(by_band.values()))
    outline = find_companion(folder, "outline.geojson") if outline is None else outline
    if outline is None:
        raise FolderError(f"{folder} has no file named outline; name one: --outline FILE")
    if not margin >= 0:
        raise FolderError(f"the margin must be at least 0 m, got {margin:g}")
    when = scenes[len(scenes) // 2].moment
    whole = _whole_grid(scenes)
    ice = read_within(outline, whole, "outline", when)
    box = ice.to_crs(grid_crs(whole).to_wkt()).total_bounds + SURROUNDINGS * np.array(
        [-1, -1, 1, 1]
    )
    grid = whole[cover(whole, GeoBox.from_bbox(tuple(box), whole.crs, shape=(8, 8), tight=True))]
    check_limit("pixels", grid.width * grid.height, "the outline with its surroundings")
    count = len({_pass_of(scene) for scene in scenes})
    check_limit("pixels times scenes", grid.width * grid.height * count, "the stack")
    stable = find_companion(folder, "stable.geojson") if stable is None else stable
    ground = None if stable is None else read_within(stable, grid, "stable ground", when)
    unstable = find_companion(folder, UNSTABLE_FILE) if unstable is None else unstable
    moving = None if unstable is None else read_unstable(unstable, grid)

    by_band, damage = _without_damage(folder, by_band, damage, grid)
    scenes = next(iter(by_band.values()))
    require_two_dates(scenes, damage, folder)
    warn_of_damage(damage)
    passes = sorted({_pass_of(scene) for scene in scenes})
    clear = [
        load_clear(folder / s.classification, s.band, grid) for s in scenes if s.classification
    ]
    exempt = find_misclassified(xr.concat(clear, "scene")) if clear else False
    layers = [_load_band(folder, each, passes, grid, exempt) for each in by_band.values()]
    cube = masks_of(ice, ground, grid, margin, moving, warn=False).assign(
        reflectance=xr.concat(layers, "band").transpose("scene", ...)
    )
    model = elevation or next(folder.glob(TERRAIN_FILE), None)
    if model:
        cube["elevation"] = (("y", "x"), open_elevation(model, grid))
    moments = {_pass_of(scene): scene.moment for scene in scenes}
    sizes = {_pass_of(scene): _pixel_size(scene) for scene in sorted(scenes, key=_pixel_size)}
    geometries = read_geometries(folder, [scene.name for scene in scenes])
    stated = {_pass_of(scene): geometries[scene.name] for scene in scenes}
    resampled = _describe_resampling(scenes, grid)
    with open_raster(folder / scenes[0].name) as file:
        is_synthetic = "SYNTHETIC" in file.tags()
    table = pd.DataFrame(
        [(moments[p], p[1] or stated[p].orbit or 0, stated[p].baseline, sizes[p]) for p in passes],
        columns=["time", "orbit", "baseline", "resolution"],
    )
    return cube.assign_coords(
        band=list(by_band),
        time=("scene", table.time.values),
        orbit=("scene", complete_orbits(table).orbit.values),
        baseline=("scene", table.baseline.values),
        resolution=("scene", table.resolution.values, RESOLUTION),
        map_scale=(("y", "x"), lazy_if_large(map_scale, grid), MAP_SCALE),
    ).assign_attrs(
        crs=grid_crs(grid).to_wkt(),
        spacing=float(abs(grid.resolution.x)),
        **({"resampled": resampled} if resampled else {}),
        **({SYNTHETIC_MARK: "true"} if is_synthetic else {}),
    )


def _pass_of(scene: SceneFile) -> tuple[pd.Timestamp, int]:
    """Hour and orbit of an acquisition; its tiles are seconds apart."""
    return pd.Timestamp(scene.moment).floor("h"), scene.orbit or 0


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
            if is_finer and {*map(_pass_of, pan)} >= {*map(_pass_of, first)}:
                return {"pan": pan}, find_damage(of_pan)
    found = {first[0].band_name or ("nir" if first[0].is_near_infrared else "first"): first}
    used = {(scene.name, scene.band) for scene in first}
    places = {(_pass_of(scene), scene.grid) for scene in first}
    for name in FURTHER_BANDS:
        try:
            scenes, fates = read_folder(folder, name)
        except FolderError:
            continue
        lost = {key: why for key, why in find_damage(fates).items() if key not in damage}
        scenes = [scene for scene in scenes if (_pass_of(scene), scene.grid) in places]
        is_complete = bool(scenes) and len(scenes) + len(lost) >= len(first)
        if is_complete and used.isdisjoint((scene.name, scene.band) for scene in scenes):
            found[scenes[0].band_name or name] = scenes
            damage |= lost
    return found, damage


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
        if MAX_ENLARGEMENT * size >= usual and len({*map(_pass_of, similar)}) > 1:
            fine = similar
            break
    return Counter(scene.grid for scene in fine).most_common(1)[0][0]


def _whole_grid(scenes: list[SceneFile]) -> GeoBox:
    """Pixels of one grid, over all scenes."""
    grid = _finest_common_grid(scenes)
    corners = np.array(
        [
            ~grid.affine @ point
            for each in {scene.grid for scene in scenes}
            for point in each.extent.to_crs(grid_crs(grid)).exterior.points
        ]
    ).round(3)
    (left, top), (right, bottom) = np.floor(corners.min(0)), np.ceil(corners.max(0))
    shape = (int(bottom - top), int(right - left))
    return GeoBox(shape, grid.translate_pix(left, top).affine, grid.crs)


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


def _load_band(
    folder: Path,
    scenes: list[SceneFile],
    passes: list[tuple[pd.Timestamp, int]],
    grid: GeoBox,
    exempt: xr.DataArray | bool,
) -> xr.DataArray:
    """Reflectance of one band in each pass, without the pixels that its cloud mask hides.

    Each file keeps its own scale. `load_asset` converts to that of a source, which rounds values.
    """
    joined: dict[tuple[pd.Timestamp, int], xr.DataArray] = {}
    for scene in scenes:
        how = Resampling.cubic if _difference(scene, grid) else Resampling.nearest
        files, fills = [str(folder / scene.name)], [scene.nodata or 0]
        numbers = load_aligned(files, [scene.band], grid, np.float32, resampling=how, fills=fills)
        layer = numbers[0] * np.float32(scene.scale) + np.float32(scene.offset)
        if scene.classification:
            layer = layer.where(
                load_clear(folder / scene.classification, scene.band, grid) | exempt
            )
        earlier = joined.get(_pass_of(scene))
        joined[_pass_of(scene)] = layer if earlier is None else earlier.fillna(layer)
    nothing = xr.full_like(layer, np.nan)
    return xr.concat([joined.get(each, nothing) for each in passes], "scene")
