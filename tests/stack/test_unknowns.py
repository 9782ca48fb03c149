"""The errors cover what the scenes cannot show, on synthetic ice that flows east."""

import numpy as np
import pandas as pd
import pytest
import shapely
import xarray as xr
from scipy import ndimage

import gdiv
from gdiv.pixels.textures import fractal_texture
from gdiv.scenes.passes import share_unknown_orbits
from gdiv.stack.assembly import along_paths
from gdiv.stack.speed_in_time import Relaxation

pytestmark = pytest.mark.filterwarnings("ignore::UserWarning")
slow = pytest.mark.slow

SHAPE = (144, 160)
ROWS, COLUMNS = np.indices(SHAPE, float)
ICE = abs(ROWS - 71.5) < 30
PROFILE = (1 - ((ROWS - 71.5) / 30) ** 4).clip(0)
TEXTURES = [fractal_texture(256, 0.8, seed) for seed in range(8)]


def summers(first, last):
    days = ("07-20", "08-13", "09-09")
    return pd.to_datetime([f"{year}-{day}" for year in range(first, last + 1) for day in days])


def read(texture, columns, rows=ROWS):
    return ndimage.map_coordinates(TEXTURES[texture], [rows, columns], mode="grid-wrap")


def render(level, dates, orbit=108, ice=ICE):
    """`level(years, day, rows, columns)` is the texture of a scene whose pixels are misplaced."""
    rng = np.random.default_rng(0)
    rows, columns = np.indices(ice.shape, float)
    images = []
    for day in dates:
        years = (day - dates.mean()).days / 365.25
        down, right = rng.normal(0, 0.2, 2)
        noise = 0.2 * rng.normal(size=ice.shape)
        images.append(0.4 * np.exp(0.1 * (level(years, day, rows + down, columns + right) + noise)))
    axes = {"time": dates, "y": 5_090_000 - 10 * rows[:, 0], "x": 500_000 + 10 * columns[0]}
    cube = xr.Dataset(
        {"reflectance": (("time", "y", "x"), np.float32(images)), "glacier": (("y", "x"), ice)},
        axes,
        {"crs": "EPSG:32632"},
    )
    return cube.assign_coords(orbit=orbit) if orbit else cube


def flowing(speed):
    """A texture that moves at a map of speeds in m/yr, under a stationary pattern on the ice."""

    def level(years, day, rows, columns):
        return read(0, columns - speed / 10 * years, rows) + 0.5 * ICE * read(1, columns, rows)

    return level


def share_silent(velocity, speed, where=ICE):
    """The part without a flag that errs by three sigma and a fifth of its speed."""
    error = abs(velocity.vx.values - speed)
    is_wrong = (error > 3 * velocity.vx_error.values) & (error > speed / 5)
    return (is_wrong & (velocity["flags"].values == 0))[where].mean()


@slow
def test_the_error_spans_a_short_icefall_that_renews_its_texture():
    def inside(columns):
        return np.exp(-(((columns - 80) / 10) ** 4))

    def speed(columns):
        return (25 + 70 * inside(columns)) * PROFILE

    def level(years, day, rows, columns):
        origin = columns
        for _ in range(40):
            origin = origin - speed(origin) / 10 * years / 40
        since = (day.dayofyear - 225) / 365.25
        renewed = read(2 + day.year % 5, columns - speed(columns) / 10 * since, rows)
        broken = inside(columns) * ICE
        return np.sqrt(1 - broken**2) * read(0, origin, rows) + broken * renewed

    velocity = gdiv.velocity_from_stack(render(level, summers(2019, 2023)))
    assert share_silent(velocity, speed(COLUMNS), ICE & (inside(COLUMNS) > 0.5)) < 0.02
    assert np.nanmedian(velocity.v_error.values[ICE & (abs(COLUMNS - 80) > 40)]) < 2


def test_a_vector_is_the_mean_velocity_along_a_path_through_an_icefall():
    def speed(columns):
        return 5 + 60 * np.exp(-(((columns - 60) / 25) ** 2))

    ends = COLUMNS
    for _ in range(1000):
        ends = ends + speed(ends) / 1000
    field = np.float32([speed(COLUMNS), 0 * COLUMNS])
    found = along_paths(field, ICE, 1.0, 65.0, np.zeros(2, np.float32))
    np.testing.assert_allclose(found[0, 72, :120], (ends - COLUMNS)[72, :120], rtol=0.03)


def with_parallax(speed, second_orbit):
    def level(years, day, rows, columns):
        return flowing(speed)(years, day, rows, columns - PROFILE * (day in second_orbit))

    return level


@slow
@pytest.mark.parametrize("second", [[4, 6, 7, 8], [6, 7, 8]])
def test_unknown_orbits_give_neither_a_precise_wrong_speed_nor_a_trend(second):
    dates, speed = summers(2025, 2027), 20 * PROFILE
    velocity = gdiv.velocity_from_stack(render(with_parallax(speed, dates[second]), dates, None))
    assert share_silent(velocity, speed) < 0.02
    assert not velocity.change.startswith(("slowed", "sped up"))


@slow
def test_a_pair_states_unknown_orbits_in_its_errors_and_notes():
    dates, speed = pd.to_datetime(["2025-08-14", "2026-08-12"]), 35 * PROFILE
    unknown = gdiv.velocity_from_pair(render(with_parallax(speed, dates[1:]), dates, None))
    known = gdiv.velocity_from_pair(render(flowing(speed), dates))
    assert share_silent(unknown, speed) < 0.02 and "orbit" in unknown.notes
    assert known.v_error.where(ICE).median() < 0.7 * unknown.v_error.where(ICE).median()


@pytest.mark.parametrize(
    ("dates", "orbits", "size", "share"),
    [
        (["2020-08-01", "2020-08-11"], [0, 0], 10, 0),
        (["2020-08-01", "2020-08-17"], [0, 0], 30, 0),
        (["2020-08-01", "2020-08-14"], [0, 0], 10, 1),
        (["2025-08-01", "2025-08-11"], [0, 0], 10, 1),
        (["2020-08-01", "2020-08-11"], [0, 0], 3, 1),
        (["2020-08-01", "2020-08-14"], [108, 0], 10, 0.5),
        (["2020-08-01", "2020-08-14"], [108, 65], 10, 0),
    ],
)
def test_only_the_repeat_cycle_or_a_name_makes_an_orbit_known(dates, orbits, size, share):
    scenes = pd.DataFrame({"time": pd.to_datetime(dates), "orbit": orbits, "resolution": size})
    assert share_unknown_orbits(scenes) == share


@slow
def test_the_error_covers_ground_that_creeps_beside_a_little_rock():
    speed = 10 * PROFILE + 3 * ~ICE * (COLUMNS < 136)
    velocity = gdiv.velocity_from_stack(render(flowing(speed), summers(2019, 2023)))
    assert share_silent(velocity, speed) < 0.02


def with_snow(speed, years_with_snow, seed):
    rng = np.random.default_rng(seed)

    def level(years, day, rows, columns):
        snow = ~ICE & (day.year in years_with_snow)
        return np.where(snow, rng.normal(size=SHAPE), flowing(speed)(years, day, rows, columns))

    return level


@slow
@pytest.mark.parametrize("seed", [0, 1])
@pytest.mark.parametrize(
    ("snowy", "registration"), [(range(2020, 2024), "ice"), ([2023], "stable ground")]
)
def test_ground_without_a_lasting_texture_gives_no_trend(snowy, registration, seed):
    speed = 40 * (3 * PROFILE).clip(0, 1)
    velocity = gdiv.velocity_from_stack(render(with_snow(speed, snowy, seed), summers(2020, 2023)))
    assert velocity.registration == registration and velocity.change.startswith("no trend")
    assert float(velocity.vx[60:84].median()) == pytest.approx(40, abs=1.5)


@slow
def test_years_of_coarser_pixels_give_no_trend():
    cube = render(flowing(35 * PROFILE), summers(2017, 2022)).isel(x=slice(159))
    coarse = cube.reflectance.coarsen(x=3, y=3).mean().reindex_like(cube, method="nearest")
    cube["reflectance"] = cube.reflectance.where(cube.time.dt.year > 2019, coarse)
    velocity = gdiv.velocity_from_stack(cube)
    assert velocity.solved_pixel == 30 and not velocity.change.startswith(("slowed", "sped up"))


def test_steps_that_overshoot_are_damped():
    value, relaxation = 1.0, Relaxation()
    for _ in range(4):
        relaxation = relaxation.after(np.array([-2.3 * value]))
        value += relaxation.stride * relaxation.step[0]
    assert abs(value) < 1e-3


@slow
def test_most_of_a_local_change_is_found_beside_much_steady_ice():
    """The noise is stronger than the texture, and the stack finds three quarters of the change."""
    rows = np.indices((112, 480), float)[0]
    ice, profile = abs(rows - 55.5) < 30, (1 - ((rows - 55.5) / 30) ** 4).clip(0)
    place = shapely.box(500_200, 5_089_250, 501_000, 5_089_650)

    def find_trend(rate):
        def level(years, day, rows, columns):
            travel = 3.3 * profile * (years + rate * (columns < 140) * years**2 / 2)
            noise = np.random.default_rng(day.toordinal()).normal(size=ice.shape)
            return read(0, columns - travel, rows) + 1.5 * noise * ice

        velocity = gdiv.velocity_from_stack(render(level, summers(2019, 2023), ice=ice))
        return velocity.gdiv.series(place).trend[0]

    true = -0.03 * 33 * profile[36:76].mean()
    assert 0.7 < (find_trend(-0.03) - find_trend(0)) / true < 1.15
