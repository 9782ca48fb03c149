"""Repeat the study of the Rhone Glacier on six choices of its scenes; one ranks no methods.

Run ``python bench/choices.py`` after `make real`. It takes about 25 core-minutes, resumes, and
writes the errors at GPS to ``runs/choices.csv``, which `make results` publishes.
"""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pandas as pd
from scoring import print_table

import gdiv

RUNS = Path("runs")
#: The scenes of `make real`. Its outline and surveys lie beside them.
ITEMS = RUNS / "real-scenes" / "sentinel-2-l1c" / "items.json"
MAPS = ("paper-horn-schunck", "paper-raft", "untrained", "joint-raft", "stack")
Items = list[dict[str, Any]]


def keep_near_infrared(items: Items) -> Items:
    """Leave every method only the band that the paper uses."""
    return [item | {"assets": {"nir": item["assets"]["nir"]}} for item in items]


def keep_years(items: Items, *years: str) -> Items:
    """Select the scenes of some summers."""
    return [item for item in items if item["properties"]["datetime"].startswith(years)]


#: The five choices beside that of `make real`, from its items in the order of their dates.
CHOICES: dict[str, Callable[[Items], Items]] = {
    "near-infrared": keep_near_infrared,
    "2016-2017": lambda items: keep_years(items, "2016", "2017"),
    "2017-2018": lambda items: keep_years(items, "2017", "2018"),
    "odd": lambda items: items[::2],
    "even": lambda items: items[1::2],
}


def score_choice(name: str) -> pd.DataFrame:
    """Run the notebooks that make maps, and score these at GPS."""
    collection = json.loads(ITEMS.read_text(encoding="utf-8"))
    items = sorted(collection["features"], key=lambda item: item["properties"]["datetime"])
    chosen = ITEMS.with_stem(name)
    chosen.write_text(json.dumps(collection | {"features": CHOICES[name](items)}), "utf-8")
    given = "rhone", "demo", f"earth-search-l1c@{chosen}", RUNS / f"real-{name}"
    gdiv.run_study(*given, only="01,02,03,04,05,06", parameters={"all_years": True})
    study = gdiv.open_study(*given)
    return gdiv.score_maps(study, {each: study.open(each) for each in MAPS})


def main() -> None:
    """Score all choices."""
    scores = {"all": pd.read_csv(RUNS / "real" / "data" / "scores.csv", index_col="method")}
    scores |= {name: score_choice(name) for name in CHOICES}
    table = pd.concat(scores, names=["choice", "method"]).filter(regex="^(at_stakes|test)")
    table.round(3).to_csv(RUNS / "choices.csv")
    errors = {name: each.at_stakes for name, each in scores.items()}
    print_table("Error at GPS, m/yr", pd.DataFrame(errors))


if __name__ == "__main__":
    main()
