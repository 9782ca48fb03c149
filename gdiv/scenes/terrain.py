"""Find which scenes were rectified with the same elevation model.

A new model displaces thinned ice, which looks like motion. The change to the Copernicus model in
2021 is documented. Later processing baselines may use it at 90 m or at 30 m, and no source states
the effect of that. The stable ground therefore decides whether they count as two models.
"""

from collections.abc import Iterator, Sequence
from itertools import islice

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.parallel import load_in_task
from gdiv.scenes.masks import around_ice, ice_window
from gdiv.scenes.sensors import COARSE_TERRAIN, FINE_TERRAIN
from gdiv.scenes.shifts import measure_shift

#: Spread of the blocks of ground within which two scenes have one geometry, pixels. Noise alone
#: gives clear scenes about half of it.
SAME_GEOMETRY = 0.15
#: Side of the window of ground, pixels, and the pairs that are tried; some have cloud.
SIDE = 256
TRIALS = 12
#: Part of that ground which a pair must show; a few blocks can agree by chance.
SEEN = 0.5


def number_terrains(cube: xr.Dataset) -> npt.NDArray[np.int64]:
    """Number the names in the coordinate ``terrain`` of a cube with bands and masks."""
    names = pd.Series(cube.terrain.values)
    if {COARSE_TERRAIN, FINE_TERRAIN} <= set(names) and not _ground_differs(cube, names):
        names = names.replace(COARSE_TERRAIN, FINE_TERRAIN)
    return np.unique(names, return_inverse=True)[1].astype(np.int64)


def _ground_differs(cube: xr.Dataset, names: pd.Series) -> bool:
    """Check that the ground is seen, and distorted in every pair, as by another model."""
    if "stable" not in cube:
        return False
    ground = cube.stable.values & around_ice(cube.glacier.values, cube.stable.values)
    near = cube.isel(ice_window(ground, SIDE)).isel(band=0)
    spreads = []
    for pair in islice(_alike_pairs(cube, names), TRIALS):
        reference, secondary = load_in_task(near.reflectance.data[pair])
        spreads.append(measure_shift(reference, secondary, near.stable.values)["shift_spread"])
        seen = np.isfinite(reference + secondary)[near.stable.values].sum()
        if spreads[-1] <= SAME_GEOMETRY and seen >= SEEN * near.stable.values.sum():
            return False
    return bool(np.isfinite(spreads).any() and np.nanmedian(spreads) > SAME_GEOMETRY)


def _alike_pairs(cube: xr.Dataset, names: pd.Series) -> Iterator[Sequence[int]]:
    """Pair scenes of one orbit across the change, with the most similar sun first."""
    years = (cube.time.values - cube.time.values[0]) / np.timedelta64(1, "D") / DAYS_PER_YEAR
    pairs = [
        [int(first), int(second)]
        for first in np.flatnonzero(names == COARSE_TERRAIN)
        for second in np.flatnonzero(names == FINE_TERRAIN)
        if cube.orbit.values[first] == cube.orbit.values[second]
    ]
    used: set[int] = set()
    for pair in sorted(pairs, key=lambda each: abs((np.ptp(years[each]) + 0.5) % 1 - 0.5)):
        if used.isdisjoint(pair):
            used.update(pair)
            yield pair
