"""Rock inside an old outline, and debris of the same colour."""

from dataclasses import replace

import numpy as np
import pytest
import xarray as xr

import gdiv
from gdiv.validation.benchmark.tongues import Tongue
from gdiv.velocity.stack.inputs.scenes import find_colour
from gdiv.velocity.stack.solver.rock import _reaching_outline


def with_red_margins(tongue, clean):
    """Render two bands; the first is brighter beyond the part `clean` of the moving half-width."""
    cube = tongue.render()
    red = ~replace(tongue, dead=clean - 1, scenes=1).render().glacier
    bands = xr.concat([cube.reflectance * (1 + 0.5 * red), cube.reflectance], "band")
    bare = np.arange(red.shape[1]) > 70
    return cube.assign(reflectance=bands), (red & cube.glacier).values & bare


def test_the_colour_ignores_gaps_zeros_and_the_gain_of_a_scene():
    bands = np.ones((5, 2, 4, 4), np.float32)
    bands[:, 0, 0] = 2
    bands[1, 0] *= 3
    bands[2], bands[3:, :, 0], bands[:, :, 3] = np.nan, 0, np.nan
    ice = np.ones((4, 4), bool)
    assert find_colour(bands, ice)[:, 0] == pytest.approx([np.log(2), 0, 0, 0], abs=1e-6)
    assert find_colour(bands[:, :1], ice) is None


def test_a_moraine_is_no_rock_even_if_it_touches_the_margin_in_one_place():
    ice, red = np.zeros((2, 20, 30), bool)
    ice[2:] = red[2:4] = red[7:11] = red[2:11, 0] = True
    kept = _reaching_outline(red, ice)
    assert kept[2:4].all() and not kept[4:, 1:].any()
    assert not _reaching_outline(red & False, ice).any()


@pytest.mark.slow
def test_rock_is_still_and_flagged_more_often_with_its_colour_than_without():
    cube, rock = with_red_margins(Tongue(speed=2, dead=0.3, snow=0.2), 1)
    both, grey = (gdiv.velocity_from_stack(n, steady=True) for n in (cube, cube.isel(band=1)))
    assert both.v.values[rock].mean() < min(1.5, grey.v.values[rock].mean() / 2)
    assert (both["flags"].values[rock] != 0).mean() > 0.7


@pytest.mark.slow
def test_debris_of_that_colour_keeps_its_speed():
    tongue = Tongue(half_width=39, power=5, slip=0.3, snow=0.2)
    cube, debris = with_red_margins(tongue, 0.75)
    found = gdiv.velocity_from_stack(cube, steady=True).v.values[debris]
    assert found.mean() == pytest.approx(np.hypot(*tongue.truth(1))[debris].mean(), rel=0.2)
