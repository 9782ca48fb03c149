"""Write products as Zarr, netCDF, cloud-optimised GeoTIFF, GeoPackage and STAC item."""

import errno
import io
import shutil
import warnings
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import dask
import geopandas as gpd
import numpy as np
import pyproj
import pystac
import rasterio
import rasterio.shutil
import rioxarray  # noqa: F401  (registers .rio)
import shapely.geometry
import xarray as xr
from pystac.extensions.file import FileExtension
from pystac.extensions.projection import ProjectionExtension
from rasterio.io import MemoryFile

from gdiv.base.files import ZARR_ROOT, hash_file
from gdiv.base.formats import FORMAT, FORMAT_KEY
from gdiv.base.installation import __version__
from gdiv.base.safe_writing import replacing, under_ascii_name, write_json
from gdiv.maps.periods import format_period, own_periods, period_attributes, with_own_period
from gdiv.maps.products import CHANGE_LAYERS, FILL, MARKING_LAYERS, encode_as_cf
from gdiv.scenes.grid import box_polygon, require_crs
from gdiv.scenes.stac_items import SYNTHETIC

#: Attributes repeated in every file.
REPEATED_ATTRIBUTES = (
    "title", "description", "synthetic", "source", "licence", "date_start", "date_end", "matcher",
    "resampled", "preview", "part_of_year",
)  # fmt: skip
#: TIFF tags of attributes; other attributes become tags of the same name.
TIFF_TAGS = {
    "title": "TIFFTAG_DOCUMENTNAME",
    "description": "TIFFTAG_IMAGEDESCRIPTION",
    "source": "TIFFTAG_SOFTWARE",
}
#: Layers written as GeoTIFFs by default.
DEFAULT_LAYERS = (
    "v", "vx", "vy", "v_east", "v_north",
    "v_error", "vx_error", "vy_error", "v_east_error", "v_north_error", "flags",
    *CHANGE_LAYERS,
)  # fmt: skip
#: Files of a product, and all that `write_product` may write.
STORE = "velocity.zarr"
ITEM = "item.json"
PRODUCT_FILES = (*(f"{layer}.tif" for layer in (*DEFAULT_LAYERS, *MARKING_LAYERS)), STORE, ITEM)
#: Files of which every Zarr store has one.
STORE_FILES = (".zgroup", ZARR_ROOT)
#: Side of a tile of a GeoTIFF and of a chunk of netCDF, pixels.
TILE = 512
#: Cache of GDAL, bytes; by default it takes a twentieth of the machine's memory.
GDAL_CACHE = 64 * 2**20
#: Options of the copy in memory. The final file has all its tiles, since libtiff needs them.
SPARSE = {"sparse_ok": True, "bigtiff": "if_safer"}
#: Compression of netCDF; higher levels gain little.
COMPRESSION = {"zlib": True, "complevel": 1, "shuffle": True, "contiguous": False}
#: Maximum packed value.
MAX_PACKED = 32000
#: Packing steps of velocities, m/yr. The last one is used for any faster ice.
FINE_STEPS = (0.01, 0.1, 1.0)
COARSE_STEP = 10.0
PROCESSING = "https://stac-extensions.github.io/processing/v1.2.0/schema.json"
#: Multihash prefix of a SHA-256 checksum: function 0x12, length 0x20.
SHA256_PREFIX = "1220"


def write_product(
    product: xr.Dataset,
    folder: Path,
    identifier: str,
    packed: bool = False,
    stored: Path | None = None,
) -> list[Path]:
    """Write a product as GeoTIFFs, a Zarr store and a STAC item, and return their paths.

    If the product is already `stored` as Zarr, that store is copied.
    """
    upright = north_up(product)
    layers = write_geotiffs(upright, folder)
    if stored:
        with replacing(folder / STORE) as partial:
            shutil.copytree(stored, partial)
    else:
        write_zarr(product, folder / STORE, packed)
    return [folder / STORE, *layers, write_stac_item(upright, layers, identifier, folder)]


def north_up(product: xr.Dataset) -> xr.Dataset:
    """Arrange a dataset as an image: ``y`` and ``x`` are the last dimensions, and ``y`` falls."""
    product = product.transpose(..., "y", "x", missing_dims="ignore")
    if "y" in product.indexes and product.y[0] < product.y[-1]:
        return product.isel(y=slice(None, None, -1))
    return product


def write_geotiffs(
    product: xr.Dataset, folder: str | Path, names: Sequence[str] | None = None
) -> list[Path]:
    """Write one cloud-optimised GeoTIFF ``{name}.tif`` per variable; NaN is no data.

    Several years become bands, each with its dates. Overviews are subsampled, not
    averaged: a mean of speeds is not the speed of the mean.
    """
    folder = Path(folder)
    if folder.suffix.lower() in (".tif", ".tiff"):
        raise ValueError(f"each variable becomes a file; pass a folder, not {folder.name}")
    folder.mkdir(parents=True, exist_ok=True)
    product = with_own_period(require_crs(product))
    tags = _tiff_tags(product)
    paths = []
    if names is None:
        is_year = "year" in product.coords and own_periods(product) is not None
        usual = (*DEFAULT_LAYERS, "count") if is_year else DEFAULT_LAYERS
        names = [name for name in usual if name in product]
        names += [name for name in MARKING_LAYERS if name in product and (product[name] == 1).any()]
    for name in names:
        path = folder / f"{name}.tif"
        layer = _with_dated_bands(product, name)
        for key in ("_FillValue", "dtype", "scale_factor", "add_offset"):
            layer.encoding.pop(key, None)  # encoding of the store from which it was read
        if np.issubdtype(layer.dtype, np.floating):
            layer = layer.rio.write_nodata(np.nan)
        _write_geotiff(layer, tags, path)
        paths.append(path)
    return paths


def _write_geotiff(layer: xr.DataArray, tags: dict[str, Any], path: Path) -> None:
    """Write tile by tile, so that a large map on disk takes only the memory of its ice.

    GDAL makes a cloud-optimised file only as a copy of another. Both are made in memory, because
    GDAL reports no error if a file cannot be written to its end, as on a full disk.
    """
    tiles = {"tiled": True, "blockxsize": TILE, "blockysize": TILE, "interleave": "band"}
    with rasterio.Env(GDAL_CACHEMAX=GDAL_CACHE), MemoryFile() as plain, MemoryFile() as final:
        layer.rio.to_raster(
            plain.name,
            driver="GTiff",
            tags=tags,
            windowed=layer.chunks is None,  # each window would compute its chunks again
            compress="none" if layer.dtype.kind == "f" else "zstd",  # flags have no empty tiles
            **tiles,
            **SPARSE,
        )
        options = {"compress": "deflate", "overview_resampling": "nearest", "bigtiff": "if_safer"}
        rasterio.shutil.copy(plain.name, final.name, driver="COG", **options)
        with replacing(path) as partial:
            partial.write_bytes(final.getbuffer())


def _tiff_tags(product: xr.Dataset) -> dict[str, Any]:
    """Make the tags that all GeoTIFFs of a product have."""
    return {
        TIFF_TAGS.get(key, key.upper()): product.attrs[key]
        for key in (*REPEATED_ATTRIBUTES, "travel_years")
        if key in product.attrs
    } | {FORMAT_KEY.upper(): FORMAT}


def _with_dated_bands(product: xr.Dataset, name: str) -> xr.DataArray:
    """Copy a variable; if it has several maps, add a description and tags for each band."""
    layer = product[name].copy(deep=False)
    periods = own_periods(layer.to_dataset(name="layer"))
    if periods is None or layer.ndim == 2:
        return layer
    bands = list(zip(*periods, strict=True))
    title = layer.attrs.get("long_name", name)
    tags = [period_attributes(*band) for band in bands]
    return layer.assign_attrs(
        long_name=tuple(f"{title}, {format_period(*band)}" for band in bands),
        band_tags=[{key.upper(): date for key, date in dates.items()} for dates in tags],
    )


def write_netcdf(dataset: xr.Dataset, path: str | Path) -> Path:
    """Write a netCDF file that follows CF-1.8, completely or not at all."""
    path = Path(path)
    if path.is_dir():
        raise IsADirectoryError(f"{path} is a folder; name a file, such as {path / 'velocity.nc'}")
    path.parent.mkdir(parents=True, exist_ok=True)
    write_compressed(_as_stored(dataset), path)
    return path


def write_compressed(dataset: xr.Dataset, path: Path) -> None:
    """Write netCDF-4 tile by tile, so that maps on disk need little memory."""
    import netCDF4  # slow to import

    dataset = dataset.copy()
    for layer in dataset.variables.values():
        if {"y", "x"} <= set(layer.dims):
            tile = {dim: min(n, TILE) if dim in ("y", "x") else 1 for dim, n in layer.sizes.items()}
            layer.encoding = layer.encoding | COMPRESSION | {"chunksizes": tuple(tile.values())}
    cache = netCDF4.get_chunk_cache()
    netCDF4.set_chunk_cache(0)  # of each variable; every chunk is written once
    try:
        with (
            replacing(path) as partial,
            under_ascii_name(partial) as plain,
            dask.config.set(scheduler="synchronous"),
            warnings.catch_warnings(),
        ):
            warnings.filterwarnings("ignore", "endian-ness")  # Zarr names the native order
            dataset.chunk(y=4 * TILE, x=4 * TILE).to_netcdf(plain, engine="netcdf4")
    except RuntimeError as error:  # HDF5 reports a full disk in this way
        raise OSError(errno.EIO, str(error)) from None
    finally:
        netCDF4.set_chunk_cache(*cache)


def _as_stored(dataset: xr.Dataset) -> xr.Dataset:
    """Copy a dataset with its own dates, its format and the encodings of CF."""
    dated = with_own_period(require_crs(dataset))
    return encode_as_cf(dated.assign_attrs({FORMAT_KEY: FORMAT}))


def write_zarr(dataset: xr.Dataset, path: str | Path, packed: bool = False) -> Path:
    """Write a Zarr store of format 2, completely or not at all; an existing store is replaced.

    `packed` rounds velocities to int16 (`int16_encoding`), which takes less than half the space.
    """
    path = Path(path)
    require_replaceable(path)
    dataset = _as_stored(dataset)
    if packed:
        for name, encoding in int16_encoding(dataset).items():
            # An encoding passed to `to_zarr` would discard the grid mapping.
            dataset[name].encoding |= encoding
    with replacing(path) as partial:
        dataset.to_zarr(partial, mode="w", consolidated=True, zarr_format=2)
    return path


def require_replaceable(path: Path) -> None:
    """Raise a `FileExistsError` if a new store would replace anything but a store."""
    content = {each.name for each in path.iterdir()} if path.is_dir() else set()
    if path.is_file() or (content and content.isdisjoint(STORE_FILES)):
        raise FileExistsError(
            f"{path} exists and is not a Zarr store; choose another name, such as "
            f"{path.with_name('velocity.zarr')}"
        )


def int16_encoding(dataset: xr.Dataset) -> dict[str, dict[str, Any]]:
    """Make Zarr encodings that store every variable in m/yr as int16, like ITS_LIVE.

    The step is the smallest that can represent the fastest ice; rounding errs by half a step.
    """
    fastest = {
        str(name): np.abs(variable).max()
        for name, variable in dataset.data_vars.items()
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


def write_stac_item(
    product: xr.Dataset, layers: Sequence[Path], identifier: str, folder: Path
) -> Path:
    """Write ``item.json`` for GeoTIFFs, with relative links so that the folder can be moved."""
    product = with_own_period(require_crs(product))
    if "date_start" not in product.attrs:
        raise ValueError(
            "a STAC item needs the dates of the velocity; average years with "
            ".gdiv.mean_over_time(), which keeps them"
        )
    box = product.rio.transform_bounds(4326)
    dates = f"{product.attrs['date_start']} {product.attrs['date_end']}"
    scenes = product.attrs.get("scenes", product.attrs.get("scene_dates", dates))
    lineage = f"{product.attrs.get('matcher', '')} of scenes {scenes}"
    item = pystac.Item(
        id=identifier,
        geometry=shapely.geometry.mapping(box_polygon(box)),
        bbox=list(box),
        datetime=None,
        start_datetime=datetime.fromisoformat(product.attrs["date_start"]).replace(tzinfo=UTC),
        end_datetime=datetime.fromisoformat(product.attrs["date_end"]).replace(tzinfo=UTC),
        properties={
            "title": product.attrs["title"],
            **{name: product.attrs[name] for name in ["description"] if name in product.attrs},
            **({SYNTHETIC: True} if product.attrs.get("synthetic") == "true" else {}),
            "processing:software": {"gdiv": __version__},
            "processing:lineage": lineage,
            FORMAT_KEY: FORMAT,
        },
        stac_extensions=[PROCESSING],
    )
    epsg = product.rio.crs.to_epsg()
    projection = ProjectionExtension.ext(item, add_if_missing=True)
    projection.apply(
        epsg=epsg,
        wkt2=None if epsg else pyproj.CRS.from_user_input(product.rio.crs).to_wkt(),
        shape=[product.sizes["y"], product.sizes["x"]],
        transform=list(product.rio.transform())[:6],
    )
    for path in layers:
        _add_layer(item, path, folder, product[path.stem])
    target = folder / ITEM
    write_json(target, item.to_dict(include_self_link=False))
    return target


def _add_layer(item: pystac.Item, path: Path, folder: Path, layer: xr.DataArray) -> None:
    name = path.stem
    band = {"data_type": str(layer.dtype), "unit": layer.attrs.get("units", "")}
    if np.issubdtype(layer.dtype, np.floating):
        band["nodata"] = "nan"
    title = layer.attrs.get("long_name", layer.attrs.get("standard_name", name))
    asset = pystac.Asset(
        href=f"./{path.relative_to(folder).as_posix()}",
        title=title,
        media_type=pystac.MediaType.COG,
        roles=["data"],
        extra_fields=band,
    )
    item.add_asset(name, asset)
    checksum = SHA256_PREFIX + hash_file(path)
    FileExtension.ext(asset, add_if_missing=True).apply(checksum=checksum, size=path.stat().st_size)


def write_shapes(shapes: gpd.GeoDataFrame, path: Path, driver: str, layer: str = "") -> None:
    """Write a vector file completely or not at all; its `layer` is by default named after it."""
    content = io.BytesIO()  # as for GeoTIFFs, so that a failure is an OSError
    shapes.to_file(content, driver=driver, layer=layer or path.stem)
    with replacing(path) as partial:
        partial.write_bytes(content.getbuffer())
