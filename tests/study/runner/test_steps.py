"""The version of a step is raised when its numbers change.

After raising one, record the numbers: ``pytest tests/study/runner/test_steps.py --record-steps``.
"""

import hashlib
import os
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from llvmlite import binding

from gdiv.base.files import read_record
from gdiv.base.installation import versions
from gdiv.base.safe_writing import write_json
from gdiv.study.claims import read_claims
from gdiv.study.opening import open_study
from gdiv.study.runner.freshness import VERSIONS, recipe_hash
from gdiv.study.runner.run import notebooks
from gdiv.study.stored.run_record import read_run

RECORDED = Path(__file__).with_name("step_numbers.json")
#: Relative tolerances with the recorded arithmetic, and with other processors or packages.
SAME, OTHER = 1e-3, 0.05
#: Inputs whose change makes a stored step run again.
DECLARED = ("the method", "the notebook")
SETTINGS = ("glacier.", "profile.", "chain.", "source", "twin")


def arithmetic():
    """What decides the rounding: the processor's instructions, the threads and the packages."""
    processor = binding.get_host_cpu_name(), binding.get_host_cpu_features().flatten()
    text = repr([processor, os.environ.get("OMP_NUM_THREADS"), versions()])
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def summarise(result):
    """Mean magnitude of each variable or column with numbers."""
    if not isinstance(result, xr.Dataset | pd.DataFrame):
        return {}
    numeric = [name for name in sorted(result) if result[name].dtype.kind in "biuf"]
    arrays = {name: np.asarray(result[name], float) for name in numeric if name != "seconds"}
    means = {
        name: np.abs(np.nan_to_num(values, posinf=0)).mean() for name, values in arrays.items()
    }
    return {name: float(f"{mean:.6g}") for name, mean in means.items() if mean}


def measure_steps(folder):
    """Version, numbers and the makers of the inputs of each notebook of a run."""
    study, claims = open_study("synthetic", "smoke", workspace=folder), read_claims(folder)
    entries = {number: entry for number, entry in read_run(folder).items() if number in VERSIONS}
    steps = {}
    for number, entry in sorted(entries.items()):
        timeless = [key for key in entry["claims"] if claims[key]["unit"] != "s"]
        numbers = {"claims": {key: claims[key]["value"] for key in timeless}}
        for name in entry["outputs"]:
            if name.startswith("data/") and name.endswith((".zarr", ".csv")):
                numbers[name] = summarise(study.open(Path(name).stem))
        own = [value for name, value in entry["inputs"].items() if name.startswith(DECLARED)]
        own.append(
            recipe_hash({k: v for k, v in entry["inputs"].items() if k.startswith(SETTINGS)})
        )
        makers = [n for n, other in entries.items() if set(other["outputs"]) & set(entry["reads"])]
        steps[number] = {"version": " ".join(own), "after": sorted(makers), "numbers": numbers}
    return steps


def steady_numbers(steps):
    """Only the means of whole datasets, without training; rounding can change the others a lot."""

    def is_steady(name):
        return name.endswith(".zarr") and not name.endswith(("paper-raft.zarr", "joint-raft.zarr"))

    return {
        number: step | {"numbers": {n: each for n, each in step["numbers"].items() if is_steady(n)}}
        for number, step in steps.items()
    }


def changed_numbers(step, recorded, tolerance, absolute):
    """Names of the numbers that two records of a step share, and in which they differ."""
    return [
        f"{result} {name}"
        for result, numbers in step["numbers"].items()
        for name, value in numbers.items()
        for before in [recorded["numbers"].get(result, {}).get(name, value)]
        if value != pytest.approx(before, rel=tolerance, abs=absolute)
    ]


def unannounced(steps, recorded, tolerance, absolute=0.0):
    """Changed numbers by step, where a stored study would still count as up to date."""
    rerun, found = set(), {}
    for number, step in steps.items():
        before = recorded.get(number, {})
        if step["version"] != before.get("version") or rerun & set(step["after"]):
            rerun.add(number)
        elif changed := changed_numbers(step, before, tolerance, absolute):
            found[number] = changed
    return found


def test_every_notebook_has_a_version():
    assert list(VERSIONS) == [path.name[:2] for path in notebooks()]


def test_a_change_must_be_announced_by_the_step_or_by_one_that_it_reads():
    def steps(first, second, value):
        numbers = {"claims": {"rmse": value}}
        return {
            "01": {"version": first, "after": [], "numbers": {}},
            "02": {"version": second, "after": ["01"], "numbers": numbers},
        }

    recorded = steps("1", "1", 3.0)
    assert unannounced(steps("1", "1", 3.01), recorded, SAME) == {"02": ["claims rmse"]}
    assert not unannounced(steps("1", "2", 3.01), recorded, SAME)
    assert not unannounced(steps("2", "1", 3.01), recorded, SAME)
    assert not unannounced(recorded, recorded, SAME)


@pytest.mark.timeout(3600)
def test_numbers_change_only_with_the_version_of_their_step(smoke, request):
    steps, recorded = measure_steps(smoke), read_record(RECORDED)
    if recorded.get("arithmetic") == arithmetic():
        found = unannounced(steps, recorded["steps"], SAME)
    else:
        found = unannounced(steady_numbers(steps), recorded.get("steps", {}), OTHER, OTHER)
    assert not found, f"raise the version of these steps in gdiv/study/runner/freshness.py: {found}"
    if request.config.getoption("--record-steps"):
        write_json(RECORDED, {"arithmetic": arithmetic(), "steps": steps})
    else:  # an outdated record would let the next change pass
        now, then = (
            {n: s["version"] for n, s in each.items()} for each in (steps, recorded["steps"])
        )
        assert now == then, f"record the numbers: pytest {Path(__file__).name} --record-steps"
