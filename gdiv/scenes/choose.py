"""The one rule that chooses the scenes of an archive, with a reason for each.

1. Items with a fault are dropped.
2. The tiles of one pass are joined, and its other versions are dropped.
3. Overcast scenes are dropped, and each season keeps its best: clear, bare, and of one orbit.

The stack weighs each scene and place itself, so it gets all that remain. The paper's recipe takes
the clearest of them (`gdiv.scenes.clearest`).
"""

import re
from collections.abc import Iterator
from typing import Any

import numpy as np
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError
from gdiv.base.files import hash_parts
from gdiv.catalog import Glacier, Source
from gdiv.scenes.by_place import COARSEST, FINEST
from gdiv.scenes.clouds import are_overcast
from gdiv.scenes.grid import box_polygon
from gdiv.scenes.item_tables import describe_items
from gdiv.scenes.passes import find_passes
from gdiv.scenes.placing import describe_difference, metric_grid
from gdiv.scenes.stac_items import Item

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

#: Part of the glacier's box that a further tile must add, and that a newer version may lack.
MIN_GAIN, MAX_LOSS = 0.005, 0.05

#: Separator of the identifiers of a scene's further tiles.
SEPARATOR = "|"

#: Columns of the table of scenes, and their types. An empty column would have none.
COLUMNS = {
    "id": str,
    "date": "datetime64[ns]",
    "season_year": "Int64",
    "verdict": str,
    "reason": str,
    "orbit": "Int64",
    **dict.fromkeys(("tile", "platform", "baseline"), str),
    **dict.fromkeys(("cloud_cover", "sun_azimuth", "sun_elevation"), float),
    **dict.fromkeys(("clear", "bare", "no_data", "shadow", "snow", "fresh_snow", "cloud"), float),
    "offset": float,
    **dict.fromkeys(("offset_reason", "resampled", "parts"), str),
}


def most_scenes_of(source: Source) -> int:
    """Limit the scenes of a season, unless the user has chosen them as files."""
    return MAX_SCENES if source.kind == "stac" else np.iinfo(np.int32).max


def list_tiles(scene: Any) -> list[str]:
    """List the identifiers of the items of a row of the table; a stored one has NaN for none."""
    has_parts = pd.notna(scene.parts) and scene.parts != ""
    return [scene.id, *(str(scene.parts).split(SEPARATOR) if has_parts else [])]


def list_scenes(
    items: list[Item], source: Source, glacier: Glacier, grid: GeoBox
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Take the first two steps, which read no pixel; return the scenes and the table of files."""
    described, files = describe_items(items, source, glacier)
    further = ["stated_offset", "footprint", "filled_from"]
    scenes = described.reindex(columns=[*COLUMNS, *further])
    scenes = scenes.fillna({name: "" for name, kind in COLUMNS.items() if kind is str})
    scenes = scenes.astype(COLUMNS)

    sound = scenes[scenes.reason == ""]
    if len(sound):
        grids = files[files.band == source.image].set_index("id").grid
        placed = {each: _place(each, grid) for each in set(grids)}
        scenes.loc[sound.index, ["resampled", "reason"]] = [placed[n] for n in grids[sound.id]]
        sound = scenes[scenes.reason == ""]

    box = box_polygon(glacier.bbox)
    for _, tiles in sound.groupby(_number_passes(sound)):
        for row, column, value in _join_pass(tiles, box):
            scenes.loc[row, column] = value

    is_used = scenes.reason == ""
    scenes["verdict"] = np.where(is_used, "use", "drop")
    scenes.loc[is_used, "reason"] = [_reason_to_use(row) for row in scenes[is_used].itertuples()]
    return scenes[list(COLUMNS)], files


def _place(stored: GeoBox | None, grid: GeoBox) -> tuple[str, str]:
    """Describe how the pixels of a scene differ from the grid, and any reason to drop it."""
    if stored is None:  # only its file states them
        return "", ""
    try:
        size = metric_grid(stored[:2, :2], "its file").affine.a
    except InputError as error:
        return "", str(error)
    if FINEST <= size / grid.affine.a <= COARSEST:
        return describe_difference(stored, grid), ""
    kind = "coarse" if size > grid.affine.a else "fine"
    return "", f"its pixels of {size:g} m are too {kind} for the study's of {grid.affine.a:g} m"


def _number_passes(scenes: pd.DataFrame) -> Any:
    """Number the passes; an item without an orbit shares that of another of the same moment."""
    images = pd.DataFrame({"time": scenes.date, "orbit": 0})
    stated = scenes.orbit.groupby(find_passes(images)).transform("max")
    return find_passes(images.assign(orbit=scenes.orbit.fillna(stated).fillna(0)))


def _join_pass(tiles: pd.DataFrame, box: shapely.Geometry) -> Iterator[tuple[Any, str, str]]:
    """Make one scene of the items of a pass; yield each row, column and value that changes."""
    if len(tiles) == 1:
        return
    shown = shapely.intersection(tiles.footprint.to_numpy(), box)
    tiles = tiles.assign(
        shown=shown,
        share=(shapely.area(shown) / box.area).round(3),
        is_native=tiles.resampled == "",
        processed=[re.findall(r"(?<!\d)\d{8}(?!\d)", name)[-1:] for name in tiles.id],
    )

    # The newest version, unless it shows much less. Versions differ in terrain and offset.
    versions = [own for _, own in tiles.groupby(["baseline", "stated_offset"])]
    shares = np.array([shapely.union_all(own.shown).area / box.area for own in versions])
    newest = versions[np.flatnonzero(shares >= shares.max() - MAX_LOSS)[-1]]
    main, *others = sorted(
        newest.itertuples(),
        key=lambda tile: (tile.is_native, tile.share, tile.processed),
        reverse=True,
    )

    covered, parts = main.shown, []
    for other in others:
        # Sentinel-2 may send a tile in two parts, both with the footprint of the whole.
        is_part = main.baseline and main.tile and main.tile == other.tile
        if is_part or other.shown.difference(covered).area > MIN_GAIN * box.area:
            covered = covered.union(other.shown)
            parts.append(other)

    joined = [main, *parts]
    version = f" (version {main.baseline}), which is kept" if main.baseline else ""
    for row in tiles.index.difference([tile.Index for tile in joined]):
        yield row, "reason", f"duplicate of {main.id}{version}"
    for part in parts:
        yield part.Index, "reason", f"joined to {main.id}"
    yield main.Index, "parts", SEPARATOR.join(part.id for part in parts)
    yield main.Index, "tile", "+".join(dict.fromkeys(tile.tile for tile in joined))
    reasons = dict.fromkeys(tile.resampled for tile in joined if tile.resampled)
    yield main.Index, "resampled", ", ".join(reasons)


def _reason_to_use(scene: Any) -> str:
    remarks = ["in the stack"]
    if scene.filled_from:
        remarks.append(f"filled from {scene.filled_from}")
    if scene.parts:
        remarks.append(f"joined from {len(list_tiles(scene))} tiles")
    if scene.resampled:
        remarks.append(f"resampled: {scene.resampled}")
    return "; ".join(remarks)


def find_cloudiest(scenes: pd.DataFrame, max_scenes: int) -> dict[Any, str]:
    """Give a reason, by row, for each scene whose classification is not worth its requests."""
    most = SCREENED * max_scenes
    ranks = scenes.cloud_cover.groupby(scenes.season_year).rank(method="first")
    reason = f"not among the {most} scenes of its season with the least cloud cover"
    return dict.fromkeys(scenes.index[ranks > most], reason)


def find_useless(scenes: pd.DataFrame, max_scenes: int, close_pairs: int = 0) -> dict[Any, str]:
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
    reasons = dict.fromkeys(ranks.index[ranks > max_scenes], beyond)
    for row, share in scenes.clear[are_overcast(scenes.clear, ranks)].items():
        reasons[row] = f"overcast: {100 * share:.0f} % of the glacier is clear"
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
