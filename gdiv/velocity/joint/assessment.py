"""Errors and flags of a joint motion, in pixels per interval.

All maps here are in cells of four pixels, so those of a large glacier fit the memory together.
"""

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import xarray as xr
from scipy import ndimage

from gdiv.pixels.arrays import Flow, Image, Mask
from gdiv.pixels.cells import CELL, WINDOW, distance_from, local_mean
from gdiv.stack.assembly import Motion
from gdiv.velocity.joint.dataset import Timing, to_flow
from gdiv.velocity.joint.filling import fill_lost, mean_of_measured
from gdiv.velocity.joint.frames import DISTINCT, SHORT
from gdiv.velocity.joint.levels import SHORTER
from gdiv.velocity.joint.support import CONFIRMED


@dataclass(frozen=True)
class Doubts:
    """Limits and terms of the error; set on synthetic glaciers, and on Swiss ones by the stack."""

    on_ground: float = 0.12  # error of the registration with and without stable ground
    on_ice: float = 0.25
    relative: float = 0.07  # error of the speed, since the years with clear scenes count most
    peak: float = 1.0  # error of a peak's position times its support
    smoothed: float = 0.5  # share of the nearby variation of the motion that smoothing may lose
    moving: float = 2.5  # standard errors from which ice is taken to move
    apart: float = 1.5  # distance at which network and labels have found different peaks
    edge: float = 0.9  # share of the reach beyond which the true peak may lie outside it
    usable: float = 0.2  # share of the ice that chance and parallax can confirm
    strong: float = 8.0  # support of a patch that is trusted even if less of the ice is confirmed
    patch: int = 25  # cells of that patch with such a support
    explained: float = 0.5  # share of measured ice from which a slow patch counts too
    active: float = 1.0  # motion that such a patch needs; parallax on thinned ice reached 0.6
    summer: float = 0.05  # further relative error of a speed from pairs within summers
    sliding: float = 0.2  # error at the outline over the speed inside; it need not be a wall
    fast: float = 16.0  # motion that a patch needs if only those pairs confirm it, which shift by
    # 2.5 pixels then; a badly registered scene of the Rhone Glacier imitates 12
    still: float = 0.5  # correlation without motion from which slow ice is measured as still
    strain: float = 0.3  # per year; an icefall gains 1 m/yr per metre, which is three sigma


DOUBTS = Doubts()
#: Distance from data up to which the smoothness fills a gap, pixels.
BRIDGED = 2 * WINDOW
#: A mean of whole numbers can exceed them by this.
ROUNDING = 1e-3


class Estimate(NamedTuple):
    """A motion with what is known of its errors; masks are (h, w)."""

    flow: Flow
    variance: Flow  # as if it were confirmed
    noise: Image  # its part that differs between years, as a sigma
    support: Image
    pairs: Image
    mapped: Mask
    trusted: Mask
    still: Mask
    measured: Mask  # this or another estimate bounds the motion
    of_summer: Mask  # only pairs within summers confirm it


def judge(motion: xr.Dataset, frames: xr.Dataset) -> Estimate:
    """Find the errors of a motion from `average_cells`, and where the frames confirm it."""
    ice = find_mapped(motion.pairs.values, CELL)
    flow = np.nan_to_num(to_flow(motion, frames))
    speed, support = np.hypot(*flow), motion.support.fillna(0).values
    level, stillness = (motion[name].fillna(1).values for name in ("level", "stillness"))
    level = np.where(level > 0, level, 1)
    of_summer = level < SHORTER**-0.5

    noise = np.hypot(registration_error(frames), DOUBTS.peak / support.clip(CONFIRMED)) / level
    at_edge = np.exp(-CELL * (distance_from(~ice) - 1).clip(0) / WINDOW)
    variance = _confirmed_variance(flow, noise, ice, at_edge, of_summer)

    is_slow, is_confirmed = speed < DOUBTS.moving * noise, support >= CONFIRMED
    still = ice & is_slow & (is_confirmed | (stillness > DOUBTS.still))
    moving = ice & ~is_slow & is_confirmed & (motion.pairs.values > 0)
    resolved = _select_resolved(moving, flow, of_summer, frames)
    if resolved.sum() < DOUBTS.usable * ice.sum():
        # A dead tongue is measured as still, whereas wrong dates leave most ice unexplained.
        is_explained = (resolved | still).sum() > DOUBTS.explained * ice.sum()
        is_strong = support > DOUBTS.strong
        distinct = select_patches(resolved, is_strong & (speed * level > DISTINCT))
        active = select_patches(select_patches(resolved, is_strong), speed > DOUBTS.active)
        beyond_chance = distinct | (active & ~of_summer & is_explained)
    else:
        beyond_chance = resolved
    trusted = beyond_chance & bool(frames.attrs["is_sound"])

    measured = trusted | still
    beside = mean_of_measured(flow, measured) * (1 - at_edge)
    flow = fill_lost(flow, beside, support, measured)
    pairs = np.ceil(motion.pairs.values - ROUNDING)
    return Estimate(flow, variance, noise, support, pairs, ice, trusted, still, measured, of_summer)


def _confirmed_variance(
    flow: Flow, noise: Image, ice: Mask, at_edge: Image, of_summer: Mask
) -> Flow:
    """Add the errors of the match, of the mean over time, of the smoothing and of the outline."""
    speed = np.hypot(*flow)
    variation = (smooth(flow**2, ice) - smooth(flow, ice) ** 2).clip(0)
    relative = DOUBTS.relative**2 + of_summer * np.float32(DOUBTS.summer**2)
    variance = noise**2 + relative * speed**2 + DOUBTS.smoothed**2 * variation
    inside = ndimage.maximum_filter(speed, int(3 * WINDOW / CELL))
    variance += (DOUBTS.sliding * at_edge * inside) ** 2
    return variance


def _select_resolved(confirmed: Mask, flow: Flow, of_summer: Mask, frames: xr.Dataset) -> Mask:
    """Keep the motion that lies within the search, and that short pairs can tell from shadows."""
    speed = np.hypot(*flow)
    kept = confirmed & (abs(flow).max(0) <= DOUBTS.edge * Timing.of(frames).searched)
    if frames.attrs["interval"] < SHORT:
        kept &= speed >= DISTINCT
    is_plainly_fast = select_patches(kept & (speed > DOUBTS.fast / 2), speed > DOUBTS.fast)
    return kept & (~of_summer | is_plainly_fast)


def registration_error(frames: xr.Dataset) -> float:
    """Error that all vectors of a pair share, pixels."""
    return DOUBTS.on_ground if frames.attrs["has_ground"] else DOUBTS.on_ice


def select_patches(mask: Mask, is_strong: Mask, least: float = DOUBTS.patch) -> Mask:
    """Keep the connected parts of a mask that have enough strong cells."""
    numbers, count = ndimage.label(mask)
    strong = np.bincount(numbers[mask & is_strong], minlength=count + 1)
    return (strong >= least)[numbers]


def compare(own: Estimate, other: Estimate) -> Estimate:
    """Widen the errors of an estimate by its distance from another, and doubt a large one."""
    difference = own.flow - other.flow
    distance = np.hypot(*difference)
    limit = np.maximum(DOUBTS.apart, DOUBTS.moving * np.sqrt(other.variance.mean(0)))
    # Slow ice is never far from anything, so the distance also counts against its speed.
    of_slow = np.maximum(np.hypot(*other.flow) / 2, DOUBTS.moving * other.noise)
    agrees = distance <= np.minimum(limit, of_slow)
    return own._replace(
        variance=own.variance + smooth(difference**2, own.mapped),
        trusted=own.trusted & agrees,
        still=own.still & agrees,
        measured=own.measured | other.measured,
    )


def unknown_variance(estimate: Estimate, frames: xr.Dataset) -> Image:
    """Find the further variance of doubted ice, which grows with its distance from measured ice."""
    speed = np.hypot(*estimate.flow)
    typical = np.median(speed[estimate.trusted]) if estimate.trusted.any() else DISTINCT
    possible = DOUBTS.strain * frames.attrs["interval"] * CELL * distance_from(estimate.measured)
    possible = possible.clip(max=Timing.of(frames).searched / 3)  # three sigma span the search
    return ~estimate.trusted * ((np.maximum(speed, typical) / 2) ** 2 + possible**2)


def to_motion(estimate: Estimate, frames: xr.Dataset) -> Motion:
    """Give an estimate its final errors and flags, in pixels per year."""
    interval = np.float32(frames.attrs["interval"])
    variance = estimate.variance + unknown_variance(estimate, frames)
    return Motion(
        velocity=estimate.flow.astype(np.float32) / interval,
        sigma=np.sqrt(variance).astype(np.float32) / interval,
        pairs=estimate.pairs,
        filled=estimate.mapped & ~estimate.trusted & ~estimate.still,
        stationary=estimate.mapped & estimate.still,
        missing=~estimate.mapped,
    )


def find_mapped(pairs: Image, cell: int = 1) -> Mask:
    """Select the ice with pairs, and its small gaps, such as debris that is taken for cloud."""
    return np.isfinite(pairs) & (cell * distance_from(pairs > 0) <= BRIDGED)


def smooth(flow: Flow, ice: Mask) -> Image:
    """Average each layer over the ice nearby."""
    return np.stack([local_mean(each, ice, WINDOW / 2 / CELL) for each in flow])
