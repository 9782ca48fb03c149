"""The joint RAFT learns from the stack, measures by itself, and says where it does not."""

import gc
import subprocess
import sys
from copy import deepcopy
from itertools import islice

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import rasterio
import torch
import xarray as xr
from two_layers import DATES, MIDDLE, make_cube

import gdiv
from bench.tongues import Tongue
from gdiv.base.errors import InputError
from gdiv.checks.stake_comparison import score_stakes
from gdiv.maps.flags import is_trusted
from gdiv.raft import joint_prediction
from gdiv.raft.controls import control_network
from gdiv.raft.joint_network import JointRaft
from gdiv.raft.joint_training import choose_sample
from gdiv.raft.paper_network import new_network
from gdiv.stack import layout

pytestmark = [pytest.mark.push, pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


def render(speed, **options):
    return make_cube(speed, 1.0, masked=False, second=1, **options)


@pytest.fixture(scope="module")
def labels():
    return gdiv.label_frames(render(40))


@pytest.fixture(scope="module")
def network(labels):
    return gdiv.JointTraining(labels, steps=120, title="").run()


@pytest.fixture(scope="module")
def velocity(labels, network):
    return gdiv.predict_frames(labels, network)


@pytest.fixture(scope="module")
def long_cube():
    return render(40, width=420)


def test_the_map_is_that_of_the_network_with_the_flags_of_the_stack(labels, velocity):
    stack, ice = labels.velocity, render(40).glacier.values
    assert float(velocity.vx.isel(MIDDLE).median()) == pytest.approx(40, rel=0.05)
    assert abs(velocity.vx - stack.vx).mean() > 0.3
    assert not velocity.repeats_label.any() and not velocity.verdict
    np.testing.assert_array_equal(velocity["flags"].values[ice], stack["flags"].values[ice])
    np.testing.assert_array_equal(velocity.v.notnull(), ice)
    np.testing.assert_allclose(velocity.v, np.hypot(velocity.vx, velocity.vy))


def test_the_years_move_with_the_mean(labels, velocity):
    own, given = map(gdiv.annual_velocity, (velocity, labels.velocity))
    assert list(own.year) == [2021, 2022] and "repeats_label" in own
    difference = (velocity.vx - labels.velocity.vx).isel(MIDDLE)
    for year in own.year.values:
        moved = (own.vx - given.vx).sel(year=year).isel(MIDDLE)
        np.testing.assert_allclose(moved, difference, atol=1e-3)


def test_the_map_has_its_files_and_its_report(velocity, tmp_path):
    assert "v.tif" in [path.name for path in velocity.gdiv.to_geotiff(tmp_path)]
    stored = xr.open_zarr(velocity.gdiv.to_zarr(tmp_path / "v.zarr"), consolidated=False)
    np.testing.assert_array_equal(stored.vx, velocity.vx)
    velocity.gdiv.to_report(tmp_path / "report.html")
    assert "recurrent network" in (tmp_path / "report.html").read_text("utf-8")


def test_a_training_continues_from_given_weights_on_several_glaciers(labels, network, tmp_path):
    gdiv.save_weights(network, tmp_path / "weights")
    both, before = [labels, gdiv.label_frames(render(15))], deepcopy(network.state_dict())
    for given in (network, tmp_path / "weights"):
        training, speeds = gdiv.JointTraining(both, steps=8, title="", network=given), []
        torch.testing.assert_close(training.network.state_dict(), before)
        for costs, target in training:
            speeds.append(float(target.norm(dim=1).nanmedian()))
            training.update(training.loss(training.predict(costs), target))
        assert np.median(speeds[::2]) > 2 * np.median(speeds[1::2])
    torch.testing.assert_close(network.state_dict(), before)
    with pytest.raises(TypeError, match="must .*joint RAFT"):
        gdiv.JointTraining(labels, network=new_network())


def test_a_network_that_predicts_nan_never_shows_the_vectors_of_the_stack(labels):
    broken, overflowing = JointRaft().eval(), JointRaft().eval()
    torch.nn.init.constant_(broken.trust.bias, torch.nan)
    torch.nn.init.constant_(overflowing.update.head[-1].bias, 3e38)
    for each in (broken, overflowing):
        with pytest.raises(ValueError, match="NaN"):
            gdiv.predict_frames(labels, each)


def test_the_untrained_network_finds_nothing_and_says_so(labels):
    with pytest.warns(UserWarning, match="only 0 % .* more steps"):
        velocity = gdiv.predict_frames(labels, JointRaft().eval())
    assert velocity.v.max() < 1
    assert not is_trusted(velocity["flags"]).any()
    assert not is_trusted(gdiv.annual_velocity(velocity)["flags"]).any()
    middle = velocity.isel(MIDDLE)
    assert float(middle.vx_error.median()) == pytest.approx(40, rel=0.1)
    assert float(gdiv.annual_velocity(middle).vx_error.median()) == pytest.approx(40, rel=0.1)


def test_saved_weights_map_a_speed_that_no_label_had(network, tmp_path):
    gdiv.save_weights(network, tmp_path / "mine.safetensors")
    other = gdiv.velocity_from_raft(render(-60), network=tmp_path / "mine.safetensors")
    middle = other.isel(MIDDLE)
    assert np.hypot(middle.vx + 60, middle.vy).mean() < 9 and not middle.repeats_label.any()


def test_the_same_call_applies_a_network_of_the_papers_recipe(tmp_path):
    gdiv.save_weights(new_network("narrow"), tmp_path / "pairs.safetensors")
    cube = render(40, dates=DATES[[0, 3]])
    with pytest.warns(UserWarning, match="single pairs .*flags"):
        velocity = gdiv.velocity_from_raft(cube, network=str(tmp_path / "pairs.safetensors"))
    assert (velocity["count"].isel(MIDDLE) == 1).all() and "flags" not in velocity


def test_the_network_passes_its_controls(labels, network):
    expected = {"share": 1, "identical": 0, "reversed": -1, "shifted": 1}
    assert control_network(labels, network) == pytest.approx(expected, abs=0.25)


def test_down_in_the_image_is_south_in_any_order_of_the_cube(network):
    cube = render(40)
    southwards = xr.Dataset(
        {name: (each.dims, each.values.swapaxes(-1, -2)) for name, each in cube.items()},
        {"y": 5e6 - 10 * np.arange(112), "x": 5e5 + 10 * np.arange(96)},
        cube.attrs,
    ).assign_coords(time=cube.time, orbit=cube.orbit)
    backwards = slice(None, None, -1)
    given = southwards.isel(y=backwards, x=backwards, scene=backwards)
    upright, turned = (
        gdiv.velocity_from_raft(each, network=network) for each in (southwards, given)
    )
    assert float(upright.vy[30:-30, 36:60].median()) == pytest.approx(-40, rel=0.05)
    np.testing.assert_array_equal(turned.y, given.y)
    xr.testing.assert_allclose(turned.isel(y=backwards, x=backwards), upright)


def test_wrong_arguments_are_refused_with_their_remedy(labels, network):
    with pytest.raises(ValueError, match="at least one step"):
        gdiv.velocity_from_raft(None, steps=0)
    with pytest.raises(ValueError, match=r"load_weights\(path\)\[0\]"):
        gdiv.velocity_from_raft(None, network=(network, {}))
    with pytest.raises(TypeError, match="label_frames"):
        gdiv.JointTraining(labels.velocity)
    with pytest.raises(TypeError, match="label_frames"):
        gdiv.predict_frames(labels.velocity, network)
    with pytest.raises(InputError, match="two"):
        gdiv.label_frames(render(40).isel(scene=[0]))


def test_an_interrupted_training_ends_with_the_same_weights(labels, tmp_path):
    whole = gdiv.JointTraining(labels, steps=6).run()
    training = gdiv.JointTraining(labels, tmp_path / "state", 6)
    for costs, target in islice(training, 4):
        training.update(training.loss(training.predict(costs), target))
    resumed = gdiv.JointTraining(labels, tmp_path / "state", 6)
    assert resumed.step == 3
    torch.testing.assert_close(resumed.run().state_dict(), whole.state_dict())


def test_the_flow_survives_autocast_and_follows_the_device(labels, network):
    costs, _ = next(iter(gdiv.JointTraining(labels, steps=1)))
    with torch.autocast("cpu", torch.bfloat16):
        rounded = network(costs)[-1]
    assert rounded.dtype == torch.float32
    assert (rounded - network(costs)[-1]).abs().mean() < 0.05
    with torch.device("meta"):  # a tensor that is made without a device would be there
        assert network(costs)[-1].isfinite().all()


@pytest.fixture(scope="module")
def icefall():
    tongue = Tongue(seed=3, speed=5.0, icefall=5.0, snow=0.0, scenes=8, summers=3)
    return tongue, gdiv.label_frames(tongue.render())


def test_only_trusted_ice_within_the_reach_is_learned():
    cube = render(40, width=224)
    noise = np.random.default_rng(0).normal(0.4, 0.04, cube.reflectance.shape)
    cube["reflectance"] = cube.reflectance.where(cube.x < cube.x[112], noise)
    labels = gdiv.label_frames(cube)
    ((_, learned),) = choose_sample(labels).read(labels)
    assert np.isfinite(learned[0, 36:60, :90]).mean() > 0.9
    assert np.isfinite(learned[0, :, 160:]).mean() < 0.05


def test_ice_beyond_the_reach_repeats_the_labels_and_is_scored_apart(icefall, network, tmp_path):
    tongue, labels = icefall
    with pytest.warns(UserWarning, match="too fast .*repeats_label"):
        velocity = gdiv.predict_frames(labels, network)
    stack, ice = labels.velocity, tongue.render().glacier.values
    repeated = velocity.repeats_label.values == 1
    fastest = np.unravel_index(np.nanargmax(velocity.v.values), ice.shape)
    assert repeated[fastest] and 0.02 < repeated[ice].mean() < 0.5
    assert float(velocity.v[fastest]) == pytest.approx(float(stack.v[fastest]), rel=0.01)
    velocity.gdiv.to_geotiff(tmp_path)
    with rasterio.open(tmp_path / "repeats_label.tif") as file:
        np.testing.assert_array_equal(file.read(1), repeated)

    degraded = velocity.assign(vx=velocity.vx + 100 * velocity.repeats_label)
    scores = gdiv.compare_with_truth(degraded, velocity, ice)
    assert scores["own_rmse"] == 0 < scores["rmse"]
    assert scores["repeated"] == pytest.approx(repeated[ice].mean())

    trusted = velocity.v.where(velocity["flags"] == 0)
    slow = np.unravel_index(np.nanargmin(abs(trusted.values - 40)), ice.shape)
    rows, columns = np.transpose([fastest, slow])
    points = gpd.points_from_xy(velocity.x[columns], velocity.y[rows], crs=velocity.rio.crs)
    dated = {"start": "2018-08-01", "end": "2019-08-01", "dx": 1.0, "dy": 0.0}
    for survey in ({"speed": 40.0}, dated):
        stakes = gpd.GeoDataFrame({"name": ["fall", "tongue"]} | survey, geometry=points)
        table = gdiv.compare_with_stakes(velocity, stakes)
        assert table.repeats_label.tolist() == [True, False]
        assert (score_stakes(table)["compared"], score_stakes(table)["repeated"]) == (1, 1)


def test_a_surge_keeps_its_years(network):
    dates = DATES.append(DATES[3:] + pd.DateOffset(years=2))
    middle = gdiv.velocity_from_raft(render(30, dates=dates, later=4), network=network).isel(MIDDLE)
    assert middle.repeats_label.all()
    assert gdiv.annual_velocity(middle).vx.median(["y", "x"])[[0, -1]].values == pytest.approx(
        [30, 120], rel=0.15
    )


def test_still_ice_trains_and_shows_no_motion(tmp_path):
    velocity = gdiv.velocity_from_raft(render(0), steps=5, checkpoint=tmp_path / "state")
    assert not is_trusted(velocity["flags"]).any() and velocity.v.median() < 3
    assert "no motion" in velocity.verdict and not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("speed", "dates"),
    [(40, DATES[[0, 3]]), (20, DATES[[0, 6]]), (1000, pd.date_range("2020-07-01", None, 6, "16D"))],
    ids=["two scenes", "two years apart", "one summer"],
)
def test_few_scenes_are_read_at_their_own_interval(network, speed, dates):
    cube = make_cube(speed, 0.2, dates, masked=False, second=1)
    middle = gdiv.velocity_from_raft(cube, network=network).isel(MIDDLE)
    assert float(middle.vx.median()) == pytest.approx(speed, rel=0.1)
    assert not middle.repeats_label.any()


def test_enlarged_pixels_are_read_at_their_true_size(network):
    coarse = render(120, pixel=30)
    cube = coarse.isel({axis: np.arange(coarse.sizes[axis]).repeat(3) for axis in "yx"})
    cube["y"] = coarse.y.values[0] + 10 - 10 * np.arange(cube.sizes["y"])
    cube["x"] = coarse.x.values[0] - 10 + 10 * np.arange(cube.sizes["x"])
    labels = gdiv.label_frames(cube)
    assert labels.velocity.solved_pixel == 30
    middle = {"y": slice(108, 180), "x": slice(90, -90)}
    trained, blind = (gdiv.predict_frames(labels, each) for each in (network, JointRaft().eval()))
    assert float(trained.vx.isel(middle).median()) == pytest.approx(120, rel=0.05)
    assert blind.v.isel(middle).median() < 2, "nothing of the labels remains in the map"


def test_windows_change_the_map_far_less_than_its_errors(long_cube, network, monkeypatch):
    labels = gdiv.label_frames(long_cube)
    whole = gdiv.predict_frames(labels, network)
    monkeypatch.setattr(joint_prediction, "MAX_COSTS", 625 * 33**2 / 2)
    monkeypatch.setattr(joint_prediction, "HALO", 10)
    parts = gdiv.predict_frames(labels, network)
    assert 0 < np.hypot(parts.vx - whole.vx, parts.vy - whole.vy).max() < 1


def test_blocks_give_one_lazy_map_and_a_sample_of_the_labels(
    long_cube, network, monkeypatch, tmp_path
):
    monkeypatch.setattr(layout, "WHOLE", 96 * 200)
    monkeypatch.setattr(layout, "BLOCK", 160)
    options = {"checkpoints": tmp_path / "blocks"}
    labels = gdiv.label_frames(long_cube, **options)
    assert len(labels.stack.blocks.places) > 1
    whole = gdiv.predict_frames(labels, network)
    assert abs(whole.vx.isel(MIDDLE) - 40).max() < 8
    assert gdiv.predict_frames(labels, JointRaft().eval()).v.max() < 1
    assert len(choose_sample(labels, 1).squares) == 1 < len(choose_sample(labels).squares)

    monkeypatch.setattr("gdiv.stack.blocks.solve_block", None)  # the blocks are reused
    stored = gdiv.label_frames(long_cube, store=tmp_path / "stack.zarr", **options)
    lazy = gdiv.predict_frames(stored, network)
    assert gdiv.annual_velocity(lazy).vx.chunks
    for name in ("vx", "v_error", "flags", "vy_2022", "repeats_label"):
        np.testing.assert_allclose(lazy[name], whole[name], atol=0.01)


def test_a_cluster_gives_the_same_map(velocity, network):
    from distributed import Client

    with Client(n_workers=1, threads_per_worker=1, dashboard_address=None, host="127.0.0.1"):
        remote = gdiv.velocity_from_raft(render(40), network=network)
    np.testing.assert_allclose(remote.vx, velocity.vx, atol=0.05)


def test_the_blocks_wait_on_disk_only_as_long_as_their_labels(monkeypatch, tmp_path):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    labels = gdiv.label_frames(render(40, dates=DATES[[0, 3]]))
    assert list(tmp_path.glob("*/*.npz"))
    del labels
    gc.collect()
    assert not list(tmp_path.iterdir())


def test_the_labels_need_no_pytorch():
    code = "import sys, gdiv; gdiv.label_frames; gdiv.velocity_from_raft; print(*sys.modules)"
    assert "torch" not in subprocess.check_output([sys.executable, "-c", code], text=True).split()
