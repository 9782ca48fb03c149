"""Bring any cube or pair into the one form from which every method works.

It is north up, and its coordinates are the centres of square pixels in metres. Images have NaN for
no data. ``glacier`` and ``stable`` are boolean, and ``map_scale`` exists where the CRS is known.
The attributes are ``crs`` (WKT, if known) and ``spacing``, metres of the map per pixel. Pixels are
resampled only where those of a file would be.
"""

import math
import re
import warnings
from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox
from scipy import ndimage

from gdiv.base.conventions import ROLES
from gdiv.base.errors import InputError, check_limit, listed
from gdiv.geo.axes import (
    CRS_KEYS,
    NEARLY_SQUARE,
    Placed,
    check_scale,
    find_time,
    parse_times,
    place,
    with_yx,
)
from gdiv.geo.dates import parse_two_dates
from gdiv.geo.grid import (
    describe_difference,
    is_metric,
    lazy_if_large,
    map_scale,
    metric_grid,
    pixel_centres,
    upright,
)
from gdiv.geo.rasters import CORNER, SYNTHETIC_MARK, find_frame
from gdiv.geo.regridding import NODATA_KEYS, decode, describe_resampling, is_on_earth, resample
from gdiv.geo.sensors import (
    COLOURS,
    ORBIT_TAGS,
    PRODUCT_TAGS,
    find_band,
    is_mask,
    mask_kind,
    orbit_in_name,
    parse_baseline,
    parse_orbit,
    terrain_model,
)
from gdiv.pixels.arrays import Image
from gdiv.scenes.cube import hide_clouds, with_masks
from gdiv.scenes.load import FILL_VALUES
from gdiv.scenes.own_masks import Masks, align_masks, layer_role
from gdiv.scenes.passes import (
    complete_orbits,
    find_passes,
    join_tiles,
    number_terrains,
    order_tiles,
    share_orbits,
)

#: Attribute with the axes that were reversed to make a dataset north up, such as "y".
REVERSED = "reversed_axes"

#: Attributes that describe pixels as they were given.
OUTDATED = {*CRS_KEYS, *NODATA_KEYS, "spec", "transform", "resolution", "grid_mapping"}
OUTDATED |= {"scale_factor", "add_offset"}
#: Layers of products that are not images of the ground: atmosphere, angles, classes and heat.
NOT_AN_IMAGE = re.compile(
    r"(?:^|[_.:-])(aot|wvp|snw(prb)?|cld|snow|water|cirrus|[sv][za]a|zenith|azimuth|angle|quality"
    r"|qa\d+|cs(_cdf)?|class(es|ification)?|lwir\d*|st|thermal|opacity|alpha)(?:[_.-]|$)",
    re.I,
)
#: Texts that stand for an unknown orbit.
UNKNOWN = ("", "unknown", "none", "nan", "<na>")
#: Attribute of a ``glacier`` that is only the extent of the data, because no outline was given.
FROM_DATA = "from_data"
HOW_TO_MAKE = "make one with gdiv.open_stack(folder, outline=file)"


def standardise_cube(cube: Any, masks: Masks | None = None, min_side: int = 2) -> xr.Dataset:
    """Standardise a cube, in order of time and lazy if it was, or raise an InputError.

    The result has ``reflectance`` (scene, band, y, x) with ``time``, ``orbit`` (0 where unknown),
    ``terrain`` (a number for its elevation model, -1 where unknown) and ``resolution`` (m) of each
    scene, ``glacier``, and perhaps ``stable`` and ``elevation``.
    """
    # 1. Find the scenes, and where their pixels lie.
    placed = _place(_with_scenes(cube), "the cube")
    data = placed.data
    check_limit("pixels times scenes", data.y.size * data.x.size * data.scene.size, "the cube")
    is_prepared = "spacing" in data.attrs  # gdiv has read it, and set its gaps to NaN

    # 2. Join the tiles of each acquisition, and hide the clouds.
    images = hide_clouds(_join_passes(data, _find_layers(data, is_prepared)))
    if "overcast" in images.coords:
        images = images.isel(scene=~images.overcast.values)

    # 3. Bring the images and the masks onto a north-up grid in metres.
    standard = _on_grid(images, placed, masks, is_prepared)
    if min(standard.sizes["y"], standard.sizes["x"]) < min_side:
        raise InputError(f"each side of the scenes needs at least {min_side} pixels")
    if "glacier" not in standard:
        seen = standard.reflectance.notnull().any(("scene", "band")).compute()
        standard["glacier"] = seen & ~standard.stable if "stable" in standard else seen
        standard.glacier.attrs[FROM_DATA] = "true"
        if seen.any() and not standard.glacier.any():
            raise InputError("the stable ground covers all pixels; leave the moving area out of it")
    if not standard.glacier.any():
        raise InputError("the outline contains no pixel with data; check its size and CRS")
    standard = with_masks(standard, standard[["stable"] if "stable" in standard else []])

    # 4. Complete the viewing geometry of the scenes.
    facts = images[["time", "orbit", "terrain", "resolution"]].reset_coords().to_dataframe()
    scenes = complete_orbits(facts.reset_index(drop=True).fillna(standard.attrs["spacing"]))
    standard = standard.assign_coords({key: ("scene", each.values) for key, each in scenes.items()})
    return standard.assign_coords(terrain=("scene", number_terrains(standard)))


def standardise_pair(pair: Any, masks: Masks | None, min_side: int) -> xr.Dataset:
    """Standardise a pair from `gdiv.open_pair`, or a cube of two scenes, as a cube."""
    if isinstance(pair, xr.Dataset) and all(role in pair for role in ROLES):
        pair = _as_cube(pair)
    cube = standardise_cube(pair, masks, min_side)
    if cube.sizes["scene"] != 2:
        raise InputError(
            f"a pair has two scenes, but the cube has {cube.sizes['scene']}; select two, as in "
            f"cube.isel(time=[0, -1]), or use gdiv.velocity_from_stack"
        )
    return cube


def restore_order(velocity: xr.Dataset, standard: xr.Dataset) -> xr.Dataset:
    """Reverse the axes of a result that were reversed when its images were standardised."""
    axes = standard.attrs[REVERSED].split()
    return velocity.isel({axis: slice(None, None, -1) for axis in axes})


def _as_cube(pair: xr.Dataset) -> xr.Dataset:
    """Join the two images of a pair as scenes with their dates and orbits."""
    keys = [f"{role}_date" for role in ROLES]
    if not all(key in pair.attrs for key in keys):
        raise InputError(f"the pair needs the attributes {' and '.join(keys)}; see gdiv.open_pair")
    dates = parse_two_dates([pair.attrs[key] for key in keys])
    pair = with_yx(pair, "the pair")
    images = []
    for role in ROLES:
        image = pair[role].reset_coords(drop=True).squeeze(drop=True)
        if set(image.dims) != {"y", "x"}:
            raise InputError(f"the {role} has the dimensions {image.dims}; select one band, (y, x)")
        images.append(_to_brightness(image, "spacing" in pair.attrs).drop_attrs(deep=False))
    orbits = pair.attrs.get("relative_orbits", "unknown unknown").split()
    if "orbit" in pair.coords:
        if pair.orbit.size not in (1, 2):
            raise InputError("the coordinate orbit of a pair needs one number, or one per image")
        orbits = np.resize(pair.orbit.values, 2)
    cube = pair.drop_vars([*ROLES, "time", "band", "orbit"], errors="ignore")
    cube = cube.assign(reflectance=xr.concat(images, "scene"))
    if "baselines" in pair.attrs:
        cube = cube.assign_coords(baseline=("scene", pair.attrs["baselines"].split()))
    return cube.assign_coords(time=("scene", list(dates)), orbit=("scene", orbits))


def _with_scenes(cube: Any) -> xr.Dataset:
    """Make a Dataset with the dimension ``scene`` and the coordinate ``time``, in its order."""
    if isinstance(cube, xr.DataArray):
        cube = cube.drop_vars("reflectance", errors="ignore")
        cube = cube.to_dataset(name="reflectance").assign_attrs(cube.attrs)
    if not isinstance(cube, xr.Dataset) or not cube.data_vars:
        raise InputError(f"a cube is a Dataset or DataArray of images with a time; {HOW_TO_MAKE}")
    name = find_time(cube)
    if name is None:
        raise InputError(f"the cube needs the coordinate time; assign it, or {HOW_TO_MAKE}")
    times = parse_times(cube[name])
    if np.isnat(times).any() or np.unique(times).size < 2:
        raise InputError("the cube needs a date for each scene, and at least two different dates")
    dim = cube[name].dims[0]
    cube = cube.reset_index(dim) if dim in cube.indexes and dim != "scene" else cube
    cube = cube.drop_vars({name, "time"}, errors="ignore")
    if dim != "scene":
        cube = cube.drop_vars("scene", errors="ignore").rename_dims({dim: "scene"})
    ordered: xr.Dataset = cube.assign_coords(time=("scene", times))
    order = np.argsort(times, kind="stable")
    return ordered if (np.diff(order) == 1).all() else ordered.isel(scene=order)


def _place(data: xr.Dataset, name: str) -> Placed:
    """Locate images by their coordinates; a transform alone may be that of uncropped ones."""
    data = with_yx(data, name)
    if not ({"y", "x"} <= set(data.coords) or {"yc", "xc"} <= set(data.coords)):
        raise InputError(f"{name} needs y and x with coordinates in metres, or in those of its CRS")
    return place(data, name)


def _join_passes(data: xr.Dataset, layers: dict[str, xr.DataArray]) -> xr.Dataset:
    """Join the newest tiles and copies of each acquisition; their noise would match perfectly."""
    columns, count = _list_columns(data), data.sizes["scene"]
    baselines = pd.Series(_find_baselines(columns, count))
    has_sizes = "resolution" in data.coords and data.resolution.dims == ("scene",)
    tiles = pd.DataFrame(
        {
            "scene": data.scene.values,
            "time": data.time.values,
            "orbit": _find_orbits(columns, count),
            "terrain": columns.get("terrain", baselines.map(terrain_model)),
            "resolution": data.resolution.values if has_sizes else np.nan,
        }
    )
    tiles["orbit"] = share_orbits(tiles)
    passes = find_passes(tiles)
    if not passes.any():  # images seconds apart are no satellite's
        passes = np.arange(count)
    # All tiles of a cube have one grid and one scale, so only their baselines tell them apart.
    versions = tiles.assign(id="", baseline=baselines, offset=0.0, is_native=True)
    scenes = [
        list((order_tiles(own) if len(own) > 1 else own).index)
        for _, own in versions.groupby(passes)
    ]
    joined = {name: join_tiles(layer.variable, scenes) for name, layer in layers.items()}
    firsts = tiles.iloc[[rows[0] for rows in scenes]]
    coords: dict[Any, Any] = {name: ("scene", column.values) for name, column in firsts.items()}
    return xr.Dataset(joined, coords | {"band": layers["reflectance"].band.values})


def _on_grid(
    images: xr.Dataset, placed: Placed, masks: Masks | None, is_prepared: bool
) -> xr.Dataset:
    data, stored, shift = placed
    attributes = {key: value for key, value in data.attrs.items() if key not in OUTDATED}
    grid = _find_resampled_grid(stored, "map_scale" in data.variables)
    if grid is None:
        grid = upright(stored)
        axes = {"y": np.sort(data.y.values)[::-1], "x": np.sort(data.x.values)}
        flipped = [axis for axis, values in axes.items() if values[0] != data[axis].values[0]]
        if "map_scale" in data.variables:
            sizes = {axis: data.sizes[axis] for axis in ("y", "x")}
            images = images.assign(map_scale=data.map_scale.variable.set_dims(sizes))
        images = images.isel({axis: slice(None, None, -1) for axis in flipped})
        layers = {key: layer.variable for key, layer in images.items()}
    else:
        axes, flipped = pixel_centres(grid), []
        layers = {key: resample(layer.variable, stored, grid) for key, layer in images.items()}
        note = f"the cube ({describe_difference(stored, grid)}) {describe_resampling(grid)}"
        warnings.warn(f"resampled {note}", stacklevel=4)
        attributes["resampled"] = "; ".join(filter(None, [data.attrs.get("resampled"), note]))

    coords = {"scene": images.scene.values, "band": images.band.values}
    standard = xr.Dataset(layers, coords | axes, attributes)
    when = pd.DatetimeIndex(images.time.values).mean()
    for key, layer in align_masks(masks, grid, when, data, stored, shift).items():
        standard[key] = (("y", "x"), layer)

    spacing = float(grid.affine.a)
    if grid.crs is not None:
        standard.attrs["crs"] = grid.crs.to_wkt()
        if "map_scale" not in standard:
            standard["map_scale"] = (("y", "x"), _scale_of(grid, attributes))
    elif not is_prepared:
        warnings.warn(
            f"the cube has no CRS, so its pixels are assumed to be {spacing:g} m wide on the "
            "ground; assign it with rio.write_crs",
            stacklevel=4,
        )
    standard = standard.set_coords({"map_scale"} & set(standard))
    return standard.assign_attrs({"spacing": spacing, REVERSED: " ".join(flipped)})


def _find_resampled_grid(grid: GeoBox, has_scale: bool) -> GeoBox | None:
    """Find the `metric_grid` of a cube; None if its pixels are square metres of true scale.

    With `has_scale`, the user has given the scale of the map, which may then be far from 1.
    """
    check_scale(grid, "the cube")
    width, skew, left, turn, height, top = grid.affine[:6]
    is_square = math.isclose(abs(width), abs(height), rel_tol=NEARLY_SQUARE)
    is_metre = grid.crs is None or (
        not grid.crs.geographic and grid.crs.proj.axis_info[0].unit_conversion_factor == 1
    )
    if is_square and is_metre and not skew and not turn:
        exact = Affine(width, 0, left, 0, math.copysign(width, height), top)
        if has_scale or not is_on_earth(grid) or is_metric(GeoBox(grid.shape, exact, grid.crs)):
            return None
    if not is_on_earth(grid):
        raise InputError(
            "the pixels of the cube must be square and in metres; or assign its CRS, so that it "
            "can be resampled: rio.write_crs"
        )
    chosen = metric_grid(grid, "the cube")
    check_limit("pixels", chosen.width * chosen.height, "the cube")
    return chosen


def _scale_of(grid: GeoBox, attributes: dict[Any, Any]) -> Any:
    """Map distance per ground distance; the map plane of a rendered glacier is its ground."""
    is_rendered = SYNTHETIC_MARK in attributes and "resampled" not in attributes
    if is_rendered or not is_on_earth(grid):
        return lazy_if_large(lambda part: np.ones(part.shape.yx, np.float32), grid)
    return lazy_if_large(map_scale, grid)


def _list_columns(cube: xr.Dataset) -> dict[str, list[str]]:
    """Read everything that has one value for each scene as text, by its name in lower case."""
    if "orbit" in cube.variables and cube.orbit.dims not in ((), ("scene",)):
        raise InputError(f"orbit has the dimensions {cube.orbit.dims}; give one orbit per scene")
    columns = {}
    for name, variable in cube.variables.items():
        if variable.dims in ((), ("scene",)):
            values = np.broadcast_to(variable.values, cube.sizes["scene"])
            texts = (each.decode() if isinstance(each, bytes) else str(each) for each in values)
            columns[str(name).lower()] = [text.strip() for text in texts]
    return columns


def _find_orbits(columns: dict[str, list[str]], count: int) -> npt.NDArray[np.int64]:
    """Read the relative orbit of each scene, from a coordinate or a name; 0 where it is unknown."""
    orbits = np.zeros(count, np.int64)
    for name in sorted(columns, key=lambda name: (name != "orbit", not name.endswith(ORBIT_TAGS))):
        if name == "orbit" or name.endswith(ORBIT_TAGS):
            orbits = np.where(orbits, orbits, [_parse_orbit(each, name) for each in columns[name]])
        elif name == "id" or name.endswith(PRODUCT_TAGS):
            orbits = np.where(orbits, orbits, [orbit_in_name(each) for each in columns[name]])
    return orbits


def _parse_orbit(text: str, name: str) -> int:
    if text.lower() in UNKNOWN or text.startswith("-"):  # negative numbers are fill values
        return 0
    try:
        return parse_orbit({"True": "1", "False": "0"}.get(text, text))
    except ValueError:
        raise InputError(
            f"the {name} {text!r} of the cube is not an orbit; give a number for each, such as 65 "
            f"or R065, and 0 where it is unknown"
        ) from None


def _find_baselines(columns: dict[str, list[str]], count: int) -> npt.NDArray[np.float64]:
    """Read Sentinel-2's processing baseline from a coordinate or a name; NaN where unknown."""
    baselines = np.full(count, np.nan)
    for name, texts in columns.items():
        if name in ("id", "scene") or name.endswith(("baseline", *PRODUCT_TAGS)):
            names = texts if name.endswith("baseline") else [f"_{text}_" for text in texts]
            baselines = np.where(np.isnan(baselines), list(map(parse_baseline, names)), baselines)
    return baselines


def _find_layers(cube: xr.Dataset, is_prepared: bool) -> dict[str, xr.DataArray]:
    """Join the bands as ``reflectance`` (scene, band, y, x); add classifications by their kind."""
    layers = {
        str(key): each.reset_coords(drop=True)
        for key, each in cube.data_vars.items()
        if {"scene", "y", "x"} <= set(each.dims)
    }
    classes = {key: _with_bands(each, key)[:, 0] for key, each in layers.items() if mask_kind(key)}
    images = []
    for name in _image_variables(layers):
        bands = _with_bands(layers[name], "image" if name == "reflectance" else name)
        labels = [str(each) for each in bands.band.values]
        classes |= {key: bands[:, n] for n, key in enumerate(labels) if mask_kind(key)}
        if shown := [n for n, key in enumerate(labels) if _is_image(key)]:
            chosen = bands if len(shown) == len(labels) else bands.isel(band=shown)
            images.append(_to_brightness(chosen, is_prepared))
    if not images:
        raise InputError(
            f"the cube has no image with the dimensions time, y and x among "
            f"{listed([*cube.data_vars, *classes])}; name it reflectance, or {HOW_TO_MAKE}"
        )
    reflectance = images[0] if len(images) == 1 else xr.concat(images, "band")
    if is_prepared:
        reflectance = xr.apply_ufunc(
            _hide_zero_areas, reflectance, dask="parallelized", output_dtypes=[reflectance.dtype]
        )
    # One band of Planet's udm2 does not tell snow from cloud.
    kinds = {mask_kind(key): each for key, each in classes.items() if mask_kind(key) != "udm2"}
    return {"reflectance": reflectance} | {kind: decode(each, []) for kind, each in kinds.items()}


def _image_variables(layers: dict[str, xr.DataArray]) -> list[str]:
    """Names of the variables to match: reflectance, or known bands, or else all possible ones."""
    if "reflectance" in layers:
        return ["reflectance"]
    names = [
        key
        for key, each in layers.items()
        if _is_image(key) and each.dtype.kind != "b" and "flag_meanings" not in each.attrs
    ]
    known = [key for key in names if any(find_band([key], colour) for colour in COLOURS)]
    return known or names


def _is_image(name: str) -> bool:
    return not (mask_kind(name) or is_mask(name) or NOT_AN_IMAGE.search(name) or layer_role(name))


def _with_bands(layer: xr.DataArray, label: str) -> xr.DataArray:
    """A variable as ``(scene, band, y, x)``; `label` names its band if it has only one."""
    others = [dim for dim in layer.dims if dim not in ("scene", "y", "x")]
    bands = [dim for dim in others if layer.sizes[dim] > 1] or others[:1]
    if len(bands) > 1:
        raise InputError(
            f"{layer.name} has the dimensions {layer.dims}; it needs scene or time, y, x and at "
            f"most one for bands. Select or drop the others"
        )
    layer = layer.squeeze([dim for dim in others if dim not in bands], drop=True)
    if not bands:
        layer = layer.expand_dims(band=[label])
    elif bands != ["band"]:
        layer = layer.rename({bands[0]: "band"})
    if layer.sizes["band"] == 1 and layer.name != "reflectance":
        layer = layer.assign_coords(band=[label])
    descriptions = np.ravel(layer.attrs.get("long_name", []))  # where rioxarray keeps them
    if layer.band.dtype.kind in "iu" and len(descriptions) == layer.sizes["band"] > 1:
        layer = layer.assign_coords(band=descriptions.astype(str))
    return layer.transpose("scene", "band", "y", "x")


def _to_brightness(images: xr.DataArray, is_prepared: bool) -> xr.DataArray:
    """Convert images to floats with NaN for no data, as for files, lazily.

    Where gdiv has read them, they are `is_prepared`, and a single zero is data.
    """
    if images.dtype.kind not in "iuf":
        raise InputError(f"{images.name} has the type {images.dtype}; images need real numbers")
    images = images.transpose(..., "y", "x")
    if is_prepared and images.dtype.kind == "f":
        is_plain = images.attrs.keys() <= {"units", "long_name", "grid_mapping"}
        return images if is_plain else decode(images, [])
    images = decode(images, [0, *FILL_VALUES]).drop_attrs(deep=False)
    if min(images.shape[-2:]) < 3 * CORNER:
        return images

    # Only the corners and the centre are read to find a frame.
    parts = {}
    for axis in ("y", "x"):
        last = images.sizes[axis] - CORNER
        parts[axis] = np.add.outer([0, last // 2, last], np.arange(CORNER)).ravel()
    frames = xr.apply_ufunc(
        lambda image: find_frame(image.__getitem__, image.shape),
        images.isel(parts),
        input_core_dims=[["y", "x"]],
        vectorize=True,
        dask="parallelized",
        output_dtypes=[np.float32],
        dask_gufunc_kwargs={"allow_rechunk": True},
    )
    return images.where(images != frames)


def _hide_zero_areas(images: Image) -> Image:
    """Hide areas of zeros, as ``fillna(0)`` leaves them."""
    zeros = images == 0
    if not zeros.any():
        return images
    square = np.ones((1,) * (images.ndim - 2) + (2, 2), bool)
    return np.where(ndimage.binary_opening(zeros, square), np.float32(np.nan), images)
