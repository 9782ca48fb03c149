"""Let the composites of a study take the place of its scenes, for the paper's method."""

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.imagery.local.own_data import StackError
from gdiv.images.arrays import Mask
from gdiv.velocity.stack.composites.summers import seasonal_composites

#: Share of the stationary layer that is removed from the one image that the method matches. With
#: none, it holds fast ice back; with all, slow ice seems to move. Chosen on six Swiss glaciers.
REMOVED = 0.6
ROLES = ["reference", "secondary"]


def composite_cube(cube: xr.Dataset, ice: Mask) -> xr.Dataset:
    """Make a lazy cube with one scene for each summer."""
    summers = seasonal_composites(cube.assign(glacier=(("y", "x"), ice)))
    images = (summers.contrast - np.float32(REMOVED) * summers.stationary).data
    axes = ("scene", "y", "x")
    layers = {"reflectance": (axes, images), "snow": (axes, np.zeros_like(images, bool))}
    names = [f"summer-{season}" for season in summers.season.values]
    rest = cube.drop_dims(["scene", "band"], errors="ignore")
    return rest.assign(layers).assign_coords(scene=names, time=("scene", summers.time.values))


def composite_pairs(summers: xr.Dataset, pairs: pd.DataFrame) -> pd.DataFrame:
    """Replace all pairs that join two summers by one pair of the `composite_cube`."""
    times = pd.DatetimeIndex(summers.time.values)
    table = pd.DataFrame()
    for role in ROLES:
        nearest = times.get_indexer(pd.DatetimeIndex(pairs[f"{role}_date"]), method="nearest")
        table[role] = summers.scene.values[nearest]
        table[f"{role}_date"] = times[nearest]
    table = table[table.reference != table.secondary].drop_duplicates(ignore_index=True)
    if table.empty:
        raise StackError(
            "composites need pairs that join two summers; use a profile without chain.composites"
        )
    days = (table.secondary_date - table.reference_date) / pd.Timedelta(days=1)
    has_ground = "registered_on" in pairs and (pairs.registered_on == "stable ground").any()
    registered_on = "stable ground" if has_ground else "nothing"
    return table.assign(
        days=days, years=days / DAYS_PER_YEAR, shift_x=0.0, shift_y=0.0, registered_on=registered_on
    )
