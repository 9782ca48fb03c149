"""Each rule of the joint recipe has a case that fails without it; all but Rhone are synthetic."""

from functools import cache

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from real_sets import need_set
from two_layers import DATES, MIDDLE, make_cube

import gdiv
from gdiv.raft.joint_network import set_by_hand
from gdiv.twin.tongues import Tongue
from gdiv.velocity import joint
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint import labels, prediction, reach, search
from gdiv.velocity.joint.areas import cut_areas, label_areas, load_levels
from gdiv.velocity.joint.assessment import judge
from gdiv.velocity.joint.frames import Pair
from gdiv.velocity.joint.levels import Level

pytestmark = [pytest.mark.push, pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]
#: Side of a constructed motion, in cells.
SIDE = 40


@cache
def frames_of(speed, **options):
    return joint.prepare_frames(make_cube(speed, 0.7, masked=False, second=1, **options)).compute()


def relative_error(tongue, with_years=False):
    frames = joint.prepare_frames(tongue.render()).compute()
    years = None if with_years else {}
    velocity = joint.assess_motion(frames, joint.label_frames(frames), label_years=years)
    true = tongue.truth(velocity.travel_years)[:, frames.glacier.values]
    found = np.nan_to_num([velocity.vx, velocity.vy])[:, frames.glacier.values]
    return np.sqrt(((found - true) ** 2).sum(0).mean()) / np.hypot(*true).mean()


def level_of(scale):
    return Level(scale, 12, None, [Pair(0, 1, 1.0)])


def judge_made(pixels, support=10.0, level=1.0, **attributes):
    """Judge a motion to the east in pixels a year, on a square of ice with rock around it."""
    ice = np.pad(np.ones((SIDE - 2, SIDE - 2)), 1, constant_values=np.nan)
    layers = {"vx": 10 * pixels, "vy": 0, "support": support, "pairs": 1, "level": level}
    layers["stillness"] = attributes.pop("stillness", 0)
    motion = xr.Dataset({name: (("y", "x"), ice * each) for name, each in layers.items()})
    frames = frames_of(40).assign_attrs(attributes)
    return judge(motion, frames.assign_attrs(spacing=10 * frames.interval))


def test_the_frames_leave_out_the_edge_of_the_ice():
    rows = np.flatnonzero(frames_of(40).contrast.values.any((0, 2)))
    assert (rows[0], rows[-1]) == (12 + 2, 83 - 2)


MISSED = pytest.mark.xfail(strict=True, reason="the frames confirm a slow start in this icefall")


@pytest.mark.parametrize("seed", [0, 2, pytest.param(3, marks=MISSED)])
def test_an_icefall_is_found_as_a_whole(seed):
    """That needs the shorter pairs without their reverse, and a winner that spreads."""
    assert relative_error(Tongue(seed=seed, speed=5.0, icefall=5.0, snow=0.0, scenes=10)) < 0.25


def test_years_whose_pairs_stay_within_their_orbit_find_that_icefall():
    tongue = Tongue(seed=3, speed=5.0, icefall=5.0, snow=0.0, scenes=10)
    assert relative_error(tongue, with_years=True) < 0.3


def test_a_single_cell_cannot_win_against_all_its_neighbours():
    evidence = np.zeros((49, 9, 9), np.float32)
    evidence[:, 4, 6], evidence[24, 0, 0] = 12, 100
    assert (search._vote(evidence, np.ones((7, 7), bool))[0] == 2).all()


def test_the_median_removes_a_false_match_from_the_start():
    levels = load_levels(frames_of(40))
    start = np.zeros((2, 96, 112), np.float32)
    start[0], start[:, 44:52, 52:60] = 4, -9
    assert abs(labels.refine(levels, start, warps=1)[0, 44:52, 52:60] - 4).max() < 1


def test_a_small_shift_in_pairs_of_weeks_counts_only_beside_fast_ice():
    """One badly registered scene imitates it."""
    motion, is_fast = np.zeros((2, 1, 20)), np.arange(20)[None] == 0
    motion[0] = 1.5 * 16
    is_distinct = search._is_distinct(motion, level_of(1 / 16), is_fast)
    assert is_distinct[0, 1] and not is_distinct[0, -1]


def test_rock_holds_ice_back_at_its_side_but_not_at_its_front():
    ice = np.pad(np.ones((SIDE, SIDE), bool), 8)
    motion = np.stack([ice, 0 * ice]).astype(np.float32)
    u, _ = labels._solve(np.zeros((5, *ice.shape), np.float32), motion, ice)
    assert u[8, SIDE // 2] < 0.5 and u[SIDE // 2, SIDE + 7] > 0.95


def test_fast_ice_is_smoothed_less_and_its_margins_use_short_pairs():
    speed = np.where(np.arange(SIDE) < 4, 20, 2).astype(np.float32)[None]
    top, shorter = (labels._weigh_level(level_of(scale), speed)[0] for scale in (1, 1 / 4))
    assert top[0] > 2 * top[-1]
    assert shorter[6] > 0 and shorter[-1] == 0


def test_still_ice_keeps_the_layer_that_stays():
    cube = make_cube(0, 1.5, masked=False, second=1)
    noise = np.random.default_rng(1).normal(0, 0.05, cube.reflectance.shape).astype("f4")
    frames = joint.prepare_frames(cube.assign(reflectance=cube.reflectance + noise))
    assert joint.label_frames(frames).v.isel(MIDDLE).mean() < 5.5


def test_short_pairs_alone_confirm_only_plainly_fast_ice():
    assert not judge_made(12, level=1 / 4).trusted.any()
    assert judge_made(20, level=1 / 4).trusted.any()


@pytest.mark.parametrize("offset", [0, 4])
def test_a_badly_registered_scene_adds_no_fast_patch_to_the_rhone_glacier(offset):
    """Pairs in which a motion shifts by only a pixel must not vote for it."""
    cube = gdiv.open_stack(need_set("swiss/rhone"), bands=["nir"])
    tongue = {"y": slice(400 + offset, 720), "x": slice(offset, 256)}
    frames = joint.prepare_frames(cube).isel(tongue).compute()
    found = joint.label_frames(frames).compute()
    annual = joint.label_frames(frames.assign_attrs(max_speed=100)).compute()
    assert np.hypot(found.vx - annual.vx, found.vy - annual.vy).max() < 20


def test_within_a_summer_a_small_motion_may_be_that_of_shadows():
    assert judge_made(2).trusted.any()
    assert not judge_made(2, interval=0.1).trusted.any()


def test_a_little_confirmed_ice_counts_only_if_it_is_strong_or_the_rest_is_still():
    patch = np.zeros((SIDE, SIDE))
    patch[10:20, 10:20] = 1
    assert not judge_made(4 * patch, 5 * patch).trusted.any()
    assert not judge_made(2 * patch, 10 * patch).trusted.any()
    assert judge_made(2 * patch, 10 * patch, stillness=0.9).trusted.sum() == 100


def test_errors_grow_at_the_outline_in_shear_and_for_speeds_of_summers():
    def sigma(*arguments, **options):
        return np.sqrt(judge_made(*arguments, **options).variance[0])

    middle = SIDE // 2, SIDE // 2
    assert sigma(10)[1, SIDE // 2] > 2 * sigma(10)[middle]
    sheared = np.where(np.arange(SIDE) <= SIDE // 2, 10, 2)
    assert sigma(sheared)[middle] > 2 * sigma(10)[middle]
    assert sigma(100, level=1 / 4)[middle] > 1.15 * sigma(100)[middle]


def map_years(frames):
    each = {year: joint.label_frames(own) for year, own in joint.split_years(frames).items()}
    return joint.assess_motion(frames, joint.label_frames(frames), years=each)


def test_the_years_of_a_surge_are_right_or_flagged():
    """That needs the factors from the pairs, and departures that extend into unmeasured ice."""
    tongue = Tongue(seed=12, speed=3, surge=6, summers=5, scenes=6, snow=0, life=1.5)
    frames = joint.prepare_frames(tongue.render()).compute()
    annual = gdiv.annual_velocity(map_years(frames))
    true = np.stack([tongue.truth(1, pd.Timestamp(day)) for day in annual.start.values], 1)
    misses = abs([annual.vx, annual.vy] - true) / [annual.vx_error, annual.vy_error]
    is_silent = (misses > 3).any(0) & is_trusted(annual["flags"])
    assert is_silent[:, frames.glacier.values].mean() < 0.03


def test_an_unmeasured_year_of_unsteady_ice_lies_between_its_neighbours():
    dates = DATES.append(DATES[-3:] + pd.DateOffset(years=1))
    cube = make_cube(30, 0.7, dates, masked=False, second=1, later=-3)  # no factor fits
    frames = joint.prepare_frames(cube).compute()
    each = joint.label_frames(frames, by_year=True).compute()
    lost = {year: each.sel(year=year) for year in (2021, 2022, 2023)}
    lost[2022] = lost[2022].assign(0 * lost[2022][["vx", "vy", "support", "stillness"]])
    velocity = joint.assess_motion(frames, each.sel(year=2021), years=lost).isel(MIDDLE)
    assert velocity.annual_vx.median(["y", "x"]).values == pytest.approx([30, -30, -90], abs=5)


def test_the_years_of_steady_ice_keep_its_mean_but_have_larger_errors():
    frames = frames_of(15)
    steady = joint.assess_motion(frames, joint.label_frames(frames), label_years={})
    np.testing.assert_allclose(map_years(frames).vx, steady.vx, atol=0.01)
    fast = map_years(frames_of(100)).isel(MIDDLE)
    assert (fast.annual_v_error > 1.1 * fast.v_error).all()


def test_a_network_also_learns_from_a_year_that_surges():
    frames = frames_of(30, later=4)
    steady = joint.label_frames(frames_of(30)).compute()
    learned = [flow[0] for _, flow in label_areas(cut_areas(frames, steady), None)]
    assert max(map(np.nanmedian, learned)) == pytest.approx(12, abs=1)


def test_a_network_reads_the_next_level_near_the_end_of_a_reach():
    frames = xr.concat([make_cube(each, 0.7, masked=False, second=1) for each in (30, 190)], "y")
    frames = joint.prepare_frames(frames.assign_coords(y=5e6 - 10.0 * np.arange(2 * 96)))
    frames.attrs["reach"] = 12  # as on a glacier whose fast ice lies outside the sample
    source = joint.label_frames(frames).source.isel(MIDDLE | {"y": slice(132, 156)})
    assert source.values.min() == search.TOP + 1


def test_a_network_extends_a_faster_level_into_unconfirmed_ice(monkeypatch):
    def read_scale(network, level, _, wanted):
        return np.full((2, *wanted.shape), level.scale < 1, np.float32)

    monkeypatch.setattr(prediction, "_read_level", read_scale)
    source = np.full((12, 14), search.UNCONFIRMED)
    source[:, :7], source[:, 5:7] = search.SLOW, search.TOP + 1
    speed = prediction._read_levels(None, load_levels(frames_of(40)), source)[0, 48]
    assert speed[8 * 8 + 4] > 3.9 and speed[3 * 8] < 0.1


def test_the_labels_save_a_network_their_search_and_change_nothing(monkeypatch):
    frames, network = frames_of(160), set_by_hand()
    solved, alone = (
        joint.label_frames(frames).compute(),
        joint.predict_frames(frames, network).compute(),
    )
    monkeypatch.setattr(prediction, "search_levels", None)
    passed = joint.predict_frames(frames, network, labels=solved)
    assert float(abs(passed.vx - alone.vx).mean()) < 0.5


def test_pairs_of_days_that_disagree_in_sign_show_no_motion():
    """With wrong dates, a year's motion passes for that of days, but in both directions."""
    scenes = frames_of(60).scene_contrast.values[[0, 3, 1, 4, 2, 5, 6, 3]]
    sample = reach.Sample(scenes, scenes.any(0))
    time = np.array([0, 1, 5, 6, 10, 11, 15, 16.0])  # four pairs; the last runs backwards
    assert reach._confirmed_motion(sample, time, np.zeros(8, int), is_short=False).size
    assert not reach._confirmed_motion(sample, time, np.zeros(8, int), is_short=True).size
