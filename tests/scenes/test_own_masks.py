"""The argument `masks`, in each of its forms, gives the same masks or one clear error."""

from datetime import datetime

import geopandas as gpd
import numpy as np
import odc.geo.xr
import pytest
import shapely
import xarray as xr
from affine import Affine
from odc.geo.geobox import GeoBox

from gdiv.base.errors import FixableError
from gdiv.scenes.grid import pixel_centres
from gdiv.scenes.own_masks import align_masks

GRID = GeoBox((96, 96), Affine(10, 0, 340_020, 0, -10, 5_085_000), "EPSG:32632")
TURNED = GeoBox((600, 600), GRID.affine @ Affine.rotation(20, (48, 48)) @ Affine.scale(0.2), 32632)
WHEN = datetime(2021, 1, 1)
#: Ice that is not symmetric, so that a flip shows.
ICE = np.zeros(GRID.shape.yx, bool)
ICE[12:42, 30:78] = True
MASK = xr.DataArray(ICE, pixel_centres(GRID), ("y", "x"))
NUMBERS = MASK.astype("u1").rio.write_crs(32632)
IN_DEGREES = NUMBERS.odc.reproject(4326, resolution=2e-5)


def polygon(rows, columns=slice(None)):
    return gpd.GeoDataFrame(geometry=[shapely.box(*GRID[rows, columns].boundingbox)], crs=32632)


OUTLINE = polygon(slice(12, 42), slice(30, 78))
FORMS = {
    "array": ICE,
    "other name": MASK.to_dataset(name="rgi"),
    "south up": MASK.sortby("y").T,
    "Xee": MASK.rename(x="X", y="Y").T,
    "cropped": NUMBERS[10:50, 20:90],
    "coarser": MASK.coarsen(x=3, y=3).mean(),
    "kilometres": MASK.assign_coords({n: (n, MASK[n].values / 1e3, {"units": "km"}) for n in "yx"}),
    "255": 255 * NUMBERS.expand_dims(band=[1]),
    "threshold of heights": MASK.rename("elevation"),
    "NaN": MASK.where(MASK),
    "no data": xr.where(MASK, 1, 255).assign_attrs(_FillValue=255),
    "for each scene": MASK.expand_dims(time=2),
    "degrees": IN_DEGREES,
    "degrees without a CRS": IN_DEGREES.drop_vars("spatial_ref").drop_attrs(),
    "CRS of the dataset": NUMBERS.odc.reproject(2154, resolution=2)
    .to_dataset(name="ice")
    .reset_coords(),
    "rotated": odc.geo.xr.rasterize(odc.geo.geom.Geometry(OUTLINE.geometry[0], 32632), TURNED),
    "polygons": OUTLINE.to_crs(4326),
    "series": OUTLINE.geometry,
    "dictionary": {"outline": OUTLINE, "stable": None},
}


def assert_is_the_ice(masks):
    assert np.array_equal(masks["glacier"], ICE)
    assert np.flatnonzero(~masks["stable"][:, 50]).tolist() == list(range(2, 52))


@pytest.mark.parametrize("form", FORMS)
def test_masks_are_aligned_by_their_coordinates(form):
    assert_is_the_ice(align_masks(FORMS[form], GRID, WHEN))


def test_files_in_the_home_folder_are_read(tmp_path, monkeypatch):
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path))
    OUTLINE.to_file(tmp_path / "a.gpkg")
    IN_DEGREES.rio.to_raster(tmp_path / "a.tif")
    for path in ("~/a.gpkg", "~/a.tif"):
        assert_is_the_ice(align_masks(path, GRID, WHEN))


def test_masks_of_a_cube_follow_its_order_and_its_corners():
    south_up = xr.Dataset({"ice": MASK.sortby("y")})
    assert_is_the_ice(align_masks(None, GRID, WHEN, south_up, GRID.flipy()))
    at_corners = MASK.assign_coords(x=MASK.x - 5, y=MASK.y + 5)
    for mask in (at_corners[5:], MASK):
        assert_is_the_ice(align_masks(mask, GRID, WHEN, shift=(5, -5)))


def test_stable_ground_includes_nothing_that_moves():
    neighbour = polygon(slice(80, None))
    for masks, cube in (({"glacier": OUTLINE}, None), ({}, xr.Dataset({"glacier": MASK}))):
        stable = align_masks(masks | {"unstable": neighbour}, GRID, WHEN, cube)["stable"]
        assert np.flatnonzero(stable[:, 50]).tolist() == [0, 1, *range(52, 70)]
    everywhere = xr.Dataset({"glacier": MASK, "stable": xr.ones_like(MASK)})
    assert np.array_equal(align_masks(everywhere, GRID, WHEN)["stable"], ~ICE)
    rock = align_masks({"glacier": MASK, "rock": neighbour}, GRID, WHEN)["stable"]
    assert np.flatnonzero(rock[:, 50]).tolist() == list(range(80, 96))


def test_an_elevation_is_in_metres_without_its_voids():
    feet = (MASK.y - MASK.y[-1] + 0 * MASK.x).where(~MASK, -9999).assign_attrs(units="ft")
    heights = align_masks({"dem": feet.sortby("y")}, GRID, WHEN)["elevation"]
    assert heights[0, 0] == pytest.approx(950 * 0.3048)
    assert np.array_equal(np.isnan(heights), ICE)


@pytest.mark.parametrize(
    ("masks", "message"),
    [
        (MASK.rename("stable"), "named stable, so it is read as stable ground"),
        (MASK + 1, "values from 1 to 2, which all count as glacier"),
        (xr.Dataset({"a": MASK, "stable": ~MASK}), "masks a are not used"),
        ({"unstable": MASK}, "no effect without"),
    ],
)
def test_an_assumption_is_stated(masks, message):
    with pytest.warns(UserWarning, match=message):
        align_masks(masks, GRID, WHEN)


@pytest.mark.parametrize(
    ("masks", "message"),
    [
        (OUTLINE.geometry[0], "shape without a CRS"),
        (OUTLINE.translate(1e5), "no polygon within the images"),
        ("absent.tif", "absent.tif"),
        (MASK.assign_coords(x=MASK.x + 1e5), "on another grid"),
        (ICE[1:], "on another grid"),
        (MASK.drop_isel(x=[40, 41]), "not evenly spaced"),
        (MASK.rename(x="a", y="b"), "do not show which is x"),
        (xr.Dataset({"a": MASK, "b": MASK}), "have a, b; name them glacier"),
        ([MASK], "masks must be a Dataset"),
    ],
)
def test_the_rest_is_refused_by_name(masks, message):
    with pytest.raises(FixableError, match=message):
        align_masks(masks, GRID, WHEN)
