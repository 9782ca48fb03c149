"""A series of registered scenes with its motion, real or drawn, from which the network learns."""

from typing import NamedTuple, Self

import numpy as np

from gdiv.images.arrays import Flow, Image, Mask, Series
from gdiv.velocity.joint.frames import MAIN, SHORT, Frames, find_stationary, merging_weights
from gdiv.velocity.joint.levels import MIN_REACH, Level, build_levels
from gdiv.velocity.stack.inputs.scenes import Integers


class Lesson(NamedTuple):
    """Scenes in order of time, with sides that are divisible by eight."""

    scenes: Image  # (bands, scenes, H, W); local contrast, zero without data
    years: Series
    orbits: Integers
    ice: Mask
    flow: Flow  # pixels per year; NaN where unknown

    def select(self, chosen: Integers) -> Self:
        """Keep some scenes."""
        scenes = self.scenes[:, chosen]
        return self._replace(scenes=scenes, years=self.years[chosen], orbits=self.orbits[chosen])

    def hasten(self, factor: float) -> Self:
        """Shorten the time between the scenes, which makes the ice faster."""
        return self._replace(years=self.years / factor, flow=self.flow * np.float32(factor))

    def top_level(self, band: int = 0) -> Level:
        """Merge the scenes of a band into frames, as `prepare_frames` does."""
        weights = merging_weights(self.years, np.zeros_like(self.orbits))
        contrast = np.tensordot(weights, self.scenes[band], 1)
        time = weights @ self.years / weights.sum(1)
        stationary = find_stationary(contrast, time)
        frames = Frames(contrast, stationary, time, np.zeros(len(time), int), self.ice)
        return Level(1, MIN_REACH, frames, frames.pairs(SHORT, MAIN))

    def levels(self, band: int = 0) -> list[Level]:
        """Build the levels of the pyramid in time that the fastest ice needs."""
        limit = float(np.nan_to_num(np.hypot(*self.flow)).max())
        top = self.top_level(band)
        return build_levels(top, self.scenes[band], self.years, self.orbits, limit)
