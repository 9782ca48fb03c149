"""A velocity in the form of CF: its names and encodings, and its Zarr and netCDF files."""

import errno
import mmap
import re
import warnings
from collections.abc import Collection, Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

import dask
import numpy as np
import xarray as xr

from gdiv.base.files import ZARR_ROOT, read_record
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.installation import __version__
from gdiv.base.safe_writing import require_ending, under_ascii_name, write_result
from gdiv.geo.grid import Variable, require_crs
from gdiv.maps.flags import FLAGS
from gdiv.maps.periods import with_own_period
from gdiv.maps.standard_form import require_own_axes
from gdiv.maps.years import REPEATS_LABEL

#: Global attributes of every product. The history has no date, so that files are reproducible.
CF_ATTRIBUTES = {"Conventions": "CF-1.8", "history": f"created by gdiv {__version__}"}
#: CF standard names. The table has none for the speed.
STANDARD_NAMES = {
    "vx": "land_ice_surface_x_velocity",
    "vy": "land_ice_surface_y_velocity",
}
#: Maps of a stack that describe the change of its speed.
CHANGE_LAYERS = ("v_trend", "v_trend_error", "v_seasonal", "v_seasonal_error")
#: Layers that mark some ice, and are exported if they mark any. The second is of stored maps of
#: earlier releases, where the speed is that of the summers.
MARKING_LAYERS = (REPEATS_LABEL, "of_summer")
#: Unit of dates, in which float64 keeps every microsecond.
TIME_UNITS = "microseconds since 2000-01-01"
#: Fill value of int16, as in ITS_LIVE.
FILL = -32767
#: Descriptions of the coordinates of years, where they have none.
TIME_NAMES = {"year": "year", "start": "start of the period", "end": "end of the period"}

#: Name of the store in an output folder.
STORE = "velocity.zarr"
#: Variables that any release has written with a velocity, also for TICOI, IGM and OGGM.
OWN_VARIABLE = re.compile(
    r"""
    (annual_|gdiv_)?
    (v[xy]?(_(east|north|trend|seasonal|change|error))* | count | flags | repeats_label)(_\d{4})?
    | x | y | spatial_ref | mapping | time | time_bounds | year | start | end
    | resolution | glacier_speed(_error)? | quality | residual | error[xy]? | of_summer
    | mid_date | date[12] | date_dt | (acquisition_date|id)_img[12]
    | [uv]velsurfobs | (usurf|icemask)(obs)?
    """,
    re.VERBOSE,
)
#: Files of a store that hold no data: its metadata, and what file managers and GDAL leave there.
NO_VARIABLE = re.compile(r"\..*|zarr\.json|Thumbs\.db|desktop\.ini|.*\.aux\.xml")
#: Side of a tile of a GeoTIFF and of a chunk of netCDF, pixels.
TILE = 512
#: Side of a chunk of Zarr, pixels. Zarr's own choice is so small that Dask takes most of the time.
ZARR_CHUNK = 1024
#: Bytes of a dataset up to which netCDF is written without Dask, which is faster.
AT_ONCE = 100_000_000
#: Compression of netCDF; higher levels gain little.
COMPRESSION = {"zlib": True, "complevel": 1, "shuffle": True, "contiguous": False}
#: Maximum packed value.
MAX_PACKED = 32000
#: Packing steps of velocities, m/yr. The last one is used for any faster ice.
FINE_STEPS = (0.01, 0.1, 1.0)
COARSE_STEP = 10.0


def speed(velocity: xr.Dataset) -> xr.DataArray:
    """Compute the length of the velocity vector, m/yr."""
    return np.hypot(velocity.vx, velocity.vy).assign_attrs(units="meter/year", long_name="speed")


def layer_attributes(name: str) -> dict[str, str]:
    """Return the CF attributes of one layer or axis of a product, such as ``"vx_error"``."""
    if name == "count":
        return {"units": "1", "long_name": "number of pairs"}
    if name == "v":
        return {"units": "meter/year", "long_name": "surface speed"}
    if name in ("x", "y"):
        return {
            "units": "m",
            "standard_name": f"projection_{name}_coordinate",
            "axis": name.upper(),
        }
    if name in STANDARD_NAMES:
        return {"units": "meter/year", "standard_name": STANDARD_NAMES[name]}
    if name in ("v_east", "v_north"):
        direction = name.removeprefix("v_")
        return {"units": "meter/year", "long_name": f"velocity towards true {direction}"}
    component = name.removesuffix("_error")
    return {"units": "meter/year", "long_name": f"uncertainty (1 sigma) of {component}"}


def encode_as_cf(dataset: xr.Dataset) -> xr.Dataset:
    """Copy a dataset with the encodings of CF-1.8 instead of those of the file that it is from."""
    encoded = dataset.copy()
    encoded.attrs = CF_ATTRIBUTES | dataset.attrs
    for name, variable in encoded.variables.items():
        encoding = {key: value for key, value in variable.encoding.items() if key == "grid_mapping"}
        # CF-1.8 has no 64-bit integers, and no fill value in coordinates.
        if variable.dtype.kind == "M":
            encoding |= {"dtype": "float64", "units": TIME_UNITS}
        if name == "year" and variable.dtype == np.int64:
            encoding["dtype"] = "int32"
        if name in encoded.dims:
            encoding["_FillValue"] = None
        if variable.attrs.get("bounds") not in encoded.variables:  # a selection has dropped them
            variable.attrs.pop("bounds", None)
        if name in ("x", "y") and not variable.attrs.keys() & {"units", "standard_name"}:
            variable.attrs = layer_attributes(str(name)) | variable.attrs
        if name in TIME_NAMES:
            variable.attrs = {"long_name": TIME_NAMES[str(name)]} | variable.attrs
        if variable.attrs.get("grid_mapping_name") == "polar_stereographic":
            # pyproj omits the pole of a projection with a standard parallel.
            pole = float(np.copysign(90, variable.attrs.get("standard_parallel", 1)))
            variable.attrs = {"latitude_of_projection_origin": pole} | variable.attrs
        masks = np.array(variable.attrs.get("flag_masks", []))
        if masks.size and np.isin(masks, list(FLAGS.values())).all():
            # Zarr stores attributes without their type, which must be that of the variable.
            variable.attrs = variable.attrs | {"flag_masks": masks.astype(np.int16)}
            encoding["dtype"] = "int16"
            if variable.dtype.kind == "f":  # masked flags
                encoding["_FillValue"] = np.int16(FILL)
        variable.encoding = encoding
    return encoded


def north_up(velocity: xr.Dataset) -> xr.Dataset:
    """Arrange a dataset as an image: ``y`` and ``x`` are the last dimensions, and ``y`` falls."""
    velocity = velocity.transpose(..., "y", "x", missing_dims="ignore")
    if "y" in velocity.indexes and velocity.y[0] < velocity.y[-1]:
        return velocity.isel(y=slice(None, None, -1))
    return velocity


def write_zarr(velocity: xr.Dataset, path: str | Path, packed: bool = False) -> Path:
    """Write a Zarr store, which may replace an earlier velocity of gdiv."""
    require_ending(path, ".zarr")
    is_own = partial(is_own_store, renewed=velocity.variables)
    return write_result(path, partial(create_zarr, velocity, packed=packed), is_own)


def write_netcdf(velocity: xr.Dataset, path: str | Path) -> Path:
    """Write a netCDF file that follows CF-1.8, which may replace an earlier velocity of gdiv."""
    return write_dataset(_as_stored(velocity), Path(path))


def write_dataset(dataset: xr.Dataset, path: Path) -> Path:
    """Write a dataset as netCDF with the names and encodings that it has."""
    if path.is_dir():
        raise IsADirectoryError(f"{path} is a folder; name a file, such as {path / 'velocity.nc'}")
    require_ending(path, ".nc")
    is_own = partial(is_own_netcdf, renewed=dataset.variables)
    return write_result(path, partial(_create_netcdf, dataset), is_own)


def is_own_store(path: Path, renewed: Collection[Any] = ()) -> bool:
    """Recognise a velocity of gdiv, to which nothing was added but the variables `renewed`."""
    if not path.is_dir():
        return False
    attributes = read_record(path / ".zattrs") or read_record(path / ZARR_ROOT).get("attributes")
    names = [each.name for each in path.iterdir() if not NO_VARIABLE.fullmatch(each.name)]
    return _is_own_velocity(attributes or {}, names, renewed)


def is_own_netcdf(path: Path, renewed: Collection[Any] = ()) -> bool:
    """Recognise a netCDF file in the way of `is_own_store`."""
    import netCDF4  # slow to import

    # Through memory, since the library refuses some paths, and files that are open elsewhere.
    with path.open("rb") as file:
        content = mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ)
    try:
        with netCDF4.Dataset("velocity.nc", memory=content) as dataset:
            return _is_own_velocity(vars(dataset), [*dataset.variables, *dataset.groups], renewed)
    except OSError:  # another format
        return False


def _is_own_velocity(
    attributes: Mapping[str, Any], names: Iterable[str], renewed: Collection[Any]
) -> bool:
    """The mark alone is not enough: scenes of a study have it, and users' data inherit it."""
    is_marked = FORMAT_KEY in attributes or str(attributes.get("source")).startswith("gdiv ")
    return is_marked and all(name in renewed or OWN_VARIABLE.fullmatch(name) for name in names)


def create_zarr(velocity: xr.Dataset, path: Path, packed: bool = False) -> None:
    """Write a new store in Zarr's format 2; `packed` int16 takes less than half the space."""
    stored = _as_stored(velocity)
    for layer in stored.variables.values():
        if {"y", "x"} <= set(layer.dims) and not layer.chunks:
            layer.encoding["chunks"] = _tile_shape(layer, ZARR_CHUNK)
    if packed:
        for name, encoding in _int16_encodings(stored).items():
            # An encoding passed to `to_zarr` would discard the grid mapping.
            stored[name].encoding |= encoding
    stored.to_zarr(path, mode="w-", consolidated=True, zarr_format=2)


def _create_netcdf(dataset: xr.Dataset, path: Path) -> None:
    """Write netCDF-4 tile by tile, so that maps on disk need little memory."""
    import netCDF4  # slow to import

    dataset = dataset.copy()
    for layer in dataset.variables.values():
        if {"y", "x"} <= set(layer.dims):
            layer.encoding = layer.encoding | COMPRESSION | {"chunksizes": _tile_shape(layer, TILE)}
    if dataset.nbytes > AT_ONCE:
        dataset = dataset.chunk(y=4 * TILE, x=4 * TILE)
    cache = netCDF4.get_chunk_cache()
    netCDF4.set_chunk_cache(0)  # of each variable; every chunk is written once
    try:
        with (
            under_ascii_name(path) as plain,
            dask.config.set(scheduler="synchronous"),
            warnings.catch_warnings(),
        ):
            warnings.filterwarnings("ignore", "endian-ness")  # Zarr names the native order
            # NumPy 2.5 warns about netCDF4 1.7.4, the last release with wheels for macOS 14.
            warnings.filterwarnings("ignore", "Setting the shape", DeprecationWarning)
            dataset.to_netcdf(plain, engine="netcdf4")
    except RuntimeError as error:  # HDF5 reports a full disk in this way
        raise OSError(errno.EIO, str(error)) from None
    finally:
        netCDF4.set_chunk_cache(*cache)


def _tile_shape(layer: Variable, side: int) -> tuple[int, ...]:
    return tuple(max(min(n, side), 1) if dim in ("y", "x") else 1 for dim, n in layer.sizes.items())


def _as_stored(velocity: xr.Dataset) -> xr.Dataset:
    """Copy a dataset with its own dates, its format and the encodings of CF."""
    require_own_axes(velocity)
    dated = with_own_period(require_crs(velocity))
    return encode_as_cf(dated.assign_attrs({FORMAT_KEY: FORMAT}))


def _int16_encodings(velocity: xr.Dataset) -> dict[str, dict[str, Any]]:
    """Make Zarr encodings that store every variable in m/yr as int16, like ITS_LIVE.

    The step is the smallest that can represent the fastest ice; rounding errs by half a step.
    """
    fastest = {
        str(name): np.abs(variable).max()
        for name, variable in velocity.data_vars.items()
        if variable.attrs.get("units") == "meter/year"
    }
    encodings = {}
    for name, speed in xr.Dataset(fastest).compute().items():
        # "not greater" instead of "at most", so that an empty variable with maximum NaN fits.
        fitting = [step for step in FINE_STEPS if not speed > MAX_PACKED * step]
        step = fitting[0] if fitting else COARSE_STEP
        encodings[str(name)] = {
            "dtype": "int16",
            "scale_factor": step,
            "_FillValue": np.int16(FILL),
        }
    return encodings
