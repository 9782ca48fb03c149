"""Plain functions and objects of any module serve as matchers."""

from types import SimpleNamespace

import numpy as np
import pytest

import gdiv
from gdiv.flow.calibration import is_calibrated
from gdiv.flow.plugins import as_matcher
from gdiv.images.textures import fractal_texture


def dis(reference, secondary, shift=0.0):
    return np.full_like(reference, shift), np.zeros_like(reference)


def test_a_function_gets_its_options_a_quality_and_errors():
    texture = fractal_texture(96, 1.3, seed=0)
    images = texture[:, 5:], texture[:, :-5]
    right = gdiv.match_images(*images, dis, shift=5)
    wrong = gdiv.match_images(*images, dis)
    assert np.nanmedian(right.u) == 5
    assert np.median(right.quality) > 0.9 > 0.5 > np.median(wrong.quality)
    assert np.nanmedian(right.sigma_u) < np.nanmedian(wrong.sigma_u)


def test_a_function_does_not_get_the_calibration_of_a_matcher_with_the_same_name():
    assert is_calibrated(as_matcher("dis").name)
    assert not is_calibrated(as_matcher(dis).name)


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (3, "got int"),
        (dict, "dict is a class"),
        (SimpleNamespace(match=dis), "attributes name, label"),
    ],
)
def test_other_values_are_rejected(value, message):
    with pytest.raises(TypeError, match=message):
        as_matcher(value)
