"""Plan a region before running it: scenes, pairs, bytes, hours and cost of each glacier."""

import math
from collections.abc import Sequence
from typing import NamedTuple

import pandas as pd
from odc.geo.geobox import GeoBox

from gdiv.catalog import Glacier, Profile, load_catalog
from gdiv.flow.matchers.registry import get_matcher
from gdiv.imagery.archive import SceneError, UnreachableError
from gdiv.imagery.block_sizes import typical_bytes
from gdiv.imagery.grid import study_grid
from gdiv.stack import STACK
from gdiv.study.dry_run import DIS_SECONDS, SCENE_BYTES, Plan, plan_run
from gdiv.study.opening import PairingError, resolve_source
from gdiv.wording import counted

__all__ = ["CORE_HOUR", "GIGABYTE_MONTH", "PLAN", "plan_region", "summarise_plan"]

#: File of the plan in the folder of a region.
PLAN = "plan.csv"

#: Reasons why a glacier cannot run with rendered scenes.
NO_TWIN = "it has no twin description; for real scenes, use --profile full, or name a --source"
LACKING_YEARS = "its twin does not render all season years that it compares"
#: Default prices in US dollars: one core-hour, and storage of one gigabyte for a month. Order of
#: magnitude of large cloud providers in 2026.
CORE_HOUR = 0.05
GIGABYTE_MONTH = 0.023
#: CPU time in seconds: fixed cost per glacier, and cost per megapixel of each scene that is judged,
#: loaded and registered. Orders of magnitude, measured on 20 synthetic glaciers.
GLACIER_SECONDS = 15.0
SCENE_SECONDS = 3.0
#: Stored bytes per pixel of a pair, and of the mosaic and the products, compressed.
PAIR_BYTES = 17.0
PRODUCT_BYTES = 70.0
#: Each scene is read to judge it, and again to store it.
PASSES = 2
MEGA, GIGA = 1e6, 1e9
#: Time of a stack per scene and pixel of the box, relative to a pair of DIS.
STACK_COST = 6.0


def plan_region(glaciers: Sequence[str], profile: str, source: str, matcher: str) -> pd.DataFrame:
    """Plan a run for several glaciers of the catalog.

    Parameters
    ----------
    glaciers : sequence of str
        Keys of the catalog.
    profile, source : str
        As for `gdiv.run_study`.
    matcher : str
        Name of a matcher.

    Returns
    -------
    pandas.DataFrame
        One row per glacier: ``glacier``, ``label``, ``box`` (km²), ``megapixels``, ``scenes``,
        ``pairs``, ``gigabytes_read``, ``core_hours``, ``gigabytes_stored`` and ``reason``, which is
        set if the glacier cannot run.
    """
    chosen: Profile = load_catalog().pick("profiles", profile)
    is_rendered = resolve_source(source, chosen).kind == "twin"
    rows = []
    unreachable = ""  # ask a service that does not respond only once
    for key in glaciers:
        entry = load_catalog().pick("glaciers", key)
        grid = study_grid(entry.bbox, entry.crs)
        counts = _Counts(grid.width * grid.height, reason=unreachable)
        try:
            if is_rendered:
                counts = _count_rendered(entry, chosen, counts.pixels)
            elif not unreachable:
                named = "" if matcher == STACK else matcher
                counts = _count_found(entry, plan_run(key, profile, source, named, measure=False))
        except (PairingError, SceneError) as error:
            counts = counts._replace(reason=str(error))
            if isinstance(error, UnreachableError):
                unreachable = str(error)
        rows.append({"glacier": key, "label": entry.label} | _estimate(counts, grid, matcher))
    return pd.DataFrame(rows)


class _Counts(NamedTuple):
    """Pixels of a scene, scenes and pairs of one glacier, and the reason if it cannot run."""

    pixels: int
    scenes: int = 0
    pairs: int = 0
    reason: str = ""


def _count_rendered(entry: Glacier, profile: Profile, pixels: int) -> _Counts:
    """Count the scenes and pairs of a twin."""
    if entry.twin is None:
        return _Counts(pixels, reason=NO_TWIN)
    rendered = entry.twin.years
    if not set(entry.years.seasons) <= set(rendered):
        return _Counts(pixels, reason=LACKING_YEARS)
    usable = profile.usable_scenes
    counts = [usable[min(rendered.index(y), len(usable) - 1)] for y in entry.years.validation]
    possible = math.comb(counts[0], 2) if len(counts) == 1 else math.prod(counts)
    return _Counts(pixels, sum(counts), min(profile.max_pairs or possible, possible))


def _count_found(entry: Glacier, plan: Plan) -> _Counts:
    """Count the scenes and pairs that a search has found."""
    compared = plan.scenes.season_year.isin(entry.years.validation)
    scenes = int((compared & (plan.scenes.verdict == "use")).sum())
    pairs = plan.pairs["validation"]
    if isinstance(pairs, str):
        return _Counts(plan.pixels, scenes, reason=pairs)
    return _Counts(plan.pixels, scenes, len(pairs))


def _estimate(counts: _Counts, grid: GeoBox, matcher: str) -> dict[str, object]:
    """Estimate the cost of one glacier: columns of the plan."""
    pixels, scenes, pairs, reason = counts
    seconds = 0.0
    stored = 0.0
    if pairs:
        cost = scenes * STACK_COST if matcher == STACK else pairs * get_matcher(matcher).cost
        matching = DIS_SECONDS * cost
        seconds = GLACIER_SECONDS + pixels / MEGA * (scenes * SCENE_SECONDS + matching)
        stored = pixels * (scenes * SCENE_BYTES + pairs * PAIR_BYTES + PRODUCT_BYTES)
    return {
        "box": round(grid.width * grid.height * abs(grid.resolution.x) ** 2 / MEGA, 2),
        "megapixels": round(pixels / MEGA, 3),
        "scenes": scenes,
        "pairs": pairs,
        "gigabytes_read": round(scenes * PASSES * typical_bytes(grid) / GIGA, 3),
        "core_hours": round(seconds / 3600, 4),
        "gigabytes_stored": round(stored / GIGA, 3),
        "reason": reason,
    }


def summarise_plan(
    plan: pd.DataFrame, core_hour: float = CORE_HOUR, gigabyte_month: float = GIGABYTE_MONTH
) -> str:
    """Summarise a plan in a few lines.

    Parameters
    ----------
    plan : pandas.DataFrame
        From `plan_region`.
    core_hour, gigabyte_month : float, optional
        Prices in US dollars.

    Returns
    -------
    str
        Totals, and the cost per 1000 km² of the boxes to read.
    """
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
