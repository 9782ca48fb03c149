"""The scenes of the paper's recipe: the clearest of those that `gdiv.archives.choose` keeps.

Scenes without a classification are compared with each other. One band cannot classify a pixel, but
many scenes show how each place usually looks:

- *Fresh snow* makes ice much brighter than it is in the scenes with the least snow.
- *Shadow* makes it much darker than usual, and darker than in other late summers.
- *Cloud* adds a pattern of a few hundred metres that no other scene has.

The thresholds were chosen on Sentinel-2 scenes of seven Swiss glaciers, without those used for
validation.
"""

import warnings
from collections.abc import Sequence
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from scipy import ndimage

from gdiv.archives.archive_stack import ArchiveStack
from gdiv.archives.choose import IN_STACK, most_scenes_of
from gdiv.archives.stac_items import Drop, Item, drop_scenes
from gdiv.base.parallel import load_in_task
from gdiv.catalog import Glacier, Source
from gdiv.paper.pairs import list_possible_pairs
from gdiv.pixels.arrays import Image, Mask

#: Least clear part of the glacier, and largest part of the ground beside it under snow.
MIN_CLEAR, MAX_SNOW = 0.7, 0.5

#: Pairs that each season pair keeps, however poor; registration without stable ground needs two.
MIN_PAIRS = 2

#: Pairs of scenes days apart that a season keeps if its scenes are limited.
CLOSE_PAIRS = 2

#: Scenes from which they are compared; of two that differ, either may be the obscured one.
MIN_COMPARED = 3

#: Pixels between two samples of a scene, and the most samples, which limit memory and time.
COARSENING, MAX_SAMPLES = 4, 100_000

#: Quantile of the brightness of a pixel over all scenes that represents its snow-free state.
BARE_QUANTILE = 0.25

#: Brightness of fresh snow relative to that state; of shadow, relative to the median and to it.
SNOW_RATIO = 1.8
SHADOW_RATIO, SHADOW_RATIO_TO_BARE = 0.4, 0.75

#: Difference in pattern from the most similar scene that counts as cloud: relative to the median
#: of all scenes, and at least, as root mean square of the log of brightness.
CLOUD_RATIO, MIN_CLOUD_DIFFERENCE = 2.0, 0.05

#: Sigmas, in samples, of the smoothing, of the background of the pattern, and of its comparison.
SMOOTHING, BACKGROUND, WINDOW = 1, 4, 3

#: Number of scenes, the nearest in day of year, in which a pattern is sought.
NEIGHBOURS = 16

#: Darkest value that enters the logarithm, relative to the median of all scenes.
FLOOR = 0.01


def judge_scenes(
    items: list[Item],
    source: Source,
    glacier: Glacier,
    grid: GeoBox,
    glacier_mask: Mask,
    beside_mask: Mask,
    *,
    for_stack: bool = False,
    max_scenes: int | None = None,
) -> pd.DataFrame:
    """Screen the scenes of an archive for cloud, snow and missing data.

    The result lists every scene, and marks the clear ones that the paper's method uses. A scene
    that cannot be parsed, or whose file is missing or damaged, is dropped with a reason. Downloaded
    pixels are cached, so that `gdiv.load_cube` does not download them again.

    Parameters
    ----------
    items : list of dict
        STAC items, as from `gdiv.find_items`.
    source : gdiv.catalog.Source
        Archive of the scenes.
    glacier : gdiv.catalog.Glacier
        Glacier with projection, tile, season and pairing rule.
    grid : odc.geo.geobox.GeoBox
        Grid of the study.
    glacier_mask, beside_mask : ndarray of bool, shape (H, W)
        Glacier and ground beside it, on `grid`.
    for_stack : bool, optional
        Read every band of `gdiv.load_stack`, but only near the ice. By default, the matched band
        is read on the whole grid.
    max_scenes : int, optional
        Maximum number of scenes per season. The selection includes some that are only days apart,
        because only these can track the fastest ice. By default, 30 are used from a service, and
        all from a file.

    Returns
    -------
    pandas.DataFrame
        One row per item in the given order, with ``id``, ``date`` (UTC), ``season_year``,
        ``verdict`` ("use" or "drop"), ``reason``, the fields of the item, and the fractions derived
        from its pixels. ``cause`` is a short label for the usual reasons to drop a scene, such as
        "cloud". Every scene that a stack can use has an ``offset``, whatever its verdict.
        ``parts`` lists the identifiers of further tiles, separated by ``|``; ``resampled``
        describes how its pixels differ from those of the grid, and is empty if they lie on it.

    Raises
    ------
    SceneError
        If a request fails; the next call resumes.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> items, _, source, grid = examples.archive()
    >>> study = examples.study()
    >>> masks = study.open("masks")
    >>> ice, ground = masks.glacier.values, masks.stable.values
    >>> scenes = gdiv.judge_scenes(items, source, study.glacier, grid, ice, ground)
    >>> scenes.verdict.value_counts().to_dict()
    {'use': 9}
    """
    wanted = None if for_stack else np.ones(grid.shape, bool)
    scenes = ArchiveStack(items, source, glacier, grid, glacier_mask, wanted)
    close_pairs = CLOSE_PAIRS if max_scenes else 0
    scenes.screen(max_scenes or most_scenes_of(source), close_pairs, beside_mask)
    scenes.fetch(() if for_stack else scenes.bands[:1])

    table = scenes.table
    table["clear"] = table.clear.clip(upper=1 - table.no_data)  # a mask may classify a gap
    table["reason"] = table.reason.str.replace(IN_STACK, "clear")
    for scene in scenes.used.itertuples():
        if fault := _find_fault(scene, glacier):
            drop_scenes(table, {scene.Index: fault})

    if not scenes.is_classified and len(scenes.used) >= MIN_COMPARED:
        samples = sample_glacier(scenes.open().reflectance[:, 0], glacier_mask)
        shares = judge_appearance(samples, scenes.used.date.dt.dayofyear.tolist())
        table.loc[scenes.used.index, shares.columns] = shares.to_numpy()
        _drop_obscured(table, glacier)
    return _drop_without_partner(table, glacier)


def _find_fault(scene: Any, glacier: Glacier) -> Drop | None:
    required = f"({MIN_CLEAR:.0%} required)"
    if scene.clear < MIN_CLEAR:
        return Drop("cloud", f"only {scene.clear:.0%} of the glacier is clear {required}")
    if scene.snow > MAX_SNOW:
        reason = f"snow on {scene.snow:.0%} of the ground beside the glacier (limit {MAX_SNOW:.0%})"
        return Drop("snow", reason)
    if 1 - scene.no_data < MIN_CLEAR:
        return Drop("no data", f"only {1 - scene.no_data:.0%} of the glacier has data {required}")
    if np.isnan(scene.clear) and scene.cloud_cover > glacier.max_cloud:
        return Drop(
            "cloud",
            f"cloud over {scene.cloud_cover:.0f} % of the scene "
            f"(limit {glacier.max_cloud:.0f} %, max_cloud in the catalog; there is no mask)",
        )
    return None


def _drop_obscured(table: pd.DataFrame, glacier: Glacier) -> None:
    """Drop the worst scenes first, unless a season pair would have fewer than two pairs."""
    used = table[table.verdict == "use"]
    sets = [list_possible_pairs(used, glacier, years) for years in glacier.years.sets.values()]
    obscured = used[used.clear < glacier.min_clear].sort_values("clear", kind="stable")
    for row, scene in obscured.iterrows():
        causes = scene[["fresh_snow", "cloud", "shadow", "no_data"]].astype(float)
        cause = str(causes.idxmax()).replace("_", " ")
        reason = (
            f"{cause} on {causes.max():.0%} of the glacier; "
            f"{int(100 * scene.clear)}% is clear ({glacier.min_clear:.0%} required, min_clear in "
            "the catalog)"
        )
        remaining = [pairs[(pairs != row).all(1)] for pairs in sets]
        sizes = zip(map(len, remaining), map(len, sets), strict=True)
        if any(after < min(before, MIN_PAIRS) for after, before in sizes):
            table.at[row, "reason"] = f"used for lack of a better scene: {reason}"
        else:
            drop_scenes(table, {row: Drop(cause, reason)})
            sets = remaining


def _drop_without_partner(table: pd.DataFrame, glacier: Glacier) -> pd.DataFrame:
    """Drop the scenes without a partner in their orbit, unless the rule pairs any two orbits."""
    rule = glacier.pairing.rule
    used = table[table.verdict == "use"].fillna({"orbit": 0})
    # The annual rule needs two seasons in an orbit, and the rule of intervals two scenes.
    kinds = used.groupby("orbit")["season_year" if rule == "annual" else "id"].transform("nunique")
    for row, orbit in used.orbit[(kinds < 2) & (rule != "paper")].items():
        of_orbit = f" of orbit {orbit}" if orbit else ""
        in_season = " from another season" if rule == "annual" else ""
        reason = f"no partner: no other usable scene{of_orbit}{in_season}"
        drop_scenes(table, {row: Drop("no partner", reason)})
    return table


def sample_glacier(images: xr.DataArray, glacier: Mask) -> Image:
    """Read images (scene, y, x) every 40 m or so, NaN beside the ice; thin a large one."""
    coarse = images[:, COARSENING // 2 :: COARSENING, COARSENING // 2 :: COARSENING]
    ice = glacier[::COARSENING, ::COARSENING][: coarse.shape[1], : coarse.shape[2]]
    (bounds,) = ndimage.find_objects(ice.astype(np.uint8)) or [np.s_[:1, :1]]
    step = int(np.ceil(np.sqrt(ice[bounds].size / MAX_SAMPLES)))
    samples = load_in_task(coarse[:, *bounds][:, ::step, ::step]).values
    return np.where(ice[bounds][::step, ::step], samples, np.float32("nan"))


def judge_appearance(samples: Image, days: Sequence[int]) -> pd.DataFrame:
    """Find the parts of each sample that are clear, snow, cloud and shadow, given its day of year.

    They are NaN if the values are no brightness.
    """
    columns = ["clear", "fresh_snow", "cloud", "shadow"]
    ice = np.isfinite(samples).any(0)
    if not ice.any() or not (typical := np.nanmedian(samples)) > 0:
        return pd.DataFrame(np.nan, range(len(samples)), columns)
    smoothed = [_smooth(np.maximum(image, FLOOR * typical), SMOOTHING) for image in samples]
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
    return pd.DataFrame(np.stack([clear, snow, cloud, shadow]).mean(-1).T, columns=columns)


def _novelty(brightness: Image, days: Any) -> Image:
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
