"""Test a solution of the stack against its rivals: other peaks, and misplaced seasons."""

import numpy as np

from gdiv.images.arrays import Image, Series
from gdiv.velocity.stack.errors.rivals import noise_of, rival_errors
from gdiv.velocity.stack.inputs.cells import PATCH, pool
from gdiv.velocity.stack.inputs.pairs import ANNUAL, LAG_CLASSES, Pair, at_most
from gdiv.velocity.stack.solver.drift import drift_of_seasons
from gdiv.velocity.stack.solver.model import Solution
from gdiv.velocity.stack.solver.search.reach import REACH
from gdiv.velocity.stack.solver.search.start import Searcher
from gdiv.velocity.stack.solver.support import SUPPORT

#: Reach of the candidates: a factor of the fastest motion, and pixels that are added.
FASTER, BEYOND = 1.2, 4.0
#: Fewest and most candidates on either side of zero; between them, they are half a pixel apart.
CANDIDATES = 12, 24
#: Longest step between candidates in a pair, pixels; a longer one could miss a peak.
COARSEST = 1.2
#: Most pairs of a lag class, which bounds the time.
PAIRS = 16
#: Part of the usual noise that is added to that of a patch, which may have little data.
FLOOR = 0.1
#: Part of the reverse that is subtracted from short pairs. With less, their wide peak around zero
#: favours a slow mistake on streaks. With more, it no longer rejects distant rivals on real ice.
REVERSE = 0.7


def rival_variance(state: Solution) -> Image:
    """Compute the variance (cells, 2) of the velocities that the scenes cannot reject."""
    stack, cells = state.stack, state.stack.cells
    motion = state.velocity * np.float32(stack.interval)
    fastest = np.percentile(np.abs(motion[cells.ice]).max(1), 99.5)
    reach = min(FASTER * fastest + BEYOND, REACH.widest)
    steps = np.linspace(-reach, reach, 2 * int(np.clip(2 * reach, *CANDIDATES)) + 1)

    main, short = _score_all_lags(state, steps)
    flow = np.moveaxis(cells.to_grid(motion), 2, 0)
    inner = cells.to_grid(cells.ice * state.prior.valley.profile**2)
    errors = rival_errors(main, short, steps, pool(stack.scenes.ice, PATCH) > 0, flow, inner)
    on_ice = cells.pick(np.moveaxis(errors, 0, 2)) * cells.ice[:, None]
    return (on_ice / stack.interval) ** 2


def may_be_misplaced(state: Solution) -> bool:
    """Check whether still ice in misplaced seasons would explain the speeds of the whole map."""
    scenes, velocity = state.stack.scenes, state.velocity[state.stack.cells.ice]
    speed = np.sqrt((velocity**2).sum(1).mean())
    drift = drift_of_seasons(scenes.years, scenes.seasons)
    return not state.still_ground.any() and bool(speed < SUPPORT.likely * drift)


def _score_all_lags(state: Solution, steps: Series) -> tuple[Image, Image]:
    """Sum the correlations of the long and of the short pairs, in the noise of the long ones."""
    stack = state.stack
    longest = stack.interval * max(LAG_CLASSES[ANNUAL].longest, COARSEST / (steps[1] - steps[0]))
    usable = [pair for pair in stack.pairs if abs(pair.interval) <= longest]
    long_pairs: list[Pair] = []
    short_pairs: list[Pair] = []
    for lag in sorted({pair.lag for pair in usable}):
        group = short_pairs if lag < min(pair.lag for pair in stack.main) else long_pairs
        group += at_most([pair for pair in usable if pair.lag == lag], PAIRS)

    searcher = Searcher(state.registered, stack.scenes.ice, stack.settings.stationary)
    long = searcher.correlate(long_pairs, steps / stack.interval)
    short = searcher.correlate(short_pairs, steps / stack.interval)
    # Within a season, what stays in place cannot be removed, but it fits the reverse as well.
    staying = REVERSE * short if stack.main[0].lag >= ANNUAL else long + short
    short -= staying[:, ::-1, ::-1].clip(0)
    noise = noise_of(long, len(long_pairs))
    noise += np.float32(FLOOR * np.median(noise))
    return np.divide(long, noise, out=long), np.divide(short, noise, out=short)
