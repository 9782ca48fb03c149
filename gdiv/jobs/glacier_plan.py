"""Plan the stack of any glacier before a pixel is read: its outline, seasons, source and cost."""

import re
import warnings
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from gdiv.base.errors import StudyError, counted
from gdiv.base.files import cache_folder
from gdiv.catalog import Glacier, Profile, Season, Source, load_catalog, services_of
from gdiv.jobs import costs
from gdiv.scenes.archive import NoScenesError, find_items
from gdiv.scenes.archive_stack import ArchiveStack
from gdiv.scenes.by_place import find_climate, grid_around, recent_years
from gdiv.scenes.choose import MAX_SCENES, PREVIEW_SCENES
from gdiv.scenes.fetch import require_room
from gdiv.scenes.grid import choose_projection
from gdiv.scenes.inventory import FoundGlacier, find_glacier, is_outline, read_own_glacier
from gdiv.scenes.masks import draw_masks
from gdiv.scenes.outlines import middle_of_years
from gdiv.scenes.rgi import box_around
from gdiv.scenes.sources import resolve_source

#: Ground around the ice that the tiles of a scene should cover, m: the 40 pixels that a stack uses.
SEARCHED = 400.0
#: The first year of Landsat.
EARLIEST = 1972


@dataclass(frozen=True)
class GlacierPlan:
    """A glacier, the entry that the catalog would have for it, and its scenes."""

    glacier: FoundGlacier
    entry: Glacier
    scenes: ArchiveStack
    max_scenes: int

    def estimate_bytes(self) -> float:
        """Estimate the bytes to download if no scene is overcast."""
        return self.scenes.estimate_bytes(self.max_scenes)[0]

    def estimate(self) -> costs.Cost:
        """Estimate the time and the output folder of the stack."""
        ice, seasons = int(self.scenes.ice.sum()), self.scenes.used.season_year.nunique()
        return costs.estimate_stack(ice, self.scenes.count_scenes(self.max_scenes), seasons)

    def require_disk(self, folder: Path) -> None:
        """Raise an error unless the cache and an existing folder have room for the stack."""
        stored = self.estimate().stored
        costs.require_disk(folder, stored)
        shares_disk = folder.stat().st_dev == cache_folder().stat().st_dev
        require_room(self.scenes.estimate_bytes(self.max_scenes)[1] + stored * shares_disk)


def plan_glacier(
    glacier: Any,
    years: Sequence[int] | str | None = None,
    season: Sequence[str] | None = None,
    source: str = "",
    max_scenes: int = MAX_SCENES,
    quick: bool = False,
    profile: Profile | None = None,
) -> GlacierPlan:
    """Find a glacier and its scenes as `gdiv.open_glacier` does, and print each choice.

    The costs are those of a study with the `profile`, or else of the stack.
    """
    if max_scenes < 1:
        raise StudyError(f"--max-scenes must be at least 1, got {max_scenes}")
    years = parse_years(years)
    days = parse_season(season) if season else None
    sources = _list_sources(source, years)

    if isinstance(glacier, FoundGlacier):
        found = glacier
    elif is_outline(glacier):  # with scenes of their own too, users expect no request
        when = middle_of_years(years or [date.today().year])
        found = read_own_glacier(glacier, services_of("", sources[0]), when)
    else:
        found = find_glacier(glacier)
    print(f"glacier: {found}")
    print(f"outline: {found.credit}; {counted(len(found.neighbours), 'neighbour')}")

    climate = find_climate(*found.centre)
    days = days or Season(start=climate.start, end=climate.end)
    first, last = years or recent_years(days, date.today())
    reason = "as given" if season else climate.name
    print(f"seasons: {first} to {last}, from {days.start} to {days.end} ({reason})", flush=True)

    entry = _describe(found, days, first, last)
    max_scenes = min(max_scenes, PREVIEW_SCENES) if quick else max_scenes
    scenes = _search(found, entry, sources, quick)
    costs.state_costs(scenes, entry, max_scenes, profile)
    return GlacierPlan(found, entry, scenes, max_scenes)


def parse_years(given: Any) -> list[int] | None:
    """Read two years, or a whole run of them, also from a text such as "2019-2023"."""
    words = (
        list(given) if isinstance(given, Iterable) and not isinstance(given, str) else [given or ""]
    )
    if given is None or words == [""]:
        return None
    parts = re.split(r"[-–:,\s]+", " ".join(map(str, words)).strip("[]() "))
    years = [int(part) for part in parts] if all(map(str.isdecimal, parts)) else []
    if len(years) > 2 and years == list(range(years[0], years[-1] + 1)):
        years = [years[0], years[-1]]
    latest = date.today().year + 1  # a southern summer has the name of the year in which it ends
    if len(years) != 2 or not EARLIEST <= years[0] <= years[1] <= latest:
        raise StudyError(
            f"--years needs the first and then the last season, from {EARLIEST} to {latest}, such "
            f"as --years 2019 2023"
        )
    return years


def parse_season(season: Sequence[str]) -> Season:
    """Read the first and the last day of a season, also from one text."""
    try:
        start, end = season.replace(",", " ").split() if isinstance(season, str) else season
        return Season(start=start, end=end)
    except ValueError:
        raise StudyError(
            "--season needs two days as MM-DD, at least a week apart, such as --season 07-15 09-30"
        ) from None


def _list_sources(named: str, years: Sequence[int] | None) -> list[Source]:
    """The named source, or those of the catalog that hold the years."""
    catalog = load_catalog()
    keys = [named] if named else catalog.services.scenes or []
    sources = [resolve_source(key) for key in keys]
    if not sources or any(source.kind == "twin" for source in sources):
        raise StudyError(
            "name an archive of scenes with --source; for synthetic ones: gdiv sample --stack"
        )
    if named or years is None:
        return sources
    if holding := [source for source in sources if (source.first_year or 0) <= years[0]]:
        return holding
    begin = min(source.first_year or 0 for source in sources)
    raise StudyError(f"the default archives begin in {begin}; use later --years, or a --source")


def _describe(glacier: FoundGlacier, season: Season, first: int, last: int) -> Glacier:
    """Entry for the search. A stack ignores its rule of pairing and its speed."""
    entry = {
        "label": glacier.name,
        "country": glacier.country,
        "bbox": [round(side, 5) for side in box_around(glacier.outline.geometry, SEARCHED)],
        "epsg": choose_projection(*glacier.centre),
        "season": season.model_dump(),
        "pairing": {"rule": "interval", "days": [1, 365]},
        "years": {"train": [first], "validation": [last]},
        "speed": [0, 1],
    }
    try:
        return Glacier.model_validate(entry)
    except ValidationError as error:
        reason = error.errors()[0]["msg"].removeprefix("Value error, ")
        raise StudyError(f"the outline's {reason}; for many glaciers, use gdiv region") from None


def _search(
    glacier: FoundGlacier, entry: Glacier, sources: list[Source], quick: bool
) -> ArchiveStack:
    """Scenes of the first source that shows the glacier on two dates."""
    source, *others = sources
    print(f"source:  {source.label}", flush=True)
    try:
        items = find_items(source, entry, entry.years.spanned)
        grid = grid_around(glacier.outline, items, source.image, int(entry.crs), 2 if quick else 1)
        when = middle_of_years(entry.years.seasons)
        ice = draw_masks(glacier.outline, grid, when, 0).glacier.values
        scenes = ArchiveStack(items, source, entry, grid, ice, preview=quick)
        scenes.require_two_dates()
        return scenes
    except NoScenesError as error:  # a failed request must not change the sensor
        if not others:
            raise
        reason = str(error).partition(";")[0]  # without its advice
        warnings.warn(f"{reason}; trying the next source", stacklevel=2)
        return _search(glacier, entry, others, quick)
