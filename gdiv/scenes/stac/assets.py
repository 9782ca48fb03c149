"""Load the assets of scenes lazily on a grid, classify their masks, and estimate their bytes.

Pixels on the grid are cropped and never resampled; others are resampled once. Files are read in
whole blocks.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import mean
from typing import Any
from urllib.parse import quote

import numpy as np
import numpy.typing as npt
import rasterio
import xarray as xr
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling
from rasterio.errors import RasterBlockError
from rasterio.warp import transform_bounds

from gdiv.catalog import Source
from gdiv.scenes.files.connections import connection_options
from gdiv.scenes.files.locations import access_note, bucket_options, stored_file
from gdiv.scenes.files.rasters import (
    OTHER_DRIVERS,
    is_void,
    open_raster,
    own_certificates,
)
from gdiv.scenes.files.reprojection import CHUNK, first_with_data, load_aligned, read_aligned
from gdiv.scenes.files.signing import sign_link
from gdiv.scenes.grid import dictionary, grid_crs, pixel_centres, read_epsg
from gdiv.scenes.stac.items import OVERVIEW, OWN_SCALE, RESAMPLED, parts_of, read_scaling

#: Classes of Sentinel-2's scene classification (SCL) that show the ground: shadowed terrain (2),
#: vegetation, bare ground, water and unclassified (4 to 7), snow and ice (11). No data, saturated,
#: cloud shadow, cloud and cirrus do not.
SCL_CLEAR = (2, 4, 5, 6, 7, 11)
SCL_SNOW = 11
SCL_SHADE = 2
SCL_WATER = 6
#: Bits of hidden ground, of snow and of water. In Landsat's qa_pixel, fill, dilated cloud, cirrus,
#: cloud and cloud shadow hide the ground; in the Fmask of HLS, cloud, adjacent to cloud, and cloud
#: shadow. The user guide of HLS 2.0 lists the bits.
BITS = {"qa_pixel": (0b11111, 1 << 5, 1 << 7), "fmask": (0b1110, 1 << 4, 1 << 5)}
#: Values for no data in masks, by kind.
MASK_VOID = {"scl": 0, "qa_pixel": 1, "fmask": 255, "udm2": 0}
#: Bands of Planet's udm2 that show the ground: clear, and snow, which does not count as clear
#: there. The number of the band is the class of a pixel.
UDM2_CLEAR = 1
UDM2_SNOW = 2
#: Side of a block of Sentinel-2 in the archives, pixels.
BLOCK = 1024
#: Approximate bytes per pixel of a compressed band, and of its mask.
BAND_BYTES = 1.5
MASK_BYTES = 0.05
#: Files of an asset whose headers are read.
SAMPLED = 5
#: Bytes that GDAL reads to open a file.
HEADER = 2**14
#: Stands for a projection without an EPSG code, in which stackstac can list but not read scenes.
NO_CODE = 4326


def load_asset(
    items: list[dict[str, Any]],
    source: Source,
    role: str,
    grid: GeoBox,
    stack: xr.DataArray | None = None,
) -> xr.DataArray:
    """Load the digital numbers ``(time, y, x)`` of "image", "mask" or a colour, lazily.

    A mask is uint16, others are float32 with NaN for no data. Where tiles overlap, the first with
    data is used. Items that `scene_items` has not marked as resampled take the nearest neighbour.
    A `stack` of all tiles, made with `describe_stack`, supplies those that it reads correctly.
    """
    tiles = [tile for item in items for tile in parts_of(item)]
    layers = _load_tiles(tiles, source, role, grid, stack)
    if len(tiles) == len(items):
        return layers
    import stackstac  # slow to import, as in `_load_alike`

    void = void_of_role(source, role)
    scenes = []
    start = 0
    for item in items:
        count = len(parts_of(item))
        scene = layers[start : start + count]
        joined = stackstac.mosaic(scene, dim="time", reverse=True, nodata=void)
        scenes.append(joined.expand_dims("time"))
        start += count
    return xr.concat(scenes, "time", coords="minimal", compat="override")


def read_asset(
    item: dict[str, Any], source: Source, role: str, grids: Sequence[GeoBox]
) -> list[npt.NDArray[Any]]:
    """Read the numbers of `load_asset` for one scene now; its graph takes longer than the read."""
    tiles = [_read_tile(tile, source, role, grids) for tile in parts_of(item)]
    void = void_of_role(source, role)
    return [first_with_data(parts, void) for parts in zip(*tiles, strict=True)]


def _read_tile(
    tile: dict[str, Any], source: Source, role: str, grids: Sequence[GeoBox]
) -> list[npt.NDArray[Any]]:
    asset = tile["assets"][_name_of_role(source, role)]
    link, band = asset["href"], int(asset.get("gdiv:band", 1))
    options = _access_options(link)
    link = sign_link(link) if source.signing == "planetary-computer" else link
    if role == "mask":
        return read_classes(link, source.mask_kind, band, grids, options)
    how = _choose_resampling(tile, role)
    fill = float(asset.get("gdiv:nodata", 0))
    parts = read_aligned(link, band, grids, np.nan, how, options, fill, OVERVIEW in tile)
    if source.nodata:  # zero is no data already
        parts = [np.where(part == source.nodata, np.nan, part) for part in parts]
    if asset.get(OWN_SCALE):
        gain, shift = _own_scale(asset, source)
        parts = [part * gain + shift for part in parts]
    return parts


def read_classes(
    file: str, kind: str, band: int, grids: Sequence[GeoBox], options: dict[str, str] | None = None
) -> list[npt.NDArray[np.uint16]]:
    """Read a classification of a kind in `MASK_VOID` on some grids, as one band of classes."""
    read = partial(read_aligned, file, grids=grids, nodata=MASK_VOID[kind], settings=options)
    if kind != "udm2":
        return [part.astype(np.uint16) for part in read(band)]
    parts = zip(read(UDM2_CLEAR), read(UDM2_SNOW), strict=True)
    return [np.where(snow == 1, UDM2_SNOW, clear == 1).astype(np.uint16) for clear, snow in parts]


def _name_of_role(source: Source, role: str) -> str:
    assets: dict[Any, str | None] = {"image": source.image, "mask": source.mask, **source.colour}
    return assets[role] or ""


def _access_options(link: str) -> dict[str, str]:
    return bucket_options(link) | connection_options(link) | own_certificates()


def _load_tiles(
    tiles: list[dict[str, Any]], source: Source, role: str, grid: GeoBox, stack: xr.DataArray | None
) -> xr.DataArray:
    loaded = []
    order: list[int] = []
    asset = _name_of_role(source, role)
    groups = defaultdict(list)
    for index, tile in enumerate(tiles):
        options = bucket_options(tile["assets"][asset]["href"])
        groups[bool(tile.get(RESAMPLED)), *options.items()].append(index)
    for group in groups.values():
        # The stack has the resampling and the access of the first tile.
        given = stack[group] if stack is not None and 0 in group else None
        alike = _load_alike([tiles[index] for index in group], source, role, grid, given)
        if role != "mask":
            alike = _without_nodata(alike, source.nodata)
            alike = _on_scale(alike, [tiles[index]["assets"][asset] for index in group], source)
        # Some readers add times, or round coordinates differently.
        loaded.append(alike.drop_vars("time", errors="ignore").assign_coords(pixel_centres(grid)))
        order += group
    if len(loaded) == 1:
        return loaded[0]
    return xr.concat(loaded, "time", coords="minimal", compat="override")[np.argsort(order)]


def _load_alike(
    tiles: list[dict[str, Any]], source: Source, role: str, grid: GeoBox, stack: xr.DataArray | None
) -> xr.DataArray:
    asset = _name_of_role(source, role)
    epsg = grid_crs(grid).epsg
    is_udm2 = role == "mask" and source.mask_kind == "udm2"
    if epsg is None or is_udm2 or any(_is_unusual(tile, asset, source) for tile in tiles):
        return _load_without_stackstac(tiles, source, role, grid)
    if stack is None:
        import stackstac  # it imports a web server, and commands on local scenes need neither

        placed, options = describe_stack(tiles, source, role, grid)
        where = {
            "epsg": epsg,
            "resolution": abs(grid.resolution.x),
            "bounds": grid.boundingbox.bbox,
        }
        stack = stackstac.stack(placed, [asset], chunksize=CHUNK, **where, **options)
    return stack[:, 0].reset_coords(drop=True).drop_attrs()


def describe_stack(
    tiles: list[dict[str, Any]], source: Source, role: str, grid: GeoBox
) -> tuple[list[dict[str, Any]], dict[str, Any]]:
    """Make the items and the options with which stackstac reads tiles like the first one."""
    from gdiv.scenes.stac.readers import GDAL_ENVIRONMENT, GuardedReader, SigningReader

    asset = _name_of_role(source, role)
    void = void_of_role(source, role)
    access = _access_options(tiles[0]["assets"][asset]["href"])
    epsg = grid_crs(grid).epsg or NO_CODE
    names = {asset, *source.colour.values()}  # one call may read the colours too
    return [_with_grid(tile, names, grid, epsg) for tile in tiles], {
        "snap_bounds": False,  # the grid is pinned already; snapping assumes an origin of zero
        "dtype": void.dtype,
        "fill_value": void,
        "rescale": False,
        "resampling": _choose_resampling(tiles[0], role),
        "xy_coords": "center",
        "sortby_date": False,
        "gdal_env": GDAL_ENVIRONMENT.updated(always=access),
        "reader": SigningReader if source.signing == "planetary-computer" else GuardedReader,
    }


def _load_without_stackstac(
    tiles: list[dict[str, Any]], source: Source, role: str, grid: GeoBox
) -> xr.DataArray:
    assets = [tile["assets"][_name_of_role(source, role)] for tile in tiles]
    files = [asset["href"] for asset in assets]
    options = _access_options(files[0])
    if source.signing == "planetary-computer":  # by GDAL, whenever it opens a file
        files = [f"/vsicurl?pc_url_signing=yes&url={quote(file, safe='')}" for file in files]
    fills = [float(asset.get("gdiv:nodata", 0)) for asset in assets]
    void = void_of_role(source, role)
    resampling = _choose_resampling(tiles[0], role)
    settings = (grid, void.dtype, void, resampling, options, fills, OVERVIEW in tiles[0])
    if role == "mask" and source.mask_kind == "udm2":
        return load_udm2(files, *settings)
    return load_aligned(files, [int(asset.get("gdiv:band", 1)) for asset in assets], *settings)


def _choose_resampling(tile: dict[str, Any], role: str) -> Resampling:
    """Classes cannot be interpolated."""
    return Resampling.cubic if tile.get(RESAMPLED) and role != "mask" else Resampling.nearest


def load_udm2(files: list[str], *settings: Any) -> xr.DataArray:
    """Load Planet's masks as one band of classes, with the settings of `load_aligned`."""
    clear, snow = (
        load_aligned(files, [band] * len(files), *settings) for band in (UDM2_CLEAR, UDM2_SNOW)
    )
    return (clear == 1).astype(clear.dtype).where(snow != 1, clear.dtype.type(UDM2_SNOW))


def _is_unusual(item: dict[str, Any], asset: str, source: Source) -> bool:
    """Check whether stackstac cannot read an asset.

    stackstac only supports projections with an EPSG code, plain files of one band and one fill
    value for all scenes, and it applies string formatting to links.
    """
    fields = item["assets"][asset]
    path = Path(fields["href"])
    return (
        read_epsg(item) is None
        or OVERVIEW in item
        or "gdiv:band" in fields
        or fields.get("gdiv:nodata", 0) not in (0, source.nodata)
        or "{" in fields["href"]
        or path.suffix.lower() in OTHER_DRIVERS
        or stored_file(path) != path
    )


def _on_scale(numbers: xr.DataArray, assets: list[dict[str, Any]], source: Source) -> xr.DataArray:
    """Convert the numbers of scenes with a scale of their own to the scale of the source."""
    if not any(asset.get(OWN_SCALE) for asset in assets):
        return numbers
    gain, shift = np.transpose([_own_scale(asset, source) for asset in assets])[..., None, None]
    return numbers.copy(data=numbers.data * gain + shift)


def _own_scale(asset: dict[str, Any], source: Source) -> npt.NDArray[np.float32]:
    """Gain and shift from the numbers of an asset to those of its source."""
    common = 0 if isinstance(source.offset, str) else source.offset
    scale, offset = read_scaling(asset)
    scaling = scale or source.scale, 0 if offset is None else offset - common
    return (np.array(scaling) / source.scale).astype(np.float32)


def _without_nodata(numbers: xr.DataArray, nodata: float) -> xr.DataArray:
    """Replace pixels without data with NaN, in one task per block."""

    def replace(block: Any) -> Any:
        return np.where(is_void(block, nodata), np.float32(np.nan), block)

    return numbers.copy(data=numbers.data.map_blocks(replace, dtype=np.float32))


def void_of_role(source: Source, role: str) -> Any:
    """Return the value without data of an asset, as a NumPy scalar of the type of its numbers."""
    return np.uint16(MASK_VOID[source.mask_kind]) if role == "mask" else np.float32("nan")


def _with_grid(item: dict[str, Any], names: set[str], grid: GeoBox, epsg: int) -> dict[str, Any]:
    """Copy an item with the extent of the grid as its position.

    stackstac reads the position of pixels from their file. By that of the item, it only skips files
    outside the grid, but it cannot read a proj:code, or a bbox with heights or across 180 degrees.
    """
    position = {"proj:epsg": epsg, "proj:bbox": list(grid.boundingbox)}
    position |= dict.fromkeys(("proj:transform", "proj:shape"))
    # Digital numbers are not scaled here, but stackstac rejects an empty list of bands.
    assets = dict(item["assets"])
    for name in names & assets.keys():
        assets[name] = dictionary(assets[name]) | position | {"raster:bands": None}
    properties = {"datetime": None} | item["properties"] | position
    return item | {"properties": properties, "assets": assets}


def classify(mask: npt.NDArray[Any], kind: str) -> tuple[npt.NDArray[np.bool_], ...]:
    """Mark the clear, the snow or ice, and the water pixels of a mask of a kind in `MASK_VOID`."""
    if kind == "scl":
        return np.any([mask == each for each in SCL_CLEAR], 0), mask == SCL_SNOW, mask == SCL_WATER
    if kind == "udm2":
        return mask > 0, mask == UDM2_SNOW, np.zeros(mask.shape, bool)
    hidden, snow, water = BITS[kind]
    return (mask & hidden) == 0, (mask & snow) != 0, (mask & water) != 0


def typical_bytes(grid: GeoBox) -> float:
    """Estimate the bytes of one band of a large scene, for an average position of its blocks."""
    return float((grid.width + BLOCK) * (grid.height + BLOCK) * BAND_BYTES)


def asset_bytes(
    items: list[dict[str, Any]],
    asset: str,
    source: Source,
    grid: GeoBox,
    parts: Sequence[GeoBox] = (),
) -> float:
    """Estimate the mean bytes that are transferred to read an asset; zero if no item has it.

    The sizes of blocks are read from the headers of a few files. If these need credentials or
    cannot be read, typical blocks are assumed. With `parts` of the grid, only these are read.
    """
    assets = (dictionary(item["assets"].get(asset)) for item in items)
    links = [fields["href"] for fields in assets if isinstance(fields.get("href"), str)]
    if not links:
        return 0.0
    if not any(map(access_note, links)):
        sample = links[:: max(len(links) // SAMPLED, 1)][:SAMPLED]
        with suppress(Exception):  # any server or file may fail; JPEG 2000 states no sizes
            return mean(
                _measure_blocks(link, source, parts or [grid], OVERVIEW in items[0])
                for link in sample
            )
    return typical_bytes(grid) * (MASK_BYTES / BAND_BYTES if asset == source.mask else 1)


def _measure_blocks(link: str, source: Source, grids: Sequence[GeoBox], overview: bool) -> int:
    """Bytes of the header of a GeoTIFF and of its blocks that some grids touch."""
    if source.signing == "planetary-computer":
        link = sign_link(link)
    with (
        rasterio.Env(**bucket_options(link)),
        open_raster(link, overview=overview) as file,
    ):
        if file.driver != "GTiff":
            raise RasterBlockError(file.driver)
        blocks: set[tuple[int, ...]] = set()
        for grid in grids:
            bounds = transform_bounds(grid_crs(grid).to_wkt(), file.crs, *grid.boundingbox)
            window = file.window(*bounds).crop(*file.shape)
            axes = zip(window.toranges(), file.block_shapes[0], strict=True)
            spans = [range(int(a // side), math.ceil(b / side)) for (a, b), side in axes]
            blocks.update(itertools.product(*spans))
        # Empty blocks of a sparse file have no size.
        sizes = (
            file.get_tag_item(f"BLOCK_SIZE_{column}_{row}", "TIFF", bidx=1) or 0
            for row, column in blocks
        )
        return HEADER + sum(map(int, sizes))
