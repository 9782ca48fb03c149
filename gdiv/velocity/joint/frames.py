"""The images that the joint recipe matches, and their pairs.

Time is counted in *intervals*: a year on most glaciers, and days on fast ones. A *frame* is the
sum of the registered scenes within a tenth of an interval. Motion is in pixels per interval, to the
right and down.
"""

from itertools import combinations
from typing import NamedTuple, Self

import numpy as np

from gdiv.pixels.arrays import Image, Mask, Series
from gdiv.pixels.cells import WINDOW
from gdiv.pixels.contrast import Neighbourhoods
from gdiv.stack.scenes import Integers

#: Time within which scenes form one frame, intervals. Ice at ten pixels blurs by one.
MERGED = 0.1
#: A sum is divided by this power of its count: noise fades in it, but lasting texture does not.
MERGING = 0.75
#: Longest pair within a summer, of successive summers, and of all; intervals.
SHORT, MAIN, LONG = 0.5, 1.5, 2.5
#: Share of the stationary layer that is removed for a search. The rest keeps still ice still.
REMOVED = 0.7
#: Motion that differs from the wandering of shadows within a summer, pixels.
DISTINCT = 2.5
#: Keeps divisions finite where there are no data.
TINY = 1e-5
#: Added to the variance of a contrast, of which it is a four-hundredth, for blank areas.
FLOOR = 1e-3


class Pair(NamedTuple):
    """Two frames by their numbers, and the intervals from the one to the other."""

    reference: int
    secondary: int
    time: float


class Frames(NamedTuple):
    """Frames in order of time; zero is no data."""

    contrast: Image  # (frames, H, W)
    stationary: Image  # its part that distant frames show in the same place
    time: Series  # intervals
    geometry: Integers  # numbers the elevation models or orbits that no pair may join
    ice: Mask  # (H, W)

    def weakened(self, share: float | Image = REMOVED) -> Image:
        """Subtract a share of the stationary layer."""
        images = -np.float32(share) * self.stationary
        images += self.contrast  # in place, since all scenes of a chunk take much memory
        return images

    def pairs(self, shortest: float = 0, longest: float = LONG) -> list[Pair]:
        """List the pairs within a range of intervals."""
        return list_pairs(self.time, self.geometry, shortest, longest)

    def select(self, chosen: Mask) -> Self:
        """Keep some frames."""
        names = "contrast", "stationary", "time", "geometry"
        return self._replace(**{name: getattr(self, name)[chosen] for name in names})


def list_pairs(time: Series, geometry: Integers, shortest: float, longest: float) -> list[Pair]:
    """Pair frames of one geometry, since another one displaces thinned ice.

    Half of the pairs look back in time, so that a vector belongs to the middle of its path.
    """
    ends = [
        (i, j) if (i + j // 2) % 2 == 0 else (j, i)
        for i, j in combinations(range(len(time)), 2)
        if shortest < abs(time[j] - time[i]) <= longest and geometry[i] == geometry[j]
    ]
    return [Pair(i, j, float(time[j] - time[i])) for i, j in ends]


def merging_weights(time: Series, geometry: Integers) -> Image:
    """Make the matrix (frames, scenes) that merges scenes."""
    starts: dict[int, int] = {}
    firsts = []
    for scene, label in enumerate(geometry.tolist()):
        if label not in starts or time[scene] - time[starts[label]] >= MERGED:
            starts[label] = scene
        firsts.append(starts[label])
    return weigh_members(np.unique(firsts)[:, None] == firsts)


def weigh_members(members: Mask) -> Image:
    """Turn the mask (frames, scenes) of each frame's scenes into their weights."""
    counts = members.sum(1, keepdims=True).clip(1)
    return np.asarray(members / counts**MERGING, np.float32)


def merge_scenes(scenes: Image, time: Series, geometry: Integers, ice: Mask) -> Frames:
    """Merge scenes that are in memory into frames."""
    weights = merging_weights(time, geometry)
    contrast, time = np.tensordot(weights, scenes, 1), weights @ time / weights.sum(1)
    return Frames(contrast, find_stationary(contrast, time), time, geometry[weights.argmax(1)], ice)


def find_stationary(contrast: Image, time: Series) -> Image:
    """Predict each frame by the mean of those in which the ice has moved on."""
    distant = abs(time - time[:, None]) > SHORT
    weights = distant / distant.sum(1, keepdims=True).clip(1)
    stationary = np.tensordot(weights.astype(np.float32), contrast, 1)
    for image, others in zip(contrast, stationary, strict=True):
        if others.any():
            others[:] = stationary_part(image, others, image != 0) if image.any() else 0
    return stationary


def stationary_part(contrast: Image, others: Image, ice: Mask) -> Image:
    """Scale the mean of other frames to a contrast, in each window of the ice."""
    around = Neighbourhoods(ice & np.isfinite(contrast), WINDOW)
    shared = around.mean(np.nan_to_num(contrast) * others)
    strength = around.to_pixels(shared / (around.mean(others**2) + FLOOR))
    return np.where(ice & np.isfinite(contrast), strength.clip(0) * others, contrast)
