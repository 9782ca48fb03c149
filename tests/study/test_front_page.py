"""The page with which a study ends, and the maps of all years that it scores."""

import re
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from browsing import needs_chromium, watch_page

from gdiv import load_catalog, open_study
from gdiv.command import main, studies
from gdiv.maps.field import Field
from gdiv.maps.flags import FLAGS
from gdiv.maps.headline import find_headline
from gdiv.study import story
from gdiv.study.answer import list_claims, state_answer
from gdiv.study.claims import change_claims, read_claims
from gdiv.study.runner.run import notebooks
from gdiv.study.story.paper_years import list_years


def field_with_speed(trusted):
    """Forty columns of ice, of which the trusted ones move at 20 m/yr, and the others at 90."""
    is_trusted = np.tile(np.arange(40) < trusted, (40, 1))
    speed, ones = np.where(is_trusted, 20.0, 90.0), np.ones((40, 40))
    layers = {"vx": speed, "vy": 0 * ones, "v": speed}
    layers |= dict.fromkeys(["vx_error", "vy_error", "v_error"], ones)
    layers["flags"] = np.where(is_trusted, 0, FLAGS["filled"]).astype("int16")
    grid = {"x": 500_000 + 10.0 * np.arange(40), "y": 5_100_000 - 10.0 * np.arange(40)}
    velocity = xr.Dataset({name: (("y", "x"), each) for name, each in layers.items()}, grid)
    return Field(velocity.rio.write_crs(32632))


def claims_of(quoted, field):
    values = list_claims(quoted, field).items()
    return {key: {"value": value} for key, value in values if np.isfinite(value)}


@pytest.mark.parametrize(("trusted", "is_warned"), [(30, False), (10, True)])
def test_the_answer_has_the_mean_of_the_trusted_ice(trusted, is_warned):
    field = field_with_speed(trusted)
    answer = state_answer(claims_of("stack", field))
    assert answer.startswith("Quote the stack,")
    assert find_headline(field).state_speed() in answer, "the words of the page"
    assert "moves at 20.0 ±" in answer
    assert ("Most of the ice is in doubt" in answer) == is_warned
    assert state_answer(claims_of("joint-raft", field)).startswith("Quote the joint RAFT.")


def test_the_answer_names_speeds_of_a_part_of_the_year():
    summer = Field(field_with_speed(30).dataset.assign_attrs(part_of_year="summer"))
    assert "In it, in the seasons of its scenes, the" in state_answer(claims_of("stack", summer))


def test_a_speed_without_a_known_error_is_still_stated():
    claims = claims_of("stack", field_with_speed(30))
    del claims["answer.error"]
    assert "moves at 20.0 m/yr" in state_answer(claims)


def test_still_ice_has_a_limit_and_no_speed_that_a_notebook_could_state():
    still = field_with_speed(0).dataset.assign_attrs(still_below=1.5)
    still["flags"][:] = FLAGS["stationary"]
    claims = claims_of("stack", Field(still))
    assert "answer.speed" not in claims
    assert "the ice is still" in state_answer(claims)
    assert "less than 1.5 m/yr" in state_answer(claims)


def test_a_study_without_a_result_states_no_speed():
    answer = state_answer(claims_of(None, field_with_speed(30)))
    assert answer.startswith("Quote no map")
    assert "m/yr" not in answer
    assert state_answer({}) == ""


def test_pairs_that_stand_in_for_another_set_count_once():
    sets = ["train", "validation", "2016-2017"]
    pairs = pd.DataFrame({"set": sets, "reference": ["b", "b", "a"], "secondary": ["c", "c", "b"]})
    pairs["secondary_date"] = pd.to_datetime(["2018-08-15", "2018-08-15", "2017-08-15"])
    glacier, grid = load_catalog().glaciers["rhone"], SimpleNamespace(width=100, height=100)
    study = SimpleNamespace(open={"pairs": pairs}.get, glacier=glacier, grid=grid)
    assert {year: len(own) for year, own in list_years(study).items()} == {2017: 1, 2018: 1}

    grid.width = grid.height = 5000
    assert list(list_years(study)) == [2018]

    pairs["secondary_date"] = pd.Timestamp("2016-08-15")
    assert list(list_years(study)) == [2016], "a year is named after its scenes"


def test_the_terminal_names_the_page_and_the_notebooks(tmp_path, monkeypatch, capsys):
    (tmp_path / "index.html").touch()
    monkeypatch.setattr(studies, "run_study", lambda *_, **__: tmp_path)
    change_claims(tmp_path, claims_of("stack", field_with_speed(30)))
    assert main(["run", "synthetic"]) == 0
    *earlier, page, advice = capsys.readouterr().out.splitlines()
    assert state_answer(read_claims(tmp_path)) in " ".join(earlier)
    assert page == f"start with: {tmp_path / 'index.html'}"
    assert "make lab" in advice

    (tmp_path / "index.html").unlink()  # as a run does once the page is out of date
    (tmp_path / "notebooks").mkdir()
    (tmp_path / "notebooks" / "05_a.ipynb").touch()
    assert main(["run", "synthetic", "--only", "05"]) == 0
    printed = capsys.readouterr().out
    assert "index.html" not in printed
    assert "Quote" not in printed


def test_the_mean_of_the_papers_recipe_has_every_year(smoke):
    study = open_study("synthetic", "smoke", workspace=smoke)
    years = story.open_means(study, by_year=True)
    first, second = (years[f"paper-horn-schunck, {year}"].vy.load() for year in (2021, 2022))
    assert abs(first - second).mean() > 1
    assert abs(story.open_means(study)["paper-horn-schunck"].vy - (first + second) / 2).max() < 1e-3


@needs_chromium
def test_the_page_works_offline_and_states_the_scores_of_the_run(smoke, browser):
    page, requests, errors = watch_page(browser, width=1300, height=1000)
    page.goto((smoke / "index.html").as_uri())
    page.locator("#point table").wait_for()
    text = page.inner_text("body")
    assert "Quote the stack" in text
    assert "The images are synthetic" in text
    mean = re.search(r"moves at .* on average", state_answer(read_claims(smoke)))[0]
    assert mean in page.inner_text("#verdict")
    titles = page.locator("h2").all_inner_texts()
    assert titles.index("The methods compared") < titles.index("Along the glacier")
    assert {"Change in time", "Stakes", "Scenes", "Methods"} < set(titles)
    rmse = read_claims(smoke)["means.stack.rmse"]["value"]
    assert f"Stack\t{rmse:.1f}" in text
    links = [each.get_attribute("href") for each in page.locator("main a").all()]
    files = ["products/stack/map.html", "products/stack/", "products/", "figures/", "claims.json"]
    assert links == [*files, *(f"notebooks/{path.name}" for path in notebooks())]
    assert [link for link in links if not (smoke / link).exists()] == []
    assert [each for each in requests if each.startswith("http")] == []
    assert not errors
    page.close()
