"""The page of the interactive map in a real browser: zoom, drag, stakes, and a frame."""

import pytest
from browsing import needs_chromium, watch_page
from figure_data import make_velocity, make_view

from gdiv.figures.interactive_page import embed_page, render_page

pytestmark = needs_chromium

MAP = "Bokeh.documents[0].roots()[0].children[1].children[0].tabs[0].child"
#: Position of the first stake in the window, in screen pixels.
STAKE = f"""() => {{
    const view = Bokeh.index.find_one({MAP})
    const {{x, y}} = {MAP}.renderers.find(each => "name" in each.data_source.data).data_source.data
    const box = view.el.getBoundingClientRect()
    return [box.x + view.frame.x_scale.compute(x[0]), box.y + view.frame.y_scale.compute(y[0])]
}}"""


@pytest.fixture(scope="module")
def html():
    return render_page(make_view(make_velocity(), title='A & "B"'), "A map")


@pytest.fixture
def page(html, browser, tmp_path):
    (tmp_path / "map.html").write_text(html, encoding="utf-8")
    page, _, errors = watch_page(browser, width=1300, height=900)
    page.goto((tmp_path / "map.html").as_uri())
    page.wait_for_function("window.Bokeh?.documents[0]?.is_idle")
    yield page
    page.close()
    assert not errors


@pytest.mark.slow
def test_ctrl_and_the_wheel_zoom_and_the_mouse_drags(page):
    west = page.evaluate(f"{MAP}.x_range.start")
    page.mouse.move(400, 400)
    page.keyboard.down("Control")
    page.mouse.wheel(0, -300)
    page.keyboard.up("Control")
    page.wait_for_function(f"{MAP}.x_range.start > {west}")
    zoomed = page.evaluate(f"{MAP}.x_range.start")
    # While the map is redrawn, a slow machine would take the drag for a long press.
    page.evaluate("new Promise(done => requestIdleCallback(done))")
    page.mouse.down()
    page.mouse.move(350, 400, steps=5)
    page.mouse.up()
    page.wait_for_function(f"{MAP}.x_range.start > {zoomed}")


@pytest.mark.slow
def test_a_stake_has_a_legend_and_one_tooltip(page):
    assert page.get_by_text("Circles are stakes").is_visible()
    x, y = page.evaluate(STAKE)
    labels = page.locator(".bk-tooltip-row-label").filter(visible=True)
    page.mouse.move(x + 40, y)
    labels.get_by_text("speed (m/yr)").wait_for()
    page.mouse.move(x, y)
    labels.get_by_text("stake").wait_for()
    assert labels.get_by_text("speed (m/yr)").count() == 0


@pytest.mark.slow
def test_a_frame_shows_the_page_at_its_full_height(html, browser):
    page, _, errors = watch_page(browser, width=500, height=900)
    page.set_content(embed_page(html, "A map"))
    frame = page.frames[1]
    frame.get_by_text('A & "B"').wait_for()
    frame.wait_for_function("innerHeight > 750 && document.body.offsetHeight <= innerHeight")
    page.close()
    assert not errors
