"""The tiles of `learning.py`: the synthetic twin with the paper's 170 pairs, and the year before.

One network serves all tests. It learns from the tiles of a random split, but never sees the labels
of the two windows that the split by space holds out.
"""

import subprocess
import sys
from functools import cached_property
from typing import NamedTuple

import numpy as np
import xarray as xr
from kept_results import kept_folder, stored

import gdiv
from gdiv.catalog import Profile
from gdiv.flow.training.samples import Samples
from gdiv.flow.training.scores import Sample
from gdiv.flow.training.tiles import Tile, list_tiles
from gdiv.imagery.masks import around_ice
from gdiv.images.arrays import Mask
from gdiv.twin.truth import read_truth
from gdiv.validation.pairs import with_true_motion
from gdiv.velocity import chain

__all__ = ["SIDE", "TESTS", "Test", "Twin"]

GLACIER = "mer-de-glace"
#: Pairs of each set: 10 scenes with 17, and 7 with 10.
PAIRS = {"train": 170, "validation": 70}
#: Side of the held-out tiles, pixels; that of the demo.
SIDE = 64
#: Side of the centre of a tile that is scored; the rest is its margin, as in a whole scene.
SCORED = SIDE - 2 * chain.MARGIN
#: Pairs of each test, and tiles of each pair.
TEST_PAIRS, TEST_TILES = 24, 4
#: Set of pairs of each test, and whether it lies in the held-out windows.
TESTS = {
    "seen ice": ("train", False),
    "unseen ice": ("train", True),
    "other year": ("validation", False),
}


class Test(NamedTuple):
    """The same tiles with their labels, and with the true motion."""

    labelled: list[Sample]
    exact: list[Sample]


class Twin:
    """Images and labels of the profile ``paper``, computed once."""

    def __init__(self) -> None:
        catalog = gdiv.load_catalog()
        entries = catalog.profiles["paper"], catalog.glaciers[GLACIER]
        self.folder = kept_folder("learning", "paper twin loading", Twin, entries)
        folder = self.folder / "twin"
        options = ["--profile", "paper", "--source", "twin", "--only", "01,02", "-o", str(folder)]
        if not (self.folder / "images").exists():
            subprocess.run([sys.executable, "-m", "gdiv", "run", GLACIER, *options], check=True)
        self.study = gdiv.open_study(GLACIER, "paper", "twin", folder)
        self.masks = self.study.open("masks").load()
        self.ice: Mask = self.masks.glacier.values
        self._labels: dict[str, xr.Dataset] = {}
        self.images = stored(self.folder / "images", self._filter_scenes)

    def _filter_scenes(self) -> xr.Dataset:
        return chain.prepare_images(self.study.open("cube"), self.ice, self.study.profile.chain)

    def labels(self, name: str) -> xr.Dataset:
        """Match the clearest pairs of a set with Horn-Schunck."""

        def match() -> xr.Dataset:
            pairs = self.study.open("pairs").query("set == @name", local_dict={"name": name})
            pairs = pairs.nlargest(PAIRS[name], "clear").sort_index().reset_index(drop=True)
            stable, steps = self.masks.stable.values, self.study.profile.chain
            within = around_ice(self.ice, stable)
            return chain.label_pairs(self.images, pairs, stable, steps, within)

        if name not in self._labels:
            self._labels[name] = stored(self.folder / f"labels-{name}", match)
        return self._labels[name]

    @cached_property
    def held_out(self) -> Mask:
        """The windows for validation and test of the split by space."""
        inside = np.zeros_like(self.ice)
        for tile in list_tiles([(0, 1)], self.ice, SIDE, "space"):
            if tile.set != "train":
                inside[tile.row : tile.row + SIDE, tile.column : tile.column + SIDE] = True
        return inside

    def cut(self, profile: Profile) -> dict[str, Samples]:
        """Cut the tiles of a random split, without the labels of the held-out windows."""
        labels = self.labels("train").copy(deep=True)
        for name in ("u", "v"):
            labels[name].values[:, self.held_out] = np.nan
        steps = profile.chain.model_copy(update={"split": "random"})
        profile = profile.model_copy(update={"chain": steps})
        return chain.cut_tiles(self.images, labels, self.ice, profile)

    def test(self, name: str, side: int) -> Test:
        """Cut the tiles of one of the `TESTS`, with a margin up to the `side` of the training.

        The scored pixels are the same for every side, and those of seen ice in both years.
        """
        pairs, is_held_out = TESTS[name]
        labels = self.labels(pairs)
        chosen = np.linspace(0, labels.sizes["pair"] - 1, TEST_PAIRS).astype(int)
        labels = labels.isel(pair=chosen)
        where = self.ice & (self.held_out == is_held_out)
        windows = [
            (row, column)
            for row in range(0, where.shape[0] - SCORED, SCORED // 4)
            for column in range(0, where.shape[1] - SCORED, SCORED // 4)
            if where[row : row + SCORED, column : column + SCORED].mean() > 0.5
        ]
        drawn = np.random.default_rng(0).choice(windows, (TEST_PAIRS, TEST_TILES)).tolist()
        tiles = [Tile(pair, *at, 0, "test") for pair, own in enumerate(drawn) for at in own]
        arrays = chain.training_arrays(self.images, labels, where, reliable_only=False)
        labelled = Samples(*arrays, tiles, SCORED, margin=(side - SCORED) // 2)
        truth = read_truth(self.study.companions, self.images)
        exact = chain.true_tiles(labelled, with_true_motion(truth, labels))
        assert exact is not None, "a twin has a truth"
        return Test(labelled.spread(len(tiles)), exact.spread(len(tiles)))
