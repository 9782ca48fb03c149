"""A trusted vector is right within its error, also where other motions fit the scenes as well."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from scipy import ndimage

import gdiv
from gdiv.maps.flags import is_trusted
from gdiv.stack.ambiguity import has_distant_rival, noise_of, rival_errors

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")

STEPS = np.arange(-8.0, 9)
ROWS, COLUMNS = np.indices((112, 176), float)
ICE = abs(ROWS - 55.5) < 40
INNER = (abs(ROWS - 55.5) < 24) & (abs(COLUMNS - 87.5) < 60)


def peak(right, down):
    return 10 * np.exp(-((STEPS - right) ** 2 + (STEPS[:, None] - down) ** 2))


def errors_of(scores, rivals_in=np.s_[:]):
    """Return the error in the middle of ice that is solved as four pixels to the right."""
    volume = np.tile(peak(4, 0), (7, 7, 1, 1))
    volume[rivals_in] = scores
    flow = np.stack([np.full((14, 14), 4.0), np.zeros((14, 14))])
    patches, ice = np.ones((7, 7), bool), np.ones((14, 14))
    return rival_errors(volume.reshape(49, 17, 17), 0, STEPS, patches, flow, ice)[:, 7, 7]


def test_a_single_peak_has_no_rival():
    assert errors_of(peak(4, 0)) == pytest.approx([0, 0])


def test_three_sigma_reach_a_better_peak_and_only_in_its_direction():
    right, down = errors_of(0.5 * peak(4, 0) + peak(4, 6))
    assert right == pytest.approx(0, abs=0.1)
    assert 6 / 3 < down < 6 / 2


def test_a_ridge_through_zero_is_not_rejected_by_its_own_reverse():
    right, down = errors_of(np.tile(10 * np.exp(-(STEPS[:, None] ** 2)), 17))
    assert right > 2 and down < 0.5


def test_a_pattern_that_fits_the_reverse_as_well_is_no_rival():
    assert errors_of(peak(4, 0) + peak(0, 6) + peak(0, -6)) == pytest.approx([0, 0])


def test_the_wide_peak_of_short_pairs_makes_no_rival():
    main, short = (np.tile(each, (49, 1, 1)) for each in (peak(4, 0), 2 * peak(4, 6)))
    flow = np.stack([np.full((14, 14), 4.0), np.zeros((14, 14))])
    errors = rival_errors(main, short, STEPS, np.ones((7, 7), bool), flow, np.ones((14, 14)))
    assert not errors.any()


@pytest.mark.parametrize(("speed", "is_flagged"), [(0.7, True), (4, False)])
def test_an_oblong_peak_hides_the_direction_of_slow_ice_only(speed, is_flagged):
    others = errors_of(20 * np.exp(-((STEPS - 4) ** 2) - (STEPS[:, None] / 6) ** 2)) ** 2
    velocity, variance = np.array([[speed, 0]]), np.full((1, 2), 0.01)
    assert has_distant_rival(velocity, variance, others[None]) == is_flagged
    assert not has_distant_rival(velocity, variance + 2 * others, others[None]), "sigma covers it"


def test_the_neighbours_reject_the_rival_of_one_patch():
    assert errors_of(peak(4, 6), rivals_in=np.s_[3, 3]) == pytest.approx([0, 0])


def test_the_side_lobes_of_strong_streaks_do_not_hide_their_ridge():
    lobes = np.cos(STEPS[:, None]) * np.exp(-abs(STEPS[:, None]) / 12)
    sums = np.tile(16 * 10 * lobes, 17)[None]  # of 16 pairs that correlate well
    assert errors_of((sums / noise_of(sums, 16))[0])[0] > 2


def texture(seed, sigmas=(1.0, 1.0)):
    noise = ndimage.gaussian_filter(
        np.random.default_rng(seed).normal(size=(512, 512)), sigmas, mode="wrap"
    )
    field = noise / noise.std()
    return lambda y, x: ndimage.map_coordinates(field, [y, x], mode="grid-wrap")


def render(surface, speed, summers=4, misplaced=None):
    """Move a `surface(y, x, year)` east; with `misplaced` pixels a year, there is no ground."""
    rng, rock = np.random.default_rng(0), texture(9)(ROWS, COLUMNS)
    days = ("07-10", "07-30", "08-25", "09-20")
    dates = pd.to_datetime([f"{2019 + n}-{day}" for n in range(summers) for day in days])
    profile = (1 - ((ROWS - 55.5) / 40) ** 6).clip(0)
    images = []
    for date in dates:
        year, shift = (date - dates[0]).days / 365.25, (misplaced or 0) * (date.year - 2019)
        ice = surface(ROWS + shift, COLUMNS - speed / 10 * profile * year, year)
        level = np.where(ICE, ice, np.nan if misplaced else rock)
        images.append(0.4 * np.exp(0.1 * (level + 0.3 * rng.normal(size=ICE.shape))))
    axes = {"time": dates, "y": 5.09e6 - 10 * ROWS[:, 0], "x": 5e5 + 10 * COLUMNS[0]}
    layers = {"reflectance": (("time", "y", "x"), np.float32(images)), "glacier": (("y", "x"), ICE)}
    return xr.Dataset(layers, axes, {"crs": "EPSG:32632"})


def judge(velocity, speed):
    """Return the inner ice that is trusted, and that is also wrong by three sigma, as shares."""
    trusted = np.asarray(is_trusted(velocity["flags"]))
    wrong = abs(velocity.vx - speed) > 3 * velocity.vx_error
    wrong |= abs(velocity.vy) > 3 * velocity.vy_error
    return trusted[INNER].mean(), (trusted & wrong.values)[INNER].mean()


@pytest.mark.slow
@pytest.mark.push
def test_motion_along_streaks_is_flagged_and_has_no_mean():
    across, angle = texture(1), np.radians(25)
    cube = render(lambda y, x, _: across(y * np.cos(angle) + x * np.sin(angle), 0 * x), 45)
    velocity = gdiv.velocity_from_stack(cube)
    assert judge(velocity, 45) == (0, 0) and "do not use" in velocity.attrs["verdict"]
    assert (abs(velocity.vx - 45) < 3 * velocity.vx_error).values[INNER].all()


@pytest.mark.slow
@pytest.mark.push
def test_ordinary_texture_keeps_a_small_error():
    surface = texture(1)
    velocity = gdiv.velocity_from_stack(render(lambda y, x, _: surface(y, x), 45))
    assert judge(velocity, 45) == (1, 0)
    assert np.median(velocity.v_error.values[INNER]) < 5


@pytest.mark.slow
def test_without_ground_the_error_covers_misplaced_seasons():
    surface = texture(1)
    cube = render(lambda y, x, _: surface(y, x), 30, summers=2, misplaced=1.4)
    velocity = gdiv.velocity_from_stack(cube)
    trusted, silent = judge(velocity, 30)
    assert trusted > 0.9 and silent < 0.02
    # All pixels share that error, so their mean keeps it, also in a single year.
    for each in (velocity, gdiv.annual_velocity(velocity)):
        mean = each.gdiv.area_means().iloc[0]
        assert mean.vy_error + 1e-5 >= velocity.attrs["shared_error"] > 5  # maps are float32
        assert 10 < abs(mean.vy) < 2.5 * mean.vy_error


@pytest.mark.slow
def test_still_ice_in_misplaced_seasons_is_no_result():
    surface = texture(1)
    cube = render(lambda y, x, _: surface(y, x), 0, summers=2, misplaced=1.6)
    assert "do not use" in gdiv.velocity_from_stack(cube).attrs["verdict"]


@pytest.mark.slow
def test_short_pairs_choose_the_right_one_of_regular_crevasses():
    def surface(y, x, year):  # only the crevasses outlast a winter
        return np.sin(2 * np.pi * x / 7) + texture(1)(y, 0 * x) + texture(2 + int(year))(y, x)

    velocity = gdiv.velocity_from_stack(render(surface, 90))
    assert np.median(velocity.vx.values[INNER]) == pytest.approx(90, abs=5)
