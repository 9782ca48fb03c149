"""Other people's maps, and results that a user has changed, give the right number or a note."""

import geopandas as gpd
import numpy as np
import pytest
import shapely
import xarray as xr
from known_flow import CENTRE, line, make_channel, with_years

import gdiv
from gdiv.maps.field import ProductError
from gdiv.maps.rounding import format_area, format_value
from gdiv.stack.product import InputError

GATE = line((0, -400), (0, 400))
FLUX = 0.9 * 40 * 600 * 100


def level(velocity, metres):
    return xr.full_like(velocity.v, metres).drop_attrs(deep=False)


def test_a_thickness_may_be_a_variable_of_a_dataset():
    velocity = make_channel()
    maps = xr.Dataset({"topo": level(velocity, 3000), "thk": level(velocity, 100)})
    for given in (maps, maps[["thk"]].rename(thk="band_data")):
        assert velocity.gdiv.flux(GATE, given).flux.item() == pytest.approx(FLUX, rel=0.01)
    for wrong in (maps.rename(thk="other"), maps.thk.values, None):
        with pytest.raises(ProductError, match="thickness"):
            velocity.gdiv.flux(GATE, wrong)


def test_an_error_map_that_ends_within_the_gate_is_named():
    velocity = make_channel()
    with pytest.warns(UserWarning, match="thickness_error"):
        row = velocity.gdiv.flux(GATE, 100, level(velocity, 20)[:45])
    assert row.error_from_thickness.item() == pytest.approx(FLUX / 5, rel=0.01)


@pytest.mark.filterwarnings("ignore:invalid value encountered in cast")  # rioxarray, on flags
@pytest.mark.parametrize("drop", [True, False])
def test_clipping_leaves_the_ice_within_the_clip(drop):
    stack = with_years(make_channel())
    half = gpd.GeoSeries([shapely.Point(CENTRE).buffer(450)], crs=32632)
    clipped = stack.rio.clip(half, drop=drop)
    found, wanted = clipped.gdiv.area_means().iloc[0], stack.gdiv.area_means(half).iloc[0]
    assert found.covered == 1 and found["area"] == pytest.approx(wanted["area"], rel=0.01)


def test_years_of_years_are_the_same_and_a_pair_has_none():
    years = gdiv.annual_velocity(with_years(make_channel()))
    assert gdiv.annual_velocity(years).identical(years)
    assert gdiv.annual_velocity(years.sel(year=2022)).v.ndim == 2
    with pytest.raises(InputError, match="velocity_from_stack"):
        gdiv.annual_velocity(make_channel())


def test_digits_follow_the_error():
    stated = [(120.4, 12), (26.84, 1.8), (0.6123, 0.04), (0.0512, 0.003), (0.032, np.nan)]
    texts = ["120 ± 12", "26.8 ± 1.8", "0.61 ± 0.04", "0.051 ± 0.003", "0.032"]
    assert [format_value(*each) for each in stated] == texts
    assert [format_area(each) for each in (15.83, 0.0032)] == ["15.8 km²", "0.32 ha"]


@pytest.mark.parametrize("unit", ["ma-1", "myr^-1", "m a-1"])
def test_lines_of_release_0_3_0_work(unit):
    stack = with_years(make_channel())
    foreign = stack[["vx", "vy"]].map(lambda layer: layer.assign_attrs(units=unit))
    assert foreign.gdiv.profile(GATE).vx.max() == pytest.approx(50, rel=0.01)
    assert gdiv.figures.plot_speed_in_time(stack.drop_vars("flags")).axes
