"""Measure the shift between two scenes on stable ground.

The shift is measured once per pair, before matching, and subtracted from the displacement of every
matcher; images are not resampled for it. The displacement that remains on stable ground is an error
of the matcher.
"""

import re
from functools import partial
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.formats import with_scene_ids
from gdiv.imagery.pair_network import network_shifts
from gdiv.imagery.shift import MAX_SPREAD, MIN_BLOCKS, measure_shift, parallel_pairs
from gdiv.images.arrays import Mask
from gdiv.tasks import load_in_task, map_tasks

__all__ = ["register_pairs"]

#: Width of the excluded margin around snow, in pixels, because the edge of the snow moves.
SNOW_MARGIN = 3
#: Minimum fraction of the glacier with data in both scenes.
MIN_COMMON = 0.5
#: Name of a set of pairs beside training and validation (`gdiv.catalog.glacier.Years.sets`).
FURTHER_SET = re.compile(r"\d{4}-\d{4}")


def register_pairs(
    cube: xr.Dataset, pairs: pd.DataFrame, masks: xr.Dataset, aligned: bool = False
) -> pd.DataFrame:
    """Measure the shift of every pair and drop pairs that cannot be registered.

    The images are read from the cube. Pairs without enough stable ground take their shifts from the
    network of pairs (`gdiv.imagery.pair_network`).

    Parameters
    ----------
    cube : xarray.Dataset
        Cube from `gdiv.imagery.cube.load_cube`. Snow in either scene, with a margin, is excluded
        from stable ground.
    pairs : pandas.DataFrame
        Pair table from `gdiv.imagery.pairs.choose_pairs`, with or without the column ``set``.
    masks : xarray.Dataset
        Masks from `gdiv.imagery.masks.make_masks`.
    aligned : bool, optional
        True if the scenes are already co-registered: pairs that cannot be registered are then used
        with zero shift instead of being dropped.

    Returns
    -------
    pandas.DataFrame
        The pair table with the values of `gdiv.measure_shift`; ``registered_on`` ("stable ground",
        "pair network" or "nothing", whose shift is zero); ``common``, the fraction of the glacier
        with data in both scenes; ``verdict`` ("use" or "drop"); and ``reason``.

    Raises
    ------
    ValueError
        If no pair of a set can be used; the message lists the reasons.
    """
    cube = with_scene_ids(cube)
    register = partial(_register_pair, cube, masks.stable.values, masks.glacier.values)
    scenes = pairs[["reference", "secondary"]].to_numpy().tolist()
    rows = map_tasks(register, scenes, "register_pair", parallel_pairs(masks.stable.size))
    table = _register_by_network(pairs.join(pd.DataFrame(rows, index=pairs.index)), cube, masks)
    if not aligned:
        table = _drop_unregistered(table)
    sets = table.get("set", pd.Series("", table.index))
    for name, part in table.groupby(sets, sort=False):
        # A further year, whose set is named by its seasons, may be lost without ending the study.
        if not (part.verdict == "use").any() and not FURTHER_SET.fullmatch(str(name)):
            reasons = "; ".join(dict.fromkeys(part.reason))
            kind = f"{name} pairs" if name else "pairs"
            raise ValueError(f"none of {len(part)} {kind} can be used: {reasons}")
    return table


def _register_by_network(table: pd.DataFrame, cube: xr.Dataset, masks: xr.Dataset) -> pd.DataFrame:
    """Take the shifts of pairs without stable ground from the network of pairs."""
    without = table.blocks < MIN_BLOCKS
    table = table.assign(registered_on=np.where(without, "nothing", "stable ground"))
    for pairs, scenes in _networks(table[without], cube):
        names = sorted({*pairs.reference, *pairs.secondary})
        shifts = network_shifts(cube, names, masks.glacier.values)
        if shifts.empty and len(scenes) > len(names):  # one paired scene per season is too few
            shifts = network_shifts(cube, scenes, masks.glacier.values)
        known = pairs[pairs.reference.isin(shifts.index) & pairs.secondary.isin(shifts.index)]
        first = shifts.reindex(known.reference).set_axis(known.index)
        second = shifts.reindex(known.secondary).set_axis(known.index)
        for column in ("shift_x", "shift_y"):
            table.loc[known.index, column] = second[column] - first[column]
        table.loc[known.index, "shift_spread"] = np.hypot(first.shift_spread, second.shift_spread)
        table.loc[known.index, "registered_on"] = "pair network"
    return table


def _networks(pairs: pd.DataFrame, cube: xr.Dataset) -> list[tuple[pd.DataFrame, list[str]]]:
    """Pairs and available scenes of each orbit; of all orbits together if a pair mixes them.

    A network sets the mean shift of each season to zero. If seasons had different shares of two
    orbits, the offset between the orbits would become motion.
    """
    orbit = pd.Series(cube.orbit.values if "orbit" in cube.coords else 0, list(cube.scene.values))
    of_pair = pairs.reference.map(orbit)
    if (of_pair != pairs.secondary.map(orbit)).any():
        return [(pairs, list(orbit.index))]
    return [(part, list(orbit.index[orbit == number])) for number, part in pairs.groupby(of_pair)]


def _drop_unregistered(table: pd.DataFrame) -> pd.DataFrame:
    """Drop pairs that cannot be registered: their shift would count as motion."""
    is_unregistered = (table.registered_on == "nothing") & (table.verdict == "use")
    reason = (
        f"not registered: fewer than {MIN_BLOCKS} blocks of stable ground, and no other scene of "
        "its season agrees with one of its scenes (add stable ground with a stable.geojson beside "
        "the scenes, or accept such pairs: --aligned of gdiv run --scenes and gdiv items, or "
        "aligned: true in the source's entry of the catalog)"
    )
    return table.assign(
        verdict=table.verdict.mask(is_unregistered, "drop"),
        reason=table.reason.mask(is_unregistered, reason),
    )


def _register_pair(cube: xr.Dataset, stable: Mask, ice: Mask, scenes: list[str]) -> dict[str, Any]:
    """Shift from the first to the second scene, with the verdict of the pair and its reason."""
    pair = load_in_task(cube[["reflectance", "snow"]].reset_coords(drop=True).sel(scene=scenes))
    reference, secondary = pair.reflectance.values
    snow = pair.snow.any("scene").values
    ground = stable & ~ndimage.binary_dilation(snow, iterations=SNOW_MARGIN)
    shift = measure_shift(reference, secondary, ground)
    in_both = np.isfinite(reference) & np.isfinite(secondary)
    common = float(in_both[ice].mean())
    reason = ""
    if common < MIN_COMMON:
        reason = f"only {common:.0%} of the glacier has data in both ({MIN_COMMON:.0%} required)"
    elif shift["shift_spread"] > MAX_SPREAD:
        reason = (
            f"the shifts on stable ground have a spread of {shift['shift_spread']:.2f} px "
            f"(limit {MAX_SPREAD} px)"
        )
    verdict = "drop" if reason else "use"
    return shift | {"common": common, "verdict": verdict, "reason": reason}
