"""Switch each rule of the stack off in turn, beside the scatter that seeds and crops cause.

`python bench/ablation.py` takes about 20 core-minutes. It keeps its maps, and always scores
them again.
"""

import argparse
import warnings
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from functools import partial
from typing import Any

import numpy as np
from kept_results import kept_map
from stack_cases import CASES, Score

from gdiv.stack.product import solve_with
from gdiv.stack.settings import Settings

__all__ = ["RULES", "main", "score_case", "summarise"]

RHONE, ISCHMEER = "real/rhone", "real/ischmeer"
SLOW, ICEFALL, DEAD = "tongue/slow", "tongue/icefall", "tongue/dead margins"
#: Cases of `stack_cases.py` in which each rule can act.
RULES = {
    "edges": [RHONE],
    "clear_scenes": [SLOW],
    "one_orbit": [SLOW],
    "short_pairs": [ISCHMEER, ICEFALL],
    "season_control": [ISCHMEER],
    "disputes": [ISCHMEER, ICEFALL],
    "icefalls": [ICEFALL],
    "slow_edges": [SLOW],
    "counterflow": ["real/forno"],
    "rims": [RHONE],
    "lakes": [RHONE],
    "neighbours": ["tongue/half an outline"],
    "margins": [DEAD],
    "stripes": [SLOW],
    "warm_start": ["tongue/narrow"],
    "restored_speed": ["tongue/narrow"],
    "view_maps": [SLOW, RHONE],
    "wall_drift": [RHONE],
    "islands": [SLOW, DEAD],
    "events": ["tongue/surge"],
}
#: Seeds of the pairs with which the default is repeated; real scenes lose as many rows and columns.
REPEATS = {f"seed {seed}": Settings(seed=seed) for seed in range(3)}
#: Scores of one case, by variant.
Scores = dict[str, list[float]]


def score_case(rules: dict[str, list[str]], name: str) -> Scores:
    """Score a case with each seed, and without each of its rules."""
    warnings.simplefilter("ignore")
    switches: dict[str, Any] = {rule: {rule: False} for rule in rules if name in rules[rule]}
    variants = REPEATS | {rule: replace(Settings(), **off) for rule, off in switches.items()}
    cube, score = CASES[name]()
    scores = {}
    for variant, settings in variants.items():
        crop = slice(settings.seed if name.startswith("real") else 0, None)
        velocity = kept_map("stack", solve_with, cube.isel(x=crop, y=crop), settings)
        scores[variant] = list(map(float, score(velocity)))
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
    parser.add_argument("--rules", nargs="+", choices=list(RULES), default=list(RULES))
    parser.add_argument("--cases", nargs="+", choices=CASES, help="instead of each rule's own")
    arguments = parser.parse_args()
    rules = {rule: arguments.cases or RULES[rule] for rule in arguments.rules}
    names = list(dict.fromkeys(name for cases in rules.values() for name in cases))
    with ProcessPoolExecutor(2) as pool:
        found = pool.map(partial(score_case, rules), names)
        scores = dict(zip(names, found, strict=True))
    table = {rule: summarise(rule, {n: scores[n] for n in cases}) for rule, cases in rules.items()}
    for rule, row in table.items():
        print(rule, row)


if __name__ == "__main__":
    main()
