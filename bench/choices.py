"""Repeat the study of the Rhone Glacier on six selections of its scenes, and add autoRIFT.

Run ``python bench/choices.py`` after `make real` and `make .venv/autorift`. It takes about 25
core-minutes, resumes, and writes the errors at GPS to ``runs/choices.csv``, which `make results`
publishes. autoRIFT gets the same scenes as the stack, in the form that suits it best.
"""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pandas as pd
import xarray as xr
from methods import COMPOSITES
from scoring import choose_rhone_scenes, fill_gaps, mean_with_interval, print_table

import gdiv
from gdiv.study.study import Study

RUNS = Path("runs")
#: The scenes of `make real`. Its outline and surveys lie beside them.
ITEMS = RUNS / "real-scenes" / "sentinel-2-l1c" / "items.json"
MAPS = ("paper-horn-schunck", "paper-raft", "untrained", "joint-raft", "stack")
#: Each network, and a map that it should improve on.
RIVALS = (
    ("paper-raft", "paper-horn-schunck"),
    ("joint-raft", "stack"),
    ("joint-raft", "untrained"),
)
LAST_NOTEBOOK = "notebooks/06_raft_on_all_pairs.ipynb"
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


def run_choice(name: str) -> Study:
    """Run the notebooks that make maps; `make real` has done so for all scenes."""
    if name == "all":
        return gdiv.open_study("rhone", "demo", f"earth-search-l1c@{ITEMS}", RUNS / "real")
    collection = json.loads(ITEMS.read_text(encoding="utf-8"))
    items = sorted(collection["features"], key=lambda item: item["properties"]["datetime"])
    chosen = ITEMS.with_stem(name)
    chosen.write_text(json.dumps(collection | {"features": CHOICES[name](items)}), "utf-8")
    given = "rhone", "demo", f"earth-search-l1c@{chosen}", RUNS / f"real-{name}"
    if not given[-1].exists() or gdiv.open_study(*given).results.find_fault(LAST_NOTEBOOK):
        gdiv.run_study(*given, only="01,02,03,04,05,06", parameters={"all_years": True})
    return gdiv.open_study(*given)


def score_choice(name: str, cube: xr.Dataset) -> pd.DataFrame:
    """Score the maps of a study at GPS, and that of autoRIFT from the same scenes."""
    study = run_choice(name)
    maps = {each: study.open(each) for each in MAPS}
    autorift = COMPOSITES(cube)[["vx", "vy"]].map(
        lambda each: each.copy(data=fill_gaps(each.values))
    )
    maps["autorift"] = autorift.reindex_like(maps["stack"], "nearest")
    return gdiv.score_maps(study, maps)


def print_gains(study: Study) -> None:
    """Print how much smaller the error of each network is than its rival's, site by site."""
    sites, errors = study.sites(), {}
    for name in MAPS:
        velocity = study.open(name)[["vx", "vy"]].load().fillna(0)
        errors[name] = gdiv.compare_with_sites(velocity, sites, study.glacier.crs).residual
    gains = {
        f"{network} over {rival}": mean_with_interval(errors[rival] - errors[network])
        for network, rival in RIVALS
    }
    print_table("Gain at GPS with all scenes, m/yr", pd.Series(gains).to_frame("gain"))


def main() -> None:
    """Score all choices."""
    scores = {name: score_choice(name, cube) for name, cube in choose_rhone_scenes().items()}
    table = pd.concat(scores, names=["choice", "method"]).filter(regex="^(at_stakes|test)")
    table.round(6).to_csv(RUNS / "choices.csv")
    errors = {name: each.at_stakes for name, each in scores.items()}
    print_table("Error at GPS, m/yr", pd.DataFrame(errors))
    print_gains(run_choice("all"))


if __name__ == "__main__":
    main()
