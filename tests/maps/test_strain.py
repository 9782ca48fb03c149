"""Strain rates of flows whose gradient is known."""

import numpy as np
import pytest
from known_flow import ERROR, make_channel, make_flow, with_years
from scipy import ndimage

from gdiv.maps.field import ProductError


def test_a_uniform_gradient_is_exact_up_to_margins_and_gaps():
    velocity = make_flow(lambda x, y: (60 + 0.03 * x + 0.05 * y, 0.01 * x - 0.05 * y))
    velocity.vx[40:50, 60:90] = np.nan
    strain = velocity.sortby("y").gdiv.strain_rates(150)
    measured = ((velocity["flags"] == 0) & velocity.vx.notnull()).values
    rates = {"e_xx": 0.03, "e_yy": -0.05, "e_xy": 0.03, "divergence": -0.02}
    rates |= {"e_1": 0.04, "e_2": -0.06, "e_1_angle": np.degrees(np.arctan(1 / 3))}
    for name, rate in rates.items():
        np.testing.assert_allclose(strain[name].values[measured], rate, rtol=1e-3, err_msg=name)
        assert np.isnan(strain[name].values[~measured]).all()
    assert strain.scale == 150 and strain.rio.crs == velocity.rio.crs


def test_rates_along_the_flow_turn_with_it_and_need_a_direction():
    strain = make_flow(lambda x, y: (0 * x, 0.02 * y + 0.06 * x)).gdiv.strain_rates(60)
    northwards = strain.isel(y=50, x=180)
    found = [northwards.longitudinal, northwards.transverse, northwards.shear]
    np.testing.assert_allclose(found, [0.02, 0, -0.03], atol=1e-4)
    assert np.isnan(strain.longitudinal[50, 100]) and np.isfinite(strain.e_yy[50, 100])


def test_the_scale_is_the_width_of_the_window_at_half_maximum():
    step = make_flow(lambda x, y: (20 + 10 * (x > 0), 0 * y))
    response = step.gdiv.strain_rates(200).e_xx[50]
    assert 10 * int((response > response.max() / 2).sum()) == 200


@pytest.mark.parametrize(("blur", "least"), [(2.5, 0.9), (6, 0.5)])
def test_the_error_bounds_noise_of_any_correlation_length(blur, least):
    noise = ndimage.gaussian_filter(
        np.random.default_rng(0).normal(size=(2, 200, 200)), (0, blur, blur)
    )
    velocity = make_flow(lambda x, y: ERROR * noise / noise.std(), lambda x, y: x == x, (200, 200))
    strain = velocity.gdiv.strain_rates(60)
    for name in ("e_xx", "e_xy", "divergence"):
        assert least < (strain[name] / strain[f"{name}_error"]).std() < 1.1


def test_a_stack_sets_the_scale_and_shows_where_its_prior_fills():
    channel = make_channel()
    channel["flags"][:, :100] |= 1024
    strain = with_years(channel).gdiv.strain_rates()
    assert strain.scale == 100 and "prior" in strain.comment
    np.testing.assert_allclose(strain.doubted[50, [20, 180]], [1, 0], atol=1e-6)
    with pytest.raises(ProductError, match="scale must be between"):
        channel.gdiv.strain_rates(0.3)
