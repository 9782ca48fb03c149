"""Commands that solve a stack: of the scenes in a folder, or of any glacier from an archive."""

import argparse
from dataclasses import replace
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.cluster import connect, use_cluster
from gdiv.base.errors import StudyError, counted
from gdiv.base.escaping import key_of
from gdiv.catalog import services_of
from gdiv.checks.other_map import OtherMap, fetch_mosaic, read_other_map
from gdiv.checks.stake_comparison import compare_with_surveys
from gdiv.command import stake_report
from gdiv.command.notes import collecting_notes
from gdiv.command.step_reports import show_progress
from gdiv.jobs.by_name import (
    describe_cube,
    load_planned,
    mask_planned,
    provenance_of,
)
from gdiv.jobs.glacier_plan import GlacierPlan, plan_glacier
from gdiv.jobs.output_folder import holding
from gdiv.jobs.outputs import Context, list_written
from gdiv.jobs.replaced import Replaced
from gdiv.jobs.solving import (
    load_if_small,
    remove_checkpoints,
    solve_into,
    with_images,
    write_stack,
)
from gdiv.maps.field import Field
from gdiv.scenes.companions import find_companion
from gdiv.scenes.folder import OTHER_BAND, UNUSED_MASK, Folder
from gdiv.scenes.folder_items import USES, format_fates
from gdiv.scenes.folder_stack import OTHER_YEAR, open_folder
from gdiv.scenes.grid import grid_crs, with_crs
from gdiv.scenes.listing import LEFT_OUT
from gdiv.stack.summary import format_stack

#: File with the verdict on each scene of an archive, and its columns.
SCENES = "scenes_used.csv"
COLUMNS = ["id", "date", "season_year", "orbit", "baseline", "clear", "verdict", "reason"]
#: Files beside the scenes that an option of the same name replaces.
OPTIONAL_FILES = (
    "outline.geojson",
    "stable.geojson",
    "unstable.geojson",
    "stakes.geojson",
    "dem.tif",
)
#: Use of those files beside the scenes that a study uses otherwise.
STACK_USES = {
    "outline": "read as the outline",
    "dem": "used to flag velocities that point uphill",
    "items": "read for the orbits of the scenes",
    **dict.fromkeys(("rock", "NOTE", "catalog"), "not used by this command"),
}


def solve_folder(arguments: argparse.Namespace) -> None:
    """Compute the velocity from all scenes of a folder."""
    scenes = Path(arguments.folder)
    with collecting_notes() as notes:
        listed = Folder(scenes)
        cube = open_folder(
            listed,
            outline=arguments.outline or None,
            stable=arguments.stable or None,
            unstable=arguments.unstable or None,
            bands=arguments.bands,
            elevation=arguments.dem or None,
            margin=arguments.margin,
            years=arguments.years,
        )
        fates = listed.fates
        if text := format_fates(listed.root, fates, _state_uses(arguments, listed.root)):
            print(text)
        left_out = [
            (name, fate.removeprefix(LEFT_OUT))
            for name, fate in fates.items()
            if fate.startswith(LEFT_OUT) and fate not in (OTHER_BAND, OTHER_YEAR, UNUSED_MASK)
        ]
        stakes = stake_report.find_stakes(arguments.stakes, listed.root, cube)
        context = Context(name=scenes.resolve().name, left_out=left_out, notes=notes)
        context = replace(context, other_map=_given_map(arguments, cube))
        with holding(Path(arguments.output)):
            _solve(cube, arguments, context, stakes, {})


def _state_uses(arguments: argparse.Namespace, folder: Path) -> dict[str, str]:
    """State the use of each file beside the scenes; an option takes the place of its file."""
    uses = USES | STACK_USES
    for name in OPTIONAL_FILES:
        option = Path(name).stem
        given, own = getattr(arguments, option), find_companion(folder, name)
        if given and own and Path(given).resolve() != own.resolve():
            uses[option] = f"left out, because --{option} names another file"
    return uses


def solve_glacier(arguments: argparse.Namespace) -> None:
    """Find a glacier and its scenes, state the cost, fetch them and compute the velocity."""
    if arguments.max_speed is not None and not 0 < arguments.max_speed < np.inf:
        raise StudyError(f"--max-speed must be above 0 m/yr, got {arguments.max_speed:g}")
    with collecting_notes() as notes:
        glacier = " ".join(arguments.glacier)
        plan = plan_glacier(
            glacier,
            arguments.years,
            arguments.season,
            arguments.source,
            arguments.max_scenes,
            arguments.quick,
        )
        if arguments.plan:
            return
        # Every file of the user is read before the download.
        masks = mask_planned(
            plan, arguments.stable, arguments.unstable, arguments.dem, arguments.margin
        )
        located = masks.assign_attrs(crs=grid_crs(plan.scenes.grid).to_wkt())
        stakes = stake_report.find_stakes(arguments.stakes, None, located)
        other = _given_map(arguments, located)
        ending = "-preview" if arguments.quick else ""
        arguments.output = arguments.output or key_of(plan.glacier.name) + ending
        with holding(Path(arguments.output)):
            plan.require_disk(Path(arguments.output))
            cube = load_planned(plan, masks=masks)
            table = plan.scenes.table
            context = replace(describe_cube(cube), notes=notes, other_map=other or _itslive(plan))
            _solve(cube, arguments, context, stakes, {SCENES: table[COLUMNS]})


def _given_map(arguments: argparse.Namespace, cube: xr.Dataset) -> OtherMap | None:
    if not (file := arguments.compare):
        return None
    grid = with_crs(cube[["glacier"]], cube.attrs["crs"]).odc.geobox
    return read_other_map(file, Path(file).name, arguments.compare_period, grid)


def _itslive(plan: GlacierPlan) -> OtherMap | None:
    glacier = plan.glacier
    identifiers = [glacier.identifier, *glacier.neighbours.get("rgi_id", [])]
    return fetch_mosaic(services_of("", plan.scenes.source).itslive, identifiers, plan.scenes.grid)


def _solve(
    cube: xr.Dataset,
    arguments: argparse.Namespace,
    context: Context,
    stakes: tuple[Path, gpd.GeoDataFrame] | None,
    tables: dict[str, pd.DataFrame],
) -> None:
    """Solve a cube, write its files to the locked folder, and print its summary."""
    size = f"{cube.sizes['x']} x {cube.sizes['y']} pixels"
    folder = Path(arguments.output)
    with use_cluster(arguments.cluster), show_progress() as report:
        print(f"solving {counted(cube.sizes['scene'], 'scene')} of {size}", flush=True)
        connect()
        cube = load_if_small(cube)
        limit = {} if arguments.max_speed is None else {"max_speed": arguments.max_speed}
        solved = solve_into(folder, cube, provenance_of(cube), fill=not arguments.no_fill, **limit)
        summary = solved.summary
        texts = [format_stack(summary)]
        if context.other_map:
            summary["comparison"] = context.other_map.state_difference(Field(solved.shown))
            texts.append(summary["comparison"])
        if stakes:
            path, surveys = stakes
            table = compare_with_surveys(solved.velocity, surveys)
            tables = tables | {stake_report.TABLE: table}
            context = replace(context, stakes=table)
            summary["stakes"] = stake_report.summarise_stakes(table, path)
            texts.append(stake_report.format_stakes(summary["stakes"]))
        report("writing files and maps")
        replaced = Replaced(folder, arguments.overwrite)
        names = write_stack(solved, with_images(context, cube, solved), replaced, further=tables)
    remove_checkpoints(folder)
    print(*texts, list_written(folder, names), sep="\n")
