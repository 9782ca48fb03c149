"""Load the scenes of a study through the user's own call of ``stackstac.stack``."""

from functools import partial
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.archives.archive_stack import (
    choose_bands,
    divide_grid,
    find_files,
    label_bands,
    open_scenes,
    select_clear,
)
from gdiv.archives.stac_items import Item
from gdiv.base.errors import InputError, listed
from gdiv.catalog import Source
from gdiv.geo.sensors import CLASSES
from gdiv.pixels.arrays import Image, Mask
from gdiv.scenes.cube import hide_clouds
from gdiv.scenes.stacking import SceneReader, check_numbers, choose_chunks, make_items, name_items

#: Highest class of Sentinel-2's scene classification; the other masks consist of bits.
LAST_CLASS = 11


def prepare_items(
    items: list[Item], scenes: pd.DataFrame, source: Source, grid: GeoBox, near: Mask | None = None
) -> "PreparedItems":
    """Prepare the items of an archive, so that ``stackstac.stack`` can read them on one grid.

    `gdiv.load_stack` and `gdiv.load_cube` call stackstac for you. Use this function to make that
    call yourself, for example to choose the scenes and the bands, or to edit the raw pixel values.

    Parameters
    ----------
    items, scenes, source, grid, near : object
        As in `gdiv.load_stack`.

    Returns
    -------
    PreparedItems
        The arguments for stackstac, and the methods that turn its result into a cube.

    Examples
    --------
    >>> import gdiv
    >>> from gdiv.study import examples  # small synthetic inputs
    >>> import stackstac
    >>> items, scenes, source, grid = examples.archive()
    >>> prepared = gdiv.prepare_items(items, scenes, source, grid)
    >>> numbers = stackstac.stack(
    ...     prepared.items,
    ...     assets=prepared.assets,
    ...     reader=prepared.reader,
    ...     bounds=tuple(grid.boundingbox),
    ...     resolution=grid.resolution.x,
    ...     snap_bounds=False,
    ...     xy_coords="center",
    ... )
    >>> prepared.calibrate(numbers).reflectance.shape
    (9, 1, 128, 128)
    """
    return PreparedItems(items, scenes, source, grid, near)


class PreparedItems:
    """Items for ``stackstac.stack``, from `gdiv.prepare_items`.

    Parameters
    ----------
    items, scenes, source, grid, near : object
        As in `gdiv.prepare_items`.

    Attributes
    ----------
    items : list of dict
        One STAC item for each scene that shows some ice, with the ``id`` of that scene. Further
        tiles of a scene have their own items, whose ``id`` ends in ``/2``, ``/3`` and so on.
    assets : list of str
        The bands. The cloud mask is not among them, so that editing the pixel values cannot change
        it; `calibrate` reads it for you.
    reader : callable
        The argument ``reader`` of stackstac. It reads remote files through gdiv's cache, so that
        an interrupted download resumes. It returns the stored numbers, with NaN for no data.
    chunks : tuple
        The ``chunksize`` that reads fastest.
    """

    def __init__(
        self,
        items: list[Item],
        scenes: pd.DataFrame,
        source: Source,
        grid: GeoBox,
        near: Mask | None = None,
    ) -> None:
        self._archive_items = items
        self._source = source
        self._scenes = scenes.dropna(subset="offset")
        files = find_files(items, self._scenes, source)
        self._tiling = divide_grid(items, files, source, grid, near)
        files, bands = label_bands(files, choose_bands(files, source))

        self.assets = list(bands)
        self._files = files[files.band.isin([*bands, *CLASSES])]
        self.items = make_items(self._files, grid)
        self.reader: Any = partial(SceneReader, self._tiling)
        self.chunks = choose_chunks(self._files, self._tiling)

    def calibrate(self, numbers: xr.DataArray) -> xr.Dataset:
        """Join the tiles of each scene, convert the numbers to reflectance, and mask the clouds.

        Parameters
        ----------
        numbers : xarray.DataArray
            The result of ``stackstac.stack`` for all or some of the items and assets. To edit the
            cloud mask too, add its asset, such as ``"scl"``.

        Returns
        -------
        xarray.Dataset
            The lazy cube of the scenes and bands in `numbers`, as from `gdiv.load_stack`.

        Raises
        ------
        InputError
            If `numbers` is on another grid, has no band or none of the scenes, or has a cloud mask
            with values that are not classes.
        """
        bands = self._list_bands(numbers)
        return hide_clouds(self._open(numbers, self._scenes, bands).drop_vars("offset"))

    def calibrate_clear(self, numbers: xr.DataArray) -> xr.Dataset:
        """Calibrate only the first band of the scenes that are clear enough for single pairs.

        Parameters
        ----------
        numbers : xarray.DataArray
            As for `calibrate`.

        Returns
        -------
        xarray.Dataset
            The lazy cube of the scenes with the verdict "use", as from `gdiv.load_cube`.
        """
        bands = self._list_bands(numbers)
        clear = self._scenes[self._scenes.verdict == "use"]
        return select_clear(self._open(numbers, clear, bands[:1]))

    def _list_bands(self, numbers: xr.DataArray) -> list[str]:
        """Check a stack, and list its bands without the cloud mask."""
        check_numbers(numbers, self._tiling.grid)
        names = [str(name) for name in numbers.band.values]
        bands = [name for name in names if name not in CLASSES]
        if not bands or not set(names) <= set(self._files.band):
            raise InputError(
                f"the stack has the assets {listed(names)}; choose among {listed(self.assets)}, "
                "and include at least one band"
            )
        return bands

    def _open(self, numbers: xr.DataArray, scenes: pd.DataFrame, bands: list[str]) -> xr.Dataset:
        files = self._files[self._files.band.isin([*bands, *CLASSES])]
        stacked = files.scene[name_items(files).isin(numbers.id.values)]
        scenes = scenes[scenes.id.isin(stacked)]
        if scenes.empty:
            raise InputError("the stack has none of the usable scenes; stack more of the items")
        for kind in CLASSES.keys() & set(numbers.band.values):
            mask = numbers.sel(band=kind, drop=True)
            checked = xr.apply_ufunc(
                partial(_require_classes, kind=kind),
                mask,
                dask="parallelized",
                output_dtypes=[mask.dtype],
            )
            numbers = numbers.where(numbers.band != kind, checked)
        items, source = self._archive_items, self._source
        return open_scenes(items, files, scenes, bands, source, self._tiling, numbers)


def _require_classes(numbers: Image, kind: str) -> Image:
    """Refuse a mask that arithmetic has changed, since all unknown classes would count as cloud."""
    known = numbers[~np.isnan(numbers)]
    largest = np.iinfo(np.uint16).max if CLASSES[kind].is_bits else LAST_CLASS
    if (known != known.round().clip(0, largest)).any():
        raise InputError(
            f"the cloud mask {kind!r} of the stack has values that are not classes; to change the "
            "pixel values, stack only prepared.assets"
        )
    return numbers
