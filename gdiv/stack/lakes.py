"""Find the ice inside an outline that has turned into water.

The maps withhold their vectors there. `covers.py` masks the shore, which moves up the valley.
"""

from dataclasses import dataclass
from itertools import pairwise

import cv2
import numpy as np
from scipy import ndimage

from gdiv.base.parallel import in_parallel
from gdiv.pixels.arrays import Image, Mask
from gdiv.pixels.contrast import DETAIL, local_contrast
from gdiv.stack.scene_contrast import Integers

#: Season of a pixel that is never lost.
NEVER = np.iinfo(np.int16).max
#: Brightness of water, relative to the lower quartile or the median of the ice in the same scene.
DARK = np.array([0.4, 0.2])
#: The same, counted from the darkest ground, since raw numbers may have any offset. It is less,
#: because debris may be the darkest ground; the full ratios made a lake of Ischmeer's snout.
DARK_ABOVE_BLACK = DARK / 2
#: Quantile of a scene that stands for that ground.
DARKEST = 0.001
#: Largest offset, relative to the median of the ice. That of Landsat is 0.6 on dirty ice.
MAX_OFFSET = 0.7


@dataclass(frozen=True)
class Water:
    """Appearance and size of a lake."""

    #: Its relative detail. Debris is as dark, but has detail; shadow is as blank, but moves.
    blank: float = 0.5
    #: Side of the window of the detail, and the smallest side of a lake, pixels.
    side: int = 5
    #: Part of the scenes of a season that must show water; cloud and ice cover it in the others.
    often: float = 0.3
    #: Width of the shore, which the filters of the contrast reach, pixels.
    shore: int = 3
    #: Relative detail with which a single scene shows that an area is ice, and below which a lake
    #: falls in at least one scene. Smooth debris has 0.3 to 0.6.
    sunlit: float = 0.8
    calm: float = 0.25
    #: Pixels of the smallest lake, and the correlation above chance from which its detail is
    #: texture.
    smallest: int = 60
    recurs: float = 0.15


WATER = Water()


def find_lost_ice(band: Image, ice: Mask, seasons: Integers) -> Integers:
    """Find the season from which each pixel is water; a `band` of near infrared shows it best."""
    water = np.array(list(in_parallel(lambda image: _find_water(image, ice), list(band))))
    lost = np.full(ice.shape, NEVER, np.int16)
    lasting = ice.copy()
    for season in np.unique(seasons)[::-1]:
        seen = np.isfinite(band[seasons == season]).sum(0)
        votes = water[seasons == season].sum(0)
        # A single scene cannot tell water from shadow, unless a later season has done so.
        lasting &= votes >= np.maximum(WATER.often * seen, np.where(lost == NEVER, 2, seen > 0))
        if season == seasons[-1]:
            lasting = _without_texture(
                lasting, band[seasons == season], water[seasons == season], ice
            )
        lost[_grown(lasting, WATER.shore) & ice] = season
    return lost.astype(np.int64)


def _find_water(image: Image, ice: Mask) -> Mask:
    valid = ice & np.isfinite(image)
    if not valid.any():
        return valid
    sample = np.s_[:: valid.sum() // 5000 + 1]
    usual = np.quantile(image[valid][sample], [0.25, 0.5])
    black = min(_find_darkest(image), MAX_OFFSET * usual[1])
    limit = max((DARK * usual).max(), black + (DARK_ABOVE_BLACK * (usual - black)).max())
    dark = valid & (image < limit)
    core = dark & ~_grown(ice & ~dark, WATER.side // 2)
    if not core.any():
        return core
    detail, typical = _detail(image, ice)
    return _grown(core & (detail < WATER.blank * typical), WATER.side // 2) & dark


def _find_darkest(image: Image) -> float:
    known = image[np.isfinite(image)]
    return float(np.quantile(known[:: known.size // 50_000 + 1], DARKEST))


def _detail(image: Image, ice: Mask) -> tuple[Image, float]:
    """Mean second difference, which ignores the edge of a cloud, and its median on the ice."""
    beyond = np.float32(np.nan)
    steps = np.abs(np.diff(np.where(ice, image, np.nan), 2, 1, beyond, beyond))
    known = np.isfinite(steps)
    total, count = (cv2.blur(each, (3, 3)) for each in (np.nan_to_num(steps), known.astype("f4")))
    detail = total / np.maximum(count, 1e-3)
    return detail, float(np.median(detail[known])) if known.any() else 0.0


def _without_texture(candidates: Mask, images: Image, water: Mask, ice: Mask) -> Mask:
    """Keep the areas that no scene shows as ice in the sun, and whose detail does not recur."""
    if not candidates.any():
        return candidates
    strengths, typical = zip(*(_detail(image, ice) for image in images), strict=True)
    clearest = max(typical) + 1e-12  # a scene full of cloud has no scale of its own
    labels = ndimage.label(candidates)[0]
    lakes = np.zeros_like(candidates)
    for number, box in enumerate(ndimage.find_objects(labels), 1):
        area = labels[box] == number
        inner = ndimage.binary_erosion(area, iterations=WATER.side // 2)
        details = [
            np.nan_to_num(local_contrast(np.where(inner & own[box], image[box], np.nan), DETAIL))
            for image, own in zip(images, water, strict=True)
            if (inner & own[box]).sum() >= max(WATER.smallest, inner.sum() / 2)
        ]
        recurrence = [
            cv2.matchTemplate(np.pad(b, WATER.shore), a, cv2.TM_CCORR).max()
            / np.sqrt((a * a).sum() * (b * b).sum() + 1e-9)
            for a, b in pairwise(details)
        ]
        chance = 3 / np.sqrt(inner.sum() + 1)
        medians = [np.median(each[box][area]) / clearest for each in strengths]
        is_blank = (
            max(medians) < WATER.sunlit and min(filter(None, medians), default=0) < WATER.calm
        )
        if is_blank and recurrence and max(recurrence) < WATER.recurs + chance:
            lakes[box] |= area
    return lakes


def _grown(mask: Mask, width: int) -> Mask:
    kernel = np.ones((2 * width + 1, 2 * width + 1), np.uint8)
    return np.asarray(cv2.dilate(mask.astype(np.uint8), kernel) > 0)
