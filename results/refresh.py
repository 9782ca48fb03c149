"""Repeat the published results whose inputs have changed; `make results` runs this.

``sources.json`` holds the date, the commit and the inputs of each result. A bench that is repeated
computes only the methods and cases that the change concerns.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from datetime import date
from pathlib import Path

from benches import ROOT
from recipe_inputs import identify_inputs, identify_outputs
from recipes import RECIPES, Recipe
from small_cases import OTHER, find_faults, is_exact

from gdiv.base.files import read_record
from gdiv.base.safe_writing import write_json

__all__ = ["RECORD", "describe_state", "find_changes", "main", "make"]

RECORD = "results/sources.json"
#: Times of the benches are those of one thread.
ONE_THREAD = {"OMP_NUM_THREADS": "1", "NUMBA_NUM_THREADS": "1"}


def find_changes(root: Path, name: str, recipe: Recipe) -> list[str]:
    """Name what has changed since a result was made."""
    if not (record := read_record(root / RECORD).get(name)):
        return ["it has no record"]
    now = identify_inputs(root, recipe) | identify_outputs(root, recipe)
    past = record["inputs"] | record["outputs"]
    return [key for key in now | past if now.get(key) != past.get(key)]


def describe_state(root: Path, name: str, recipe: Recipe) -> str:
    """State whether a result is current or stale."""
    changes = ", ".join(find_changes(root, name, recipe))
    return f"stale: {changes}" if changes else "current"


def _finished(root: Path, name: str) -> Path:
    """File with the inputs of the last complete run on this machine."""
    return root / "runs" / "results" / name / "inputs.json"


def _commit(root: Path) -> str:
    """The commit of a checkout, with a plus if its code has been edited."""

    def git(*words: str) -> str:
        return subprocess.run(["git", *words], cwd=root, capture_output=True, text=True).stdout

    if not (root / ".git").exists():
        return "no commit"
    edits = git("status", "--porcelain", "gdiv", "bench", "data_catalog.yaml")
    return git("rev-parse", "--short=8", "HEAD").strip() + "+" * bool(edits)


def make(root: Path, name: str, recipe: Recipe) -> None:
    """Run the commands of a result, and record what they began with."""
    for earlier in recipe.reads.split():  # another machine may have made it
        if read_record(_finished(root, earlier)) != identify_inputs(root, RECIPES[earlier]):
            make(root, earlier, RECIPES[earlier])
    inputs = identify_inputs(root, recipe)
    made = {"date": str(date.today()), "commit": _commit(root), "inputs": inputs}
    finished = _finished(root, name)
    shutil.rmtree(finished.parent, ignore_errors=True)
    finished.parent.mkdir(parents=True)
    for command in recipe.commands:
        words = [sys.executable if word == "python" else word for word in command.split()]
        threads = ONE_THREAD if "bench/" in command else {}
        if subprocess.run(words, cwd=root, env=os.environ | threads).returncode:
            sys.exit(f"{command} has failed; make results resumes with it")
    write_json(finished, inputs)
    made["outputs"] = identify_outputs(root, recipe)
    record = json.dumps(read_record(root / RECORD) | {name: made}, indent=1, sort_keys=True)
    (root / RECORD).write_text(record + "\n", "utf-8")


def _check_versions() -> list[str]:
    """Solve the small cases on one thread, as they were recorded."""
    print("checking the version of each method on a small case", flush=True)
    if not is_exact():
        print(
            f"this machine rounds differently, so changes below {OTHER:.0%} pass; before you edit "
            "a method, run: python bench/small_cases.py"
        )
    return find_faults()


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", nargs="+", choices=RECIPES, help="results to consider")
    parser.add_argument("--check", action="store_true", help="only list what is stale")
    arguments = parser.parse_args()
    faults = _check_versions()
    if faults and (not arguments.check or find_faults(is_recording=True)):
        sys.exit("\n".join(faults))  # the versions cannot be relied on
    stale = []
    for name in (name for name in RECIPES if name in (arguments.only or RECIPES)):
        state = describe_state(ROOT, name, RECIPES[name])
        print(f"{name}: {state}", flush=True)
        if state.startswith("stale"):
            stale.append(name)
        if name in stale and not arguments.check:
            make(ROOT, name, RECIPES[name])
    if arguments.check and (stale or faults):
        sys.exit("\n".join([*faults, "to repeat the stale results: make results"]))


if __name__ == "__main__":
    main()
