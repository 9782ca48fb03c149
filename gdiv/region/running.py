"""Run the glaciers of a region in a pool of processes, and combine their results."""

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
from pathlib import Path
from textwrap import shorten
from typing import Any, TypeAlias

import pandas as pd

from gdiv.base.errors import counted
from gdiv.base.hashes import hash_values
from gdiv.base.installation import environment
from gdiv.base.parallel import CLUSTER_FAILURES, share_cores
from gdiv.catalog import load_catalog
from gdiv.jobs.output_folder import holding, mark_unfinished, write_outputs
from gdiv.jobs.replaced import Replaced
from gdiv.maps.rounding import format_value
from gdiv.region.atlas import write_atlas
from gdiv.region.groups import group_glaciers
from gdiv.region.one_glacier import compute_glacier
from gdiv.region.overview import SUMMARY_FILES, plan_summary
from gdiv.region.together import Complex, FetchedGroup
from gdiv.stack import blocks
from gdiv.study.opening import find_site

#: Columns of the summary of a region. The last three are the mean speed that a report states, its
#: error, and the trusted part of the ice.
COLUMNS = (
    "glacier", "name", "status", "reason", "scenes", "pairs", "area", "covered", "speed", "error",
    "gcos_goal", "gcos_threshold", "synthetic", "flagged", "verdict", "change", "notes",
    "solved_with", "mean_speed", "mean_error", "trusted",
)  # fmt: skip
#: Rows of that summary by the key of their glacier.
Rows: TypeAlias = dict[str, dict[str, Any]]


def run_region(
    folder: Path,
    glaciers: Sequence[str],
    profile: str,
    source: str = "",
    workers: int = 1,
    refused: dict[str, str] | None = None,
    store: str = "",
) -> pd.DataFrame:
    """Run glaciers of the catalog in `workers` processes, each in its own folder, or resume them.

    Returns one row per glacier: ``status`` ("done" or "failed"), ``reason`` and its summary.
    `refused` has the reasons, by key, of glaciers that cannot run; they are listed as failed.
    `store` is a location for the datasets, as for `gdiv.run_study`, with a part for each glacier.
    Glaciers run in groups of neighbours, and are joined in an atlas.
    """
    rows = {key: _failure(key, reason) for key, reason in (refused or {}).items()}
    every = group_glaciers(glaciers, source)
    # A refused glacier stays in its group, so that the results of the others remain valid.
    groups = {key: keys for keys in every for key in [k for k in keys if k not in rows][:1]}
    log = folder / "GLACIER" / "log.txt"
    print(f"computing {counted(len(glaciers) - len(rows), 'glacier')}; messages: {log}")
    with holding(folder), environment(**share_cores(workers)):
        mark_unfinished(folder)
        task = _Task(groups, profile, source, folder, store)
        left = _run_pool(list(groups), task, workers, rows, len(glaciers))
        for first in left:  # after a killed process, run one at a time to isolate the cause
            if _run_pool([first], task, 1, rows, len(glaciers)):
                reason = "its process was killed, most likely because it ran out of memory"
                _add(rows, {key: _failure(key, reason) for key in groups[first]}, len(glaciers))
        named = [{"name": load_catalog().glaciers[key].label} | rows[key] for key in glaciers]
        table = pd.DataFrame(named, columns=COLUMNS)
        replaced = Replaced(folder)
        write_atlas(table, replaced)
        files = plan_summary(table, folder)
        write_outputs(replaced, files, hash_values(table.to_csv()), SUMMARY_FILES)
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
    region: Path
    store: str

    def __call__(self, first: str) -> Rows:
        keys = self.groups[first]
        with _logging_to(self.region / first):
            try:
                group = FetchedGroup([find_site(k, self.source, self.region / k) for k in keys])
            except Exception as error:
                reason = _explain(error)
                return {key: _failure(key, reason) for key in keys}
        rows: Rows = {}
        for connected in group.complexes:
            ice = Complex(group, connected)
            rows |= {key: self._compute(key, ice) for key in connected}
            if all(rows[key]["status"] == "done" for key in connected):
                ice.remove_checkpoints()
        return rows

    def _compute(self, key: str, ice: Complex) -> dict[str, Any]:
        store = f"{self.store.rstrip('/')}/{key}" if self.store else ""
        with _logging_to(self.region / key):
            try:
                summary = compute_glacier(key, ice, self.profile, self.source, store)
            except Exception as error:
                return _failure(key, _explain(error))
        return {"glacier": key, "status": "done", "reason": ""} | summary


def _line(row: dict[str, Any]) -> str:
    if row["status"] == "failed":
        return f"{row['glacier']}: failed: {shorten(row['reason'], 160)}"
    if row.get("verdict"):
        return f"{row['glacier']}: no result: {row['verdict']}"
    pairs = counted(row["pairs"], "pair")
    if row.get("mean_speed") is None:
        return f"{row['glacier']}: {pairs}, no vector that is free of doubt"
    speed = format_value(row["mean_speed"], row["mean_error"])
    return f"{row['glacier']}: {pairs}, {speed} m/yr on {100 * row['trusted']:.0f} % of the ice"
