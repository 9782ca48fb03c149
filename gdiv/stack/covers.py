"""Tell bare ice from what covers it: cloud, snow, shadow and water.

Cloud and snow are brighter than the ice below them, and shadows are darker. A place therefore
counts as bare while it is about as bright as in its darker scenes. Images without these covers,
such as hillshades and radar, all rank alike.

The edge of a cover, a front or a lake moves steadily and recurs in every summer, so every check
would confirm its motion. Local contrast makes it look like texture. But it divides two areas, it is
many times stronger than the texture around it, and unlike a moraine, the bare surface does not have
it in that place. Such edges are masked. Where the ice has turned into a lake, the maps also
withhold its vectors.
"""

from dataclasses import dataclass
from functools import partial
from typing import Any

import cv2
import numpy as np
import numpy.typing as npt
from scipy import ndimage

from gdiv.base.parallel import in_parallel, side_by_side
from gdiv.pixels.arrays import Image, Integers, Mask, Series
from gdiv.pixels.cells import CELL, pool, quantile_of_scenes
from gdiv.pixels.contrast import DETAIL, local_contrast, log_brightness, measure_recurrence
from gdiv.stack.scene_contrast import THINNING


@dataclass(frozen=True)
class Bare:
    """Limits of a bare place and of a clear scene.

    Values without another origin were set by hand on the development stacks, and on synthetic snow
    and shadows.
    """

    quantile: float = 0.2  # of the brightness of a place; fewer scenes have it in shadow
    factor: float = 1.5  # of the brightness around that; snow has over two, shadow below a half
    share: float = 0.7  # of the bare ice in the best scene of its season, for a clear scene
    fewest: int = 8  # clear scenes of a season; with fewer, the stack has no choice
    beyond: float = 0.02  # part of the ice without a clear scene; masked edges leave less
    snow: float = 2.5  # brightness over that of the ground; bare ice has up to 2, and snow 3 to 5
    sample: int = 5000  # pixels that are inspected


BARE = Bare()


def sample_places(images: Image, area: Mask) -> Image:
    """Read some places that are spread evenly over an area, as (scenes, places)."""
    rows, columns = np.nonzero(area)
    step = len(rows) // BARE.sample + 1
    return images[:, rows[::step], columns[::step]]


def share_bare(brightness: Image) -> Series:
    """Compute the share of some places that each scene shows bare, given (scenes, places)."""
    return _is_bare(brightness).mean(1)


def find_clear(brightness: Image, seasons: Integers) -> Mask:
    """Find the scenes that show nearly as many places bare as the best of their season."""
    is_bare, has_data = _is_bare(brightness), np.isfinite(brightness)
    clear = np.zeros(len(seasons), bool)
    for season in np.unique(seasons):
        own = seasons == season
        clear[own] = _are_best(is_bare[own])
        # Ice beyond the swath of the best scenes needs others.
        beyond = has_data[own].any(0) & ~has_data[own & clear].any(0)
        if beyond.mean() > BARE.beyond:
            clear[own] |= _are_best(is_bare[own][:, beyond])
    return clear


def _is_bare(brightness: Image) -> Mask:
    usual = quantile_of_scenes(brightness, BARE.quantile)
    return (brightness < usual * BARE.factor) & (brightness > usual / BARE.factor)


def _are_best(is_bare: Mask) -> Mask:
    shares = is_bare.mean(1)
    best = np.sort(shares)[-BARE.fewest :]
    return shares >= min(best[0], BARE.share * best[-1])


def is_snowy(images: Image, ice: Mask, ground: Mask) -> bool:
    """Check that most of the ice is under snow even in its darker scenes."""
    on_ice, beside = (
        np.nanmedian(quantile_of_scenes(sample_places(images, area), BARE.quantile))
        for area in (ice, ground)
    )
    return bool(on_ice > BARE.snow * beside)


#: Logarithms of the brightness, or their differences, in the unit of `Edges`; zero is no data.
Levels = npt.NDArray[np.uint8]


@dataclass(frozen=True)
class Edges:
    """A *step* is the range of the logarithm of the brightness in a window, without fine detail.

    Values without another origin were set by hand on the development stacks, and on synthetic snow
    and shadows.
    """

    window: int = 5  # side, pixels; it holds the half-shadow of a ridge
    weakest: float = 0.3  # step of an edge; bare ice has about 0.1, a snow line or a shadow 1
    stronger: float = 3.0  # factor by which an edge exceeds the usual step around it
    around: int = 9  # side of that area, cells; a front wanders over less than half of it
    margin: int = 1  # beside an edge, pixels; the filters of the contrast reach that far
    unit: float = 0.025  # of the levels; a byte then spans a factor of 600
    scenes: int = 40  # that show what is usual


EDGES = Edges()
WINDOW = np.ones((EDGES.window,) * 2, np.uint8)
#: Level of the usual brightness, and of no difference. Shadows reach farther from it than snow.
MIDDLE = 150


def mask_passing_edges(images: Image) -> None:
    """Set the passing edges in the brightness (scenes, H, W) to NaN."""
    shown = [image for image in images if np.isfinite(image).any()]
    sample = shown[:: len(shown) // EDGES.scenes + 1]
    pixels = (image[np.isfinite(image)][::THINNING] for image in sample)
    usual = np.median([np.median(log_brightness(each)) for each in pixels])
    levels = list(in_parallel(partial(_to_levels, usual=usual), sample))
    bare, step = side_by_side(partial(_bare_surface, levels), partial(_usual_step, levels))
    limit = np.maximum(EDGES.weakest / EDGES.unit, EDGES.stronger * step)
    margin = np.ones((2 * EDGES.margin + 1,) * 2, np.uint8)

    def mask(image: Image) -> None:
        level = _to_levels(image, usual)
        departure = (level.astype(np.int16) - bare + MIDDLE).clip(1, 255).astype(np.uint8)
        departure *= (level > 0) & (bare > 0)
        is_edge = np.minimum(_measure_steps(level), _measure_steps(departure)) > limit
        image[cv2.dilate(is_edge.astype(np.uint8), margin) > 0] = np.nan

    list(in_parallel(mask, shown))


def _to_levels(image: Image, usual: np.floating) -> Levels:
    level = (log_brightness(image) - np.float32(usual)) / np.float32(EDGES.unit) + MIDDLE
    return np.fmax(level.clip(1, 255), 0).astype(np.uint8)


def _bare_surface(levels: list[Levels]) -> Levels:
    """Take the level that each pixel has in its darker scenes, a few rows at a time."""
    parts = zip(*(np.array_split(level, len(levels)) for level in levels), strict=True)
    known = (np.where(part, part, np.float32(np.nan)) for part in parts)
    bare = np.vstack([quantile_of_scenes(each, BARE.quantile) for each in known])
    return np.nan_to_num(bare).astype(np.uint8)


def _measure_steps(level: Levels) -> Levels:
    """Measure the step around each pixel; the median removes detail, but keeps edges sharp."""
    valid = level > 0
    areas = cv2.medianBlur(np.where(valid, level, cv2.dilate(level, WINDOW)), EDGES.window)
    high: Any = cv2.dilate(areas * valid, WINDOW)
    low: Any = cv2.erode(np.where(valid, areas, np.uint8(255)), WINDOW)
    return (high - low) * valid


def _usual_step(levels: list[Levels]) -> Image:
    """Take the median of the steps in time, and then around each pixel."""
    with np.errstate(invalid="ignore"):
        steps = (_measure_steps(each).astype(np.float32) for each in levels)
        shown = (pool(each > 0, CELL) for each in levels)
        cells = [pool(step, CELL) / part for step, part in zip(steps, shown, strict=True)]
    own = quantile_of_scenes(np.stack(cells), 0.5)
    own[np.isnan(own)] = np.nanmedian(own)
    usual = cv2.medianBlur(own.round().astype(np.uint8), EDGES.around).astype(np.float32)
    height, width = levels[0].shape
    return np.asarray(cv2.resize(usual, None, fx=CELL, fy=CELL), np.float32)[:height, :width]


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
    """Appearance and size of a lake.

    Values without another origin were set by hand on the development stacks, and on synthetic
    lakes.
    """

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
    for season in np.unique(seasons)[::-1]:  # a lake lasts, so follow it back from the last season
        seen = np.isfinite(band[seasons == season]).sum(0)
        votes = water[seasons == season].sum(0)
        # A single scene cannot tell water from shadow, unless a later season has done so.
        fewest = np.where(lost == NEVER, 2, np.minimum(seen, 1))
        lasting &= votes >= np.maximum(WATER.often * seen, fewest)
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
        recurrence = measure_recurrence(details, WATER.shore)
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
