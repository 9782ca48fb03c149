"""Real scenes that train the learned solver: textures, changes between dates, and labelled pairs.

Each glacier is a folder that `gdiv.open_stack` reads. Its stack's velocity is the label of its
pairs, and also one kind of drawn motion.
"""

import warnings
from itertools import combinations
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
import numpy.typing as npt
import xarray as xr

from gdiv.conventions import DAYS_PER_YEAR
from gdiv.files import replacing
from gdiv.flow.horn_schunck.warping import remove_motion
from gdiv.imagery.shift import MAX_SPREAD, MIN_BLOCKS, measure_shift
from gdiv.imagery.stack_files import open_stack
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.stack.velocity import velocity_from_stack
from gdiv.velocity.flags import has_flag

__all__ = ["GLACIERS", "LabelledPairs", "RealIce", "label_pairs", "open_real_ice", "patchwork"]

#: Swiss glaciers that may be trained on. Rhone and Zmutt are kept for scoring.
GLACIERS = ("brenay", "ferpecle", "forno", "lang", "mittelaletsch", "oberer-grindelwald", "ried")
#: Bands of 10 m.
BANDS = ("B08", "B02")
#: Largest stated error of a label, m/yr, and longest interval of a pair, years.
MAX_ERROR = 5.0
MAX_YEARS = 1.3
#: Most layers of a patchwork; about a dozen cover it.
LAYERS = 60


class RealIce(NamedTuple):
    """Scenes ``(scenes, bands, H, W)`` with their years and orbits, and the stack's px/yr."""

    images: Image
    years: npt.NDArray[np.float64]
    orbits: npt.NDArray[np.int64]
    velocity: Flow
    reliable: Mask


def open_real_ice(scenes: Path, folder: Path) -> RealIce:
    """Read the scenes of a glacier, and solve their stack unless `folder` has the solution."""
    cube = open_stack(scenes).load()
    path = folder / f"{scenes.name}.zarr"
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # the scenes have no stable ground
        if not path.exists():
            folder.mkdir(parents=True, exist_ok=True)
            with replacing(path) as partial:
                velocity_from_stack(cube).to_zarr(partial)
        stack = xr.open_zarr(path).load()
    doubted = has_flag(stack["flags"], "filled") | has_flag(stack["flags"], "stationary")
    return RealIce(
        cube.reflectance.sel(band=list(BANDS)).transpose("scene", "band", ...).values,
        (cube.time - cube.time[0]).values / np.timedelta64(1, "D") / DAYS_PER_YEAR,
        cube.orbit.values,
        np.stack([stack.vx, -stack.vy]) / np.float32(abs(cube.x[1] - cube.x[0])),
        (~doubted & (stack.v_error < MAX_ERROR) & cube.glacier).values,
    )


def _fine_spread(image: Image) -> float:
    """Mean difference of neighbouring pixels."""
    return float(np.nanmean(np.abs(np.diff(image)))) + 1e-9


def patchwork(glaciers: list[RealIce], side: int, changes: bool, rng: np.random.Generator) -> Image:
    """Cover a square with pieces of scenes, or of differences between two dates of a glacier.

    The scenes show only ice. Each piece therefore fills the gaps that the earlier ones left.
    """
    canvas = np.full((side, side), np.nan, np.float32)
    glacier, band = glaciers[rng.integers(len(glaciers))], rng.integers(len(BANDS))
    first, second = glacier.images[rng.choice(len(glacier.images), 2, replace=False), band]
    image = first / _fine_spread(first) - changes * second / _fine_spread(second)
    scale = rng.choice([1, 1, 1 / 2])  # pixels of 10 or 20 m
    image = cv2.resize(image, None, None, scale, scale, cv2.INTER_AREA)
    image = np.pad(image, side, constant_values=np.nan)
    known = np.argwhere(np.isfinite(image))
    for _ in range(LAYERS):
        canvas = np.rot90(canvas[:: rng.choice([-1, 1])], int(rng.integers(4)))
        gaps = np.flatnonzero(np.isnan(canvas))
        if not len(gaps):
            break
        row, column = rng.choice(known) - divmod(rng.choice(gaps), side)
        canvas = np.where(np.isnan(canvas), image[row : row + side, column : column + side], canvas)
    return np.nan_to_num((canvas - np.nanmean(canvas)) / np.nanstd(canvas))


class LabelledPairs(NamedTuple):
    """Near-infrared scenes, their pairs, and the label of each: NaN where the stack is in doubt."""

    images: Image
    pairs: list[tuple[int, int]]
    flows: Flow


def label_pairs(glacier: RealIce) -> LabelledPairs:
    """Label the pairs of one orbit that show a common shift once the stack's motion is removed."""
    images = np.ascontiguousarray(glacier.images[:, 0])
    pairs, flows = [], []
    for i, j in combinations(range(len(images)), 2):
        years = glacier.years[j] - glacier.years[i]
        if glacier.orbits[i] != glacier.orbits[j] or years > MAX_YEARS:
            continue
        flow = (years * glacier.velocity).astype(np.float32)
        shift = measure_shift(images[i], remove_motion(flow, images[j]), glacier.reliable)
        if shift["blocks"] >= MIN_BLOCKS and shift["shift_spread"] < MAX_SPREAD:
            flow += np.array([shift["shift_x"], shift["shift_y"]], np.float32)[:, None, None]
            pairs.append((i, j))
            flows.append(np.where(glacier.reliable, flow, np.float32("nan")))
    return LabelledPairs(images, pairs, np.array(flows))
