"""Rank scenes by the bare ice that they show.

Cloud and snow are brighter than the ice below them, and shadows are darker. A place therefore
counts as bare while it is about as bright as in its darker scenes. Images without these covers,
such as hillshades and radar, all rank alike.
"""

from dataclasses import dataclass

import numpy as np

from gdiv.images.arrays import Image, Mask, Series
from gdiv.velocity.stack.inputs.cells import quantile_of_scenes
from gdiv.velocity.stack.inputs.scenes import Integers


@dataclass(frozen=True)
class Bare:
    """Limits of a bare place and of a clear scene."""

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
