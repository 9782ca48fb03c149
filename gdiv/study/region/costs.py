"""Count the work of each glacier of a region."""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import shapely
from odc.geo.geobox import GeoBox

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError
from gdiv.catalog import Profile, load_catalog
from gdiv.imagery.fetching.archive_stack import ArchiveStack
from gdiv.imagery.grid import box_polygon, read_box, study_grid
from gdiv.imagery.stac.archive import SceneError, UnreachableError
from gdiv.imagery.stac.assets import typical_bytes
from gdiv.imagery.stac.items import parts_of
from gdiv.study.costs import Cost, estimate_pairs, estimate_stack
from gdiv.study.opening import resolve_study
from gdiv.study.region.groups import Group, group_glaciers
from gdiv.study.runner.plan import plan_run
from gdiv.study.settings import PairingError
from gdiv.study.study import Study
from gdiv.velocity.stack import STACK
from gdiv.velocity.stack.inputs.pairs import choose_pairs

#: Reasons why a glacier cannot run: as a stack, and with rendered scenes.
ONE_DATE = "a stack needs readable scenes of two dates; widen the years or the season"
NO_TWIN = "it has no twin description; for real scenes, use --profile full, or name a --source"
LACKING_YEARS = "its twin does not render all season years that it compares"
#: Each scene of a pair is read to judge it, and again to store it.
PASSES = 2
#: Part of its box that the ice of a twin is assumed to cover; its outline is not yet rendered.
TWIN_ICE = 0.3


class Estimate(NamedTuple):
    """Pixels of a scene and the cost of one glacier, or the reason why it cannot run."""

    pixels: int
    cost: Cost = Cost()
    reason: str = ""


def estimate_rendered(key: str, profile: Profile, matcher: str) -> Estimate:
    """Estimate a twin by the number of scenes that a profile renders."""
    entry = load_catalog().pick("glaciers", key)
    pixels = math.prod(_grid_of(key).shape)
    if entry.twin is None:
        return Estimate(pixels, reason=NO_TWIN)
    rendered = entry.twin.years
    if not set(entry.years.seasons) <= set(rendered):
        return Estimate(pixels, reason=LACKING_YEARS)
    usable = profile.usable_scenes
    counts = [usable[min(rendered.index(y), len(usable) - 1)] for y in entry.years.validation]
    possible = math.comb(counts[0], 2) if len(counts) == 1 else math.prod(counts)
    scenes, pairs = sum(counts), min(profile.max_pairs or possible, possible)
    if matcher == STACK:
        cost = estimate_stack(TWIN_ICE * pixels, scenes, seasons=2, cube=pixels)
    else:
        cost = estimate_pairs(pixels, scenes, pairs, matcher)
    return Estimate(pixels, cost._replace(pairs=pairs, read=_bytes_read(key, scenes)))


def estimate_mosaics(
    glaciers: Sequence[str], profile: str, source: str, matcher: str
) -> dict[str, Estimate]:
    """Estimate mosaics of pairs by key, from one search per glacier."""
    estimates = {}
    unreachable = ""  # ask a service that does not respond only once
    for key in glaciers:
        try:
            if unreachable:
                raise UnreachableError(unreachable)
            estimates[key] = _estimate_mosaic(key, profile, source, matcher)
        except (PairingError, SceneError) as error:
            estimates[key] = Estimate(math.prod(_grid_of(key).shape), reason=str(error))
            unreachable = str(error) if isinstance(error, UnreachableError) else ""
    return estimates


def _estimate_mosaic(key: str, profile: str, source: str, matcher: str) -> Estimate:
    plan = plan_run(key, profile, source, matcher, measure=False)
    compared = plan.scenes.season_year.isin(load_catalog().pick("glaciers", key).years.validation)
    scenes = int((compared & (plan.scenes.verdict == "use")).sum())
    pairs, read = plan.pairs["validation"], _bytes_read(key, scenes)
    if isinstance(pairs, str):
        return Estimate(plan.pixels, Cost(scenes, read=read), pairs)
    cost = estimate_pairs(plan.pixels, scenes, len(pairs), matcher)
    return Estimate(plan.pixels, cost._replace(read=read))


def _grid_of(key: str) -> GeoBox:
    entry = load_catalog().pick("glaciers", key)
    return study_grid(entry.bbox, entry.crs)


def _bytes_read(key: str, scenes: int) -> float:
    return scenes * PASSES * typical_bytes(_grid_of(key))


def estimate_stacks(
    glaciers: Sequence[str], profile: str, source: str, folder: Path
) -> dict[str, Estimate]:
    """Estimate stacks by key, from one search per group; `folder` is that of the region."""
    estimates: dict[str, Estimate] = {}
    unreachable = ""
    for keys in group_glaciers(glaciers, profile, source):
        try:
            if unreachable:
                raise UnreachableError(unreachable)
            resolved = {key: resolve_study(key, profile, source, "") for key in keys}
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
    used = stack.used[[_covers(stack, name, shape) for name in stack.used.id]]
    used = used.groupby("season_year").head(group.max_scenes)
    if used.date.dt.date.nunique() < 2:
        return Estimate(pixels, reason=ONE_DATE)
    years = (used.date - used.date.min()).dt.days.to_numpy() / DAYS_PER_YEAR
    ice = outline.union_all().area / stack.grid.resolution.x**2
    share = min(ice / max(stack.ice.sum(), 1), 1)
    cost = estimate_stack(ice, len(used), used.season_year.nunique(), pixels)
    return Estimate(pixels, cost._replace(pairs=len(choose_pairs(years)), read=read * share))


def _covers(stack: ArchiveStack, scene: str, shape: shapely.Geometry) -> bool:
    boxes = map(read_box, parts_of(stack.items[scene]))
    return any(box is None or box_polygon(box).intersects(shape) for box in boxes)
