"""The speed of a block through time: its years, its seasonal cycle and its months."""

from calendar import month_abbr
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL, WINDOW
from gdiv.stack.assessment import STAYING
from gdiv.stack.events import EVENTS, Event
from gdiv.stack.fitting import CHECK_WINDOW, SUPPORT, WINDOW_AREA, Support
from gdiv.stack.pairing import ANNUAL, Pair, Pairs, at_most, typical_interval
from gdiv.stack.seasons import Kind, Span
from gdiv.stack.solver import Solution
from gdiv.stack.speed_in_time import VARIATION, WHOLE
from gdiv.stack.two_layers import FITTED
from gdiv.stack.variances import ERRORS

MONTHS = 12


@dataclass(frozen=True)
class Stating:
    """Limits within which a period or a rate is stated."""

    #: Score that a period should reach in a place, and the part of it below which it is in doubt.
    expected: float = 3.0
    missed: float = 0.45
    #: Difference from the usual speed factor from which a period is named in a warning.
    surge: float = 0.6
    #: Part of the usual speed by which an event must differ to be named too.
    departs: float = 0.25
    #: Error relative to the spread of the prior above which a value would mostly repeat the prior.
    carried: float = 0.3
    #: Largest relative error of a cycle that is given; most glaciers vary by less than twice that.
    roughest: float = 0.15
    #: Part of the mean speed that a winter may lack; a cycle that nearly stops the ice has
    #: diverged.
    stopped: float = 0.8


STATING = Stating()


class Period(NamedTuple):
    """Properties of each cell in one period; velocities are in pixels per year.

    Its errors are *errors of change*: they leave out what all periods share.
    """

    speed_factor: Image
    extra: Image  # (cells, 2); velocity of an event
    error: Image  # of the speed factor
    change: Image  # its difference from the mean of the periods
    extra_error: Image  # of the event
    warp: float  # false motion of warped scenes, which may hide a change
    parallax: float  # false motion between unknown orbits or terrain models
    mean_error: float  # of the speed factor of all ice
    pairs: Image  # number of those that measure it
    is_seen: bool  # on any of the ice; only such periods enter the mean
    measured: Mask  # by the search for events
    surging: Mask  # an event, or far from the speed of the other periods
    doubted: Mask  # its pairs do not show its motion

    def apply(self, velocity: Image) -> Image:
        """Turn the velocity of the model into that of this period."""
        return velocity * self.speed_factor[:, None] + self.extra


class Rate(NamedTuple):
    """A change of the speed of each cell, with its error; NaN if the scenes cannot carry it."""

    value: Image
    error: Image
    mean_error: float  # of all ice, relative to its speed


class History(NamedTuple):
    """Either the years or the summers of a block."""

    periods: dict[Span, Period]
    shows_trend: bool  # a line through the periods would not mostly repeat the prior
    cycle: Rate  # summer minus winter, pixels per year


def trace_history(
    state: Solution,
    support: Support,
    counts: dict[Span, Image],
    events: dict[Span, Event],
    spans: list[Span],
) -> History:
    """Describe some periods; `counts` has the pairs between every two seasons in each cell."""
    speed_factor, timeline = state.speed_factor, state.speed_factor.timeline
    nothing = np.zeros(state.stack.cells.count, np.float32)
    calm = Event(np.zeros_like(state.velocity), nothing, nothing > 0, nothing > 0)
    pairs = [_count_pairs(span, counts) + nothing for span in spans]
    # A year across a change of the terrain model has pairs within its summers, but is extrapolated.
    is_tied = np.array([span in state.stack.tied_spans for span in spans])
    is_seen = np.array([each[state.stack.cells.ice].any() for each in pairs]) & ~is_tied
    seen = is_seen + 1e-9
    speed_factors = np.array([timeline.speed_factors(span) for span in spans])
    changes = speed_factors - np.average(speed_factors, 0, seen)
    total_speed = np.hypot(*state.velocity[state.stack.cells.ice].T).sum() + 1e-9
    total_speed += sum(np.hypot(*events.get(n, calm).extra.T).sum() for n in spans) / len(spans)
    # Warped scenes add the same false motion to slow and to fast ice.
    warp = 2**0.5 * VARIATION.season_error[speed_factor.is_adrift] * (len(spans) > 1)
    usual_factor = 1 + np.median(speed_factors @ speed_factor.amounts.T, 0)
    speed = np.hypot(*state.velocity.T)
    # Where the mean is unknown, as in an icefall, an event may be the usual motion.
    shown = support.fitted > STATING.expected
    is_known = shown | (speed * state.stack.interval < STAYING.motion)
    periods = {}
    for n, (span, own, change) in enumerate(zip(spans, speed_factors, changes, strict=True)):
        event = events.get(span, calm)
        factor = (1 + speed_factor.amounts @ own).clip(0).astype(np.float32)
        # On fast ice, an event of a pixel or two only corrects the speed factor.
        departure = np.hypot(*(state.velocity * (factor - usual_factor)[:, None] + event.extra).T)
        departs = event.measured & (departure > STATING.departs * usual_factor * speed)
        is_unusual = abs(factor - usual_factor) > STATING.surge
        # Within a summer, the scenes share their terrain model.
        is_clear = (departure * (span[1] - span[0]) > EVENTS.parallax[0]) | (span[0] == span[1])
        is_clear |= usual_factor * speed < EVENTS.undirected  # a slip, since it usually rests
        doubted = event.doubted | _is_missed(state, support, span) | is_unusual & event.is_displaced
        periods[span] = Period(
            speed_factor=factor,
            extra=event.extra,
            error=speed_factor.error(change).astype(np.float32),
            change=(speed_factor.amounts @ change).astype(np.float32),
            extra_error=event.error,
            warp=float(warp / np.ptp(timeline.ends(span)).clip(0.1)),
            parallax=_parallax_in(state, span, events) * (len(spans) > 1),
            mean_error=float(
                np.hypot(speed_factor.error_of_mean(change), event.error.sum() / total_speed)
            ),
            pairs=pairs[n],
            is_seen=bool(is_seen[n]),
            measured=event.measured,
            surging=is_known & (departs | is_unusual & is_clear & shown),
            doubted=doubted & ~event.measured,
        )

    times = np.array([timeline.ends(span).mean() for span in spans])
    times = (times - np.average(times, weights=seen)) * (seen > 1)
    slope = times / (times @ times) if np.sum(seen > 1) > 1 else 0 * times
    shows_trend = _is_carried(state, slope @ speed_factors)
    return History(periods, shows_trend, _find_cycle(state, events, spans[0][0] < spans[0][1]))


def _parallax_in(state: Solution, span: Span, events: dict[Span, Event]) -> float:
    """Compute the false motion that the viewing geometry may give a period, pixels per year."""
    stack = state.stack
    first, last = (stack.scenes.seasons == season for season in span)
    counts = np.array([first.sum(), last.sum()]).clip(1)
    of_orbits = stack.settings.parallax * np.sqrt(np.sum(1 / counts))
    is_new = stack.has_new_terrain[first | last]
    # Either summer of a displaced year may be the one that differs.
    displaced = {season for ends, event in events.items() if event.is_displaced for season in ends}
    is_displaced = span[0] < span[1] and not displaced.isdisjoint(span)
    of_terrain = ERRORS.terrain * (is_displaced or (is_new.any() and not is_new.all()))
    length = np.ptp(state.speed_factor.timeline.ends(span)).clip(0.1)
    return float(np.hypot(of_orbits, of_terrain) / stack.scenes.spacing / length)


def _is_carried(state: Solution, weights: Series) -> bool:
    """Check that the images determine a weighted sum of the modes, and not the prior."""
    speed_factor = state.speed_factor
    spread = np.linalg.norm(WHOLE[speed_factor.is_adrift, speed_factor.timeline.kinds] * weights)
    error = speed_factor.whole.variance(weights)[0] ** 0.5
    amount = abs(speed_factor.whole.amounts[0] @ weights)
    return bool(0 < error < max(STATING.carried * spread, amount / 3))


def _find_cycle(state: Solution, events: dict[Span, Event], has_winters: bool) -> Rate:
    """Compute the speed of summer minus that of winter, where the scenes carry it."""
    speed_factor, timeline = state.speed_factor, state.speed_factor.timeline
    summers = (timeline.kinds == Kind.SUMMER) / len(timeline.seasons) / (1 - timeline.summer)
    weights = (timeline.kinds == Kind.CYCLE) + summers
    speed = np.hypot(*state.velocity.T) * (1 if _is_carried(state, weights) else np.nan)
    value = (speed * (speed_factor.amounts @ weights)).astype(np.float32)
    error = (speed * speed_factor.error(weights)).astype(np.float32)
    error[:] = np.hypot(error, VARIATION.sun_error[speed_factor.is_adrift] / timeline.summer)
    mean_error = speed_factor.error_of_mean(weights)
    if not has_winters or mean_error > STATING.roughest:
        value[:] = np.nan
    value[timeline.summer * value > STATING.stopped * speed] = np.nan
    for event in events.values():
        value[event.measured | event.doubted] = np.nan
    return Rate(value, error, mean_error)


def _count_pairs(span: Span, counts: dict[Span, Image]) -> Image:
    """Count the pairs that span a period, if any joins its own seasons.

    Where the texture does not last a year, the pairs within both of its summers stand in.
    """
    none = np.zeros(1, np.float32)
    direct = counts.get(span, none)
    first, last = (counts.get((season, season), none) for season in span)
    spanning = direct
    if span[0] < span[1]:
        around = (
            count for ends, count in counts.items() if ends[0] <= span[0] and span[1] <= ends[1]
        )
        spanning = sum(around, none)
    return np.where(direct > 0, spanning, (first + last) * (first * last > 0))


def _is_missed(state: Solution, support: Support, span: Span) -> Mask:
    """Find where the pairs of a period support its motion far less than those of others do."""
    stack, cells = state.stack, state.stack.cells
    if span in stack.tied_spans:
        return cells.ice

    def score(pairs: Pairs) -> Image:
        """Score some pairs, and compute what all pairs of their lags let one expect of them."""
        lags = {pair.lag for pair in pairs}
        alike = [pair for pair in stack.pairs if pair.lag in lags]
        share = np.sqrt(support.count(pairs) / (support.count(alike) + 1e-6))
        return np.column_stack([support.score(pairs), share * support.score(alike)])

    def falls_short(found: Any, expected: Any) -> Any:
        return (expected > STATING.expected) & (found < STATING.missed * expected)

    # 1. Test each place.
    own = [pair for pair in stack.pairs if stack.span_of(pair) == span]
    found, expected = cells.smooth(score(own), CHECK_WINDOW).T

    # 2. Few scenes cannot show a lack in any one place, but they can on all ice together. Longer
    # pairs count too: they bridge a summer of snow or cloud, but not a surge.
    ends = {pair: stack.span_of(pair) for pair in stack.pairs}
    across = [pair for pair, (first, last) in ends.items() if first <= span[0] < span[1] <= last]
    windows = max(cells.ice.sum() * CELL**2 / WINDOW_AREA, 1)
    is_missed = falls_short(*np.sqrt(windows) * score(across or own)[cells.ice].mean(0))
    return cells.ice & (falls_short(found, expected) | is_missed & (found < STATING.expected))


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
    """Limits of a *spurt*: the last pairs of a season show another speed than its first ones."""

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
