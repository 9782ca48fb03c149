"""Changes of speed within a season, on ice that moves by pixels in a month.

The speed factor of the solver is too smooth for these. Each short pair is therefore searched for
the multiple of the mean velocity that fits it best.
"""

from calendar import month_abbr
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL, WINDOW
from gdiv.stack.fitting import SUPPORT, WINDOW_AREA
from gdiv.stack.pairing import ANNUAL, Pair, Pairs, at_most, typical_interval
from gdiv.stack.solver import Solution
from gdiv.stack.two_layers import FITTED

MONTHS = 12


@dataclass(frozen=True)
class Monthly:
    """Limits of the search and of the fit; speeds are relative unless they have a unit.

    Values without another origin were set by hand on synthetic glaciers.
    """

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
MONTH_FACTORS = np.arange(0.2, 2.2, 1 / MONTHLY.longest)


def measure_months(state: Solution, first: float) -> Series | None:
    """Return the relative speed of all ice in each month and its error, (2, 12); NaN if unknown.

    Each short pair is searched for the multiple of the mean field that fits it best. That needs
    stable ground, since the shift of one scene would pass for a fast month beside a slow one.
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
    factors = _search_factors(state, pairs, chosen)
    years, seasons = first + stack.scenes.years, stack.scenes.seasons
    return _relative_months(*_fit_months(factors, years, seasons, speed)) if factors else None


def _search_factors(state: Solution, pairs: Pairs, chosen: Mask) -> dict[Pair, float]:
    """Find the speed factor of each pair that shows one clearly."""
    stack, patches = state.stack, state.stack.cells.patch[chosen]
    scores: dict[Pair, list[float]] = {pair: [] for pair in pairs}
    for factor in MONTH_FACTORS.tolist():
        for pair, fit in stack.fit(
            state.registered, pairs, factor * state.velocity, chosen, FITTED
        ):
            scores[pair].append(float(fit.score[patches].mean()))
    found = {}
    for pair, own in scores.items():
        best = int(np.argmax(own))
        if 0 < best < len(MONTH_FACTORS) - 1 and own[best] > MONTHLY.clear:
            square, slope, _ = np.polyfit(
                MONTH_FACTORS[best - 1 : best + 2], own[best - 1 : best + 2], 2
            )
            found[pair] = -slope / (2 * square)
    return found


def _fit_months(
    factors: dict[Pair, float], years: Series, seasons: Any, speed: float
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
    rows = np.array([modes[pair.second] - modes[pair.first] for pair in factors])
    ahead = speed * np.array([(factor - 1) * pair.interval for pair, factor in factors.items()])
    misfit = np.zeros(len(factors))
    for _ in range(6):  # false matches lose their weight
        weights = 1 / (MONTHLY.pair_error * (1 + (misfit / MONTHLY.misfit) ** 2)) ** 2
        covariance = np.linalg.inv(rows.T * weights @ rows + np.eye(rows.shape[1]))
        amounts = covariance @ (weights * ahead @ rows)
        misfit = rows @ amounts - ahead
    spread = MONTHLY.month_spread
    return 1 + spread * amounts[:MONTHS], spread**2 * covariance[:MONTHS, :MONTHS]


def _relative_months(factors: Series, covariance: Series) -> Series:
    """Divide the speeds by their mean; the least certain months leave until the rest is carried."""
    result = np.full((2, MONTHS), np.nan)
    kept = np.arange(MONTHS)
    while len(kept) > 1:
        centred = np.eye(len(kept)) - 1 / len(kept)
        errors = np.sqrt(np.diag(centred @ covariance[np.ix_(kept, kept)] @ centred))
        if errors.max() < MONTHLY.roughest:
            result[:, kept] = factors[kept], np.hypot(errors, MONTHLY.uneven * factors[kept].std())
            return result / factors[kept].mean()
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


@dataclass(frozen=True)
class Spurts:
    """Limits of a *spurt*: the last pairs of a season show another speed than its first ones.

    Values without another origin were set by hand on synthetic glaciers and on the Muldrow Glacier.
    """

    part: float = 0.4  # of the season at either end, within which a pair must lie
    # Motion of a pair, pixels. Less mixes the two layers; with more, the speeds that are tried lie
    # over a pixel apart.
    motion: tuple[float, float] = (1.5, 10.0)
    pairs: int = 6  # most at either end
    ratio: float = 1.3  # of the two speeds; misplaced scenes imitate up to about 1.2
    area: float = 0.05  # smallest part of the fast ice; false matches cover less


SPURTS = Spurts()
#: Multiples of the mean velocity that are tried.
SPURT_FACTORS = np.geomspace(0.4, 2.0, 21, dtype=np.float32)


class Spurt(NamedTuple):
    """A change of the speed within a season."""

    season: int
    pixels: int  # area of the ice that changes
    ratio: float  # median of its late speed over its early speed


def find_spurts(state: Solution) -> tuple[Spurt, ...]:
    """Compare both ends of each season, on the ice that moves by pixels in a month."""
    stack, scenes = state.stack, state.stack.scenes
    speed = np.hypot(*state.velocity.T)
    fast = stack.cells.ice & (speed > MONTHLY.slowest)
    if fast.sum() * CELL**2 < WINDOW_AREA:
        return ()
    shortest, longest = np.divide(SPURTS.motion, np.median(speed[fast]))
    short = [pair for pair in stack.pairs if shortest <= abs(pair.interval) <= longest]
    smallest = max(WINDOW_AREA, SPURTS.area * fast.sum() * CELL**2)
    spurts = []
    for season in np.unique(scenes.seasons).tolist():
        own = scenes.years[scenes.seasons == season]
        phase = (scenes.years - own.min()) / max(np.ptp(own), 1e-9)
        pairs = [pair for pair in short if stack.span_of(pair) == (season, season)]
        early = [pair for pair in pairs if phase[list(pair[:2])].max() <= SPURTS.part]
        late = [pair for pair in pairs if phase[list(pair[:2])].min() >= 1 - SPURTS.part]
        if not (early and late):
            continue
        ratio = _best_factor(state, late, fast) / _best_factor(state, early, fast)
        for changed in (ratio > SPURTS.ratio, ratio < 1 / SPURTS.ratio):
            if (pixels := int(changed.sum()) * CELL**2) > smallest:
                spurts.append(Spurt(season, pixels, float(np.median(ratio[changed]))))
    return tuple(spurts)


def _best_factor(state: Solution, pairs: Pairs, chosen: Mask) -> Image:
    """Find the multiple of the velocity that some pairs show; NaN where they show none clearly."""
    stack, cells = state.stack, state.stack.cells
    pairs = at_most(pairs, SPURTS.pairs)

    def score(factor: float) -> Image:
        fits = stack.fit(state.registered, pairs, factor * state.velocity, chosen, FITTED)
        return np.sum([fit.score for _, fit in fits], 0)[cells.patch] / len(pairs) ** 0.5

    scores = cells.smooth(
        np.column_stack([score(each) for each in SPURT_FACTORS.tolist()]), WINDOW / 2, chosen
    )
    motion = np.hypot(*state.velocity.T) * typical_interval(pairs)
    is_clear = chosen & (scores.max(1) > SUPPORT.certain) & (motion > SPURTS.motion[0])
    return np.where(is_clear, SPURT_FACTORS[scores.argmax(1)], np.nan)
