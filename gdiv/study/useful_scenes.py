"""The one cube of a study: every scene and band that any of its methods can use.

It is stored in the archive's own numbers, which compress far better than reflectance.
"""

import numpy as np
import pandas as pd
import xarray as xr
from scipy import ndimage

from gdiv.base.errors import counted
from gdiv.catalog import Source
from gdiv.pixels.arrays import Mask
from gdiv.scenes.archive_cube import (
    choose_bands,
    divide_grid,
    find_files,
    open_scenes,
    select_clear,
)
from gdiv.scenes.clouds import hide_clouds, with_masks
from gdiv.scenes.fetch import RIM
from gdiv.scenes.sensors import CLASSES
from gdiv.study.study import Study

#: Variable with the archive's classification, beside the numbers of the bands.
STORED_CLASSES = "classes"


def select_useful(study: Study) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Select the scenes that a stack can use, and list their files; no pixel is read.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has its ``items`` and ``scenes``.

    Returns
    -------
    scenes, files : pandas.DataFrame
        Rows of the table of scenes, and one row for each of their tiles and bands.
    """
    scenes = study.open("scenes").dropna(subset="offset")
    scenes = scenes[~scenes.reason.str.startswith("duplicate")]  # earlier releases have read them
    return scenes, find_files(study.open("items"), scenes, study.source)


def load_useful(study: Study, scenes: pd.DataFrame, files: pd.DataFrame, ice: Mask) -> xr.Dataset:
    """Load the cube of a study lazily.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study with the source and the grid.
    scenes, files : pandas.DataFrame
        From `select_useful`.
    ice : ndarray of bool, shape (H, W)
        The glacier. Only the paper's recipe needs ground that is over 60 pixels from it.

    Returns
    -------
    xarray.Dataset
        The digital numbers of each band, and any ``classes``, as ``(scene, y, x)``.
    """
    # With these scales, the cube has numbers on the source's scale instead of reflectance.
    source, items = study.source, study.open("items")
    own_offset = files.offset - files.scene.map(scenes.set_index("id").offset)
    files = files.assign(scale=files.scale / source.scale, offset=own_offset / source.scale)
    bands = choose_bands(files, source)
    lattice = divide_grid(items, files, source, study.grid)
    cube = open_scenes(items, files, scenes, bands, source, lattice)
    cube = cube.assign_coords(
        paired=("scene", (scenes.verdict == "use").to_numpy()),
        useful=("scene", np.ones(len(scenes), bool)),
    )

    near = xr.Variable(("y", "x"), ndimage.maximum_filter(ice, 2 * RIM + 1))
    near = near.chunk({axis: cube.chunksizes[axis] for axis in "yx"})
    for band in bands:
        is_whole = cube.paired.variable.chunk(1) & (band == source.image)
        cube[band] = cube.reflectance.sel(band=band, drop=True).drop_attrs().where(is_whole | near)
    if (kind := source.mask_kind) in cube:
        cube[STORED_CLASSES] = cube[kind].fillna(CLASSES[kind].void).astype(np.uint16)
    cube = cube.drop_vars(["reflectance", "band", "resolution", kind], errors="ignore")
    return cube.drop_attrs(deep=False).assign_attrs(
        bands=" ".join(bands), spacing=cube.attrs["spacing"], source=cube.attrs["source"]
    )


def to_reflectance(numbers: xr.Dataset, source: Source) -> xr.Dataset:
    """Restore the cube of `gdiv.scenes.cube.open_files` from the stored numbers."""
    images = numbers[numbers.attrs["bands"].split()].to_dataarray("band")
    images = images.transpose("scene", "band", "y", "x").drop_attrs(deep=False)
    images = images * np.float32(source.scale) + numbers.offset.astype(np.float32)
    layers = {"reflectance": images.assign_attrs(units="1")}
    if STORED_CLASSES in numbers:
        layers[source.mask_kind] = numbers[STORED_CLASSES]
    cube = xr.Dataset(layers, attrs={key: numbers.attrs[key] for key in ("spacing", "source")})
    cube.coords["resolution"] = "scene", np.full(cube.sizes["scene"], numbers.attrs["spacing"])
    return cube.drop_vars(["paired", "useful", "spatial_ref"], errors="ignore")


def open_paired(study: Study) -> xr.Dataset:
    """Open the scenes of the paper's recipe from the stored cube of all.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has ``all-scenes``.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.load_cube`.
    """
    numbers = study.open("all-scenes")
    return select_clear(to_reflectance(numbers.isel(scene=numbers.paired.values), study.source))


def open_masks(study: Study) -> xr.Dataset:
    """Load the ice, the stable ground and any elevation."""
    masks = study.open("masks")[["glacier", "stable"]].load()
    if (elevation := study.elevation_on(study.grid)) is not None:
        masks["elevation"] = ("y", "x"), elevation
    return masks


def open_useful(study: Study) -> xr.Dataset:
    """Open every useful scene without its clouds, and print their number."""
    masks, numbers = open_masks(study), study.open("all-scenes")
    cube = to_reflectance(numbers.isel(scene=numbers.useful.values), study.source)
    cube = hide_clouds(cube.drop_vars("offset"))
    print(f"the stack has {counted(cube.sizes['scene'], 'scene')} in {', '.join(cube.band.values)}")
    return with_masks(cube, masks).assign_attrs(crs=study.glacier.crs)
