"""The years of a joint motion, and their mean.

A year alone has few pairs. It therefore starts from the common motion of all years, times one
factor, and takes its own motion only where its pairs clearly demand that.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.pixels.arrays import Mask
from gdiv.pixels.cells import CELL, WINDOW, distance_from, local_mean
from gdiv.velocity.joint.assessment import DOUBTS, Estimate, compare, judge, select_patches
from gdiv.velocity.joint.chunks import map_levels
from gdiv.velocity.joint.coarsening import average_cells
from gdiv.velocity.joint.factors import PEAK, find_factors
from gdiv.velocity.joint.filling import FILLING
from gdiv.velocity.joint.support import CHECKS, CONFIRMED, SIGMA_IN_CELLS, check_motion


@dataclass(frozen=True)
class Change:
    """Settings of the years; set on synthetic glaciers that are steady, slow down or surge."""

    shown: float = 2.0  # support that confirms a motion which was not sought in these pairs
    better: float = 4.0  # support by which a year's own motion must beat the common one
    window: int = 75  # cells on which it must do so: the window of one independent support
    share: float = 0.05  # or this share of a small glacier, which has fewer chances to err
    local: float = 0.05  # relative change of a place that a factor misses
    unsteady: float = 0.15  # error of a summer's speed as that of its year, over the change
    reach: float = 2 * WINDOW  # distance from a departure within which the flow is unsteady, pixels


CHANGE = Change()


class Year(NamedTuple):
    """The estimate of one year, and where it departs from the common motion."""

    estimate: Estimate
    is_bounded: Mask  # not measured, but between a quiet and a surging year that are
    departs: Mask
    is_unsteady: Mask  # near a departure of any year
    has_stopped: Mask  # it is measured as still, where the common motion is not


def judge_years(
    common: Estimate,
    frames: Mapping[int, xr.Dataset],
    motions: Mapping[int, xr.Dataset],
    labels: Mapping[int, Year] | None = None,
) -> dict[int, Year]:
    """Estimate each year, given its frames and the motion of these alone.

    A network may miss a surge, so the years of its `labels` also say where the flow is unsteady.
    """
    if not frames:
        return {}
    # 1. Judge each year alone, and as the common motion times its factor.
    parts = list(frames.values())
    alone = [judge(average_cells(motions[year], part), part) for year, part in frames.items()]
    factors = find_factors(common, alone, parts)
    scaled = list(map(partial(_scale, common), factors, alone, parts))

    # 2. The flow is unsteady wherever the pairs of any year demand another motion.
    departures = list(map(_find_departure, scaled, alone))
    extended = list(map(_extend_departure, departures, scaled))
    is_unsteady = CELL * distance_from(np.any(extended, 0)) <= CHANGE.reach
    for each in (labels or {}).values():
        is_unsteady |= each.is_unsteady

    # 3. There, every year takes its own motion, or that of its neighbours if it has none.
    chosen = list(map(partial(_choose, is_unsteady), scaled, alone))
    judged = {}
    for number, year in enumerate(frames):
        estimate, is_bounded = _fill_in_time(chosen, number, is_unsteady)
        departs = departures[number]
        has_stopped = _find_stop(scaled[number], alone[number], common)
        if labels:
            departs |= labels[year].departs
            has_stopped |= labels[year].has_stopped
        judged[year] = Year(estimate, is_bounded, departs, is_unsteady, has_stopped)
    return judged


def compare_years(own: Mapping[int, Year], labels: Mapping[int, Year]) -> dict[int, Year]:
    """Widen the errors of each year by its distance from its labels, and doubt a large one."""
    return {
        year: each._replace(estimate=compare(each.estimate, labels[year].estimate))
        for year, each in own.items()
    }


def _scale(common: Estimate, factor: float, alone: Estimate, frames: xr.Dataset) -> Estimate:
    """Multiply the common motion by the factor of a year, and check it with that year's pairs."""
    flow = np.float32(factor) * common.flow
    checks = map_levels(check_motion, frames, len(CHECKS), "year", maps=[flow])
    support = np.nan_to_num(checks[0].compute())
    missed = (CHANGE.local * flow) ** 2
    return common._replace(
        flow=flow,
        variance=np.float32(max(factor, 1)) ** 2 * common.variance + missed,
        noise=np.sqrt(common.noise**2 + missed.sum(0)),
        support=support,
        pairs=alone.pairs,
        mapped=alone.mapped,
        trusted=common.trusted & alone.mapped & (support > CHANGE.shown),
    )


def _find_departure(scaled: Estimate, alone: Estimate) -> Mask:
    """Select the patches whose pairs demand another motion than the common one."""
    limit = np.maximum(PEAK, DOUBTS.moving * np.sqrt(alone.variance.mean(0)))
    differs = alone.trusted & (np.hypot(*(alone.flow - scaled.flow)) > limit)
    demands = alone.support > np.maximum(scaled.support, CONFIRMED) + CHANGE.better
    least = np.clip(CHANGE.share * alone.mapped.sum(), DOUBTS.patch, CHANGE.window)
    return select_patches(differs & (alone.support > scaled.support), demands, least)


def _extend_departure(departs: Mask, scaled: Estimate) -> Mask:
    """Let a departure go on wherever its year does not show the common motion."""
    is_unshown = scaled.mapped & (scaled.support < CHANGE.shown)
    return ndimage.binary_propagation(departs, mask=departs | is_unshown)


def _find_stop(scaled: Estimate, alone: Estimate, common: Estimate) -> Mask:
    """Select the moving ice on which a year is still. Snow can imitate that, so it only flags."""
    is_still = common.trusted & alone.still & (scaled.support < CONFIRMED)
    return select_patches(is_still, is_still)


def _choose(is_unsteady: Mask, scaled: Estimate, alone: Estimate) -> Estimate:
    """Take a year's own motion where any year departs, since no motion is common to them there."""
    layers = {}
    for name in Estimate._fields:
        layers[name] = np.where(is_unsteady, getattr(alone, name), getattr(scaled, name))
    return Estimate(**layers)


def _fill_in_time(years: list[Estimate], number: int, is_unsteady: Mask) -> tuple[Estimate, Mask]:
    """Give unsteady ice that a year has not measured the motion of the years before and after.

    The mask is the ice on which those two are measured and differ.
    """
    year, beside = years[number], years[max(number - 1, 0) : number + 2]
    flows = np.array([each.flow for each in beside])
    is_unknown = is_unsteady & ~year.measured
    flow, is_bounded = year.flow, np.zeros_like(is_unknown)
    if len(beside) == 3:
        # The year in which a surge begins or ends lies between its neighbours.
        before, _, after = beside
        both = before.measured & after.measured
        middle = (before.flow + after.flow) / 2
        is_lost = (year.support < FILLING.kept) & (np.hypot(*middle) > np.hypot(*flow))
        flow = np.where(is_unknown & (both | is_lost), middle, flow)
        is_bounded = is_unknown & both & (np.hypot(*(after.flow - before.flow)) > FILLING.far)
    # The window of the support reaches into ice that is not measured.
    nearby = local_mean(is_unknown.astype(np.float32), year.mapped, SIGMA_IN_CELLS)
    doubt = np.maximum(is_unknown, 2 * nearby)
    # Pairs within summers miss when the speed changed between them.
    error = doubt.clip(max=1) / 2 + (is_unsteady & year.of_summer) * CHANGE.unsteady
    variance = year.variance + (error * np.ptp(flows, axis=0)) ** 2
    return year._replace(flow=flow, variance=variance.astype(np.float32)), is_bounded


def average_years(common: Estimate, years: Sequence[Year]) -> Estimate:
    """Average the years. Near a departure, the mean is trusted only if every year is known."""
    estimates = [year.estimate for year in years]
    is_unsteady = years[0].is_unsteady
    flow = np.mean([each.flow for each in estimates], 0)
    of_years = np.mean([np.sqrt(each.variance) for each in estimates], 0) ** 2
    is_known = np.all([year.estimate.trusted | year.is_bounded for year in years], 0)
    trusted = np.where(is_unsteady, is_known, common.trusted)
    of_summer = np.any([each.of_summer for each in estimates], 0)
    return common._replace(
        flow=flow,
        variance=np.where(
            is_unsteady | (np.hypot(*(flow - common.flow)) > PEAK), of_years, common.variance
        ),
        trusted=trusted & ~np.any([year.has_stopped for year in years], 0),
        still=common.still & ~is_unsteady,
        measured=np.where(is_unsteady, trusted, common.measured),
        of_summer=of_summer,
    )
