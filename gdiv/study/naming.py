"""Describe a glacier as the catalog would, from its name, position, outline or folder of scenes.

The folder of the run keeps that description, and in ``scenes`` the outlines of the inventory.
"""

import os
import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from datetime import date, datetime, timedelta
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

import geopandas as gpd
import pandas as pd
import shapely
import yaml
from odc.geo.geobox import GeoBox

from gdiv.base.errors import InputError, StudyError
from gdiv.base.escaping import key_of
from gdiv.base.files import hash_file, hash_parts, read_record, read_text, relative
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.hashes import hash_with_parts
from gdiv.base.safe_writing import write_shapes
from gdiv.catalog import CatalogError, Glacier, Profile, Season, built_in_catalog, load_catalog
from gdiv.jobs.output_folder import is_sealed, require_no_namesake
from gdiv.scenes.folder import Folder
from gdiv.scenes.folder_items import describe_scenes, format_fates, format_files, write_items
from gdiv.scenes.grid import grid_crs, utm_half
from gdiv.scenes.masks import SURROUNDINGS, UNSTABLE_FILE
from gdiv.scenes.namesakes import are_spelt_alike
from gdiv.scenes.outlines import find_companion, middle_of_years, read_inventory, read_polygons
from gdiv.scenes.rgi import InventoryError, UnreadInventoryError
from gdiv.scenes.sources import resolve_source, split_source
from gdiv.study.records import DESCRIPTION, ResultFolder

if TYPE_CHECKING:
    from gdiv.jobs.by_name import GlacierPlan
    from gdiv.scenes.inventory import FoundGlacier


#: Folder of the outlines.
BESIDE = "scenes"
OUTLINE = "outline.geojson"
#: Scenes of a season. More add little to its frames, but take as long to download.
SCENES = 12
#: Extent of the paper's recipe in profiles for a CPU, where it is only a comparison.
BRIEF = {"train_steps": 200, "max_pairs": 4}
#: Least upper limit of the colours, m/yr; the map raises it.
SLOW = 10
#: Days between the scenes of a pair, if there is only one season.
WITHIN_SEASON = [10, 90]
#: Distance by which an outline may exceed the one that was searched, degrees; at most 110 m.
LEEWAY = 0.001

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


class Request(NamedTuple):
    """What the user has typed."""

    glacier: str
    source: str = ""
    years: str = ""
    season: str = ""


def shorten_profile(profile: Profile) -> Profile:
    """Shorten the paper's recipe, if the profile is one for a CPU."""
    if not profile.brief_by_name:
        return profile
    changes = {key: min(getattr(profile, key) or most, most) for key, most in BRIEF.items()}
    return profile.model_copy(update=changes | {"joint_steps": profile.steps_of_joint})


def is_same_glacier(glacier: str, description: dict[str, Any]) -> bool:
    """Recognise the glacier of a run, also in another spelling, or as a file that has moved."""
    request = description.get("request", {})
    before = request.get("glacier", "")
    if request.get("outline"):
        return Path(glacier).name == Path(before).name or _hash(glacier) == request["outline"]
    return bool(before) and are_spelt_alike(glacier, before)


def has_changed(glacier: str, description: dict[str, Any]) -> bool:
    """Check whether a glacier is given as a file whose content is new; a lost file is not."""
    return _hash(glacier) not in ("", description.get("request", {}).get("outline"))


def _hash(glacier: str) -> str:
    """Hash a glacier that is given as a file; empty for a name, or if the file is not found."""
    return hash_with_parts(Path(glacier)) if Path(glacier).suffix else ""


def plan_by_name(
    request: Request, profile: Profile, found: "FoundGlacier | None" = None
) -> "GlacierPlan":
    """Find a glacier and its archive as ``gdiv glacier`` does, and state the choices and costs."""
    from gdiv.jobs.by_name import plan_glacier  # loads the inventory's libraries

    glacier, source, years, season = request
    try:
        return plan_glacier(found or glacier, years, season, source, SCENES, profile=profile)
    except UnreadInventoryError:
        raise
    except InventoryError as error:
        unknown = load_catalog().suggest("glaciers", glacier)
        raise CatalogError(f"{unknown} As a place: {error}") from None


def describe_by_name(request: Request, profile: Profile, folder: ResultFolder) -> None:
    """Write the description and the outlines of a glacier, unless the folder has them."""
    require_no_namesake(folder.path / DESCRIPTION, "request")
    before = read_record(folder.path / DESCRIPTION)
    is_same = is_same_glacier(request.glacier, before)
    if is_same and _is_current(request, before, folder.path):
        return

    # 1. The scenes must also cover the user's outline, as after an advance of the ice.
    plan = plan_by_name(request, profile)
    outline = ice = plan.glacier.outline
    is_other = bool(before) and not is_same
    places = [folder.path] if is_other else [folder.path, folder.path / BESIDE]
    while len(beyond := _find_ice_beyond(places, before, _surround(ice))):
        ice = pd.concat([ice, beyond], ignore_index=True)
    if ice is not outline:
        print("your outline reaches further, so the scenes will cover it too:")
        plan = plan_by_name(request, profile, replace(plan.glacier, outline=ice))

    # 2. Her edits of the outlines stay in use, unless she has given another file.
    if is_other:
        folder.set_aside([BESIDE])
    is_new_file = is_same and has_changed(request.glacier, before)
    written = dict(before.get("written", {})) if is_same else {}
    (folder.path / BESIDE).mkdir(parents=True, exist_ok=True)
    for name, shapes in {OUTLINE: outline, UNSTABLE_FILE: plan.glacier.neighbours}.items():
        file = folder.path / BESIDE / name
        is_edited = file.exists() and hash_file(file) != written.get(name)
        if is_edited and not is_new_file:
            print(f"your {BESIDE}/{name} stays in use")
            continue
        folder.set_aside([f"{BESIDE}/{name}"] if is_edited else [])
        if shapes.empty:
            file.unlink(missing_ok=True)
        else:
            write_shapes(shapes[["geometry"]], file, driver="GeoJSON")
            written[name] = hash_file(file)

    # 3. The description comes last, so that a killed call is repeated.
    chosen = request.source or _name_source(plan)
    asked = request._replace(source=from_folder(request.source, folder.path))._asdict()
    asked["outline"] = _hash(request.glacier)
    if asked["outline"]:
        asked["glacier"] = Path(request.glacier).name
    description = {
        "request": asked,
        "glacier": _make_entry(plan).model_dump(mode="json", exclude_defaults=True),
        "archive": from_folder(chosen, folder.path),
        "outline": plan.glacier.credit,
        "covered": shapely.to_wkt(_surround(ice), rounding_precision=-1),
        "written": written,
    }
    if is_sealed(folder.path / DESCRIPTION) and not folder.replaced.overwrite:
        folder.describe_place()
    folder.replaced.write_sealed(DESCRIPTION, description)


def _is_current(request: Request, description: dict[str, Any], folder: Path) -> bool:
    """Check whether a description answers a request, apart from its spelling."""
    before = description["request"]
    if "archive" not in description:  # an earlier release has copied the scenes instead
        return False
    covered = shapely.from_wkt(description["covered"])
    return (
        from_folder(request.source, folder) == before["source"]
        and all(_span(getattr(request, n)) == _span(before[n]) for n in ("years", "season"))
        and not has_changed(request.glacier, description)
        and _find_ice_beyond([folder, folder / BESIDE], description, covered).empty
    )


def _span(text: str) -> object:
    """Find the first and the last of some years or days."""
    parts = re.findall(r"\d{4}|\d\d-\d\d", text)
    return (parts[0], parts[-1]) if len(parts) > 1 else text


def from_folder(source: str, folder: Path) -> str:
    """Write a source as it is seen from a folder, so that both can be moved together."""
    return _change_path(source, lambda path: relative(path, folder))


def to_folder(source: str, folder: Path) -> str:
    """Undo `from_folder`; symbolic links are kept."""
    return _change_path(source, lambda path: os.path.normpath(folder / path))


def _change_path(source: str, change: Callable[[str], str]) -> str:
    key, location = split_source(source)
    if "://" in location or not Path(location).suffix:
        return source
    return f"{key}@" * bool(key) + change(location)


def _name_source(plan: "GlacierPlan") -> str:
    names = load_catalog().services.scenes or []
    return next(name for name in names if resolve_source(name) == plan.scenes.source)


def _surround(outline: gpd.GeoDataFrame) -> shapely.Geometry:
    return outline.make_valid().union_all().buffer(LEEWAY).simplify(LEEWAY / 2)


def _find_ice_beyond(
    places: list[Path], description: dict[str, Any], covered: shapely.Geometry
) -> gpd.GeoDataFrame:
    """Select the polygons of the user's outline that leave an area."""
    for file in filter(None, (find_companion(place, OUTLINE) for place in places)):
        if file.is_dir() or hash_file(file) != description.get("written", {}).get(file.name):
            ice = read_inventory(file, datetime.now()).to_crs(4326)
            return ice.loc[ice.intersects(covered) & ~ice.within(covered), ["geometry"]]
    return gpd.GeoDataFrame(geometry=[], crs=4326)


def _make_entry(plan: "GlacierPlan") -> Glacier:
    """Make the entry of a glacier; as in the paper, its network learns from the last year."""
    seasons, crs = plan.entry.years.spanned, plan.scenes.grid.crs
    fields = plan.entry.model_dump() | {"epsg": crs and crs.epsg, "speed": [0, SLOW]}
    if len(seasons) == 1:
        fields["pairing"] = {"rule": "interval", "days": WITHIN_SEASON}
        fields["years"] = {"train": seasons, "validation": seasons}
    else:
        fields["pairing"] = {"rule": "annual"}
        fields["years"] = {"train": seasons[-2:], "validation": seasons[-3:][:2], "annual": seasons}
    return Glacier.model_validate(fields)


def describe_glacier(
    scenes: pd.DataFrame, outline: Path, label: str, max_speed: float
) -> dict[str, Any]:
    """Make a catalog entry for a glacier from its scenes and outline; `max_speed` is in m/yr.

    The box is that of the outline with a margin of two kilometres, within the scenes, and the
    projection that of most scenes. Scenes that span less than 200 days are paired at an interval,
    others between seasons.
    """
    projection = Counter(map(grid_crs, scenes.metric)).most_common(1)[0][0]
    days = sorted(set(scenes.time.dt.date))
    if len(days) < 2:
        raise StudyError("a study needs scenes of at least two dates; add scenes of another day")
    timing = _timing(days, _longest_interval(scenes))
    chosen = [grid for grid in scenes.metric if grid.crs == projection]
    box = _box(chosen, outline, middle_of_years(timing["years"]["validation"]))
    entry: dict[str, Any] = {"label": label, "country": "", "bbox": box}
    if projection.epsg is None:
        entry["wkt"] = projection.to_wkt()
    else:
        # Landsat uses northern UTM zones in the southern hemisphere as well.
        entry["epsg"] = utm_half(projection.epsg, is_southern=box[1] + box[3] < 0)
    return entry | timing | {"speed": [0, max_speed]}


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
                f"--catalog {path} --source {folder / 'items.json'}; to recreate it, remove it"
            )
    path.write_text(_header(content) + content, encoding="utf-8", newline="\n")
    return path


def _header(content: str) -> str:
    """First line of a catalog, with a hash of the rest, so that edits can be detected."""
    digest = hash_parts(content)[:8]
    return f"# Written by gdiv from the scenes and the outline ({digest}); edit it as you like.\n"


def _box(grids: Sequence[GeoBox], outline: Path, when: datetime) -> list[float]:
    """Box of the outline and its surroundings within the scenes, degrees."""
    projection = grid_crs(grids[0])
    extents = [shapely.box(*grid.boundingbox) for grid in grids]
    scene_extent = shapely.box(*shapely.union_all(extents).bounds)
    size = abs(grids[0].resolution.x)
    grid = GeoBox.from_bbox(scene_extent.bounds, projection, resolution=size)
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
    around = shapely.box(*shown.total_bounds).buffer(SURROUNDINGS)
    part = gpd.GeoSeries([around.intersection(scene_extent)], crs=projection.to_wkt()).to_crs(4326)
    west, south, east, north = part.total_bounds
    if east - west > 180:  # the box crosses 180 degrees
        longitudes = shapely.get_coordinates(part.to_numpy())[:, 0]
        west, east = longitudes[longitudes > 0].min(), longitudes[longitudes < 0].max()
    return [round(float(side), 5) for side in (west, south, east, north)]


def _longest_interval(scenes: pd.DataFrame) -> int:
    """Longest time between two scenes of one orbit, days."""
    days = scenes.time.dt.normalize().groupby(scenes.orbit)
    return int((days.max() - days.min()).dt.days.max())


def _timing(days: Sequence[date], longest: int) -> dict[str, Any]:
    """Season, pairing rule and season years of scenes; `longest` is the longest interval."""
    if (days[-1] - days[0]).days > ONE_SEASON:
        season = Season(**_season(days))
        years = sorted(filter(None, {season.year_of(day) for day in days}))
        if len(years) > 1:
            pairs = list(pairwise(years))
            sets = {"train": list(pairs[0]), "validation": list(pairs[-1])}
            return {
                "season": season.model_dump(),
                "pairing": {"rule": "annual"},
                "years": sets | ({"annual": years} if len(pairs) > 1 else {}),
            }
    end = days[-1] + SEASON_MARGIN
    shortest = max(min(longest // 2, LONG_INTERVAL), 1)
    return {
        "season": _bounds(days[0] - SEASON_MARGIN, end),
        "pairing": {"rule": "interval", "days": [shortest, (days[-1] - days[0]).days]},
        "years": {"train": [end.year], "validation": [end.year]},
    }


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
    bands: Any = None,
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
            f"{beside} is next to the scenes and would be used instead of {outline}; remove one "
            "of them"
        )
    listed = Folder(folder)
    table = describe_scenes(listed, bands)
    print(format_files(table), format_fates(folder, listed.fates), sep="\n")

    key = key_of(folder.name)
    key += "-own" * (key in built_in_catalog().glaciers)
    entry = describe_glacier(table, outline.resolve(), folder.name, max_speed)
    entry["outline"] = relative(outline.resolve(), folder)
    items = write_items(folder, table, aligned)
    return key, write_catalog(folder, key, entry), items
