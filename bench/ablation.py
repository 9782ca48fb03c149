"""Switch each rule of the stack off in turn, beside the scatter that seeds and crops cause.

`python bench/ablation.py` needs the real scenes and the synthetic sets in `--data`. It takes about
half an hour on two cores, and resumes as long as the code is unchanged. Only a run of all rules on
their own cases is published.
"""

import argparse
import warnings
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from method_rows import ROOT
from stack_cases import Score, open_case

from gdiv.base.files import read_record, write_json
from gdiv.velocity.stack.checkpoints import hash_code
from gdiv.velocity.stack.product import solve_with
from gdiv.velocity.stack.settings import Settings

__all__ = ["RULES", "main", "summarise"]

TARGET = ROOT / "results" / "published" / "bench-rules.json"
RHONE, ISCHMEER = "real/rhone", "real/ischmeer"
LATE = "archive/slow late"
ALLALIN, STEEP = "real/allalin-landsat", "world/steep icefall"
#: Cases of `stack_cases.py` in which each rule acts.
RULES = {
    "edges": [LATE, RHONE, "changing/lake"],
    "clear_scenes": [LATE, "archive/arctic"],
    "one_orbit": [LATE, "archive/arctic"],
    "short_pairs": [ISCHMEER, STEEP],
    "season_control": [LATE, RHONE, ISCHMEER],
    "disputes": [ISCHMEER, STEEP],
    "icefalls": ["real/everest-hillshades", ISCHMEER],
    "slow_edges": [ALLALIN, "world/shrunk"],
    "counterflow": ["real/forno"],
    "rims": [RHONE, "world/aletsch"],
    "lakes": ["changing/lake"],
    "neighbours": ["world/half"],
    "margins": ["world/shrunk"],
    "stripes": [LATE, "changing/slow"],
    "warm_start": ["changing/narrow"],
    "restored_speed": ["changing/narrow"],
    "view_maps": [LATE, "archive/arctic", RHONE],
    "wall_drift": [RHONE, ISCHMEER],
    "events": ["changing/surge"],
}
#: Seeds of the pairs with which the default is repeated; real scenes lose as many rows and columns.
REPEATS = {f"seed {seed}": Settings(seed=seed) for seed in range(3)}
#: Scores of one case, by variant.
Scores = dict[str, list[float]]


def _score_case(data: Path, rules: dict[str, list[str]], name: str) -> Scores:
    warnings.simplefilter("ignore")
    path = ROOT / "runs" / "ablation" / hash_code()[:12] / f"{name}.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    scores = read_record(path)
    switches: dict[str, Any] = {rule: {rule: False} for rule in rules if name in rules[rule]}
    variants = REPEATS | {rule: replace(Settings(), **off) for rule, off in switches.items()}
    if missing := sorted(variants.keys() - scores.keys()):
        cube, score = open_case(data, name)
    for variant in missing:
        settings = variants[variant]
        crop = slice(settings.seed if name.startswith("real") else 0, None)
        scores[variant] = list(map(float, score(solve_with(cube.isel(x=crop, y=crop), settings))))
        write_json(path, scores)
        print(name, variant, np.round(scores[variant], 1), flush=True)
    return scores


def summarise(rule: str, cases: dict[str, Scores]) -> dict[str, Any]:
    """Average each score over some cases: with the rule, its range over the seeds, and without."""
    variants = [*REPEATS, rule]
    values = np.array([[each[variant] for variant in variants] for each in cases.values()], float)
    *repeats, without = np.ma.masked_invalid(values).mean(0).filled(np.nan)
    columns = zip(np.mean(repeats, 0), np.ptp(repeats, 0), without, strict=True)
    return {"cases": list(cases)} | {
        name: dict(zip(("with", "scatter", "without"), np.round(each, 2).tolist(), strict=True))
        for name, each in zip(Score._fields, columns, strict=True)
        if np.isfinite(each).all()  # a case without a reference has no error
    }


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data", type=Path, default=ROOT.parent / "shared")
    parser.add_argument("--rules", nargs="+", choices=list(RULES), default=list(RULES))
    parser.add_argument(
        "--cases", nargs="+", metavar="KIND/NAME", help="instead of each rule's own"
    )
    arguments = parser.parse_args()
    if not (arguments.data / "more-ice").is_dir():
        parser.error(f"{arguments.data} has no folder more-ice; name that of the cases with --data")
    rules = {rule: arguments.cases or RULES[rule] for rule in arguments.rules}
    names = list(dict.fromkeys(name for cases in rules.values() for name in cases))
    with ProcessPoolExecutor(2) as pool:
        found = pool.map(partial(_score_case, arguments.data, rules), names)
        scores = dict(zip(names, found, strict=True))
    table = {rule: summarise(rule, {n: scores[n] for n in cases}) for rule, cases in rules.items()}
    for rule, row in table.items():
        print(rule, row)
    if rules == RULES:
        write_json(TARGET, table)


if __name__ == "__main__":
    main()
