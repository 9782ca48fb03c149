"""The speed of all ice in each calendar month, where it moves by pixels within one.

Each short pair is searched for the multiple of the mean field that fits it best, and the speeds of
the months explain these. That needs stable ground, since the shift of one scene would pass for a
fast month beside a slow one.
"""

from calendar import month_abbr
from dataclasses import dataclass
from typing import Any

import numpy as np

from gdiv.images.arrays import Mask, Series
from gdiv.velocity.stack.inputs.pairs import ANNUAL, Pair, Pairs
from gdiv.velocity.stack.solver.model import Solution
from gdiv.velocity.stack.solver.stationary_layer import FITTED

MONTHS = 12


@dataclass(frozen=True)
class Monthly:
    """Limits of the search and of the fit; speeds are relative unless they have a unit."""

    shortest: float = 2.0  # motion of a pair from which the two layers are apart, pixels
    longest: float = 20.0  # up to which it is searched, pixels
    slowest: float = shortest * MONTHS  # ice that moves so far in a month, pixels per year
    cells: int = 1500  # of the clearest ice that are searched: about twenty windows of the fit
    clear: float = 1.0  # mean score from which a pair counts: one sigma in every place
    month_spread: float = 0.5  # expected change of a month, which leaves it nearly free
    season_spread: float = 0.1  # and of a season
    scene_error: float = 0.15  # false motion in one registered scene, pixels
    pair_error: float = 0.15  # and in one pair
    misfit: float = 0.7  # of a false match, pixels
    roughest: float = 0.12  # error of a month with a value; most glaciers vary by little more
    uneven: float = 0.2  # error over the spread of the months, which scenes sample unevenly


MONTHLY = Monthly()
#: Speed factors that are tried; they lie a pixel apart in the longest pair.
SPEED_FACTORS = np.arange(0.2, 2.2, 1 / MONTHLY.longest)


def measure_months(state: Solution, first: float) -> Series | None:
    """Return the relative speeds and their errors (2, 12); NaN where the scenes carry none.

    `first` is the part of its calendar year that had passed at the first scene.
    """
    stack, speeds = state.stack, np.hypot(*state.velocity.T)
    if np.median(speeds[stack.cells.ice]) < MONTHLY.slowest or not state.at_rest.any():
        return None
    clarity = state.weights[:ANNUAL].max(0) * state.prior.valley.profile * stack.cells.ice
    chosen = stack.cells.ice & (clarity >= np.sort(clarity)[-MONTHLY.cells :][0])
    speed = float(np.median(speeds[chosen]))
    short = [pair for pair in stack.pairs if pair.lag < ANNUAL]
    pairs = [
        pair for pair in short if MONTHLY.shortest <= speed * abs(pair.interval) <= MONTHLY.longest
    ]
    speed_factors = _search(state, pairs, chosen)
    years, seasons = first + stack.scenes.years, stack.scenes.seasons
    return _relative(*_fit(speed_factors, years, seasons, speed)) if speed_factors else None


def _search(state: Solution, pairs: Pairs, chosen: Mask) -> dict[Pair, float]:
    """Find the speed factor of each pair that shows one clearly."""
    stack, patches = state.stack, state.stack.cells.patch[chosen]
    scores: dict[Pair, list[float]] = {pair: [] for pair in pairs}
    for speed_factor in SPEED_FACTORS.tolist():
        for pair, fit in stack.fit(
            state.registered, pairs, speed_factor * state.velocity, chosen, FITTED
        ):
            scores[pair].append(float(fit.score[patches].mean()))
    found = {}
    for pair, own in scores.items():
        best = int(np.argmax(own))
        if 0 < best < len(SPEED_FACTORS) - 1 and own[best] > MONTHLY.clear:
            square, slope, _ = np.polyfit(
                SPEED_FACTORS[best - 1 : best + 2], own[best - 1 : best + 2], 2
            )
            found[pair] = -slope / (2 * square)
    return found


def _fit(
    speed_factors: dict[Pair, float], years: Series, seasons: Any, speed: float
) -> tuple[Series, Series]:
    """Fit the speed factor of each month to those of the pairs; add its covariance."""
    whole, part = np.divmod(years[:, None], 1)
    spent = (whole + (MONTHS * part - np.arange(MONTHS)).clip(0, 1)) / MONTHS
    passed = np.column_stack(
        [years.clip(*years[seasons == season][[0, -1]]) for season in np.unique(seasons)]
    )
    # Pixels by which each scene is ahead, per unknown with a spread of one.
    leads = np.hstack([MONTHLY.month_spread * spent, MONTHLY.season_spread * passed])
    modes = np.hstack([speed * leads, MONTHLY.scene_error * np.eye(len(years))])
    rows = np.array([modes[pair.second] - modes[pair.first] for pair in speed_factors])
    ahead = speed * np.array(
        [(speed_factor - 1) * pair.interval for pair, speed_factor in speed_factors.items()]
    )
    misfit = np.zeros(len(speed_factors))
    for _ in range(6):  # false matches lose their weight
        weights = 1 / (MONTHLY.pair_error * (1 + (misfit / MONTHLY.misfit) ** 2)) ** 2
        covariance = np.linalg.inv(rows.T * weights @ rows + np.eye(rows.shape[1]))
        amounts = covariance @ (weights * ahead @ rows)
        misfit = rows @ amounts - ahead
    return 1 + MONTHLY.month_spread * amounts[:MONTHS], MONTHLY.month_spread**2 * covariance[
        :MONTHS, :MONTHS
    ]


def _relative(speed_factors: Series, covariance: Series) -> Series:
    """Divide the speeds by their mean; the least certain months leave until the rest is carried."""
    result = np.full((2, MONTHS), np.nan)
    kept = np.arange(MONTHS)
    while len(kept) > 1:
        centred = np.eye(len(kept)) - 1 / len(kept)
        errors = np.sqrt(np.diag(centred @ covariance[np.ix_(kept, kept)] @ centred))
        if errors.max() < MONTHLY.roughest:
            result[:, kept] = (
                speed_factors[kept],
                np.hypot(errors, MONTHLY.uneven * speed_factors[kept].std()),
            )
            return result / speed_factors[kept].mean()
        kept = np.delete(kept, np.diag(covariance)[kept].argmax())
    return result


def describe_months(blocks: list[Series | None]) -> dict[str, Any]:
    """Join the months of all blocks as attributes; there are none without a month."""
    measured = [each for each in blocks if each is not None]
    if np.isnan(measured).all():
        return {}
    values = np.ma.masked_invalid(measured)
    means = values.mean(0)
    known = np.flatnonzero(~np.ma.getmaskarray(means[0]))
    speeds, errors = means[0, known], np.hypot(means[1], values[:, 0].std(0))[known]
    words = (
        f"{month_abbr[month + 1]} {100 * speed:.0f} ± {max(100 * error, 1):.0f}"
        for month, speed, error in zip(known.tolist(), speeds, errors, strict=True)
    )
    return {
        "month": (known + 1).tolist(),
        "monthly_ratio": speeds.tolist(),
        "monthly_ratio_error": errors.tolist(),
        "months": f"{', '.join(words)} % of the mean speed of these months",
    }
