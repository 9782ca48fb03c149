"""Combine the velocities of single pairs."""

import geopandas as gpd
import numpy as np
import pytest
import rasterio
import shapely
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox

import gdiv
from gdiv.images.textures import fractal_texture
from gdiv.velocity.flags import FLAGS

GRID = GeoBox((128, 128), Affine(10, 0, 340000, 0, -10, 5090000), "EPSG:32632")
ICE = gpd.GeoDataFrame(geometry=[shapely.box(340400, 5089100, 340900, 5089600)], crs=32632)
DATES = ("2020-08-01", "2021-08-01", "2022-08-01")


@pytest.fixture(scope="module")
def pairs():
    """All pairs of three scenes in which the ice moves 2 pixels east per year, then 4."""
    texture = fractal_texture(160, 1.3, seed=0)
    scenes = [texture[16:144, 16:144].copy() for _ in DATES]
    for scene, moved in zip(scenes, (0, 2, 6), strict=True):
        scene[40:90, 40:90] = texture[56:106, 56 - moved : 106 - moved]
    return [
        gdiv.open_pair(
            scenes[i], scenes[j], geobox=GRID, dates=(DATES[i], DATES[j]), outline=ICE, margin=50
        )
        for i, j in ((0, 1), (1, 2), (0, 2))
    ]


@pytest.fixture(scope="module")
def velocities(pairs):
    return [gdiv.velocity_from_pair(pair, matcher="dis") for pair in pairs]


def test_single_pairs_are_combined_into_a_mosaic_that_can_be_exported(pairs, velocities, tmp_path):
    mosaic = gdiv.combine_pairs(velocities)
    middle = mosaic.isel(x=slice(55, 75), y=slice(55, 75))
    assert float(middle.vx.median()) == pytest.approx(30, abs=1)
    assert mosaic.attrs["first_date"].startswith("2020-11-30")
    with_errors = gdiv.add_errors(mosaic, pairs[0].glacier)
    assert with_errors.flags.values[[64, 10], [64, 10]].tolist() == [4, 16]  # the ice accelerates
    assert with_errors.vx_error.equals(gdiv.add_errors(mosaic).vx_error)
    names = [path.name for path in with_errors.gdiv.to_geotiff(tmp_path)]
    assert {"v.tif", "vx.tif", "vx_error.tif", "flags.tif"} <= set(names)
    with rasterio.open(tmp_path / "vx.tif") as file:
        assert file.crs.to_epsg() == 32632


def test_single_pairs_give_a_time_series(velocities):
    series = gdiv.invert_network(velocities, smooth=1e-3)
    middle = series.isel(x=slice(55, 75), y=slice(55, 75)).vx.median(("y", "x"))
    assert middle.values == pytest.approx([20, 40], abs=1)
    with pytest.raises(ValueError, match="choose one, such as isel.interval=0"):
        series.gdiv.plot()


def test_pairs_are_cropped_to_their_common_area(pairs, velocities):
    mosaic = gdiv.combine_pairs([velocities[0], velocities[1].isel(x=slice(28, None))])
    assert mosaic.sizes["x"] == 100
    flags = gdiv.add_errors(mosaic, pairs[0].glacier).flags
    assert np.array_equal(flags & FLAGS["outside_outline"] == 0, pairs[0].glacier[:, 28:])
    rounded = velocities[1].assign_coords(x=velocities[1].x + 1e-9)
    assert gdiv.combine_pairs(each for each in (velocities[0], rounded)).sizes["x"] == 128
    shifted = velocities[1].assign_coords(x=velocities[1].x + 3)
    with pytest.raises(ValueError, match="no pixels in common"):
        gdiv.combine_pairs([velocities[0], shifted])
    with pytest.raises(ValueError, match="different CRSs"):
        gdiv.combine_pairs([velocities[0], velocities[1].rio.write_crs(32633)])
    with pytest.raises(ValueError, match="at least one pair"):
        gdiv.combine_pairs([])


def test_one_pair_needs_no_list_and_other_datasets_are_rejected(velocities):
    mosaic = gdiv.combine_pairs(velocities[0])
    assert mosaic.vx.equals(gdiv.combine_pairs(velocities[:1]).vx)
    for other in ([mosaic, mosaic], xr.concat(velocities, "pair")):
        with pytest.raises(ValueError, match="only velocities of pairs"):
            gdiv.combine_pairs(other)
