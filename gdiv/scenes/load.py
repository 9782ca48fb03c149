"""Read pixels: one lazy call of stackstac, for the files of folders, pairs and archives alike.

All sources describe their scenes in one *table of files*, with a row for each tile and band:

=================  ==========================================================================
``id``             name of the file, or identifier of its item
``time``           time of acquisition, UTC
``orbit``          relative orbit; 0 where it is unknown
``baseline``       processing baseline of Sentinel-2; NaN where it is unknown
``band``           name of the band, or a key of `gdiv.scenes.sensors.CLASSES`
``link, number``   path or URL, and the number of the band in that file
``grid``           position of the stored pixels
``nodata``         value without data; NaN to use the value or the mask of the file
``scale, offset``  reflectance is the number times the scale plus the offset
``scene``          identifier that the tiles of one acquisition share
=================  ==========================================================================

stackstac reads one band of a file that has an EPSG code. Each row is therefore given to it as a
short VRT of GDAL, which selects the band and states its position.
"""

from collections.abc import Mapping, Sequence
from typing import Any
from xml.sax.saxutils import escape

import dask.array as da
import numpy as np
import rasterio
from affine import Affine
from odc.geo.geobox import GeoBox
from rasterio.enums import Resampling

from gdiv.base.errors import InputError
from gdiv.pixels.arrays import Image
from gdiv.scenes.grid import crs_name, grid_crs
from gdiv.scenes.placing import ANY_PLANE, in_projection, map_pixels
from gdiv.scenes.rasters import LOCAL_OPTIONS, gdal_name, is_remote
from gdiv.scenes.sensors import CLASSES

#: A row of the table of files.
File = Mapping[Any, Any]

#: Side of a chunk, pixels.
CHUNK = 512

#: Values with which programs fill pixels without data, beside zero.
FILL_VALUES = (-9999, -99999, -32768, -(2**31), float(np.finfo(np.float32).min))

VRT = """<VRTDataset rasterXSize="{grid.width}" rasterYSize="{grid.height}">
<SRS>{crs}</SRS><GeoTransform>{transform}</GeoTransform>
<VRTRasterBand dataType="Float32" band="1">
<NoDataValue>{void!r}</NoDataValue><HideNoDataValue>{is_cut:d}</HideNoDataValue>{sources}
</VRTRasterBand></VRTDataset>"""

SOURCE = """<ComplexSource resampling="{resampling}">
<SourceFilename shared="0">{name}</SourceFilename><SourceBand>{number}</SourceBand>{options}
</ComplexSource>"""

WINDOW = """<SrcRect xOff="{0.c!r}" yOff="{0.f!r}" xSize="{1!r}" ySize="{2!r}"/>
<DstRect xOff="0" yOff="0" xSize="{3.width}" ySize="{3.height}"/>"""


def read_numbers(
    files: Sequence[File],
    grid: GeoBox,
    chunks: Any = CHUNK,
    options: Mapping[str, str] = LOCAL_OPTIONS,
) -> da.Array:
    """Open the numbers of one band lazily, as float32 (file, y, x) with NaN for no data.

    Pixels that lie on the grid are only cropped; others are resampled once. `options` are
    settings of GDAL.
    """
    import stackstac  # it takes half a second, and commands that read no pixel do not need it

    is_classes = files[0]["band"] in CLASSES
    numbers = stackstac.stack(
        make_items(files, grid),
        assets=["image"],
        epsg=grid_crs(grid).epsg or ANY_PLANE,
        bounds=_bounds(grid),
        resolution=grid.affine.a,
        snap_bounds=False,
        resampling=Resampling.nearest if is_classes else Resampling.cubic,
        chunksize=chunks,
        dtype=np.dtype(np.float32),
        fill_value=np.float32("nan"),
        rescale=False,
        sortby_date=False,
        xy_coords=False,
        properties=False,
        band_coords=False,
        # A step without options would enter the last environment twice, and never leave it.
        gdal_env=stackstac.LayeredEnv({}, *[dict(options)] * 3),
        errors_as_nodata=(),  # by default, a missing file is an empty scene
    ).data[:, 0]
    voids = np.array(list_voids(files[0]), np.float32)
    return numbers.map_blocks(hide_voids, voids, meta=np.empty((0, 0, 0), np.float32))


def list_voids(file: File) -> list[float]:
    """List the values that mean no data in any file of a band; the first fills the gaps."""
    if file["band"] in CLASSES:
        return [CLASSES[file["band"]].void]
    return [file["void"]] if "void" in file else [0, *FILL_VALUES]


def hide_voids(numbers: Image, voids: Any) -> Image:
    """Replace some values, and infinite ones, with NaN."""
    return np.where(np.isin(numbers, voids) | np.isinf(numbers), np.float32("nan"), numbers)


def make_items(files: Sequence[File], grid: GeoBox) -> list[dict[str, Any]]:
    """Describe files as STAC items with the asset ``image``, as stackstac needs them.

    Parameters
    ----------
    files : sequence of mapping
        Rows of a table of files.
    grid : odc.geo.geobox.GeoBox
        Grid on which they are read.

    Returns
    -------
    list of dict
        One item for each row.
    """
    position = {"proj:epsg": grid_crs(grid).epsg or ANY_PLANE, "proj:bbox": _bounds(grid)}
    return [
        {
            "id": file["id"],
            "properties": {"datetime": file["time"].isoformat()},
            "assets": {"image": {"href": _describe(file, grid), **position}},
        }
        for file in files
    ]


def _bounds(grid: GeoBox) -> tuple[float, float, float, float]:
    step, _, left, _, _, top = grid.affine[:6]
    return left, top - step * grid.height, left + step * grid.width, top


def _describe(file: File, grid: GeoBox) -> str:
    """Write the VRT of a file. Where it can have the grid itself, stackstac need not warp it."""
    stored = in_projection(file["grid"] or grid, grid)  # an item may state no grid
    mapping = map_pixels(stored, grid)
    if mapping is not None and _can_cut(mapping, file):
        step, _, left, _, _, top = grid.affine[:6]
        shown = GeoBox(grid.shape, Affine(step, 0, left, 0, -step, top), grid.crs)
        window = WINDOW.format(mapping, mapping.a * grid.width, mapping.e * grid.height, grid)
    else:
        shown, window = stored, ""

    nodata = f"<NODATA>{file['nodata']!r}</NODATA>"
    hidden = "<UseMaskBand>true</UseMaskBand>" if np.isnan(file["nodata"]) else nodata
    layers = {file["number"]: hidden}
    if file["band"] == "udm2":  # the band of snow is drawn over that of clear ground
        layers[CLASSES["udm2"].snow] = "<NODATA>0</NODATA><ScaleRatio>2</ScaleRatio>"
    sources = (
        SOURCE.format(
            # stackstac takes braces in a link for fields of a format.
            name=escape(gdal_name(file["link"]), {"{": "&#123;", "}": "&#125;"}),
            number=number,
            options=window + options,
            resampling="nearest" if file["band"] in CLASSES else "average",
        )
        for number, options in layers.items()
    )
    return VRT.format(
        grid=shown,
        crs=escape(_name_crs(shown, grid, file["id"])),
        transform=", ".join(repr(float(each)) for each in shown.affine.to_gdal()),
        void=float(list_voids(file)[0]),
        is_cut=bool(window),
        sources="".join(sources),
    )


def _can_cut(mapping: Affine, file: File) -> bool:
    """Check whether the pixels of a grid are those of a file, of its overview, or its classes."""
    if mapping.b or mapping.d or mapping.a <= 0 or mapping.e <= 0:
        return False
    is_whole = all(float(each).is_integer() for each in mapping[:6])
    is_same = is_whole and mapping.a == mapping.e == 1
    is_overview = is_remote(file["link"]) and min(mapping.a, mapping.e) >= 2
    return is_same or is_overview or file["band"] in CLASSES


def _name_crs(stored: GeoBox, grid: GeoBox, name: str) -> str:
    crs, wanted = grid_crs(stored), grid_crs(grid)
    if crs == wanted:
        return f"EPSG:{wanted.epsg or ANY_PLANE}"
    if wanted.epsg is None:
        raise InputError(
            f"{name} is in {crs_name(stored)}, and other scenes in {crs_name(grid)}, which has no "
            f"EPSG code; bring them into one projection: rio warp --resampling cubic --dst-crs CRS"
        )
    west, _, east, _ = stored.extent.boundingbox
    if crs.geographic and max(-west, east) > 180:
        return f"{rasterio.CRS.from_wkt(crs.to_wkt()).to_proj4()} +lon_wrap={(west + east) / 2:f}"
    return crs.to_wkt()
