"""Composites of a synthetic stream with a layer that stays, and the velocity between them."""

import dask
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from real_sets import need_set
from two_layers import DATES, MIDDLE, make_cube

import gdiv
from gdiv.catalog import load_catalog
from gdiv.velocity import chain
from gdiv.velocity.stack.composites import summers

pytestmark = pytest.mark.slow


def correlation(first, second):
    return float(xr.corr(first.isel(MIDDLE), second.isel(MIDDLE)))


def test_composites_are_lazy_and_do_not_depend_on_the_chunks_of_the_cube():
    cube = make_cube()
    chunked = cube.assign(reflectance=cube.reflectance.chunk(scene=2, x=40))
    with dask.config.set(scheduler=lambda *_, **__: pytest.fail("pixels were read")):
        lazy = gdiv.seasonal_composites(chunked)
    assert lazy.season.values.tolist() == [2020, 2021, 2022] and lazy.rio.crs == 32632
    xr.testing.assert_allclose(lazy.load(), gdiv.seasonal_composites(cube).load())


def test_without_the_stationary_layer_only_the_motion_joins_two_summers():
    found = gdiv.seasonal_composites(make_cube()).load()
    moving = found.contrast - found.stationary
    assert correlation(found.contrast[0], found.contrast[1]) > 0.5
    assert correlation(moving[0], moving[1]) < 0.1
    assert correlation(moving[0], moving[1].shift(x=-4)) > 0.4


def test_a_cloudy_scene_counts_little():
    cube = make_cube()
    cube.reflectance[0] = np.random.default_rng(0).uniform(0.5, 1, cube.glacier.shape)
    date = gdiv.seasonal_composites(cube).date[0].isel(MIDDLE).mean()
    assert float(365 * date) == pytest.approx(39, abs=5), "the three scenes have 0, 26 and 52"


def test_blocks_leave_no_seam(monkeypatch):
    monkeypatch.setattr(summers, "SIDES", (128, 128))
    cube = make_cube(width=384, masked=False)
    assert len(gdiv.seasonal_composites(cube).chunks["x"]) == 3
    assert gdiv.velocity_from_composites(cube).vx.isel(MIDDLE).values == pytest.approx(40, abs=5)


def own_matcher(reference, secondary):
    return gdiv.match_images(reference, secondary, "horn-schunck")[:2]


@pytest.mark.filterwarnings("ignore:.*of the ice is flagged")
@pytest.mark.parametrize("matcher", [None, "raft-alone", own_matcher])
def test_each_year_has_its_speed_with_any_matcher(matcher):
    velocity = gdiv.velocity_from_composites(make_cube(later=1.5), matcher=matcher)
    years = gdiv.annual_velocity(velocity).isel(MIDDLE)
    assert years.vx.median(("y", "x")).values == pytest.approx([40, 60], rel=0.1)
    assert (years["flags"] == 0).mean() > 0.9 and (years.v_error < 15).mean() > 0.9


def test_the_result_has_the_usual_form(tmp_path):
    velocity = gdiv.velocity_from_composites(make_cube(masked=False).sortby("y"))
    assert velocity.y[0] < velocity.y[-1]
    stored = xr.open_zarr(velocity.gdiv.to_zarr(tmp_path / "velocity.zarr")).load()
    assert stored.where(stored["flags"] == 0).median().vx == pytest.approx(40, abs=4)
    page = stored.gdiv.to_report(tmp_path / "report.html").read_text("utf-8")
    assert "learned-solver" in page and "Glen" not in page
    assert velocity.gdiv.to_netcdf(tmp_path / "velocity.nc").exists()


@pytest.mark.filterwarnings("ignore:.*velocity_from_stack")
@pytest.mark.parametrize("matcher", ["learned-solver", "raft-alone"])
@pytest.mark.parametrize("speed", [0, 400])
def test_ice_that_is_still_or_too_fast_is_flagged(speed, matcher):
    cube = make_cube(speed, width=160, masked=False)
    velocity = gdiv.velocity_from_composites(cube, matcher=matcher).isel(MIDDLE)
    assert velocity["flags"].all() and velocity.annual_flags.all()
    assert "velocity_from_stack" in velocity.verdict + velocity.notes


@pytest.mark.filterwarnings("ignore:.*velocity_from_stack")
@pytest.mark.parametrize("speed", [3, 6])
def test_slow_ice_is_flagged_or_within_its_errors(speed):
    velocity = gdiv.velocity_from_composites(make_cube(speed, masked=False)).isel(MIDDLE)
    assert ((velocity["flags"] != 0) | (abs(velocity.vx - speed) < 3 * velocity.vx_error)).all()


def test_a_year_across_two_terrain_models_is_flagged():
    baselines = np.where(DATES.year < 2022, "02.14", "04.00")
    cube = make_cube(masked=False).assign_coords(baseline=("scene", baselines))
    with pytest.warns(UserWarning, match="terrain model .* 2022"):
        flags = gdiv.velocity_from_composites(cube).annual_flags.isel(MIDDLE)
    assert flags[1].all() and not flags[0].any()


def test_one_summer_is_refused_with_its_cure():
    with pytest.raises(ValueError, match=r"two summers.*velocity_from_stack"):
        gdiv.velocity_from_composites(make_cube(dates=DATES[:3]))


def test_the_chain_labels_one_pair_of_summers():
    cube = make_cube().assign_coords(scene=list("abcdefghi")).assign_attrs(spacing=10.0)
    steps, ice = load_catalog().profiles["composites"].chain, cube.glacier.values
    images = chain.prepare_images(cube, ice, steps)
    pairs = pd.DataFrame({"reference_date": DATES[:3], "secondary_date": DATES[3:6]})
    labels = chain.label_pairs(images, pairs, ~ice, steps)
    assert labels.u.chunks and labels.secondary.values.tolist() == ["summer-2021"]
    assert np.median(labels.u.isel(MIDDLE)) == pytest.approx(4, abs=0.4)
    with pytest.raises(ValueError, match="join two summers"):
        chain.label_pairs(images, pairs.assign(secondary_date=DATES[2]), ~ice, steps)


@pytest.mark.parametrize("name", ["more-ice/silvretta", "unmasked/slovenia"])
def test_real_scenes_without_motion_give_no_result(name):
    folder = need_set(name)
    with pytest.warns(UserWarning, match="do not use the speeds"):
        velocity = gdiv.velocity_from_composites(gdiv.open_stack(folder))
    assert velocity["flags"].all() and velocity.annual_flags.all()
