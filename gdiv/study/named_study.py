"""Make the study of any glacier from its name: download its scenes, and describe it as an entry."""

from itertools import pairwise
from pathlib import Path
from typing import Any

import geopandas as gpd
import pandas as pd
import xarray as xr

from gdiv.base.safe_writing import write_shapes
from gdiv.catalog import Glacier, Profile, Source
from gdiv.scenes.archive import find_items
from gdiv.scenes.clearest import judge_scenes
from gdiv.scenes.elevation import TERRAIN_FILE
from gdiv.scenes.inventory import FoundGlacier
from gdiv.scenes.masks import UNSTABLE_FILE
from gdiv.scenes.pairs import choose_pairs
from gdiv.scenes.stac_items import MARKS
from gdiv.study import glacier_plan
from gdiv.study.by_name import mask_planned
from gdiv.study.costs import Cost, on_this_machine
from gdiv.study.footprint import (
    count_study_threads,
    estimate_notebook,
    estimate_study,
    require_memory,
)
from gdiv.study.glacier_plan import GlacierPlan, choose_glacier, format_costs
from gdiv.study.local_copy import copy_scenes, write_layer
from gdiv.study.opening import for_named_glacier
from gdiv.study.stored.failed_reads import UNREAD, select_unread
from gdiv.study.stored.run_record import ITEMS

#: Scenes of a season. More add little to its frames, but take as long to download.
SCENES = 12
#: Pairs of scenes days apart that a season keeps among them; only these show the fastest ice.
CLOSE_PAIRS = 2
#: Least upper limit of the colours, m/yr; the labels raise it.
SLOW = 10
#: Pairs of the paper's recipe that a year should have.
ENOUGH_PAIRS = 3
#: Days between the scenes of such a pair, if there is only one season.
WITHIN_SEASON = [10, 90]


def plan_study(
    glacier: str | FoundGlacier, years: str, season: str, source: str, profile: Profile
) -> GlacierPlan:
    """Find a glacier and its scenes as ``gdiv glacier`` does, and state the choices and costs."""
    plan = choose_glacier(glacier, years, season, source, SCENES)
    own, pixels = for_named_glacier(profile), plan.scenes.ice.size
    cost, threads = _estimate(plan, own), count_study_threads(pixels)
    memory = estimate_notebook(pixels, threads)
    print(format_costs(plan, cost, memory, on_this_machine(cost.seconds, threads)))
    print(
        f"study:   the {SCENES} best scenes of each season; by default it trains the joint "
        f"RAFT for {own.steps_of_joint} steps, and the paper's for {own.train_steps}\n"
        "         the memory is that of one notebook; where it allows, up to four run side by "
        "side, unless you pass --serial",
        flush=True,
    )
    if cost.seconds > glacier_plan.LONG:
        print("the velocity alone takes less time; for a preview, add --quick to gdiv glacier")
    require_memory(pixels)
    return plan


def _estimate(plan: GlacierPlan, profile: Profile) -> Cost:
    stack, seasons = plan.estimate(), plan.scenes.used.season_year.nunique()
    cost = estimate_study(int(plan.scenes.ice.sum()), stack.scenes, seasons, profile)
    return cost._replace(read=stack.read)


def download_study(
    plan: GlacierPlan, folder: Path, outline: gpd.GeoDataFrame, profile: Profile
) -> dict[str, Any]:
    """Write the scenes, outlines and terrain to an empty folder, and return their description."""
    plan.require_disk(folder, _estimate(plan, profile).stored)
    scenes, masks, items = plan.scenes, mask_planned(plan), folder / ITEMS
    scenes.screen(plan.max_scenes, CLOSE_PAIRS)
    plan.fetch()

    source = copy_scenes(scenes, items)
    for name, shapes in {
        "outline.geojson": outline,
        UNSTABLE_FILE: plan.glacier.neighbours,
    }.items():
        if len(shapes):
            write_shapes(shapes[["geometry"]], items.with_name(name), driver="GeoJSON")
    if "elevation" in masks:
        write_layer(masks.elevation.values, scenes.grid, items.with_name(TERRAIN_FILE))

    entry = _describe(plan, source, masks)
    print(f"the paper's recipe learns on {entry.years.train}, and maps {entry.years.validation}")
    description = {
        "glacier": entry.model_dump(mode="json", exclude_defaults=True),
        "source": source.model_dump(mode="json", exclude_defaults=True, exclude={"path"}),
        "outline": plan.glacier.credit,
        UNREAD: list(select_unread(scenes.table).id),
    }
    marks = MARKS if scenes.is_synthetic else {}
    return description | dict(marks)


def _describe(plan: GlacierPlan, source: Source, masks: xr.Dataset) -> Glacier:
    """Make the entry of the glacier; the paper's recipe gets the latest years with clear pairs."""
    seasons, grid = plan.entry.years.spanned, plan.scenes.grid
    fields = plan.entry.model_dump() | {"epsg": grid.crs and grid.crs.epsg, "speed": [0, SLOW]}

    def with_years(train: Any, validation: Any) -> Glacier:
        years = {"train": train, "validation": validation, "annual": seasons * (len(seasons) > 1)}
        return Glacier.model_validate(fields | {"years": years})

    if len(seasons) == 1:
        fields["pairing"] = {"rule": "interval", "days": WITHIN_SEASON}
        return with_years(seasons, seasons)
    fields["pairing"] = {"rule": "annual"}
    first = with_years(seasons[:2], seasons[:2])
    ground = masks.glacier.values, masks.stable.values
    table = judge_scenes(find_items(source, first, seasons), source, first, grid, *ground)
    worth = {years: _count_pairs(table, first, list(years)) for years in pairwise(seasons)}
    best = sorted((years for years in worth if any(worth[years])), key=worth.__getitem__)[-2:]
    best = best or [(seasons[-2], seasons[-1])]  # notebook 02 then takes the best pairs there are
    return with_years(best[-1], best[0])


def _count_pairs(scenes: pd.DataFrame, glacier: Glacier, years: list[int]) -> tuple[int, int]:
    """Count the pairs of one terrain model, and all; more than enough count as enough."""
    try:
        pairs = choose_pairs(scenes, glacier, years)
    except ValueError:
        return 0, 0
    return min(int((~pairs.mixed_terrain).sum()), ENOUGH_PAIRS), min(len(pairs), ENOUGH_PAIRS)
