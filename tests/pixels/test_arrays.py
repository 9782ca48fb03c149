"""Small operations on arrays, against known answers and SciPy."""

import dask.array as da
import numpy as np
import pytest
import xarray as xr
from scipy import ndimage
from texture_pairs import sample_at

from gdiv.pixels.arrays import along_flow_ratio, as_image, nmad, pool_components
from gdiv.pixels.cells import distance_from
from gdiv.pixels.splines import interpolate, interpolate_spline
from gdiv.pixels.textures import fractal_texture


@pytest.mark.parametrize("dtype", ["uint8", "float64", "bool", ">u2"])
def test_real_numbers_of_any_type_are_accepted(dtype):
    image = as_image(np.eye(3).astype(dtype))
    assert image.dtype == (np.float64 if dtype == "float64" else np.float32)
    assert image.tolist() == np.eye(3).tolist()


def test_masks_and_stated_values_become_nan():
    values = np.arange(6).reshape(2, 3)
    masked = np.ma.masked_equal(values, 2)
    stated = [
        xr.DataArray(values, dims=("y", "x"), attrs={"_FillValue": fill})
        for fill in (2, 2.0, np.uint16(2), np.float32(2))
    ]
    for image in (as_image(masked), as_image(da.from_array(masked)), *map(as_image, stated)):
        assert np.isnan(image[0, 2]) and np.isfinite(image).sum() == 5
    assert np.isnan(as_image(np.ma.masked_all((2, 2)))).all()


@pytest.mark.parametrize(
    ("values", "message"),
    [
        (np.ones((3, 3), complex), "real numbers, got complex128"),
        (np.ones((1, 3, 3)), r"two dimensions, .* \(1, 3, 3\)"),
    ],
)
def test_other_values_are_rejected(values, message):
    with pytest.raises(ValueError, match=message):
        as_image(values)


def test_nmad_of_normal_values_is_their_standard_deviation_despite_outliers():
    values = np.random.default_rng(0).normal(5, 2, 100_000)
    values[:1000] = 1e6
    values[1000:2000] = np.nan
    assert nmad(values) == pytest.approx(2, rel=0.03)
    assert nmad(np.full(10, 3.0), centre=0) == pytest.approx(3 * 1.4826)
    assert np.isnan(nmad(np.full(4, np.nan)))
    assert pool_components(1.0, 7.0) == pytest.approx(5)


def test_motion_across_the_flow_does_not_change_the_ratio_along_it():
    truth = np.stack([np.full((4, 4), 2.0), np.zeros((4, 4))])
    estimate = np.stack([np.full((4, 4), 1.5), np.full((4, 4), 9.0)])
    moving = np.zeros((4, 4), bool)
    moving[:2] = True
    assert along_flow_ratio(estimate, truth, moving).tolist() == [0.75] * 8


def test_distances_equal_those_of_scipy_in_every_bit():
    mask = np.random.default_rng(0).random((101, 123)) < 0.002
    exact = ndimage.distance_transform_edt(~mask).astype(np.float32)
    assert np.array_equal(distance_from(mask), exact)


def neighbour_correlation(image, axis):
    """Correlation of pixels with their neighbours along an axis."""
    shifted = np.roll(image, 1, axis)
    return np.corrcoef(image.ravel(), shifted.ravel())[0, 1]


def test_textures_have_zero_mean_and_unit_spread_and_are_repeatable():
    texture = fractal_texture(128, 1.3, seed=3)
    assert texture.dtype == np.float32
    assert texture.mean() == pytest.approx(0, abs=1e-5)
    assert texture.std() == pytest.approx(1, abs=1e-5)
    assert np.array_equal(texture, fractal_texture(128, 1.3, seed=3))
    assert not np.array_equal(texture, fractal_texture(128, 1.3, seed=4))


def test_anisotropic_textures_are_stretched_along_their_angle():
    along_columns = fractal_texture(128, 1.0, seed=3, anisotropy=2.5)
    along_rows = fractal_texture(128, 1.0, seed=3, anisotropy=2.5, angle=np.pi / 2)
    for texture, axis in ((along_columns, 1), (along_rows, 0)):
        assert neighbour_correlation(texture, axis) > neighbour_correlation(texture, 1 - axis) + 0.1


def test_interpolation_equals_that_of_scipy_also_beyond_the_frame():
    rng = np.random.default_rng(0)
    field, points = rng.random((9, 7)), rng.uniform(-2, 11, (2, 5, 40))
    np.testing.assert_allclose(interpolate(field, *points), sample_at(field, points), atol=1e-12)


def test_splines_are_sampled_as_scipy_samples_them():
    rng = np.random.default_rng(0)
    layers = rng.normal(size=(2, 20, 30)).astype(np.float32)
    columns, rows = rng.uniform(0, 29, (9, 40)), rng.uniform(0, 19, (9, 40))
    expected = [
        ndimage.map_coordinates(each, [rows, columns], mode="nearest", prefilter=False)
        for each in layers
    ]
    np.testing.assert_allclose(interpolate_spline(layers, columns, rows), expected, atol=1e-5)
