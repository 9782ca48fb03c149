"""Costs of a search that need no texture: ice follows its walls, and flows down its valley."""

import numpy as np

from gdiv.images.arrays import Image, Mask, Series
from gdiv.velocity.stack.inputs.cells import PATCH, blur, local_mean, pool
from gdiv.velocity.stack.inputs.scenes import distance_from

#: Cost of flow straight into a wall, in standard scores like the others.
THROUGH_WALL = 15.0
#: Distance over which a wall guides the flow, pixels.
WALL_REACH = 25.0
#: Cost of flow against the balance flow. With three times as much, real side streams are lost.
UPSTREAM = 1.0
#: Cosine with the balance flow at which motion costs as much as rest; it often errs by that angle.
ALIGNED = 0.7
#: Part of its mean speed at which the balance flow guides half; near divides it may point anywhere.
SLACK = 0.1
#: Scores of the flow over its reverse, on all ice, between which it begins to guide and guides
#: fully. On still ice, it would join the noise into a stream.
SHOWN = (1.0, 2.5)
#: Patches that share their noise.
DEPENDENT = 12
#: Sigma of the window in which the images may contradict the balance flow, pixels.
VETO_WINDOW = 48.0
#: Mean lead of the reverse flow at which it no longer guides.
VETO = 0.6
#: Motion below which a candidate has little direction, pixels.
DIRECTED = 0.5**0.5


class Guidance:
    """Preferred directions in the patches of some ice; `flow` (patches, 2) is its balance flow."""

    def __init__(self, ice: Mask, flow: Image) -> None:
        self._patches = pool(ice, PATCH) > 0
        self._walls = THROUGH_WALL * _wall_directions(ice, self._patches)
        self._flow = flow

    def cost(self, scores: Image, shifts: Series) -> Image:
        """Compute the cost (patches, down, right) of some shifts, pixels, given their scores."""
        right, down = np.meshgrid(shifts, shifts)
        x, y = np.array([right, down]) / np.sqrt(right**2 + down**2 + DIRECTED**2)
        speed = np.hypot(*self._flow.T)
        pull = self._flow * (UPSTREAM * self._trust(scores) / (speed + SLACK))[:, None]
        weights = np.column_stack([self._walls, ALIGNED * np.hypot(*pull.T), -pull])
        terms = np.array([x * x, 2 * x * y, y * y, np.hypot(x, y), x, y], np.float32)
        return np.tensordot(weights.astype(np.float32), terms, 1)

    def _trust(self, scores: Image) -> Image:
        """Weigh the flow in each patch, from 0 to 1, by its scores over those of its reverse."""
        middle = scores.shape[1] // 2
        direction = self._flow / (np.hypot(*self._flow.T)[:, None] + 1e-9)
        right, down = np.rint(direction.T[:, None] * np.arange(middle + 1)[:, None]).astype(int)
        ahead, behind = (
            scores[np.arange(len(scores)), middle + sign * down, middle + sign * right].max(0)
            for sign in (1, -1)
        )
        lead = np.zeros(self._patches.shape, np.float32)
        lead[self._patches] = behind - ahead
        around = local_mean(lead, self._patches, VETO_WINDOW / PATCH)[self._patches]
        score = (ahead - behind).mean() * np.sqrt(len(scores) / DEPENDENT)
        return np.interp(score, SHOWN, (0, 1)) * (1 - around / VETO).clip(0, 1)


def _wall_directions(ice: Mask, patches: Mask) -> Image:
    """Products xx, xy and yy of the normal of the nearby walls, (patches, 3)."""
    inside = distance_from(~ice)
    down, right = np.gradient(blur(inside, 1.5)) * (ice * np.exp(-inside / WALL_REACH))
    total = blur(pool(ice, PATCH), 0.75)[patches]
    products = (right**2, right * down, down**2)
    return np.stack([blur(pool(each, PATCH), 0.75)[patches] / total for each in products], -1)
