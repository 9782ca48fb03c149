"""Find the times, orbits and bands of a user's cube, whatever their names and types."""

import re
from collections.abc import Hashable
from contextlib import suppress
from functools import reduce
from numbers import Real

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.base.errors import listed
from gdiv.scenes.clouds import HIDDEN, UNKNOWN as UNCLASSIFIED, apply_views
from gdiv.scenes.dates import DateError, day_comes_first, parse_date
from gdiv.scenes.files.bands import COLOURS, find_band
from gdiv.scenes.files.rasters import PairError
from gdiv.scenes.local.image import ORBIT_TAGS, PRODUCT_TAGS
from gdiv.scenes.local.names import CLEANED, MASK_NAME, mask_kind
from gdiv.scenes.local.visibility import read_view, unpack, unpack_images, without_blank_areas
from gdiv.scenes.own_masks import layer_role
from gdiv.scenes.pairs import terrain_models
from gdiv.scenes.stac.items import BASELINE_IN_NAME, read_orbit
from gdiv.scenes.tables import parse_orbit

#: Usual names of the time of acquisition, the preferred one first.
TIME_NAMES = ("time", "datetime", "date", "t")
#: Layers of products that are not images of the ground: atmosphere, angles, classes and heat.
NOT_AN_IMAGE = re.compile(
    r"(?:^|[_.:-])(aot|wvp|snw(prb)?|cld|snow|water|cirrus|[sv][za]a|zenith|azimuth|angle|quality"
    r"|qa\d+|cs(_cdf)?|class(es|ification)?|lwir\d*|st|thermal|opacity|alpha)(?:[_.-]|$)",
    re.I,
)
#: Texts that stand for an unknown orbit.
UNKNOWN = ("", "unknown", "none", "nan", "<na>")
HOW_TO_MAKE = "make one with gdiv.open_stack(folder, outline=file)"


def with_scenes(cube: xr.Dataset) -> xr.Dataset:
    """Name the dimension of time ``scene``, with the coordinate ``time`` in UTC, in order."""
    name = _find_time(cube)
    times = _parse_times(cube[name])
    if np.isnat(times).any() or np.unique(times).size < 2:
        raise PairError("the cube needs a date for each scene, and at least two different dates")
    dim = cube[name].dims[0]
    cube = cube.reset_index(dim) if dim in cube.indexes and dim != "scene" else cube
    cube = cube.drop_vars({name, "time"}, errors="ignore")
    if dim != "scene":
        cube = cube.drop_vars("scene", errors="ignore").rename_dims({dim: "scene"})
    cube = cube.assign_coords(time=("scene", times))
    order = np.argsort(times, kind="stable")
    return cube if (np.diff(order) == 1).all() else cube.isel(scene=order)


def _find_time(cube: xr.Dataset) -> Hashable:
    candidates = {key: each for key, each in cube.variables.items() if each.ndim <= 1}
    named = [key for name in TIME_NAMES for key in candidates if str(key).lower() == name]
    dated = [key for key, each in candidates.items() if each.dtype.kind == "M" and each.ndim]
    # A dimension named time may only count the scenes.
    usable = [key for key in named if not _is_plain_number(candidates[key])]
    axes = [key for key in dated if key in cube.dims]
    found = usable or axes or (dated if len(dated) == 1 else named)
    if not found:
        raise PairError(f"the cube needs the coordinate time; assign it, or {HOW_TO_MAKE}")
    return max(found, key=lambda key: candidates[key].ndim)


def _is_plain_number(variable: xr.Variable) -> bool:
    return variable.dtype.kind in "iuf" and " since " not in str(variable.attrs.get("units"))


def _parse_times(time: xr.DataArray) -> npt.NDArray[np.datetime64]:
    """Times in UTC without a zone, from dates, texts or the numbers of CF."""
    if time.dtype.kind in "iuf":
        with suppress(ValueError, ImportError):  # other calendars need another package
            time = xr.decode_cf(xr.Dataset({"dates": time.variable})).dates
    if getattr(time.dtype, "tz", None) is not None:
        return pd.DatetimeIndex(time.to_index()).tz_convert(None).to_numpy("datetime64[ns]")
    if time.dtype.kind == "M":
        return np.ravel(time.values).astype("datetime64[ns]")
    given = np.ravel(time.values).tolist()
    values = [each.decode() if isinstance(each, bytes) else each for each in given]
    day_first = day_comes_first(values)
    dates = []
    for value in values:
        try:
            text = value if isinstance(value, Real) else str(value)
            dates.append(None if pd.isna(value) else parse_date(text, day_first))
        except DateError as error:
            raise PairError(
                f"the time {value!r} of the cube {error}; assign a date for each scene, for "
                f"example with pandas.to_datetime"
            ) from None
    return np.array(dates, "datetime64[ns]")


def find_orbits(cube: xr.Dataset) -> npt.NDArray[np.int64]:
    """Read the relative orbit of each scene, from a coordinate or a name; 0 where it is unknown."""
    orbits = np.zeros(cube.sizes["scene"], np.int64)
    columns = {
        str(key): np.broadcast_to(each.values, orbits.shape)
        for key, each in cube.variables.items()
        if each.dims in ((), ("scene",))
    }
    if "orbit" in cube.variables and "orbit" not in columns:
        raise PairError(f"orbit has the dimensions {cube.orbit.dims}; give one orbit per scene")
    stated = [key for key in columns if key.lower() == "orbit"]
    stated += [key for key in columns if key.lower().endswith(ORBIT_TAGS)]
    for key in stated:
        orbits = np.where(orbits, orbits, [_parse_orbit(each, key) for each in columns[key]])
    for key in (key for key in columns if key == "id" or key.lower().endswith(PRODUCT_TAGS)):
        named = [read_orbit(str(product), {}) or 0 for product in columns[key]]
        orbits = np.where(orbits, orbits, named)
    return orbits


def name_terrains(cube: xr.Dataset) -> list[str]:
    """Name the elevation models with which the scenes were rectified; empty where unknown."""
    for key, column in cube.variables.items():
        if str(key).lower() == "terrain" and column.dims == ("scene",):
            return _to_texts(column)
    return ["".join(terrain_models([baseline])) for baseline in find_baselines(cube)]


def find_baselines(cube: xr.Dataset) -> list[str]:
    """Read Sentinel-2's processing baseline from a coordinate or a name; empty where unknown."""
    baselines = [""] * cube.sizes["scene"]
    for key, column in cube.variables.items():
        name = str(key).lower()
        is_named = name in ("id", "scene") or name.endswith(("baseline", *PRODUCT_TAGS))
        if is_named and column.dims == ("scene",):
            found = [_parse_baseline(text, name.endswith("baseline")) for text in _to_texts(column)]
            baselines = [earlier or each for earlier, each in zip(baselines, found, strict=True)]
    return baselines


def _to_texts(column: xr.Variable) -> list[str]:
    return [each.decode() if isinstance(each, bytes) else str(each) for each in column.values]


def _parse_baseline(text: str, is_baseline: bool) -> str:
    """Read a product's name, or a baseline such as 05.09, 5.09 or N0509."""
    if named := BASELINE_IN_NAME.search(f"_{text}_"):
        return ".".join(named.groups())
    return f"{float(text):05.2f}" if is_baseline and re.fullmatch(r"\d\d?(\.\d+)?", text) else ""


def _parse_orbit(value: object, name: str) -> int:
    text = (value.decode() if isinstance(value, bytes) else str(value)).strip()
    if text.lower() in UNKNOWN or text.startswith("-"):  # negative numbers are fill values
        return 0
    try:
        return int(value) if isinstance(value, np.bool_) else parse_orbit(text)
    except ValueError:
        raise PairError(
            f"the {name} {text!r} of the cube is not an orbit; give a number for each, such as 65 "
            f"or R065, and 0 where it is unknown"
        ) from None


def to_brightness(image: xr.DataArray, is_prepared: bool) -> xr.DataArray:
    """Convert images to floats with NaN for no data; zero may be data where gdiv has read them."""
    if image.dtype.kind not in "iuf":
        raise PairError(f"{image.name} has the type {image.dtype}; images need real numbers")
    image = image.transpose(..., "y", "x")
    if not is_prepared or image.dtype.kind != "f":
        return unpack_images(image)
    return unpack(image) if set(image.attrs) - {"units", "long_name", "grid_mapping"} else image


def find_reflectance(cube: xr.Dataset, is_prepared: bool) -> xr.Dataset:
    """Join the bands as ``reflectance`` (scene, band, y, x), and apply any classification."""
    layers = {
        str(key): each.reset_coords(drop=True)
        for key, each in cube.data_vars.items()
        if {"scene", "y", "x"} <= set(each.dims)
    }
    classes = {key: each for key, each in layers.items() if mask_kind(key)}
    images = []
    for name in _image_variables(layers):
        bands = _with_bands(layers[name], "image" if name == "reflectance" else name)
        labels = [str(each) for each in bands.band.values]
        classes |= {key: bands[:, n] for n, key in enumerate(labels) if mask_kind(key)}
        shown = [n for n, key in enumerate(labels) if _is_image(key)]
        if shown:
            chosen = bands if len(shown) == len(labels) else bands.isel(band=shown)
            images.append(to_brightness(chosen, is_prepared))
    if not images:
        raise PairError(
            f"the cube has no image with the dimensions time, y and x among "
            f"{listed([*cube.data_vars, *classes])}; name it reflectance, or {HOW_TO_MAKE}"
        )
    reflectance = images[0] if len(images) == 1 else xr.concat(images, "band")
    if is_prepared:
        reflectance = without_blank_areas(reflectance)
    views = [
        read_view(_with_bands(layer, name).isel(band=0, drop=True), mask_kind(name))
        for name, layer in classes.items()
        if mask_kind(name) != "udm2"  # one band of it does not tell snow from cloud
    ]
    if not views:
        return xr.Dataset({"reflectance": reflectance})
    # A cube of several sensors has each scene's classes in one of its variables.
    view = reduce(lambda a, b: a.where((a != UNCLASSIFIED) & (b != HIDDEN), b), views)
    return apply_views(reflectance, view, cube.time.values)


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
    is_mask = mask_kind(name) or MASK_NAME.search(CLEANED.sub("", name))
    return not (is_mask or NOT_AN_IMAGE.search(name) or layer_role(name))


def _with_bands(layer: xr.DataArray, label: str) -> xr.DataArray:
    """A variable as ``(scene, band, y, x)``; `label` names its band if it has only one."""
    others = [dim for dim in layer.dims if dim not in ("scene", "y", "x")]
    bands = [dim for dim in others if layer.sizes[dim] > 1] or others[:1]
    if len(bands) > 1:
        raise PairError(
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
