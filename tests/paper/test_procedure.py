"""The paper's method, on a texture that moves by a known amount."""

import numpy as np
import pandas as pd
import pytest
import torch
import xarray as xr
from velocity_fields import make_pair_table

import gdiv
from gdiv import predict_flow, predict_pairs
from gdiv.catalog import Chain
from gdiv.pixels.contrast import sobel_gradient
from gdiv.pixels.textures import fractal_texture
from gdiv.raft.pair_samples import cut_tiles

ICE = np.zeros((96, 256), bool)
ICE[8:-8] = True
PAIRS = make_pair_table(0.5, 0.0)
PAPER = Chain()


@pytest.fixture(scope="module")
def cube():
    """Two scenes in several chunks; the second has moved 2 px to the right."""
    texture = fractal_texture(288, 1.3, seed=0).astype(np.float32)
    images = np.stack([texture[:96, 2:258], texture[:96, :256]])
    axes = ("scene", "y", "x")
    variables = {"reflectance": (axes, images)}
    return xr.Dataset(variables, {"scene": ["a", "b"]}, {"spacing": 10.0}).chunk(x=100)


@pytest.fixture(scope="module")
def labelled(cube):
    images = gdiv.prepare_images(cube, ICE, PAPER)
    labels = gdiv.label_pairs(images, PAIRS, PAPER)
    assert images.reflectance.chunks and labels.u.chunks, "both are lazy"
    return images, labels.compute()


def cut(labelled, **steps):
    return cut_tiles(*labelled, ICE, Chain(**steps), tile=64)


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("sobel", lambda image: np.add(*sobel_gradient(image))),
        ("sobel-magnitude", lambda image: np.hypot(*sobel_gradient(image))),
        ("none", lambda image: image),
    ],
)
def test_scenes_are_filtered_without_seams_and_then_masked(cube, name, expected):
    whole = expected(cube.reflectance.values[1])
    masked = gdiv.prepare_images(cube, ICE, Chain(filter=name)).reflectance.values[1]
    np.testing.assert_array_equal(masked, np.where(ICE, whole, np.nan))
    zeros = gdiv.prepare_images(cube, ICE, Chain(filter=name, mask="zeros")).reflectance.values[1]
    np.testing.assert_array_equal(zeros, np.where(ICE, whole, 0))
    kept = gdiv.prepare_images(cube, ICE, Chain(filter=name, mask="after")).reflectance.values[1]
    np.testing.assert_array_equal(kept, whole)


def test_labels_find_the_motion_and_are_registered_only_on_request(labelled):
    images, labels = labelled
    assert float(labels.u.median()) == pytest.approx(2, abs=0.05)
    assert np.isnan(labels.u.values[0][~ICE]).all()
    registered = gdiv.label_pairs(images, PAIRS, Chain(registration=True))
    np.testing.assert_allclose(registered.u, labels.u - 0.5)


def test_the_plain_mean_keeps_vectors_of_any_quality(labelled):
    labels = labelled[1]
    wrong = labels.assign(u=labels.u + 4, quality=0 * labels.quality)
    both = xr.concat([labels, wrong], "pair")
    per_pixel = 10 / labels.years.item()
    mean = gdiv.average_pairs(both)
    assert float(mean.vx.median()) == pytest.approx(4 * per_pixel, rel=0.03)


def make_displacement(**layers):
    """Make two pairs of one row and three columns, a year and half a year long."""
    table = PAIRS.iloc[[0, 0]].assign(years=[1, 0.5], shift_y=-0.25)
    table["reference_date"] = pd.to_datetime(["2020-08-01", "2020-08-03"])
    variables = {name: (("pair", "y", "x"), np.float32(rows)) for name, rows in layers.items()}
    coords = {name: ("pair", column.to_numpy()) for name, column in table.items()}
    return xr.Dataset(variables, coords, {"spacing": 10.0, "synthetic": "true"})


def test_the_mean_is_of_the_components_in_metres_on_the_ground():
    """Map distances are 10 % longer than ground distances, and rows run southwards."""
    u = [[[3, 3, np.nan]], [[-1.5, np.nan, np.nan]]]
    v = [[[4, 4, np.nan]], [[2, 9, np.nan]]]
    pairs = make_displacement(u=u, v=v).assign_coords(map_scale=(("y", "x"), [[1.1] * 3]))
    lazy = gdiv.average_pairs(pairs.rio.write_crs(32632).chunk(pair=1))
    assert lazy.v.chunks and lazy.v.dtype == np.float32 and lazy.rio.crs == 32632
    mean = lazy.isel(y=0).compute()
    np.testing.assert_allclose(1.1 * mean.vx, [0, 30, np.nan], atol=1e-4)
    np.testing.assert_allclose(1.1 * mean.vy, [-40, -40, np.nan], rtol=1e-6)
    np.testing.assert_allclose(1.1 * mean.v, [40, 50, np.nan], rtol=1e-6)
    assert mean["count"].values.tolist() == [2, 1, 0] and mean.vx.units == "meter/year"
    assert (mean.first_date, mean.last_date) == ("2020-08-02T00:00", "2021-08-01T00:00")
    assert mean.longest_years == 1 and mean.synthetic == "true"


def test_tiles_have_the_displacement_between_the_images_as_they_are(labelled):
    images, labels = labelled
    registered = gdiv.label_pairs(images, PAIRS, Chain(registration=True))
    train = cut((images.isel(scene=[1, 0]), registered))["train"]
    assert train.scenes == [(1, 0)]
    np.testing.assert_allclose(train.labels[:, 0], labels.u, atol=1e-6)


def test_tiles_follow_the_settings(labelled):
    rotated, upright = cut(labelled), cut(labelled, rotations=False)
    assert {tile.turns for tile in rotated["train"].tiles} == {0, 1, 2, 3}
    assert {tile.turns for tile in upright["train"].tiles} == {0}
    sets = cut(labelled, split="space")
    held_out = sets["test"].tiles[0]
    assert all(abs(tile.column - held_out.column) >= 64 for tile in sets["train"].tiles)


def test_another_method_can_match_the_pairs_of_a_displacement(labelled):
    images, labels = labelled
    assert gdiv.label_pairs(images, gdiv.list_matched(labels), PAPER).identical(labels)


@pytest.mark.parametrize("summer", ["08-01", "12-31"], ids=["north", "across New Year"])
def test_each_year_counts_once_however_many_pairs_it_has(summer):
    one = make_displacement(u=[[[1, 1, np.nan]]] * 2, v=[[[0, 0, 0]]] * 2).isel(pair=[0] * 3)
    ends = pd.Timestamp(f"2021-{summer}") + pd.to_timedelta([0, 30, 365], "D")
    starts = ends - pd.Timedelta(365, "D")
    pairs = one.assign_coords(reference_date=("pair", starts), secondary_date=("pair", ends))
    pairs["u"] = pairs.u * xr.DataArray(np.float32([1, 1, 4]), dims="pair")
    pairs.u[2, 0, 1] = np.nan
    mean = gdiv.average_years(pairs.chunk(pair=1))
    assert mean.v.chunks and mean.v.units == "meter/year"
    np.testing.assert_allclose(mean.v[0], [25, 10, np.nan])
    assert (mean.first_date[:4], mean.last_date[:10]) == (f"{starts[1]:%Y}", f"{ends[2]:%Y-%m-%d}")


def test_a_network_of_several_bands_trains_on_them_and_maps_them(cube, labelled):
    second = cube.reflectance.isel(y=slice(None, None, -1))
    bands = xr.concat([cube.reflectance, second], pd.Index(["nir", "blue"], name="band"))
    images = gdiv.prepare_images(cube.assign(reflectance=bands.transpose("scene", ...)), ICE, PAPER)
    np.testing.assert_array_equal(images.reflectance[:, 0], labelled[0].reflectance)
    assert cut((images, labelled[1]))["train"].draw([0])[0].shape == (1, 4, 64, 64)
    with pytest.raises(ValueError, match="one band"):
        gdiv.label_pairs(images, PAIRS, PAPER)

    network = gdiv.new_network(bands=2)
    torch.nn.init.normal_(network.update.head[-1].weight, std=0.02)
    matched = predict_pairs(images, PAIRS, PAPER, network).u.values[0]
    expected = predict_flow(network, *images.reflectance.values)[0]
    assert np.isfinite(matched[ICE]).mean() > 0.8 and expected.any()
    np.testing.assert_array_equal(matched, np.where(np.isnan(matched), np.nan, expected))
    with pytest.raises(ValueError, match="select its bands"):
        predict_pairs(labelled[0], PAIRS, PAPER, network).compute()


def test_a_pair_without_visible_texture_is_left_out(cube):
    cloudy = cube.isel(scene=[0, 1, 1]).assign_coords(scene=["a", "b", "c"]).compute()
    cloudy.reflectance[2] = fractal_texture(256, 1.3, seed=5)[:96]
    pairs = PAIRS.iloc[[0, 0]].assign(secondary=["c", "b"])
    assert gdiv.screen_pairs(cloudy, ICE, pairs, PAPER).secondary.tolist() == ["b"]
    assert len(gdiv.screen_pairs(cloudy, ICE, pairs, Chain(min_texture=0))) == 2


def test_small_ice_gets_smaller_tiles_or_a_random_split_or_an_error(labelled):
    assert 48 < cut_tiles(*labelled, ICE, Chain(split="space"), 256)["train"].size < 256 / 3
    with pytest.warns(UserWarning, match="divided at random"):
        assert len(cut(labelled, split="date")["test"])
    with pytest.raises(ValueError, match="choose a larger glacier"):
        cut_tiles(*labelled, ICE & False, PAPER, 64)
