"""Answer the paper's question: how close does a RAFT trained on labels come to them, and to truth?

Each row runs the paper's method (`gdiv.velocity.chain`) with the small RAFT and one step exchanged.
On the synthetic twin of the Mer de Glace, the network is trained on the pairs of the demo and maps
the year before. `real_chain.py` has the real ice.

`python bench/question.py` needs notebooks 01 and 02 of the demo run, and takes about an hour of
one core. All rows are run with the first seed before any with the next. An interrupted run resumes,
and `results/published/bench-question.json` is written after each row.
"""

import argparse
import pickle
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import torch
import xarray as xr
from threads import set_threads

import gdiv
from gdiv.base.files import read_record, replacing, write_json
from gdiv.catalog import Chain, load_catalog
from gdiv.flow.horn_schunck.settings import CUSTOMARY
from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.flow.raft.network import PRESETS, Raft, RaftConfig, predict_flow
from gdiv.flow.training.loop import train_network
from gdiv.flow.training.recipe import new_network, training_config
from gdiv.flow.training.samples import Samples
from gdiv.flow.training.scores import score_network
from gdiv.imagery.pairs import read_pair
from gdiv.images.arrays import Flow, Mask
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth
from gdiv.validation.mosaics import true_mosaic
from gdiv.validation.stakes import score_stakes
from gdiv.velocity import chain

__all__ = ["ROWS", "Row", "Site", "compare_maps", "main", "open_twin", "parse", "score_maps"]

ROOT = Path(__file__).parent.parent
TARGET = ROOT / "results" / "published" / "bench-question.json"
DEMO = load_catalog().profiles["demo"]
SEEDS = (0, 1, 2)
#: Swiss glaciers that may be trained on.
TRAINING = ("brenay", "ferpecle", "forno", "lang", "mittelaletsch", "oberer-grindelwald", "ried")
#: Minimum true speed of the ice whose bias is measured, m/yr; the paper's stakes have 31 to 40.
FAST = 20.0
#: Held-out tiles that are scored.
TILES = 24

SMALL = PRESETS["small"]
STRIDE_8 = replace(SMALL, stride=8, half_steps=False, features=32, reach=2)
#: The costs and the start of the original RAFT, at the small size.
ALL_PAIRS = replace(STRIDE_8, reach=0, levels=2, first_flow=False, norm=True)


class Row(NamedTuple):
    """The paper's method with one exchange."""

    steps: Chain = Chain()
    network: RaftConfig = SMALL
    train_steps: int = DEMO.train_steps


ROWS = {
    "the paper's steps": Row(),
    "split by space": Row(Chain(split="space")),
    "stride 8": Row(network=STRIDE_8),
    "stride 8, all pairs of cells": Row(network=ALL_PAIRS),
    "stride 8, all pairs of cells, split by space": Row(Chain(split="space"), ALL_PAIRS),
    "a tenth of the training": Row(train_steps=DEMO.train_steps // 10),
    "no Sobel filter": Row(Chain(filter="none")),
    "Sobel magnitude": Row(Chain(filter="sobel-magnitude")),
    "mask after matching": Row(Chain(mask="after")),
    "mask of zeros": Row(Chain(mask="zeros")),
}


@dataclass
class Site:
    """Scenes and pairs of a glacier, with labels that are computed once.

    Attributes
    ----------
    study : Study
        Facts of the glacier.
    cube : xarray.Dataset
        Its scenes.
    ice : ndarray of bool, shape (H, W)
        True on the glacier.
    pairs : pandas.DataFrame
        Pairs, with the ``year`` of the secondary.
    folder : Path
        Folder of the stored labels.
    """

    study: Study
    cube: xr.Dataset
    ice: Mask
    pairs: pd.DataFrame
    folder: Path

    def images(self, steps: Chain) -> xr.Dataset:
        """Filtered and masked scenes."""
        return chain.prepare_images(self.cube, self.ice, steps).compute()

    def labels(self, steps: Chain, years: Sequence[int]) -> xr.Dataset:
        """Labels of the pairs that end in some years."""

        def compute() -> xr.Dataset:
            labels = chain.label_pairs(self.images(steps), self.pairs, ~self.ice, steps)
            return labels[["u", "v", "quality", "match_error"]].compute()

        name = f"labels-{self.study.key}-{steps.filter}-{steps.mask}-{steps.labels}"
        labels: xr.Dataset = stored(self.folder / name, compute)
        return labels.isel(pair=self.pairs.year.isin(years).to_numpy())

    def tiles(self, steps: Chain, seed: int, years: Sequence[int]) -> dict[str, Samples]:
        """Tiles of the pairs that end in some years."""
        profile = DEMO.model_copy(update={"chain": steps, "seed": seed})
        return chain.cut_tiles(self.images(steps), self.labels(steps, years), self.ice, profile)

    def mosaics(self, steps: Chain, network: Raft, year: int) -> dict[str, xr.Dataset]:
        """Mosaics of a year from the network and from its labels."""
        pairs = self.pairs[self.pairs.year == year]
        images = self.images(steps)
        matched = {
            "network": chain.predict_pairs(images, pairs, ~self.ice, steps, network, DEMO.tile),
            "labels": self.labels(steps, [year]),
        }
        return {name: chain.average_pairs(each.compute(), steps) for name, each in matched.items()}


def stored(path: Path, compute: Callable[[], Any]) -> Any:
    """Compute a value once, and keep it in a file of this script."""
    if not path.exists():
        with replacing(path) as partial:
            partial.write_bytes(pickle.dumps(compute()))
    return pickle.loads(path.read_bytes())


def open_twin(workspace: Path, folder: Path) -> Site:
    """Open the scenes and pairs of the demo run."""
    study = gdiv.open_study("mer-de-glace", "demo", workspace=workspace)
    pairs = study.open("pairs")
    pairs["year"] = pairs.secondary_date.dt.year
    return Site(study, study.open("cube").load(), study.open("masks").glacier.values, pairs, folder)


def compare_maps(estimate: Flow, truth: Flow, scored: Mask) -> dict[str, float]:
    """Compare two velocity maps on given pixels; a gap counts as zero motion.

    Parameters
    ----------
    estimate, truth : ndarray, shape (2, H, W)
        Velocity in m/yr.
    scored : ndarray of bool, shape (H, W)
        Pixels to compare.

    Returns
    -------
    dict
        ``rmse`` of the vectors (m/yr); ``bias``, the relative error of the mean speed of the ice
        that is faster than `FAST`; and ``gaps``, their fraction of the pixels.
    """
    found, true = (np.nan_to_num(each[:, scored]) for each in (estimate, truth))
    is_fast = np.hypot(*true) > FAST
    return {
        "rmse": float(np.sqrt(np.mean(np.hypot(*(found - true)) ** 2))),
        "bias": float(np.hypot(*found)[is_fast].mean() / np.hypot(*true)[is_fast].mean() - 1),
        "gaps": float(np.isnan(estimate[0, scored]).mean()),
    }


def _vectors(mosaic: xr.Dataset) -> Flow:
    return np.stack([mosaic.vx.values, mosaic.vy.values])


def score_maps(site: Site, steps: Chain, network: Raft, years: Sequence[int]) -> dict[str, Any]:
    """Score the mosaics of a network and of its labels, on the same pixels for every row.

    Parameters
    ----------
    site : Site
        The twin or the Rhone Glacier.
    steps : Chain
        Steps with which the network was trained.
    network : Raft
        The network.
    years : sequence of int
        Years to map.

    Returns
    -------
    dict
        ``from_labels``, the network against its labels; ``network`` and ``labels`` against the
        truth of a twin (`compare_maps`), and with ``_stakes`` against the stakes (`score_stakes`).
    """
    mosaics = [site.mosaics(steps, network, year) for year in years]
    maps = {name: np.hstack([_vectors(each[name]) for each in mosaics]) for name in mosaics[0]}
    plain = (chain.average_pairs(site.labels(Chain(), [year]), Chain()) for year in years)
    scored = np.vstack([site.ice & mosaic.vx.notnull().values for mosaic in plain])
    scores = {"from_labels": compare_maps(maps["network"], maps["labels"], scored)}
    truth = read_truth(site.study.companions, site.cube)
    stakes, crs = site.study.stakes(), site.study.glacier.crs
    for name, vectors in maps.items():
        if truth is not None:
            true = np.hstack([_vectors(true_mosaic(each[name], truth)) for each in mosaics])
            scores[name] = compare_maps(vectors, true, scored)
        tables = [
            gdiv.compare_with_stakes(each[name], stakes, year, crs)
            for each, year in zip(mosaics, years, strict=True)
        ]
        scores[f"{name}_stakes"] = pd.Series(score_stakes(pd.concat(tables))).dropna().to_dict()
    return scores


def _run_row(row: Row, seed: int, twin: Site, path: Path) -> dict[str, Any]:
    """Train a network on the last year of the twin, and score it on the first."""
    begun = time.process_time()
    sets = twin.tiles(row.steps, seed, [twin.pairs.year.max()])
    torch.manual_seed(seed)
    network = Raft(row.network)
    config = training_config(row.train_steps, DEMO.batch, seed)
    history = train_network(
        network, sets["train"].draw, sets["validation"].spread(12), config, path
    )
    return {
        "validation": history[-1]["validation"],
        "tiles": score_network(network, sets["test"].spread(TILES)),
        **score_maps(twin, row.steps, network, [twin.pairs.year.min()]),
        "pairs": len(sets["train"].scenes),
        "glaciers": 1,
        "seconds": time.process_time() - begun,
    }


def _time_methods(twin: Site) -> dict[str, float]:
    """CPU seconds for one pair of the twin, the better of two, in one run."""
    images = read_pair(twin.images(Chain()), twin.pairs.iloc[0])
    customary = replace(CUSTOMARY, feature="brightness")
    small, full = new_network("small"), new_network("paper")
    methods: dict[str, Callable[[], Any]] = {
        "labels": lambda: solve_horn_schunck(*images, chain.SOLVERS["paper"]),
        "customary": lambda: solve_horn_schunck(*images, customary),
        "small": lambda: predict_flow(small, *images),
        "paper": lambda: predict_flow(full, *images, 256),
    }
    seconds = dict.fromkeys(methods, np.inf)
    for _, name in product(range(2), methods):
        begun = time.process_time()
        methods[name]()
        seconds[name] = min(seconds[name], time.process_time() - begun)
    return seconds


def parse(description: str) -> argparse.Namespace:
    """Read the command line, and prepare the folder and one thread."""
    formatter = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=description, formatter_class=formatter)
    runs = ROOT / "runs"
    parser.add_argument("--folder", type=Path, default=runs / "learning", help="of the state")
    parser.add_argument("--twin", type=Path, default=runs / "mer-de-glace-demo", help="demo run")
    swiss = ROOT.parent / "shared" / "swiss"
    parser.add_argument("--swiss", type=Path, default=swiss, help="scenes of Swiss glaciers")
    arguments = parser.parse_args()
    arguments.folder = arguments.folder.resolve()
    arguments.folder.mkdir(parents=True, exist_ok=True)
    set_threads(1)
    return arguments


def main() -> None:
    """Run the command line."""
    arguments = parse(__doc__)
    folder = arguments.folder
    twin = open_twin(arguments.twin, folder)
    plan = list(product(SEEDS, ROWS, ["twin"]))
    state = folder / TARGET.name
    results = {"rows": []} | read_record(state) | {"planned": len(plan), "steps": DEMO.train_steps}
    done = {(row["seed"], row["name"], row["place"]) for row in results["rows"]}
    for seed, name, place in (each for each in plan if each not in done):
        path = folder / f"{place} {name} {seed}.safetensors"
        scores = _run_row(ROWS[name], seed, twin, path)
        results["rows"].append({"seed": seed, "name": name, "place": place, **scores})
        if "seconds" not in results:
            results["seconds"] = _time_methods(twin)
        write_json(state, results)
        write_json(TARGET, results)
        print(f"{len(results['rows'])} of {len(plan)}: {place}, {name}, seed {seed}", flush=True)
    print(f"wrote {TARGET.relative_to(ROOT)}; run python results/render.py to update the page")


if __name__ == "__main__":
    main()
