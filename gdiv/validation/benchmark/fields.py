"""Displacement fields like those of glaciers, drawn from families.

A field is one or more tongues of ice along centrelines that cross the frame, surrounded by
stable ground. The profile of speed across a tongue is ``slip + (1 - slip) (1 - |across|^n)``: a
parabola for ``n = 2`` without slip, and nearly a plug for large `n` (Cuffey and Paterson 2010, The
Physics of Glaciers, section 8.5). Speed falls to zero over the last `EDGE` pixels inside a margin.
"""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import numpy as np
from scipy import ndimage
from scipy.spatial import cKDTree

from gdiv.images.arrays import Flow, Image, Mask, Series
from gdiv.images.sampling import pixel_grid

#: Pixels over which speed falls to zero inside a margin, as in finely resampled published fields.
EDGE = 2.5
#: Minimum determinant of the map from reference to secondary; below it, the field would fold.
MIN_DETERMINANT = 0.25
#: Smoothing of a field where it would fold: sigma in pixels, and maximum number of iterations.
UNFOLDING_SIGMA = 3.0
UNFOLDING_ROUNDS = 40
#: Minimum speed of ice, relative to the maximum speed.
MOVING = 0.002
# Shapes, in sides of the frame unless stated; chosen to span valley glaciers on maps of Millan et
# al. (2022, doi:10.1038/s41561-021-00885-z).
CENTRELINE_STEP = 0.5  # pixels
OVERHANG = 0.4  # distance from the frame to both ends of a centreline, outside it
LATERAL_SPREAD = 0.06  # spread of the points of a centreline
STRONG_LATERAL_SPREAD = 0.16  # the same for the family "bend"
POINTS = 6  # of a centreline
WIDTH_WAVE = 0.15  # relative spread of the half-width along a centreline
SPEED_WAVE = 0.25  # relative spread of the speed along a centreline
FALL_LENGTH = (0.08, 0.2)  # sigma of an icefall
FALL_GAIN = (1.0, 3.0)  # speed added by an icefall, relative to the speed elsewhere
EXPONENTS = (2.0, 12.0)  # of the profile, from a parabola to a plug
SLIPS = (0.0, 0.3)  # of most families
SLIDING_SLIPS = (0.6, 1.0)  # of the family "sliding"
SLOW = (0.02, 0.25)  # speed of slow ice relative to the fast ice beside it
STAGNANT_WIDTH = 0.6  # width of stagnant ice at a margin, half-widths


class Field(NamedTuple):
    """A displacement and the ice that it moves."""

    flow: Flow  # pixels, right and down; nearly 0 outside the ice
    ice: Mask  # slow and stagnant ice included


class _Tongue(NamedTuple):
    speed: Image  # 1 where it is fastest
    direction: Flow  # unit vector of motion
    ice: Mask


def draw_field(
    family: str, side: int, half_width: float, reach: float, rng: np.random.Generator
) -> Field:
    """Draw a field of one of `FAMILIES`; all lengths are in pixels.

    `half_width` is that of the widest tongue, `reach` the longest displacement before `unfold`.
    """
    field = FAMILIES[family](side, half_width, rng)
    fastest = np.hypot(*field.flow).max()
    flow = unfold(field.flow * (reach / fastest))
    # Smoothing of folds spreads motion across the margin.
    return Field(flow, field.ice | (np.hypot(*flow) > MOVING * reach))


def unfold(flow: Flow) -> Flow:
    """Smooth a displacement where ``det(1 + grad flow)`` is below `MIN_DETERMINANT`."""
    for _ in range(UNFOLDING_ROUNDS):
        (u_row, u_column), (v_row, v_column) = (np.gradient(part) for part in flow)
        folded = (1 + u_column) * (1 + v_row) - u_row * v_column < MIN_DETERMINANT
        if not folded.any():
            break
        weight = ndimage.gaussian_filter(
            ndimage.binary_dilation(folded, iterations=4).astype(float), 2.0
        )
        smooth = np.stack([ndimage.gaussian_filter(part, UNFOLDING_SIGMA) for part in flow])
        flow = (1 - weight) * flow + weight * smooth
    return flow.astype(np.float32)


def _draw_centreline(side: int, sideways: float, rng: np.random.Generator) -> Series:
    """Points ``(N, 2)`` of a curve that crosses the frame in a random direction."""
    along = np.linspace(-OVERHANG, 1 + OVERHANG, POINTS) - 0.5
    across = rng.normal(0, sideways, POINTS)
    angle = rng.uniform(0, 2 * np.pi)
    turn = np.array([[np.cos(angle), -np.sin(angle)], [np.sin(angle), np.cos(angle)]])
    nodes = side * (0.5 + np.stack([along, across], 1) @ turn.T)
    count = int(side * (1 + 2 * OVERHANG) / CENTRELINE_STEP)
    return _interpolate(nodes, count)


def _wave(count: int, spread: float, rng: np.random.Generator) -> Series:
    """Smooth random factor along a centreline, about 1 or less."""
    nodes = rng.uniform(1 - 2 * spread, 1, POINTS)
    return _interpolate(nodes, count)


def _interpolate(nodes: Series, count: int) -> Series:
    # Slow to import, and the help of every command lists the kinds of cases.
    from scipy.interpolate import make_interp_spline

    return make_interp_spline(np.arange(POINTS), nodes)(np.linspace(0, POINTS - 1, count))


def _draw_tongue(
    line: Series,
    side: int,
    half_width: float,
    slips: tuple[float, float],
    rng: np.random.Generator,
    fall: bool = False,
) -> _Tongue:
    pixels = np.moveaxis(pixel_grid((side, side), np.float64), 0, -1)
    distance, nearest = cKDTree(line).query(pixels)
    width = half_width * np.clip(_wave(len(line), WIDTH_WAVE, rng), 0.5, 1)[nearest]
    along_speed = np.clip(_wave(len(line), SPEED_WAVE, rng), 0.3, 1)
    if fall:
        position = rng.uniform(0.3, 0.7) * len(line)
        length = rng.uniform(*FALL_LENGTH) * side / CENTRELINE_STEP
        step = (np.arange(len(line)) - position) / length
        along_speed = along_speed * (1 + rng.uniform(*FALL_GAIN) * np.exp(-(step**2) / 2))
    across = distance / width
    slip = rng.uniform(*slips)
    exponent = np.exp(rng.uniform(*np.log(EXPONENTS)))
    profile = slip + (1 - slip) * (1 - np.minimum(across, 1) ** exponent)
    edge = np.clip((width - distance) / EDGE, 0, 1)
    speed = along_speed[nearest] * profile * edge
    tangent = np.gradient(line, axis=0)
    tangent /= np.hypot(*tangent.T)[:, None]
    # In a bend, the direction of the nearest point jumps. Smooth it over one half-width.
    sigma = max(half_width / 3, 1)
    direction = [ndimage.gaussian_filter(part[nearest], sigma) for part in tangent.T]
    return _Tongue(speed / along_speed.max(), np.stack(direction), distance < width)


def _join(tongues: list[_Tongue]) -> Field:
    """Field of tongues that blend where they meet, weighted by their speeds."""
    total = np.sum([tongue.speed for tongue in tongues], axis=0)
    fastest = np.max([tongue.speed for tongue in tongues], axis=0)
    weight = fastest / np.maximum(total, 1e-6)
    flow = weight * np.sum([tongue.speed * tongue.direction for tongue in tongues], axis=0)
    ice = np.any([tongue.ice for tongue in tongues], axis=0)
    return Field(flow, ice)


def _tongue(
    side: int,
    half_width: float,
    rng: np.random.Generator,
    sideways: float = LATERAL_SPREAD,
    slips: tuple[float, float] = SLIPS,
    fall: bool = False,
) -> Field:
    line = _draw_centreline(side, sideways, rng)
    return _join([_draw_tongue(line, side, half_width, slips, rng, fall)])


def _confluence(side: int, half_width: float, rng: np.random.Generator) -> Field:
    trunk = _draw_centreline(side, LATERAL_SPREAD, rng)
    # The tributary comes from the side and ends on the trunk, in its direction.
    junction = int(len(trunk) * rng.uniform(0.45, 0.65))
    direction = trunk[junction] - trunk[junction - 1]
    direction /= np.hypot(*direction)
    normal = rng.choice([-1, 1]) * np.array([-direction[1], direction[0]])
    start = trunk[junction] + side * (0.7 * normal - 0.5 * direction)
    control = trunk[junction] - 0.35 * side * direction
    step = np.linspace(0, 1, len(trunk))[:, None]
    end = trunk[junction]
    curve = (1 - step) ** 2 * start + 2 * step * (1 - step) * control + step**2 * end
    main = _draw_tongue(trunk, side, half_width, SLIPS, rng)
    branch = _draw_tongue(curve, side, max(half_width * rng.uniform(0.4, 0.8), 3), SLIPS, rng)
    slower = branch._replace(speed=branch.speed * rng.uniform(0.4, 0.9))
    return _join([main, slower])


def _stagnant(side: int, half_width: float, rng: np.random.Generator) -> Field:
    line = _draw_centreline(side, LATERAL_SPREAD, rng)
    fast = _draw_tongue(line, side, half_width, SLIDING_SLIPS, rng)
    wide = half_width * (1 + STAGNANT_WIDTH) + EDGE
    slow = _draw_tongue(line, side, wide, SLIPS, rng)
    slow = slow._replace(speed=slow.speed * rng.uniform(*SLOW))
    return _join([fast, slow])


#: Families of fields by name. A sliding tongue also moves at its margins, and an icefall is several
#: times as fast as the rest of its tongue.
FAMILIES: dict[str, Callable[[int, float, np.random.Generator], Field]] = {
    "tongue": _tongue,
    "sliding": partial(_tongue, slips=SLIDING_SLIPS),
    "bend": partial(_tongue, sideways=STRONG_LATERAL_SPREAD),
    "ice-fall": partial(_tongue, fall=True),
    "confluence": _confluence,
    "stagnant": _stagnant,
}
