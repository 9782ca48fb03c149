"""Open two images as a pair, or raise one clear error."""

import re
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
VALUES = np.ones((80, 96), np.float32)
WEST = np.arange(96) < 40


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


def test_images_are_cropped_to_the_surroundings_of_the_ice():
    """A whole Sentinel-2 tile would take far too much memory."""
    grid = GeoBox((600, 700), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")
    images = np.random.default_rng(0).normal(size=(2, *grid.shape))
    ice = shapely.box(343000, 5089000, 343500, 5089500)
    elsewhere = shapely.box(0, 0, 1000, 1000)  # another glacier of the same file
    outline = gpd.GeoDataFrame(geometry=[ice, elsewhere], crs=32632)
    pair = gdiv.open_pair(*da.from_array(images), geobox=grid, dates=DATES, outline=outline)
    assert pair.odc.geobox.boundingbox.bbox == (341000, 5087000, 345500, 5090000)
    assert np.array_equal(pair.secondary, images[1][:300, 100:550].astype(np.float32))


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
        with pytest.raises(InputError, match="no positions .*(assign|aux.xml)"):
            gdiv.open_pair(image, image, dates=DATES)


@pytest.mark.filterwarnings("ignore::rasterio.errors.NotGeoreferencedWarning")
@pytest.mark.parametrize(
    ("driver", "name"), [("JPEG", "a.jpg"), ("JP2OpenJPEG", "a.jp2"), ("GTiff", "a.tif")]
)
def test_the_advice_for_a_file_without_a_position_works_and_leaves_it_alone(driver, name, tmp_path):
    path = tmp_path / name
    with rasterio.open(path, "w", driver, 96, 80, 1, dtype="uint8") as file:
        file.write(np.random.default_rng(0).integers(1, 255, (1, 80, 96), np.uint8))
    content = path.read_bytes()
    values = {"CODE": "32719", "LEFT": "340000", "TOP": "5090000", "SIDE": "10"}
    if driver == "JPEG":  # without a world file, it counts as a preview
        path.with_suffix(".jgw").write_text("10\n0\n0\n-10\n340005\n5089995\n")
    for lack in ["no CRS"] if driver == "JPEG" else ["no CRS", "no positions"]:
        with pytest.raises(InputError, match=lack) as refusal:
            gdiv.open_pair(path, path, dates=DATES)
        sidecar, line = re.search(r"file (\S+) .*line (<.*>)", str(refusal.value)).groups()
        (tmp_path / sidecar).write_text(re.sub("|".join(values), lambda m: values[m[0]], line))
    with rasterio.open(path) as file:
        assert file.crs == 32719 and file.transform == Affine(10, 0, 340000, 0, -10, 5090000)
    assert path.read_bytes() == content


def test_files_in_an_archive_are_read_by_the_name_that_gdal_gives_them(files, tmp_path):
    archive = tmp_path / "scenes.zip"
    with zipfile.ZipFile(archive, "w") as packed:
        for file in files:
            packed.write(file, file.name)
    pair = gdiv.open_pair(*(f"/vsizip/{archive}/{file.name}" for file in files))
    xr.testing.assert_equal(pair, gdiv.open_pair(*files))
    with pytest.raises(InputError, match="scenes.zip contains 2 images .*; pass one of them"):
        gdiv.open_pair(archive, files[1])


def test_images_are_comparable_if_one_crs_lacks_its_datum():
    """As some programs write it: the code is the same."""
    image = odc.geo.xr.wrap_xr(np.random.default_rng(0).normal(size=(80, 96)), GRID)
    bare = image.rio.write_crs("+proj=utm +zone=32 +ellps=WGS84 +units=m +no_defs")
    assert gdiv.open_pair(image, bare, dates=DATES).sizes["x"] == 96


def test_a_margin_that_leaves_no_stable_ground_is_reported(files):
    outline = gpd.GeoDataFrame(geometry=[shapely.box(340300, 5089400, 340600, 5089700)], crs=32632)
    with pytest.warns(UserWarning, match=r"stable .*5000 m.*smaller margin"):
        gdiv.open_pair(*files, outline=outline, margin=5000)


@pytest.mark.filterwarnings("ignore:(resampled|these scenes show no|.* be co-registered|every vec)")
def test_a_velocity_states_that_its_images_are_synthetic_and_resampled(files):
    with rasterio.open(files[1], "r+") as file:
        file.update_tags(SYNTHETIC="YES")
        file.transform = GRID.translate_pix(0.3, 0).affine
    velocity = gdiv.velocity_from_pair(gdiv.open_pair(*files))
    assert velocity.attrs["synthetic"] == "true"
    assert velocity.attrs["resampled"].startswith("the secondary (pixels 0.30 px east")


def as_outline(shape):
    return {"outline": gpd.GeoSeries([shape], crs=32632)}


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"dates": None}, "arrays have no dates"),
        ({"dates": DATES[::-1]}, "must be earlier"),
        ({"dates": DATES[:1] * 2}, "both images are dated 2020-08-01; give dates="),
        ({"dates": DATES[0]}, "two dates .*got 1"),
        ({"dates": (20200801, 20210801)}, "is not a date; give dates="),
        ({"dates": ("03/08/2020", "03/08/2021")}, "2020-08-03 or 2020-03-08.*--dates"),
        ({"geobox": None}, "arrays need a grid"),
        ({"reference": VALUES * WEST, "secondary": VALUES * ~WEST}, "no pixel .*both"),
        ({"reference": VALUES.astype(complex)}, "real numbers"),
        ({"reference": xr.Dataset()}, "Dataset .*variables"),
        ({"reference": "nothing.tif"}, "nothing.tif cannot be read"),
        ({"margin": -50}, "at least 0 m, got -50"),
        (as_outline(shapely.box(500000, 5000000, 500100, 5000100)), "no polygon within"),
        (as_outline(shapely.box(340301, 5089401, 340304, 5089404)), "contains no pixel centre"),
    ],
)
def test_a_wrong_argument_is_named(changes, message):
    arguments = {"reference": VALUES, "secondary": VALUES, "geobox": GRID, "dates": DATES}
    with pytest.raises(InputError, match=message):
        gdiv.open_pair(**arguments | changes)


@pytest.mark.parametrize(
    ("name", "changes", "message"),
    [
        ("scene.tif", {}, "scene.tif .*no date.*dates="),
        ("20210801.tif", {"values": VALUES.astype("c8")}, "20210801.tif has complex numbers"),
        ("20210801.tif", {"left": 390000.0}, "do not overlap"),
        ("20210801.tif", {"epsg": 4326, "left": -70, "top": -46, "size": 1e-4}, "do not overlap"),
    ],
)
def test_an_unusable_file_is_named(name, changes, message, files, tmp_path):
    second = write_image(tmp_path / name, **{"values": VALUES} | changes)
    with pytest.raises(InputError, match=message):
        gdiv.open_pair(files[0], second)
