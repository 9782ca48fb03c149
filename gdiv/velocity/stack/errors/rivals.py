"""Widen an error to all motions that the scenes cannot reject; the stack and the labels share this.

A solver sees only the curvature of its own peak of the correlation. A ridge along streaks (the
aperture problem), the next crevasse of a field, and a better peak in the short pairs lie beyond it.
A *rival* is any such motion that fits the scenes about as well as the solution does.
"""

from dataclasses import dataclass

import numpy as np

from gdiv.images.arrays import Flow, Image, Mask, Series
from gdiv.velocity.stack.inputs.cells import CELL, PATCH, blur, pool, spread


@dataclass(frozen=True)
class Rivals:
    """What counts as a rival; chosen on published maps of real ice, and on synthetic streaks."""

    apart: float = 1.2  # pixels; nearer candidates belong to the peak of the solution
    lower: float = 0.3  # part of that peak by which a rival may be lower
    chance: float = 3.5  # standard score by which it must exceed its reverse
    error: float = 0.5  # per root mean square distance of the rivals, so that two sigma reach them
    edge: float = 0.9  # part of the reach beyond which the peak of the solution is cut off
    around: int = 3  # side of the square of patches that must share a rival


RIVALS = Rivals()
#: Standard deviation of normal noise over its median absolute value.
NORMAL = 1.48
#: Most noise per pair in `Correlator.total`, at which a mean correlation of 0.25 exceeds chance.
#: The side lobes of strong streaks would otherwise pass for noise, and hide their ridge.
MAX_NOISE = 0.7


def noise_of(correlations: Image, pairs: int) -> Image:
    """Estimate the noise of each patch in the sum of some `pairs`, robustly against a ridge."""
    typical = np.median(abs(correlations[:, ::2, ::2]), (1, 2), keepdims=True)
    return np.asarray(np.minimum(NORMAL * typical, MAX_NOISE * pairs) + 1e-6, np.float32)


def rival_errors(
    main: Image, short: Image | float, steps: Series, patches: Mask, flow: Flow, ice: Image
) -> Flow:
    """Compute the error (2, h, w) that covers the rivals of a `flow`, in cells.

    `main` and `short` (patch, down, right) are the correlations of the `patches` in the main pairs
    and in any shorter ones, over `noise_of` the main ones, for motions with the same `steps` on
    both axes. No weight in them may depend on the flow, or a mistake would silence the pairs that
    contradict it. `ice` (h, w) weighs the cells of the flow.
    """

    def in_patches(values: Image) -> Image:
        total, weight = (blur(each, PATCH / CELL) for each in (values * ice, ice))
        mean = pool(total, PATCH // CELL) / pool(weight, PATCH // CELL).clip(1e-9)
        return mean[patches][:, None, None]

    # 1. Find the peak of the solution. A window on a shear margin holds several true motions.
    right, down = map(in_patches, flow)
    shear = in_patches((flow**2).sum(0)) - right**2 - down**2
    steps = steps.astype(np.float32)
    squares = (steps - right) ** 2, (steps[:, None] - down) ** 2
    is_own = squares[0] + squares[1] <= RIVALS.apart**2 + shear

    # 2. Weigh each candidate by how far it exceeds both that peak and chance.
    scores = main + short
    own, peak = ((each * is_own).max((1, 2), keepdims=True) for each in (scores, main))
    reverse = scores[:, ::-1, ::-1]
    by_chance = (reverse - (reverse * is_own).max((1, 2), keepdims=True)).clip(0) + RIVALS.chance
    weights = (scores - np.maximum(own - RIVALS.lower * peak, by_chance)).clip(0)
    weights /= weights.sum((1, 2), keepdims=True) + RIVALS.chance
    is_judged = np.maximum(abs(right), abs(down)) < RIVALS.edge * steps[-1]
    weights *= ~is_own & is_judged

    # 3. Measure their distance along each axis. The neighbours reject a rival of a few patches.
    distances = np.stack([(weights * each).sum((1, 2)) for each in squares], 1) ** 0.5
    errors = RIVALS.error * _median_around(distances, patches)
    in_cells = spread(errors, patches, PATCH // CELL, ice.shape)
    return np.moveaxis(np.nan_to_num(in_cells), 2, 0)


def _median_around(values: Image, patches: Mask) -> Image:
    """Filter the values (patch, 2) of some patches, and arrange them as a grid."""
    grid = np.full((*patches.shape, 2), np.nan, np.float32)
    grid[patches] = values
    rim = RIVALS.around // 2
    padded = np.pad(grid, [(rim, rim), (rim, rim), (0, 0)], constant_values=np.nan)
    windows = np.lib.stride_tricks.sliding_window_view(padded, (RIVALS.around,) * 2, (0, 1))
    grid[patches] = np.nanmedian(windows[patches], (2, 3))
    return grid
