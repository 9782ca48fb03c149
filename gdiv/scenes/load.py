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
``nodata``         value without data that the file does not state, or NaN
``scale, offset``  reflectance is the number times the scale plus the offset
``void``           optional: the only value without data, in place of zero and `FILL_VALUES`
``scene``          identifier that the tiles of one acquisition share
=================  ==========================================================================

stackstac reads one band of a file that has an EPSG code, and when it warps, its positions err by up
to a tenth of a pixel. Each row is therefore given to it as a short VRT of GDAL, which selects the
band and shows it on the grid.
"""

from collections.abc import Mapping, Sequence
from typing import Any
from xml.sax.saxutils import escape

import dask.array as da
import numpy as np
import pandas as pd
from affine import Affine
from odc.geo.geobox import GeoBox

from gdiv.pixels.arrays import Image
from gdiv.scenes.grid import grid_crs
from gdiv.scenes.placing import (
    ANY_PLANE,
    MAX_POSITION_ERROR,
    define_crs,
    in_projection,
    kernel_scales,
    map_pixels,
)
from gdiv.scenes.rasters import LOCAL_OPTIONS, gdal_name, is_remote
from gdiv.scenes.sensors import CLASSES

#: A row of the table of files.
File = Mapping[Any, Any]

#: Side of a chunk, pixels.
CHUNK = 512

#: Values with which programs fill pixels without data, beside zero.
FILL_VALUES = (-9999, -99999, -32768, -(2**31), float(np.finfo(np.float32).min))

#: One band with one value for its gaps. The position is only stated if it is that of the grid.
VRT = """<VRTDataset rasterXSize="{grid.width}" rasterYSize="{grid.height}">{position}
<VRTRasterBand dataType="Float32" band="1">
<NoDataValue>{void}</NoDataValue><HideNoDataValue>1</HideNoDataValue>{sources}
</VRTRasterBand></VRTDataset>"""

POSITION = "<SRS>EPSG:{epsg}</SRS><GeoTransform>{transform}</GeoTransform>"

SOURCE = """<ComplexSource resampling="{resampling}">
<SourceFilename shared="0">{name}</SourceFilename><SourceBand>{number}</SourceBand>{options}
</ComplexSource>"""

WINDOW = """<SrcRect xOff="{0.c!r}" yOff="{0.f!r}" xSize="{1!r}" ySize="{2!r}"/>
<DstRect xOff="0" yOff="0" xSize="{3.width}" ySize="{3.height}"/>"""

#: Makes gaps of NaN, infinities and `FILL_VALUES`, before a kernel mixes them into other pixels.
FILL_TO_VOID = "<LUT>-9999:{void},-9998:-9998,0:0,1e30:1e30,2e30:{void}</LUT>"

#: Such a VRT, resampled to the grid.
WARPED = """<VRTDataset subClass="VRTWarpedDataset"
rasterXSize="{grid.width}" rasterYSize="{grid.height}">{position}
<VRTRasterBand subClass="VRTWarpedRasterBand" dataType="Float32" band="1"/>
<GDALWarpOptions><ResampleAlg>{resampling}</ResampleAlg><WorkingDataType>Float32</WorkingDataType>
<Option name="INIT_DEST">{void}</Option><SourceDataset>{source}</SourceDataset>
<Option name="XSCALE">{XSCALE}</Option><Option name="YSCALE">{YSCALE}</Option>
<BandList><BandMapping src="1" dst="1">
<SrcNoDataReal>{void}</SrcNoDataReal></BandMapping></BandList>
<Transformer><ApproxTransformer><MaxError>{error}</MaxError><BaseTransformer><GenImgProjTransformer>
<SrcGeoTransform>{stored}</SrcGeoTransform><DstGeoTransform>{transform}</DstGeoTransform>
<ReprojectTransformer><ReprojectionTransformer>
<SourceSRS>{stored_crs}</SourceSRS><TargetSRS>{crs}</TargetSRS>
</ReprojectionTransformer></ReprojectTransformer>
</GenImgProjTransformer></BaseTransformer></ApproxTransformer></Transformer>
</GDALWarpOptions></VRTDataset>"""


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

    epsg = grid_crs(grid).epsg or ANY_PLANE
    step, _, left, _, _, top = grid.affine[:6]
    bounds = left, top - step * grid.height, left + step * grid.width, top
    position = {"proj:epsg": epsg, "proj:bbox": bounds}
    items = [
        {
            "id": file["id"],
            "properties": {"datetime": pd.Timestamp(file["time"]).isoformat()},
            "assets": {"image": {"href": _write_vrt(file, grid), **position}},
        }
        for file in files
    ]
    numbers = stackstac.stack(
        items,
        assets=["image"],
        epsg=epsg,
        bounds=bounds,
        resolution=step,
        snap_bounds=False,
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


def _write_vrt(file: File, grid: GeoBox) -> str:
    """Write the VRT that shows a file on a grid: cut where that is possible, or else warped."""
    stored = in_projection(file["grid"] or grid, grid)  # an item may state no grid
    void = float(list_voids(file)[0])
    step, _, left, _, _, top = grid.affine[:6]
    transform = _format_transform(Affine(step, 0, left, 0, -step, top))
    position = POSITION.format(epsg=grid_crs(grid).epsg or ANY_PLANE, transform=transform)

    mapping = map_pixels(stored, grid)
    if mapping is not None and _can_cut(mapping, file):
        window = WINDOW.format(mapping, mapping.a * grid.width, mapping.e * grid.height, grid)
        return VRT.format(
            grid=grid, position=position, void=void, sources=_write_sources(file, window)
        )

    is_classes = file["band"] in CLASSES
    sources = _write_sources(file, FILL_TO_VOID.format(void=void))
    return WARPED.format(
        grid=grid,
        position=position,
        resampling="NearestNeighbour" if is_classes else "Cubic",
        void=void,
        source=escape(VRT.format(grid=stored, position="", void=void, sources=sources)),
        error=MAX_POSITION_ERROR,
        stored=_format_transform(stored.affine),
        stored_crs=escape(define_crs(stored)),
        transform=transform,
        crs=escape(define_crs(grid)),
        **kernel_scales(stored, grid),
    )


def _write_sources(file: File, options: str) -> str:
    """Write the sources of a VRT: one band, without the gaps that its file or its row states."""
    number, nodata = file["number"], float(file["nodata"])
    if np.isnan(nodata):
        bands = {number: "<UseMaskBand>true</UseMaskBand>"}
    else:
        bands = {number: f"<NODATA>{nodata}</NODATA>"}
        if "void" not in file:  # GDAL then ignores the mask, so its gaps are drawn as zeros
            bands[f"mask,{number}"] = "<NODATA>255</NODATA><ScaleRatio>0</ScaleRatio>"
    if file["band"] == "udm2":  # the band of snow is drawn over that of clear ground
        bands[CLASSES["udm2"].snow] = "<NODATA>0</NODATA><ScaleRatio>2</ScaleRatio>"
    # stackstac takes braces in a link for fields of a format.
    name = escape(gdal_name(file["link"]), {"{": "&#123;", "}": "&#125;"})
    resampling = "nearest" if file["band"] in CLASSES else "average"
    return "".join(
        SOURCE.format(name=name, number=band, options=options + own, resampling=resampling)
        for band, own in bands.items()
    )


def _format_transform(transform: Affine) -> str:
    return ", ".join(str(float(each)) for each in transform.to_gdal())


def _can_cut(mapping: Affine, file: File) -> bool:
    """Check whether the pixels of a grid are those of a file, of its overview, or its classes."""
    if mapping.b or mapping.d or mapping.a <= 0 or mapping.e <= 0:
        return False
    is_whole = all(float(each).is_integer() for each in mapping[:6])
    is_same = is_whole and mapping.a == mapping.e == 1
    is_overview = is_remote(file["link"]) and min(mapping.a, mapping.e) >= 2
    return is_same or is_overview or file["band"] in CLASSES
