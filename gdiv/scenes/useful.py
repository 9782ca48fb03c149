"""The one cube of a study: every scene and band that any of its methods can use.

It keeps the archive's own numbers, which compress far better than reflectance.
"""

from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox
from scipy import ndimage

from gdiv.catalog import Source
from gdiv.pixels.arrays import Mask
from gdiv.scenes.acquisitions import are_newest, find_acquisitions
from gdiv.scenes.clouds import apply_views
from gdiv.scenes.cube import CLASSES, load_numbers, scene_items
from gdiv.scenes.fetching.by_place import RIM
from gdiv.scenes.fetching.stack_cube import choose_bands, find_useless, most_scenes_of
from gdiv.scenes.local.visibility import read_view


def select_useful(
    items: list[dict[str, Any]], scenes: pd.DataFrame, source: Source
) -> tuple[pd.DataFrame, list[str]]:
    """Choose the scenes and the bands of a study's cube, without reading a pixel.

    Parameters
    ----------
    items, scenes, source : list of dict, pandas.DataFrame, gdiv.catalog.Source
        As in `gdiv.load_cube`.

    Returns
    -------
    scenes : pandas.DataFrame
        The rows to load. Those that are ``paired`` serve the paper's recipe. The ``useful`` ones
        are the newest versions of those that are not overcast; of an archive, 30 per season.
    bands : list of str
        The asset that is matched, and red and blue if all these scenes have them.
    """
    readable = scenes.dropna(subset="offset")
    joined = scene_items(items, readable.assign(verdict="use"))
    useful = _one_per_acquisition(readable)
    is_classified = all(source.mask in joined[name]["assets"] for name in useful.id)
    ranked = useful.assign(bare=1 - useful.snow.fillna(0))
    useful = useful.drop(list(find_useless(ranked, is_classified, most_scenes_of(source))))
    table = readable.assign(paired=readable.verdict == "use", useful=readable.id.isin(useful.id))
    table = table[table.paired | table.useful].assign(verdict="use")
    return table, list(choose_bands([joined[name] for name in table.id], source).values())


def _one_per_acquisition(scenes: pd.DataFrame) -> pd.DataFrame:
    """Keep the newest version; of several, one that pairs use, or else the clearest."""
    scenes = scenes.sort_values("date", kind="stable")
    passes = find_acquisitions(pd.DataFrame({"time": scenes.date, "orbit": scenes.orbit.fillna(0)}))
    baselines = pd.to_numeric(scenes.baseline, errors="coerce")
    newest = scenes.assign(acquisition=passes)[baselines.groupby(passes).transform(are_newest)]
    best_first = newest.sort_values(["verdict", "clear"], ascending=False, kind="stable")
    return best_first.drop_duplicates("acquisition").sort_index()


def load_useful(
    items: list[dict[str, Any]],
    scenes: pd.DataFrame,
    bands: list[str],
    source: Source,
    grid: GeoBox,
    ice: Mask,
    stack: xr.DataArray | None = None,
) -> xr.Dataset:
    """Load the cube of a study lazily.

    Parameters
    ----------
    items, scenes, bands : list of dict, pandas.DataFrame, list of str
        STAC items, and the results of `select_useful`.
    source, grid : gdiv.catalog.Source, odc.geo.geobox.GeoBox
        As in `gdiv.load_cube`.
    ice : ndarray of bool, shape (H, W)
        The glacier. Only the paper's recipe needs ground that is over 60 pixels from it.
    stack : xarray.DataArray, optional
        These bands from stackstac, as in `gdiv.load_cube`.

    Returns
    -------
    xarray.Dataset
        The digital numbers of each band, and any ``classes``, as ``(scene, y, x)``.
    """
    cube = load_numbers(items, scenes, bands, source, grid, stack)
    cube = cube.assign_coords(
        baseline=("scene", pd.to_numeric(scenes.baseline, errors="coerce").to_numpy(float)),
        paired=("scene", scenes.paired.to_numpy(bool)),
        useful=("scene", scenes.useful.to_numpy(bool)),
    )
    near = xr.Variable(("y", "x"), ndimage.maximum_filter(ice, 2 * RIM + 1)).chunk(cube.chunksizes)
    for band in bands:
        is_whole = cube.paired.variable.chunk(1) & (band == source.image)
        cube[band] = cube[band].where(is_whole | near)
    return cube


def to_reflectance(numbers: xr.Dataset, source: Source) -> xr.Dataset:
    """Make the cube of `gdiv.open_stack` from the useful scenes."""
    numbers = numbers.isel(scene=numbers.useful.values)
    bands = numbers.attrs["bands"].split()
    images = numbers[bands].to_dataarray("band").transpose("scene", "band", "y", "x")
    images = images * np.float32(source.scale) + numbers.offset.astype(np.float32)
    images.attrs = {"units": "1"}
    cube = xr.Dataset({"reflectance": images})
    if CLASSES in numbers:
        cube = apply_views(
            images, read_view(numbers[CLASSES], source.mask_kind), images.time.values
        )
    cube = cube.drop_vars(
        ["paired", "useful", "offset", "overcast", "spatial_ref"], errors="ignore"
    )
    cube.coords["resolution"] = "scene", np.full(cube.sizes["scene"], numbers.attrs["spacing"])
    return cube.assign_attrs(spacing=numbers.attrs["spacing"], source=numbers.attrs["source"])
