"""Plan a region: count the work of each glacier, and state its cost."""

import math
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
import shapely

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError, StudyError, UnreachableError, counted
from gdiv.catalog import Glacier, Profile, load_catalog
from gdiv.jobs.costs import Cost, estimate_stack
from gdiv.region.folders import ATLAS
from gdiv.region.groups import ONE_DATE, Group, group_glaciers
from gdiv.scenes.choose import list_tiles
from gdiv.scenes.fetch import BAND_BYTES
from gdiv.scenes.grid import box_polygon, study_grid
from gdiv.scenes.stac_items import Item, read_box, read_id
from gdiv.stack.pairing import choose_pairs
from gdiv.study.opening import find_site

MEGA, GIGA = 1e6, 1e9
#: Part of its box that the ice of a twin is assumed to cover; its outline is not yet rendered.
TWIN_ICE = 0.3


class Estimate(NamedTuple):
    """Pixels of a scene and the cost of one glacier, or the reason why it cannot run."""

    pixels: int
    cost: Cost = Cost()
    reason: str = ""


def plan_region(
    glaciers: Sequence[str], profile: str, source: str, folder: Path = Path()
) -> pd.DataFrame:
    """Estimate the scenes, pairs, bytes and hours of glaciers of the catalog, one row for each.

    ``box`` is in km²; ``reason`` is set if the glacier cannot run. `folder` is that of the region.
    """
    chosen = load_catalog().pick("profiles", profile)
    if ATLAS in glaciers:
        raise StudyError(f"the key {ATLAS} is the folder of the mosaic; rename it in the catalog")
    estimates: dict[str, Estimate] = {}
    unreachable = ""  # ask a service that does not respond only once
    for keys in group_glaciers(glaciers, source):
        try:
            sites = [find_site(key, source, folder / key) for key in keys]
            if sites[0].is_twin:  # which is alone in its group
                estimates[keys[0]] = _estimate_twin(sites[0].glacier, chosen)
            elif unreachable:
                raise UnreachableError(unreachable)
            else:
                group = Group(sites)
                estimates |= {key: _estimate_member(group, key) for key in keys}
        except FixableError as error:
            estimates |= dict.fromkeys(keys, Estimate(0, reason=str(error)))
            unreachable = str(error) if isinstance(error, UnreachableError) else unreachable
    return pd.DataFrame([_as_row(key, estimates[key]) for key in glaciers])


def _estimate_twin(entry: Glacier, profile: Profile) -> Estimate:
    """Estimate a twin by the number of scenes that a profile renders."""
    pixels = math.prod(study_grid(entry.bbox, entry.crs).shape)
    rendered = entry.twin.years if entry.twin else []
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


def _as_row(key: str, estimate: Estimate) -> dict[str, object]:
    entry = load_catalog().pick("glaciers", key)
    grid = study_grid(entry.bbox, entry.crs)
    pixels, cost, reason = estimate
    return {
        "glacier": key,
        "label": entry.label,
        "box": round(grid.width * grid.height * abs(grid.resolution.x) ** 2 / MEGA, 2),
        "megapixels": round(pixels / MEGA, 3),
        "scenes": cost.scenes,
        "pairs": cost.pairs,
        "gigabytes_read": round(cost.read / GIGA, 4),
        "core_hours": round(cost.seconds / 3600, 4),
        "gigabytes_stored": round(cost.stored / GIGA, 3),
        "reason": reason,
    }


def summarise_plan(plan: pd.DataFrame, core_hour: float, gigabyte_month: float) -> str:
    """State the totals of a plan, and its cost per 1000 km² of boxes; prices are in US dollars."""
    total = plan[["scenes", "pairs", "gigabytes_read", "core_hours", "gigabytes_stored"]].sum()
    runnable = plan[plan.reason == ""]
    cost = total.core_hours * core_hour + total.gigabytes_stored * gigabyte_month
    area = float(runnable.box.sum())
    rate = f"{1000 * cost / area:.2f}" if area else "unknown"
    return (
        f"{counted(len(plan), 'glacier')}, {len(plan) - len(runnable)} of which cannot run; "
        f"{total.scenes:.0f} scenes, {counted(total.pairs, 'pair')}\n"
        f"about {_format(total.gigabytes_read)} GB to read, {_format(total.core_hours)} "
        f"core-hours, {_format(total.gigabytes_stored)} GB stored\n"
        f"about {cost:.2f} US dollars at {core_hour:g} per core-hour and {gigabyte_month:g} per "
        f"GB-month: {rate} per 1000 km² of boxes ({area:.0f} km²)"
    )


def _format(value: float) -> str:
    """Format a number with two digits, or as an integer."""
    return f"{value:.0f}" if value >= 10 else f"{value:.2g}"
