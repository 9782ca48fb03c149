"""Match the composites of successive summers, and judge what the images support.

The whole contrast locks a matcher onto the stationary layer. Without that layer, slow ice is lost
too, and seems to move. Both are therefore matched, and each counts by its *support*: the
correlation along its motion minus that along the reverse. What stays in place adds to neither.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

import numpy as np

from gdiv.flow.calibration import calibrated_errors
from gdiv.flow.matching import measure_displacement
from gdiv.flow.registry import Matcher, matcher_options
from gdiv.images.arrays import Flow, Image, Mask
from gdiv.images.contrast import Neighbourhoods
from gdiv.images.warping import warp_back
from gdiv.velocity.stack.composites.averaging import Composite, correlate
from gdiv.velocity.stack.inputs.cells import WINDOW
from gdiv.velocity.stack.maps.surface import Motion


@dataclass(frozen=True)
class Tracking:
    """Limits and errors of the motion between two composites."""

    #: Support below which all matches count alike, a tenth of what chance gives.
    no_support: float = 0.01
    #: Sigma by which a flow is smoothed before it is judged, so that it cannot follow noise,
    #: pixels.
    smoothing: float = 4.0
    #: Motion that looks like a pattern that stays, pixels.
    still: float = 0.7
    #: Motion that the removal of the stationary layer can invent on slower ice, pixels.
    mixed: float = 2.0
    #: Spread of the positions of the ice within a summer that erases five sixths of its texture,
    #: pixels.
    blurred: float = 1.5
    #: Error of the registration of two summers with and without stable ground, pixels.
    on_ground: float = 0.1
    on_ice: float = 0.25
    #: Relative error of an interval, since the date of a composite's texture is not exactly its
    #: mean.
    dating: float = 0.05


TRACKING = Tracking()


class Estimate(NamedTuple):
    """A velocity in pixels per year; zero in all layers where there is none."""

    velocity: Flow
    sigma: Flow
    weight: Image


class Year:
    """The composites of two successive summers."""

    def __init__(self, first: Composite, second: Composite, ice: Mask) -> None:
        self.contrast = np.stack([first.contrast, second.contrast])
        self.stationary = np.stack([first.stationary, second.stationary])
        self.seen = np.isfinite(self.contrast).all(0)
        self.ice = ice & self.seen
        self.interval = np.where(self.seen, second.date - first.date, np.float32(1))
        self.duration = np.nan_to_num(np.maximum(first.duration, second.duration))
        self.pairs = np.nan_to_num(first.scenes * second.scenes)
        self._moving = ice * np.nan_to_num(self.contrast - self.stationary)
        self._window = Neighbourhoods(self.ice, WINDOW)
        self._nearby = Neighbourhoods(self.ice, TRACKING.smoothing)

    def measure(self, matcher: Matcher, options: Mapping[str, Any], stable: Mask) -> Estimate:
        """Match the ice and the ground apart, so that neither drags the other."""
        if "stationary" in (matcher_options(matcher) or ()) and "network" not in options:
            views = [(self.contrast, {**options, "stationary": self.stationary})]
        else:
            views = [(each, dict(options)) for each in (self.contrast, self._moving)]
        found = [self._match(matcher, images, self.ice, own) for images, own in views]
        ice = weighted_mean([self._weighted_by_support(each) for each in found])
        ground = self._match(matcher, self.contrast, self.seen & ~self.ice, options)
        velocity, sigma, weight = (a + b for a, b in zip(ice, ground, strict=True))

        at_rest = ground.velocity[:, stable & (ground.weight > 0)]
        shared = TRACKING.on_ice / self.interval
        if at_rest.size:
            shared = np.hypot(TRACKING.on_ground / self.interval, np.median(np.abs(at_rest)))
        return Estimate(
            velocity, np.sqrt(sigma**2 + shared**2 + (TRACKING.dating * velocity) ** 2), weight
        )

    def _match(
        self, matcher: Matcher, images: Image, where: Mask, options: Mapping[str, Any]
    ) -> Estimate:
        layers = np.full((4, *where.shape), np.nan, np.float32)
        if where.any():
            first, second = np.where(where, images, np.float32("nan"))
            found = measure_displacement(matcher, first, second, **options)
            sigma = found.stated
            if sigma is None:
                sigma = calibrated_errors(matcher.name, found.image_error)
            np.divide([*found.flow, *sigma], self.interval, out=layers, where=found.valid)
        # The inverse variance would favour the sharp, false match of a stationary pattern.
        weight = 1 / (np.hypot(layers[2], layers[3]) + 1e-3)
        return Estimate(*(np.nan_to_num(each) for each in (layers[:2], layers[2:], weight)))

    def _weighted_by_support(self, estimate: Estimate) -> Estimate:
        support = self.support(estimate.velocity).clip(TRACKING.no_support)
        return estimate._replace(weight=estimate.weight * support**2)

    def support(self, velocity: Flow) -> Image:
        """Compare a velocity with its reverse; a window with little ice gives less support."""
        nearby, window = self._nearby, self._window
        flow = self.interval * np.stack([nearby.to_pixels(nearby.mean(each)) for each in velocity])
        first, second = self._moving
        along, against = (
            correlate(first, warp_back(second, *each)[0], window) for each in (flow, -flow)
        )
        return (along - against) * np.sqrt(window.to_pixels(window.coverage)) * self.ice


def weighted_mean(estimates: Sequence[Estimate]) -> Estimate:
    """Average estimates. They share their images, so errors do not shrink, but grow with spread."""
    velocities, sigmas, weights = (np.stack(each) for each in zip(*estimates, strict=True))
    shares = (weights / weights.sum(0).clip(1e-20))[:, None]
    mean = (shares * velocities).sum(0)
    variance = (shares * (sigmas**2 + (velocities - mean) ** 2)).sum(0)
    return Estimate(mean, np.sqrt(variance), weights.sum(0))


def judge(estimate: Estimate, years: Sequence[Year], needed: float) -> Motion:
    """Flag the ice with less than the `needed` support in these years, and widen its errors."""
    velocity, sigma, weight = estimate
    counts = np.sum([year.ice for year in years], 0)
    support = np.sum([year.support(velocity) for year in years], 0) / np.sqrt(counts.clip(1))
    speed = np.hypot(*velocity)
    ice = (counts > 0) & (weight > 0)
    motion = speed * np.min([year.interval for year in years], 0)
    still = (motion < TRACKING.still) | ((motion < TRACKING.mixed) & (speed < 2 * sigma.max(0)))
    too_fast = speed * np.mean([year.duration for year in years], 0) > TRACKING.blurred
    doubted = ice & ((support < needed) | too_fast | still)
    typical = np.median(speed[ice & ~doubted]) if (ice & ~doubted).any() else 0
    return Motion(
        velocity=velocity,
        sigma=np.where(doubted, np.hypot(sigma, np.maximum(speed, typical) / 2), sigma),
        pairs=np.sum([year.pairs for year in years], 0),
        filled=doubted & ~still,
        stationary=doubted & still,
        missing=weight == 0,
    )
