"""Average periods over the same trusted ice, although each lacks another part of it."""

from typing import NamedTuple

import numpy as np

from gdiv.maps.flags import HALF
from gdiv.pixels.arrays import Image, Mask, Series

#: Relative change by which hidden ice may differ from the ice that is seen: that of a usual year.
UNSEEN_CHANGE = 0.1
#: Share of hidden ice from which a period is named.
LARGE_GAP = 0.2
#: Passes of the fit of pattern and factors; gaps of half the ice then leave a ten-thousandth.
PASSES = 12


class Means(NamedTuple):
    """The mean of each period; NaN if it shows none of the ice, or most of it is in doubt."""

    ice: Mask  # (samples,)
    speed: Series
    components: Series  # (periods, components)
    hidden: Series  # share of the ice that a period does not show, or only in doubt

    @property
    def hidden_error(self) -> Series:
        """Error of each speed from the ice that is hidden."""
        return UNSEEN_CHANGE * self.hidden * self.speed


def average_same_ice(vectors: Image, doubted: Mask) -> Means:
    """Average vectors (periods, components, samples); a speed is a vector of one component.

    The same ice is all that is trusted in any period. Where a period has a gap or a doubt in it,
    the ice gets the flow of the other periods, at the level of that period's trusted ice.
    """
    known = np.isfinite(vectors.sum(1)) & ~doubted
    ice = known.any(0)
    count = ice.sum() or np.nan
    known = known[:, ice]
    filled = _fill_gaps(np.where(known[:, None], vectors[..., ice], 0), known)
    # Scenes that contradict most of the ice, as in a surge, say nothing about its mean.
    filled[~known.any(1) | (doubted[:, ice].sum(1) > HALF * count)] = np.nan
    speed = np.linalg.norm(filled, axis=1).sum(1, float) / count
    return Means(ice, speed, filled.sum(2, float) / count, (~known).sum(1) / count)


def hidden_shares(speeds: Image) -> Series:
    """Compute the share of the pixels that each period (periods, pixels) lacks."""
    return np.asarray(np.isnan(speeds).sum(1) / max(speeds.shape[1], 1))


def _fill_gaps(vectors: Image, known: Mask) -> Image:
    """Fit one pattern times a factor for each period, and put that into the gaps, which are 0."""
    if known.all():
        return vectors
    speeds = np.linalg.norm(vectors, axis=1)
    factors = np.ones(len(vectors))
    for _ in range(PASSES):
        usual = speeds.sum(0) / (factors @ known).clip(1e-12)
        factors = speeds.sum(1) / (known @ usual).clip(1e-12)
    pattern = vectors.sum(0) / (factors @ known).clip(1e-12)
    for period, factor, gaps in zip(vectors, factors, ~known, strict=True):
        period[:, gaps] = factor * pattern[:, gaps]  # in place, since a large glacier has millions
    return vectors
