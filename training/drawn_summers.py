"""Training pairs of composites: synthetic ones with exact motion, and real ones with labels.

Each date has two images, the moving texture and the whole contrast. Ranges were chosen by eye.
"""

from dataclasses import replace

import cv2
import numpy as np
import xarray as xr
from numpy.random import Generator

from gdiv.flow.training.samples import Samples
from gdiv.imagery.local.own_data import standardise_cube
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.images.contrast import gaussian_blur, local_contrast
from gdiv.images.sampling import pixel_grid
from gdiv.pretraining.sources import list_windows
from gdiv.velocity.stack.composites.averaging import (
    average_summer,
    register_scenes,
    stationary_part,
)
from gdiv.velocity.stack.inputs.scenes import DETAIL
from gdiv.velocity.stack.product import describe_problem
from training import real_ice
from training.real_ice import RealIce, log_uniform, read_texture, smooth_noise

#: Side of a sample, and the longest motion in it, pixels. Faster ice blurs its composites.
SIDE, REACH = 96, 12.0
#: Range of the size of a real glacier's field; composites do not resolve narrower ice.
ZOOMS = (0.5, 1.5)
#: Selections of the scenes of a real glacier, and the share of the scenes in each.
SELECTIONS, KEPT = 6, 0.75


class DrawnSummers:
    """Real textures that move, fade and lie on a stationary layer, for two to five summers."""

    def __init__(self, glaciers: list[RealIce], textures: int = real_ice.SURFACES) -> None:
        rng = np.random.default_rng(0)
        self._glaciers = [each for each in glaciers if each.reliable.any()]
        self._textures = [
            local_contrast(real_ice.patchwork(glaciers, real_ice.TEXTURE, False, rng), DETAIL)
            for _ in range(textures)
        ]

    def __getitem__(self, number: int) -> tuple[Image, Flow]:
        """Draw images (4, SIDE, SIDE) and their flow; a pure function of the number."""
        rng = np.random.default_rng(number)
        flow, ice = self._draw_flow(rng)
        count = int(rng.choice([2, 3, 3, 4, 4, 4, 5]))
        first = int(rng.integers(count - 1))
        summers = self._draw_summers(flow, np.arange(count) - first - 1, rng)
        images = []
        for contrast in summers[first : first + 2]:
            others = (summers.sum(0) - contrast) / (count - 1)
            images += [contrast - stationary_part(contrast, others, ice), contrast]
        return np.where(ice, images, np.float32("nan")), flow

    def _draw_flow(self, rng: Generator) -> tuple[Flow, Mask]:
        kind = rng.random()
        if kind < 0.55:
            glacier = self._glaciers[rng.integers(len(self._glaciers))]
            flow = real_ice.glacier_flow(glacier, SIDE, REACH, rng, ZOOMS)
        elif kind < 0.8:
            narrow = real_ice.branching_flow(SIDE // 2, REACH, rng)
            flow = np.array([cv2.resize(each, (SIDE, SIDE)) for each in narrow], np.float32)
        else:
            flow = real_ice.frame_flow(SIDE, REACH, rng)
        # An outline may include ice that is dead.
        moves = (np.hypot(*flow) > 1e-3).astype(np.float32)
        fastest = REACH * rng.random() ** 1.5
        flow = flow * np.float32(fastest / (np.hypot(*flow).max() + 1e-6))
        return flow, gaussian_blur(moves, log_uniform(0.3, 6, rng)) > 0.05

    def _draw_summers(self, flow: Flow, years: np.ndarray, rng: Generator) -> Image:
        """Draw the contrast of each summer; the flow leads from the year -1 to the year 0."""
        grid = pixel_grid((SIDE, SIDE), np.float32)
        times = years[:, None, None, None].astype(np.float32)

        def read(points: Image) -> Image:
            return read_texture(self._textures, points.astype(np.float32), rng)

        def strength(low: float, high: float) -> Image:
            """A factor that varies with the place, and less with the summer."""
            noise = [smooth_noise(SIDE, log_uniform(15, 60, rng), rng) for _ in range(3)]
            own = np.tensordot(rng.normal(0, 0.25, (len(years), 3)), noise, 1)
            return np.asarray(log_uniform(low, high, rng) * np.exp(0.4 * noise[0] + own), "f4")

        # Two textures take turns, so that the moving layer fades; a summer's motion blurs it.
        phase = times[:, 0] * rng.uniform(0, 0.7)
        blur = rng.uniform(0, 0.1)
        paths = np.vstack([grid - (times + each) * flow for each in (-blur, blur)])
        old, new = (np.mean(np.split(read(paths), 2), 0) for _ in range(2))
        moving = np.cos(phase) * old + np.sin(phase) * new
        shading = read(grid + rng.normal(0, rng.uniform(0, 0.3), (len(years), 2, 1, 1)))
        weather = np.vstack([read(grid[None]) for _ in years])
        weather += rng.uniform(0, 0.5) * rng.standard_normal(weather.shape, np.float32)
        stays = strength(0.3, 2.2) * (rng.random() < 0.85)
        summers = strength(0.35, 2) * moving + stays * shading + weather
        spreads = [np.sqrt(gaussian_blur(each**2, 3) + 1e-3) for each in summers]
        return np.asarray(0.5 * summers / spreads, np.float32)


def label_summers(cube: xr.Dataset, glacier: RealIce) -> Samples:
    """Cut windows from the composites of successive summers, labelled by their stack.

    Each pair also runs backwards, so that the look of the ice does not give its direction.
    """
    cube = standardise_cube(cube)
    masks = cube.glacier.values, cube.stable.values
    registered = register_scenes(describe_problem(cube), cube.reflectance.values, *masks)
    if registered is None:
        raise ValueError("fewer than two scenes of a glacier show its ice")
    scenes = registered.scenes
    velocity = np.where(glacier.reliable, glacier.velocity, np.float32("nan"))
    rng = np.random.default_rng(0)
    images: list[list[Image]] = []
    pairs, flows = [], []
    for _ in range(SELECTIONS):
        kept = rng.random(len(scenes.years)) < KEPT
        some = replace(scenes, images=scenes.images * kept[:, None, None])
        summers = [average_summer(some, season) for season in np.unique(scenes.seasons[kept])]
        for n in range(len(summers) - 1):
            flow = velocity * (summers[n + 1].date - summers[n].date)
            first = len(images) + n
            pairs += [(first, first + 1), (first + 1, first)]
            flows += [flow, -flow]
        images += [[each.contrast - each.stationary, each.contrast] for each in summers]
    tiles = list_windows(glacier.reliable, len(pairs), SIDE)
    on_ice = np.where(scenes.ice, images, np.float32("nan"))
    return Samples(on_ice, pairs, np.array(flows), tiles, SIDE)
