"""Shifts of scenes from the network of their pairs."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from scipy import ndimage

from gdiv.pixels.textures import fractal_texture
from gdiv.scenes.pair_registration import find_outliers, network_shifts, register_pairs

SHIFTS = {"a": (0.3, -0.2), "b": (-0.1, 0.1), "c": (0.2, 0.3), "d": (-0.4, 0.0)}
DATES = ["2020-07-01", "2020-08-10", "2021-07-05", "2021-08-20"]
#: Motion of all ice, pixels per year to the right.
MOTION = 1.0


@pytest.fixture(scope="module")
def cube():
    """Two scenes in each of two seasons, and one without data."""
    texture = fractal_texture(256, 1.2, seed=2)
    times = np.array([*DATES, "2021-09-01"], dtype="datetime64[ns]")
    years = (times - times[0]) / np.timedelta64(1, "D") / 365.25
    images = [
        ndimage.shift(texture, (shift[1], shift[0] + MOTION * year), order=3, mode="grid-wrap")
        for shift, year in zip(SHIFTS.values(), years, strict=False)
    ]
    images.append(np.full_like(texture, np.nan))
    return xr.Dataset(
        {"reflectance": (("scene", "y", "x"), np.stack(images))},
        {
            "scene": [*SHIFTS, "empty"],
            "time": ("scene", times),
            "season_year": ("scene", [2020, 2020, 2021, 2021, 2021]),
        },
    )


def test_motion_is_separated_from_shifts_and_scenes_without_pairs_are_omitted(cube):
    ice = np.ones(cube.reflectance.shape[1:], bool)
    found = network_shifts(cube, cube.scene.values.tolist(), ice)
    assert found.index.tolist() == list(SHIFTS)
    true = np.array(list(SHIFTS.values()))
    within = np.concatenate([true[:2] - true[:2].mean(0), true[2:] - true[2:].mean(0)])
    assert np.abs(found[["shift_x", "shift_y"]].to_numpy() - within).max() < 0.1


def test_without_a_pair_there_is_no_shift(cube):
    ice = np.zeros(cube.reflectance.shape[1:], bool)
    assert network_shifts(cube, ["a", "b"], ice).empty


def test_a_scene_that_is_distorted_relative_to_its_season_is_omitted(cube):
    """As a scene from another orbit, which an elevation model displaces by ridge and valley."""
    distorted = cube.reflectance[1].values.copy()
    for shift, rows in ((2, slice(0, 100)), (-2, slice(156, 256))):
        distorted[rows] = np.roll(distorted[rows], shift, axis=1)
    images = np.concatenate([cube.reflectance[:4], distorted[None]])
    scenes = xr.Dataset(
        {"reflectance": (("scene", "y", "x"), images)},
        {
            "scene": ["a", "b", "c", "d", "distorted"],
            "time": ("scene", np.array([*DATES, "2020-07-20"], dtype="datetime64[ns]")),
            "season_year": ("scene", [2020, 2020, 2021, 2021, 2020]),
        },
    )
    ice = np.ones(scenes.reflectance.shape[1:], bool)
    found = network_shifts(scenes, scenes.scene.values.tolist(), ice)
    assert found.index.tolist() == ["a", "b", "c", "d"]


def test_a_season_of_fast_ice_does_not_count_as_an_outlier_of_a_slow_one():
    """The blocks of two distant scenes on fast ice move differently, although both are good."""
    close, distant = {"shift_spread": 0.08}, {"shift_spread": 0.4}
    measured = {(0, 1): distant, (2, 3): close, (3, 4): close, (2, 4): close}
    assert not find_outliers(measured, np.array([2020, 2020, 2021, 2021, 2021]))


@pytest.mark.slow
def test_the_offset_between_orbits_does_not_become_motion():
    """Nothing moves, but the second orbit sees the ice two pixels aside, and more often in 2021."""
    texture = fractal_texture(256, 1.2, seed=2)
    orbits = [1, 1, 1, 2, 1, 2, 2, 2]
    days = [f"{year}-08-0{day}" for year in (2020, 2021) for day in (1, 2, 3, 4)]
    images = np.stack([np.roll(texture, 2 * orbit, axis=1) for orbit in orbits])
    axes = ("scene", "y", "x")
    scenes = xr.Dataset(
        {"reflectance": (axes, images), "snow": (axes, np.zeros(images.shape, bool))},
        {
            "scene": list("abcdefgh"),
            "time": ("scene", np.array(days, dtype="datetime64[ns]")),
            "season_year": ("scene", [2020] * 4 + [2021] * 4),
            "orbit": ("scene", orbits),
        },
    )
    ice = np.ones(texture.shape, bool)
    masks = xr.Dataset({"glacier": (axes[1:], ice), "stable": (axes[1:], ~ice)})
    for reference, secondary in [("abcddd", "eeefgh"), ("ad", "ef")]:
        pairs = pd.DataFrame({"reference": list(reference), "secondary": list(secondary)})
        registered = register_pairs(scenes, pairs, masks)
        assert set(registered.registered_on) == {"pair network"}
        assert registered.shift_x.abs().max() < 0.05


def test_a_slow_network_shows_its_progress(cube, monkeypatch, capsys):
    minutes = iter(range(0, 60_000, 60))
    monkeypatch.setattr("tqdm.std.time", lambda: next(minutes))
    network_shifts(cube, ["a", "b", "c"], np.ones(cube.reflectance.shape[1:], bool))
    assert "registering on ice: 100%" in capsys.readouterr().err
