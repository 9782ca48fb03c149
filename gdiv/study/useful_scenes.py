"""Open the one cube of a study as the stack needs it."""

import xarray as xr

from gdiv.base.errors import counted
from gdiv.scenes.clouds import with_masks
from gdiv.scenes.useful import to_reflectance
from gdiv.study.study import Study


def open_masks(study: Study) -> xr.Dataset:
    """Load the ice, the stable ground and any elevation."""
    masks = study.open("masks")[["glacier", "stable"]].load()
    if (elevation := study.elevation_on(study.grid)) is not None:
        masks["elevation"] = ("y", "x"), elevation
    return masks


def open_useful(study: Study) -> xr.Dataset:
    """Open every useful scene without its clouds, and print their number."""
    masks = open_masks(study)
    cube = to_reflectance(study.open("all-scenes"), study.source)
    print(f"the stack has {counted(cube.sizes['scene'], 'scene')} in {', '.join(cube.band.values)}")
    return with_masks(cube, masks).assign_attrs(crs=study.glacier.crs)
