"""First estimate of where the scenes lie: a shift per scene, and a fixed map per orbit."""

from dataclasses import dataclass, replace

import cv2
import numpy as np
from scipy import ndimage

from gdiv.images.arrays import Image, Mask, Series
from gdiv.images.sampling import pixel_grid
from gdiv.stack.scenes import Pairs, Scenes, blur, in_parallel, pool, spread
from gdiv.stack.search import CELL, correlate_cells

__all__ = ["MAP_CELL", "SHIFT_SPREAD", "Placement", "find_placement", "has_stable_ground"]

#: Largest shift between two scenes, pixels.
REACH = 5
#: Expected shift of a scene, pixels; Sentinel-2's before 2021.
SHIFT_SPREAD = 0.5
#: Fewest cells of stable ground on which scenes are registered.
MIN_STABLE = 25
#: Weight of the shift of a pair per unit of its correlation above chance, 1 / pixel.
PRECISION = 200
CHANCE = 0.02
#: Side of the cells of an orbit's map, pixels, and sigma of its window, cells.
MAP_CELL = CELL
MAP_WINDOW = 2.0


@dataclass(frozen=True)
class Placement:
    """Where scenes show a point, relative to its place; pixels, to the right and down."""

    shifts: Series  # (scenes, 2)
    maps: Image  # (orbits, rows, columns, 2); that of the first orbit is zero

    def apply(self, scenes: Scenes) -> Scenes:
        """Resample the scenes, so that a point that stays has one position in all."""
        shape = scenes.ice.shape
        everywhere = np.ones(self.maps.shape[1:3], bool)
        grid = pixel_grid((shape[0], shape[1]), np.float32)
        maps = (spread(each, everywhere, MAP_CELL, shape) for each in self.maps)
        grids = [np.ascontiguousarray(grid + np.moveaxis(each, -1, 0)) for each in maps]

        def resample(scene: int) -> Image:
            x, y = grids[scenes.orbits[scene]] + self.shifts[scene, :, None, None].astype(
                np.float32
            )
            return np.asarray(cv2.remap(scenes.images[scene], x, y, cv2.INTER_CUBIC), np.float32)

        return replace(
            scenes, images=np.stack(list(in_parallel(resample, range(len(self.shifts)))))
        )


def find_placement(scenes: Scenes, pairs: Pairs) -> Placement:
    """Register the scenes of each orbit on stable ground or on the ice, and then the orbits."""
    target = scenes.stable if has_stable_ground(scenes) else scenes.ice
    maps = np.zeros((scenes.orbits.max() + 1, *pool(target, MAP_CELL).shape, 2), np.float32)
    within = [(i, j) for i, j in pairs if scenes.orbits[i] == scenes.orbits[j]]
    placement = Placement(_find_shifts(scenes, within, target), maps)
    if len(maps) > 1:
        placed = placement.apply(scenes)
        for orbit in range(1, len(maps)):
            maps[orbit] = _find_map(placed, pairs, orbit)
    return placement


def has_stable_ground(scenes: Scenes) -> bool:
    """Check that enough stable ground is visible to register on it."""
    return bool((pool(scenes.stable, CELL) == 1).sum() >= MIN_STABLE)


def _trust(scenes: Scenes, first: int, second: int) -> float:
    """Weight of a pair; the ice moves little in a short interval."""
    return 1 / (1 + 10 * abs(scenes.interval((first, second))))


def _find_shifts(scenes: Scenes, pairs: Pairs, target: Mask) -> Series:
    """Shifts that best explain those of the pairs."""
    unit = np.eye(len(scenes.times))
    cells = pool(target, CELL) > 0
    rows, values = [*unit / SHIFT_SPREAD], [np.zeros(2)] * len(unit)
    for i, j in pairs:
        each = correlate_cells(scenes.images[i] * target, scenes.images[j], cells, REACH, 0)
        shift, height = _peaks(each.mean(0))
        weight = PRECISION * max(float(height) - CHANCE, 0) * _trust(scenes, i, j) ** 0.5
        rows.append(weight * (unit[j] - unit[i]))
        values.append(weight * shift)
    return np.linalg.lstsq(np.array(rows), np.array(values), rcond=None)[0]


def _find_map(scenes: Scenes, pairs: Pairs, orbit: int) -> Image:
    """False motion of an orbit against the first, from errors of the elevation model."""
    cells = pool(np.asarray(scenes.images.any(0)), CELL) > 0
    total = np.zeros((*cells.shape, 2 * REACH + 1, 2 * REACH + 1), np.float32)
    for pair in pairs:
        i, j = sorted(pair, key=lambda scene: scenes.orbits[scene])
        if (scenes.orbits[i], scenes.orbits[j]) == (0, orbit):
            each = correlate_cells(scenes.images[i], scenes.images[j], cells, REACH)
            total[cells] += _trust(scenes, i, j) * np.maximum(each, 0) ** 2
    shifts, heights = _peaks(np.sqrt(blur(total, MAP_WINDOW)))
    weight = np.maximum(heights, 0)[..., None] ** 2 * cells[..., None]
    mean = (weight * shifts).sum((0, 1)) / max(weight.sum(), 1e-9)
    shifts = np.where(cells[..., None], shifts, mean)
    # Cells that disagree with their surroundings lose their weight.
    weight *= np.exp(-((shifts - ndimage.median_filter(shifts, (7, 7, 1))) ** 2).sum(-1))[..., None]
    floor = 0.01 * weight.mean() + 1e-9
    return (blur(weight * shifts, MAP_WINDOW) + floor * mean) / (blur(weight, MAP_WINDOW) + floor)


def _peaks(scores: Image) -> tuple[Image, Image]:
    """Shift and height above the mean of the peak over the last two axes, by parabolas."""
    side = scores.shape[-1]
    flat = scores.reshape(-1, side, side)
    row, column = np.divmod(flat[:, 1:-1, 1:-1].reshape(len(flat), -1).argmax(1), side - 2)
    each, row, column = np.arange(len(flat)), row + 1, column + 1
    top = flat[each, row, column]
    shift = []
    for down, right, whole in ((0, 1, column), (1, 0, row)):
        before, after = (flat[each, row + s * down, column + s * right] for s in (-1, 1))
        part = (after - before) / np.maximum(2 * (2 * top - before - after), 1e-6)
        shift.append(whole - side // 2 + np.clip(part, -0.5, 0.5))
    height = top - flat.mean((1, 2))
    return np.stack(shift, -1).reshape(*scores.shape[:-2], 2), height.reshape(scores.shape[:-2])
