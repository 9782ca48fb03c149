"""What is known of the flow without any texture: walls, smoothness and continuity.

The prior is a set of sparse rows whose squares are penalised. Smoothness applies to the velocity
divided by the profile across the valley, so that it does not flatten shear margins. Lengths count
in half-widths and speeds in the local speed. The prior is therefore the same for any size of pixel,
a narrow tongue and a fast outlet.
"""

from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

import cv2
import numpy as np
from scipy import ndimage, sparse

from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.cells import CELL, GROUND, ICE, Cells, Numbers, Zones, coarsen, distance_from
from gdiv.pixels.contrast import gaussian_blur
from gdiv.pixels.equations import Equations

#: Half-width beyond which the bed holds the ice rather than the walls, m; a few ice thicknesses.
WIDEST = 500.0
#: The same at least in pixels, for coarse images.
WIDEST_PIXELS = 12.0
#: Power of the distance from the middle by which the speed falls: n + 1 of Glen's flow law.
GLEN = 4
#: Speed at a wall relative to that in the middle; ice slides, and outlines are not exact.
SLIP = 0.1
#: Sigmas of the smoothing of the outline and of the width, pixels.
OUTLINE_WINDOW = 6.0
WIDTH_WINDOW = 8.0
#: Width of the rim in which the edge of the ice may retreat, m, and at most in half-widths.
RIM, RIM_PART = 120.0, 0.5
#: Multiple of that width at which the rim ends; it fades over its inner half.
RIM_END = 1.3
#: Cosine between the flow and the normal from which the ice crosses a margin: 45 degrees.
CROSSING = 0.7
#: Motion across a margin that makes it a front, pixels in the main interval. A snout on land and
#: the edge that melts back from it stay below that.
OPEN = 3.0


class Valley(NamedTuple):
    """Properties of each cell; those of the ground are neutral."""

    half_width: Image  # pixels
    profile: Image  # expected speed relative to that in the middle of the valley
    normal: Image  # (cells, 2); unit vector out of the ice
    pixel_profile: Image  # (H, W)
    rim: Image  # 1 at the margin, 0 beyond the reach of its retreat
    walls: Mask  # (H, W); pixels that hold the ice back

    def steepness(self) -> Image:
        """Compute the change of the profile per pixel across the valley, relative to its value."""
        across = ((1 - self.profile).clip(0) / (1 - SLIP)) ** (1 / GLEN)
        return (1 - SLIP) * GLEN * across ** (GLEN - 1) / (self.half_width * self.profile)


def find_valley(cells: Cells, spacing: float, has_outline: bool = True) -> Valley:
    """Describe the ice with a wall on all sides; the frame is no margin.

    Without an outline, only stable ground is a wall, since the ice may go on where the data end.
    """
    continued = _continue_into_frame(cells.pixels) if has_outline else cells.pixels != GROUND
    depth = np.minimum(distance_from(~continued), 1e3)
    down, right = np.gradient(
        gaussian_blur(coarsen(depth - distance_from(continued), CELL), OUTLINE_WINDOW / CELL)
    )
    normal = -cells.pick(np.stack([right, down], -1))
    normal /= np.maximum(np.hypot(*normal.T), 1e-9)[:, None]
    half_width, profile = _between_walls(cells, ~continued, spacing)
    reach = np.minimum(RIM / spacing, RIM_PART * half_width)
    rim = (2 - 2 * cells.average(depth) / (RIM_END * reach)).clip(0, 1) * cells.ice
    return Valley(half_width, cells.average(profile), normal, profile, rim, ~continued)


def open_fronts(valley: Valley, cells: Cells, spacing: float, motion: Image) -> Valley:
    """Remove the walls that a `motion` (cells, 2) crosses, as at a calving front or a cut."""
    outward = np.abs((motion * valley.normal).sum(1))
    is_front = cells.ice & (outward > OPEN) & (outward > CROSSING * np.hypot(*motion.T))
    is_front &= valley.rim > 0
    if not is_front.any():
        return valley
    nearest = ndimage.distance_transform_edt(cells.zones != ICE, return_indices=True)[1]
    beyond_front = cells.to_grid(is_front)[*nearest].repeat(CELL, 0).repeat(CELL, 1)
    height, width = cells.pixels.shape
    walls = valley.walls & ~beyond_front[:height, :width]
    half_width, profile = _between_walls(cells, walls, spacing)
    return valley._replace(
        half_width=half_width, profile=cells.average(profile), pixel_profile=profile, walls=walls
    )


def _between_walls(cells: Cells, walls: Mask, spacing: float) -> tuple[Image, Image]:
    """Find the half-width at each cell, and the profile of Glen's law at each pixel."""
    ice = cells.pixels == ICE
    widest = max(WIDEST / spacing, WIDEST_PIXELS)
    inside = np.minimum(distance_from(walls) - 0.5, widest) * ice
    half_width = np.where(cells.ice, _half_width(inside, cells, widest), widest)
    across = np.where(ice, 1 - inside / cells.to_pixels(half_width), 0).clip(0, 1)
    return half_width, (1 - (1 - SLIP) * across**GLEN).astype(np.float32)


def _continue_into_frame(zones: Zones) -> Mask:
    """Extend the ice through the outer rows and columns that have no data.

    An outline that ends with the data is cut. Scenes that are masked to the ice end at its walls
    instead; they show no ground along most of the outline.
    """
    ice = zones == ICE
    (box,) = ndimage.find_objects((zones > 0).astype(np.uint8))
    beside = zones[box][ndimage.binary_dilation(ice[box]) & ~ice[box]]
    if 2 * np.count_nonzero(beside) <= beside.size:
        return ice
    frame = [(part.start, side - part.stop) for part, side in zip(box, ice.shape, strict=True)]
    return np.pad(ice[box], frame, "edge")


def _half_width(inside: Image, cells: Cells, widest: float) -> Image:
    """Radius of the largest disc of ice that holds each cell."""
    largest = cv2.dilate(inside, np.ones((CELL, CELL), np.uint8), anchor=(0, 0))[::CELL, ::CELL]
    radius = np.maximum(largest, 1)
    for each in np.geomspace(2, widest, 32, dtype=np.float32):
        covered = CELL * distance_from(largest >= 0.999 * each) <= each + CELL
        radius = np.where(covered, np.maximum(radius, each), radius)
    return cells.smooth(cells.pick(radius), WIDTH_WINDOW, cells.pick(largest > 0) + 1e-6)


#: Down, right and weight of each cell of a finite difference.
Stencil = list[tuple[int, int, float]]
SLOPES: list[Stencil] = [[(0, 0, -1), (0, 1, 1)], [(0, 0, -1), (1, 0, 1)]]
CURVATURES: list[Stencil] = [
    [(0, 0, 1), (0, 1, -2), (0, 2, 1)],
    [(0, 0, 1), (1, 0, -2), (2, 0, 1)],
    [(0, 0, 2**0.5), (0, 1, -(2**0.5)), (1, 0, -(2**0.5)), (1, 1, 2**0.5)],
]
ALONG_X: Stencil = [(0, 0, -0.5), (0, 1, 0.5), (1, 0, -0.5), (1, 1, 0.5)]
ALONG_Y: Stencil = [(0, 0, -0.5), (0, 1, -0.5), (1, 0, 0.5), (1, 1, 0.5)]


@dataclass(frozen=True)
class Weights:
    """Weights of the squared rows, for a velocity relative to the local speed.

    They were chosen on drawn tongues, and by how well they fill gaps cut into real stacks.
    Five times the curvature flattens real streams.
    """

    slope: float = 20.0
    curvature: float = 20.0  # per squared half-width in cells
    divergence: float = 80.0  # without a thickness, continuous flux is a small divergence
    speed_window: float = 16.0  # sigma of the local speed, pixels
    # The local speed includes this part of the mean square speed of all ice, or ice that seems
    # still could never start to move.
    shared: float = 0.25
    typical: float = 0.8  # quantile that caps that mean, so that a fast patch stays local
    # Sigma of the window of the factor that restores the speed, pixels, and its expected size.
    factor_window: float = 32.0
    factor_spread: float = 0.1
    # Factor by which the equations overstate their precision, since neighbouring pixels and pairs
    # with a common scene share their noise. With 3, the prior became ever weaker.
    redundancy: float = 12.0


WEIGHTS = Weights()
#: Random fields with which the number of determined unknowns is sampled.
PROBES = 4
#: Unknowns for which the usual weights count. A few determined ones would ask for a prior so stiff
#: that it slows small glaciers step by step.
CONFIDENCE = 12.0


class Prior:
    """Rows for the velocity (cells, 2) of one valley; `physics` adds profile and flux."""

    def __init__(self, cells: Cells, valley: Valley, physics: bool) -> None:
        self.cells = cells
        self.valley = valley
        self._physics = physics
        if not physics:
            flat = np.ones_like(valley.pixel_profile)
            self.valley = valley._replace(profile=np.ones(cells.count), pixel_profile=flat)

    @cached_property
    def _rows(self) -> Any:
        cells = self.cells
        slopes, curvatures = (
            differences(cells.numbers, cells.zones, each) for each in (SLOPES, CURVATURES)
        )
        widths = np.maximum(self.valley.half_width / CELL, 1)
        lengths = _mean_of_rows(curvatures) @ widths
        smoothness = [
            WEIGHTS.slope**0.5 * slopes,
            WEIGHTS.curvature**0.5 * sparse.diags_array(lengths) @ curvatures,
        ]
        flattened = sparse.vstack(smoothness) @ sparse.diags_array(1 / self.valley.profile)
        parts = [sparse.kron(flattened, np.eye(2))]
        if self._physics:
            gradient = [differences(cells.numbers, cells.zones, [n]) for n in (ALONG_X, ALONG_Y)]
            parts.append(self._divergence(*gradient))
        rows = sparse.vstack(parts, "csr")
        rows.eliminate_zeros()
        return rows

    @cached_property
    def _means(self) -> Any:
        return _mean_of_rows(self._rows)

    @cached_property
    def basis(self) -> Any:
        """Build the columns of which the velocity is a sum.

        The rows would smooth anything finer away, and a quarter of the unknowns is solved many
        times faster.
        """
        profiles = sparse.diags_array(self.valley.profile) @ self.cells.from_knots
        basis = sparse.kron(profiles, np.eye(2), "csr")
        basis.eliminate_zeros()
        return basis

    def _divergence(self, along_x: Any, along_y: Any) -> Any:
        divergence = sparse.kron(along_x, [[1, 0]]) + sparse.kron(along_y, [[0, 1]])
        return WEIGHTS.divergence**0.5 * divergence

    def local_speed(self, velocity: Image, slowest: float) -> Image:
        """Estimate the speed in the middle of the valley near each cell, at least `slowest`."""
        cells = self.cells
        square = (velocity**2).sum(1) / self.valley.profile**2
        local = cells.smooth(square, WEIGHTS.speed_window, self.valley.profile**2)
        on_ice = local[cells.ice]
        typical = on_ice.clip(None, np.quantile(on_ice, WEIGHTS.typical)).mean()
        shared = WEIGHTS.shared * typical * cells.ice
        return np.sqrt(local + shared + slowest**2)

    def rows(self, speed: Image) -> Any:
        """Scale the rows by the local speed of each cell."""
        return sparse.diags_array(1 / (self._means @ speed.repeat(2)).clip(1e-12)) @ self._rows


def restore_speed(cells: Cells, equations: Equations, velocity: Image, step: Image) -> Image:
    """Correct a step by the smooth factor of the new velocity that the images ask for.

    The prior is meant to judge the shape of the flow, but it also slows it. Since its weights rise
    as the ice slows, ice with little texture would come to a stop.
    """
    new = velocity + step
    gradient, curvature = cells.smooth(equations.after(step).along(new), WEIGHTS.factor_window).T
    count = min(2 * np.pi * (WEIGHTS.factor_window / CELL) ** 2, int(cells.ice.sum()))
    factor = gradient / (curvature + WEIGHTS.redundancy / (count * WEIGHTS.factor_spread**2))
    return step + (factor.clip(-0.5, 1) * cells.ice)[:, None] * new


def favoured_factor(
    equations: Equations, rows: Any, solver: Any, velocity: Image, present: float = 1.0
) -> float:
    """Compute the factor of the prior that the images favour; the `rows` have the `present` one.

    At the best weight, the penalty of the solution equals the number of unknowns that the images
    determine. That number is sampled with random noise.
    """
    values, vectors = np.linalg.eigh(equations.matrix.astype(float))
    root = vectors * np.sqrt(values.clip(0))[:, None]
    signs = np.random.default_rng(0).choice([-1, 1], (len(root), 2, PROBES))
    noise = (root @ signs).reshape(-1, PROBES)
    determined = (noise * solver.solve(noise)).sum() / PROBES
    penalty = ((rows @ velocity.ravel()) ** 2).sum() / (WEIGHTS.redundancy * present)
    return float((determined + CONFIDENCE) / (penalty + CONFIDENCE))


def differences(numbers: Numbers, zones: Zones, stencils: list[Stencil]) -> Any:
    """Make the matrix that applies stencils wherever all of their cells lie in one zone."""
    padded_numbers, padded_zones = (np.pad(each, (0, 2)) for each in (numbers, zones))
    rows, columns = zones.shape
    parts = []
    for stencil in stencils:
        windows = [np.s_[y : y + rows, x : x + columns] for y, x, _ in stencil]
        fits = np.all([(padded_zones[each] == zones) & (zones > 0) for each in windows], 0)
        count = int(fits.sum())
        taps = np.hstack([padded_numbers[each][fits] for each in windows])
        values = np.repeat([float(weight) for *_, weight in stencil], count)
        places = (np.tile(np.arange(count), len(stencil)), taps)
        parts.append(sparse.csr_array((values, places), (count, int((zones > 0).sum()))))
    return sparse.vstack(parts, "csr")


def _mean_of_rows(rows: Any) -> Any:
    """Matrix that averages a quantity over the unknowns of each row."""
    sizes = abs(rows)
    return sparse.diags_array(1 / np.maximum(sizes.sum(1), 1e-12)) @ sizes
