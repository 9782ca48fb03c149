"""Drawn fields look like glaciers and can be inverted."""

import numpy as np
import pytest
from scipy import ndimage

from gdiv.validation.benchmark import fields

SIDE = 160


@pytest.mark.slow
@pytest.mark.parametrize("family", fields.FAMILIES)
@pytest.mark.parametrize(("half_width", "reach"), [(5, 4), (40, 30)])
def test_ice_moves_by_the_reach_and_ground_is_stable(family, half_width, reach):
    field = fields.draw_field(family, SIDE, half_width, reach, np.random.default_rng(3))
    speed = np.hypot(*field.flow)
    assert 0.6 * reach < speed.max() <= reach * 1.01, "smoothing of folds may slow ice"
    assert speed[~field.ice].max() <= 0.0021 * reach
    assert 0.02 < field.ice.mean() < 0.95


def test_no_field_folds():
    for seed in range(6):
        rng = np.random.default_rng(seed)
        field = fields.draw_field("ice-fall", SIDE, 30, 40, rng)
        (u_row, u_column), (v_row, v_column) = (np.gradient(part) for part in field.flow)
        determinant = (1 + u_column) * (1 + v_row) - u_row * v_column
        assert determinant.min() > 0.8 * fields.MIN_DETERMINANT


def test_a_sliding_tongue_moves_at_its_margin():
    margins = {}
    for family in ("tongue", "sliding"):
        field = fields.draw_field(family, SIDE, 20, 2.0, np.random.default_rng(5))
        margin = field.ice & ~ndimage.binary_erosion(field.ice, border_value=1)
        margins[family] = np.median(np.hypot(*field.flow)[margin])
    assert margins["sliding"] > 1.5 * margins["tongue"]


def test_a_field_without_folds_has_the_requested_size_and_reach():
    flow = fields.draw_field("tongue", 96, 12, 3.0, np.random.default_rng(0)).flow
    assert flow.shape == (2, 96, 96)
    assert np.hypot(*flow).max() == pytest.approx(3.0, abs=0.05)
