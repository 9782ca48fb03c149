"""One model of all scenes of a stack, its prior and its solver.

The local contrast of scene ``i`` at time ``t[i]`` is::

    I[i](x + s[i] + o(x)) = m[i](x) M(x - v(x) t[i]) + a[i](x) S(x) + noise[i](x)

``M`` is a layer that moves with the ice at the velocity ``v``: crevasses, debris, dirt on firn.
``S`` is a layer that stays: shading of bumps, crevasse fields that open again in place, the snow
line. ``s`` is the shift of the scene, and ``o`` the fixed false motion of its orbit. The strengths
``m`` and ``a`` and the noise vary with scene and place, so cloud and fresh snow need no mask.

The layers are never formed. For a pair, the model implies that one scene is a local weighted sum of
the other scene and of the mean of the other seasons, each taken both moved and in place
(`gdiv.velocity.stack.stationary_layer`). The solver minimises what these sums leave unexplained in
all pairs, plus a prior, by Gauss-Newton steps. A search gives the start
(`gdiv.velocity.stack.start`), and is repeated once the first steps have registered the scenes.

A shift that grows with time looks like a uniform velocity. Stable ground separates the two; without
any, the stationary layer and the slow margins do.

The prior consists of sparse rows whose squares are penalised. Their weights were chosen on the dev
stacks and on halves of three real stacks (docs/stack.md).
"""

import logging
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any

import numpy as np
from scipy import ndimage, sparse
from scipy.sparse.linalg import splu

from gdiv.base.parallel import in_parallel
from gdiv.images.arrays import Image, Mask, Series
from gdiv.velocity.stack.scenes import (
    SEASON,
    Pairs,
    Scenes,
    blur,
    choose_pairs,
    local_mean,
    pool,
    spread,
)
from gdiv.velocity.stack.start import (
    CELL as SEARCH_CELL,
    MAP_CELL,
    SHIFT_SPREAD,
    Placement,
    find_placement,
    has_stable_ground,
    search_velocity,
)
from gdiv.velocity.stack.stationary_layer import (
    CELL,
    GROUND,
    ICE,
    Cells,
    Fit,
    Zones,
    divide_into_cells,
    fit_pair,
)

#: Gauss-Newton steps after the first and after the second search.
STEPS = (3, 5)
#: Factor of a step, which falls short because noise adds to the gradients, up to a length in px.
STRIDE = 1.3
LONGEST_STEP = 0.7
#: Smallest range of the second search, pixels per period, and the largest motion of its pairs, px.
NARROWEST = 4.0
REACH = 40.0
#: Error of a pair's shift that no number of pixels removes, pixels.
SHIFT_FLOOR = 0.05
#: Motion from which the two layers are separated with certainty, pixels.
APART = 2.0
#: Width of the margin over which the start falls to zero, pixels; the search cannot resolve it.
SHEAR_ZONE = 10.0
#: Strength of a stationary layer, relative to the moving one, below which it may be mere noise.
FAINT = 0.02
#: Speed below which a margin counts as still, and the error of its median, pixels per period.
SLOW, MARGIN_SPREAD = 1.0, 0.1
#: Sigma of the window in which the false motion of stable ground is averaged, cells.
WARP_WINDOW = 22.0
#: Weight of the smoothness of an orbit's map.
MAP_SMOOTHNESS = 300.0
#: Weights of the squared first and second differences of a velocity in pixels per period.
STRETCH = 1.0
BEND = 600.0
#: Weights of the divergence, and of flow through the margin and along it.
DIVERGENCE = 30.0
THROUGH_MARGIN = 30.0
ALONG_MARGIN = 5.0
#: Sigmas of the smoothing of the outline and of the speed, cells.
MARGIN_WINDOW = 2.0
SPEED_WINDOW = 4.0
#: Speed at which the weights apply as given, pixels per period, and the power by which they fall.
TYPICAL_SPEED = 2.0
RELAXATION = 0.75


@dataclass(frozen=True)
class Solution:
    """State of the solver."""

    scenes: Scenes  # as they were given
    pairs: Pairs
    cells: Cells
    prior: Any  # rows of `smoothness` and `ice_physics`
    placement: Placement
    velocity: Image  # (rows, columns, 2); pixels per period, to the right and down


def solve(
    scenes: Scenes, fastest: float, stationary: bool = True, physics: bool = True
) -> Solution:
    """Fit the model, for ice of up to `fastest` pixels per period along each axis."""
    report = logging.getLogger(__name__).info
    pairs = choose_pairs(scenes.times)
    cells = divide_into_cells(scenes, stationary)
    rows = [smoothness(cells.zones)]
    if physics:
        rows.append(ice_physics(cells.zones))
    report(f"registering {len(scenes.times)} scenes in {len(pairs)} pairs")
    still = np.zeros((*cells.zones.shape, 2), np.float32)
    placement = find_placement(scenes, pairs)
    state = Solution(scenes, pairs, cells, sparse.vstack(rows, "csr"), placement, still)

    ice, longest = cells.zones == ICE, 1 + SEASON
    inside = ndimage.distance_transform_edt(scenes.ice) if not scenes.ice.all() else SHEAR_ZONE
    taper = pool(np.minimum(inside / SHEAR_ZONE, 1) * scenes.ice, CELL)
    for name, steps in zip(("searching", "searching again"), STEPS, strict=True):
        report(f"{name}, then solving in {steps} steps")
        chosen = [pair for pair in pairs if SEASON < abs(scenes.interval(pair)) <= longest]
        placed = state.placement.apply(scenes)
        start, known = search_velocity(placed, chosen or pairs, fastest, stationary)
        start = spread(start, known, SEARCH_CELL // CELL, ice.shape) * taper[..., None]
        state = replace(state, velocity=np.where(ice[..., None], start, state.velocity))
        for _ in range(steps):
            state = _step(state)
        found = float(np.percentile(np.abs(state.velocity[ice]).max(-1), 99.5))
        fastest = min(fastest, max(1.2 * found, NARROWEST))
        longest = max(longest, REACH / fastest)
    return _without_warps(state) if has_stable_ground(scenes) else state


def _without_warps(state: Solution) -> Solution:
    """Subtract the smooth part of the motion of stable ground, which comes from warped scenes."""
    stable = (pool(state.scenes.stable, CELL) == 1).astype(np.float32)[..., None]
    warp = blur(state.velocity * stable, WARP_WINDOW) / (blur(stable, WARP_WINDOW) + 0.03)
    return replace(state, velocity=state.velocity - warp)


def fit_pairs(state: Solution, pairs: Pairs, velocity: Image) -> Any:
    """Fit the layers of some pairs for a velocity; iterate over each pair, its interval and fit."""
    scenes = state.placement.apply(state.scenes)
    total = scenes.images.sum(0)

    @lru_cache(maxsize=8)
    def mean_without(near: tuple[int, ...]) -> Image:
        others = len(scenes.images) - len(near)
        return (total - scenes.images[list(near)].sum(0)) / others if others else 0 * total

    def fit(pair: tuple[int, int]) -> tuple[tuple[int, int], float, Fit]:
        interval = scenes.interval(pair)
        near = (np.abs(scenes.times[:, None] - scenes.times[list(pair)]) <= SEASON).any(1)
        # Within a season, the other scene shows the stationary layer best.
        mean = mean_without(tuple(np.flatnonzero(near | (abs(interval) <= SEASON)).tolist()))
        first, second = (scenes.images[scene] for scene in pair)
        return pair, interval, fit_pair(first, second, mean, velocity * interval, state.cells)

    return in_parallel(fit, pairs)


def for_velocity(equations: Image, interval: float) -> Image:
    """Convert normal equations of a displacement to those of a velocity."""
    return equations * np.array([interval**2] * 3 + [interval] * 2, np.float32)


def _step(state: Solution) -> Solution:
    scenes, zones, velocity = state.scenes, state.cells.zones, state.velocity.copy()
    speed = np.hypot(velocity[..., 0], velocity[..., 1])
    is_grounded = has_stable_ground(scenes)
    motion = np.zeros((*zones.shape, 5), np.float32)
    maps = np.zeros((len(state.placement.maps), *motion.shape), np.float32)
    drift, offsets = np.zeros((2, 5)), []
    for (i, j), interval, fit in fit_pairs(state, state.pairs, velocity):
        motion += for_velocity(fit.moving, interval)
        # Ice that was faster in one year would otherwise shift that year's scenes.
        uses = zones == GROUND if is_grounded else zones > 0
        offsets.append(np.tensordot(uses.astype(np.float32), fit.both, 2))
        apart = (speed * abs(interval) > APART).astype(np.float32)
        drift += [for_velocity(np.tensordot(apart, each, 2), interval) for each in fit[:2]]
        if scenes.orbits[i] != scenes.orbits[j]:
            maps[scenes.orbits[j]] += fit.both
            maps[scenes.orbits[i]] += for_velocity(fit.both, -1)

    rows = relax_where_fast(state.prior, zones, velocity)
    step = _solve_field(motion[zones > 0], rows, velocity[zones > 0])
    length = np.maximum(np.hypot(*step.T), 1e-6)[:, None]
    velocity[zones > 0] += step * np.clip(LONGEST_STEP / length, 1, STRIDE)

    shifts = state.placement.shifts + _solve_shifts(scenes, state.pairs, offsets)
    times = scenes.times - scenes.times.mean()
    if is_grounded:
        uniform = np.median(velocity[pool(scenes.stable, CELL) == 1], 0)
    else:
        margin = velocity[margin_of(zones == ICE)]
        uniform = _find_drift(scenes, drift, shifts, margin)
    velocity[zones > 0] -= uniform
    placement = Placement(shifts + times[:, None] * uniform, _solve_maps(state, maps))
    return replace(state, placement=placement, velocity=velocity)


def _find_drift(scenes: Scenes, layers: Series, shifts: Series, margin: Image) -> Series:
    """Uniform velocity that belongs to the shifts of the scenes, without stable ground.

    It should keep the stationary layer still, the trend of the shifts small, and slow margins slow.
    `layers` has the normal equations of the moving and of the stationary layer.
    """
    moving, staying = layers[:, 0] + layers[:, 2]
    trust = min(staying / (FAINT * moving + 1e-9), 1) ** 2
    matrix, right = (trust * part for part in _limited(layers[1]))
    gauge = _gauge(scenes)
    precision = (gauge[:, -1] ** 2).sum() / SHIFT_SPREAD**2
    right = right - precision * np.linalg.lstsq(gauge, shifts, rcond=None)[0][-1]
    if (slow := np.hypot(*margin.T) < SLOW).any():
        precision += slow.mean() / MARGIN_SPREAD**2
        right += slow.mean() / MARGIN_SPREAD**2 * np.median(margin[slow], 0)
    return np.linalg.solve(matrix + precision * np.eye(2), right)


def _solve_field(equations: Image, rows: Any, field: Image) -> Any:
    """Gauss-Newton step of a field (cells, 2) whose rows are penalised."""
    penalty = rows.T @ rows
    right = equations[:, 3:].ravel() - penalty @ field.ravel()
    return factorise(equations, penalty).solve(right).reshape(-1, 2)


def _limited(equations: Series) -> tuple[Series, Series]:
    """Matrix and right side of one shift, whose error is at least `SHIFT_FLOOR`."""
    weighted = equations / (1 + SHIFT_FLOOR**2 * (equations[0] + equations[2]) / 2)
    return weighted[[0, 1, 1, 2]].reshape(2, 2), weighted[3:]


def _gauge(scenes: Scenes) -> Series:
    """Patterns of shifts that belong to the maps of the orbits and, last, to the velocity."""
    orbits = np.eye(scenes.orbits.max() + 1)[scenes.orbits]
    return np.column_stack([orbits, scenes.times - scenes.times.mean()])


def _solve_shifts(scenes: Scenes, pairs: Pairs, offsets: list[Series]) -> Series:
    """Changes of the shifts of the scenes that best explain those of the pairs."""
    count = len(scenes.times)
    matrix, right = np.eye(2 * count) / SHIFT_SPREAD**2, np.zeros(2 * count)
    for (i, j), equations in zip(pairs, offsets, strict=True):
        block, side = _limited(equations)
        places = [2 * i, 2 * i + 1, 2 * j, 2 * j + 1]
        matrix[np.ix_(places, places)] += np.kron([[1, -1], [-1, 1]], block)
        right[places] += np.kron([-1, 1], side)
    changes, gauge = np.linalg.solve(matrix, right).reshape(-1, 2), _gauge(scenes)
    return changes - gauge @ np.linalg.lstsq(gauge, changes, rcond=None)[0]


def _solve_maps(state: Solution, equations: Image) -> Image:
    """Improved maps of the orbits; cells without data take the value of the nearest with data."""
    maps = state.placement.maps.copy()
    factor = MAP_CELL // CELL
    seen = pool(state.cells.zones > 0, factor) > 0
    nearest = ndimage.distance_transform_edt(~seen, return_distances=False, return_indices=True)
    for field, fine in zip(maps[1:], equations[1:], strict=True):
        rows = smoothness(seen.astype(np.uint8), MAP_SMOOTHNESS, MAP_SMOOTHNESS)
        coarse = np.stack([factor**2 * pool(part, factor) for part in np.moveaxis(fine, -1, 0)], -1)
        step = _solve_field(coarse[seen], rows, field[seen])
        field[seen] += step.clip(-LONGEST_STEP, LONGEST_STEP)
        field[:] = field[tuple(nearest)]
    return maps


def smoothness(zones: Zones, stretch: float = STRETCH, bend: float = BEND) -> Any:
    """Make the rows of a membrane and a thin plate, which do not join ice and ground."""
    stencils = [
        (stretch, [(0, 0, -1.0), (0, 1, 1.0)]),
        (stretch, [(0, 0, -1.0), (1, 0, 1.0)]),
        (bend, [(0, 0, 1.0), (0, 1, -2.0), (0, 2, 1.0)]),
        (bend, [(0, 0, 1.0), (1, 0, -2.0), (2, 0, 1.0)]),
        (2 * bend, [(0, 0, 1.0), (0, 1, -1.0), (1, 0, -1.0), (1, 1, 1.0)]),
    ]
    rows = [weight**0.5 * _apply(zones, taps) for weight, taps in stencils]
    return sparse.kron(sparse.vstack(rows), np.eye(2), "csr")


def ice_physics(zones: Zones) -> Any:
    """Make the rows that ask ice to keep its flux, and to be slow at its margin and follow it."""
    ice = zones == ICE
    corners = [(0, 0), (0, 1), (1, 0), (1, 1)]
    along_x, along_y = (
        _apply(zones, [(*corner, corner[axis] - 0.5) for corner in corners]) for axis in (1, 0)
    )
    # Without a thickness, continuous flux is a small divergence.
    rows = [DIVERGENCE**0.5 * (sparse.kron(along_x, [[1, 0]]) + sparse.kron(along_y, [[0, 1]]))]
    margin = margin_of(ice)
    down, right = np.gradient(blur(ice.astype(np.float32), MARGIN_WINDOW))
    rows.append(_against(zones, right, down, THROUGH_MARGIN * margin))
    rows.append(_against(zones, -down, right, ALONG_MARGIN * margin))
    return sparse.vstack(rows, "csr")


def margin_of(ice: Mask) -> Mask:
    """Find the outermost cells of the ice; the frame is no margin."""
    return ice & ~ndimage.binary_erosion(ice, border_value=1)


def relax_where_fast(rows: Any, zones: Zones, velocity: Image) -> Any:
    """Weaken rows on fast ice, whose velocity varies more."""
    ice = zones == ICE
    square = local_mean((velocity**2).sum(-1), ice, SPEED_WINDOW) * ice
    weight = np.repeat((2 / (1 + square[zones > 0] / TYPICAL_SPEED**2)) ** RELAXATION, 2)
    sizes = abs(rows)
    return sparse.diags_array(np.sqrt((sizes @ weight) / (sizes @ (weight * 0 + 1) + 1e-12))) @ rows


def factorise(equations: Image, penalty: Any) -> Any:
    """Factorise the sum of normal equations (cells, 5) and a penalty; the result has ``solve``."""
    blocks = equations[:, [0, 1, 1, 2]].reshape(-1, 2, 2) + 1e-3 * np.eye(2)
    matrix = sparse.csc_array(_block_diagonal(blocks) + penalty)
    options = {"SymmetricMode": True}
    return splu(matrix, permc_spec="MMD_AT_PLUS_A", diag_pivot_thresh=0, options=options)


def _apply(zones: Zones, taps: list[tuple[int, int, float]]) -> Any:
    """Matrix that applies taps (down, right, weight) wherever all of them lie in one zone."""
    index = np.pad(np.cumsum(zones > 0).reshape(zones.shape) - 1, (0, 2))
    padded = np.pad(zones, (0, 2))
    rows, columns = zones.shape
    windows = [np.s_[down : down + rows, right : right + columns] for down, right, _ in taps]
    fits = np.all([(padded[each] == zones) & (zones > 0) for each in windows], 0)
    count = int(fits.sum())
    places = (np.tile(np.arange(count), len(taps)), np.hstack([index[w][fits] for w in windows]))
    values = np.repeat([weight for *_, weight in taps], count)
    return sparse.csr_array((values, places), (count, int((zones > 0).sum())))


def _against(zones: Zones, x: Any, y: Any, weight: Any) -> Any:
    """Rows that penalise the component of the velocity along a direction."""
    unit = np.stack([x, y], -1) * (np.sqrt(weight) / np.maximum(np.hypot(x, y), 1e-9))[..., None]
    return _block_diagonal(unit[zones > 0][:, None]).tocsr()[weight[zones > 0] > 0]


def _block_diagonal(blocks: Any) -> Any:
    count = len(blocks)
    return sparse.bsr_array((blocks.astype(float), np.arange(count), np.arange(count + 1)))
