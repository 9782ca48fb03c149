"""A series of registered scenes with its motion, real or drawn, from which the network learns."""

from typing import NamedTuple, Self

import numpy as np

from gdiv.images.arrays import Flow, Image, Mask, Series
from gdiv.velocity.joint.frames import MAIN, SHORT, merge_scenes
from gdiv.velocity.joint.levels import MIN_REACH, Level, build_levels
from gdiv.velocity.joint.support import append_checks
from gdiv.velocity.stack.inputs.scenes import Integers

#: Support from which the scenes show a motion; and the speed below which any is learned, pixels.
SHOWN, SLOW = 2.0, 1.5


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

    def keep_shown(self) -> Self:
        """Drop the labels that the scenes do not show, which would teach to read too slow."""
        support = append_checks(self.levels(), np.nan_to_num(self.flow))[2]
        is_hidden = (np.hypot(*self.flow) > SLOW) & (support < SHOWN)
        return self._replace(flow=np.where(is_hidden, np.float32("nan"), self.flow))

    def top_level(self, band: int = 0) -> Level:
        """Merge the scenes of a band into frames, as `prepare_frames` does."""
        frames = merge_scenes(self.scenes[band], self.years, np.zeros_like(self.orbits), self.ice)
        return Level(1, MIN_REACH, frames, frames.pairs(SHORT, MAIN))

    def levels(self) -> list[Level]:
        """Build the first band's pyramid in time, as far as the fastest ice needs it."""
        limit = float(np.nan_to_num(np.hypot(*self.flow)).max())
        return build_levels(self.top_level(), self.scenes[0], self.years, self.orbits, limit)
