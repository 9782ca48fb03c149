"""Turn a table of scenes into a lazy cube. Folders and archives only say how to read a window."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypeAlias

import dask.array as da
import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.files import hash_parts
from gdiv.scenes.acquisitions import complete_orbits
from gdiv.scenes.clouds import UNKNOWN, apply_views
from gdiv.scenes.files.reprojection import CHUNK, Window
from gdiv.scenes.grid import MAP_SCALE, grid_crs, lazy_if_large, map_scale, pixel_centres

#: Reads a window of the grid from one layer of one scene. Its ``repr`` identifies the pixels.
Reader: TypeAlias = Callable[[Window], npt.NDArray[Any]]
#: One reader for each scene; None where a scene lacks the layer.
Readers: TypeAlias = Sequence[Reader | None]
#: Attributes of the coordinate ``resolution``.
RESOLUTION = {"units": "m", "long_name": "size of the scene's own pixels"}


def load_scenes(
    scenes: pd.DataFrame,
    bands: Mapping[str, Readers],
    views: Readers,
    grid: GeoBox,
    chunks: Sequence[Any] = (CHUNK, CHUNK),
) -> xr.Dataset:
    """Open ``reflectance`` (scene, band, y, x) without cloud; only the `views` are read now.

    The columns of the table of `gdiv.scenes.acquisitions` become coordinates. With views, the cube
    also has ``water``, for `gdiv.scenes.clouds.with_masks`.
    """
    layers = [open_layer(readers, np.float32("nan"), grid, chunks) for readers in bands.values()]
    images = xr.DataArray(da.stack(layers, 1), dims=("scene", "band", "y", "x"))
    images.attrs["units"] = "1"
    cube = xr.Dataset({"reflectance": images})
    if any(views):
        codes = xr.Variable(("scene", "y", "x"), open_layer(views, UNKNOWN, grid, chunks))
        cube = apply_views(images, codes, scenes.time).drop_vars("overcast")
    facts = {str(name): ("scene", row.values) for name, row in complete_orbits(scenes).items()}
    cube = cube.assign_coords(facts | pixel_centres(grid) | {"band": list(bands)})
    cube.resolution.attrs = RESOLUTION
    cube.coords["map_scale"] = ("y", "x"), lazy_if_large(map_scale, grid), MAP_SCALE
    return cube.assign_attrs(crs=grid_crs(grid).to_wkt(), spacing=float(abs(grid.resolution.x)))


def open_layer(readers: Readers, void: np.generic, grid: GeoBox, chunks: Sequence[Any]) -> da.Array:
    """Open one layer (scene, y, x) lazily, with the type of `void`, its value without data."""
    shape = len(readers), *grid.shape.yx
    # Dask would walk through a list of all readers for each task.
    lazy: da.Array = da.from_array(
        _Layer(readers, void, shape),
        chunks=(1, *chunks),
        name=f"scenes-{hash_parts(repr((grid, chunks, void)), *map(repr, readers))}",
        fancy=False,
        getitem=_Layer.read,
        meta=np.empty((0, 0, 0), void.dtype),
    )
    return lazy


class _Layer:
    """One layer of all scenes, in the form of an array from which Dask takes whole chunks."""

    def __init__(self, readers: Readers, void: np.generic, shape: tuple[int, ...]) -> None:
        self.readers, self.void = readers, void
        self.shape, self.ndim, self.dtype = shape, len(shape), void.dtype

    def read(self, chunk: tuple[slice, slice, slice], *_: Any) -> npt.NDArray[Any]:
        scene, rows, columns = chunk
        if reader := self.readers[scene.start]:
            return reader((rows, columns))[None]
        return np.full((1, rows.stop - rows.start, columns.stop - columns.start), self.void)
