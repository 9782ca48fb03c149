"""Inspect the pixels of scenes for cloud, snow, shadow, missing data and dark ground.

Scenes without a classification are compared with each other. One band cannot classify a pixel, but
a stack of scenes shows how each place usually looks:

- *Fresh snow* makes ice much brighter than it is in the scenes with the least snow.
- *Shadow*, of mountains or of clouds, makes it much darker than it usually is. Ice that is bare
  only in late summer is also darker than usual, but it is not darker than in other late summers.
- *Cloud* adds a pattern of a few hundred metres that no other scene has.

All tests use ratios, so the scenes may have any unit, provided that they share it. The thresholds
were chosen on Sentinel-2 scenes of seven Swiss glaciers, without those used for validation.
"""

import warnings
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
from odc.geo.geobox import GeoBox
from scipy import ndimage

from gdiv.base.files import retry, short_message
from gdiv.base.parallel import CLUSTER_FAILURES
from gdiv.catalog import Source
from gdiv.pixels.arrays import Image, Mask
from gdiv.scenes.files.locations import access_note
from gdiv.scenes.files.signing import SigningError
from gdiv.scenes.stac.assets import SCL_SHADE, classify, load_asset, read_asset
from gdiv.scenes.stac.items import CROPPED, SceneItem, choose_offset

#: Minimum number of scenes; of two that differ, either may be the obscured one.
MIN_SCENES = 3
#: Quantile of the brightness of a pixel over all scenes that represents its snow-free state.
BARE_QUANTILE = 0.25
#: Brightness of fresh snow, relative to the snow-free state.
SNOW_RATIO = 1.8
#: Brightness of shadow, relative to the median and to the snow-free state.
SHADOW_RATIO = 0.4
SHADOW_RATIO_TO_BARE = 0.75
#: Difference in pattern from the most similar scene that counts as cloud: relative to the median
#: of all scenes, and at least, as root mean square of the log of brightness.
CLOUD_RATIO = 2.0
MIN_CLOUD_DIFFERENCE = 0.05
#: Sigmas, in samples, of the smoothing, of the background of the pattern, and of its comparison.
SMOOTHING = 1
BACKGROUND = 4
WINDOW = 3
#: Number of scenes, the nearest in day of year, in which a pattern is sought.
NEIGHBOURS = 16
#: Darkest value that enters the logarithm, relative to the median of the stack.
FLOOR = 0.01
#: Maximum number of samples of one scene, which limits memory and time.
MAX_SAMPLES = 100_000
#: Minimum clear fraction of the glacier.
MIN_CLEAR = 0.7
#: Maximum snow-covered fraction of the ground beside the glacier.
MAX_SNOW = 0.5
#: Percentile of the valid digital numbers that represents dark ground.
DARK_PERCENTILE = 1


@dataclass(frozen=True)
class Inspection:
    """Result of inspecting a scene; NaN where nothing was measured."""

    #: Reason for dropping the scene; empty if it can be used.
    reason: str = ""
    #: Fraction of the glacier, as are `no_data` and `shadow`.
    clear: float = np.nan
    no_data: float = np.nan
    shadow: float = np.nan
    #: Snow-covered fraction of the clear ground beside the glacier.
    snow: float = np.nan
    #: First percentile of the valid digital numbers.
    dark: float = np.nan
    #: Reflectance to add after scaling.
    offset: float = np.nan
    offset_reason: str = ""
    #: Fraction of the glacier in a scene without a classification, as is `cloud`.
    fresh_snow: float = np.nan
    cloud: float = np.nan
    #: Reflectance of the glacier in such a scene, for comparison with the other scenes.
    sample: Image | None = field(default=None, compare=False, repr=False)


class Appearance(NamedTuple):
    """Fractions of the glacier in one scene; with the fraction without data, they add up to 1."""

    clear: float
    fresh_snow: float
    cloud: float
    shadow: float


def inspect_scene(
    item: dict[str, Any],
    scene: SceneItem,
    source: Source,
    grid: GeoBox,
    glacier_mask: Mask,
    beside_mask: Mask,
    max_cloud: float,
) -> Inspection:
    """Inspect a scene on a grid, which may be coarse; an unreadable one is dropped with a reason.

    `max_cloud` limits the cloud cover, in percent, of a whole scene that has no mask.
    """
    try:
        numbers = _read(item, source, "image", grid)
        mask = _read(item, source, "mask", grid) if source.mask in scene.assets else None
    except Exception as error:  # any reader may fail; one bad scene must not end the study
        return Inspection(reason=describe_failure(error, scene.assets[source.image]))
    valid = np.isfinite(numbers)
    if not valid[glacier_mask].any():
        return Inspection(reason="has no data over the glacier")
    if np.ptp(numbers[valid & glacier_mask]) == 0:
        return Inspection(reason="has the same value everywhere on the glacier")
    dark = float(np.percentile(numbers[valid], DARK_PERCENTILE))
    offset, offset_reason = choose_offset(scene.offset, source.offset, dark)
    measured = Inspection(
        no_data=float((~valid)[glacier_mask].mean()),
        dark=dark,
        offset=offset,
        offset_reason=offset_reason,
    )
    if mask is None:
        reason = _reason_without_mask(1 - measured.no_data, scene.cloud_cover or 0, max_cloud)
        sample = sample_glacier(numbers * source.scale + offset, glacier_mask)
        return replace(measured, reason=reason, sample=sample)
    clear, snow, _ = classify(mask, source.mask_kind)
    if source.mask_kind == "scl":
        measured = replace(measured, shadow=float((mask == SCL_SHADE)[glacier_mask].mean()))
    clear_share = float((clear & valid)[glacier_mask].mean())
    ground = beside_mask & clear & valid
    snow_share = float(snow[ground].mean()) if ground.any() else np.nan
    reason = ""
    if clear_share < MIN_CLEAR:
        reason = f"only {clear_share:.0%} of the glacier is clear ({MIN_CLEAR:.0%} required)"
    elif snow_share > MAX_SNOW:
        reason = f"snow on {snow_share:.0%} of the ground beside the glacier (limit {MAX_SNOW:.0%})"
    return replace(measured, clear=clear_share, snow=snow_share, reason=reason)


def reading_fault(item: dict[str, Any], source: Source, grid: GeoBox) -> str:
    """Return the reason why the image of an item cannot be read; empty if it can."""
    try:
        _read(item, source, "image", grid)
    except Exception as error:  # any reader may fail
        return describe_failure(error, str(item["assets"][source.image]["href"]))
    return ""


def _read(item: dict[str, Any], source: Source, role: str, grid: GeoBox) -> npt.NDArray[Any]:
    """Read the digital numbers of one asset; failed requests are repeated."""
    if item["properties"].get(CROPPED):  # a graph would take longer than the whole file
        return read_asset(item, source, role, [grid])[0]
    return retry(load_asset([item], source, role, grid)[0].compute).values


def describe_failure(error: Exception, link: str) -> str:
    """Describe why a scene cannot be read; an error that stops all reads is raised again."""
    if isinstance(error, SigningError) or type(error).__name__ in CLUSTER_FAILURES:
        raise error
    reason = f"could not be read ({short_message(error)})"
    if note := access_note(link):
        reason += f"; {note}, or use another source"
    return reason


def _reason_without_mask(data: float, cloud_cover: float, max_cloud: float) -> str:
    """Reason based on the fraction with data and the cloud cover of the whole scene, percent."""
    if data < MIN_CLEAR:
        return f"only {data:.0%} of the glacier has data ({MIN_CLEAR:.0%} required)"
    if cloud_cover > max_cloud:
        return (
            f"cloud over {cloud_cover:.0f} % of the scene "
            f"(limit {max_cloud:.0f} %, max_cloud in the catalog; there is no mask)"
        )
    return ""


def sample_glacier(image: Image, glacier: Mask) -> Image:
    """Crop reflectance on pixels of about 40 m to the ice, NaN beside it; thin a large image."""
    (bounds,) = ndimage.find_objects(glacier.astype(np.uint8))
    cropped = np.where(glacier[bounds], image[bounds], np.nan)
    step = int(np.ceil(np.sqrt(cropped.size / MAX_SAMPLES)))
    return cropped[::step, ::step].astype(np.float32)


def judge_appearance(samples: Sequence[Image], days: Sequence[int]) -> list[Appearance] | None:
    """Judge each sample of `sample_glacier`, given its day of year, against the others.

    The result is None for fewer than three scenes, or if their values are not brightness.
    """
    if len(samples) < MIN_SCENES:
        return None
    stack = np.stack(samples)
    ice = np.isfinite(stack).any(0)
    if not ice.any() or not (typical := np.nanmedian(stack)) > 0:
        return None
    smoothed = [_smooth(np.maximum(image, FLOOR * typical), SMOOTHING) for image in stack]
    brightness = np.log(smoothed)
    novelty = _novelty(brightness, np.asarray(days))[:, ice]
    brightness = brightness[:, ice]
    above_bare = brightness - np.nanquantile(brightness, BARE_QUANTILE, axis=0)
    above_median = brightness - np.nanmedian(brightness, axis=0)
    with warnings.catch_warnings(action="ignore", category=RuntimeWarning):  # ice in one scene only
        cloud_limit = np.fmax(CLOUD_RATIO * np.nanmedian(novelty, axis=0), MIN_CLOUD_DIFFERENCE)
    shadow = (above_median < np.log(SHADOW_RATIO)) & (above_bare < np.log(SHADOW_RATIO_TO_BARE))
    snow = above_bare > np.log(SNOW_RATIO)
    # The edges of snow and shadow are new patterns too, so these two take precedence.
    cloud = (novelty > cloud_limit) & ~snow & ~shadow
    clear = np.isfinite(brightness) & ~(snow | cloud | shadow)
    fractions = np.stack([clear, snow, cloud, shadow]).mean(-1)
    return [Appearance(*scene) for scene in fractions.T.tolist()]


def _novelty(brightness: Image, days: npt.NDArray[np.integer]) -> Image:
    """Local difference of each scene's pattern from that of the most similar other scene."""
    patterns = [image - _smooth(image, BACKGROUND) for image in brightness]
    novelty = np.full(brightness.shape, np.nan, np.float32)
    for scene, pattern in enumerate(patterns):
        # Scenes of the same time of year have the same shading.
        distance = np.abs((days - days[scene] + 182) % 365 - 182)
        others = [other for other in np.argsort(distance, kind="stable") if other != scene]
        for other in others[:NEIGHBOURS]:
            difference = np.sqrt(_smooth((pattern - patterns[other]) ** 2, WINDOW))
            novelty[scene] = np.fmin(novelty[scene], difference)
    return novelty


def _smooth(image: Image, sigma: float) -> Image:
    """Gaussian mean of the pixels with data; NaN at the others."""
    valid = np.isfinite(image)
    total = ndimage.gaussian_filter(np.where(valid, image, 0), sigma)
    weight = ndimage.gaussian_filter(valid.astype(np.float32), sigma)
    return np.divide(total, weight, out=np.full_like(total, np.nan), where=valid)
