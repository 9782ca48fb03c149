"""A study gets the best pairs there are, whatever its scenes."""

import numpy as np
import pandas as pd
import pytest

from gdiv.base.errors import SceneError
from gdiv.catalog import Glacier, load_catalog
from gdiv.scenes.best_pairs import admit_best, choose_best_sets

YEARS = {"train": [2019, 2020], "validation": [2020, 2021], "annual": [2019, 2020, 2021]}
GLACIER = Glacier.model_validate(
    load_catalog().glaciers["mer-de-glace"].model_dump() | {"years": YEARS}
)


def make_table(*rows):
    """Scenes from their day, their orbit and the clear part of the ice."""
    table = pd.DataFrame(rows, columns=["id", "orbit", "clear"])
    dates = pd.to_datetime(table.id)
    is_clear = table.clear >= 0.7
    return table.assign(
        date=dates,
        season_year=dates.dt.year,
        verdict=np.where(is_clear, "use", "drop"),
        reason=np.where(is_clear, "clear", "cloudy"),
        offset=0.0,
        snow=0.0,
        sun_azimuth=150.0,
    )


def list_pairs(pairs, name):
    chosen = pairs[pairs.set == name]
    return list(zip(chosen.reference, chosen.secondary, strict=True))


def test_a_snowy_first_summer_gives_way_to_clear_pairs_of_other_years(capsys):
    table = make_table(("2019-08-01", 108, 0.2), ("2020-08-01", 108, 1), ("2021-08-01", 108, 1))
    pd.testing.assert_frame_equal(admit_best(table, GLACIER), table)
    pairs = choose_best_sets(table, GLACIER)
    assert list_pairs(pairs, "train") == [("2020-08-01", "2021-08-01")]
    assert list(pairs.set[pairs.is_substitute]) == ["train"]
    assert "[2019, 2020] have no suitable pair" in capsys.readouterr().out


def test_without_a_clear_scene_the_clearest_of_one_orbit_are_paired():
    table = make_table(
        ("2019-08-01", 108, 0.5),
        ("2019-08-11", 108, 0.1),
        ("2020-08-04", 65, 0.6),
        ("2020-08-06", 108, 0.4),
        ("2021-08-01", 108, 0.5),
    )
    admitted = admit_best(table, GLACIER)
    used = admitted[admitted.verdict == "use"]
    assert list(used.id) == ["2019-08-01", "2020-08-06", "2021-08-01"]
    assert set(used.reason) == {"used for lack of a better scene: cloudy"}
    assert list_pairs(choose_best_sets(admitted, GLACIER), "train") == [tuple(used.id[:2])]


def test_scenes_of_two_orbits_are_paired_if_there_are_no_others():
    table = make_table(("2019-08-01", 108, 0.5), ("2021-08-04", 65, 0.5))
    pairs = choose_best_sets(admit_best(table, GLACIER), GLACIER)
    assert list_pairs(pairs, "validation") == [("2019-08-01", "2021-08-04")]
    assert pairs.is_substitute.all()


def test_one_date_is_refused_with_the_cure():
    table = make_table(("2019-08-01", 108, 1))
    with pytest.raises(ValueError, match="choose other years"):
        choose_best_sets(table, GLACIER)


def test_fewer_than_two_readable_scenes_are_refused_with_the_reason_for_each():
    table = make_table(("2019-08-01", 108, 1), ("2020-08-01", 108, 0))
    table.loc[1, ["offset", "reason"]] = np.nan, "could not be read"
    with pytest.raises(SceneError, match="2020: 0 usable; 2020-08-01: could not be read"):
        admit_best(table, GLACIER)
    with pytest.raises(SceneError, match="2019: 0 usable"):
        admit_best(table[1:], GLACIER)
