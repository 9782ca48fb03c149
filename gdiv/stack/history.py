"""Describe each year or summer of a block: its speed factor, its errors and its flags.

The solver gives the speed factor as amounts of temporal modes (`speed_in_time.py`). The speed in a
period is a weighted sum of these amounts, and so are the trend and the seasonal cycle.
"""

from typing import Any, NamedTuple

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import CELL
from gdiv.stack.assessment import STILL_ICE
from gdiv.stack.events import Event, may_be_parallax
from gdiv.stack.fitting import CHECK_WINDOW, WINDOW_AREA, Support
from gdiv.stack.pairing import Pairs
from gdiv.stack.seasons import Kind, Span
from gdiv.stack.solver import Solution
from gdiv.stack.variances import ERRORS

#: Standard score from which a support, or the amount of a mode, is no chance: three sigma.
CLEAR_SCORE = 3.0
#: A period is flagged if it has less than this part of the support that its pairs should give.
MIN_SUPPORT = 0.45
#: Difference from the median speed factor from which a period is named in a warning.
SURGE_FACTOR = 0.6
#: Part of the median speed by which an event must differ to be named too.
SURGE_EVENT = 0.25
#: Error relative to the spread of the prior above which a value would mostly repeat the prior.
MAX_PRIOR_SHARE = 0.3
#: Largest relative error of a seasonal cycle; most glaciers vary by less than twice that.
MAX_CYCLE_ERROR = 0.15
#: Part of the mean speed that a winter may lack; a cycle that nearly stops the ice has diverged.
MAX_WINTER_DEFICIT = 0.8
#: Shortest length of a period by which a displacement is divided, years.
MIN_LENGTH = 0.1


class Period(NamedTuple):
    """Properties of each cell in one period; velocities are in pixels per year.

    Its errors are *errors of change*: they leave out what all periods share.
    """

    speed_factor: Image
    extra: Image  # (cells, 2); velocity of an event
    error: Image  # of the speed factor
    change: Image  # its difference from the mean of the periods
    extra_error: Image  # of the event
    # False motion if the scenes of a summer are *warped*: they share a smooth distortion that the
    # registration has left. It may hide a change.
    warp: float
    parallax: float  # false motion between unknown orbits or terrain models
    mean_error: float  # of the speed factor of all ice
    pairs: Image  # number of those that measure it
    is_seen: bool  # on any of the ice; only such periods enter the mean
    measured: Mask  # by the search for events
    surging: Mask  # an event, or far from the speed of the other periods
    flagged: Mask  # its pairs do not show its motion

    def apply(self, velocity: Image) -> Image:
        """Turn the velocity of the model into that of this period."""
        return velocity * self.speed_factor[:, None] + self.extra


class Rate(NamedTuple):
    """A change of the speed of each cell, with its error; NaN if the scenes cannot determine it."""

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
    periods = _Periods(state, support, counts, events, spans)
    first, last = spans[0]
    return History(
        periods={span: periods.describe(span) for span in spans},
        shows_trend=_is_determined(state, periods.weigh_trend()),
        cycle=_find_cycle(state, events, has_winters=first < last),
    )


class _Periods:
    """The years or the summers of a solution, and the means against which each is compared."""

    def __init__(
        self,
        state: Solution,
        support: Support,
        counts: dict[Span, Image],
        events: dict[Span, Event],
        spans: list[Span],
    ) -> None:
        self._state, self._support, self._spans = state, support, spans
        self._timeline = state.speed_factor.timeline
        self._speed = np.hypot(*state.velocity.T)
        ice = state.stack.cells.ice
        zeros = np.zeros(len(ice), np.float32)
        no_event = Event(np.zeros_like(state.velocity), zeros, zeros > 0, zeros > 0)
        self._events = {span: events.get(span, no_event) for span in spans}
        self._displaced_seasons = {
            season for span, event in events.items() if event.is_displaced for season in span
        }
        self._pairs = {span: zeros + _count_pairs(span, counts) for span in spans}
        # A year across a change of the terrain model has pairs in its summers, but is extrapolated.
        self._seen = [
            span
            for span in spans
            if self._pairs[span][ice].any() and span not in state.stack.tied_spans
        ]

        #: Weights of the modes in the speed factor of each period.
        self._modes = {span: self._timeline.speed_factors(span) for span in spans}
        self._mean_modes = np.mean([self._modes[span] for span in self._seen or spans], 0)
        amounts = state.speed_factor.amounts
        self._median_factor = 1 + np.median([amounts @ each for each in self._modes.values()], 0)
        of_events = np.mean([np.hypot(*event.extra.T).sum() for event in self._events.values()])
        self._total_speed = self._speed[ice].sum() + of_events + 1e-9

    def describe(self, span: Span) -> Period:
        """Describe one period."""
        speed_factor, event = self._state.speed_factor, self._events[span]
        factor = (1 + speed_factor.amounts @ self._modes[span]).clip(0).astype(np.float32)
        change = self._modes[span] - self._mean_modes
        of_event = event.error.sum() / self._total_speed
        warp, parallax = self._false_motions(span) if len(self._spans) > 1 else (0.0, 0.0)

        flagged = event.flagged | _lacks_support(self._state, self._support, span)
        if event.is_displaced:
            flagged |= self._is_unusual(factor)
        return Period(
            speed_factor=factor,
            extra=event.extra,
            error=speed_factor.error(change).astype(np.float32),
            change=(speed_factor.amounts @ change).astype(np.float32),
            extra_error=event.error,
            warp=warp,
            parallax=parallax,
            mean_error=float(np.hypot(speed_factor.error_of_mean(change), of_event)),
            pairs=self._pairs[span],
            is_seen=span in self._seen,
            measured=event.measured,
            surging=self._find_surge(span, factor),
            flagged=flagged & ~event.measured,
        )

    def weigh_trend(self) -> Series:
        """Weigh the modes for the least-squares slope of the periods that are seen."""
        if len(self._seen) < 2:
            return np.zeros_like(self._mean_modes)
        times = np.array([self._timeline.ends(span).mean() for span in self._seen])
        times -= times.mean()
        return times @ [self._modes[span] for span in self._seen] / (times @ times)

    def _is_unusual(self, factor: Image) -> Mask:
        return abs(factor - self._median_factor) > SURGE_FACTOR

    def _find_surge(self, span: Span, factor: Image) -> Mask:
        """Find the ice whose speed in a period is far from its median speed."""
        state, event = self._state, self._events[span]
        median_speed = self._median_factor * self._speed
        difference = state.velocity * (factor - self._median_factor)[:, None] + event.extra
        departure = np.hypot(*difference.T)
        # On fast ice, an event of a pixel or two only corrects the speed factor.
        by_event = event.measured & (departure > SURGE_EVENT * median_speed)

        # The scenes of one summer share their terrain model.
        first, last = span
        is_motion = ~may_be_parallax(difference * (last - first), median_speed) | (first == last)
        is_supported = self._support.fitted > CLEAR_SCORE
        by_factor = self._is_unusual(factor) & is_motion & is_supported

        # Where the mean is unknown, as in an icefall, an event may be the usual motion.
        is_still = self._speed * state.stack.interval < STILL_ICE.motion
        return (by_event | by_factor) & (is_supported | is_still)

    def _false_motions(self, span: Span) -> tuple[float, float]:
        """Estimate the `warp` and the `parallax` of a period, pixels per year."""
        stack = self._state.stack
        length = max(float(np.ptp(self._timeline.ends(span))), MIN_LENGTH)
        # Both summers of a period may be warped.
        warp = 2**0.5 * self._state.speed_factor.limits.season_error

        first, last = (stack.scenes.seasons == season for season in span)
        scenes = np.array([first.sum(), last.sum()]).clip(1)
        of_orbits = stack.settings.parallax * np.sqrt(np.sum(1 / scenes))
        is_new = stack.has_new_terrain[first | last]
        spans_two_terrains = is_new.any() and not is_new.all()
        # Either summer of a displaced year may be the one that differs.
        is_displaced = span[0] < span[1] and not self._displaced_seasons.isdisjoint(span)
        of_terrain = ERRORS.terrain if spans_two_terrains or is_displaced else 0.0
        parallax = np.hypot(of_orbits, of_terrain) / stack.scenes.spacing
        return float(warp / length), float(parallax / length)


def _is_determined(state: Solution, weights: Series) -> bool:
    """Check that the images determine a weighted sum of the modes, and not the prior."""
    speed_factor = state.speed_factor
    spread = np.linalg.norm(speed_factor.limits.spreads[speed_factor.timeline.kinds] * weights)
    error = speed_factor.whole.variance(weights)[0] ** 0.5
    amount = abs(speed_factor.whole.amounts[0] @ weights)
    return bool(0 < error < max(MAX_PRIOR_SHARE * spread, amount / CLEAR_SCORE))


def _find_cycle(state: Solution, events: dict[Span, Event], has_winters: bool) -> Rate:
    """Compute the speed of summer minus that of winter, where the scenes determine it."""
    speed_factor, timeline = state.speed_factor, state.speed_factor.timeline
    summers = (timeline.kinds == Kind.SUMMER) / len(timeline.seasons) / (1 - timeline.summer)
    weights = (timeline.kinds == Kind.CYCLE) + summers
    speed = np.hypot(*state.velocity.T)
    if not _is_determined(state, weights):
        speed = np.full_like(speed, np.nan)
    value = (speed * (speed_factor.amounts @ weights)).astype(np.float32)
    of_shading = speed_factor.limits.sun_error / timeline.summer
    error = np.hypot(speed * speed_factor.error(weights), of_shading).astype(np.float32)
    mean_error = speed_factor.error_of_mean(weights)

    if not has_winters or mean_error > MAX_CYCLE_ERROR:
        value[:] = np.nan
    value[timeline.summer * value > MAX_WINTER_DEFICIT * speed] = np.nan
    for event in events.values():
        value[event.measured | event.flagged] = np.nan
    return Rate(value, error, mean_error)


def _count_pairs(span: Span, counts: dict[Span, Image]) -> Image:
    """Count the pairs that span a period, if any joins its own seasons.

    Where the texture does not last a year, the pairs within both of its summers stand in.
    """
    none = np.zeros(1, np.float32)
    first, last = span
    direct = counts.get(span, none)
    if first == last:
        return direct
    spanning = sum((counts[ends] for ends in counts if ends[0] <= first and last <= ends[1]), none)
    early, late = (counts.get((season, season), none) for season in span)
    within_summers = np.where((early > 0) & (late > 0), early + late, 0)
    return np.where(direct > 0, spanning, within_summers)


def _lacks_support(state: Solution, support: Support, span: Span) -> Mask:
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
        return (expected > CLEAR_SCORE) & (found < MIN_SUPPORT * expected)

    # 1. Test each place.
    own = [pair for pair in stack.pairs if stack.span_of(pair) == span]
    found, expected = cells.smooth(score(own), CHECK_WINDOW).T
    is_lacking = falls_short(found, expected)

    # 2. Few scenes cannot show a lack in any one place, but they can on all ice together. Longer
    # pairs count too: they bridge a summer of snow or cloud, but not a surge.
    ends = {pair: stack.span_of(pair) for pair in stack.pairs}
    across = [pair for pair, (first, last) in ends.items() if first <= span[0] < span[1] <= last]
    windows = max(cells.ice.sum() * CELL**2 / WINDOW_AREA, 1)
    on_all_ice = np.sqrt(windows) * score(across or own)[cells.ice].mean(0)
    if falls_short(*on_all_ice):
        is_lacking |= found < CLEAR_SCORE
    return cells.ice & is_lacking
