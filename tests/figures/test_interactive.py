"""The interactive map, also tested offline in a real browser."""

import re

import numpy as np
import pytest
from bokeh.models import ColorBar
from browsing import needs_chromium, watch_page
from figure_data import (
    EPSG,
    make_map,
    make_series,
    make_stake_table,
    make_stakes,
    make_velocity,
)
from matplotlib import colormaps
from matplotlib.colors import to_rgb

from gdiv.figures import interactive_map
from gdiv.velocity.flags import FLAGS

IMAGE = np.random.default_rng(0).normal(size=(40, 40))
MAPS = "Bokeh.documents[0].roots()[0].children[1].children[0]"
EASTERN_EDGE = f"{MAPS}.tabs[0].child.x_range.end"
SERIES_TITLE = "Bokeh.documents[0].roots()[0].children[1].children[1].children[1].title.text"


def draw_map(product, others, table):
    """Draw a map; return the titles of its tabs and the plot of the time series."""
    series = dict.fromkeys(["raft", *others], make_series())
    view = interactive_map(product, others, table, make_stakes(), EPSG, 40, series, IMAGE)
    title, row = view.children
    tabs, (_, plot, _) = row.children[0], row.children[1].children
    return [tab.title for tab in tabs.tabs], plot, title.text


@pytest.mark.slow
def test_the_map_has_one_tab_per_layer_and_a_time_series():
    product = make_velocity().assign_attrs(matcher="raft", title="A map", description="Synthetic.")
    others = {"dis": make_map(25), "horn-schunck": make_map(28)}
    table = make_stake_table().query("matcher == 'raft'")
    titles, plot, text = draw_map(product, others, table)
    own = ["RAFT hybrid", "RAFT hybrid: error", "RAFT hybrid: pairs"]
    assert titles == [*own, "DIS", "Horn-Schunck", "DIS − RAFT hybrid"]
    assert plot.yaxis.axis_label == "speed (m/yr)"
    assert "click the map" in plot.title.text
    assert re.sub(" style=.*?>", ">", text) == "<h1>A map</h1>Synthetic."


@pytest.mark.slow
def test_arrows_images_and_differences_are_the_right_way_round():
    """The ice flows to the north-east, faster in the south-east, and DIS is slower."""
    product = make_velocity().assign_attrs(matcher="raft")
    product["v"] = product.v + (product.y.max() - product.y) / 100
    view = interactive_map(
        product,
        {"dis": product.v - 5},
        make_stake_table()[:0],
        make_stakes(),
        EPSG,
        40,
        dict.fromkeys(["raft", "dis"], make_series()),
        product.v.values,
    )
    tabs = view.children[1].children[0].tabs
    first, *_, last = ([part.data_source.data for part in tab.child.renderers] for tab in tabs)
    below, speed, arrows, *_ = first
    assert np.corrcoef(below["image"][0].ravel(), speed["image"][0].ravel())[0, 1] > 0.99
    slopes = (arrows["y1"] - arrows["y0"]) / (arrows["x1"] - arrows["x0"])
    assert slopes[0] == pytest.approx(0.5), "the shaft; the others are those of the heads"
    assert last[1]["image"][0] == pytest.approx(-5, abs=0.1)


@pytest.mark.slow
@pytest.mark.parametrize(("max_speed", "middle"), [(40, 0.5), (400, 0.5**0.5)])
def test_colours_resolve_slow_ice_beside_fast_ice(max_speed, middle):
    product = make_velocity().assign_attrs(matcher="raft")
    series = {"raft": make_series()}
    table = make_stake_table()[:0]
    view = interactive_map(product, {}, table, make_stakes(), EPSG, max_speed, series)
    (plot, *_) = (tab.child for tab in view.children[1].children[0].tabs)
    palette = plot.renderers[0].glyph.color_mapper.palette
    colour = to_rgb(palette[len(palette) // 2])
    assert colour == pytest.approx(colormaps["viridis"](middle)[:3], abs=0.01)


@pytest.mark.slow
def test_doubts_have_a_tab_and_are_counted_below_the_title():
    product = make_velocity().assign_attrs(matcher="raft")
    product["flags"] = product.v.notnull() * FLAGS["other_orbit"]
    titles, _, text = draw_map(product, {}, make_stake_table().iloc[:0])
    assert titles[-1] == "other orbit" and "100 % other orbit" in text


@pytest.mark.slow
def test_the_band_states_its_limit_and_the_tools_are_opposite_the_colour_bar():
    product = make_velocity().assign_attrs(matcher="raft")
    for side in (product.x < product.x.mean(), product.x > product.x.mean()):
        layers = product.where(side), {}, make_stake_table().iloc[:0], make_stakes()
        view = interactive_map(*layers, EPSG, 40, {"raft": make_series()})
        tabs, beside = view.children[1].children
        plot = tabs.tabs[0].child
        (bar,) = (each for each in plot.center if isinstance(each, ColorBar))
        assert plot.toolbar_location not in bar.location
    assert "omits errors shared" in beside.children[-1].text


@pytest.mark.slow
def test_other_matchers_and_stakes_are_optional():
    product = make_velocity().assign_attrs(matcher="raft")
    titles, _, _ = draw_map(product, {}, make_stake_table()[:0])
    assert titles == ["RAFT hybrid", "RAFT hybrid: error", "RAFT hybrid: pairs"]


@pytest.mark.slow
def test_titles_from_scenes_are_not_markup():
    product = make_velocity().assign_attrs(matcher="raft", title="<script>alert()</script>")
    _, _, text = draw_map(product, {}, make_stake_table()[:0])
    assert "<script" not in text


@needs_chromium
@pytest.mark.timeout(3600)
def test_the_map_of_the_stack_opens_with_the_stack_and_shows_its_years(smoke, browser):
    path = smoke / "products" / "stack" / "map.html"
    assert path.stat().st_size < 5e6
    page, requests, errors = watch_page(browser, width=900, height=1100)
    page.goto(path.as_uri())
    tabs = page.locator(".bk-tab")
    tabs.first.wait_for()
    leading = ["Stack", "Stack: error", "Stack: pairs", "RAFT, paper's method"]
    assert tabs.all_inner_texts()[:4] == leading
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
    assert (
        names[:3] == ["RAFT hybrid", "RAFT hybrid: error", "RAFT hybrid: pairs"]
        and names[-3] == "Horn-Schunck − RAFT hybrid"
        and "stationary" in names[-2]  # the slowest ice of the twin seems still
        and "disagree" in names[-1]
    )
    assert "RAFT, paper's method" in names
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
    assert float(page.locator(".bk-tooltip-row-value").nth(1).inner_text()) > 10
    drawn = page.evaluate(SERIES_TITLE)
    assert "click the map" in drawn
    page.mouse.click(*position)
    page.wait_for_function(
        f"{SERIES_TITLE}.includes('RAFT hybrid: ') && {SERIES_TITLE}.includes(' E, ')"
    )
    tabs.nth(len(names) - 3).press("Enter")
    page.wait_for_function(f"{SERIES_TITLE}.includes('Horn-Schunck: ')")
    page.locator(".noUi-handle").focus()
    page.keyboard.press("Home")
    page.wait_for_function(f"{MAPS}.tabs[0].child.renderers[1].glyph.global_alpha.value == 0")
    assert requests == [path.as_uri()] and not errors
