"""Score the paper's recipe at the GPS sites of Rhone, as `joint.py` scores the joint one.

It learns from the clear pairs of all three years, and maps them. The picture of the README shows
both networks with their first seed.
"""

import warnings
from functools import cache, partial
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr
from joint import CASES, SEEDS, TARGET, map_with_network
from kept_results import Rows, identify, kept_folder
from published_pictures import PUBLISHED, save_picture
from real_chain import DEMO, PAIRS, Inputs, RealSite
from site_scores import score_sites
from threads import set_threads

import gdiv
from gdiv.figures.rows import plot_speed_row
from gdiv.flow.training.recipe import new_network, training_config
from gdiv.velocity import chain

__all__ = ["main"]

METHODS = "paper loading"
#: Years in which the pairs end.
YEARS = (2016, 2017, 2018)
#: End of the colour scale in m/yr, and the size of the picture in inches.
MAX_SPEED, SIZE = 70, (4.6, 4.6)


@cache
def _inputs() -> Inputs:
    site = RealSite("rhone")
    pairs = pd.concat([site.inputs(PAIRS, year)[1] for year in YEARS], ignore_index=True)
    return site.images(PAIRS), pairs, ~site.ice, PAIRS


@cache
def _map_pairs(seed: int | None) -> xr.Dataset:
    """Match the pairs with the network of a seed; without one, with Horn-Schunck."""
    if seed is None:
        return chain.label_pairs(*_inputs()).load()
    (images, _, rock, _), labels = _inputs(), _map_pairs(None)
    profile = DEMO.model_copy(update={"chain": PAIRS, "seed": seed})
    sets, network = (
        chain.cut_tiles(images, labels, ~rock, profile),
        new_network(PAIRS.network, seed),
    )
    config = training_config(DEMO.train_steps, DEMO.batch, seed, PAIRS.network)
    checkpoint = kept_folder("paper", METHODS, labels, seed) / "raft.safetensors"
    gdiv.train_network(
        network, sets["train"].draw, sets["validation"].spread(6), config, checkpoint
    )
    return chain.predict_pairs(*_inputs(), network).load()


def _mosaic(seed: int | None) -> xr.Dataset:
    return chain.average_pairs(_map_pairs(seed), PAIRS)[["vx", "vy", "v"]].load()


def _score(seed: int | None) -> dict[str, Any]:
    groups = CASES["rhone"]().sites.items()
    scores = {name: {"error": score_sites([_mosaic(seed)], each)["error"]} for name, each in groups}
    return {**scores, "pairs": len(_inputs()[1])}


def _draw() -> None:
    case = CASES["rhone"]()
    table = case.sites["all sites"]
    points = gpd.points_from_xy(table.x, table.y)
    stakes = gpd.GeoDataFrame({"speed": np.hypot(table.vx, table.vy)}, geometry=points)
    maps = {
        "the paper's RAFT, small": _mosaic(0),
        "gdiv's joint RAFT": map_with_network(case, 0)[2],
    }
    speeds = {title: each.v.where(case.cube.glacier) for title, each in maps.items()}
    figure = plot_speed_row(speeds, MAX_SPEED, stakes)
    figure.set_size_inches(SIZE)
    figure.suptitle("Rhone Glacier, Sentinel-2, 2015 to 2018", fontsize=10)
    credit = "Contains modified Copernicus Sentinel data. GPS: GLAMOS (2025)."
    figure.supxlabel(credit, fontsize=7)
    save_picture(figure, PUBLISHED / "joint-rhone.png")


def main() -> None:
    """Run the command line."""
    set_threads(1)
    warnings.simplefilter("ignore", UserWarning)  # the scenes have no stable ground
    rows = Rows(TARGET)
    for name, seed in {"labels": None, **{f"seed {each}": each for each in SEEDS}}.items():
        key = identify(METHODS, _score, _inputs()[:2], DEMO, seed)
        rows.keep(("paper", name), key, partial(_score, seed))
    _draw()


if __name__ == "__main__":
    main()
