"""Choose the season, the grid and the scenes of an archive, with a reason for each scene.

1. Items with a fault are dropped.
2. The tiles of one pass are joined, and its other versions are dropped.
3. Overcast scenes are dropped, and each season keeps its best: clear, bare, and of one orbit.

The stack weighs each scene and place itself, so it gets all that remain. The paper's recipe takes
the clearest of them (`gdiv.paper.clearest`).
"""

from collections.abc import Iterator
from contextlib import suppress
from datetime import date
from typing import Any, NamedTuple

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox

from gdiv.archives.stac_items import (
    Drop,
    Item,
    describe_items,
    dictionary,
    read_asset,
    read_grid,
    read_time,
)
from gdiv.base.errors import InputError, SceneError, check_limit
from gdiv.base.files import hash_parts
from gdiv.catalog import Season, Source, StudyArea
from gdiv.geo.common_grid import choose_pixels, describe_too_coarse, limit_to_scenes
from gdiv.geo.grid import (
    SQUARE_TOLERANCE,
    Box,
    box_polygon,
    describe_difference,
    false_northing,
    grid_crs,
    metric_grid,
    same_zone,
    study_grid,
)
from gdiv.geo.rasters import is_remote
from gdiv.geo.sensors import parse_baseline
from gdiv.scenes.cube import are_overcast
from gdiv.scenes.fetch import RIM
from gdiv.scenes.passes import find_passes, order_tiles

#: Scenes of a season, which bound the memory. Sentinel-2 passes the Alps up to 56 times in one,
#: often above cloud, but the Arctic several times a day. A preview has fewer.
MAX_SCENES = 30
PREVIEW_SCENES = 4

#: Scenes whose classification is read for each that is kept. The cloud cover of a whole scene says
#: little about one glacier, and only a third of the clear scenes are bare and of the best orbit.
SCREENED = 5

#: Weight of a clear scene that is all snow or shade, and of a scene of a second orbit. Such scenes
#: show some motion, and fill a season that has no better ones.
COVERED, OTHER_ORBIT = 0.25, 0.7

#: Days between the scenes of a pair that shows the fastest ice, and the clear part that each needs.
CLOSE, HALF_CLEAR = (3, 8), 0.5

#: Part of the glacier's box that a further tile must add to be worth its download.
MIN_GAIN = 0.005

#: First words of the reason for using a scene, and the cause of one beyond its season's best.
IN_STACK, SURPLUS = "in the stack", "enough clearer scenes"

#: Separator of the identifiers of a scene's further tiles.
SEPARATOR = "|"

#: Columns of the table of scenes, and their types. An empty column would have none.
COLUMNS = {
    "id": str,
    "date": "datetime64[ns]",
    "season_year": "Int64",
    "verdict": str,
    "reason": str,
    "cause": str,
    "orbit": "Int64",
    **dict.fromkeys(("tile", "platform", "baseline"), str),
    **dict.fromkeys(("cloud_cover", "sun_azimuth", "sun_elevation"), float),
    **dict.fromkeys(("clear", "bare", "no_data", "shadow", "snow", "fresh_snow", "cloud"), float),
    "offset": float,
    **dict.fromkeys(("offset_reason", "resampled", "parts"), str),
}


class Climate(NamedTuple):
    """An area, and the part of its year with the least snow, cloud and darkness."""

    name: str
    box: Box
    start: str
    end: str


#: The first area that contains a glacier counts. These are rules of thumb, and wide, because the
#: stack gives little weight to snow. Only that of the Alps has been checked against GPS.
CLIMATES = (
    Climate("after the monsoon", (78, 26, 105, 32), "09-15", "12-31"),
    Climate("Arctic summer", (-180, 66, 180, 90), "06-15", "09-15"),
    Climate("northern summer", (-180, 52, 180, 66), "06-15", "09-30"),
    Climate("northern summer", (-180, 23.4, 180, 52), "06-15", "10-31"),
    Climate("dry season", (-180, 6, 180, 23.4), "12-01", "03-31"),
    Climate("all year, near the equator", (-180, -6, 180, 6), "01-01", "12-31"),
    Climate("dry season", (-180, -23.4, 180, -6), "05-01", "09-30"),
    Climate("southern summer", (-180, -60, 180, -23.4), "12-15", "04-15"),
    Climate("Antarctic summer", (-180, -90, 180, -60), "11-15", "02-28"),
)

#: Seasons by default: enough for a trend, and few enough for a steady pattern of flow.
DEFAULT_SEASONS = 5

#: Smallest pixels of a scene relative to the grid; cubic resampling would alias finer ones.
FINEST = 1 / 8


def find_climate(longitude: float, latitude: float) -> Climate:
    """Look up the season of a position."""
    point = shapely.Point(longitude, latitude)
    return next(each for each in CLIMATES if shapely.box(*each.box).intersects(point))


def recent_years(season: Season, today: date) -> tuple[int, int]:
    """Choose the first and the last of the latest seasons that have ended."""
    last = today.year if season.dates(today.year)[1] < today else today.year - 1
    return last - DEFAULT_SEASONS + 1, last


def grid_around(
    outline: gpd.GeoDataFrame, items: list[Item], asset: str, preferred: int, factor: int = 1
) -> GeoBox:
    """Make a grid of the scenes' own pixels around an outline, if possible in a `preferred` CRS.

    With a `factor`, its pixels are those of an overview. It does not depend on which scene comes
    first, so that further years can use the same cache.
    """
    pixels = _choose_item_pixels(items, asset, preferred, factor)
    crs, step = grid_crs(pixels), pixels.affine.a
    origin = pixels.affine.c % step, pixels.affine.f % step
    ice = shapely.box(*outline.to_crs(str(crs)).total_bounds)
    corners = (np.reshape(ice.buffer(RIM * step).bounds, (2, 2)) - origin) / step
    low = np.floor(corners[0].round(2)) * step + origin
    high = np.ceil(corners[1].round(2)) * step + origin
    around = GeoBox.from_bbox((*low, *high), crs, resolution=step, tight=True)
    grid = _limit_to_items(around, items, asset, ice)  # ice beyond the scenes remains as a gap
    check_limit("pixels", grid.width * grid.height, "the outline with its surroundings")
    return grid


def grid_of_items(items: list[Item], asset: str, glacier: StudyArea) -> GeoBox:
    """Make the grid of a study within its box and the scenes, with the pixels of an `asset`."""
    pixels = _choose_item_pixels(items, asset, glacier.epsg)
    top = pixels.affine.f + false_northing(grid_crs(pixels).epsg, glacier.epsg)
    box = study_grid(glacier.bbox, glacier.crs, pixels.affine.a, (pixels.affine.c, top))
    grid = _limit_to_items(box, items, asset)
    check_limit("pixels", grid.width * grid.height, f"the box of {glacier.label}")
    return grid


def _choose_item_pixels(items: list[Item], asset: str, epsg: int | None, factor: int = 1) -> GeoBox:
    """Apply `choose_pixels` to items, whose pixels are enlarged by a `factor`."""
    placed = _list_grids(items, asset, epsg)
    grids = [grid.zoom_out(factor) for _, grid in placed]
    return choose_pixels(grids, (_find_time(item) for item, _ in placed))


def _find_time(item: Item) -> pd.Timestamp | None:
    with suppress(ValueError):  # such an item is dropped later, with its reason
        return read_time(item)
    return None


def _limit_to_items(
    grid: GeoBox, items: list[Item], asset: str, ice: shapely.Geometry | None = None
) -> GeoBox:
    """Apply `limit_to_scenes` to items, unless one does not state where its file lies."""
    stated = [read_grid(item, asset) for item in items if read_asset(item, asset)]
    scenes = [each for each in stated if each is not None]
    return limit_to_scenes(grid, scenes, ice) if len(scenes) == len(stated) else grid


def find_corner(items: list[Item], asset: str, grid: GeoBox) -> tuple[float, float] | None:
    """Find the corner of the westernmost scene in the CRS of a grid, where its blocks begin."""
    stated = (read_grid(item, asset) for item in items)
    corners = [(each.affine.c, each.affine.f) for each in stated if each and each.crs == grid.crs]
    return min(corners, default=None)


def _list_grids(items: list[Item], asset: str, epsg: int | None) -> list[tuple[Item, GeoBox]]:
    """List the items with square, north-up pixels; only those in one projection, if any is."""
    grids = [(item, read_grid(item, asset)) for item in items]
    placed = [(item, grid) for item, grid in grids if grid and _is_upright(grid)]
    if not placed:
        names = sorted({name for item in items for name in dictionary(item.get("assets"))})
        fault = f"no scene states a projection and square, north-up pixels for its asset {asset!r}"
        if names and asset not in names:
            fault = f"no scene has an asset {asset!r}, only {', '.join(names)}"
        raise SceneError(
            f"{fault}; name the source whose assets the items follow: --source NAME@FILE or URL"
        )
    codes = [grid_crs(grid).epsg for _, grid in placed]
    is_native = [code is None or same_zone(code, epsg) for code in codes]
    return [each for each, native in zip(placed, is_native, strict=True) if native] or placed


def _is_upright(grid: GeoBox) -> bool:
    step, skew, _, turn, down, _ = grid.affine[:6]
    return step > 0 and abs(step + down) <= SQUARE_TOLERANCE * step and not skew and not turn


def most_scenes_of(source: Source) -> int:
    """Limit the scenes of a season, unless the user has chosen them as files."""
    return MAX_SCENES if source.kind == "stac" else np.iinfo(np.int32).max


def list_item_ids(scene: Any) -> list[str]:
    """List the identifiers of the items of a row of the table; a stored one has NaN for none."""
    has_parts = pd.notna(scene.parts) and scene.parts != ""
    return [scene.id, *(str(scene.parts).split(SEPARATOR) if has_parts else [])]


def tabulate_scenes(
    items: list[Item], source: Source, glacier: StudyArea, grid: GeoBox
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Take the first two steps, which read no pixel; return the scenes and the table of files."""
    described, files = describe_items(items, source, glacier)
    further = ["stated_offset", "footprint", "filled_from"]
    scenes = described.reindex(columns=[*COLUMNS, *further])
    scenes = scenes.fillna({name: "" for name, kind in COLUMNS.items() if kind is str})
    scenes = scenes.astype(COLUMNS)

    sound = scenes[scenes.reason == ""]
    images = files[files.band == source.image].set_index("id")
    if len(sound):
        placed = {each: _place(each, grid) for each in set(images.grid)}
        grids = images.grid[sound.id]
        scenes.loc[sound.index, ["resampled", "cause", "reason"]] = [placed[each] for each in grids]
        sound = scenes[scenes.reason == ""]

    box = box_polygon(glacier.bbox)
    sound = sound.assign(link=sound.id.map(images.link))
    passes = find_passes(pd.DataFrame({"time": sound.date, "orbit": sound.orbit.fillna(0)}))
    for _, tiles in sound.groupby(passes):
        for row, column, value in _join_pass(tiles, box):
            scenes.loc[row, column] = value

    is_used = scenes.reason == ""
    scenes["verdict"] = np.where(is_used, "use", "drop")
    scenes.loc[is_used, "reason"] = [_reason_to_use(row) for row in scenes[is_used].itertuples()]
    return scenes[list(COLUMNS)], files


def _place(stored: GeoBox | None, grid: GeoBox) -> tuple[str, str, str]:
    """Describe how the pixels of a scene differ from the grid; add the fields of any `Drop`."""
    if stored is None:  # only its file states them
        return "", "", ""
    try:
        size = metric_grid(stored[:2, :2], "its file").affine.a
    except InputError as error:
        return "", "", str(error)
    reason = describe_too_coarse(size, grid)
    if size < FINEST * grid.affine.a:
        reason = f"its pixels of {size:g} m are too fine for the grid of {grid.affine.a:g} m"
    if reason:
        return "", "other pixel size", reason
    return describe_difference(stored, grid), "", ""


def _join_pass(tiles: pd.DataFrame, box: shapely.Geometry) -> Iterator[tuple[Any, str, str]]:
    """Make one scene of the items of a pass; yield each row, column and value that changes."""
    if len(tiles) == 1:
        return
    versions = tiles.assign(
        version=tiles.baseline,
        baseline=tiles.baseline.map(parse_baseline),
        offset=tiles.stated_offset,
        is_native=tiles.resampled == "",
    )
    main, *others = order_tiles(versions, box).itertuples()

    covered, parts = main.shown, []
    for other in others:
        # Sentinel-2 may send a tile in two parts, both with the footprint of the whole.
        is_part = main.version and main.tile and main.tile == other.tile
        adds_ground = other.shown.difference(covered).area > MIN_GAIN * box.area
        # A local file costs no download, and may fill gaps that the footprints do not show.
        if is_part or adds_ground or not is_remote(other.link):
            covered = covered.union(other.shown)
            parts.append(other)

    joined = [main, *parts]
    version = f" (version {main.version}), which is kept" if main.version else ""
    for row in tiles.index.difference([tile.Index for tile in joined]):
        yield row, "cause", "duplicate"
        yield row, "reason", f"duplicate of {main.id}{version}"
    for part in parts:
        yield part.Index, "cause", "tile of another scene"
        yield part.Index, "reason", f"joined to {main.id}"
    yield main.Index, "parts", SEPARATOR.join(part.id for part in parts)
    yield main.Index, "tile", "+".join(dict.fromkeys(tile.tile for tile in joined))
    reasons = dict.fromkeys(tile.resampled for tile in joined if tile.resampled)
    yield main.Index, "resampled", ", ".join(reasons)


def _reason_to_use(scene: Any) -> str:
    remarks = [IN_STACK]
    if scene.filled_from:
        remarks.append(f"filled from {scene.filled_from}")
    if scene.parts:
        remarks.append(f"joined from {len(list_item_ids(scene))} tiles")
    if scene.resampled:
        remarks.append(f"resampled: {scene.resampled}")
    return "; ".join(remarks)


def find_cloudiest(scenes: pd.DataFrame, max_scenes: int) -> dict[Any, Drop]:
    """Give a reason, by row, for each scene whose classification is not worth its requests."""
    most = SCREENED * max_scenes
    ranks = scenes.cloud_cover.groupby(scenes.season_year).rank(method="first")
    reason = f"not among the {most} scenes of its season with the least cloud cover"
    return dict.fromkeys(scenes.index[ranks > most], Drop(SURPLUS, reason))


def find_useless(scenes: pd.DataFrame, max_scenes: int, close_pairs: int = 0) -> dict[Any, Drop]:
    """Give a reason, by row, for each scene that is overcast or beyond its season's best.

    The scenes of the best `close_pairs` of each season come first.
    """
    # Without a classification, only the cloud cover of the whole scene is known before reading.
    clear = scenes.clear.fillna(1 - scenes.cloud_cover.fillna(0) / 100)
    weight = clear * (COVERED + (1 - COVERED) * scenes.bare.fillna(1))
    weight *= np.where(_in_best_orbit(scenes, weight, max_scenes), 1, OTHER_ORBIT)
    if close_pairs:
        for _, season in scenes[clear >= HALF_CLEAR].groupby("season_year"):
            weight[_find_close_pairs(season, weight, close_pairs)] += 1

    # A fixed shuffle, so that equal scenes are not all taken from the start of a season.
    hashes = scenes.id.map(hash_parts)
    shuffled = weight[hashes.sort_values().index]
    ranks = shuffled.groupby(scenes.season_year).rank(method="first", ascending=False).sort_index()
    beyond = f"not among the {max_scenes} clearest scenes of its season"
    reasons = dict.fromkeys(ranks.index[ranks > max_scenes], Drop(SURPLUS, beyond))
    for row, share in scenes.clear[are_overcast(scenes.clear, ranks)].items():
        reasons[row] = Drop("cloud", f"overcast: {100 * share:.0f} % of the glacier is clear")
    return reasons


def _in_best_orbit(scenes: pd.DataFrame, weight: pd.Series, max_scenes: int) -> Any:
    """Find the orbit whose best scenes of each season weigh most; unknown ones count as one."""
    orbits, _ = pd.factorize(scenes.orbit, use_na_sentinel=False)
    ranks = weight.groupby([orbits, scenes.season_year]).rank(method="first", ascending=False)
    totals = np.bincount(orbits, weight.where(ranks <= max_scenes).fillna(0), minlength=1)
    return orbits == totals.argmax()


def _find_close_pairs(scenes: pd.DataFrame, weight: pd.Series, count: int) -> list[int]:
    """List the rows of the best pairs of one orbit that are `CLOSE`."""
    days = scenes.date.to_numpy("datetime64[D]").astype(int)
    orbits, _ = pd.factorize(scenes.orbit, use_na_sentinel=False)
    lags, own = days - days[:, None], weight[scenes.index].to_numpy()
    pairs = np.argwhere((CLOSE[0] <= lags) & (lags <= CLOSE[1]) & (orbits == orbits[:, None]))
    best = pairs[np.argsort(-own[pairs].min(1), kind="stable")[:count]]
    return list(scenes.index[np.unique(best)])
