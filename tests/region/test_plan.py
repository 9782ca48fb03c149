"""Plan a region before running it."""

import yaml

from gdiv.base.errors import UnreachableError
from gdiv.catalog import CATALOG_FILE, load_catalog
from gdiv.region import groups
from gdiv.region.plan import plan_region, summarise_plan

DEMO = yaml.safe_load(CATALOG_FILE.read_text(encoding="utf-8"))["glaciers"]["synthetic"]


def test_a_plan_counts_scenes_pairs_hours_and_cost(use_catalog):
    use_catalog(yaml.safe_dump({"glaciers": {"other": DEMO}}))
    keys = ["synthetic", "other"]
    plan = plan_region(keys, "smoke", "").set_index("glacier")
    profile = load_catalog().profiles["smoke"]
    assert (plan.scenes == sum(profile.usable_scenes)).all() and (plan.reason == "").all()
    assert (plan.pairs >= plan.scenes).all()
    assert 0.004 < plan.core_hours.min() < 0.02, "15 seconds or more"
    assert (plan_region(keys, "demo", "").set_index("glacier").core_hours > plan.core_hours).all()
    text = summarise_plan(plan.reset_index(), core_hour=1.0, gigabyte_month=0.0)
    assert text.startswith("2 glaciers, 0 of which cannot run") and "per 1000 km²" in text
    assert f"{plan.core_hours.sum():.2f} US dollars at 1 per core-hour" in text
    assert f"{1000 * plan.core_hours.sum() / plan.box.sum():.2f} per 1000 km²" in text


def test_pairs_within_a_season_are_counted_once(use_catalog):
    fast = {"pairing": {"rule": "interval", "days": [10, 20]}}
    fast["years"] = {"train": [2020], "validation": [2020]}
    use_catalog(yaml.safe_dump({"glaciers": {"fast": DEMO | fast}}))
    planned = plan_region(["fast"], "smoke", "").iloc[0]
    assert (planned.scenes, planned.pairs) == (2, 1)


def test_a_twin_without_the_years_that_are_compared_cannot_run(tmp_path, monkeypatch):
    entry = DEMO | {"years": {"train": [2017, 2018], "validation": [2017, 2018]}}
    own = tmp_path / "own.yaml"
    own.write_text(yaml.safe_dump({"glaciers": {"mine": entry}}), encoding="utf-8")
    monkeypatch.setenv("GDIV_CATALOG", str(own))
    planned = plan_region(["mine", "synthetic"], "smoke", "")
    assert planned.pairs[0] == 0 and "does not render" in planned.reason[0]
    assert planned.reason[1] == ""


def test_a_glacier_without_scenes_is_listed_with_a_reason(twin_folder):
    source = str(twin_folder / "items.json")
    plan = plan_region(["mer-de-glace", "aletsch"], "full", source)
    reasons = plan.set_index("glacier").reason
    assert reasons["mer-de-glace"] == "" and "none within" in reasons["aletsch"]
    assert "1 of which cannot run" in summarise_plan(plan, 1, 1)
    assert plan.pairs.max() >= 1 and plan.gigabytes_read.max() >= 0


def test_an_unreachable_archive_is_queried_once(monkeypatch):
    asked = []

    def search(source, glacier, years):
        asked.append(glacier.label)
        raise UnreachableError("the archive cannot be reached")

    monkeypatch.setattr(groups, "find_items", search)
    planned = plan_region(["mer-de-glace", "synthetic", "aletsch", "tasman"], "smoke", "")
    assert asked == ["Mer de Glace"]
    assert (planned.reason == "the archive cannot be reached").tolist() == [True, False, True, True]


def test_an_empty_plan_has_no_rate(twin_folder):
    source = str(twin_folder / "items.json")
    plan = plan_region(["aletsch"], "full", source)
    assert "unknown per 1000 km²" in summarise_plan(plan, 1, 1)
