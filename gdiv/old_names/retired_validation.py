"""Released functions of validation that gdiv itself no longer uses."""

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.images.arrays import Mask
from gdiv.validation.pairs import Motion


def error_by_displacement(
    displacements: xr.Dataset, motions: list[Motion], ice: Mask, classes: int = 8
) -> pd.DataFrame:
    """Compute the mean error of pairs (pixel) in equally large classes of true displacement."""
    lengths = []
    errors = []
    for index, motion in enumerate(motions):
        pair = displacements[["u", "v"]].isel(pair=index).load()
        flow = np.stack([pair.u.values, pair.v.values])
        truth = np.stack(motion)
        valid = ice & np.isfinite(truth[0]) & np.isfinite(flow[0])
        lengths.append(np.hypot(*truth)[valid])
        errors.append(np.hypot(*(flow - truth))[valid])
    table = pd.DataFrame({"displacement": np.concatenate(lengths), "error": np.concatenate(errors)})
    labels = pd.qcut(table.displacement, classes, labels=False, duplicates="drop")
    return table.groupby(labels).mean()
