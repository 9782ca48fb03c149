"""Flag a map from single pairs where all pairs together show another motion."""

import numpy as np
import xarray as xr

from gdiv.velocity.flags import FLAGS, is_trusted

#: Joint standard errors beyond which two components contradict each other. The errors of the labels
#: are generous, and include the change of the speed between years.
SIGMAS = 2.0


def flag_contradicted(mosaic: xr.Dataset, labels: xr.Dataset) -> xr.Dataset:
    """Add ``pairs_disagree`` to the flags of a mosaic where trusted joint labels differ from it."""
    differs = np.zeros(mosaic.vx.shape, bool)
    for name in ("vx", "vy"):
        sigma = np.hypot(mosaic[f"{name}_error"].values, labels[f"{name}_error"].values)
        differs |= abs(mosaic[name].values - labels[name].values) > SIGMAS * sigma
    flags = mosaic["flags"].compute().copy()
    flags.values[differs & is_trusted(labels["flags"])] |= FLAGS["pairs_disagree"]
    return mosaic.assign(flags=flags)
