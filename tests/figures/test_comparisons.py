"""Rows of maps and of scenes."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from figure_data import make_map, make_velocity, titles_of

from gdiv.figures import plot_maps, plot_scenes


@pytest.mark.parametrize(("shape", "rows"), [((90, 40), 1), ((40, 40), 2), ((10, 40), 6)])
def test_maps_share_a_linear_scale_and_their_titles_stay_apart(shape, rows):
    speed = xr.DataArray(np.ones(shape), {"y": -np.arange(shape[0]), "x": np.arange(shape[1])})
    titles = [f"paper-horn-schunck, {year}" for year in range(2016, 2022)]
    velocity = xr.Dataset({"vx": speed, "vy": speed})
    figure = plot_maps(dict.fromkeys(titles, velocity), speed > 0, 100)
    figure.canvas.draw()
    axes = [axis for axis in figure.axes if axis.images]
    assert {axis.images[0].norm(25) for axis in axes} == {0.25}
    assert len({round(axis.bbox.y0) for axis in axes}) == rows
    boxes = [axis.get_tightbbox() for axis in axes]
    assert [box.count_overlaps(boxes) for box in boxes] == [1] * 6


def test_only_the_ice_is_shown_and_sets_a_limit_that_was_too_low():
    velocity = make_velocity()
    (picture,) = plot_maps({"stack": velocity}, velocity.vx < 15, max_speed=1).axes[0].images
    assert picture.get_array().count() == (velocity.vx < 15).sum()
    assert picture.norm.vmax == pytest.approx(np.hypot(15, 7.5), rel=0.05)


def test_a_stake_has_the_colour_of_its_surveyed_speed():
    velocity = make_velocity()
    sites = pd.DataFrame({"x": [340_150.0], "y": [5_089_800.0], "speed": [12.0]})
    axis = plot_maps({"stack": velocity}, velocity.vx >= 0, 50, sites).axes[0]
    (circles,) = axis.collections
    assert circles.get_offsets().tolist() == [[340_150, 5_089_800]]
    assert circles.to_rgba(circles.get_array()[0]) == axis.images[0].to_rgba(12.0)


def test_titles_of_scenes_are_not_read_as_mathematics():
    figure = plot_scenes({r"$\frac$": make_map()})
    figure.canvas.draw()
    assert titles_of(figure.axes) == [r"\$\frac\$"]
