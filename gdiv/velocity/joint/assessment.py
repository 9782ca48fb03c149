"""Errors and flags of a joint motion, in pixels per interval."""

from dataclasses import dataclass

import numpy as np
import xarray as xr

from gdiv.images.arrays import Flow, Image, Mask
from gdiv.velocity.joint.chunks import to_flow
from gdiv.velocity.joint.frames import DISTINCT, SHORT
from gdiv.velocity.joint.support import CONFIRMED
from gdiv.velocity.stack.inputs.cells import WINDOW, distance_from, local_mean
from gdiv.velocity.stack.maps.surface import Motion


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


DOUBTS = Doubts()
#: Distance from data up to which the smoothness fills a gap, pixels.
BRIDGED = 2 * WINDOW


def judge(motion: xr.Dataset, frames: xr.Dataset, other: xr.Dataset | None = None) -> Motion:
    """Give a motion in memory its errors and flags; an `other` estimate of it widens them."""
    ice = find_mapped(motion)
    flow = np.nan_to_num(to_flow(motion, frames))
    speed, support = np.hypot(*flow), motion.support.fillna(0).values
    shared = DOUBTS.on_ground if frames.attrs["has_ground"] else DOUBTS.on_ice
    noise = np.hypot(shared, DOUBTS.peak / support.clip(CONFIRMED))
    variation = (_smooth(flow**2, ice) - _smooth(flow, ice) ** 2).clip(0)
    variance = noise**2 + (DOUBTS.relative * speed) ** 2 + DOUBTS.smoothed**2 * variation

    still = speed < DOUBTS.moving * noise
    doubted = still | (support < CONFIRMED) | ~(motion.pairs.values > 0)
    doubted |= abs(flow).max(0) > DOUBTS.edge * frames.attrs["reach"]
    if frames.attrs["interval"] < SHORT:
        doubted |= speed < DISTINCT
    if other is not None:
        difference = np.nan_to_num(flow - to_flow(other, frames))
        variance += _smooth(difference**2, ice)
        doubted |= np.hypot(*difference) > DOUBTS.apart
    is_usable = (ice & ~doubted).sum() >= DOUBTS.usable * max(ice.sum(), 1)
    if not is_usable or not frames.attrs["is_sound"]:
        doubted = np.ones_like(ice)

    typical = np.median(speed[ice & ~doubted]) if (ice & ~doubted).any() else DISTINCT
    variance += doubted * (np.maximum(speed, typical) / 2) ** 2
    interval = np.float32(frames.attrs["interval"])
    return Motion(
        velocity=flow / interval,
        sigma=np.sqrt(variance, dtype=np.float32) / interval,
        pairs=np.ceil(motion.pairs.values),
        filled=ice & doubted & ~still,
        stationary=ice & still,
        missing=~ice,
    )


def find_mapped(motion: xr.Dataset) -> Mask:
    """Select the ice with pairs, and its small gaps, such as debris that is taken for cloud."""
    return motion.pairs.notnull().values & (distance_from(motion.pairs.values > 0) <= BRIDGED)


def _smooth(flow: Flow, ice: Mask) -> Image:
    return np.stack([local_mean(each, ice, WINDOW / 2) for each in flow])
