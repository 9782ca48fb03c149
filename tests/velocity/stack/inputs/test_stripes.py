"""Texture that is drawn out along the flow."""

import numpy as np
import pytest

import gdiv
from gdiv.twin.tongues import Tongue
from gdiv.velocity.stack.inputs.cells import Cells
from gdiv.velocity.stack.inputs.stripes import find_stripes
from gdiv.velocity.stack.solver import fitting


class Striped(Tongue):
    def _moving(self, points, year, life):
        stripes = self._texture(self.half_width * self._to_valley(points)[1], 6)
        return super()._moving(points, year, life) + 1.5 * stripes


def test_only_lines_along_the_flow_are_stripes():
    noise = np.random.default_rng(0).normal(size=(6, 64, 64))
    lines = noise + 2 * noise[0, :, :1]
    ice = np.ones((64, 64), bool)
    cells = Cells(ice, ice)
    east = np.tile([1.0, 0], (cells.count, 1))
    assert find_stripes(lines, cells, east).min() > 0.9
    assert find_stripes(noise, cells, east).mean() < 0.1
    assert not find_stripes(lines, cells, east[:, ::-1]).any()
    assert not find_stripes(lines, cells, 0 * east).any()


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:the ice moves by less")
def test_the_false_speed_of_slow_striped_ice_is_halved_and_within_its_errors(monkeypatch):
    tongue = Striped(speed=0.9, power=4, snow=0, life=2, standing=0.5, summers=3)
    cube = tongue.render()
    found = gdiv.velocity_from_stack(cube, steady=True).where(cube.glacier)
    monkeypatch.setattr(fitting, "LAGS", fitting.Weighing(on_stripes=0))
    plain = gdiv.velocity_from_stack(cube, steady=True).where(cube.glacier)
    true = np.hypot(*tongue.truth(1))
    assert abs((found.v - true).mean()) < (plain.v - true).mean() / 2
    assert (abs(found.v - true) > 3 * found.v_error).sum() < 0.03 * cube.glacier.sum()
