"""The interactive map, also tested offline in a real browser."""

import re

import numpy as np
import pytest
from bokeh.models import ColorBar
from browsing import needs_chromium, watch_page
from figure_data import make_velocity, make_view

MAPS = "Bokeh.documents[0].roots()[0].children[1].children[0]"
EASTERN_EDGE = f"{MAPS}.tabs[0].child.x_range.end"
SERIES_TITLE = "Bokeh.documents[0].roots()[0].children[1].children[1].children[1].title.text"


@pytest.mark.slow
def test_the_map_has_one_tab_per_layer_and_a_time_series():
    header, row = make_view(make_velocity().assign_attrs(description="Synthetic.")).children
    tabs, beside = row.children
    _, plot, legend = beside.children
    assert [tab.title for tab in tabs.tabs] == ["stack", "truth"]
    assert plot.yaxis.axis_label == "speed (m/yr)"
    assert "click the map" in plot.title.text
    assert legend.text == "Circles are stakes."
    assert re.sub(" style=.*?>", ">", header.text) == "<h1>A map</h1>Synthetic."


@pytest.mark.slow
def test_the_scene_is_the_same_way_round_as_the_speed():
    """Both are brightest in the south-east."""
    velocity = make_velocity()
    velocity["vx"] = velocity["v"] = velocity.v + (velocity.y.max() - velocity.y) / 10
    plot = make_view(velocity).children[1].children[0].tabs[0].child
    scene, speed = (part.data_source.data["image"][0].ravel() for part in plot.renderers[:2])
    assert np.corrcoef(scene, speed)[0, 1] > 0.99


@pytest.mark.slow
def test_the_tools_are_opposite_the_colour_bar():
    velocity = make_velocity()
    for side in (velocity.x < velocity.x.mean(), velocity.x > velocity.x.mean()):
        plot = make_view(velocity.where(side)).children[1].children[0].tabs[0].child
        (bar,) = (each for each in plot.center if isinstance(each, ColorBar))
        assert plot.toolbar_location not in bar.location


@pytest.mark.slow
def test_titles_from_scenes_are_not_markup():
    header, _ = make_view(make_velocity(), title="<script>alert()</script>").children
    assert "<script" not in header.text


@needs_chromium
@pytest.mark.timeout(3600)
def test_the_map_of_the_stack_opens_with_the_stack_and_shows_its_years(smoke, browser):
    path = smoke / "products" / "stack" / "map.html"
    assert path.stat().st_size < 5e6
    page, requests, errors = watch_page(browser, width=900, height=1100)
    page.goto(path.as_uri())
    tabs = page.locator(".bk-tab")
    tabs.first.wait_for()
    leading = ["Stack", "RAFT, joint", "RAFT, paper's method"]
    assert tabs.all_inner_texts()[:3] == leading
    box = page.locator(".bk-Canvas").first.bounding_box()
    page.mouse.click(box["x"] + 0.45 * box["width"], box["y"] + 0.5 * box["height"])
    page.wait_for_function(f"{SERIES_TITLE}.includes('Stack: speed')")
    assert requests == [path.as_uri()] and not errors


@needs_chromium
@pytest.mark.timeout(3600)
def test_the_saved_map_works_without_a_network(smoke, browser):
    path = smoke / "products" / "map.html"
    assert path.stat().st_size < 5e6
    page, requests, errors = watch_page(browser, width=900, height=1100)
    page.goto(path.as_uri())
    tabs = page.locator(".bk-tab")
    tabs.first.wait_for()
    names = tabs.all_inner_texts()
    assert names[:3] == ["RAFT, joint", "Labels, joint", "RAFT, paper's method"]
    assert names[-1] == "truth"
    speed = page.locator(".bk-Canvas").first
    box = speed.bounding_box()
    rock = box["x"] + 0.75 * box["width"], box["y"] + 0.5 * box["height"]
    position = box["x"] + 0.45 * box["width"], box["y"] + 0.5 * box["height"]
    whole = page.evaluate(EASTERN_EDGE)
    page.mouse.move(*rock)
    page.mouse.wheel(0, 100)  # scrolls the page
    assert page.evaluate(EASTERN_EDGE) == whole
    assert page.locator(".bk-tooltip-row-value").count() == 0
    page.mouse.wheel(0, -100)
    page.mouse.move(*position)
    for label in ("speed (m/yr)", "error (m/yr)", "north (m/yr)"):
        page.get_by_text(label).and_(page.locator(".bk-tooltip-row-label")).first.wait_for()
    shown, east, north, *_ = map(float, page.locator(".bk-tooltip-row-value").all_inner_texts())
    assert north > 1 and shown == pytest.approx(np.hypot(east, north), abs=0.1), "it flows north"
    drawn = page.evaluate(SERIES_TITLE)
    assert "click the map" in drawn
    page.mouse.click(*position)
    page.wait_for_function(
        f"{SERIES_TITLE}.includes('RAFT, joint: ') && {SERIES_TITLE}.includes(' E, ')"
    )
    tabs.nth(1).press("Enter")
    page.wait_for_function(f"{SERIES_TITLE}.includes('Labels, joint: ')")
    page.locator(".noUi-handle").focus()
    page.keyboard.press("Home")
    page.wait_for_function(f"{MAPS}.tabs[0].child.renderers[1].glyph.global_alpha.value == 0")
    assert requests == [path.as_uri()] and not errors
