"""Tiles, names and stray files as providers and users deliver them, for pairs and stacks alike."""

import shutil

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import shapely
from affine import Affine
from gdiv.scenes.local.folder import read_folder
from known_flow import make_channel
from rasters import write_geotiff

import gdiv
from gdiv.base.errors import InputError
from gdiv.pixels.textures import fractal_texture

pytestmark = pytest.mark.slow
GRID = Affine(10, 0, 500_000, 0, -10, 5_090_000)
IMAGE = np.uint16(5000 + 500 * fractal_texture(96, 1.0, seed=0))
ICE = gpd.GeoSeries([shapely.box(500_300, 5_089_400, 500_600, 5_089_700)], crs=32632)
DAYS = ("20200803", "20210808")
WEST = np.arange(96) < 60


def put(path, image=IMAGE, grid=GRID):
    path.parent.mkdir(parents=True, exist_ok=True)
    return write_geotiff(path, image, 32632, grid)


TILES = {
    "zeros beyond each tile": {"a": (IMAGE * WEST, GRID), "b": (IMAGE * WEST[::-1], GRID)},
    "both tiles whole": {"T32TLR": (IMAGE, GRID), "T32TMR": (IMAGE, GRID)},
    "a split export": {
        "0000000000-0000000000": (IMAGE[:, :64], GRID),
        "0000000000-0000000064": (IMAGE[:, 64:], GRID @ Affine.translation(64, 0)),
    },
}


@pytest.mark.parametrize("tiles", TILES.values(), ids=TILES)
@pytest.mark.parametrize("packed", [False, True])
def test_the_tiles_of_an_acquisition_are_joined(tmp_path, tiles, packed):
    products = [tmp_path / "scenes" / day for day in DAYS]
    for product in products:
        for name, tile in tiles.items():
            put(product / f"{product.name}_{name}.tif", *tile)
        if packed:
            shutil.make_archive(product, "zip", product)
            shutil.rmtree(product)
    cube = gdiv.open_stack(tmp_path / "scenes", outline=ICE)
    np.testing.assert_allclose(1e4 * cube.reflectance[:, 0], [IMAGE, IMAGE], rtol=1e-6)
    pair = gdiv.open_pair(*(each.with_suffix(".zip" * packed) for each in products))
    np.testing.assert_array_equal(pair.secondary, IMAGE)


def test_bands_of_unknown_names_are_not_taken_for_tiles(tmp_path):
    for name in ("first", "second"):
        put(tmp_path / f"{DAYS[0]}_{name}.tif")
    with pytest.raises(InputError, match="--bands"):
        read_folder(tmp_path)
    with pytest.raises(InputError, match="--bands"):
        gdiv.open_pair(tmp_path, tmp_path, dates=DAYS)


def test_two_passes_within_an_hour_stay_two_scenes(tmp_path):
    for moment in ("20200803_100500", "20200803_105000", "20210808_100500"):
        put(tmp_path / f"{moment}.tif")
    assert gdiv.open_stack(tmp_path, outline=ICE).sizes["scene"] == 3


@pytest.mark.filterwarnings("ignore:no band is described")
def test_of_unnamed_bands_the_first_fine_one_is_matched(tmp_path):
    coarse = [IMAGE[::n, ::n].repeat(n, 0).repeat(n, 1) for n in (6, 2)]
    files = [put(tmp_path / f"{day}.tif", np.stack([*coarse, IMAGE, IMAGE.T])) for day in DAYS]
    np.testing.assert_array_equal(gdiv.open_pair(*files).reference, IMAGE)
    assert gdiv.open_stack(tmp_path, outline=ICE).band.item() == "band 3"


@pytest.mark.parametrize(
    "folders", [("2020-08-03/odm", "2021-08-08/odm"), ("a 3.8.2020", "8.8.2021")]
)
def test_a_pair_takes_its_dates_from_folders_as_a_stack_does(tmp_path, folders):
    files = [put(tmp_path / folder / "ortho.tif") for folder in folders]
    times = gdiv.open_stack(tmp_path, outline=ICE).time.values
    assert pd.Timestamp(gdiv.open_pair(*files).secondary_date) == times[1]


@pytest.mark.parametrize(
    ("name", "mask", "cloud"),
    [
        ("HLSL30.020_B0{}_doy{}_aid0001_32N", "HLSL30.020_Fmask_doy{}_aid0001_32N", 2),
        ("L08.002_SR_B{}_CU_doy{}_aid0001", "L08.002_QA_PIXEL_CU_doy{}_aid0001", 8),
    ],
)
def test_appeears_has_its_near_infrared_and_each_day_its_own_mask(tmp_path, name, mask, cloud):
    for day, is_cloudy in (("2020216", False), ("2021220", True)):
        for band in (2, 4, 5):
            put(tmp_path / f"{name.format(band, day)}.tif", IMAGE // (1 if band == 5 else 2))
        put(
            tmp_path / f"{mask.format(day)}.tif",
            np.uint16(0 * IMAGE + 64 + cloud * is_cloudy * WEST),
        )
    images = gdiv.open_stack(tmp_path, outline=ICE).reflectance[:, 0].values
    np.testing.assert_allclose(1e4 * images[0], IMAGE, rtol=1e-6)
    assert np.isnan(images[1][:, WEST]).all()


def test_results_and_previews_among_the_scenes_are_left_out_without_advice(tmp_path):
    for day in DAYS:
        put(tmp_path / f"{day}.tif")
        put(tmp_path / f"{day}_quicklook.tif")
    make_channel().gdiv.to_geotiff(tmp_path / "copied by hand")
    make_channel().gdiv.to_netcdf(tmp_path / "mine.nc")
    make_channel().gdiv.plot().savefig(tmp_path / "picture.png", dpi=10)
    scenes, fates = read_folder(tmp_path)
    assert len(scenes) == 2 and not any("edit-info" in fate for fate in fates.values())


@pytest.mark.parametrize("name", ["product.zarr/zarr.json", "product.h5"])
def test_containers_get_advice_that_works(tmp_path, name):
    (tmp_path / name).parent.mkdir(exist_ok=True)
    (tmp_path / name).touch()
    for source in (tmp_path, tmp_path / name.split("/")[0]):
        with pytest.raises(InputError, match="xarray"):
            read_folder(source)


def test_the_default_margin_leaves_a_drone_its_ground(tmp_path):
    fine = GRID @ Affine.scale(0.05)
    files = [put(tmp_path / f"{day}.tif", grid=fine) for day in DAYS]
    ice = gpd.GeoSeries([shapely.box(500_000, 5_089_970, 500_048, 5_089_980)], crs=32632)
    cube = gdiv.open_stack(tmp_path, outline=ice)
    assert cube.stable[:30].all() and not cube.stable[31:].any("x")[:38].any()
    np.testing.assert_array_equal(gdiv.open_pair(*files, outline=ice).stable, cube.stable)
    assert not gdiv.open_stack(tmp_path, outline=ice, margin=100).stable.any()
