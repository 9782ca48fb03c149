"""Pairs of the synthetic twin of Mer de Glace with their true displacement."""

from typing import Any

import numpy as np
import xarray as xr

import gdiv
from gdiv.imagery.pairs import read_pair
from gdiv.images.arrays import Mask
from gdiv.twin.truth import read_truth, true_displacement
from gdiv.validation.benchmark.cases import Pair

__all__ = ["read_twin_pairs"]

#: Step for selecting pairs of the validation seasons.
STEP = 2


def read_twin_pairs() -> list[Pair]:
    """Read pairs of the validation seasons of the demo run of the synthetic Mer de Glace.

    Returns
    -------
    list of Pair
        Every second pair; the southern half of the ice is scored.
    """
    study = gdiv.open_study("mer-de-glace", "demo")
    cube = study.open("cube").load()
    table = study.open("pairs")
    ice = study.open("masks").glacier.values
    truth = read_truth(study.companions, cube)
    if truth is None:
        raise SystemExit("this needs the demo run of the synthetic Mer de Glace; run: make study")
    middle_row = np.median(np.nonzero(ice)[0])
    south = np.arange(ice.shape[0])[:, None] >= middle_row
    chosen = table[table.set == "validation"][::STEP]
    return [_twin_pair(cube, truth, row, ice & south) for row in chosen.itertuples()]


def _twin_pair(cube: xr.Dataset, truth: xr.Dataset, row: Any, counted: Mask) -> Pair:
    """Make a pair of the twin from its row in the pair table; pixels are scored where known."""
    reference, secondary = read_pair(cube, row)
    flow = np.stack(true_displacement(truth, row.reference, row.secondary))
    valid = np.isfinite(flow[0]) & np.isfinite(reference) & np.isfinite(secondary)
    return Pair(reference, secondary, flow.astype(np.float32), counted, counted & valid)
