"""The interactive map shows the right values for each choice, on a wide screen and on a phone."""

import html
import re
from io import BytesIO

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from browsing import needs_chromium, watch_page
from matplotlib import colormaps
from PIL import Image
from yearly_maps import NORTH, SPEEDS, WEST, make_stack

import gdiv
from gdiv.figures import explorer_data
from gdiv.figures.explorer import render_plot
from gdiv.geo.grid import with_crs
from gdiv.maps.flags import FLAGS
from gdiv.maps.years import list_year_maps, without_years

pytestmark = pytest.mark.slow
#: A name that would run a script, end one, or become a formula, if it were markup.
NAME = "</script><img src=x onerror=alert(1)> $$x$$"
#: Places on the map: trusted ice, ice that is flagged in 2023, rock, and a stake.
ICE, FLAGGED, ROCK, STAKE = (
    (WEST + 10 * column, NORTH - 10 * row) for row, column in [(30, 30), (5, 30), (20, 1), (20, 15)]
)
#: Position on the screen of a place on the map.
LOCATE = """(place) => {
    const box = byId("map").getBoundingClientRect();
    const [x, y] = toScreen(currentView(), place);
    return [box.left + x, box.top + y];
}"""
VIEW = "[plot.model.x_range, plot.model.y_range].flatMap((each) => [each.start, each.end])"
WIDE = {"width": 1300, "height": 900}
PHONE = {"width": 390, "height": 780}


@pytest.fixture(scope="module")
def stack():
    """Ice that flows east, with rock in the west and a flagged corner in 2023."""
    stack = make_stack().assign_attrs(matcher="stack", synthetic="true")
    for name in ("flags", *list_year_maps(stack, ["flags"])):
        stack[name][:, :4] = FLAGS["outside_outline"]
    stack["flags_2023"][:10, 20:] = FLAGS["filled"]
    return stack


@pytest.fixture(scope="module")
def page_file(stack, tmp_path_factory):
    from hvplot import hvPlot

    southward = without_years(stack)[["vx", "vy"]]
    southward = southward.assign(vx=0 * stack.vx, vy=0 * stack.vy - 25)
    points = gpd.points_from_xy([STAKE[0]] * 2, [STAKE[1]] * 2, crs=32632)
    table = {"name": NAME, "year": [2021, 2023], "speed": [31.0, 77.0]}
    explorer = stack.gdiv.explore(
        np.random.default_rng(0).random(stack.v.shape),
        others={NAME: southward},
        stakes=gpd.GeoDataFrame(table, geometry=points),
        overlay=hvPlot(pd.DataFrame([ICE, STAKE], columns=["x", "y"])).paths("x", "y", hover=False),
        name=NAME,
    )
    return explorer.save(tmp_path_factory.mktemp("explorer") / "map.html")


class Visitor:
    """Uses the map with a mouse, or with a finger."""

    def __init__(self, browser, path, size):
        self.is_phone = size == PHONE
        self.page, self.requests, self.errors = watch_page(browser, self.is_phone, **size)
        self.page.goto(path.as_uri())
        self.wait()

    def wait(self):
        self.page.wait_for_selector("#frame[aria-busy=false]")
        self.page.wait_for_timeout(300)

    def choose(self, *labels):
        for label in labels:
            self.page.get_by_label(label, exact=True).check()
            self.wait()
        return self.page.inner_text("#legend")

    def read(self, place):
        position = self.page.evaluate(LOCATE, place)
        (self.page.touchscreen.tap if self.is_phone else self.page.mouse.move)(*position)
        tooltip = self.page.locator("#tooltip")
        if not tooltip.is_visible():
            return ""
        box = tooltip.bounding_box()
        assert box["x"] >= 0 and box["x"] + box["width"] <= self.page.viewport_size["width"]
        return " ".join(tooltip.inner_text().split())

    def colour(self, place):
        """Find the median colour around a place, which leaves out arrows and hatching."""
        self.read(ROCK)
        x, y = self.page.evaluate(LOCATE, place)
        shot = self.page.screenshot(clip={"x": x - 10, "y": y - 10, "width": 20, "height": 20})
        return np.median(np.reshape(Image.open(BytesIO(shot)).convert("RGB"), (-1, 3)), 0)


@needs_chromium
@pytest.mark.push
@pytest.mark.parametrize("size", [WIDE, PHONE], ids=["wide", "phone"])
def test_each_control_changes_the_map_and_its_tooltip_but_not_the_view(browser, page_file, size):
    visitor = Visitor(browser, page_file, size)
    page = visitor.page
    assert page.inner_text("h1") == NAME and "synthetic" in page.inner_text("header")
    assert page.evaluate("document.documentElement.scrollWidth") <= size["width"]
    assert page.locator("#map").bounding_box()["width"] > 0.7 * size["width"]
    page.locator("#opacity").fill("100")
    page.get_by_label("Zoom in").click()
    page.get_by_label("Zoom out").click()
    view = page.evaluate(VIEW)

    expected = "Stack, mean speed 40.0 m/yr error ± 2.0 m/yr direction 90° E flag none"
    assert re.fullmatch(rf"{expected} 45\.96\d+° N, 9\.003\d+° E", visitor.read(ICE))
    assert visitor.read(ROCK) == ""
    assert "mean of 2 surveys, 2021 to 2023" in visitor.read(STAKE)
    assert visitor.colour(ICE) == pytest.approx(colour_of("viridis", 40 / 80), abs=6)

    assert "2022-08-15 to 2023-08-15" in visitor.choose("2023")
    assert "speed 80.0 m/yr" in visitor.read(ICE)
    assert "flag filled" in visitor.read(FLAGGED)
    compared = f"Survey 77.0 Stack 80.0 ± 2.0 {NAME} (mean) 25.0"
    assert visitor.read(STAKE) == f"Stake {NAME} surveyed in 2023 m/yr {compared}"
    assert visitor.colour(ICE) == pytest.approx(colour_of("viridis", 1.0), abs=6)

    assert "(m/yr, 1 sigma)" in visitor.choose("Error")
    assert visitor.colour(ICE) == pytest.approx(colour_of("magma", 1.0), abs=6)
    assert "14 % filled by interpolation" in visitor.choose("Flags")
    assert visitor.colour(FLAGGED) == pytest.approx([230, 159, 0], abs=6)
    assert "Difference from the mean" in visitor.choose("Difference")
    assert "difference +40.0 m/yr from the mean" in visitor.read(ICE)

    assert "no map of 2023" in visitor.choose(NAME)
    expected = "error not stated direction 180° S flag not stated difference −15.0 m/yr from Stack"
    assert expected in visitor.read(ICE)
    assert visitor.colour(ICE) == pytest.approx(colour_of("RdBu_r", 0.0), abs=6)
    assert "no uncertainties" in visitor.choose("Error")
    visitor.choose("Stack", "2022")
    assert "no survey" in visitor.read(STAKE)

    assert page.evaluate(VIEW) == view
    assert visitor.requests == [page_file.as_uri()] and not visitor.errors
    page.close()


def colour_of(colours, fraction):
    return colormaps[colours](fraction, bytes=True)[:3]


@needs_chromium
def test_arrows_follow_the_flow_and_the_scale_holds_after_a_zoom_and_a_resize(browser, page_file):
    visitor = Visitor(browser, page_file, WIDE)
    page = visitor.page
    shaft = """["x", "y"].map((axis) => layerNamed("arrows").data_source.data[axis])
        .map(([tail, head]) => Math.sign(Math.round(head - tail)) + 0)"""
    assert page.evaluate(shaft) == [1, 0]
    visitor.choose(NAME)
    assert page.evaluate(shaft) == [0, -1]

    before = page.evaluate("currentView().size")
    visitor.read(ICE)
    page.mouse.wheel(0, -300)
    visitor.wait()
    page.set_viewport_size({"width": 900, "height": 700})
    visitor.wait()
    west, east, south, north = page.evaluate(VIEW)
    frame = page.evaluate("currentView()")
    assert (east - west) / frame["width"] == pytest.approx((north - south) / frame["height"])
    assert frame["size"] < before
    bar = page.locator("#length")
    metres = float(bar.inner_text().removesuffix(" m"))
    assert bar.bounding_box()["width"] * frame["size"] == pytest.approx(metres, rel=0.02)
    page.close()


@needs_chromium
def test_directions_are_from_true_north_and_a_single_map_has_no_idle_control(browser, tmp_path):
    # In Greenland's polar projection, grid north is 45° east of true north on this meridian.
    steps = 100.0 * np.arange(-10, 11)
    north = xr.DataArray(np.ones((21, 21)), {"y": steps - 1e6, "x": steps + 1e6})
    velocity = with_crs(xr.Dataset({"vx": 0 * north, "vy": 0.5 * north}), 3413)
    visitor = Visitor(browser, velocity.gdiv.explore().save(tmp_path / "map.html"), WIDE)
    assert "speed 0.500 m/yr error not stated direction 45° NE" in visitor.read((1e6, -1e6))
    assert visitor.page.inner_text("#controls").split() == ["Show", "Speed", "Error", "Flags"]
    assert not visitor.errors
    visitor.page.close()


@needs_chromium
def test_a_map_without_vectors_states_its_verdict(browser, stack, tmp_path):
    failed = stack.assign({name: stack[name] * np.nan for name in ("vx", "vy", "v_error")})
    failed["flags"] = stack["flags"] | FLAGS["no_vector"]
    explorer = failed.assign_attrs(verdict="no motion").gdiv.explore(failed.vx)
    visitor = Visitor(browser, explorer.save(tmp_path / "map.html"), WIDE)
    assert "No result: no motion." in visitor.page.inner_text("header")
    assert "speed no vector" in visitor.read(ICE) and not visitor.errors
    visitor.page.close()


def test_a_large_noisy_glacier_is_thinned_to_less_than_ten_megabytes():
    random = np.random.default_rng(0)
    steps = 10.0 * np.arange(1400)
    names = ("vx", "vy", "v_error")
    noise = {name: (("y", "x"), random.uniform(0, 300, (1400, 1400))) for name in names}
    velocity = with_crs(xr.Dataset(noise, {"y": NORTH - steps, "x": WEST + steps}), 32632)
    explorer = velocity.chunk(700).gdiv.explore(random.random((1400, 1400)))
    assert explorer.data["step"] == 2 and len(explorer.page.encode()) < 10e6


def test_thinning_keeps_the_cells_in_place(stack, monkeypatch):
    monkeypatch.setattr(explorer_data, "MAX_READINGS", 4 * 40 * 40 / 9)
    data = stack.gdiv.explore().data
    assert (data["step"], data["cell"], data["corner"]) == (3, 30, [WEST - 5, NORTH + 5])


def test_a_rising_y_gives_the_same_map(stack):
    image = np.arange(1600.0).reshape(40, 40)
    rising = stack.isel(y=slice(None, None, -1))
    usual, turned = stack.gdiv.explore(image).data, rising.gdiv.explore(image[::-1]).data
    assert usual["methods"] == turned["methods"] and len(usual["methods"][0]["maps"]) > len(SPEEDS)
    pictures = (
        re.findall(r"'type': 'bytes', 'data': '[^']+", str(each)) for each in (usual, turned)
    )
    assert (first := next(pictures)) and first == next(pictures)


def test_a_notebook_shows_the_page_in_a_frame_and_saving_replaces_only_a_map(stack, tmp_path):
    explorer = stack.gdiv.explore(name=NAME)
    frame = explorer._repr_mimebundle_()[0]["text/html"]
    assert html.unescape(re.search('srcdoc="([^"]*)"', frame)[1]) == explorer.page
    explorer.save(explorer.save(tmp_path / "map.html"))
    (tmp_path / "own.html").write_text("my page")
    with pytest.raises(FileExistsError):
        explorer.save(tmp_path / "own.html")


def test_bad_input_is_refused_with_its_cure(stack):
    with pytest.raises(ValueError, match=r"one band .*\(40, 40\)"):
        stack.gdiv.explore(np.ones((3, 40, 40)))
    with pytest.raises(ValueError, match="'shifted' .*grid"):
        stack.gdiv.explore(others={"shifted": stack.assign_coords(x=stack.x + 10)})
    with pytest.raises(ValueError, match="others must .*names"):
        stack.gdiv.explore(others=[stack])
    with pytest.raises(ValueError, match="overlay .*hvPlot"):
        stack.gdiv.explore(overlay=stack.v)
    with pytest.raises(ValueError, match=r"isel\(year=0\)"):
        gdiv.annual_velocity(stack).gdiv.explore()


def test_a_glacier_may_have_no_stakes(stack):
    empty = gpd.GeoDataFrame(columns=["name", "year", "speed"], geometry=[], crs=4326)
    assert stack.gdiv.explore(stakes=empty).data["stakes"] == []


def test_any_plot_of_hvplot_becomes_an_offline_page_with_its_name_as_text():
    from hvplot import hvPlot

    page = render_plot(hvPlot(pd.DataFrame({"v": [1, 2]})).line(), NAME, is_synthetic=True)
    assert "synthetic" in page and NAME not in page and "<script src=" not in page


@pytest.mark.slow
def test_the_map_is_not_saved_under_the_ending_of_a_picture(tmp_path):
    with pytest.raises(ValueError, match="only be saved as HTML; name it map.html"):
        with_crs(make_stack(), 32632).gdiv.explore().save(tmp_path / "map.png")
