"""Judge scenes by their items and their pixels, in a table with a reason for each verdict."""

import itertools
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
from odc.geo.geobox import GeoBox

from gdiv.base.files import short_message
from gdiv.catalog import Glacier, Source
from gdiv.pixels.arrays import Mask
from gdiv.scenes.cube import SEPARATOR
from gdiv.scenes.files.reprojection import PixelError, describe_difference, locate_pixels
from gdiv.scenes.judging.metadata import (
    Candidate,
    check_metadata,
    drop_duplicates,
    drop_equal_ids,
    drop_without_partner,
)
from gdiv.scenes.judging.pixels import Inspection, inspect_scene, judge_appearance, reading_fault
from gdiv.scenes.judging.tiles import covered_fraction, join_tiles, measure_seam
from gdiv.scenes.pairs import can_pair
from gdiv.scenes.stac.archive import SceneError, suggest_sources
from gdiv.scenes.stac.items import (
    FILLED,
    PARTS,
    RESAMPLED,
    ItemError,
    parse_item,
    parts_of,
    read_id,
)

#: Factor by which the grid is coarsened for inspecting pixels.
COARSENING = 4
#: Scenes inspected in parallel, since reading mostly waits for the network.
WORKERS = 8
#: Pairs that each season pair keeps, however poor; registration without stable ground needs two.
MIN_PAIRS = 2
#: Columns of the scene table and their types; None keeps the type inferred by pandas. A field may
#: be missing from all items of a source, and an empty column would have no type.
COLUMNS: dict[str, Any] = {
    "id": None,
    "date": "datetime64[ns]",
    "season_year": "Int64",
    "verdict": None,
    "reason": None,
    "orbit": "Int64",
    "tile": None,
    "platform": None,
    "baseline": None,
    "offset_flag": None,
    "raster_offset": float,
    "cloud_cover": float,
    "sun_azimuth": float,
    "sun_elevation": float,
    "clear": float,
    "no_data": float,
    "shadow": float,
    "snow": float,
    "fresh_snow": float,
    "cloud": float,
    "dark": float,
    "offset": float,
    "offset_reason": None,
    "resampled": None,
    "parts": None,
    "seam": float,
}
#: Row of an item of which only the identifier is known.
_EMPTY_ROW: dict[str, Any] = dict.fromkeys(COLUMNS) | dict.fromkeys(
    ("tile", "platform", "baseline", "offset_reason", "resampled", "parts"), ""
)


def judge_scenes(
    items: list[dict[str, Any]],
    source: Source,
    glacier: Glacier,
    grid: GeoBox,
    glacier_mask: Mask,
    beside_mask: Mask,
) -> pd.DataFrame:
    """Judge the usability of scenes.

    Pixels are read on a coarse grid. A scene that cannot be parsed or read is dropped with a
    reason; it never ends the study. Scenes without a classification are compared with each other
    to find fresh snow, cloud and shadow (`gdiv.scenes.judging.pixels`).

    Parameters
    ----------
    items : list of dict
        STAC items, as from `gdiv.scenes.stac.archive.find_items`.
    source : gdiv.catalog.Source
        Archive of the scenes.
    glacier : gdiv.catalog.Glacier
        Glacier with projection, tile, season and pairing rule.
    grid : odc.geo.geobox.GeoBox
        Grid of the study.
    glacier_mask, beside_mask : ndarray of bool, shape (H, W)
        Glacier and ground beside it, on `grid`.

    Returns
    -------
    pandas.DataFrame
        One row per item in the given order, with ``id``, ``date`` (UTC), ``season_year``,
        ``verdict`` ("use" or "drop"), ``reason``, the fields of the item, and the fractions and
        the ``offset`` derived from its pixels. The identifiers of usable scenes are unique.
        ``date`` and ``season_year`` are missing if the item cannot be parsed. ``parts`` lists the
        identifiers of further tiles joined to a scene, separated by ``|``; ``seam`` is the largest
        shift between its tiles in pixels; ``resampled`` describes how its pixels differ from those
        of the grid, and is empty if they lie on it.
    """
    outcomes, candidates = _parse_all(items, source, glacier)
    drop_equal_ids(candidates)
    _place_on_grid(candidates, source, grid)
    _join(candidates, glacier)
    _inspect_pixels(candidates, source, grid, glacier_mask, beside_mask, glacier)
    drop_duplicates(candidates)
    drop_obscured(candidates, glacier)
    drop_without_partner(candidates, glacier)
    return _with_seams(tabulate_scenes(items, outcomes), candidates, source, grid)


def screen_scenes(items: list[dict[str, Any]], source: Source, glacier: Glacier) -> pd.DataFrame:
    """Judge scenes by their items alone; ``clear`` is one minus the whole scene's cloud cover."""
    outcomes, candidates = _parse_all(items, source, glacier)
    _join(candidates, glacier)
    for candidate in candidates:
        clear = 1 - (candidate.scene.cloud_cover or 0) / 100
        candidate.inspection = Inspection(clear=clear)
    drop_duplicates(candidates)
    drop_without_partner(candidates, glacier)
    return tabulate_scenes(items, outcomes)


def screen_acquisitions(
    items: list[dict[str, Any]], source: Source, glacier: Glacier, grid: GeoBox
) -> pd.DataFrame:
    """Keep one scene of each acquisition by its items alone, without the rules for pairs."""
    outcomes, candidates = _parse_all(items, source, glacier)
    drop_equal_ids(candidates)
    _place_on_grid(candidates, source, grid)
    _join(candidates, glacier)
    for candidate in candidates:
        covered = covered_fraction(candidate, glacier)
        candidate.inspection = Inspection(no_data=1 - covered)
        candidate.remark = "in the stack"
    drop_duplicates(candidates)
    return tabulate_scenes(items, outcomes)


def _parse_all(
    items: list[dict[str, Any]], source: Source, glacier: Glacier
) -> tuple[list[Candidate | str], list[Candidate]]:
    """Parse and screen all items; return the outcome of each, and the candidates among them."""
    outcomes = [_parse_candidate(item, source, glacier) for item in items]
    candidates = [outcome for outcome in outcomes if isinstance(outcome, Candidate)]
    check_metadata(candidates, source, glacier)
    for candidate in candidates:
        if candidate.season_year is None and not candidate.reason:
            candidate.reason = "lies outside the season"
    return outcomes, candidates


def _parse_candidate(item: dict[str, Any], source: Source, glacier: Glacier) -> Candidate | str:
    try:
        scene = parse_item(item, source.image)
        return Candidate(item, scene, glacier.season.year_of(scene.day))
    except ItemError as error:
        return f"could not be parsed: {error}"
    except Exception as error:  # items may be malformed; one bad item must not end the study
        return f"could not be parsed ({short_message(error)})"


def _place_on_grid(candidates: list[Candidate], source: Source, grid: GeoBox) -> None:
    for candidate in candidates:
        if candidate.reason:
            continue
        try:
            crs, transform = locate_pixels(candidate.item, source.image)
            candidate.resampled = describe_difference(crs, transform, grid)
        except PixelError as error:
            candidate.reason = str(error)
        except Exception as error:  # an archive may write anything as a projection
            candidate.reason = f"could not be located ({short_message(error)})"
        candidate.item = candidate.item | {RESAMPLED: bool(candidate.resampled)}


def _join(candidates: list[Candidate], glacier: Glacier) -> None:
    join_tiles(candidates, glacier)
    for candidate in candidates:
        if candidate.parts:
            candidate.item = candidate.item | {PARTS: [part.item for part in candidate.parts]}


def _with_seams(
    table: pd.DataFrame, candidates: list[Candidate], source: Source, grid: GeoBox
) -> pd.DataFrame:
    seams = {}
    for candidate in candidates:
        if candidate.parts and not candidate.reason:
            # Any reader may fail; one bad seam must not end the study.
            with suppress(Exception):
                seams[candidate.scene.id] = measure_seam(candidate.item, source, grid)
    return table.assign(seam=table.id.map(seams).astype(float))


def _inspect_pixels(
    candidates: list[Candidate],
    source: Source,
    grid: GeoBox,
    glacier_mask: Mask,
    beside_mask: Mask,
    glacier: Glacier,
) -> None:
    coarse = grid.zoom_out(COARSENING)
    every = slice(None, None, COARSENING)
    masks = glacier_mask[every, every], beside_mask[every, every]

    def inspect(candidate: Candidate) -> list[Candidate]:
        candidate.inspection = inspect_scene(
            candidate.item, candidate.scene, source, coarse, *masks, glacier.max_cloud
        )
        candidate.reason = candidate.inspection.reason
        if candidate.reason and candidate.parts:
            return _split_unreadable(candidate, source, coarse)
        return []

    waiting = [candidate for candidate in candidates if not candidate.reason]
    with ThreadPoolExecutor(WORKERS) as pool:
        while waiting:
            readable = list(itertools.chain.from_iterable(pool.map(inspect, waiting)))
            _join(readable, glacier)
            waiting = [candidate for candidate in readable if not candidate.reason]


def _split_unreadable(candidate: Candidate, source: Source, grid: GeoBox) -> list[Candidate]:
    """Split a dropped scene with unreadable tiles; return the others, which may suffice."""
    tiles = [candidate, *candidate.parts]
    items = parts_of(candidate.item)
    faults = [reading_fault(item, source, grid) for item in items]
    if not any(faults):
        return []
    for tile, item, fault in zip(tiles, items, faults, strict=True):
        tile.item, tile.parts, tile.reason = item, [], fault
    return [tile for tile in tiles if not tile.reason]


def drop_obscured(candidates: list[Candidate], glacier: Glacier) -> None:
    """Judge scenes without a classification from their pixels, and drop the obscured ones.

    The worst scenes are dropped first. A scene stays, with a remark, if a season pair of the study
    would otherwise have fewer than two pairs.
    """
    usable = [candidate for candidate in candidates if not candidate.reason]
    judged = [candidate for candidate in usable if candidate.inspection.sample is not None]
    samples = [sample for each in judged if (sample := each.inspection.sample) is not None]
    appearances = judge_appearance(samples, [each.scene.day.timetuple().tm_yday for each in judged])
    if appearances is None:
        return
    for candidate, appearance in zip(judged, appearances, strict=True):
        candidate.inspection = replace(candidate.inspection, sample=None, **appearance._asdict())
    sets = [_possible_pairs(usable, glacier, years) for years in glacier.years.sets.values()]
    for candidate in sorted(judged, key=lambda each: each.inspection.clear):
        if candidate.inspection.clear >= glacier.min_clear:
            break
        remaining = [[pair for pair in pairs if candidate.scene.id not in pair] for pairs in sets]
        sizes = zip(map(len, remaining), map(len, sets), strict=True)
        if any(after < min(before, MIN_PAIRS) for after, before in sizes):
            candidate.remark = f"used for lack of a better scene: {_describe(candidate, glacier)}"
        else:
            candidate.reason = _describe(candidate, glacier)
            sets = remaining


def _possible_pairs(usable: list[Candidate], glacier: Glacier, years: list[int]) -> list[set[str]]:
    rows = [
        {
            "id": each.scene.id,
            "date": pd.Timestamp(each.scene.moment),
            "season_year": each.season_year,
            "orbit": each.scene.orbit,
            "sun_azimuth": np.nan if each.scene.sun_azimuth is None else each.scene.sun_azimuth,
        }
        for each in sorted(usable, key=lambda each: each.scene.moment)
    ]
    return [
        {str(reference["id"]), str(secondary["id"])}
        for reference, secondary in itertools.combinations(rows, 2)
        if can_pair(reference, secondary, glacier.pairing, years)
    ]


def _describe(candidate: Candidate, glacier: Glacier) -> str:
    inspection = candidate.inspection
    causes = {
        "fresh snow": inspection.fresh_snow,
        "cloud": inspection.cloud,
        "shadow": inspection.shadow,
        "no data": inspection.no_data,
    }
    cause = max(causes, key=causes.__getitem__)
    return (
        f"{cause} on {causes[cause]:.0%} of the glacier; {int(100 * inspection.clear)}% is clear "
        f"({glacier.min_clear:.0%} required, min_clear in the catalog)"
    )


def tabulate_scenes(items: list[dict[str, Any]], outcomes: list[Candidate | str]) -> pd.DataFrame:
    """Make the scene table, without seams, from each item's candidate or its fault in parsing."""
    rows = [_row(item, outcome) for item, outcome in zip(items, outcomes, strict=True)]
    types = {name: kind for name, kind in COLUMNS.items() if kind is not None}
    return pd.DataFrame(rows, columns=list(COLUMNS)).astype(types)


def require_enough(table: pd.DataFrame, glacier: Glacier, years: list[int]) -> None:
    """Raise a SceneError that lists the dropped scenes if too few remain, before long work.

    Parameters
    ----------
    table : pandas.DataFrame
        Scene table from `judge_scenes`.
    glacier : gdiv.catalog.Glacier
        Glacier whose pairing rule determines the number of scenes needed.
    years : list of int
        Season years to pair.
    """
    usable = table[table.verdict == "use"]
    lost = table[table.verdict == "drop"]
    annual = glacier.pairing.rule != "interval"
    required = 1 if annual else 2
    counts = usable.groupby("season_year").size().reindex(years, fill_value=0)
    if (counts >= required).all():
        return
    lines = []
    for year in years:
        reasons = _listed_reasons(lost[lost.season_year == year])
        lines.append(f"{year}: {counts[year]} usable{reasons}")
    undated = lost[lost.season_year.isna()]
    if len(undated):
        lines.append(f"without a season{_listed_reasons(undated)}")
    if absent := [year for year in years if not (table.season_year == year).any()]:
        lines.append(f"the source has no scene of {absent}; {suggest_sources(years)}")
    need = "one scene in each of two seasons" if annual else "two scenes in one season"
    listed = "\n  ".join(lines)
    raise SceneError(
        f"too few usable scenes of {glacier.label}: at least {need}, of one orbit, "
        f"are needed.\n  {listed}"
    )


def mark_unreadable(table: pd.DataFrame, stored: npt.ArrayLike) -> pd.DataFrame:
    """Mark scenes that could not be read when the cube was written as dropped.

    Parameters
    ----------
    table : pandas.DataFrame
        Scene table from `judge_scenes`.
    stored : array_like of str
        Identifiers in the stored cube, ``cube.scene.values``.

    Returns
    -------
    pandas.DataFrame
        Copy of the table; scenes with the verdict "use" that are not in the cube are dropped.
    """
    kept = [str(name) for name in np.asarray(stored)]
    lost = (table.verdict == "use") & ~table.id.isin(kept)
    return table.assign(
        verdict=table.verdict.mask(lost, "drop"),
        reason=table.reason.mask(lost, "could not be read in full"),
    )


def _listed_reasons(dropped: pd.DataFrame) -> str:
    return "".join(f"; {row.id}: {row.reason}" for row in dropped.itertuples())


def _row(item: dict[str, Any], candidate: Candidate | str) -> dict[str, Any]:
    if isinstance(candidate, str):
        return _EMPTY_ROW | {"id": read_id(item), "verdict": "drop", "reason": candidate}
    scene = candidate.scene
    tiles = [part.scene.tile for part in candidate.parts]
    return vars(candidate.inspection) | {
        "id": scene.id,
        "date": pd.Timestamp(scene.moment).tz_localize(None),  # UTC, as in all tables
        "season_year": candidate.season_year,
        "verdict": "drop" if candidate.reason else "use",
        "reason": candidate.reason or _reason_to_use(candidate),
        "orbit": scene.orbit,
        "tile": "+".join(dict.fromkeys([scene.tile, *tiles])),
        "platform": scene.platform,
        "baseline": candidate.baseline,
        "offset_flag": scene.offset.flag,
        "raster_offset": scene.offset.raster,
        "cloud_cover": scene.cloud_cover,
        "sun_azimuth": scene.sun_azimuth,
        "sun_elevation": scene.sun_elevation,
        "resampled": candidate.resampled,
        "parts": SEPARATOR.join(part.scene.id for part in candidate.parts),
    }


def _reason_to_use(candidate: Candidate) -> str:
    resampled = [each.resampled for each in (candidate, *candidate.parts) if each.resampled]
    parts = [candidate.remark or "clear"]
    if filled := candidate.item["properties"].get(FILLED):
        parts.append(f"filled from {filled}")
    if candidate.parts:
        parts.append(f"joined from {1 + len(candidate.parts)} tiles")
    if resampled:
        parts.append(f"resampled: {', '.join(dict.fromkeys(resampled))}")
    return "; ".join(parts)
