"""Derive the catalog entry of a study from a folder of scenes, for ``gdiv run --scenes``."""

from collections.abc import Sequence
from datetime import date, datetime, timedelta
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import shapely
import yaml
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError, StudyError
from gdiv.base.escaping import key_of
from gdiv.base.files import hash_parts, read_text, relative
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.catalog import Season, built_in_catalog
from gdiv.geo.common_grid import choose_pixels, widen_for_stack
from gdiv.geo.grid import grid_crs, spanning_grid, utm_half
from gdiv.geo.masks import SURROUNDINGS
from gdiv.geo.outlines import find_companion, middle_of_years, read_polygons
from gdiv.jobs.catalog_entry import describe_area, make_entry
from gdiv.local.folder import Folder
from gdiv.local.folder_items import describe_scenes, format_files, format_statuses, write_items
from gdiv.local.footprints import select_useful

#: Maximum time between the first and last scene of one season, days.
ONE_SEASON = 200
#: Minimum part of the year without scenes that separates two seasons, days.
SHORTEST_GAP = 60
#: Minimum time between the scenes of a pair within one season, days, where the scenes span twice as
#: long: the error of a velocity is inversely proportional to the time.
LONG_INTERVAL = 30
#: Time added to a season before its first and after its last scene.
SEASON_MARGIN = timedelta(days=5)
#: Any year without 29 February.
COMMON_YEAR = 2001


def describe_glacier(
    scenes: pd.DataFrame, outline: Path, label: str, max_speed: float
) -> dict[str, Any]:
    """Make a catalog entry for a glacier from its scenes and outline; `max_speed` is in m/yr.

    The box is that of the outline with a margin of two kilometres, within the scenes, and the
    projection that of `gdiv.open_stack`. Scenes that span less than 200 days are paired at an
    interval, others between seasons.
    """
    days = sorted(set(scenes.time.dt.date))
    if len(days) < 2:
        raise StudyError(
            "a study needs scenes from at least two dates; add scenes from another day"
        )
    season, years = _find_seasons(days)
    whole = spanning_grid(choose_pixels(list(scenes.metric), scenes.time), set(scenes.metric))
    surroundings = _surround_ice(whole, outline, middle_of_years(years[-2:]))

    projection = grid_crs(whole)
    crs: int | str = projection.to_wkt()
    if projection.epsg is not None:  # Landsat uses northern zones in the southern hemisphere too
        crs = utm_half(projection.epsg, is_southern=surroundings.iloc[0].centroid.y < 0)
    area = describe_area(label, surroundings, 0, season, crs)
    shortest = max(min(_longest_interval(scenes) // 2, LONG_INTERVAL), 1)
    return make_entry(area, years, max_speed, "first", [shortest, (days[-1] - days[0]).days])


def write_catalog(folder: Path, key: str, entry: dict[str, Any]) -> Path:
    """Write ``catalog.yaml`` of one glacier beside its outline, unless the user has edited it."""
    path = folder / "catalog.yaml"
    catalog = {FORMAT_KEY: FORMAT, "glaciers": {key: entry}}
    content = yaml.safe_dump(catalog, sort_keys=False, allow_unicode=True)
    if path.exists():
        first, _, rest = read_text(path).replace("\r\n", "\n").partition("\n")
        if rest == content:
            return path
        if f"{first}\n" != _header(rest):
            raise StudyError(
                f"{path} exists and would be overwritten; to use it: gdiv run {key} "
                f"--catalog {path} --source {folder / 'items.json'}; to recreate it, rename it"
            )
    path.write_text(_header(content) + content, encoding="utf-8", newline="\n")
    return path


def _header(content: str) -> str:
    """First line of a catalog, with a hash of the rest, so that edits can be detected."""
    digest = hash_parts(content)[:8]
    return f"# Written by gdiv from the scenes and the outline ({digest}); edit it as you like.\n"


def _surround_ice(grid: GeoBox, outline: Path, when: datetime) -> gpd.GeoSeries:
    """Make the polygon of an outline and its surroundings within a grid, in degrees."""
    scene_extent = grid.extent.geom
    try:
        ice = read_polygons(outline, "outline", grid, when=when)
    except InputError as error:
        raise StudyError(f"the {error}") from None
    shown = ice[ice.intersects(scene_extent)]  # the file may contain other glaciers
    if shown.empty:
        raise StudyError(
            f"the outline {outline} is outside the scenes or contains no polygons; check its CRS "
            f"and position"
        )
    around = shapely.box(*shown.total_bounds).buffer(widen_for_stack(SURROUNDINGS, grid))
    return gpd.GeoSeries([around.intersection(scene_extent)], crs=ice.crs).to_crs(4326)


def _longest_interval(scenes: pd.DataFrame) -> int:
    """Longest time between two scenes of one orbit, days."""
    days = scenes.time.dt.normalize().groupby(scenes.orbit)
    return int((days.max() - days.min()).dt.days.max())


def _find_seasons(days: Sequence[date]) -> tuple[Season, list[int]]:
    """Find the season of some days and its years; days within a few months form one season."""
    if (days[-1] - days[0]).days > ONE_SEASON:
        season = Season(**_season(days))
        years = sorted(filter(None, {season.year_of(day) for day in days}))
        if len(years) > 1:
            return season, years
    end = days[-1] + SEASON_MARGIN
    return Season(**_bounds(days[0] - SEASON_MARGIN, end)), [end.year]


def _season(days: Sequence[date]) -> dict[str, str]:
    """Season of the scenes as in the catalog; there are no scenes in the rest of the year."""
    in_year = sorted({_without_leap_day(day) for day in days})
    following = [*in_year[1:], in_year[0].replace(year=COMMON_YEAR + 1)]
    gaps = [(b - a).days for a, b in zip(in_year, following, strict=True)]
    longest = max(range(len(gaps)), key=gaps.__getitem__)
    if gaps[longest] < SHORTEST_GAP:
        raise StudyError(
            "the scenes cover the whole year, so no season can be derived; write a catalog entry "
            "with the season to compare, and pass it with --catalog"
        )
    start = following[longest].replace(year=COMMON_YEAR) - SEASON_MARGIN
    return _bounds(start, in_year[longest] + SEASON_MARGIN)


def _bounds(start: date, end: date) -> dict[str, str]:
    return {"start": f"{_without_leap_day(start):%m-%d}", "end": f"{_without_leap_day(end):%m-%d}"}


def _without_leap_day(day: date) -> date:
    return day.replace(year=COMMON_YEAR, day=min(day.day, 28 if day.month == 2 else 31))


def describe_folder(
    scenes: Path,
    outline: Path | None,
    bands: str = "",
    aligned: bool = False,
    max_speed: float = 100,
) -> tuple[str, Path, Path]:
    """Write STAC items and a catalog beside some scenes; return the key and these two files."""
    outline = outline or find_companion(scenes, "outline.geojson")
    if not outline:
        raise StudyError("--scenes also needs the outline of the ice: --outline FILE")
    if not outline.exists():  # a geodatabase is a folder
        raise StudyError(f"the outline {outline} does not exist")
    folder, beside = scenes.resolve(), scenes / "outline.geojson"
    if beside.exists() and beside.resolve() != outline.resolve():
        raise StudyError(
            f"{beside} is next to the scenes and would be used instead of {outline}; move one "
            "of them away"
        )
    listed = Folder(folder)
    table = describe_scenes(listed, bands)
    if table.resolution.nunique() > 1:
        table, _ = select_useful(listed, table, outline)
    print(format_files(table), format_statuses(folder, listed.statuses), sep="\n")

    key = key_of(folder.name)
    key += "-own" * (key in built_in_catalog().glaciers)
    entry = describe_glacier(table, outline.resolve(), folder.name, max_speed)
    entry["outline"] = relative(outline.resolve(), folder)
    items = write_items(folder, table, aligned)
    return key, write_catalog(folder, key, entry), items
