"""Training pairs of the learned solver, made from scenes of real glaciers.

Each glacier is a folder that `gdiv.open_stack` reads. Its stack's velocity is the label of its
real pairs. Synthetic pairs are its textures, moved by drawn fields of four kinds, one of which is
that velocity. Between the dates, part of the texture is replaced by real changes of other places,
shading stays in place while the ice moves, and `gdiv.flow.training.draws` adds weather. Hard pairs
also have faster ice, weak texture, shadows and snow that move, and the defects of sensors and
files. All ranges were chosen by eye. The benchmark draws its fields and changes with other code,
from other textures.
"""

import warnings
from collections.abc import Sequence
from itertools import combinations
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
import numpy.typing as npt
import torch
import xarray as xr
from numpy.random import Generator

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.files import replacing
from gdiv.flow.training.draws import RandomDraws, degrade, draw_motion
from gdiv.imagery.local.stack import open_stack
from gdiv.imagery.shifts import MAX_SPREAD, MIN_BLOCKS, measure_shift
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.images.contrast import gaussian_blur
from gdiv.images.sampling import pixel_grid
from gdiv.images.textures import fractal_texture
from gdiv.images.warping import remove_motion
from gdiv.validation.real_data.sets import STACKS, fetch_together
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.stack.product import velocity_from_stack

#: Swiss glaciers that may be trained on. Rhone and Zmutt are kept for scoring.
GLACIERS = ("brenay", "ferpecle", "forno", "lang", "mittelaletsch", "oberer-grindelwald", "ried")
#: Bands of 10 m.
BANDS = ("B08", "B02")
#: Largest stated error of a label, m/yr, and longest interval of a pair, years.
MAX_ERROR = 5.0
MAX_YEARS = 1.3
#: Most layers of a patchwork; about a dozen cover it.
LAYERS = 60
#: Side of a texture in pixels; numbers of real and of random surfaces, and of real changes.
TEXTURE = 256
SURFACES, FRACTALS, CHANGES = 300, 100, 100
#: Probabilities of tongues, of branching ice, of a real glacier's field and of a moving frame.
KINDS = (0.35, 0.35, 0.2, 0.1)


class RealIce(NamedTuple):
    """Scenes ``(scenes, bands, H, W)`` with their years and orbits, and the stack's px/yr."""

    images: Image
    years: npt.NDArray[np.float64]
    orbits: npt.NDArray[np.int64]
    velocity: Flow
    reliable: Mask


def fetch_glaciers() -> Path:
    """Return a folder with the scenes of all `GLACIERS`."""
    return fetch_together(*(STACKS[name] for name in GLACIERS)) / "swiss"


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
    return RealIce(
        cube.reflectance.sel(band=list(BANDS)).transpose("scene", "band", ...).values,
        (cube.time - cube.time[0]).values / np.timedelta64(1, "D") / DAYS_PER_YEAR,
        cube.orbit.values,
        np.stack([stack.vx, -stack.vy]) / np.float32(abs(cube.x[1] - cube.x[0])),
        is_trusted(stack["flags"]) & (stack.v_error < MAX_ERROR).values,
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


def log_uniform(low: float, high: float, rng: Generator) -> float:
    """Draw a number whose logarithm is uniform."""
    return float(low * (high / low) ** rng.random())


def smooth_noise(side: int, length: float, rng: Generator) -> Image:
    """Smooth noise of about unit spread, with independent values `length` pixels apart."""
    nodes = rng.standard_normal((int(side / length) + 6,) * 2, np.float32)
    x, y = pixel_grid((side, side), np.float32) / np.float32(length) + np.float32(2 + rng.random())
    waves = cv2.remap(2 * gaussian_blur(nodes, 0.6), x, y, cv2.INTER_CUBIC)
    return gaussian_blur(waves, min(length / 8, 2))


def _read_at(image: Image, points: Image) -> Image:
    """Interpolate an image, mirrored at its borders, at the points ``(dates, 2, H, W)``."""
    return np.stack(
        [cv2.remap(image, x, y, cv2.INTER_LANCZOS4, None, cv2.BORDER_REFLECT) for x, y in points]
    )


def branching_flow(side: int, reach: float, rng: Generator) -> Flow:
    """Ice that follows the contours of smooth fields, with margins from sharp to soft."""
    half_width = log_uniform(2.5, 40, rng)
    fastest = min(log_uniform(0.5, 1.5 * reach, rng), 1.5 * half_width, reach)
    flow = np.zeros((2, side, side), np.float32)
    for _ in range(rng.integers(1, 4)):
        level = smooth_noise(side, max(3 * half_width, rng.uniform(25, 70)), rng)
        level -= level[tuple(rng.integers(side // 4, 3 * side // 4, 2))]
        down, along = np.gradient(level)
        slope = np.hypot(down, along) + 1e-6
        width = half_width * np.exp(0.35 * smooth_noise(side, log_uniform(12, 60, rng), rng))
        depth = width - np.abs(level) / (0.5 * slope + 0.5 * slope.mean())
        slip, power = rng.random() ** 1.5, log_uniform(1.5, 8, rng)
        profile = 1 - (1 - slip) * np.clip(1 - depth / width, 0, 1) ** power
        speed = np.exp(rng.uniform(0, 1) * smooth_noise(side, log_uniform(15, 80, rng), rng))
        speed *= profile * np.clip(depth / rng.uniform(0.5, 4), 0, 1) / speed[depth > 0].max()
        own = fastest * speed * np.stack([down, -along]) / (slope + 0.1 * slope.mean())
        flow = np.where(speed * fastest > np.hypot(*flow), own, flow)
        half_width, fastest = half_width * rng.uniform(0.5, 1), fastest * rng.uniform(0.3, 1)
    return flow


def glacier_flow(
    glacier: RealIce,
    side: int,
    reach: float,
    rng: Generator,
    zooms: tuple[float, float] = (0.15, 1.5),
) -> Flow:
    """The outline and the velocity of a real glacier, at another size and speed."""
    zoom, angle = log_uniform(*zooms, rng), rng.uniform(0, 2 * np.pi)
    turn = np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    centre = rng.choice(np.argwhere(glacier.reliable))[::-1]
    mapping = np.column_stack([turn / zoom, centre - turn @ np.full(2, side / 2 / zoom)])
    u, v = (
        cv2.warpAffine(each, mapping, (side, side), flags=cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP)
        for each in np.nan_to_num(glacier.velocity)
    )
    flow = np.tensordot(turn.T, [gaussian_blur(u, 0.7), gaussian_blur(v, 0.7)], 1)
    fastest = min(log_uniform(0.7, 1.5 * reach, rng), 40 * zoom, reach)
    return np.asarray(flow * fastest / (np.hypot(*flow).max() + 1e-6), np.float32)


def frame_flow(side: int, reach: float, rng: Generator) -> Flow:
    """Motion of the whole frame: a shift, with or without smooth waves."""
    length = log_uniform(0.05, reach, rng)
    waves = np.stack([smooth_noise(side, log_uniform(15, 120, rng), rng) for _ in "uv"])
    amplitude = (rng.random() < 0.7) * min(length * rng.uniform(0, 0.5), 3)
    return np.asarray(amplitude * waves + length * rng.uniform(-0.8, 0.8, (2, 1, 1)), np.float32)


def _hasten(motion: Flow, reach: float, rng: Generator) -> Flow:
    """Scale a field until its strongest shear is near the limit of what can be matched."""
    shear = np.linalg.norm(np.gradient(motion[:, ::4, ::4], 4, axis=(1, 2)), axis=(0, 1)).max()
    factor = min(
        log_uniform(0.5, 2.5, rng) / (shear + 1e-6), reach / (np.hypot(*motion).max() + 1e-6)
    )
    return motion * np.float32(max(factor, 1))


def _move_covers(scene: Image, rng: Generator) -> Image:
    """Add shadows and snow whose edges move between the dates, and not as the ice does."""
    side = scene.shape[-1]
    for is_snow in np.flatnonzero(rng.random(2) < (0.2, 0.08)):
        ridges = smooth_noise(side + 48, log_uniform(25, 120, rng), rng) - rng.uniform(-0.3, 1.2)
        ridges += rng.uniform(0, 0.15) * smooth_noise(side + 48, log_uniform(3, 12, rng), rng)
        top, left = 24 + (log_uniform(2, 24, rng) * rng.uniform(-1, 1, 2)).astype(int)
        edges = np.stack([ridges[y:, x:][:side, :side] for y, x in ((24, 24), (top, left))])
        cover = rng.uniform(0.3, 0.9) * np.clip(edges * log_uniform(3, 60, rng), 0, 1)
        scene = scene + cover * ((1 if is_snow else -1) * log_uniform(1.5, 6, rng) - scene)
    return scene


def _add_defects(pair: Image, rng: Generator) -> Image:
    """Add stripes of a detector, the blur of an enlargement, and the blocks of JPEG."""
    has_stripes, is_enlarged, is_compressed = rng.random(3) < (0.08, 0.12, 0.1)
    sigma, quality, side = rng.uniform(0.5, 1.3), int(rng.integers(30, 95)), pair.shape[-1]
    images = []
    for image in np.nan_to_num(pair):
        if has_stripes:
            stripes = smooth_noise(side, log_uniform(1.5, 8, rng), rng)[0]
            image = image + log_uniform(0.02, 0.2, rng) * image.std() * stripes
        if is_enlarged:
            image = gaussian_blur(image, sigma)
        if is_compressed:
            levels = 128 + log_uniform(6, 40, rng) * (image - image.mean()) / (image.std() + 1e-9)
            settings = [cv2.IMWRITE_JPEG_QUALITY, quality]
            file = cv2.imencode(".jpg", levels.clip(0, 255).astype(np.uint8), settings)[1]
            image = cv2.imdecode(file, cv2.IMREAD_GRAYSCALE)
        images.append(image)
    return np.where(np.isnan(pair), pair, np.array(images, np.float32))


class MovedIce:
    """Pairs with exact motion; a pair is a pure function of its number and its size."""

    def __init__(self, glaciers: list[RealIce], seed: int = 0, hard: bool = False) -> None:
        rng = np.random.default_rng(seed)
        self._glaciers = [each for each in glaciers if each.reliable.any()]
        self._seed, self._hard = seed, hard
        self._surfaces = [patchwork(glaciers, TEXTURE, False, rng) for _ in range(SURFACES)]
        self._surfaces += [
            fractal_texture(TEXTURE, rng.uniform(0.4, 2.2), rng, rng.uniform(1, 1.8))
            for _ in range(FRACTALS)
        ]
        self._changes = [patchwork(glaciers, TEXTURE, True, rng) for _ in range(CHANGES)]

    def draw(
        self, numbers: Sequence[int], side: int, reach: float, far: bool = False
    ) -> tuple[torch.Tensor, torch.Tensor]:
        """Draw images ``(B, 2, side, side)`` and their flows of at most about `reach` px.

        With `far`, the ice is wide and the longest motion is at least a third of the reach.
        """
        generators = [np.random.default_rng([self._seed, number]) for number in numbers]
        move = self._far_motion if far else self._motion
        parts = []
        for rng in generators:
            motion = move(side, reach, rng)
            if self._hard and rng.random() < 0.3:
                motion = _hasten(motion, reach, rng)
            parts.append(self._scene(motion, rng))
        scenes, flows = zip(*parts, strict=True)
        draws = RandomDraws(generators, "cpu")
        difficulty = draws.uniform(0, 1) ** 1.5
        dates = torch.from_numpy(np.stack(scenes)).chunk(2, dim=1)
        gaps = [date.isnan() for date in dates]
        images = [degrade(date.nan_to_num(), difficulty, draws) for date in dates]
        pairs = torch.cat(images, 1).masked_fill(torch.cat(gaps, 1), torch.nan)
        if self._hard:
            pairs = torch.from_numpy(np.stack(list(map(_add_defects, pairs.numpy(), generators))))
        return pairs, torch.from_numpy(np.stack(flows))

    def _motion(self, side: int, reach: float, rng: Generator) -> Flow:
        """Motion of ice, which is exactly zero on stable ground."""
        kind = rng.choice(len(KINDS), p=KINDS)
        if kind == 3:
            return frame_flow(side, reach, rng)
        if kind == 0:
            flow = draw_motion(side, reach, RandomDraws([rng], "cpu"))[0].numpy()
            slowest = np.unravel_index(
                np.abs(np.gradient(flow, axis=1)).sum(0).argmin(), (side,) * 2
            )
            ground = flow[:, *slowest]  # the mis-registration, if there is stable ground
            return flow - (np.hypot(*ground) < 1) * ground[:, None, None]
        if kind == 1:
            flow = branching_flow(side, reach, rng)
        else:
            flow = glacier_flow(self._glaciers[rng.integers(len(self._glaciers))], side, reach, rng)
        length = log_uniform(1.5, 12, rng)
        roughness = np.minimum(rng.uniform(0, 0.3) * np.hypot(*flow), 0.15 * length)
        return flow + roughness * np.stack([smooth_noise(side, length, rng) for _ in "uv"])

    def _far_motion(self, side: int, reach: float, rng: Generator) -> Flow:
        """Motion of the whole frame, or of ice that is twice as wide as usual."""
        longest, angle = rng.uniform(1 / 3, 1.05) * reach, rng.uniform(0, 2 * np.pi)
        if rng.random() < 0.4:
            drift = longest * np.array([np.cos(angle), np.sin(angle)], np.float32)
            return self._motion(side, 4, rng) + drift[:, None, None]
        small = draw_motion(side // 2, 20, RandomDraws([rng], "cpu"))[0].numpy()
        flow = np.array([cv2.resize(each, (side, side)) for each in small])
        return flow * np.float32(min(longest / np.hypot(*flow).max(), 8))

    def _scene(self, motion: Flow, rng: Generator) -> tuple[Image, Flow]:
        """Both dates before the weather, with about unit spread, and the flow between them."""
        side = motion.shape[-1]
        shift = rng.normal(0, log_uniform(0.02, 0.7, rng), (2, 1, 1)).astype(np.float32)
        grid = pixel_grid((side, side), np.float32)
        moving, still = np.stack([grid + motion + shift, grid]), np.stack([grid + shift, grid])
        is_ice = (np.hypot(*motion) > 1e-3).astype(np.float32)
        ice = gaussian_blur(is_ice, 0.7)
        scene = read_texture(self._surfaces, moving, rng)
        if rng.random() < 0.4:  # rock does not look like ice
            rock = (
                log_uniform(0.5, 3, rng) * read_texture(self._surfaces, still, rng) + rng.normal()
            )
            scene = (ice * scene + (1 - ice) * rock) / (ice * scene + (1 - ice) * rock).std()
        detail = np.sqrt(gaussian_blur((scene[1] - gaussian_blur(scene[1], 2)) ** 2, 12))

        def like_scene(layers: Image, low: float, high: float) -> Image:
            """Scale layers to a varying fraction of the scene's detail."""
            own = np.sqrt(np.mean((layers[0] - gaussian_blur(layers[0], 2)) ** 2)) + 1e-6
            varied = np.exp(rng.uniform(0, 0.7) * smooth_noise(side, log_uniform(15, 60, rng), rng))
            return np.asarray(layers * (log_uniform(low, high, rng) / own * varied * detail), "f4")

        if rng.random() < 0.9:
            source = self._changes if rng.random() < 0.6 else self._surfaces
            change = np.concatenate([read_texture(source, still[1:], rng) for _ in range(2)])
            if rng.random() < 0.5:  # only fine detail changes
                sigma = log_uniform(1, 5, rng)
                change -= np.stack([gaussian_blur(each, sigma) for each in change])
            scene += like_scene(change, 0.1, 0.9) * np.maximum(ice, rng.random() ** 2)
        if rng.random() < 0.3:  # shading stays in place
            sigma = log_uniform(0.5, 2.5, rng)
            shading = np.stack(
                [gaussian_blur(each, sigma) for each in read_texture(self._surfaces, still, rng)]
            )
            scene += like_scene(shading, 0.2, 1.2)
        if self._hard:
            if rng.random() < 0.2:  # firn and water have little texture
                weak = np.clip(
                    smooth_noise(side, log_uniform(25, 90, rng), rng) + rng.normal(), 0, 1
                )
                scene *= log_uniform(0.07, 0.6, rng) ** _read_at(weak, moving)
            scene = _move_covers(scene, rng)
        if rng.random() < 0.1:  # the scenes are masked to the ice
            scene[:, gaussian_blur(is_ice, log_uniform(1, 6, rng)) < 0.05] = np.nan
        return scene, motion + shift


def read_texture(textures: list[Image], points: Image, rng: Generator) -> Image:
    """A random texture, rotated and scaled, at the points ``(dates, 2, H, W)``."""
    texture = textures[rng.integers(len(textures))]
    angle, scale = rng.uniform(0, 2 * np.pi), 1.1 * log_uniform(0.4, 1, rng) ** rng.random()
    turn = scale * np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    places = np.einsum("ij,djhw->dihw", turn.astype("f4"), points - points.shape[-1] / 2)
    places += rng.uniform(0.3, 0.7, (2, 1, 1)).astype("f4") * TEXTURE
    return _read_at(texture, places)
