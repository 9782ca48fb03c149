"""Choose pairs of scenes by the rules of a glacier."""

import numpy as np
import pandas as pd
import pytest

from gdiv.catalog import Pairing, load_catalog
from gdiv.scenes import pairs


def draw_clear_scenes(counts, seed):
    """Draw clear scenes of each season from one orbit's calendar, with one scene per five days."""
    rng = np.random.default_rng(seed)
    dates = []
    for year, count in counts.items():
        calendar = pd.date_range(f"{year}-06-15", f"{year}-10-15", freq="5D")
        dates += list(rng.choice(calendar, count, replace=False))
    table = pd.DataFrame({"date": pd.to_datetime(sorted(dates))})
    day_of_year = table.date.dt.dayofyear
    return table.assign(
        id=table.date.dt.strftime("scene-%Y%m%d"),
        season_year=table.date.dt.year,
        orbit=108,
        verdict="use",
        clear=1.0,
        sun_azimuth=146 + 15 * (day_of_year - 166) / 122,
    )


def test_annual_pairs_share_orbit_and_time_of_year(twin, glacier):
    table = pairs.choose_pairs(twin["table"], glacier, [2021, 2022])
    assert (table.orbit == 108).all() and (table.season_difference <= 45).all()
    assert {d.year for d in table.reference_date} == {2021} and {
        d.year for d in table.secondary_date
    } == {2022}
    assert len(pairs.choose_pairs(twin["table"], glacier, [2021, 2022], max_pairs=2)) == 2
    assert table.years.to_numpy() == pytest.approx(table.days.to_numpy() / 365.25)


def test_interval_pairs_are_within_the_allowed_days():
    moreno = load_catalog().glaciers["perito-moreno"]
    days = pd.to_datetime(["2020-01-31", "2020-02-07", "2020-02-10", "2020-02-20", "2020-02-22"])
    table = pd.DataFrame(
        {
            "id": list("abcde"),
            "date": days,
            "orbit": [1, 2, 1, 1, 2],
            "season_year": 2020,
            "verdict": "use",
            "clear": np.nan,
            "sun_azimuth": np.nan,
        }
    )
    chosen = pairs.choose_pairs(table, moreno, [2020])
    assert set(zip(chosen.reference, chosen.secondary, strict=True)) == {
        ("a", "c"),
        ("a", "d"),
        ("c", "d"),
        ("b", "e"),
    }
    longest = pairs.choose_pairs(table, moreno, [2020], max_pairs=1).iloc[0]
    assert (longest.reference, longest.secondary) == ("a", "d")


def test_choosing_no_pair_raises_an_error_with_counts(twin, glacier):
    with pytest.raises(ValueError, match=r"\[2018, 2019\].*2020: 3.*choose other years"):
        pairs.choose_pairs(twin["table"], glacier, [2018, 2019])


@pytest.mark.parametrize("seed", range(5))
def test_the_rule_of_the_paper_chooses_all_170_pairs(glacier, seed):
    """10 clear scenes of one season and 17 of the next; the glacier's own rule keeps fewer."""
    table = draw_clear_scenes({2021: 10, 2022: 17}, seed)
    as_paper = glacier.model_copy(update={"pairing": Pairing(rule="paper")})
    assert len(pairs.choose_pairs(table, as_paper, [2021, 2022])) == 170
    assert 90 <= len(pairs.choose_pairs(table, glacier, [2021, 2022])) < 150


def test_the_rule_of_the_paper_ignores_orbit_and_sun(glacier):
    table = draw_clear_scenes({2021: 10, 2022: 17}, 0)
    table["orbit"] = [108, 65] * 13 + [108]
    table["sun_azimuth"] = np.linspace(100, 200, 27)
    as_paper = glacier.model_copy(update={"pairing": Pairing(rule="paper")})
    assert len(pairs.choose_pairs(table, as_paper, [2021, 2022])) == 170


def test_scenes_with_different_sun_azimuth_are_not_paired(glacier):
    table = draw_clear_scenes({2021: 10, 2022: 17}, 0)
    lit_differently = table.assign(sun_azimuth=[150.0] * 10 + [171.0] * 17)
    with pytest.raises(ValueError, match="no pair"):
        pairs.choose_pairs(lit_differently, glacier, [2021, 2022])
    across_north = table.assign(sun_azimuth=[355.0] * 10 + [5.0] * 17)
    assert (pairs.choose_pairs(across_north, glacier, [2021, 2022]).sun_difference == 10).all()


def test_of_equally_spaced_pairs_the_clearest_is_kept(glacier):
    dates = pd.to_datetime(["2020-08-01", "2020-08-06", "2021-08-01", "2021-08-06"])
    dates += pd.to_timedelta([0, 4, 2, 1], "s")  # the time of day varies by seconds
    scenes = draw_clear_scenes({2020: 2, 2021: 2}, 0)
    scenes = scenes.assign(id=list("abcd"), date=dates, clear=[0.8, 1.0, 1.0, 1.0])
    kept = pairs.choose_pairs(scenes, glacier, [2020, 2021], max_pairs=1).iloc[0]
    assert (kept.reference, kept.secondary) == ("b", "d")


def test_pair_tables_are_combined_with_the_names_of_their_sets():
    train = pd.DataFrame({"reference": ["a", "b"]}, [3, 7])
    table = pairs.label_sets(train=train, validation=pd.DataFrame({"reference": ["c"]}))
    assert table.reference.tolist() == ["a", "b", "c"]
    assert table.set.tolist() == ["train", "train", "validation"]
    assert table.index.tolist() == [0, 1, 2]


@pytest.mark.parametrize(
    ("baselines", "mixed"),
    [
        (("02.14", "03.01"), True),
        (("03.01", "05.09"), False),
        (("05.00", "04.00"), True),
        (("05.09", "05.10"), True),
        (("02.14", "05.00"), True),
        (("05.00", "05.11"), False),
        (("02.14", ""), False),
        (("02.14", np.nan), False),
    ],
)
def test_pairs_of_two_terrain_models_are_marked(baselines, mixed, glacier):
    dates = pd.to_datetime(["2020-08-01", "2021-08-04"])
    scenes = draw_clear_scenes({2020: 1, 2021: 1}, 0).assign(date=dates, baseline=baselines)
    table = pairs.choose_pairs(scenes, glacier, [2020, 2021])
    assert table.mixed_terrain.tolist() == [mixed]


def test_too_many_pairs_are_refused_before_they_are_listed(glacier):
    years = np.repeat([2020, 2021], 750)
    dates = pd.to_datetime([f"{year}-08-01" for year in years])
    columns = {"date": dates, "season_year": years, "orbit": 108, "sun_azimuth": 150.0}
    scenes = pd.DataFrame(columns | {"verdict": "use"})
    with pytest.raises(ValueError, match="562,500 pairs, above the limit"):
        pairs.choose_pairs(scenes, glacier, [2020, 2021])
