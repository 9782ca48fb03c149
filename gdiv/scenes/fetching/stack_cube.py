"""Choose the scenes and the bands of a stack from STAC items.

Pairs need clear scenes of one orbit. The stack weighs each scene and place itself, so it only
leaves out the scenes in which nearly all of the glacier is hidden, and a season's worst.
"""

from typing import Any

import numpy as np
import pandas as pd

from gdiv.base.files import hash_parts
from gdiv.catalog import Source
from gdiv.scenes.clouds import MIN_SCENES, OVERCAST
from gdiv.scenes.files.reprojection import PixelError, locate_pixels
from gdiv.scenes.local.stack import FURTHER_BANDS
from gdiv.scenes.stac.items import parts_of

#: Scenes of a season, which bound the memory. Sentinel-2 passes the Alps up to 56 times in one,
#: often above cloud, but the Arctic several times a day.
MAX_SCENES = 30
#: The same in a preview.
PREVIEW_SCENES = 4
#: Scenes whose classification is read for each that is kept. The cloud cover of a whole scene says
#: little about one glacier, and only a third of the clear scenes are bare and of the best orbit.
SCREENED = 5
#: Worth of a clear scene that is all snow or shade, and of a scene of a second orbit. Such scenes
#: show some motion, and fill a season that has no better ones.
COVERED, OTHER_ORBIT = 0.25, 0.7
#: Days between the scenes of a pair that shows the fastest ice, and the clear part that each needs.
CLOSE, HALF_CLEAR = (3, 8), 0.5


def most_scenes_of(source: Source) -> int:
    """Limit the scenes of a season, unless the user has chosen them as files."""
    return MAX_SCENES if source.kind == "stac" else np.iinfo(np.int32).max


def find_cloudiest(scenes: pd.DataFrame, max_scenes: int) -> dict[int, str]:
    """Give a reason, by row, for each scene whose classification is not worth its requests."""
    most = SCREENED * max_scenes
    ranks = scenes.cloud_cover.groupby(scenes.season_year).rank(method="first")
    reason = f"not among the {most} scenes of its season with the least cloud cover"
    return dict.fromkeys(scenes.index[ranks > most], reason)


def find_useless(
    scenes: pd.DataFrame, is_classified: bool, max_scenes: int, close_pairs: int = 0
) -> dict[int, str]:
    """Give a reason, by row, for each scene that is overcast or beyond its season's best.

    The best scenes are clear, of one orbit, and ``bare``: free of snow and shade near the ice.
    Those of the best `close_pairs` of each season come first.
    """
    # Without a classification, only the cloud cover of the whole scene is known before reading.
    clear = scenes.clear if is_classified else 1 - scenes.cloud_cover.fillna(0) / 100
    worth = clear * (COVERED + (1 - COVERED) * scenes.get("bare", 1))
    if "orbit" in scenes:
        worth *= np.where(_in_best_orbit(scenes, worth, max_scenes), 1, OTHER_ORBIT)
    if close_pairs:
        for _, season in scenes[clear >= HALF_CLEAR].groupby("season_year"):
            worth[_find_close_pairs(season, worth, close_pairs)] += 1
    # A fixed shuffle, so that equal scenes are not all taken from the start of a season.
    shuffled = worth[scenes.id.map(hash_parts).sort_values().index]
    ranks = shuffled.groupby(scenes.season_year).rank(method="first", ascending=False)
    reasons = {}
    for row, rank in ranks.items():
        if is_classified and clear[row] < OVERCAST and rank > MIN_SCENES:
            reasons[row] = f"overcast: {100 * clear[row]:.0f} % of the glacier is clear"
        elif rank > max_scenes:
            reasons[row] = f"not among the {max_scenes} clearest scenes of its season"
    return reasons


def _find_close_pairs(scenes: pd.DataFrame, worth: pd.Series, count: int) -> list[int]:
    """List the rows of the best pairs of one orbit that are `CLOSE`."""
    days = scenes.date.to_numpy("datetime64[D]").astype(int)
    orbits, _ = pd.factorize(scenes.orbit, use_na_sentinel=False)
    lags, own = days - days[:, None], worth[scenes.index].to_numpy()
    pairs = np.argwhere((CLOSE[0] <= lags) & (lags <= CLOSE[1]) & (orbits == orbits[:, None]))
    best = pairs[np.argsort(-own[pairs].min(1), kind="stable")[:count]]
    return list(scenes.index[np.unique(best)])


def _in_best_orbit(scenes: pd.DataFrame, worth: pd.Series, max_scenes: int) -> Any:
    """Find the orbit whose best scenes of each season are worth most; unknown ones count as one."""
    orbits, _ = pd.factorize(scenes.orbit, use_na_sentinel=False)
    ranks = worth.groupby([orbits, scenes.season_year]).rank(method="first", ascending=False)
    totals = np.bincount(orbits, worth.where(ranks <= max_scenes).fillna(0), minlength=1)
    return orbits == totals.argmax()


def further_assets(source: Source) -> dict[str, str]:
    """Name the assets, by colour, that a stack adds to the image if the scenes have them."""
    assets = {colour: asset for colour, asset in source.colour.items() if asset != source.image}
    return {colour: assets[colour] for colour in FURTHER_BANDS if colour in assets}


def choose_bands(items: list[dict[str, Any]], source: Source) -> dict[str, str]:
    """Name the assets by role: the image, and the colours that all scenes have on its pixels."""
    tiles = [tile for item in items for tile in parts_of(item)]
    pixels = [_pixels_of(tile, source.image) for tile in tiles]
    bands = {"image": source.image}
    for colour, asset in further_assets(source).items():
        is_common = all(asset in tile["assets"] for tile in tiles)
        if is_common and [_pixels_of(tile, asset) for tile in tiles] == pixels:
            bands[colour] = asset
    return bands


def _pixels_of(item: dict[str, Any], asset: str) -> object:
    try:
        return locate_pixels(item, asset)
    except PixelError:  # a file that was removed or damaged since the scene was judged
        return None
