"""Run the paper's method on real ice, on pairs of one orbit and on composites.

Each network starts from random weights, learns from the Horn-Schunck labels of 2017 to 2018, and
maps the year before alone. Maps are compared with GPS, and with that year of the stack. It takes
half an hour of one core, and resumes.
"""

import pickle
import warnings
from collections.abc import Callable
from functools import cached_property
from itertools import combinations, product
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from code_identity import hash_values
from kept_results import kept_folder
from matplotlib.figure import Figure
from method_rows import clear_scenes, moving_ice, open_glacier, stack_of
from published_pictures import PUBLISHED, save_picture
from site_scores import read_sites, score_sites
from threads import set_threads

import gdiv
from gdiv import figures
from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.files import replacing, write_json
from gdiv.catalog import Chain, load_catalog
from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.flow.raft.checkpoints import SHIPPED
from gdiv.flow.training.recipe import new_network, training_config
from gdiv.flow.training.scores import score_zero_motion
from gdiv.images.arrays import Mask
from gdiv.images.contrast import local_contrast, sobel_gradient
from gdiv.images.warping import remove_motion
from gdiv.validation.real_data.sets import RHONE_GPS
from gdiv.velocity import chain

TARGET = PUBLISHED / "bench-real-chain.json"
DEMO = load_catalog().profiles["demo"]
SEEDS = (0, 1)
#: Years in which the pairs end.
TRAINED, MAPPED = 2018, 2017
#: Pixels of each glacier; of Zmutt, the tongue.
WINDOWS = {"zmutt": {"y": slice(330, 506), "x": slice(280, 488)}, "rhone": {}}
#: End of the colour scales, m/yr.
MAX_SPEED = 60.0
#: The glaciers are too small to hold out ice; the test is another year.
PAIRS = DEMO.chain.model_copy(update={"split": "random"})
COMPOSITES = PAIRS.model_copy(update={"composites": True, "filter": "none", "labels": "robust"})
ROWS = {"clear pairs": PAIRS, "composites": COMPOSITES}
#: Variants of which only the labels are scored.
LABELS = {"all pairs": Chain(min_texture=0)}
#: Maps of each network; the last is of pairs within one summer, each taken for a year.
MAPS = ("untrained", "network", "one summer")
Inputs = tuple[xr.Dataset, pd.DataFrame, Mask, Chain]


def stored(path: Path, compute: Callable[[], Any]) -> Any:
    """Compute a value once, and keep it in a file of this script."""
    if not path.exists():
        with replacing(path) as partial:
            partial.write_bytes(pickle.dumps(compute()))
    return pickle.loads(path.read_bytes())


class RealSite:
    """The near infrared of a Swiss glacier, with its stack."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.survey = RHONE_GPS if name == "rhone" else None
        self.bands, self.window = open_glacier(name), WINDOWS.get(name, {})
        self.folder = kept_folder("paper", "paper composites loading", RealSite, self.bands)
        whole = self.bands.sel(band="B08", drop=True)
        self.whole = whole.assign(snow=xr.zeros_like(whole.reflectance, bool))
        self.cube = self.whole.isel(self.window)
        self.ice = self.cube.glacier.values

    @cached_property
    def clear(self) -> list[bool]:
        """Whether each scene passes the test for snow, cloud and shadow that a study applies."""
        return clear_scenes(self.cube)

    @cached_property
    def whole_stack(self) -> xr.Dataset:
        """The mapped year by the stack of the whole glacier."""
        return gdiv.annual_velocity(stack_of(self.bands)).sel(year=MAPPED)

    @property
    def stack(self) -> xr.Dataset:
        """Its part that is scored."""
        return self.whole_stack.isel(self.window)

    def pairs(self, steps: Chain, year: int, gap: int) -> pd.DataFrame:
        """Pair the scenes of a year with those `gap` years before.

        The scenes have no ground to register them on. Single pairs therefore share an orbit, since
        the offset between two orbits would pass for motion.
        """
        scenes = self.cube[["time", "orbit"]].to_dataframe().sort_values("time")
        scenes = scenes[self.clear] if steps.min_texture else scenes
        rows = [
            (first.Index, first.time, second.Index, second.time)
            for first, second in combinations(scenes.itertuples(), 2)
            if (first.time.year, second.time.year) == (year - gap, year)
            and (steps.composites or first.orbit == second.orbit)
        ]
        columns = ["reference", "reference_date", "secondary", "secondary_date"]
        pairs = pd.DataFrame(rows, columns=columns)
        days = pd.to_timedelta(pairs.secondary_date - pairs.reference_date).dt.days
        return pairs.assign(days=days, years=days / DAYS_PER_YEAR)

    def images(self, steps: Chain) -> xr.Dataset:
        """The images to match; composites are registered on the whole glacier."""
        images = chain.prepare_images(self.whole, self.whole.glacier.values, steps)
        return images.isel(self.window).compute()

    def inputs(self, steps: Chain, year: int) -> Inputs:
        """Arguments of the matching of a year with the year before."""
        pairs = chain.screen_pairs(self.cube, self.ice, self.pairs(steps, year, 1), steps)
        return self.images(steps), pairs, ~self.ice, steps

    def one_summer(self, steps: Chain) -> Inputs:
        """Arguments of the matching of single scenes within each summer, as if a year apart."""
        single = steps.model_copy(update={"composites": False})
        parts = [self.pairs(single, year, 0) for year in (MAPPED - 1, MAPPED)]
        pairs = pd.concat([each for each in parts if len(each)], ignore_index=True)
        later = pairs.reference_date + pd.Timedelta(days=DAYS_PER_YEAR)
        pairs = pairs.assign(secondary_date=later, days=DAYS_PER_YEAR, years=1.0)
        return self.images(single), pairs, ~self.ice, single

    def score(self, velocity: xr.Dataset) -> dict[str, float]:
        """Compare a map with the stack's moving ice, where a gap is zero motion, and with GPS."""
        scored = moving_ice(self.stack).values
        found, true = (
            np.nan_to_num([each.vx, each.vy])[:, scored] for each in (velocity, self.stack)
        )
        speed = np.hypot(*true)
        scores = {
            "share": float(((found * true).sum(0) / speed).sum() / speed.sum()),
            "slope": float((found * true).sum() / (speed**2).sum()),
            "distance": float(np.hypot(*(found - true)).mean()),
        }
        if self.survey:
            scores["gps"] = score_sites([velocity], self.surveyed())["error"][0]
        return scores

    def surveyed(self) -> pd.DataFrame:
        """The GPS sites, with their velocity in the mapped year."""
        return read_sites(self.survey, self.cube.crs, MAPPED)

    def labels(self, steps: Chain, year: int) -> xr.Dataset:
        """Labels of the pairs that end in a year."""
        key = f"{self.name}-{year}-{hash_values(steps)}"
        return stored(
            self.folder / key, lambda: chain.label_pairs(*self.inputs(steps, year)).load()
        )

    def train(self, steps: Chain, seed: int, checkpoint: Path) -> dict[str, Any]:
        """Train a network, and map the year before with it, before and after its training."""
        inputs = self.inputs(steps, MAPPED)
        profile = DEMO.model_copy(update={"chain": steps, "seed": seed})
        sets = chain.cut_tiles(inputs[0], self.labels(steps, TRAINED), self.ice, profile)
        network = new_network(steps.network, seed)

        def map_year(given: Inputs) -> xr.Dataset:
            matched = chain.predict_pairs(*given, network).load()
            return chain.average_pairs(matched, steps)[["vx", "vy"]]

        untrained, validation = map_year(inputs), sets["validation"].spread(6)
        config = training_config(DEMO.train_steps, DEMO.batch, seed, steps.network)
        history = gdiv.train_network(network, sets["train"].draw, validation, config, checkpoint)
        tiles = sorted(sets["test"].spread(12), key=lambda tile: np.isnan(tile[1]).sum())[:3]
        return {
            "untrained": untrained,
            "network": map_year(inputs),
            "one summer": map_year(self.one_summer(steps)),
            "history": history,
            "zero": score_zero_motion(validation),
            "tiles": tiles,
            "predictions": [gdiv.predict_flow(network, *pair) for pair, _ in tiles],
        }

    def run(self, row: str, seed: int) -> dict[str, Any]:
        """Train one of the `ROWS`, unless it is stored."""
        path = self.folder / f"{self.name} {row} {seed}"
        return stored(path, lambda: self.train(ROWS[row], seed, path.with_suffix(".safetensors")))

    def recovered(self) -> float:
        """Move the clear scenes of the whole glacier by the stack; the share that labels find."""
        window = ..., *(self.window.get(axis, slice(None)) for axis in "yx")
        spacing = self.cube.attrs["spacing"]
        flow = np.nan_to_num([self.whole_stack.vx, -self.whole_stack.vy]) / spacing
        shares = []
        for scene in self.whole.reflectance.values[self.clear]:
            pair = (np.add(*sobel_gradient(each)) for each in (remove_motion(flow, scene), scene))
            u, v = spacing * np.array(solve_horn_schunck(*pair, chain.SOLVERS["paper"]))[window]
            shares.append(
                self.score(self.stack[["vx", "vy"]].copy(data={"vx": u, "vy": -v}))["share"]
            )
        return float(np.mean(shares))

    def correlations(self) -> dict[str, float]:
        """Correlate the clear pairs of one orbit on the moving ice, in place and along the flow."""
        _, pairs, *_ = self.inputs(Chain(), MAPPED)
        flow = np.nan_to_num([self.stack.vx, -self.stack.vy]) / self.cube.attrs["spacing"]
        moving = moving_ice(self.stack).values
        rows = []
        for pair in pairs.itertuples():
            both = self.cube.sel(scene=[pair.reference, pair.secondary])
            first, second = (local_contrast(each, 2.0) for each in both.reflectance.values)
            moved = remove_motion(np.float32(pair.years * flow), second)
            pixels = {"first": first[moving], "still": second[moving], "moved": moved[moving]}
            rows.append(pd.DataFrame(pixels).corr()["first"][["still", "moved"]])
        return pd.DataFrame(rows).mean().to_dict()


def draw_figures(sites: list[RealSite]) -> None:
    """Publish the paper's Figures 2 and 3 and the learning curves, for the first seed."""
    run = sites[0].run("clear pairs", 0)
    inner = ..., slice(chain.MARGIN, -chain.MARGIN), slice(chain.MARGIN, -chain.MARGIN)
    tiles = [(pair[inner], label[inner]) for pair, label in run["tiles"]]
    predictions = [each[inner] for each in run["predictions"]]
    figure = figures.plot_tiles(tiles, predictions, sites[0].cube.attrs["spacing"], MAX_SPEED)
    save_picture(figure, PUBLISHED / "real-tiles.png")
    save_picture(_plot_maps(sites), PUBLISHED / "real-maps.png")
    save_picture(_plot_curves(sites), PUBLISHED / "real-learning.png")


def _plot_maps(sites: list[RealSite]) -> Figure:
    figure = Figure((10, 6.6), layout="constrained")
    for site, axes in zip(sites, figure.subplots(2, 5, height_ratios=(1, 2.6)), strict=True):
        maps = {}
        for row in ("clear pairs", "composites"):
            maps[f"Horn-Schunck,\n{row}"] = chain.average_pairs(
                site.labels(ROWS[row], MAPPED), ROWS[row]
            )
            maps[f"RAFT,\n{row}"] = site.run(row, 0)["network"]
        for panel, (title, each) in zip(axes, (maps | {"Stack": site.stack}).items(), strict=True):
            colours = {"vmin": 0, "vmax": MAX_SPEED}
            shown = panel.pcolormesh(each.x, each.y, np.hypot(each.vx, each.vy), **colours)
            if site.survey:
                gps = site.surveyed()
                panel.scatter(gps.x, gps.y, c=np.hypot(gps.vx, gps.vy), edgecolors="w", **colours)
            panel.set(aspect=1, xticks=[], yticks=[], title=title if site is sites[0] else "")
        axes[0].set_ylabel(f"{site.name.title()}, {np.ptp(site.cube.y.values) / 1000:.1f} km")
    figure.colorbar(shown, ax=figure.axes, label="speed (m/yr)", extend="max", shrink=0.6)
    return figure


def _plot_curves(sites: list[RealSite]) -> Figure:
    figure = Figure((10, 3), layout="constrained")
    *axes, last = figure.subplots(1, len(sites) + 1)
    for site, panel in zip(sites, axes, strict=True):
        for row in ROWS:
            run = site.run(row, 0)
            history = pd.DataFrame(run["history"])
            panel.plot(history.step, history.validation / run["zero"], label=row)
        panel.set(title=site.name.title(), xlabel="step", ylim=0)
        panel.set_ylabel("distance from labels\n(zero motion = 1)")
    axes[0].legend()
    history = pd.DataFrame(gdiv.load_weights(SHIPPED.with_stem("composites"))[1]["history"])
    last.plot(history.step, history.validation, "k")
    last.set(title="Shipped RAFT, synthetic summers", xlabel="step", ylabel="error (px)", ylim=0)
    return figure


def main() -> None:
    """Run the command line."""
    set_threads(1)
    warnings.simplefilter("ignore")  # the scenes have no stable ground
    sites = [RealSite(name) for name in WINDOWS]
    rows = [
        {"place": site.name, "name": "any", "map": "zero"}
        | site.score(0 * site.stack[["vx", "vy"]])
        for site in sites
    ]
    for site, (name, steps) in product(sites, (LABELS | ROWS).items()):
        labels = site.labels(steps, MAPPED)
        scores = site.score(chain.average_pairs(labels, steps)) | {"pairs": labels.sizes["pair"]}
        rows.append({"place": site.name, "name": name, "map": "labels"} | scores)
        print(rows[-1], flush=True)
    for seed, site, name, kind in product(SEEDS, sites, ROWS, MAPS):
        scores = site.score(site.run(name, seed)[kind])
        rows.append({"place": site.name, "name": name, "map": kind, "seed": seed} | scores)
        print(rows[-1], flush=True)
    write_json(
        TARGET,
        {
            "rows": rows,
            "correlations": {s.name: s.correlations() for s in sites},
            "recovered": {s.name: s.recovered() for s in sites},
        },
    )
    draw_figures(sites)


if __name__ == "__main__":
    main()
