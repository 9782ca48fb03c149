"""Find the orbits, bands and gaps of a user's cube, whatever their names and types."""

import re

import numpy as np
import numpy.typing as npt
import xarray as xr
from scipy import ndimage

from gdiv.base.errors import InputError, listed
from gdiv.pixels.arrays import Image
from gdiv.scenes.load import FILL_VALUES
from gdiv.scenes.own_masks import layer_role
from gdiv.scenes.rasters import CORNER, find_frame
from gdiv.scenes.regridding import decode
from gdiv.scenes.sensors import (
    COLOURS,
    ORBIT_TAGS,
    PRODUCT_TAGS,
    find_band,
    is_mask,
    mask_kind,
    orbit_in_name,
    parse_baseline,
)
from gdiv.scenes.tables import parse_orbit

#: Layers of products that are not images of the ground: atmosphere, angles, classes and heat.
NOT_AN_IMAGE = re.compile(
    r"(?:^|[_.:-])(aot|wvp|snw(prb)?|cld|snow|water|cirrus|[sv][za]a|zenith|azimuth|angle|quality"
    r"|qa\d+|cs(_cdf)?|class(es|ification)?|lwir\d*|st|thermal|opacity|alpha)(?:[_.-]|$)",
    re.I,
)

#: Texts that stand for an unknown orbit.
UNKNOWN = ("", "unknown", "none", "nan", "<na>")

HOW_TO_MAKE = "make one with gdiv.open_stack(folder, outline=file)"


def list_columns(cube: xr.Dataset) -> dict[str, list[str]]:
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


def find_orbits(columns: dict[str, list[str]], count: int) -> npt.NDArray[np.int64]:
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


def find_baselines(columns: dict[str, list[str]], count: int) -> npt.NDArray[np.float64]:
    """Read Sentinel-2's processing baseline from a coordinate or a name; NaN where unknown."""
    baselines = np.full(count, np.nan)
    for name, texts in columns.items():
        if name in ("id", "scene") or name.endswith(("baseline", *PRODUCT_TAGS)):
            names = texts if name.endswith("baseline") else [f"_{text}_" for text in texts]
            baselines = np.where(np.isnan(baselines), list(map(parse_baseline, names)), baselines)
    return baselines


def find_layers(cube: xr.Dataset, is_prepared: bool) -> dict[str, xr.DataArray]:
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
            images.append(to_brightness(chosen, is_prepared))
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


def to_brightness(images: xr.DataArray, is_prepared: bool) -> xr.DataArray:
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
