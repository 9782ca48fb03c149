"""The filters on quality and on the stated error are independent."""

import numpy as np
import pytest
from velocity_fields import make_displacement

import gdiv
from gdiv.velocity.filters import is_reliable
from gdiv.velocity.mosaic import combine_displacements


@pytest.fixture
def matched():
    """Rows: good; low correlation; large error; good, but with a large error of registration."""
    data = make_displacement(2, 0, size=4)
    data.quality[:, 1] = 0.1
    data["match_error"] = 0 * data.u + np.array([0.1, 0.1, 0.8, 0.1])[:, None]
    data["sigma_u"] = data["sigma_v"] = 0 * data.u + np.array([0.1, 0.1, 0.8, 2])[:, None]
    return data


@pytest.mark.parametrize(
    ("options", "kept"),
    [
        ({}, [1, 0, 0, 1]),
        ({"max_error": None}, [1, 0, 1, 1]),
        ({"max_error": np.inf}, [1, 0, 1, 1]),
        ({"max_error": 1}, [1, 0, 1, 1]),
        ({"min_quality": 0, "max_error": 0.5}, [1, 1, 0, 1]),
        ({"min_quality": 0, "max_error": None}, [1, 1, 1, 1]),
        ({"min_quality": 0}, [1, 1, 1, 1]),
    ],
)
def test_each_filter_removes_its_own_vectors(matched, options, kept):
    assert combine_displacements(matched, **options).v.notnull()[:, 0].values.tolist() == kept


def test_labels_pass_both_filters(matched):
    assert is_reliable(matched)[0, :, 0].tolist() == [1, 0, 0, 1]


def test_a_displacement_with_the_limit_folded_into_its_quality_is_still_filtered(matched):
    stored = matched.assign(quality=matched.quality.where(matched.match_error <= 0.5, 0))
    stored = stored.drop_vars("match_error")
    assert gdiv.to_velocity(stored).vx.equals(gdiv.to_velocity(matched).vx)
    assert (is_reliable(stored) == is_reliable(matched)).all()
    assert gdiv.to_velocity(stored, 0, None).vx.notnull().all()
    with pytest.warns(UserWarning, match="max_error has no effect.*Match the pairs again"):
        gdiv.to_velocity(stored, max_error=None)


@pytest.mark.parametrize("limit", [0, -1, np.nan, "off"])
def test_a_limit_that_is_not_positive_is_refused(matched, limit):
    with pytest.raises(ValueError, match="positive number of pixels, or inf"):
        gdiv.to_velocity(matched, max_error=limit)
