"""Lists of training tiles, and their division into training, validation and test.

A tile is an index and never stored; `gdiv.raft.pair_samples` cuts its pixels. Three splits:

- "random" assigns any tile to any set, so that tiles of different sets show the same ice. The paper
  does not state its split.
- "space" holds out one window rich in ice for test and one for validation, and drops every window
  that overlaps either, so that no pixel is in two sets.
- "date" assigns scenes to sets and drops pairs of two sets, so that no scene is in two sets.
"""

import itertools
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple, TypeAlias

import numpy as np

from gdiv.pixels.arrays import Mask

SETS = ("train", "validation", "test")
SPLITS = ("random", "space", "date")
#: Fraction held out for test, and fraction of the remainder held out for validation. A random split
#: then has the counts of the paper: 14,871 for training, 1,653 for validation and 1,836 for test.
HELD_OUT = 0.1
#: Minimum fraction of glacier in a tile.
MIN_ICE = 0.05
#: Distance between tiles, as a fraction of their side; gives the number of tiles in the paper.
TILE_STEP = Fraction(5, 16)
#: Quarter turns of a window.
TURNS = 4
#: Smallest side that `largest_tile_size` tries, in pixels.
MIN_TILE_SIZE = 48
#: Tile sizes are multiples of this many pixels, as the network pads its images to them.
TILE_SIZE_STEP = 8
#: Minimum number of remaining windows, relative to the maximum over all held-out choices.
MIN_REMAINING_FRACTION = 0.5
#: One in this many scenes is held out for validation, and as many for test.
HELD_OUT_SCENES = 4
#: Random divisions of the scenes that are compared.
DIVISIONS = 300
#: Upper left corner of a tile, (row, column).
Window: TypeAlias = tuple[int, int]


class Tile(NamedTuple):
    """Pair, upper left corner, counter-clockwise quarter turns and set (of `SETS`) of a sample."""

    pair: int
    row: int
    column: int
    turns: int
    set: str


def list_tiles(
    scenes: Sequence[tuple[int, int]], glacier: Mask, size: int, split: str, seed: int = 0
) -> list[Tile]:
    """List the tiles of `size` pixels that are at least 5 % glacier, for pairs of scene numbers.

    Each window is used in four rotations. For 256 pixels and the outline of the twin of Mer de
    Glace, this gives 108 tiles per pair and 18,360 for 170 pairs, as in the paper.
    """
    height, width = glacier.shape
    if size > min(height, width):
        raise ValueError(
            f"a tile of {size} pixels does not fit into images of {height} x {width}; "
            "use a smaller tile"
        )
    if split not in SPLITS:
        raise ValueError(f"unknown split {split!r}; choose from: {', '.join(SPLITS)}")
    ice = _ice_fractions(glacier, size)
    windows = [window for window, fraction in ice.items() if fraction >= MIN_ICE]
    rng = np.random.default_rng(seed)
    cuts = list(itertools.product(range(len(scenes)), windows, range(TURNS)))
    if split == "random":
        # Rounding up, and choosing test before validation, gives the counts of the paper.
        test = int(np.ceil(len(cuts) * HELD_OUT))
        validation = int(np.ceil((len(cuts) - test) * HELD_OUT))
        train = len(cuts) - test - validation
        names: list[str] = rng.permutation(np.repeat(SETS, (train, validation, test))).tolist()
    elif split == "space":
        window_sets = _hold_out_windows(windows, ice, size)
        names = [window_sets.get(window, "") for _, window, _ in cuts]
    else:
        pair_sets = _hold_out_scenes(scenes, rng)
        names = [pair_sets.get(pair, "") for pair, _, _ in cuts]
    tiles = [
        Tile(pair, *window, turns, name)
        for (pair, window, turns), name in zip(cuts, names, strict=True)
        if name
    ]
    if empty := [name for name in SETS if not any(tile.set == name for tile in tiles)]:
        advice = "use more scenes" if split == "date" else "use a smaller tile"
        raise ValueError(
            f"no tile of {size} pixels is left for {', '.join(empty)} under the {split} split; "
            f"{advice}"
        )
    return tiles


def largest_tile_size(
    scenes: Sequence[tuple[int, int]], glacier: Mask, size: int, split: str = "space"
) -> int:
    """Find the largest side up to `size` pixels for which a split leaves no set empty.

    Images with coarse pixels, such as Landsat's, are small and need smaller tiles.
    """
    for side in range(size, MIN_TILE_SIZE, -TILE_SIZE_STEP):
        try:
            list_tiles(scenes, glacier, side, split)
            return side
        except ValueError:
            continue
    list_tiles(scenes, glacier, MIN_TILE_SIZE, split)
    return MIN_TILE_SIZE


def _ice_fractions(glacier: Mask, size: int) -> dict[Window, float]:
    """Glacier fraction of each window; the last row and column of windows touch the edge."""
    step = max(int(size * TILE_STEP), 1)
    rows, columns = (
        sorted({*range(0, side - size + 1, step), side - size}) for side in glacier.shape
    )
    return {
        (row, column): glacier[row : row + size, column : column + size].mean()
        for row in rows
        for column in columns
    }


def _hold_out_windows(
    windows: list[Window], ice: dict[Window, float], size: int
) -> dict[Window, str]:
    """Hold out two disjoint windows, and train on those that overlap neither; empty if impossible.

    Among the choices that leave enough training windows, the poorer held-out one has the most ice.
    """
    corners = np.array(windows, int).reshape(-1, 2)
    fraction = np.array([ice[window] for window in windows])
    disjoint = (np.abs(corners[:, None] - corners[None]) >= size).any(-1)
    # For every two disjoint windows: the windows that overlap neither of them.
    counts = disjoint.astype(np.float32)
    left = np.where(disjoint, counts @ counts, 0)
    if not left.any():
        return {}
    poorer = np.minimum(fraction[:, None], fraction[None])
    allowed = (left > 0) & (left >= left.max() * MIN_REMAINING_FRACTION)
    best = np.where(allowed, poorer, -1).argmax()
    validation, test = np.unravel_index(best, left.shape)
    if fraction[validation] > fraction[test]:
        validation, test = test, validation
    training = disjoint[validation] & disjoint[test]
    sets = {windows[validation]: "validation", windows[test]: "test"}
    return sets | {window: "train" for window, free in zip(windows, training, strict=True) if free}


def _hold_out_scenes(scenes: Sequence[tuple[int, int]], rng: np.random.Generator) -> dict[int, str]:
    """Sets of pairs, by the division that fills all sets and trains on most; empty without one."""
    best: dict[int, str] = {}
    for _ in range(DIVISIONS):
        sets = _divide_scenes(scenes, rng)
        pairs = {
            number: sets[reference]
            for number, (reference, secondary) in enumerate(scenes)
            if sets[reference] == sets[secondary]
        }
        trained = list(pairs.values()).count("train")
        if set(pairs.values()) == set(SETS) and trained > list(best.values()).count("train"):
            best = pairs
    return best


def _divide_scenes(scenes: Sequence[tuple[int, int]], rng: np.random.Generator) -> dict[int, str]:
    """Set of each scene; references and secondaries are divided independently."""
    sets: dict[int, str] = {}
    for end in (0, 1):
        order = rng.permutation(sorted({pair[end] for pair in scenes}))
        held_out = max(len(order) // HELD_OUT_SCENES, 1)
        train = max(len(order) - 2 * held_out, 0)
        names = ["test"] * held_out + ["validation"] * held_out + ["train"] * train
        # A scene that occurs both as a secondary and as a reference keeps its set.
        for scene, name in zip(order, names, strict=False):
            sets.setdefault(int(scene), name)
    return sets
