"""Load scenes as one lazy cube: reflectance, snow and water on the grid of the study."""

import warnings
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr
from odc.geo.geobox import GeoBox

from gdiv.base.errors import listed
from gdiv.base.files import short_message
from gdiv.catalog import Source
from gdiv.scenes.grid import GRID_TOLERANCE, MAP_SCALE, lazy_if_large, map_scale, pixel_centres
from gdiv.scenes.stac.assets import classify, describe_stack, load_asset
from gdiv.scenes.stac.items import PARTS, RESAMPLED, is_synthetic, parts_of, read_id

#: Separator of the identifiers of the tiles of a scene in a table.
SEPARATOR = "|"
#: Bands of a true-colour picture, in order.
COLOURS = ("red", "green", "blue")
#: Variable with the archive's classification, beside the numbers of the bands.
CLASSES = "classes"


def load_picture(item: dict[str, Any], source: Source, grid: GeoBox) -> xr.DataArray:
    """Load one scene as a picture, eagerly.

    Parameters
    ----------
    item : dict
        STAC item of the scene.
    source : gdiv.catalog.Source
        Archive of the scene.
    grid : odc.geo.geobox.GeoBox
        Grid of the picture.

    Returns
    -------
    xarray.DataArray
        Reflectance in true colour, ``(y, x, band)``, or that of the matched band, ``(y, x)``, if
        a colour cannot be read. NaN is no data. The offset of the scene is not added.
    """
    if len(source.colour) == len(COLOURS) and item["assets"].keys() >= set(source.colour.values()):
        try:
            bands = [load_asset([item], source, each, grid)[0].compute() for each in COLOURS]
        except Exception as error:  # any reader may fail, and no result needs the colours
            warnings.warn(f"the picture is grey: {short_message(error)}", stacklevel=2)
        else:
            bands = [each.drop_vars("time", errors="ignore") for each in bands]
            picture = xr.concat(bands, "band", coords="minimal", compat="override")
            return picture.transpose("y", "x", "band") * np.float32(source.scale)
    return load_asset([item], source, "image", grid)[0].compute() * np.float32(source.scale)


def prepare_stackstac(
    items: list[dict[str, Any]], scenes: pd.DataFrame, source: Source, grid: GeoBox
) -> tuple[list[dict[str, Any]], dict[str, Any]]:
    """Prepare your own call of ``stackstac.stack``, whose result `load_cube` can take.

    Parameters
    ----------
    items, scenes, source, grid : list of dict, pandas.DataFrame, Source, GeoBox
        As in `load_cube`.

    Returns
    -------
    items : list of dict
        Those of the usable scenes, and of their further tiles.
    options : dict
        Arguments that keep the stored numbers and their grid, sign links, and repeat failed reads.
    """
    tiles = [tile for item in scene_items(items, scenes).values() for tile in parts_of(item)]
    return describe_stack(tiles, source, "image", grid)


def load_cube(
    items: list[dict[str, Any]],
    scenes: pd.DataFrame,
    source: Source,
    grid: GeoBox,
    stack: xr.DataArray | None = None,
) -> xr.Dataset:
    """Load the usable scenes as a lazy cube; no pixel is read until it is computed or saved.

    Parameters
    ----------
    items : list of dict
        STAC items, as from `gdiv.scenes.stac.archive.find_items`.
    scenes : pandas.DataFrame
        Scene table from `gdiv.judge_scenes`. Scenes with the verdict "use" are loaded.
    source : gdiv.catalog.Source
        Archive of the scenes.
    grid : odc.geo.geobox.GeoBox
        Grid of the study.
    stack : xarray.DataArray, optional
        The source's band on that grid, from stackstac with the results of `prepare_stackstac`.
        Scenes that it cannot read, or that need other options than the first, are loaded again.

    Returns
    -------
    xarray.Dataset
        ``reflectance`` (float32), ``snow`` and ``water`` (bool) with dimensions ``(scene, y, x)``.
        Reflectance is NaN where data are missing or cloudy; ``snow`` marks snow or bare ice in
        the mask; ``snow`` and ``water`` are False if the source has no mask. The coordinate
        ``scene`` contains the identifiers, so that ``cube.sel(scene=id)`` selects an image. Each
        scene has ``time``, ``season_year``, ``orbit`` and ``offset`` (reflectance); ``x`` and ``y``
        are pixel centres; ``map_scale``, for real scenes, is the scale of the projection.
    """
    return select_clear(load_numbers(items, scenes, [source.image], source, grid, stack), source)


def load_numbers(
    items: list[dict[str, Any]],
    scenes: pd.DataFrame,
    bands: list[str],
    source: Source,
    grid: GeoBox,
    stack: xr.DataArray | None,
) -> xr.Dataset:
    """Load the digital numbers of some bands of the usable scenes, and any classes, lazily."""
    used = scenes[scenes.verdict == "use"]
    by_id = scene_items(items, scenes)
    chosen = [by_id[name] for name in used.id]
    if stack is not None:
        _check_stack(stack, sum(len(parts_of(item)) for item in chosen), bands, grid)
    roles = {asset: colour for colour, asset in source.colour.items()} | {source.image: "image"}
    layers = {}
    for number, band in enumerate(bands):
        own = None if stack is None else stack[:, [number]]
        layers[band] = load_asset(chosen, source, roles[band], grid, own)
    if source.mask and all(source.mask in item["assets"] for item in chosen):
        layers[CLASSES] = load_asset(chosen, source, "mask", grid)
    numbers = xr.Dataset(layers, attrs={"bands": " ".join(bands)})
    return label_scenes(numbers, used, chosen, source, grid)


def select_clear(numbers: xr.Dataset, source: Source) -> xr.Dataset:
    """Make the cube of the paper's recipe from that of all scenes, lazily.

    Parameters
    ----------
    numbers : xarray.Dataset
        From `gdiv.scenes.useful.load_useful`.
    source : gdiv.catalog.Source
        Archive of the scenes.

    Returns
    -------
    xarray.Dataset
        The scenes that are ``paired``, in the band that is matched, as from `gdiv.load_cube`.
    """
    if "paired" in numbers.coords:
        numbers = numbers.isel(scene=numbers.paired.values).drop_vars(
            ["paired", "useful", "baseline"]
        )
    offset = numbers.offset.astype(np.float32)
    reflectance = numbers[source.image] * np.float32(source.scale) + offset
    cube = apply_mask(reflectance, numbers.get(CLASSES), source)
    return cube.assign_attrs(spacing=numbers.attrs["spacing"], source=numbers.attrs["source"])


def _check_stack(stack: xr.DataArray, tiles: int, bands: list[str], grid: GeoBox) -> None:
    shape = (tiles, len(bands), *grid.shape.yx)
    tolerance = GRID_TOLERANCE * abs(grid.resolution.x)
    centres = xr.Dataset(coords=pixel_centres(grid))
    is_on_grid = (np.allclose(stack[axis], centres[axis], 0, tolerance) for axis in "yx")
    if stack.shape != shape or not all(is_on_grid):
        raise ValueError(
            f"the stack must have the shape {shape} and the pixels of the grid; give stackstac "
            f"the items of prepare_stackstac, one asset, and the grid's bounds and resolution"
        )
    # Scale, offset and the scenes that are read again are those of the source's band.
    if "band" in stack.coords and stack.band.values.tolist() != bands:
        raise ValueError(
            f"the stack has the band {listed(stack.band.values)}, but the source matches "
            f"{listed(bands)}; to match another band, change `image` of the source in the catalog"
        )


def apply_mask(reflectance: xr.DataArray, mask: xr.DataArray | None, source: Source) -> xr.Dataset:
    """Make the variables of a cube: reflectance without clouds, snow and water."""
    visible = reflectance.notnull()
    snow = water = xr.zeros_like(visible)
    if mask is not None:
        classes = xr.apply_ufunc(
            classify,
            mask,
            kwargs={"kind": source.mask_kind},
            output_core_dims=[[]] * 3,
            dask="parallelized",
            output_dtypes=[bool] * 3,
        )
        # Image and mask are on one grid, so values are combined without aligning coordinates.
        visible = visible & classes[0].data
        snow = snow.copy(data=classes[1].data)
        # Clouds and shadows may look like water, or have its bits set.
        water = water.copy(data=classes[2].data) & visible
    return xr.Dataset(
        {
            "reflectance": reflectance.where(visible).assign_attrs(
                units="1", long_name=f"surface reflectance, {source.image}"
            ),
            "snow": snow.assign_attrs(units="1", long_name="snow or bare ice in the scene's mask"),
            "water": water.assign_attrs(units="1", long_name="water in the scene's mask"),
        }
    )


def label_scenes(
    cube: xr.Dataset, used: pd.DataFrame, items: list[dict[str, Any]], source: Source, grid: GeoBox
) -> xr.Dataset:
    """Turn the dimension ``time`` into ``scene``, with the coordinates of its rows and items."""
    cube = cube.drop_vars("time", errors="ignore").rename(time="scene")
    cube = cube.assign_coords(
        scene=np.array(list(used.id), dtype=np.dtypes.StringDType()),
        time=("scene", used.date.to_numpy("datetime64[ns]")),
        season_year=("scene", used.season_year.to_numpy(np.int32)),
        orbit=("scene", used.orbit.fillna(0).to_numpy(np.int32)),
        offset=("scene", used.offset.to_numpy(float)),
    )
    if not is_synthetic(items):  # the map plane of a twin is its ground
        cube = cube.assign_coords(map_scale=(("y", "x"), lazy_if_large(map_scale, grid), MAP_SCALE))
    return cube.assign_attrs(spacing=abs(grid.resolution.x), source=describe_source(source))


def describe_source(source: Source) -> str:
    """Make the attribute ``source``, so that an interrupted load resumes only with equal inputs."""
    return source.model_dump_json(exclude={"path", "label", "url"})


def scene_items(items: list[dict[str, Any]], scenes: pd.DataFrame) -> dict[str, dict[str, Any]]:
    """Look up the items of the usable scenes, with their additional tiles.

    Parameters
    ----------
    items : list of dict
        STAC items.
    scenes : pandas.DataFrame
        Scene table from `gdiv.judge_scenes`.

    Returns
    -------
    dict
        Item by identifier, as expected by `load_asset`; the first one if several share it.
    """
    flagged = set(scenes.id[scenes.resampled.fillna("") != ""])
    marked: dict[str, dict[str, Any]] = {}
    for item in items:
        name = read_id(item)
        marked.setdefault(name, item | {RESAMPLED: name in flagged})
    used = scenes[scenes.verdict == "use"]
    joined = {}
    for name, parts in zip(used.id, used.parts.fillna(""), strict=True):
        tiles = [marked[part] for part in parts.split(SEPARATOR) if part]
        joined[name] = marked[name] | {PARTS: tiles}
    return joined
