"""Pairs of synthetic twins that train the shipped weights, with their displacement."""

from pathlib import Path
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

from gdiv.catalog import load_catalog
from gdiv.flow.training.tiles import Tile
from gdiv.imagery.grid import study_grid
from gdiv.images.arrays import Mask
from gdiv.pretraining.textures import read_scenes
from gdiv.twin.scenes import render_twin
from gdiv.twin.truth import read_truth, true_displacement

__all__ = [
    "GLACIERS",
    "REACH",
    "TWIN_SEED",
    "TwinPairs",
    "list_windows",
    "render_glacier",
    "twin_pairs",
]

#: Glaciers whose twins are used for training.
GLACIERS = ("argentiere", "tasman")
#: Seed of their twins, different from that of studies.
TWIN_SEED = 11
#: Number of clear scenes of a twin in each season year.
USABLE_SCENES = [2, 3, 3]
#: Range of the time separation of pairs of a twin, days; one in `PAIR_STEP` pairs is used.
MIN_DAYS = 200
MAX_DAYS = 500
PAIR_STEP = 3
#: Maximum displacement, in pixels.
REACH = 16

#: Number of windows of a pair per side of a window.
WINDOWS_PER_SIDE = 4
#: Minimum ice fraction of a window.
MIN_ICE = 0.2
#: Quarter turns of a window.
TURNS = 4


def render_glacier(folder: Path, glacier: str) -> Path:
    """Render the twin of a glacier, unless it already exists.

    Parameters
    ----------
    folder : Path
        Folder of the twins.
    glacier : str
        Key of the catalog.

    Returns
    -------
    Path
        Folder of this twin.
    """
    entry = load_catalog().glaciers[glacier]
    grid = study_grid(entry.bbox, entry.crs)
    return render_twin(entry, grid, USABLE_SCENES, folder / glacier, TWIN_SEED).parent


class TwinPairs(NamedTuple):
    """Pairs of a twin with their displacement, for `gdiv.flow.training.samples.Samples`.

    Attributes
    ----------
    images : ndarray, shape (scene, H, W)
        Digital numbers, float32, including cloudy, snow-covered and misregistered scenes.
    pairs : list of (int, int)
        Numbers of the reference and the secondary scene of each pair.
    flows : ndarray, shape (pair, 2, H, W)
        Displacement of the image in pixels, mis-registration included; NaN beyond 16 pixels.
    ice : ndarray, shape (H, W)
        True on moving ice.
    """

    images: npt.NDArray[np.float32]
    pairs: list[tuple[int, int]]
    flows: npt.NDArray[np.float32]
    ice: Mask


def twin_pairs(folder: Path, glacier: str) -> TwinPairs:
    """Load pairs of a glacier's twin with a separation of about one year.

    Parameters
    ----------
    folder : Path
        Folder of the twins.
    glacier : str
        Key of the catalog.

    Returns
    -------
    TwinPairs
        Images, pairs, flows and ice.
    """
    twin = render_glacier(folder, glacier)
    truth = read_truth(twin)
    assert truth is not None, "the twin was rendered above together with its truth"
    images = read_scenes(twin, "nir")
    names = list(images)
    pairs = _choose_pairs(truth.day.sel(scene=names).values)
    flows = np.stack([np.stack(true_displacement(truth, names[i], names[j])) for i, j in pairs])
    too_long = np.hypot(flows[:, 0], flows[:, 1]) > REACH
    flows[np.broadcast_to(too_long[:, None], flows.shape)] = np.nan
    ice = np.hypot(truth.vx, truth.vy).values > 0
    return TwinPairs(np.stack(list(images.values())), pairs, flows, ice)


def _choose_pairs(days: npt.NDArray[np.number]) -> list[tuple[int, int]]:
    """Choose one in three pairs of scenes about a year apart, from the day of each scene."""
    scenes = range(len(days))
    a_year_apart = [
        (i, j) for i in scenes for j in scenes if MIN_DAYS < days[j] - days[i] < MAX_DAYS
    ]
    return a_year_apart[::PAIR_STEP]


def list_windows(ice: Mask, pairs: int, size: int) -> list[Tile]:
    """List the windows of all pairs that are more than 20 % ice, each in four rotations.

    Parameters
    ----------
    ice : ndarray, shape (H, W)
        True on ice.
    pairs : int
        Number of pairs.
    size : int
        Side of the windows, in pixels; they are spaced by a quarter of it.

    Returns
    -------
    list of Tile
        The windows.
    """
    height, width = ice.shape
    corners = [
        (row, column)
        for row in range(0, height - size + 1, size // WINDOWS_PER_SIDE)
        for column in range(0, width - size + 1, size // WINDOWS_PER_SIDE)
        if ice[row : row + size, column : column + size].mean() > MIN_ICE
    ]
    return [
        Tile(pair, row, column, turns, "train")
        for pair in range(pairs)
        for row, column in corners
        for turns in range(TURNS)
    ]
