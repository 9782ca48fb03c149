"""The twin's ice: streams along centrelines, their mass balance, and the motion of material.

Mass is conserved, ``b = div(gamma H u) + dh/dt``: surface mass balance `b`, thickness `H`, surface
velocity `u` and change of the surface ``dh/dt`` (Cuffey and Paterson 2010, The Physics of Glaciers,
section 8.5.5). The thickness of each stream follows from the ice flux, its width and its speed, for
a balance that increases with elevation. The balance on the grid is then computed from this equation
and averaged over 100 m. Grids are in metres, with rows running south.
"""

from typing import NamedTuple

import numpy as np
import shapely
from odc.geo.geobox import GeoBox
from pyproj import Transformer
from rasterio import features
from scipy import ndimage
from scipy.integrate import cumulative_trapezoid
from scipy.interpolate import PchipInterpolator, make_interp_spline
from scipy.spatial import cKDTree

from gdiv.catalog import Branch, Glacier, TwinDescription
from gdiv.pixels.arrays import Component, Image, Mask, Points, Series
from gdiv.pixels.compilation import compile_kernel, inline_kernel
from gdiv.twin.acquisitions import ICE_KEY, twin_of

#: Depth-averaged velocity relative to surface velocity, between 0.8 for pure deformation and 1 for
#: pure sliding.
DEPTH_FACTOR = 0.9
#: Thickness at the head of a stream relative to its half-width.
HEAD_RATIO = 0.45
#: Minimum flux of a stream relative to its head, so that a tongue does not vanish.
MIN_FLUX = 0.05
#: Mass-balance gradient, 1/yr, typical of Alpine glacier tongues.
BALANCE_GRADIENT = 0.007
#: Integral of thickness times speed, relative to the centre, over a parabolic cross-section in
#: half-widths, for a fourth-power speed profile.
SECTION = 4 / 3
SECTION_LOSS = 2 / 5 - 2 / 7
#: Smoothing of the balance, m.
SMOOTHING = 100.0
# Unless a source is given, numbers were chosen by eye.
CENTRELINE_STEP = 20  # m between points of a centreline
MIN_CENTRELINE_POINTS = 200
# Speed falls from the centreline to the margin as 1 - |across|^4: the profile of ice resisted only
# by its walls, with exponent 3 in Glen's law (Cuffey and Paterson 2010, The Physics of Glaciers).
PROFILE_EXPONENT = 4
MIN_PROFILE = 0.15  # of the centreline's speed, so that ice at a margin has a finite age
MIN_TRAVEL_SPEED = 1  # m/yr, so that the travel time down a centreline is finite
# The outline widens and narrows along the centreline, since natural margins are not smooth:
# relative amplitude, length (m) per radian, and phase (radian) of two waves.
RIPPLES = ((0.05, 170, 0), (0.04, 61, 1))
MIN_WEIGHT = 1e-6  # minimum total weight of all streams, to avoid division by zero
# Debris across a stream, in half widths from the centreline; `d` is the debris of the branch.
CLEAN_WIDTH = 0.95  # where the debris of the margin begins on a stream without debris
CLEAN_LOSS = 0.55  # times d, on both sides
CLEAN_LOSS_RIGHT = 0.45  # times the root of d, on the right
MARGIN_TRANSITION = 0.2  # from clean to covered
MEDIAL_WIDTH = 0.03  # of a medial moraine
MEDIAL_MORAINES = ((-0.3, 1.0), (0.15, 0.5), (0.5, 0.9))  # position, cover
SCATTERED_DEBRIS = 0.3  # cover between the moraines, times d
MARGIN_DEBRIS = 0.85  # cover at the margins
# The joined glacier.
MARGIN_WIDTH = 220  # m, width of the margin slowed by drag
MARGIN_EXPONENT = 2.5  # larger values confine the drag to the outermost ice
VELOCITY_SMOOTHING = 60  # m, sigma
SLIP_SMOOTHING = 15  # m, sigma, of ice that slips at its margin
SPEED_VARIATION = 0.15  # of the speeds of the catalog with another seed, sigma
WIDTH_VARIATION = 0.1  # of the widths
ELEVATION_SMOOTHING = 300  # m, sigma
THINNING_MARGIN = 100  # m, distance from a margin beyond which thinning is undiminished
THINNING_SMOOTHING = 60  # m, sigma
DEBRIS_SMOOTHING = 2  # pixels, sigma
MASK_SMOOTHING = 0.7  # pixels, sigma, to avoid stair-stepped margins
MIN_STEPS = 2  # of the integration, even for slow ice
#: Fractions of a step at which the method of Runge and Kutta reads the velocity.
STAGES = (0.0, 0.5, 0.5, 1.0)
#: Points that move together; their velocities stay in the fastest cache.
TOGETHER = 64


class _Centreline(NamedTuple):
    """One centreline at points down the flow."""

    distance: Series  # m from the first point
    x: Series  # m east
    y: Series  # m north
    tangent_x: Series  # unit vector down the flow
    tangent_y: Series
    half_width: Series  # m
    speed: Series  # m/yr


class _Stream(NamedTuple):
    """One branch on the grid."""

    weight: Image  # 1 on the centreline, 0 at the margin and outside
    layers: Image  # velocity east and north, debris, position along it from 0 to 1, and thickness
    age: Image  # years since the first point of the centreline


class Ice:
    """Geometry and motion of the twin's ice on a grid, as arrays ``(H, W)`` in m and m/yr.

    Seed 0 gives the glacier of the catalog, and other seeds vary it. `vx` (east), `vy` (north),
    the fraction of `debris` and the `thickness` are 0 off the ice.
    """

    def __init__(self, glacier: Glacier, geobox: GeoBox, seed: int = 0) -> None:
        twin = twin_of(glacier)
        spacing = abs(geobox.resolution.x)

        # 1. Average the streams with weights, so that neighbours blend where they meet.
        to_grid = Transformer.from_crs(4326, glacier.crs, always_xy=True)
        x, y = np.meshgrid(geobox.coordinates["x"].values, geobox.coordinates["y"].values)
        polygons, weight, sums = [], np.zeros(x.shape), np.zeros((5, *x.shape))
        #: Years since the icefall; NaN outside streams with ogives.
        self.age: Image = np.full(x.shape, np.nan)
        for branch in vary_branches(twin.branches, seed):
            line = _centreline(branch, to_grid)
            polygons.append(_channel_polygon(line))
            stream = _stream(line, branch.debris, twin, x, y)
            weight += stream.weight
            sums += stream.weight * stream.layers
            if branch.ogives:
                self.age = np.where(stream.weight > 0, stream.age, np.nan)
        east, north, debris, along, thickness = sums / np.maximum(weight, MIN_WEIGHT)

        # 2. Draw their outline.
        self.outline = shapely.union_all(polygons).buffer(0)
        drawn = features.rasterize([self.outline], geobox.shape, transform=geobox.affine)
        self.mask: Mask = drawn.astype(bool)
        #: Fraction of ice in each pixel: the mask at the resolution of the instrument.
        self.fraction: Image = ndimage.gaussian_filter(self.mask.astype(np.float32), MASK_SMOOTHING)
        #: Distance to the ice, 0 on it.
        self.distance: Image = ndimage.distance_transform_edt(~self.mask) * spacing
        self.debris: Image = ndimage.gaussian_filter(debris, DEBRIS_SMOOTHING) * self.mask
        self.thickness: Image = thickness * self.mask

        # 3. Drag slows ice at a margin of the whole glacier, but not where two streams meet.
        inside = ndimage.distance_transform_edt(self.mask) * spacing
        slip = twin.conditions.margin_slip
        drag = 1 - (1 - slip) * np.clip(1 - inside / MARGIN_WIDTH, 0, 1) ** MARGIN_EXPONENT
        sigma = (SLIP_SMOOTHING if slip else VELOCITY_SMOOTHING) / spacing
        self.vx, self.vy = (
            ndimage.gaussian_filter(np.where(self.mask, each * drag, 0), sigma) * self.mask
            for each in (east, north)
        )

        # 4. The surface falls linearly from head to foot. Other ground takes the nearest elevation.
        foot, head = twin.elevation
        nearest = ndimage.distance_transform_edt(
            weight <= 0, return_distances=False, return_indices=True
        )
        surface = head - (head - foot) * along[tuple(nearest)]
        self.elevation: Image = ndimage.gaussian_filter(surface, ELEVATION_SMOOTHING / spacing)

        # 5. Ice thins most at the terminus, not at all at the head, and less towards the margins.
        low = np.clip((head - self.elevation) / (head - foot), 0, 1)
        pattern = low * self.mask * np.clip(inside / THINNING_MARGIN, 0, 1)
        self.thinning_pattern: Image = ndimage.gaussian_filter(
            pattern, THINNING_SMOOTHING / spacing
        )
        self.thinning: Image = twin.conditions.thinning * self.thinning_pattern


def vary_branches(branches: list[Branch], seed: int) -> list[Branch]:
    """Vary the speed and the width of each stream; seed 0 changes nothing."""
    if seed == 0:
        return branches
    rng = np.random.default_rng([seed, ICE_KEY])
    varied = []
    for branch in branches:
        width = np.exp(WIDTH_VARIATION * rng.normal())
        speed = np.exp(SPEED_VARIATION * rng.normal())
        points = [(lon, lat, w * width, v * speed) for lon, lat, w, v in branch.points]
        varied.append(branch.model_copy(update={"points": points}))
    return varied


def _centreline(branch: Branch, to_grid: Transformer) -> _Centreline:
    points = np.array(branch.points)
    x, y = to_grid.transform(points[:, 0], points[:, 1])
    length = np.concatenate([[0], np.cumsum(np.hypot(np.diff(x), np.diff(y)))])
    count = max(MIN_CENTRELINE_POINTS, int(length[-1] / CENTRELINE_STEP))
    distance = np.linspace(0, length[-1], count)
    degree = min(3, len(x) - 1)  # a spline of degree k needs k + 1 points
    line_x, line_y = make_interp_spline(length, np.c_[x, y], k=degree)(distance).T
    # Unlike a spline, PCHIP does not overshoot: widths and speeds stay between the given values.
    half_width = PchipInterpolator(length, points[:, 2])(distance)
    speed = PchipInterpolator(length, points[:, 3])(distance)
    tangent_x = np.gradient(line_x, distance)
    tangent_y = np.gradient(line_y, distance)
    norm = np.hypot(tangent_x, tangent_y)
    return _Centreline(
        distance, line_x, line_y, tangent_x / norm, tangent_y / norm, half_width, speed
    )


def _stream(
    line: _Centreline, debris: float, twin: TwinDescription, east: Image, north: Image
) -> _Stream:
    """Velocity, debris, thickness and age of one branch at the points of the grid.

    Streamlines keep their relative distance from the centreline, so ice converges where the
    channel narrows.
    """
    _, nearest = cKDTree(np.c_[line.x, line.y]).query(np.stack([east, north], axis=-1))
    tangent_x = line.tangent_x[nearest]
    tangent_y = line.tangent_y[nearest]
    # Distance from the centreline in half widths, positive on the left of the flow.
    offset = (east - line.x[nearest]) * -tangent_y + (north - line.y[nearest]) * tangent_x
    across = offset / line.half_width[nearest]
    inside = (np.abs(across) < 1) & (nearest > 0) & (nearest < len(line.distance) - 1)
    deforming = np.clip(1 - np.abs(across) ** PROFILE_EXPONENT, 0, None)
    slip = twin.conditions.margin_slip
    profile = slip + (1 - slip) * deforming
    speed = line.speed[nearest] * profile
    # A streamline at a constant fraction of the half width moves sideways as the width changes.
    sideways = speed * across * np.gradient(line.half_width, line.distance)[nearest]
    layers = (
        speed * tangent_x - sideways * tangent_y,
        speed * tangent_y + sideways * tangent_x,
        _moraines(debris, across),
        nearest / len(line.distance),
        _centre_thickness(line, twin)[nearest] * np.clip(1 - across**2, 0, None),
    )
    mean_speed = np.maximum((line.speed[1:] + line.speed[:-1]) / 2, MIN_TRAVEL_SPEED)
    travel_years = np.concatenate([[0], np.cumsum(np.diff(line.distance) / mean_speed)])
    age = travel_years[nearest] / np.maximum(profile, MIN_PROFILE)
    return _Stream(deforming * inside, np.stack(layers), age)


def _channel_polygon(line: _Centreline) -> shapely.Geometry:
    ripple = np.ones_like(line.distance)
    for amplitude, length, phase in RIPPLES:
        ripple += amplitude * np.sin(line.distance / length + phase)
    east_offset = line.tangent_y * line.half_width
    north_offset = line.tangent_x * line.half_width
    centre = np.c_[line.x, line.y]
    left = np.c_[line.x - east_offset, line.y + north_offset]
    right = np.c_[line.x + east_offset, line.y - north_offset]
    left_bank = centre + (left - centre) * ripple[:, None]
    right_bank = centre + (right - centre) * ripple[:, None]
    return shapely.Polygon(np.concatenate([left_bank, right_bank[::-1]])).buffer(0)


def _moraines(debris: float, across: Image) -> Image:
    """Fraction of debris across a stream: medial moraines and margins, wider on the right."""
    clean_width = CLEAN_WIDTH - CLEAN_LOSS * debris - CLEAN_LOSS_RIGHT * debris**0.5 * (across < 0)
    margin = np.clip((np.abs(across) - clean_width) / MARGIN_TRANSITION, 0, 1)
    medial = np.zeros_like(across)
    for position, cover in MEDIAL_MORAINES:
        medial += cover * np.exp(-(((across - position) / MEDIAL_WIDTH) ** 2))
    scattered = SCATTERED_DEBRIS * debris
    return np.clip(scattered + MARGIN_DEBRIS * margin + medial * debris**0.5, 0, 1)


def _centre_thickness(line: _Centreline, twin: TwinDescription) -> Series:
    """Thickness (m) on a centreline from the flux that the mass balance implies."""
    conditions, distance, half_width = twin.conditions, line.distance, line.half_width
    foot, head = twin.elevation
    fraction = distance / distance[-1]
    elevation = head - (head - foot) * fraction
    balance = BALANCE_GRADIENT * (elevation - twin.snow_line) + conditions.thinning * fraction
    section = DEPTH_FACTOR * (SECTION - (1 - conditions.margin_slip) * SECTION_LOSS)
    per_thickness = section * half_width * np.maximum(line.speed, 1)
    inflow = HEAD_RATIO * half_width[0] * per_thickness[0]
    flux = inflow + cumulative_trapezoid(2 * half_width * balance, distance, initial=0)
    return np.maximum(flux, MIN_FLUX * inflow) / per_thickness


def mass_balance(
    vx: Component, vy: Component, thickness: Image, thinning: Image, mask: Mask, spacing: float
) -> Image:
    """Surface mass balance that conserves mass, in metres of ice per year; 0 off the ice.

    Velocity (east, north) and thinning (positive where the surface sinks) are in m/yr.
    """
    flux_east = DEPTH_FACTOR * thickness * vx
    flux_north = DEPTH_FACTOR * thickness * vy
    divergence = np.gradient(flux_east, spacing, axis=1) - np.gradient(flux_north, spacing, axis=0)
    smooth = ndimage.gaussian_filter(divergence, SMOOTHING / spacing, mode="nearest")
    return (smooth - thinning) * mask


def advect(vx: Component, vy: Component, spacing: float, points: Points, years: float) -> Points:
    """Move points ``(2, ...)``, (column, row), through a steady field in m/yr east and north.

    In one step of fourth-order Runge-Kutta, the fastest ice moves at most one pixel of `spacing`
    metres. Negative `years` move the points backwards.
    """
    fastest = float(np.hypot(vx, vy).max()) / spacing
    steps = max(MIN_STEPS, int(np.ceil(abs(years) * fastest)))
    east, south = np.ascontiguousarray(vx, float), -np.ascontiguousarray(vy, float)
    moved = np.array(points, float, order="C")  # a copy, since the kernel moves points in place
    column, row = moved.reshape(2, -1)
    _advance(east, south, column, row, years / steps / spacing, steps)
    return moved


@inline_kernel
def _velocity_at(
    east: Component, south: Component, column: float, row: float
) -> tuple[float, float]:
    """Bilinear interpolation of both components; the nearest pixel beyond the frame."""
    height, width = east.shape
    column = min(max(column, 0.0), width - 1.0)
    row = min(max(row, 0.0), height - 1.0)
    left, top = int(column), int(row)
    right, bottom = min(left + 1, width - 1), min(top + 1, height - 1)
    across, down = column - left, row - top
    u = (1 - down) * ((1 - across) * east[top, left] + across * east[top, right])
    u += down * ((1 - across) * east[bottom, left] + across * east[bottom, right])
    v = (1 - down) * ((1 - across) * south[top, left] + across * south[top, right])
    v += down * ((1 - across) * south[bottom, left] + across * south[bottom, right])
    return u, v


@compile_kernel
def _advance(
    east: Component, south: Component, column: Series, row: Series, step: float, steps: int
) -> None:
    """Move each point by `steps` steps, in place."""
    # A stage of one point waits for the one before it, so several points take each stage together.
    points = np.empty(TOGETHER, np.intp)
    u, v = np.zeros((len(STAGES), TOGETHER)), np.zeros((len(STAGES), TOGETHER))
    for first in range(0, column.size, TOGETHER):
        count = 0
        for point in range(first, min(first + TOGETHER, column.size)):
            right, down = _velocity_at(east, south, column[point], row[point])
            if right != 0 or down != 0:  # most points are on rock, and a point at rest stays there
                points[count] = point
                count += 1
        for _ in range(steps):
            for stage, part in enumerate(STAGES):
                for n in range(count):
                    c, r = column[points[n]], row[points[n]]
                    if stage:
                        c, r = c + part * step * u[stage - 1, n], r + part * step * v[stage - 1, n]
                    u[stage, n], v[stage, n] = _velocity_at(east, south, c, r)
            for n in range(count):
                column[points[n]] += step * (u[0, n] + 2 * u[1, n] + 2 * u[2, n] + u[3, n]) / 6
                row[points[n]] += step * (v[0, n] + 2 * v[1, n] + 2 * v[2, n] + v[3, n]) / 6
