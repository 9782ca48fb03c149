"""The velocity of each period of a block, and its cycle, with errors of change."""

from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL
from gdiv.stack.assessment import STAYING
from gdiv.stack.events import Event
from gdiv.stack.fitting import CHECK_WINDOW, WINDOW_AREA, Support
from gdiv.stack.pairing import Pairs
from gdiv.stack.seasons import Kind, Span
from gdiv.stack.solver import Solution
from gdiv.stack.speed_in_time import VARIATION, WHOLE


@dataclass(frozen=True)
class Stating:
    """Limits within which a period or a rate is stated."""

    #: Score that a period should reach in a place, and the part of it below which it is in doubt.
    expected: float = 3.0
    missed: float = 0.45
    #: Speed factor above the usual one from which a period is named in a warning.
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
    local: Image  # the part of that which not all ice has
    extra_error: Image  # of the event
    warp: float  # false motion of warped scenes, which may hide a change
    mean_error: float  # of the speed factor of all ice
    pairs: Image  # number of those that measure it
    measured: Mask  # by the search for events
    surging: Mask  # an event, or far faster than the other periods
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
    seen = np.array([each[state.stack.cells.ice].any() for each in pairs]) + 1e-9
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
    for span, own, change, count in zip(spans, speed_factors, changes, pairs, strict=True):
        event = events.get(span, calm)
        factor = (1 + speed_factor.amounts @ own).clip(0).astype(np.float32)
        # On fast ice, an event of a pixel or two only corrects the speed factor.
        departure = np.hypot(*(state.velocity * (factor - usual_factor)[:, None] + event.extra).T)
        departs = event.measured & (departure > STATING.departs * usual_factor * speed)
        is_faster = factor - usual_factor > STATING.surge
        periods[span] = Period(
            speed_factor=factor,
            extra=event.extra,
            error=speed_factor.error(change).astype(np.float32),
            change=(speed_factor.amounts @ change).astype(np.float32),
            local=((speed_factor.amounts - speed_factor.whole.amounts) @ change).astype(np.float32),
            extra_error=event.error,
            warp=float(warp / np.ptp(timeline.ends(span)).clip(0.1)),
            mean_error=float(
                np.hypot(speed_factor.error_of_mean(change), event.error.sum() / total_speed)
            ),
            pairs=count,
            measured=event.measured,
            surging=is_known & (departs | is_faster & shown),
            doubted=(event.doubted | _is_missed(state, support, span)) & ~event.measured,
        )

    times = np.array([timeline.ends(span).mean() for span in spans])
    times = (times - np.average(times, weights=seen)) * (seen > 1)
    slope = times / (times @ times) if np.sum(seen > 1) > 1 else 0 * times
    shows_trend = _is_carried(state, slope @ speed_factors)
    return History(periods, shows_trend, _find_cycle(state, events, spans[0][0] < spans[0][1]))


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
