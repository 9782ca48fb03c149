"""A network that refines the better of two displacements: Horn-Schunck's and another network's.

1. At each pixel, the better of the two proposals is the start (`gdiv.flow.horn_schunck.start`).
2. The motion of fast ice is extended into ice whose motion both missed.
3. The secondary is warped back by the start. The refining network, whose cells are half as wide,
   measures the residual displacement and predicts its error. A network alone loses narrow ice that
   moves fast between its cells; after a good start, little motion remains.
4. The equations of Horn-Schunck are solved from that displacement, and the result is the weighted
   mean of the two. Their errors are partly independent, because one relies on learned motion of ice
   and the other only on the images.

Step 2 is needed because ice that moves far also deforms. Rigid patches of it match poorly, and a
search often finds its motion on only parts of a glacier. From there it is extended, as in region
growing (Otto and Chau 1989, Image and Vision Computing 7, 83-94). Each round makes two proposals
and keeps them where they improve the correlation of the images:

- the mean motion of fast ice nearby, and the residual that a search finds after removing it,
- the displacement of a neighbouring area, extrapolated with its gradient.

A displacement that varies enough from pixel to pixel can give a high correlation by chance. Such a
field would compress and stretch the ice, which real motion hardly does: a change of the area of a
pixel reveals it. After each round, new vectors are therefore kept or dropped by whole regions.

Related work: MicroFlow (Bertrand et al. 2025, arXiv:2504.13452) and WAFT (Wang and Deng 2025,
arXiv:2506.21526) warp at each refinement and have no cost volume.

Images are ``(H, W)``, NaN no data. Flows are float32 ``(2, H, W)`` in pixels, finite everywhere.
"""

import math
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import product
from typing import TypeAlias

import numpy as np
from scipy import ndimage

from gdiv.base.parallel import count_cores
from gdiv.base.startup import return_freed_memory
from gdiv.flow.horn_schunck.search import chip_correlation
from gdiv.flow.horn_schunck.settings import DEFAULT, Settings
from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.flow.horn_schunck.start import FinestLevel
from gdiv.flow.raft.network import Raft
from gdiv.flow.raft.prediction import predict_flow
from gdiv.images.arrays import Component, Flow, Image, Layers, Mask
from gdiv.images.contrast import gaussian_blur, local_contrast
from gdiv.images.sampling import compose_flows
from gdiv.images.warping import remove_motion, warp_back

#: Standard deviation of the Gaussian that smooths the start, pixels, to avoid jumps after warping.
START_SIGMA = 1.5
#: Additional cost of Horn-Schunck's displacement, which was fitted to the compared images
#: including their noise. Chosen on the dev split and further cases of its kinds.
HORN_SCHUNCK_HANDICAP = 0.1
#: Number of linearisations of the final solution, and its weight in the mean with the network's.
WARPS = 2
WEIGHT = 2 / 3
#: Half-width of the interval that contains 68.3 % of a Laplace distribution, in units of its scale.
SIGMA_PER_SCALE = -math.log(1 - 0.683)
#: Error of the mean relative to the network's; chosen on the dev split and further such cases.
ERROR_OF_MEAN = 0.8
#: Displacement beyond which ice is fast, pixels. Slower ice is rarely missed. This and the
#: following settings were chosen on the dev split and further cases of its kinds.
FAST = 8
ROUNDS = 4
#: Linearisations of each solution that follows a proposal.
GROWTH_WARPS = 2
#: Side of the correlated chips in pixels, and the smallest improvement that counts.
CHIP = 13
MIN_IMPROVEMENT = 0.02
#: Correlation beyond which the motion of fast ice is extended; distance over which its mean is
#: taken, and radius of the search around it, in pixels.
RELIABLE = 0.3
REACH = 16
RADIUS = 8
#: Smallest weight of a pixel, and of the fast ice near a pixel.
MIN_WEIGHT = np.float32(1e-4)
#: Distance of the neighbours that are extrapolated, and of the pixels whose mean and gradient are
#: taken, in pixels.
STEP = 6
SIGMA = 3
#: Extrapolated displacements may correlate less than the present one by this much, because the
#: solution that follows improves them.
TOLERANCE = 0.2
#: Longest displacement in pixels, as in the search of Horn-Schunck.
MAX_REACH = DEFAULT.reach
#: Largest change of the area of a pixel by the motion, as a logarithm: of single pixels, and the
#: median of a region.
MAX_CHANGE = 0.65
MAX_MEDIAN_CHANGE = 0.45
#: Smallest size of a region in pixels, its smallest mean correlation, and the smallest improvement
#: of the correlation, for the smoothed flow.
MIN_PIXELS = 300
MIN_CORRELATION = 0.2
MIN_GAIN = 0.05
_TURNS = threading.Semaphore(math.ceil(count_cores() / 2))
Contrasts: TypeAlias = tuple[Image, Image]


@contextmanager
def _taking_turns() -> Iterator[None]:
    """Let half of the cores run a network at once, because the networks take most of the memory."""
    return_freed_memory()
    with _TURNS:
        yield
        return_freed_memory()


def predict_hybrid(network: Raft, refining: Raft, reference: Image, secondary: Image) -> Layers:
    """Predict ``u, v, sigma_u, sigma_v`` in pixels, ``(4, H, W)``; arbitrary without data."""
    reference, secondary = (image.astype(np.float32) for image in (reference, secondary))
    level = FinestLevel(reference, secondary)
    start = _choose_start(level, network, reference, secondary)
    start = extend_fast_ice(level, reference, secondary, start)
    return complete_start(refining, level, reference, secondary, start)


def complete_start(
    refining: Raft, level: FinestLevel, reference: Image, secondary: Image, start: Flow
) -> Layers:
    """Refine a start with a network, and average it with a solution from there (steps 3 and 4)."""
    with _taking_turns():
        refined = refine_start(refining, reference, secondary, start)
    solved = level.solve(refined[:2], WARPS)
    sigma = ERROR_OF_MEAN * SIGMA_PER_SCALE * np.exp(refined[2:])
    flow = WEIGHT * solved + (1 - WEIGHT) * refined[:2]
    return np.concatenate([flow, sigma]).astype(np.float32)


def find_start(network: Raft, reference: Image, secondary: Image) -> Flow:
    """Find the displacement that a refining network starts from (step 1)."""
    reference, secondary = (image.astype(np.float32) for image in (reference, secondary))
    return _choose_start(FinestLevel(reference, secondary), network, reference, secondary)


def _choose_start(level: FinestLevel, network: Raft, reference: Image, secondary: Image) -> Flow:
    solved = np.stack(solve_horn_schunck(reference, secondary, Settings(thorough=True)))
    with _taking_turns():
        predicted = predict_flow(network, reference, secondary)[:2]
    chosen = level.choose([solved, predicted], (HORN_SCHUNCK_HANDICAP, 0))
    return smooth_flow(chosen, START_SIGMA)


def refine_start(refining: Raft, reference: Image, secondary: Image, start: Flow) -> Layers:
    """Refine a start (step 3); logarithms of error scales follow, if the network predicts them."""
    residual_flow = predict_flow(refining, reference, remove_motion(start, secondary))
    flow = compose_flows(residual_flow[:2], start)
    return np.concatenate([flow, residual_flow[2:]]).astype(np.float32)


def extend_fast_ice(level: FinestLevel, reference: Image, secondary: Image, start: Flow) -> Flow:
    """Extend the motion of fast ice into its surroundings, where the images support it (step 2)."""
    if np.hypot(*start).max() <= FAST:
        return start
    contrasts = (local_contrast(reference), local_contrast(secondary))
    before = _correlate(contrasts, start)
    flow, correlation = start, before
    for _ in range(ROUNDS):
        for propose in (_search_nearby, _extrapolate):
            found = level.solve(propose(contrasts, flow, correlation), GROWTH_WARPS)
            improved = _correlate(contrasts, found)
            better = (improved > correlation + MIN_IMPROVEMENT) & (np.hypot(*found) > FAST)
            better &= _area_change(found, 1.5) < MAX_CHANGE
            flow = np.where(better, found, flow)
            correlation = np.where(better, improved, correlation)
        plausible = _find_plausible(contrasts, start, flow, before)
        if not plausible.any():
            return start
        flow = np.where(plausible, flow, start)
        correlation = np.where(plausible, correlation, before)
    flow = level.solve(flow, GROWTH_WARPS)
    return np.where(_find_plausible(contrasts, start, flow, before), flow, start)


def _correlate(contrasts: Contrasts, flow: Flow) -> Component:
    """Correlation of the images around each pixel, after a displacement."""
    moved, inside = warp_back(contrasts[1], *flow)
    return chip_correlation(np.nan_to_num(contrasts[0]), moved * inside, CHIP)


def _search_nearby(contrasts: Contrasts, flow: Flow, correlation: Component) -> Flow:
    reliable = np.maximum(correlation - RELIABLE, 0) ** 2
    weight = np.where(np.hypot(*flow) > FAST, reliable, 0).astype(np.float32)
    near = gaussian_blur(weight, REACH)
    total = smooth_flow(weight * flow, REACH)
    nearby = np.where(near > MIN_WEIGHT, total / np.maximum(near, MIN_WEIGHT), flow)
    mean = smooth_flow(nearby, 1.5)
    rest = FinestLevel(contrasts[0], remove_motion(mean, contrasts[1])).search(RADIUS)
    return np.nan_to_num(compose_flows(rest, mean))


def _extrapolate(contrasts: Contrasts, flow: Flow, correlation: Component) -> Flow:
    weight = np.maximum(correlation, 0) ** 2 + MIN_WEIGHT
    total = gaussian_blur(weight, SIGMA)

    def average(field: Flow) -> Flow:
        return smooth_flow(weight * field, SIGMA) / total

    mean = average(flow)
    down, right = (average(np.asarray(slope)) for slope in np.gradient(mean, axis=(1, 2)))
    height, width = correlation.shape
    best, highest = flow, correlation - TOLERANCE
    for dy, dx in product((-STEP, 0, STEP), repeat=2):
        rows = np.clip(np.arange(height) + dy, 0, height - 1)
        columns = np.clip(np.arange(width) + dx, 0, width - 1)
        found = (mean - dy * down - dx * right).take(rows, 1).take(columns, 2)
        found = np.clip(found, -MAX_REACH, MAX_REACH)
        improved = _correlate(contrasts, found)
        better = (improved > highest) & (np.hypot(*found) > FAST)
        best = np.where(better, found, best)
        highest = np.where(better, improved, highest)
    return best


def _find_plausible(contrasts: Contrasts, start: Flow, flow: Flow, before: Component) -> Mask:
    """Find the regions where the flow differs from the start, is regular and matches well."""
    regions, count = ndimage.label(np.hypot(*(flow - start)) > 1)
    numbers = np.arange(1, count + 1)
    correlation = _correlate(contrasts, smooth_flow(flow, 2))
    plausible = (
        (np.bincount(regions.ravel())[1:] > MIN_PIXELS)
        & (ndimage.median(_area_change(flow, 3), regions, numbers) < MAX_MEDIAN_CHANGE)
        & (ndimage.mean(correlation, regions, numbers) > MIN_CORRELATION)
        & (ndimage.mean(correlation - before, regions, numbers) > MIN_GAIN)
    )
    return np.asarray(np.append(False, plausible)[regions])


def _area_change(flow: Flow, sigma: float) -> Component:
    """Absolute logarithm of the area that a pixel has after the motion, from the smoothed flow."""
    (uy, ux), (vy, vx) = (np.gradient(part) for part in smooth_flow(flow, sigma))
    area = (1 + ux) * (1 + vy) - uy * vx
    return np.abs(np.log(np.maximum(area, 0.05)))


def smooth_flow(flow: Flow, sigma: float) -> Flow:
    """Smooth both components of a finite displacement with a Gaussian of `sigma` pixels."""
    return np.stack([gaussian_blur(part, sigma) for part in flow])
