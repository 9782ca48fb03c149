"""Co-register the scenes: one shift for each, and one *map* of parallax for each orbit.

A map is a smooth field of displacements against the orbit that has the most scenes.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import islice
from typing import NamedTuple

import numpy as np
from scipy import ndimage, sparse
from scipy.sparse import csgraph

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image, Integers, Mask, Series
from gdiv.pixels.cells import CELL, PATCH, Cells, blur, number_cells, pool, spread
from gdiv.pixels.correlation import Correlator, find_peaks
from gdiv.pixels.equations import Equations, block_diagonal, solve_field
from gdiv.pixels.splines import displace
from gdiv.stack.pairing import Pair, Pairs, at_most, main_pairs
from gdiv.stack.prior import CURVATURES, SLOPES, differences
from gdiv.stack.scene_contrast import Scenes

#: Shifts between two scenes that are tried, pixels.
SHIFTS = np.arange(-5.0, 6.0)


@dataclass(frozen=True)
class Placement:
    """Expected errors of the scenes, and limits of their correction.

    Values without another origin were set by hand on the development stacks, and on synthetic
    parallax.
    """

    #: Expected shift of a scene, pixels; Sentinel-2's before 2021.
    shift_spread: float = 0.5
    #: Shift at which a peak of the correlation counts half, pixels. Ground that moves has its own
    #: peak.
    likely_shift: float = 2.5
    #: Error of a pair's shift that no number of pixels removes, and the misfit of a false one,
    #: pixels.
    shift_floor: float = 0.05
    misfit: float = 0.7
    #: Weight of the shift of a pair per unit of its correlation above a floor, 1 / pixel.
    precision: int = 200
    correlation_floor: float = 0.02
    #: Interval at which a pair counts half, years; the ice moves little in a short one.
    half_weight: float = 0.1
    #: Half-width of a peak of the correlation, pixels; the shifts beyond it show the noise.
    peak: int = 2
    #: Rounds in which pairs that have locked onto the moving layer lose their weight.
    rounds: int = 6
    #: Height of a peak on the ground that chance does not reach, in the spread of all correlations.
    distinct: float = 5.0
    #: Pairs between seasons that test the ground, and how many of them must show such a peak.
    tested: int = 16
    enough: int = 2
    #: Standard errors beyond which a trend of the shifts is taken for motion of the ice.
    implausible: float = 3.0
    #: Sigma of the window of an orbit's first map, patches.
    map_window: float = 2.0
    #: Side of the square of patches with whose median a patch must agree within about a pixel.
    map_median: int = 7
    #: Weight of the mean shift, relative to that of a usual patch; it fills the gaps of that map.
    map_floor: float = 0.01
    #: Pairs of that map, the shortest first; the solver refines it with all.
    map_pairs: int = 64
    #: Weight of the smoothness of an orbit's map, and its longest step, pixels.
    map_smoothness: float = 300.0
    map_step: float = 0.7
    #: Part of a step that is taken. The velocity corrects the same misfit in the same step, and
    #: both together would overshoot.
    damping: float = 0.7
    #: Part of the variance of the dates that must lie within orbits to tell their maps from motion.
    #: With several terrain models, this part of the main pairs must share orbit and model.
    separable: float = 0.25


PLACEMENT = Placement()


class KnownShift(NamedTuple):
    """Shift of the second scene of a pair against the first, in metres of the map."""

    right: float
    down: float
    error: float


@dataclass(frozen=True)
class Registration:
    """Where scenes show a point, relative to its place; pixels, to the right and down."""

    shifts: Series  # (scenes, 2)
    maps: Image  # (orbits, rows, columns, 2) of patches; that of the first orbit is zero

    def apply(self, scenes: Scenes, out: Image | None = None) -> Scenes:
        """Resample the scenes, so that a point that stays has one position in all."""
        everywhere = np.ones(self.maps.shape[1:3], bool)
        grid = tuple(-(-side // CELL) for side in scenes.ice.shape)
        fields = [spread(each, everywhere, PATCH // CELL, grid) for each in self.maps]
        images = np.empty_like(scenes.images) if out is None else out

        def resample(scene: int) -> None:
            field, shift = fields[scenes.orbits[scene]], self.shifts[scene].astype(np.float32)
            images[scene] = displace(scenes.images[scene], field + np.tile(shift, (grid[1], 1)))

        list(in_parallel(resample, range(len(images))))
        return replace(scenes, images=images)


def orbits_are_separable(scenes: Scenes) -> bool:
    """Check that pairs within orbits fix the velocity, so that a map cannot absorb it."""
    within = _deviations(scenes.years, _indicators(scenes.orbits))
    return bool(within.var() >= PLACEMENT.separable * scenes.years.var())


def find_registration(scenes: Scenes, pairs: Pairs, ground: Mask | None) -> Registration:
    """Register the scenes of each orbit on the `ground`, or else on the ice; then the orbits."""
    maps = _without_parallax(scenes)
    within = [pair for pair in pairs if scenes.orbits[pair.first] == scenes.orbits[pair.second]]
    shifts = _find_shifts(scenes, within, ground)
    registration = Registration(_without_motion(scenes, shifts) if ground is None else shifts, maps)
    target = scenes.seen if orbits_are_separable(scenes) else ground
    if len(maps) > 1 and target is not None:
        registered = registration.apply(scenes)
        for known, orbit in _chain_orbits(scenes.orbits, pairs):
            maps[orbit] = maps[known] + _find_map(registered, pairs, known, orbit, target)
    return registration


def place_scenes(
    scenes: Scenes, pairs: Pairs, ground: Mask | None, known: KnownShift | None
) -> Registration:
    """Register on the `ground`; without any, by the `known` shift or on the ice."""
    if ground is not None or known is None:
        return find_registration(scenes, pairs, ground)
    shifts = np.outer([-0.5, 0.5], [known.right, known.down]) / scenes.spacing
    return Registration(shifts, _without_parallax(scenes))


def _without_parallax(scenes: Scenes) -> Image:
    return np.zeros((scenes.orbits.max() + 1, *pool(scenes.ice, PATCH).shape, 2), np.float32)


def _weigh_interval(pair: Pair) -> float:
    return 1 / (1 + abs(pair.interval) / PLACEMENT.half_weight)


def _correlate(images: Correlator, first: int, second: int, patches: Mask) -> Image:
    volume = np.zeros((patches.sum(), len(SHIFTS), len(SHIFTS)), np.float32)
    images.add(volume, first, second, SHIFTS)
    return volume


class _Peak(NamedTuple):
    """Best shift between two scenes."""

    shift: Series
    height: float  # of the correlation
    chance: float  # height that scenes without a common texture may reach


def _matcher(scenes: Scenes, target: Mask) -> Callable[[Pair], _Peak]:
    """Make the function that correlates a pair on some pixels."""
    patches = pool(target, PATCH) > 0
    images = Correlator(lambda n: scenes.images[n] * target, patches)
    likely = 1 / (1 + (SHIFTS**2 + SHIFTS[:, None] ** 2) / PLACEMENT.likely_shift**2)

    def match(pair: Pair) -> _Peak:
        mean = _correlate(images, pair.first, pair.second, patches).mean(0)
        best = np.unravel_index((mean * likely).argmax(), mean.shape)
        distance = np.abs(np.indices(mean.shape) - np.reshape(best, (2, 1, 1))).max(0)
        is_peak = distance <= PLACEMENT.peak
        shift, height = find_peaks(np.where(is_peak, mean, 0))
        return _Peak(shift, float(height), PLACEMENT.distinct * float(mean[~is_peak].std()))

    return match


def without_transient_ground(scenes: Scenes, pairs: Pairs) -> Scenes:
    """Drop the stable ground if its texture does not last between seasons, as on snow."""
    if not scenes.stable.any():
        return scenes
    tested = at_most(main_pairs(pairs), PLACEMENT.tested)
    needed = PLACEMENT.enough if len(tested) > 2 * PLACEMENT.enough else 1
    peaks = map(_matcher(scenes, scenes.stable), tested)
    matches = (peak for peak in peaks if peak.height > peak.chance)
    if len(list(islice(matches, needed))) == needed:
        return scenes
    return replace(scenes, stable=np.zeros_like(scenes.stable))


def _find_shifts(scenes: Scenes, pairs: Pairs, ground: Mask | None) -> Series:
    """Shifts of the scenes that explain the peaks of most pairs, on the ground or on the ice."""
    unit = np.eye(len(scenes.years))
    match = _matcher(scenes, scenes.ice if ground is None else ground)

    def measure(pair: Pair) -> Series:
        shift, height, chance = match(pair)
        # On ice, the moving layer spreads the correlations too.
        is_match = ground is None or height > chance
        excess = max(height - PLACEMENT.correlation_floor, 0) if is_match else 0
        return np.append(shift, PLACEMENT.precision * excess * _weigh_interval(pair) ** 0.5)

    measured = np.reshape(list(in_parallel(measure, pairs)), (-1, 3))
    peaks, precision = measured[:, :2], measured[:, 2]
    rows = np.reshape([unit[j] - unit[i] for i, j, *_ in pairs], (-1, len(unit)))
    weights = precision**2
    for _ in range(PLACEMENT.rounds):  # iteratively reweighted least squares
        matrix = rows.T * weights @ rows + unit / PLACEMENT.shift_spread**2
        shifts = np.linalg.solve(matrix, rows.T * weights @ peaks)
        misfits = ((rows @ shifts - peaks) ** 2).sum(1) / PLACEMENT.misfit**2
        weights = precision**2 / (1 + misfits) ** 2
    return shifts


def _without_motion(scenes: Scenes, shifts: Series) -> Series:
    """Remove the motion that registering on the ice has put into the shifts.

    A trend shows that pairs have locked onto the moving layer. Those of some years may not have,
    so the geolocation alone then places the seasons.
    """
    orbits = _indicators(scenes.orbits)
    groups = _indicators(scenes.orbits * (np.ptp(scenes.seasons) + 1) + scenes.seasons)
    # Split each time into that within its group of one orbit and season, and that of the group.
    within = _deviations(scenes.years, groups)
    between = _deviations(scenes.years - within, orbits)

    def fit_trend(times: Series) -> Series:
        return np.outer(times, times @ shifts / max(float(times @ times), 1e-12))

    def has_trend(times: Series) -> bool:
        limit = PLACEMENT.implausible * PLACEMENT.shift_spread
        return bool(np.linalg.norm(fit_trend(times)) > limit)

    # 1. No pair has joined two orbits, so each may have locked onto another layer.
    is_locked = np.zeros(len(shifts), bool)
    for of_orbit in orbits.T:
        if has_trend(of_orbit * between):
            is_locked |= of_orbit > 0

    # 2. Remove the trend within the seasons, and then the mean of each group of a locked orbit.
    shifts = shifts - fit_trend(within if has_trend(within) else within * is_locked)
    return np.where(is_locked[:, None], _deviations(shifts.T, groups).T, shifts)


def _deviations(years: Series, groups: Series) -> Series:
    """Subtract the mean of each group; `groups` are from `_indicators`."""
    return years - (years @ groups / groups.sum(0)) @ groups.T


def _chain_orbits(orbits: Integers, pairs: Pairs) -> list[tuple[int, int]]:
    """Lead from the first orbit to the others, along the links that have the best pairs."""
    links = np.zeros((orbits.max() + 1,) * 2)
    for pair in pairs:
        links[orbits[pair.first], orbits[pair.second]] -= _weigh_interval(pair)
    tree = csgraph.minimum_spanning_tree(links + links.T)
    order, before = csgraph.breadth_first_order(tree, 0, directed=False)
    return [(int(before[orbit]), int(orbit)) for orbit in order[1:]]


def _find_map(scenes: Scenes, pairs: Pairs, known: int, orbit: int, target: Mask) -> Image:
    """False motion of an orbit against a `known` one, from errors of the elevation model."""
    patches = pool(target, PATCH) > 0
    images = Correlator(lambda n: scenes.images[n] * target, patches)
    joining = [pair for pair in pairs if {*scenes.orbits[list(pair[:2])]} == {known, orbit}]

    def weigh(pair: Pair) -> Image:
        i, j = sorted(pair[:2], key=lambda scene: scenes.orbits[scene] == orbit)
        return _weigh_interval(pair) * np.maximum(_correlate(images, i, j, patches), 0) ** 2

    total = np.zeros((*patches.shape, len(SHIFTS), len(SHIFTS)), np.float32)
    total[patches] = sum(
        in_parallel(weigh, sorted(joining, key=_weigh_interval)[-PLACEMENT.map_pairs :])
    )
    shifts, heights = find_peaks(np.sqrt(blur(total, PLACEMENT.map_window).clip(0)))
    weight = np.maximum(heights, 0)[..., None] ** 2 * patches[..., None]
    mean = (weight * shifts).sum((0, 1)) / max(weight.sum(), 1e-9)
    shifts = np.where(patches[..., None], shifts, mean)
    # Patches that disagree with their surroundings lose their weight.
    around = ndimage.median_filter(shifts, PLACEMENT.map_median, axes=(0, 1))
    weight *= np.exp(-((shifts - around) ** 2).sum(-1))[..., None]
    floor = PLACEMENT.map_floor * weight.mean() + 1e-9
    weighted = blur(weight * shifts, PLACEMENT.map_window) + floor * mean
    return weighted / (blur(weight, PLACEMENT.map_window) + floor)


def solve_shifts(scenes: Scenes, offsets: dict[Pair, Equations]) -> Series:
    """Find the changes of the scenes' shifts that best explain those of the pairs.

    Their trend stays as it is: it looks like a uniform velocity (`drift.py`).
    """
    count = len(scenes.years)
    floor = PLACEMENT.shift_floor
    limited = Equations(np.array([each.limited(floor).values for each in offsets.values()]))
    unit = np.eye(count)
    steps = sparse.csr_array(np.array([unit[j] - unit[i] for i, j, *_ in offsets]))
    rows = sparse.kron(steps, np.eye(2), "csr")
    prior = np.eye(2 * count) / PLACEMENT.shift_spread**2
    matrix = rows.T @ block_diagonal(limited.matrix) @ rows + prior
    right = rows.T @ limited.right.ravel()
    changes, free = np.linalg.solve(matrix, right).reshape(-1, 2), _free_patterns(scenes)
    return PLACEMENT.damping * (changes - free @ np.linalg.lstsq(free, changes, rcond=None)[0])


def trend_of(scenes: Scenes, shifts: Series) -> tuple[Series, float]:
    """Fit the trend of some shifts, pixels per year; add the error that chance gives it."""
    free = _free_patterns(scenes)
    fitted = np.linalg.lstsq(free, shifts, rcond=None)[0]
    scatter = max(float(np.std(shifts - free @ fitted)), PLACEMENT.shift_spread)
    return fitted[-1], scatter / float(np.linalg.norm(free[:, -1]))


def solve_maps(maps: Image, equations: list[Equations], cells: Cells) -> Image:
    """Improve the maps of the orbits; patches without data copy the nearest with data."""
    maps = maps.copy()
    places = tuple(cells.patches[:, 1:].T)
    seen = np.zeros(maps.shape[1:3], bool)
    seen[places] = True
    nearest = ndimage.distance_transform_edt(~seen, return_distances=False, return_indices=True)
    numbers = number_cells(seen)
    for field, own in zip(maps[1:], equations[1:], strict=True):
        smoothness = differences(numbers, seen.astype(np.uint8), SLOPES + CURVATURES)
        rows = PLACEMENT.map_smoothness**0.5 * sparse.kron(smoothness, np.eye(2), "csr")
        joined = np.zeros((seen.sum(), 5))
        np.add.at(joined, numbers[places], own.values)  # ice and ground may share a place
        step = solve_field(Equations(joined), rows, field[seen])
        field[seen] += step.clip(-PLACEMENT.map_step, PLACEMENT.map_step)
        field[:] = field[tuple(nearest)]
    return maps


def _indicators(groups: Integers) -> Series:
    return (groups[:, None] == np.unique(groups)).astype(float)


def _free_patterns(scenes: Scenes) -> Series:
    """List the patterns of shifts that other unknowns absorb, (scenes, patterns).

    The map of each orbit absorbs a constant, if there are such maps. The velocity absorbs the last
    pattern, which is a trend.
    """
    groups = scenes.orbits if orbits_are_separable(scenes) else np.zeros_like(scenes.orbits)
    return np.column_stack([_indicators(groups), scenes.years - scenes.years.mean()])
