"""Open two images as a pair, or raise one clear error."""

import shutil
import zipfile

import dask.array as da
import geopandas as gpd
import numpy as np
import odc.geo.xr
import pytest
import rasterio
import rioxarray
import shapely
import xarray as xr
from affine import Affine
from moving_scenes import write
from odc.geo.geobox import GeoBox
from rasterio.transform import from_origin
from rasters import write_geotiff

import gdiv
from gdiv.base.errors import InputError

DATES = ("2020-08-01", "2021-08-01")
GRID = GeoBox((80, 96), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")


def write_image(path, values, left=340000.0, top=5090000.0, size=10.0, epsg=32632, **profile):
    transform = profile.pop("transform", from_origin(left, top, size, size))
    return write_geotiff(path, values, f"EPSG:{epsg}", transform, **profile)


@pytest.fixture
def files(tmp_path):
    """Two images that overlap except for a rim; the first has no data in a corner."""
    values = np.random.default_rng(0).integers(1, 4000, (80, 96)).astype(np.uint16)
    values[:4, :4] = 0
    first = write_image(tmp_path / "a_20200801.tif", values, nodata=0)
    second = write_image(
        tmp_path / "b_2021-08-03.tif", values[2:, 3:], left=340030, top=5089980, nodata=0
    )
    return first, second


def test_dates_are_parsed_from_names_and_images_are_cropped_to_their_overlap(files):
    pair = gdiv.open_pair(*files)
    assert pair.attrs["reference_date"].startswith("2020-08-01")
    assert pair.attrs["secondary_date"].startswith("2021-08-03")
    assert pair.reference.shape == (78, 93) and pair.attrs["spacing"] == 10
    assert float(pair.x[0]) == 340035 and float(pair.y[0]) == 5089975
    same = (pair.reference == pair.secondary).values
    assert same[2:, 2:].all() and np.isnan(pair.reference.values[:2, 0]).all()
    assert pair.rio.crs.to_epsg() == 32632


def test_orbits_come_from_tags_or_a_table_and_are_otherwise_unknown(files, tmp_path):
    (tmp_path / "copies").mkdir()
    copies = [shutil.copy(file, tmp_path / "copies") for file in files]
    assert gdiv.open_pair(*copies).attrs["relative_orbits"] == "unknown unknown"
    with rasterio.open(copies[0], "r+") as file:
        file.update_tags(RELATIVE_ORBIT="108")
    assert gdiv.open_pair(*copies).attrs["relative_orbits"] == "108 unknown"
    table = tmp_path / "copies" / "scenes.csv"
    table.write_text(f"file;orbit\n{files[0].name};\n{files[1].name};65\n")
    with pytest.warns(UserWarning, match="the orbits 65 and 108"):
        assert gdiv.open_pair(*copies).attrs["relative_orbits"] == "108 65"
    table.write_text("")
    with pytest.warns(UserWarning, match="are not used: .*scenes.csv"):
        assert gdiv.open_pair(*copies).attrs["relative_orbits"] == "108 unknown"


def test_an_outline_in_any_crs_gives_ice_and_stable_ground(files, tmp_path):
    box = shapely.box(340300, 5089400, 340600, 5089700)
    outline = gpd.GeoDataFrame(geometry=[box], crs=32632).to_crs(4326)
    outline.to_file(tmp_path / "glacier.gpkg")
    for given in (tmp_path / "glacier.gpkg", outline):
        pair = gdiv.open_pair(*files, outline=given)
        assert 800 < pair.glacier.sum() < 1000
        assert 0 < pair.stable.sum() < pair.sizes["x"] * pair.sizes["y"] - 900


def test_images_are_cropped_to_the_surroundings_of_the_ice():
    """A whole Sentinel-2 tile would take far too much memory."""
    grid = GeoBox((600, 700), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")
    images = np.random.default_rng(0).normal(size=(2, *grid.shape))
    ice = shapely.box(343000, 5089000, 343500, 5089500)
    elsewhere = shapely.box(0, 0, 1000, 1000)  # another glacier of the same file
    outline = gpd.GeoDataFrame(geometry=[ice, elsewhere], crs=32632)
    pair = gdiv.open_pair(*images, geobox=grid, dates=DATES, outline=outline)
    assert pair.odc.geobox.boundingbox.bbox == (341000, 5087000, 345500, 5090000)
    assert np.array_equal(pair.secondary, images[1][:300, 100:550].astype(np.float32))


def test_folders_of_products_are_images(tmp_path):
    products = []
    for moment in ("20200803T102031", "20210808T102559"):
        product = tmp_path / f"S2A_MSIL2A_{moment}_N0214_R108_T32TLR_{moment}.SAFE"
        product.mkdir()
        for band, factor in {"B04": 1, "B08": 2}.items():
            write_image(product / f"T32TLR_{moment}_{band}.tif", factor * VALUES)
        products.append(product)
    pair = gdiv.open_pair(*products)
    assert (pair.reference == 2).all() and pair.attrs["reference_date"] == "2020-08-03T10:20:31"
    assert (gdiv.open_pair(*products, band="B04").secondary == 1).all()
    (tmp_path / "empty").mkdir()
    with pytest.raises(InputError, match="empty contains no GeoTIFF"):
        gdiv.open_pair(tmp_path / "empty", products[1])


def test_dask_arrays_and_series_of_shapes_are_accepted():
    images = da.from_array(np.random.default_rng(0).normal(size=(2, 80, 96)))
    ice = gpd.GeoSeries([shapely.box(340300, 5089400, 340600, 5089700)], crs=32632)
    pair = gdiv.open_pair(*images, geobox=GRID, dates=DATES, outline=ice)
    assert pair.glacier.sum() == 900
    with pytest.raises(InputError, match="a shape without a CRS; pass a GeoDataFrame"):
        gdiv.open_pair(*images, geobox=GRID, dates=DATES, outline=ice.iloc[0])
    with pytest.raises(InputError, match="a Dataset has several variables; choose one"):
        gdiv.open_pair(pair, pair)


def test_ambiguous_dates_are_rejected():
    """Pandas reads 03/08/2020 as 8 March."""
    with pytest.raises(InputError, match=r"'03/08/2020' .*2020-08-03 or 2020-03-08.*--dates"):
        gdiv.open_pair(VALUES, VALUES, geobox=GRID, dates=("03/08/2020", "03/08/2021"))


@pytest.mark.parametrize(("epsg", "left", "top"), [(3413, 0, 0), (2056, 2640000, 1140000)])
@pytest.mark.filterwarnings("ignore:these scenes show no motion")
def test_any_projected_crs_is_accepted(epsg, left, top, tmp_path):
    values = np.random.default_rng(0).normal(9, size=(2, 32, 32)).astype(np.float32)
    files = [
        write_image(tmp_path / f"{year}-08-01.tif", values[year - 2020], left, top, 15.0, epsg)
        for year in (2020, 2021)
    ]
    pair = gdiv.open_pair(*files)
    assert pair.attrs["spacing"] == 15 and pair.rio.crs.to_epsg() == epsg
    assert gdiv.velocity_from_pair(pair).rio.crs.to_epsg() == epsg


VALUES = np.ones((80, 96), np.float32)


@pytest.mark.parametrize(
    "change",
    [{"epsg": 32633}, {"left": 390000.0}, {"epsg": 4326, "left": -70, "top": -46, "size": 1e-4}],
)
def test_images_that_do_not_overlap_are_rejected(tmp_path, change):
    first = write_image(tmp_path / "a_20200801.tif", VALUES)
    second = write_image(tmp_path / "b_20210801.tif", VALUES, **change)
    with pytest.raises(InputError, match="do not overlap"):
        gdiv.open_pair(first, second)


@pytest.mark.filterwarnings("ignore:these scenes show no motion")
def test_rendered_images_stay_marked_as_synthetic(files):
    with rasterio.open(files[1], "r+") as file:
        file.update_tags(SYNTHETIC="YES")
        file.write(np.flip(file.read()))  # a copy of the first would be refused
    pair = gdiv.open_pair(*files)
    velocity = gdiv.velocity_from_pair(pair)
    assert pair.attrs["synthetic"] == velocity.attrs["synthetic"] == "true"
    assert velocity.attrs["title"].endswith("2020-08-01 to 2021-08-03 (synthetic images)")


def test_the_band_is_near_infrared_unless_named(tmp_path):
    files = [
        write(tmp_path / f"{day}.tif", [VALUES, 2 * VALUES], GRID, ["Red", "NIR"]) for day in DATES
    ]
    assert (gdiv.open_pair(*files).reference == 2).all()
    assert (gdiv.open_pair(*files, band="red").reference == 1).all()
    assert (gdiv.open_pair(*files, band=1).reference == 1).all()
    with rasterio.open(files[1], "r+") as file:
        file.descriptions = (None, None)
    with pytest.raises(InputError, match=r"only one .*near infrared; .*--bands"):
        gdiv.open_pair(*files)
    with pytest.warns(UserWarning, match=r"first one .*; choose another.*--bands"):
        assert (gdiv.open_pair(files[1], files[1], dates=DATES).reference == 1).all()
    assert (gdiv.open_pair(*files, band=2).reference == 2).all()
    with pytest.raises(InputError, match=r"swir .*1 Red, 2 NIR; .*--bands"):
        gdiv.open_pair(*files, band="swir")


def test_missing_dates_files_bands_and_grids_raise_an_error_that_names_them(files, tmp_path):
    undated = write_image(tmp_path / "scene.tif", VALUES)
    with pytest.raises(InputError, match=r"scene.tif has no date in its name; give dates="):
        gdiv.open_pair(files[0], undated)
    with pytest.raises(InputError, match="must be earlier"):
        gdiv.open_pair(*files[::-1])
    with pytest.raises(InputError, match="both images are dated 2020-08-01; give dates="):
        gdiv.open_pair(files[0], files[0])
    with pytest.raises(InputError, match=r"nothing.tif cannot be read"):
        gdiv.open_pair(tmp_path / "nothing.tif", files[1])
    with pytest.raises(InputError, match="no band 4 among 1;"):
        gdiv.open_pair(*files, band=4)
    with pytest.raises(InputError, match="arrays need a grid"):
        gdiv.open_pair(VALUES, VALUES, dates=DATES)
    with pytest.raises(InputError, match="arrays have no dates"):
        gdiv.open_pair(VALUES, VALUES, geobox=GRID)
    with pytest.raises(InputError, match=r"outline .*not be read.*check its path"):
        gdiv.open_pair(*files, outline=tmp_path / "missing.gpkg")


def labelled(values, **coords):
    """A DataArray on the grid of the tests."""
    return odc.geo.xr.wrap_xr(values, GRID).assign_coords(coords)


def test_data_arrays_may_be_transposed_or_south_up_and_have_their_own_time():
    values = np.random.default_rng(0).normal(size=(80, 96)).astype(np.float32)
    first = labelled(values, time=np.datetime64("2020-08-01T10:00", "ns"))
    second = labelled(values, time=np.datetime64("2021-08-01T10:00", "ns"))
    pair = gdiv.open_pair(first.transpose("x", "y"), second.isel(y=slice(None, None, -1)))
    assert np.array_equal(pair.reference, values) and np.array_equal(pair.secondary, values)
    assert pair.attrs["reference_date"].startswith("2020-08-01T10")


def test_data_arrays_without_coordinates_are_placed_by_their_transform(files):
    images = [
        rioxarray.open_rasterio(path, parse_coordinates=False).squeeze("band", drop=True)
        for path in files
    ]
    assert "x" not in images[0].coords
    pair = gdiv.open_pair(*images, dates=DATES)
    xr.testing.assert_equal(pair, gdiv.open_pair(*files))
    assert pair.attrs["spacing"] == 10


def test_parts_of_data_arrays_are_accepted_unless_they_have_gaps():
    """Coordinates of small pixels are rounded, which must not count as another size."""
    grid = GeoBox((80, 96), Affine(0.31, 0, 340000.37, 0, -0.31, 5090000.19), "EPSG:32632")
    image = odc.geo.xr.wrap_xr(np.random.default_rng(0).normal(size=(80, 96)), grid)
    part = image[20:, 13:]
    assert gdiv.open_pair(part, part, dates=DATES).sizes == {"y": 60, "x": 83}
    with pytest.raises(InputError, match=r"DataArray .*not evenly spaced; .*reindex"):
        gdiv.open_pair(image, image.drop_isel(y=[40, 41]), dates=DATES)


@pytest.mark.filterwarnings("ignore::rasterio.errors.NotGeoreferencedWarning")
def test_images_with_a_crs_but_no_positions_are_rejected(tmp_path):
    array = xr.DataArray(VALUES, dims=("y", "x")).rio.write_crs(32632)
    numbered = array.assign_coords(y=np.arange(80), x=np.arange(96))
    file = write_image(tmp_path / "a.tif", VALUES, transform=Affine.identity())
    for image in (array, numbered, file):
        with pytest.raises(InputError, match="no positions in metres; assign"):
            gdiv.open_pair(image, image, dates=DATES)


def test_images_without_common_data_are_rejected():
    left, right = VALUES.copy(), VALUES.copy()
    left[:, 40:] = 0
    right[:, :40] = 0
    with pytest.raises(InputError, match=r"no pixel .*; check their band"):
        gdiv.open_pair(left, right, geobox=GRID, dates=DATES)


@pytest.mark.parametrize(
    ("shape", "band", "message"),
    [((1, 96), None, "only one row or column"), ((80, 96), 0, "no band 0")],
)
def test_files_without_a_usable_image_are_named(shape, band, message, tmp_path):
    files = [
        write_image(tmp_path / f"{year}-08-01.tif", np.ones(shape, np.uint16))
        for year in (2020, 2021)
    ]
    with pytest.raises(InputError, match=rf"2020-08-01\.tif has {message}"):
        gdiv.open_pair(*files, band=band)


def test_files_in_an_archive_are_read_by_the_name_that_gdal_gives_them(files, tmp_path):
    archive = tmp_path / "scenes.zip"
    with zipfile.ZipFile(archive, "w") as packed:
        for file in files:
            packed.write(file, file.name)
    pair = gdiv.open_pair(*(f"/vsizip/{archive}/{file.name}" for file in files))
    xr.testing.assert_equal(pair, gdiv.open_pair(*files))
    with pytest.raises(InputError, match="scenes.zip contains 2 images .*; pass one of them"):
        gdiv.open_pair(archive, files[1])


def test_complex_numbers_and_palettes_are_rejected_as_in_a_folder(files):
    radar = write_image(files[0].with_name("radar_20200801.tif"), VALUES.astype(np.complex64))
    coloured = write_image(files[0].with_name("map_20200801.tif"), VALUES.astype(np.uint8))
    with rasterio.open(coloured, "r+") as file:
        file.write_colormap(1, {0: (0, 0, 0, 255), 1: (9, 9, 9, 255)})
    for file, message in ((radar, "complex numbers"), (coloured, "a colour palette")):
        with pytest.raises(InputError, match=f"{file.name} has {message}"):
            gdiv.open_pair(file, files[1])
    with pytest.raises(InputError, match=r"array .*real numbers.*complex64"):
        gdiv.open_pair(VALUES.astype(np.complex64), VALUES, geobox=GRID, dates=DATES)


def test_images_are_comparable_if_one_crs_lacks_its_datum():
    """As some programs write it: the code is the same."""
    image = odc.geo.xr.wrap_xr(np.random.default_rng(0).normal(size=(80, 96)), GRID)
    bare = image.rio.write_crs("+proj=utm +zone=32 +ellps=WGS84 +units=m +no_defs")
    assert gdiv.open_pair(image, bare, dates=DATES).sizes["x"] == 96


@pytest.mark.parametrize(
    "dates", [(20200801, 20210801), np.array([2020, 2021]), (None, "2021-08-01"), ("x", "y")]
)
def test_invalid_dates_are_rejected(dates):
    with pytest.raises(InputError, match="is not a date; give dates="):
        gdiv.open_pair(VALUES, VALUES, geobox=GRID, dates=dates)
    for single in (("2020-08-01",), "2020-08-01"):
        with pytest.raises(InputError, match=r"two dates .* 1; give dates="):
            gdiv.open_pair(VALUES, VALUES, geobox=GRID, dates=single)


@pytest.mark.parametrize(
    "geometry",
    [
        shapely.box(500000, 5000000, 500100, 5000100),
        shapely.LineString([(340300, 5089400), (340600, 5089700)]),
    ],
    ids=["elsewhere", "a line"],
)
def test_an_outline_without_a_polygon_within_the_images_is_rejected(files, geometry):
    outline = gpd.GeoDataFrame(geometry=[geometry], crs=32632)
    with pytest.raises(InputError, match=r"no polygon within.*CRS|LineString .*; convert"):
        gdiv.open_pair(*files, outline=outline)


def test_a_negative_margin_is_rejected(files):
    with pytest.raises(InputError, match="at least 0 m, got -50"):
        gdiv.open_pair(*files, margin=-50)


def test_a_margin_that_leaves_no_stable_ground_is_reported(files):
    outline = gpd.GeoDataFrame(geometry=[shapely.box(340300, 5089400, 340600, 5089700)], crs=32632)
    with pytest.warns(UserWarning, match=r"stable .*5000 m.*smaller margin"):
        gdiv.open_pair(*files, outline=outline, margin=5000)


def test_an_outline_smaller_than_a_pixel_is_rejected(files):
    outline = gpd.GeoDataFrame(geometry=[shapely.box(340301, 5089401, 340304, 5089404)], crs=32632)
    with pytest.raises(InputError, match="contains no pixel centre"):
        gdiv.open_pair(*files, outline=outline)


@pytest.mark.filterwarnings(
    "ignore:(resampled|these scenes show no|stable ground could|every vector)"
)
def test_the_products_state_the_resampling(files, tmp_path):
    with rasterio.open(files[1], "r+") as file:
        file.transform = GRID.translate_pix(0.3, 0).affine
    pair = gdiv.open_pair(*files)
    assert pair.resampled.startswith("the secondary (pixels 0.30 px east")
    gdiv.velocity_from_pair(pair).gdiv.to_geotiff(tmp_path / "out")
    with rasterio.open(tmp_path / "out" / "v.tif") as file:
        assert file.tags()["RESAMPLED"] == pair.resampled
