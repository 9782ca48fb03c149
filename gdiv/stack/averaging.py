"""The periods that all blocks of a stack share, and the values of a block's cells in them."""

from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from gdiv.base.errors import InputError
from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.stack.blocks import Blocks
from gdiv.stack.history import History, Period
from gdiv.stack.one_block import Block, Findings, Problem
from gdiv.stack.pairing import ANNUAL
from gdiv.stack.seasons import Span, Timeline, dates_of, find_spans
from gdiv.stack.summary import Errors

#: Percentile of the speed that stands for the fast ice.
FAST = 95
#: Speed up to which vectors and periods span a year, pixels per year; faster ice has no such pairs.
ANNUAL_REACH = 60
#: Relative error where only short pairs measure. They show the summer instead of the year.
SEASONAL = 0.2
#: Usual difference of a year from the mean speed of a glacier; warped scenes hide no more.
YEARLY = 0.1
#: Part of the change that warped scenes may hide which the solver's own error lacks.
UNMEASURED = 0.5
#: Blocks of which all cells enter the percentiles, at most a million; more blocks are thinned.
SAMPLED_BLOCKS = 16


class _Digest(NamedTuple):
    """The facts about the ice of a block that stay in memory."""

    findings: Findings
    is_measured: bool
    speeds: Image  # pixels of the cube per year; zero where they are flagged
    intervals: Image
    lags: Series
    shared_error: float  # pixels of the cube per year


class Periods:
    """The years of a stack, or its summers if the ice is too fast for annual pairs."""

    def __init__(self, blocks: Blocks, problem: Problem) -> None:
        step = len(blocks.places) // SAMPLED_BLOCKS + 1
        digests = [_digest(block, step) for block in blocks]
        if not any(each.is_measured for each in digests):
            raise InputError(
                "no two scenes of different dates show the ice; check the size and position of "
                "the outline, the band and the no-data value"
            )
        measured = np.hstack([each.speeds for each in digests])
        fast = np.percentile(measured, FAST)
        is_fast = fast > ANNUAL_REACH
        # Over the longer intervals of slow ice, the fast ice would cross much of the glacier.
        intervals = np.hstack([each.intervals for each in digests])
        interval = float(np.median(intervals[measured >= fast]))
        has_short_pairs = any(each.lags[:ANNUAL].any() for each in digests)
        self._within = bool(is_fast and has_short_pairs) or np.unique(problem.seasons).size == 1
        self._seasons = problem.seasons
        #: Years over which a vector follows the ice.
        self.travel = min(interval, 1.0) if self._within else 1.0
        self.spans = find_spans(problem.seasons, self._within)
        self.timeline = Timeline(problem.years, problem.seasons)
        self.findings = [each.findings for each in digests]
        #: Part of the information that each lag class gives.
        self.lags = np.mean([each.lags for each in digests], 0)
        errors, weights, speeds = zip(*map(self._summarise, blocks), strict=True)
        #: Error that all ice shares, pixels per year.
        self.shared_error = np.average([each.shared_error for each in digests], weights=weights)
        # Blocks share the scenes, so their errors do not cancel.
        *periods, cycle = np.average(errors, 0, weights)
        self.errors = Errors(np.array(periods), cycle)
        #: Longest vector of any period, pixels.
        self.longest = self.travel * max(speeds)

    def label(self, span: Span, dates: pd.DatetimeIndex) -> dict[str, Any]:
        """Make the coordinates of one period, given the dates of the scenes."""
        start, end = dates_of(span, dates, self._seasons)
        return {"year": span[1], "start": start, "end": end}

    def history(self, block: Block) -> History:
        """Select the years or the summers of a block."""
        return block.summers if self._within or block.years is None else block.years

    def mean_velocity(self, block: Block) -> Image:
        """Average the velocity of all periods."""
        return self._average(block, lambda period: period.apply(block.velocity))

    def mean_error(self, block: Block) -> Image:
        """Estimate the error of `mean_velocity`."""
        events = self._average(block, lambda period: period.extra_error * period.flagged)
        return np.hypot(self._error_of_all_periods(block), events[:, None])

    def period_error(self, span: Span, block: Block) -> Image:
        """Estimate the whole error of the velocity of one period."""
        period = self.history(block).periods[span]
        shared = self._error_of_all_periods(block) * np.sqrt(period.speed_factor.clip(0.5))[:, None]
        usual = np.hypot(shared, period.error[:, None] * block.velocity)
        # Ice that is seen to move keeps its direction.
        direction = block.velocity / (np.hypot(*block.velocity.T)[:, None] + 1e-9)
        hidden = _hidden(block, period)[:, None] * np.where(_moves(block)[:, None], direction, 1)
        unknown = np.hypot(period.extra_error, period.parallax)
        return np.maximum(usual, np.hypot(unknown[:, None], hidden))

    def change_error(self, span: Span, block: Block) -> Image:
        """Estimate the error of the speed that one period does not share with the others."""
        period, speed = self.history(block).periods[span], np.hypot(*block.velocity.T)
        own = np.hypot(period.error * speed, UNMEASURED * _hidden(block, period))
        # A speed that is too low or too high changes by too little or too much.
        scaled = period.change * np.hypot(*block.assessment.sigma.T) / np.sqrt(2)
        return np.hypot(np.linalg.norm([own, scaled, period.extra_error], axis=0), period.parallax)

    def _average(self, block: Block, values: Callable[[Period], Any]) -> Image:
        """Average the periods that were measured, by their lengths."""
        periods = self.history(block).periods
        lengths = [
            np.ptp(self.timeline.ends(span)) * (each.is_seen + 1e-9)
            for span, each in periods.items()
        ]
        return np.average([values(each) for each in periods.values()], 0, lengths)

    def _error_of_all_periods(self, block: Block) -> Image:
        """Add the error of pairs that measure summers instead of years, or the reverse."""
        short = block.assessment.lags[:ANNUAL].sum(0)
        # The few pairs that set the summers apart from the years may match by chance.
        speed_factors = np.mean([each.speed_factor for each in block.summers.periods.values()], 0)
        cycle = np.abs(speed_factors - 1) * block.cells.ice
        seasonal = (1 - short) * cycle if self._within else short * np.maximum(cycle, SEASONAL)
        return np.hypot(block.assessment.sigma, seasonal[:, None] * block.velocity)

    def _summarise(self, block: Block) -> tuple[list[float], float, float]:
        """Errors of change of all ice of a block, their weight, and its largest speed."""
        periods, _, cycle = self.history(block)
        speed = np.hypot(*block.velocity.T)
        usual = _typical(block, speed) + 1e-9
        sigma = _typical(block, np.hypot(*block.assessment.sigma.T) / np.sqrt(2))
        errors = []
        for each in periods.values():
            lacks = np.hypot(sigma * _typical(block, each.change), each.parallax)
            errors.append(float(np.hypot(each.mean_error, lacks / usual)))
        weight = np.abs(block.velocity[block.cells.ice]).sum() + 1e-9
        fastest = max(np.abs(each.apply(block.velocity)).max() for each in periods.values())
        return [*errors, cycle.mean_error], weight, block.findings.factor * fastest


def _moves(block: Block) -> Mask:
    return block.cells.ice & block.assessment.trusted


def _typical(block: Block, values: Image) -> float:
    """Root mean square of some values on the trusted ice; zero without any."""
    chosen = values[_moves(block)]
    return float(np.sqrt(np.mean(chosen**2))) if chosen.size else 0.0


def _hidden(block: Block, period: Period) -> Image:
    """Change of the speed that warped scenes may hide."""
    usual = np.where(_moves(block), YEARLY * np.hypot(*block.velocity.T), np.inf)
    return np.minimum(usual, period.warp)


def _digest(block: Block, step: int) -> _Digest:
    ice = block.cells.ice
    sample = np.flatnonzero(ice)[::step]
    return _Digest(
        findings=block.findings,
        is_measured=bool(block.assessment.pairs[ice].any()),
        speeds=block.findings.factor * np.hypot(*block.velocity[sample].T) * _moves(block)[sample],
        intervals=block.assessment.interval[sample],
        lags=block.assessment.lags[:, ice].mean(1),
        shared_error=block.findings.factor * block.assessment.shared,
    )
