"""Register scenes of a glacier without stable ground from the network of their pairs.

The displacement of the whole glacier between two scenes is the sum of the shift between the scenes
and its motion, which grows with the time between them. Least squares over all pairs separates the
two, except for a constant shift between seasons, which cannot be distinguished from motion. The
mean shift of each season is therefore set to zero. Shifts within a season then no longer scatter
the annual pairs.

A scene from another orbit has no common shift: where the elevation model is wrong, its ground is
displaced. It is left out if the other scenes agree with each other.
"""

import itertools

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.conventions import DAYS_PER_YEAR
from gdiv.imagery.shift import MIN_BLOCKS, measure_shift, parallel_pairs
from gdiv.images.arrays import Mask
from gdiv.tasks import load_in_task, map_tasks

__all__ = ["find_outliers", "network_shifts"]

#: Longest time between two scenes of one season, days.
MAX_DAYS = 70
#: Spread of the blocks between two scenes that agree, pixels: half of what a pair may have.
GOOD_SPREAD = 0.25
#: Weight of a zero-motion prior, in pairs, which matters only if all pairs are short.
PRIOR_WEIGHT = 0.05


def network_shifts(cube: xr.Dataset, scenes: list[str], ice: Mask) -> pd.DataFrame:
    """Estimate the shift of each scene relative to the mean of its season.

    Parameters
    ----------
    cube : xarray.Dataset
        Cube from `gdiv.imagery.cube.load_cube`.
    scenes : list of str
        Identifiers of the scenes.
    ice : ndarray of bool, shape (H, W)
        Ice.

    Returns
    -------
    pandas.DataFrame
        ``shift_x`` and ``shift_y`` in pixels and ``shift_spread``, the median NMAD of the blocks of
        all pairs, by scene. Scenes are omitted if they have no pair or disagree with their season.
        The table is empty if every season has only one scene, since the shift between seasons
        cannot be distinguished from motion.
    """
    chosen = cube.sel(scene=scenes)
    days = (chosen.time.values - chosen.time.values.min()) / np.timedelta64(1, "D")
    seasons = chosen.season_year.values
    count = len(scenes)
    pairs = [
        (first, second)
        for first, second in itertools.combinations(np.argsort(days), 2)
        if seasons[first] != seasons[second] or days[second] - days[first] <= MAX_DAYS
    ]
    measured = _measure_pairs(chosen.reflectance.variable, pairs, ice)
    outliers = find_outliers(measured, seasons)
    measured = {pair: shift for pair, shift in measured.items() if not outliers & set(pair)}
    equations = []
    for first, second in measured:
        row = np.zeros(count + 1)  # the last unknown is the motion per year
        row[[first, second]] = -1, 1
        row[-1] = (days[second] - days[first]) / DAYS_PER_YEAR
        equations.append(row)
    columns = ["shift_x", "shift_y", "shift_spread"]
    if not equations:
        return pd.DataFrame(columns=columns, dtype=float)
    # A scene without a pair would be constrained only by the equation of its season.
    connected = np.abs(np.array(equations))[:, :-1].sum(0) > 0
    _, sizes = np.unique(seasons[connected], return_counts=True)
    if sizes.max() < 2:
        return pd.DataFrame(columns=columns, dtype=float)
    means = [
        np.append((seasons == year) & connected, 0.0) for year in np.unique(seasons[connected])
    ]
    prior = PRIOR_WEIGHT * np.append(np.zeros(count), 1)
    matrix = np.vstack([*equations, *means, prior])
    shifts = [(shift["shift_x"], shift["shift_y"]) for shift in measured.values()]
    right = np.vstack([*shifts, np.zeros((len(means) + 1, 2))])
    solution, *_ = np.linalg.lstsq(matrix, right, rcond=None)
    table = pd.DataFrame(solution[:-1], index=scenes, columns=columns[:2])
    spread = np.median([shift["shift_spread"] for shift in measured.values()])
    return table.assign(shift_spread=float(spread))[connected]


def _measure_pairs(
    images: xr.Variable, pairs: list[tuple[int, int]], ice: Mask
) -> dict[tuple[int, int], dict[str, float]]:
    """Shift of the ice in each pair of images that has enough blocks."""

    def measure(pair: tuple[int, int]) -> dict[str, float]:
        reference, secondary = load_in_task(images.isel(scene=list(pair))).values
        return measure_shift(reference, secondary, ice)

    shifts = map_tasks(measure, pairs, "register_ice", parallel_pairs(ice.size))
    measured = zip(pairs, shifts, strict=True)
    return {pair: shift for pair, shift in measured if shift["blocks"] >= MIN_BLOCKS}


def find_outliers(
    measured: dict[tuple[int, int], dict[str, float]], seasons: npt.NDArray[np.integer]
) -> set[int]:
    """Find scenes that agree with no other scene of their season, although the others agree.

    Parameters
    ----------
    measured : dict of (int, int) to dict
        ``shift_spread`` by pair of scenes, in pixels.
    seasons : ndarray of int
        Season of each scene.

    Returns
    -------
    set of int
        Numbers of the scenes.
    """
    spreads: dict[int, list[float]] = {}
    for pair, shift in measured.items():
        if seasons[pair[0]] == seasons[pair[1]]:
            for scene in pair:
                spreads.setdefault(scene, []).append(shift["shift_spread"])
    outliers = set()
    for season in np.unique(seasons):
        best = {scene: min(spreads[scene]) for scene in spreads if seasons[scene] == season}
        typical = np.median(list(best.values())) if best else np.inf
        if typical <= GOOD_SPREAD:  # otherwise the ice is so fast that it moves within a season
            limit = max(2 * typical, GOOD_SPREAD)
            outliers |= {scene for scene, spread in best.items() if spread > limit}
    return outliers
