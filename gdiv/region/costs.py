"""Count the work of each glacier of a region."""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import shapely

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError, UnreachableError
from gdiv.catalog import Profile, load_catalog
from gdiv.jobs.costs import Cost, estimate_stack
from gdiv.region.groups import Group, group_glaciers
from gdiv.scenes.choose import list_tiles
from gdiv.scenes.fetch import BAND_BYTES
from gdiv.scenes.grid import box_polygon, study_grid
from gdiv.scenes.stac_items import Item, read_box, read_id
from gdiv.stack.pairing import choose_pairs
from gdiv.study.opening import resolve_study
from gdiv.study.study import Study

#: Reasons why a glacier cannot run: with any scenes, and with rendered scenes.
ONE_DATE = "a stack needs readable scenes of two dates; widen the years or the season"
NO_TWIN = "it has no twin description; for real scenes, name another --source"
LACKING_YEARS = "its twin does not render all season years that it compares"
#: Part of its box that the ice of a twin is assumed to cover; its outline is not yet rendered.
TWIN_ICE = 0.3


class Estimate(NamedTuple):
    """Pixels of a scene and the cost of one glacier, or the reason why it cannot run."""

    pixels: int
    cost: Cost = Cost()
    reason: str = ""


def estimate_rendered(key: str, profile: Profile) -> Estimate:
    """Estimate a twin by the number of scenes that a profile renders."""
    entry = load_catalog().pick("glaciers", key)
    grid = study_grid(entry.bbox, entry.crs)
    pixels = math.prod(grid.shape)
    if entry.twin is None:
        return Estimate(pixels, reason=NO_TWIN)
    rendered = entry.twin.years
    if not set(entry.years.seasons) <= set(rendered):
        return Estimate(pixels, reason=LACKING_YEARS)
    usable = profile.usable_scenes
    seasons = [year for year in entry.years.spanned if year in rendered]
    times: list[float] = []  # years; the scenes are assumed to be spread evenly over each season
    for year in seasons:
        first, last = entry.season.dates(year)
        count = usable[min(rendered.index(year), len(usable) - 1)]
        times.extend(year + np.linspace(0, (last - first).days / DAYS_PER_YEAR, count))
    pairs = len(choose_pairs(np.array(times) - times[0]))
    cost = estimate_stack(TWIN_ICE * pixels, len(times), len(seasons), pixels)
    return Estimate(pixels, cost._replace(pairs=pairs, read=len(times) * pixels * BAND_BYTES))


def estimate_stacks(
    glaciers: Sequence[str], profile: str, source: str, folder: Path
) -> dict[str, Estimate]:
    """Estimate stacks by key, from one search per group; `folder` is that of the region."""
    estimates: dict[str, Estimate] = {}
    unreachable = ""  # ask a service that does not respond only once
    for keys in group_glaciers(glaciers, source):
        try:
            if unreachable:
                raise UnreachableError(unreachable)
            resolved = {key: resolve_study(key, profile, source) for key in keys}
            group = Group([Study(k, profile, source, folder / k, *resolved[k]) for k in keys])
            estimates |= {key: _estimate_member(group, key) for key in keys}
        except FixableError as error:
            estimates |= dict.fromkeys(keys, Estimate(0, reason=str(error)))
            unreachable = str(error) if isinstance(error, UnreachableError) else ""
    return estimates


def _estimate_member(group: Group, key: str) -> Estimate:
    """Estimate a glacier if no scene is overcast, with its share of the group's reading."""
    pixels = math.prod(group.grid([key]).shape)
    try:
        stack, outline = group.scenes, group.outline([key])
        read = group.missing_bytes
    except FixableError as error:
        return Estimate(pixels, reason=str(error))
    shape = outline.to_crs(4326).union_all()
    covering = {read_id(item) for item in stack.items if _covers(item, shape)}
    is_shown = [not covering.isdisjoint(list_tiles(scene)) for scene in stack.used.itertuples()]
    used = stack.used[is_shown]
    used = used.groupby("season_year").head(group.max_scenes)
    if used.date.dt.date.nunique() < 2:
        return Estimate(pixels, reason=ONE_DATE)
    years = (used.date - used.date.min()).dt.days.to_numpy() / DAYS_PER_YEAR
    ice = outline.union_all().area / stack.grid.resolution.x**2
    share = min(ice / max(stack.ice.sum(), 1), 1)
    cost = estimate_stack(ice, len(used), used.season_year.nunique(), pixels)
    return Estimate(pixels, cost._replace(pairs=len(choose_pairs(years)), read=read * share))


def _covers(item: Item, shape: shapely.Geometry) -> bool:
    box = read_box(item)
    return box is None or bool(box_polygon(box).intersects(shape))
