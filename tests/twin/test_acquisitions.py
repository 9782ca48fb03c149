"""Requirements, dates, clock and geolocation errors of a twin."""

from datetime import date

import numpy as np
import pytest

from gdiv.catalog import TwinConditions, load_catalog
from gdiv.scenes.grid import study_grid
from gdiv.twin.acquisitions import Acquisition, Clock, draw_distortion, plan_acquisitions
from gdiv.twin.rendering import render_twin


def test_the_plan_has_the_requested_number_of_usable_scenes():
    entry = load_catalog().glaciers["synthetic"]
    for usable in ([4, 6, 8], [7, 10, 17]):
        plan = plan_acquisitions(entry, usable, 0)
        counts = [
            sum(a.kind == "usable" and a.day.year == year for a in plan)
            for year in entry.twin.years
        ]
        assert counts == usable
        assert {a.kind for a in plan} >= {
            "usable",
            "snow",
            "other-orbit",
            "duplicate",
            "missing-asset",
        }


def test_a_glacier_without_description_raises_an_error(glacier, tmp_path):
    bare = glacier.model_copy(update={"twin": None})
    with pytest.raises(ValueError, match="no twin description"):
        render_twin(bare, study_grid(glacier.bbox, glacier.epsg), [3], tmp_path)


def test_seasons_cancel_over_a_year_and_the_trend_adds():
    clock = Clock(middle=1000.0, peak=900.0, trend=0.02, amplitude=0.15)
    year = 365.25
    assert clock.ice_years(1000 - year / 2, 1000 + year / 2) == pytest.approx(1.0, abs=1e-9)
    assert clock.ice_years(1000 + year / 2, 1000 + 1.5 * year) == pytest.approx(1.02)
    assert clock.ice_years(0, 10) == pytest.approx(-clock.ice_years(10, 0))


def test_ice_is_fastest_at_its_peak():
    clock = Clock(middle=0.0, peak=100.0, trend=0.0, amplitude=0.2)
    peak, slowest = clock.ice_years(99, 101), clock.ice_years(281.6, 283.6)
    assert peak == pytest.approx(1.2 * 2 / 365.25, rel=1e-3)
    assert slowest == pytest.approx(0.8 * 2 / 365.25, rel=1e-3)


def draw(day, **conditions):
    conditions = TwinConditions.model_validate(conditions)
    rng = np.random.default_rng(0)
    return draw_distortion(Acquisition(day), conditions, 64, 10.0, rng)


def test_thinned_ice_is_displaced_more_by_an_older_terrain_model():
    before, after = draw(date(2021, 3, 29)), draw(date(2021, 4, 1))
    assert abs(before.thinning_shift) > abs(after.thinning_shift) > 0
    assert draw(date(2021, 4, 1), thinning=0).thinning_shift == 0


def test_jitter_can_be_switched_off():
    assert not draw(date(2021, 4, 1), jitter=0).jitter.any()
    assert draw(date(2021, 4, 1), jitter=0.1).jitter.std() == pytest.approx(0.1, rel=0.05)
