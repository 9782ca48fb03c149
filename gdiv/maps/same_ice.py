"""Compare periods on the same ice, although cloud hides another part of it in each."""

import numpy as np

from gdiv.pixels.arrays import Image, Series

#: Relative change by which hidden ice may differ from the ice that is seen: that of a usual year.
UNSEEN_CHANGE = 0.1
#: Share of hidden ice from which a period is named.
LARGE_GAP = 0.2
#: Passes of the fit of pattern and factors; gaps of half the ice then leave a ten-thousandth.
PASSES = 12


def hidden_shares(speeds: Image) -> Series:
    """Compute the share of the pixels that each period (periods, pixels) lacks."""
    return np.asarray(np.isnan(speeds).sum(1) / max(speeds.shape[1], 1))


def fill_gaps(vectors: Image) -> Image:
    """Give the gaps of (periods, 2, pixels) the flow of the other periods, at their own level.

    Every pixel needs a vector in some period. A period without any stays empty.
    """
    known = np.isfinite(vectors.sum(1))
    values = np.where(known[:, None], vectors, 0)
    speeds = np.hypot(values[:, 0], values[:, 1])
    factors = np.ones(len(vectors))
    for _ in range(PASSES):
        usual = speeds.sum(0) / (factors @ known).clip(1e-12)
        factors = speeds.sum(1) / (known @ usual).clip(1e-12)
    pattern = values.sum(0) / (factors @ known).clip(1e-12)
    factors[~known.any(1)] = np.nan
    return np.where(known[:, None], vectors, factors[:, None, None] * pattern)
