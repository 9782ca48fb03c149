"""Open the one cube of a study as the joint recipe and the stack need it."""

import warnings
from pathlib import Path

import xarray as xr

from gdiv.base.errors import counted, listed
from gdiv.base.files import retry
from gdiv.imagery.clouds import with_masks
from gdiv.imagery.cube import scene_items
from gdiv.imagery.files.locations import stored_file
from gdiv.imagery.stac.items import parts_of
from gdiv.imagery.useful import load_useful, select_useful, to_reflectance
from gdiv.study.study import Study

#: Result with every useful scene and band.
ALL_SCENES = "all-scenes"


def open_masks(study: Study) -> xr.Dataset:
    """Load the ice, the stable ground and any elevation."""
    masks = study.open("masks")[["glacier", "stable"]].load()
    if (elevation := study.elevation_on(study.grid)) is not None:
        masks["elevation"] = ("y", "x"), elevation
    return masks


def open_useful(study: Study, masks: xr.Dataset, method: str, colours: bool) -> xr.Dataset | None:
    """Open every useful scene without its clouds; None if they are neither stored nor readable."""
    if study.path(ALL_SCENES).exists():
        numbers = study.open(ALL_SCENES)
    elif (numbers := _load_again(study, masks)) is None:
        warnings.warn(
            f"the files of the scenes are gone, so {method} has only the clear scenes and the one "
            "band of the stored cube; restore them for a better result",
            stacklevel=3,
        )
        return None
    cube = to_reflectance(numbers, study.source, colours)
    print(f"{method} has {counted(cube.sizes['scene'], 'scene')} in {', '.join(cube.band.values)}")
    return with_masks(cube, masks).assign_attrs(crs=study.glacier.crs)


def _load_again(study: Study, masks: xr.Dataset) -> xr.Dataset | None:
    """Load lazily from the source, since releases up to 0.7.0 stored only the clear scenes."""
    items, scenes = study.open("items"), study.open("scenes")
    tiles = (tile for item in scene_items(items, scenes).values() for tile in parts_of(item))
    links = (tile["assets"][study.source.image]["href"] for tile in tiles)
    if not any("://" in link or stored_file(Path(link)).exists() for link in links):
        return None
    useful, bands = select_useful(items, scenes, study.source)
    cube = load_useful(items, useful, bands, study.source, study.grid, masks.glacier.values)
    lost = [name for name in cube.scene.values if not _is_readable(cube.sel(scene=name))]
    if lost:
        warnings.warn(f"left out as unreadable: {listed(lost)}", stacklevel=4)
    return cube.drop_sel(scene=lost)


def _is_readable(scene: xr.Dataset) -> bool:
    try:
        retry(scene.compute)
    except (OSError, RuntimeError):
        return False
    return True
