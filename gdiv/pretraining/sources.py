"""Training and validation pairs of the RAFT weights; `gdiv.pretraining.stages` describes them."""

from collections.abc import Mapping
from functools import cached_property, partial
from itertools import product
from pathlib import Path
from typing import NamedTuple

import numpy as np
import numpy.typing as npt
import rasterio
from tqdm import tqdm

from gdiv.base.files import hash_parts
from gdiv.catalog import load_catalog
from gdiv.flow.matchers.raft import shipped_network
from gdiv.flow.raft.hybrid import find_start
from gdiv.flow.training.loop import Draw
from gdiv.flow.training.renderer import PairRenderer, fractal_textures, spline_coefficients
from gdiv.flow.training.samples import Mixture, Samples, draw_prewarped
from gdiv.flow.training.scores import Sample
from gdiv.flow.training.tiles import TURNS, Tile
from gdiv.imagery.grid import study_grid
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.twin.scenes import render_twin
from gdiv.twin.truth import read_truth, true_displacement
from gdiv.validation.benchmark.textures import read_items

#: Side of a texture, in pixels.
TEXTURE_SIDE = 512
#: Number of random textures, and approximate number of textures from real scenes.
RANDOM_TEXTURES = 40
REAL_TEXTURES = 8
#: Seed of the random textures.
SEED = 1
#: Glaciers whose twins are used for training. The twin of Mer de Glace, and all scenes of it and of
#: Perito Moreno, are reserved for scoring.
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
#: Side of a sample, in pixels.
CROP = 96
#: Maximum displacement of pairs for the network that refines a start, in pixels.
REST_REACH = 24
#: Textures of the held-out pairs, and their seed.
HELD_OUT_TEXTURES = 12
HELD_OUT_SEED = 777


class Sources:
    """Samples of side `size` for a training stage; twins are rendered in `folder` on first use.

    `drawn` moves textures, also those of `scenes`, by a drawn flow. `drawn_rest` includes faster
    pairs and warps them back by the start of the refining network.
    """

    def __init__(self, folder: Path, scenes: Path | None, device: str, size: int = CROP) -> None:
        self.folder = folder
        self.device = device
        self.size = size
        textures = draw_textures(scenes)
        self.drawn: Draw = PairRenderer(textures, size, REACH, seed=1, device=device).draw
        fast = PairRenderer(textures, size, REST_REACH, seed=2, device=device)
        self.drawn_rest: Draw = partial(draw_prewarped, fast.draw, find_shipped_start)

    def mix(self, counts: Mapping[str, int]) -> Draw:
        """Mix sources, with the samples per batch by the name of each source's attribute."""
        return Mixture([(getattr(self, source), count) for source, count in counts.items()])

    @cached_property
    def twin_rest(self) -> Draw:
        """Pairs of twins, warped back by the start of the refining network."""
        return partial(draw_prewarped, self.twin, find_shipped_start)

    @cached_property
    def twin(self) -> Draw:
        """Pairs of all twins in equal parts, with their exact displacement."""
        parts: list[tuple[Draw, int]] = []
        for number, glacier in enumerate(tqdm(GLACIERS, desc="twins", unit="glacier")):
            images, pairs, flows, ice = twin_pairs(self.folder / "twin", glacier)
            windows = list_windows(ice, len(pairs), self.size)
            seed = TWIN_SEED + number
            samples = Samples(images, pairs, flows, windows, self.size, seed, self.device)
            parts.append((samples.draw, 1))
        return Mixture(parts)


def find_shipped_start(reference: Image, secondary: Image) -> Flow:
    """Find the start of the refining network (pixels), with the shipped weights."""
    return find_start(shipped_network(), reference, secondary)


def held_out(difficulty: float, seed: int, count: int = 32) -> list[Sample]:
    """Draw validation pairs from unseen textures; dates differ by up to `difficulty`, 0 to 1."""
    textures = fractal_textures(HELD_OUT_TEXTURES, HELD_OUT_SEED)
    return PairRenderer(textures, CROP, REACH, seed, difficulty).samples(count)


def draw_textures(scenes: Path | None) -> npt.NDArray[np.float32]:
    """Spline coefficients ``(N, 512, 512)`` of random textures, and of any in a folder of scenes.

    The real ones are repeated if there are fewer than about `REAL_TEXTURES`.
    """
    random = fractal_textures(RANDOM_TEXTURES, SEED)
    if scenes is None:
        return random
    real = _read_scene_textures(scenes)
    repeats = max(1, round(REAL_TEXTURES / len(real)))
    return np.concatenate([random, *[real] * repeats])


def _read_scene_textures(folder: Path) -> npt.NDArray[np.float32]:
    textures = []
    for image in read_scenes(folder, "nir08").values():
        upper_left = image[:TEXTURE_SIDE, :TEXTURE_SIDE]
        lower_right = image[-TEXTURE_SIDE:, -TEXTURE_SIDE:]
        for part in (upper_left, lower_right):
            padding = [(0, TEXTURE_SIDE - side) for side in part.shape]
            textures.append(spline_coefficients(np.pad(part, padding, mode="reflect")))
    return np.stack(textures)


def read_scenes(folder: Path, asset: str) -> dict[str, npt.NDArray[np.float32]]:
    """Read the digital numbers of a band by scene id, from the first item with that id and band."""
    images: dict[str, npt.NDArray[np.float32]] = {}
    for item in read_items(folder):
        if asset in item["assets"] and item["id"] not in images:
            with rasterio.open(folder / item["assets"][asset]["href"]) as file:
                images[item["id"]] = file.read(1).astype(np.float32)
    return images


def hash_scenes(folder: Path) -> dict[str, str]:
    """Hash the files whose textures are used for training, by their path, for the model card."""
    assets = [item["assets"] for item in read_items(folder)]
    files = [each["nir08"]["href"] for each in assets if "nir08" in each]
    return {file: hash_parts((folder / file).read_bytes())[:16] for file in files}


def render_glacier(folder: Path, glacier: str) -> Path:
    """Render the twin of a glacier of the catalog, unless it exists; return its subfolder."""
    entry = load_catalog().glaciers[glacier]
    grid = study_grid(entry.bbox, entry.crs)
    return render_twin(entry, grid, USABLE_SCENES, folder / glacier, TWIN_SEED).parent


class TwinPairs(NamedTuple):
    """Images and pairs of a twin, for `gdiv.flow.training.samples.Samples`."""

    images: npt.NDArray[np.float32]  # (scene, H, W), digital numbers; faulty scenes included
    pairs: list[tuple[int, int]]  # numbers of the reference and the secondary scene
    flows: npt.NDArray[np.float32]  # (pair, 2, H, W), px, with mis-registration; NaN over REACH
    ice: Mask  # moving ice


def twin_pairs(folder: Path, glacier: str) -> TwinPairs:
    """Load pairs of a glacier's twin with a separation of about one year."""
    twin = render_glacier(folder, glacier)
    truth = read_truth(twin)
    assert truth is not None, "the twin was rendered above together with its truth"
    images = read_scenes(twin, "nir")
    names = list(images)
    days = truth.day.sel(scene=names).values
    every_pair = product(range(len(days)), repeat=2)
    pairs = [(i, j) for i, j in every_pair if MIN_DAYS < days[j] - days[i] < MAX_DAYS][::PAIR_STEP]
    flows = np.stack([np.stack(true_displacement(truth, names[i], names[j])) for i, j in pairs])
    too_long = np.hypot(flows[:, 0], flows[:, 1]) > REACH
    flows[np.broadcast_to(too_long[:, None], flows.shape)] = np.nan
    ice = np.hypot(truth.vx, truth.vy).values > 0
    return TwinPairs(np.stack(list(images.values())), pairs, flows, ice)


def list_windows(ice: Mask, pairs: int, size: int) -> list[Tile]:
    """List the overlapping windows of all pairs with enough ice, each in four rotations."""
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
