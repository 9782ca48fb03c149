"""Run the glaciers of a region without notebooks, and combine their results.

Each step of a glacier stores its result in the folder of its study, and is skipped if that exists.
"""

import logging
import multiprocessing
import os
import threading
import traceback
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, as_completed
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from textwrap import shorten
from typing import Any, TypeAlias

import pandas as pd
import xarray as xr

from gdiv.base.errors import FixableError, counted
from gdiv.base.files import locked, read_record, remove_parts, write_json
from gdiv.base.parallel import CLUSTER_FAILURES, share_cores
from gdiv.catalog import load_catalog
from gdiv.flow.plugins import source_hash
from gdiv.imagery.cube import load_cube
from gdiv.imagery.judging.verdicts import judge_scenes, mark_unreadable, require_enough
from gdiv.imagery.masks import leave_out_water, make_masks
from gdiv.imagery.pairs import choose_pairs
from gdiv.imagery.registration import register_pairs
from gdiv.imagery.stac.archive import find_items
from gdiv.study.annual import stack_product
from gdiv.study.opening import open_study
from gdiv.study.region.atlas import write_atlas
from gdiv.study.region.groups import group_glaciers
from gdiv.study.region.overview import SUMMARY_FILES, write_summary
from gdiv.study.region.plan import KM2, OUTLINE, PRODUCTS, SUMMARY, list_sheets
from gdiv.study.region.together import Complex, FetchedGroup, hash_inputs
from gdiv.study.runner.freshness import VERSIONS, recipe_hash, shared_hash
from gdiv.study.stored.cluster import environment
from gdiv.study.stored.outputs import (
    CHECKSUMS,
    Context,
    check_outputs,
    holding,
    mark_unfinished,
    recording_outputs,
    save_product,
)
from gdiv.study.stored.replaced import Replaced, repair_record
from gdiv.study.stored.results import find_damage, locate, measure_size, record_step, recorded_sizes
from gdiv.study.stored.run_record import SHARED, choose_storage, read_run, write_run
from gdiv.study.study import Study
from gdiv.velocity.displacement import match_pairs
from gdiv.velocity.export import write_shapes
from gdiv.velocity.flags import GCOS_GOAL, GCOS_THRESHOLD, is_trusted, share_within
from gdiv.velocity.mosaic import combine_displacements
from gdiv.velocity.stack import STACK, blocks
from gdiv.velocity.standard_errors import add_errors

#: Notebooks whose methods the steps use.
NOTEBOOKS = ("01", "02", "05", "06", "07")
#: Results that the step of a stack stores together.
STACK_RESULTS = ("items", "scenes", "cube", "masks", STACK)
#: Columns of the summary of a region.
COLUMNS = (
    "glacier", "name", "status", "reason", "scenes", "pairs", "area", "covered", "speed", "error",
    "gcos_goal", "gcos_threshold", "synthetic",
)  # fmt: skip
STACK_COLUMNS = ("flagged", "verdict", "change", "notes", "solved_with")
#: Rows of that summary by the key of their glacier.
Rows: TypeAlias = dict[str, dict[str, Any]]


def run_region(
    folder: Path,
    glaciers: Sequence[str],
    profile: str,
    source: str = "",
    matcher: str = "raft",
    workers: int = 1,
    refused: dict[str, str] | None = None,
    store: str = "",
) -> pd.DataFrame:
    """Run glaciers of the catalog in `workers` processes, each in its own folder, or resume them.

    Returns one row per glacier: ``status`` ("done" or "failed"), ``reason`` and its summary.
    `refused` has the reasons, by key, of glaciers that cannot run; they are listed as failed.
    `store` is a location for the datasets, as for `gdiv.run_study`, with a part for each glacier.
    Stacks run in groups of neighbours, and are joined in an atlas.
    """
    rows = {key: _failure(key, reason) for key, reason in (refused or {}).items()}
    is_stack = matcher == STACK
    every = group_glaciers(glaciers, profile, source) if is_stack else [[key] for key in glaciers]
    # A refused glacier stays in its group, so that the results of the others remain valid.
    groups = {key: keys for keys in every for key in [k for k in keys if k not in rows][:1]}
    log = folder / "GLACIER" / "log.txt"
    print(f"computing {counted(len(glaciers) - len(rows), 'glacier')}; messages: {log}")
    with holding(folder), environment(**share_cores(workers)):
        mark_unfinished(folder)
        task = _Task(groups, profile, source, matcher, folder, store)
        left = _run_pool(list(groups), task, workers, rows, len(glaciers))
        for first in left:  # after a killed process, run one at a time to isolate the cause
            if _run_pool([first], task, 1, rows, len(glaciers)):
                reason = "its process was killed, most likely because it ran out of memory"
                _add(rows, {key: _failure(key, reason) for key in groups[first]}, len(glaciers))
        named = [{"name": load_catalog().glaciers[key].label} | rows[key] for key in glaciers]
        table = pd.DataFrame(named, columns=[*COLUMNS, *(STACK_COLUMNS if is_stack else ())])
        replaced = Replaced(folder)
        with recording_outputs(replaced, SUMMARY_FILES, recipe_hash(table.to_csv())):
            write_summary(table, folder)
            if is_stack:
                write_atlas(table, replaced)
            else:
                replaced.set_aside(sheet.name for sheet in list_sheets(folder))
    return table


def _add(rows: Rows, new: Rows, count: int) -> None:
    for key, row in new.items():
        rows[key] = row
        print(f"{len(rows)}/{count} {_line(row)}", flush=True)


def _run_pool(
    keys: Sequence[str],
    task: Callable[[str], Rows],
    workers: int,
    rows: Rows,
    count: int,
) -> list[str]:
    """Run groups in parallel and add their rows; return those left when a process is killed."""
    # Libraries start threads that a forked process would lack.
    spawn = multiprocessing.get_context("spawn")
    others = set(multiprocessing.active_children())  # such as the workers of a local cluster
    with ProcessPoolExecutor(workers, spawn, _end_with_parent) as pool:
        try:
            for future in as_completed([pool.submit(task, key) for key in keys]):
                _add(rows, future.result(), count)
        except BrokenProcessPool:
            pass
        except BaseException:
            pool.shutdown(wait=False, cancel_futures=True)
            for process in set(multiprocessing.active_children()) - others:
                process.terminate()  # it would first finish its glacier, and begin the next
            raise
    return [key for key in keys if key not in rows]


def _end_with_parent() -> None:
    """End this process when the command ends, even if the command is killed."""
    threading.Thread(target=_exit_after_parent, daemon=True).start()


def _exit_after_parent() -> None:
    if parent := multiprocessing.parent_process():
        parent.join()
        os._exit(1)


def _failure(key: str, reason: str) -> dict[str, Any]:
    return {"glacier": key, "status": "failed", "reason": reason}


def _explain(error: Exception) -> str:
    traceback.print_exception(error)
    kind = type(error).__name__
    return CLUSTER_FAILURES.get(kind) or " ".join(str(error).split()) or kind


@contextmanager
def _logging_to(folder: Path) -> Iterator[None]:
    """Write all messages, and the progress of the blocks, to the log of a glacier."""
    folder.mkdir(parents=True, exist_ok=True)
    logger = logging.getLogger(blocks.__name__)
    level = logger.level
    with (
        (folder / "log.txt").open("a", encoding="utf-8", buffering=1) as log,
        redirect_stdout(log),
        redirect_stderr(log),
    ):
        handler = logging.StreamHandler(log)
        logger.addHandler(handler)
        logger.setLevel(logging.INFO)
        try:
            yield
        finally:
            logger.removeHandler(handler)
            logger.setLevel(level)


@dataclass(frozen=True)
class _Task:
    """Compute the group of a glacier. No error ends the region."""

    groups: dict[str, list[str]]
    profile: str
    source: str
    matcher: str
    region: Path
    store: str

    def __call__(self, first: str) -> Rows:
        keys = self.groups[first]
        with _logging_to(self.region / first):
            try:
                studies = [open_study(k, self.profile, self.source, self.region / k) for k in keys]
                group = FetchedGroup(studies) if self.matcher == STACK else None
            except Exception as error:
                reason = _explain(error)
                return {key: _failure(key, reason) for key in keys}
        if group is None:
            return {first: self._compute(studies[0], None)}
        rows: Rows = {}
        for connected in group.complexes:
            ice = Complex(group, connected)
            rows |= {key: self._compute(group.studies[key], ice) for key in connected}
            if all(rows[key]["status"] == "done" for key in connected):
                ice.remove_checkpoints()
        return rows

    def _compute(self, study: Study, ice: Complex | None) -> dict[str, Any]:
        store = f"{self.store.rstrip('/')}/{study.key}" if self.store else ""
        with _logging_to(study.folder):
            try:
                summary = _run_steps(study, self.source, self.matcher, store, ice)
            except Exception as error:
                return _failure(study.key, _explain(error))
        return {"glacier": study.key, "status": "done", "reason": ""} | summary


def _line(row: dict[str, Any]) -> str:
    if row["status"] == "failed":
        return f"{row['glacier']}: failed: {shorten(row['reason'], 160)}"
    if row.get("verdict"):
        return f"{row['glacier']}: no result: {row['verdict']}"
    pairs = counted(row["pairs"], "pair")
    return f"{row['glacier']}: {pairs}, {row['speed']} ± {row['error']} m/yr"


def compute_glacier(
    glacier: str, profile: str, source: str, matcher: str, folder: Path, store: str = ""
) -> dict[str, Any]:
    """Compute the velocity and the products of one glacier, and return its summary.

    A call with the same inputs and methods resumes after the last finished step, also after a
    failure. Results of other inputs are kept in the subfolder ``replaced``.
    """
    study = open_study(glacier, profile, source, str(folder))
    ice = Complex(FetchedGroup([study]), [glacier]) if matcher == STACK else None
    summary = _run_steps(study, source, matcher, store, ice)
    if ice:
        ice.remove_checkpoints()
    return summary


def _run_steps(
    study: Study, source: str, matcher: str, store: str, ice: Complex | None
) -> dict[str, Any]:
    inputs = ice.group.recipe if ice else hash_inputs(study)
    versions = [VERSIONS[number] for number in NOTEBOOKS]
    methods = versions, (VERSIONS["11"], STACK_RESULTS) if ice else source_hash([matcher])
    recipe = recipe_hash(shared_hash(study), methods, matcher, source, inputs)
    with locked(study.folder):
        remove_parts(study.folder)
        remove_parts(study.folder / "data")
        repair_record(Replaced(study.folder))
        choose_storage(study.folder, store)
        steps = _Steps(study, recipe, _has_new_scenes(study, ice))
        if ice:
            steps.run(STACK, lambda: _solve(study, ice))
        else:
            steps.run("items", lambda: _find(study))
            steps.run("scenes", lambda: _judge(study))
            steps.run("cube", lambda: _load(study))
            steps.run("masks", lambda: _mask(study))
            steps.run("pairs", lambda: _pair(study))
            steps.run(f"displacement-{matcher}", lambda: _match(study, matcher))
            steps.run(f"mosaic-{matcher}", lambda: _combine(study, matcher))
        steps.run(PRODUCTS, lambda: _publish(study, matcher, steps.replaced))
        return read_record(study.folder / SUMMARY)


def _has_new_scenes(study: Study, ice: Complex | None) -> bool:
    """Ask an archive for scenes that a result lacks; without an answer, the result stays."""
    if study.source.kind != "stac" or not study.path("items").exists():
        return False
    years = study.glacier.years.validation
    try:
        known = {item.get("id") for item in study.open("items")}
        found = ice.group.items if ice else find_items(study.scene_source(), study.glacier, years)
    except FixableError:
        return False
    return any(item.get("id") not in known for item in found)


class _Steps:
    """Finished steps of a study, recorded like notebooks, for `gdiv check`."""

    def __init__(self, study: Study, recipe: str, is_outdated: bool = False) -> None:
        self.study = study
        self.replaced = Replaced(study.folder)
        self.past = read_run(study.folder)
        self.state: dict[str, Any] = {"recipe": recipe, SHARED: self.past.get(SHARED, {})}
        self.changed = is_outdated or self.past.get("recipe") != recipe
        recorded = recorded_sizes(study.folder)
        if self.changed and self.replaced.set_aside([*recorded, SUMMARY]):
            print(f"the inputs or methods have changed; results are kept in {self.replaced.name}")
        # Before a step is repeated, which makes the record forget those after it.
        self.damage = {} if self.changed else find_damage(study.folder, recorded)
        self.replaced.set_aside(self.damage)

    def run(self, name: str, step: Callable[[], None]) -> None:
        """Run a step unless its results exist undamaged and no earlier step was repeated."""
        folder = self.study.folder
        recorded = self.past.get(name, {}).get("measures", {})
        if recorded and self.damage.keys().isdisjoint(recorded) and not self.changed:
            self.state[name] = self.past[name]
            return
        self.changed = True
        # Forget this step and those after it, so that an interrupted call repeats them.
        write_run(folder, self.state)
        (folder / SUMMARY).unlink(missing_ok=True)
        step()
        saved = recorded_sizes(folder)  # `Study.save` has hashed them already
        results = {
            path: saved.get(path) or measure_size(locate(folder, path))
            for path in self._results(name)
        }
        record_step(folder, self.state, name, {"measures": results})

    def _results(self, name: str) -> list[str]:
        if name != PRODUCTS:
            names = STACK_RESULTS if name == STACK else (name,)
            has_twin = "items" in names and (self.study.folder / "twin").exists()
            paths = [f"data/{self.study.path(each).name}" for each in names]
            return [*paths, *(["twin"] if has_twin else [])]
        written = [*check_outputs(self.study.folder / PRODUCTS), CHECKSUMS]
        return [SUMMARY, *(f"{PRODUCTS}/{file}" for file in written)]


def _solve(study: Study, ice: Complex) -> None:
    for name, result in ice.solve(study.key).items():
        study.save(name, result)


def _find(study: Study) -> None:
    years = study.glacier.years.validation
    study.save("items", find_items(study.scene_source(), study.glacier, years))


def _judge(study: Study) -> None:
    masks = _outlined(study)
    table = judge_scenes(
        study.open("items"),
        study.scene_source(),
        study.glacier,
        study.grid,
        masks.glacier.values,
        masks.stable.values,
    )
    require_enough(table, study.glacier, study.glacier.years.validation)
    study.save("scenes", table)


def _load(study: Study) -> None:
    scenes = study.open("scenes")
    study.save("cube", load_cube(study.open("items"), scenes, study.source, study.grid))


def _mask(study: Study) -> None:
    study.save("masks", leave_out_water(_outlined(study), study.open("cube")))


def _outlined(study: Study) -> xr.Dataset:
    """Masks from the outlines alone."""
    grid = study.grid
    ground, moving = study.stable_ground_on(grid), study.moving_ground_on(grid)
    return make_masks(study.outline(), grid, ground=ground, moving=moving)


def _pair(study: Study) -> None:
    cube = study.open("cube")
    judged = mark_unreadable(study.open("scenes"), cube.scene.values)
    years = study.glacier.years.validation
    table = choose_pairs(judged, study.glacier, years, study.profile.max_pairs)
    masks = study.open("masks").load()
    table = register_pairs(cube, table.assign(set="validation"), masks, study.source.aligned)
    kept = table[table.verdict == "use"].drop(columns=["verdict", "reason"])
    study.save("pairs", kept.reset_index(drop=True))


def _match(study: Study, matcher: str) -> None:
    """Match the pairs, with the shipped network if the matcher uses one."""
    stable = study.open("masks").stable.values
    matched = match_pairs(study.open("cube"), study.open("pairs"), stable, matcher)
    study.save(f"displacement-{matcher}", matched)


def _combine(study: Study, matcher: str) -> None:
    masks = study.open("masks").load()
    mosaic = combine_displacements(study.open(f"displacement-{matcher}"))
    mosaic = add_errors(mosaic, masks.glacier.values, masks.stable.values)
    study.save(f"mosaic-{matcher}", mosaic)


def _describe_stack(study: Study, product: xr.Dataset) -> Context:
    scenes = study.open("scenes")
    unused = scenes[~scenes.id.isin(product.attrs["scenes"].split())]
    background = study.open("masks").background
    return Context(
        name=study.subject,
        image=background.values,
        image_date=background.attrs["date"],
        left_out=list(zip(unused.id, unused.reason, strict=True)),
        credits=[f"Imagery: {study.source.label} ({study.source.licence})"],
    )


def _publish(study: Study, matcher: str, replaced: Replaced) -> None:
    product = stack_product(study) if matcher == STACK else study.product(matcher)
    outline = study.outline().to_crs(4326).dissolve()[["geometry"]]
    further = {OUTLINE: partial(write_shapes, outline, driver="GeoJSON", layer="outline")}
    context = _describe_stack(study, product) if matcher == STACK else None
    save_product(
        product, f"{study.key}-{matcher}", replaced.within(PRODUCTS), further, context=context
    )
    ice = study.open("masks").glacier.load()
    on_ice = product.where(ice)
    area = study.grid.resolution.x**2 / KM2
    usable = int((study.open("scenes").verdict == "use").sum())
    summary = {
        "scenes": len(product.attrs["scenes"].split()) if matcher == STACK else usable,
        "pairs": product.attrs.get("pairs") or len(study.open("pairs")),
        "area": round(float(ice.sum()) * area, 3),
        "covered": round(float(on_ice.v.notnull().sum() / ice.sum()), 3),
        "speed": round(float(on_ice.v.median()), 2),
        "error": round(float(on_ice.v_error.median()), 2),
        "gcos_goal": round(share_within(on_ice.v_error, GCOS_GOAL), 3),
        "gcos_threshold": round(share_within(on_ice.v_error, GCOS_THRESHOLD), 3),
        "synthetic": study.synthetic,
    }
    if matcher == STACK:
        summary |= _judge_stack(product, ice)
    write_json(study.folder / SUMMARY, summary)


def _judge_stack(product: xr.Dataset, ice: xr.DataArray) -> dict[str, Any]:
    """The `STACK_COLUMNS` of a glacier."""
    flagged = ~is_trusted(product["flags"])
    verdict = product.attrs["verdict"]
    return {
        "flagged": round(float(flagged[ice.values].mean()), 3),
        "verdict": verdict,
        "change": "" if verdict else product.attrs["change"],
        "notes": " | ".join(product.attrs["notes"].splitlines()),
        "solved_with": product.attrs.get("solved_with", ""),
    }
