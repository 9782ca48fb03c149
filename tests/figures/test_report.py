"""The report states the result and its methods, answers clicks offline, and escapes users' text."""

import re
import subprocess
import sys
import warnings

import numpy as np
import pandas as pd
import pyproj
import pytest
from browsing import needs_chromium, watch_page
from core_install import BLOCK
from known_flow import CENTRE, make_channel, make_flow, point, with_years
from two_layers import make_cube
from yearly_maps import slowing_channel, with_time_axis

import gdiv
from gdiv.figures.report_contents import COMPANIONS, Contents, Context
from gdiv.figures.report_map import collect_map
from gdiv.figures.report_sections import describe_methods, state_verdict, write_paragraph
from gdiv.geo.sensors import describe_sensors
from gdiv.jobs.output_folder import Replaced, check_outputs
from gdiv.jobs.solving import save_product
from gdiv.maps.field import Field
from gdiv.maps.uncertainty import TEST_AREA, format_value, stands_out

TEXT = "Glacier d'Été </script><i>A & B</i> $name $\\x$"


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("report")
    stack = with_years(make_flow(lambda x, y: (40 + 10 * np.sign(x) + 5 * np.sign(y), 0 * y)))
    stack.flags_2023[:50, 100:] |= 1024
    stack["flags"][:, 80:120] |= 1024  # the middle of the centreline
    row = {"name": TEXT, "year": 2021, "measured": 50.0, "estimated": 53.0, "difference": 3.0}
    row |= {"error": 2.0, "status": "compared"}
    image = np.random.default_rng(0).random(stack.v.shape)
    context = Context(TEXT, image, TEXT, pd.DataFrame([row]), [(TEXT, "cloud")], [TEXT], [TEXT])
    save_product(stack, "test", Replaced(folder), {}, context=context)
    return folder


def click(page, east, north):
    """Click a place, in metres from the middle of a map that fills the width."""
    box = page.locator("#map").bounding_box()
    x, y = np.array([east, -north]) * box["width"] / 2000
    page.click("#map", position={"x": box["width"] / 2 + x, "y": box["height"] / 2 + y})
    return page.inner_text("#point")


@pytest.mark.slow
def test_a_stack_is_saved_with_its_report_pictures_and_profile(folder):
    faults = check_outputs(folder)
    assert {*COMPANIONS, "years.zarr", "v_trend.tif"} <= set(faults) and not any(faults.values())
    profile = pd.read_csv(folder / "profile.csv")
    np.testing.assert_allclose(profile.v_2023, 0.8 * profile.v, atol=0.002)
    assert profile.synthetic.all()


@needs_chromium
@pytest.mark.parametrize("width", [1200, 360])
def test_the_map_answers_clicks_without_a_network(folder, browser, width):
    page, requests, errors = watch_page(browser, width=width, height=900)
    page.goto((folder / "report.html").as_uri())
    assert page.evaluate("document.documentElement.scrollWidth") <= width
    opening = page.inner_text("#point").partition("2021\t")[0]  # the mean of all years
    assert "±" in opening and "filled" not in opening
    values = click(page, 505, 155)
    for text in ("55.0 ± 2.0", "66.0 ± 2.0", "-11.0 ± 0.5", "filled by interpolation"):
        assert text in values
    north, east = pyproj.Transformer.from_crs(32632, 4326).transform(*np.add(CENTRE, (505, 155)))
    stated = [float(part.split("°")[0]) for part in page.inner_text("#point h3").split(",")]
    assert stated == pytest.approx([north, east], abs=2e-4)
    assert page.locator("#point circle").count() == 3
    values = click(page, -505, -155)
    assert "25.0 ± 2.0" in values and "filled" not in values
    assert "Click a point" in click(page, 200, 420)

    pictures = set()
    for button, legend in {"2021": "2021-08-15", "2023": "2023-08-15", "Trend": "per year"}.items():
        page.click(f"button:text-is('{button}')")
        assert legend in page.inner_text("#legend")
        pictures.add(page.evaluate("document.getElementById('map').toDataURL()"))
    assert len(pictures) == 3
    page.click("button:text-is('Error')")
    assert "2023-08-15" in page.inner_text("#legend"), "the trend has kept the year"
    assert page.inner_text("#ticks").split() == ["0", "1", "2"], "a year shows its whole error"
    page.click("button:text-is('Mean')")
    assert page.inner_text("#ticks").split() == ["0", "1", "2"]
    page.click("#closer")
    assert "55.0 ± 2.0" in click(page, 200, 420)
    page.click("#whole")
    chosen = click(page, -805, -155)
    for _ in range(3):
        page.click("#closer")
    assert page.locator("#readout").is_visible() and page.inner_text("#point") == chosen
    assert not errors and len([url for url in requests if not url.startswith("data:")]) == 1
    page.close()


@needs_chromium
def test_a_click_shows_the_numbers_of_the_series_of_that_point(browser, tmp_path):
    noise = np.random.default_rng(0).lognormal(0, 2, (2, 100, 200)).astype("f4")
    stack = with_years(make_flow(lambda x, y: 10 * noise))
    for number, year in enumerate((2021, 2022, 2023)):
        for name in ("v_error", "v_change_error"):
            stack[f"{name}_{year}"] *= np.roll(noise[0], number + 1)
    page = browser.new_page(viewport={"width": 1200, "height": 1200})
    page.goto(stack.gdiv.to_report(tmp_path / "report.html").as_uri())
    places = [(east, 155 - east // 100 * 10) for east in range(-895, 900, 200)]
    series = stack.gdiv.series([point(*place) for place in places])
    for place, (_, rows) in zip(places, series.groupby("name", sort=False), strict=True):
        shown = click(page, *place)
        for row in rows.itertuples():
            assert f"{row.year}\t{format_value(row.value, row.error)} m/yr" in shown
    page.close()


@needs_chromium
def test_on_a_phone_the_speed_of_a_tapped_point_is_on_the_screen(folder, browser):
    page = browser.new_page(viewport={"width": 360, "height": 640}, has_touch=True, is_mobile=True)
    page.goto((folder / "report.html").as_uri())
    page.evaluate("document.getElementById('map').scrollIntoView({block: 'end'})")
    box = page.locator("#map").bounding_box()
    page.touchscreen.tap(box["x"] + box["width"] - 5, box["y"] + box["height"] / 2 - 25)
    readout = page.locator("#readout")
    assert readout.inner_text() == "55.0 ± 2.0 m/yr"
    shown = readout.bounding_box()
    assert 0 <= shown["x"] <= 360 - shown["width"] and 0 <= shown["y"] <= 640 - shown["height"]
    page.close()


@needs_chromium
def test_without_scripts_the_page_has_its_words_and_still_pictures(folder, browser):
    page = browser.new_page(java_script_enabled=False)
    page.goto((folder / "report.html").as_uri())
    verdict = page.inner_text("#verdict")
    assert all(text in verdict for text in ("40.0 ± 0.9 m/yr", "slowed by 20", "synthetic"))
    assert "differ by 3.0 m/yr" in page.inner_text("main") and page.locator("main img").count() == 5
    assert page.title() == TEXT and page.text_content("body").count(TEXT) == 6
    assert page.locator("i").count() == 0
    page.close()


@pytest.mark.slow
def test_a_failed_older_stack_states_no_speed(tmp_path):
    stack = with_years(make_flow(lambda x, y: (0 * x, 0 * y))).assign_attrs(verdict="add scenes")
    older = with_time_axis(stack).drop_vars(
        ["v_trend", "glacier_speed", "annual_v_change_error", "annual_flags"]
    )
    text = older.gdiv.to_report(tmp_path / "report.html").read_text(encoding="utf-8")
    assert "No result: add scenes." in text and "moves at" not in text
    assert "no centreline" in text and "steady flow" in text


@pytest.mark.slow
def test_a_pair_warns_of_its_bias_and_replaces_only_another_report(tmp_path):
    pair = make_channel().assign_attrs(scene_dates="2020-08-15 2021-08-15", pairs=1, travel_years=1)
    path = pair.gdiv.to_report(tmp_path / "report.html")
    text = pair.gdiv.to_report(path).read_text(encoding="utf-8")
    assert "one pair" in text
    assert "only two scenes" in text and "cross-validation" not in text.lower()
    path.write_text("<h1>My thesis</h1>")
    with pytest.raises(FileExistsError):
        pair.gdiv.to_report(path)
    assert path.read_text() == "<h1>My thesis</h1>"


@pytest.mark.slow
def test_a_large_noisy_stack_stays_below_ten_megabytes(tmp_path):
    noise = np.random.default_rng(0).random((3, 1000, 1000), np.float32)
    mean = make_flow(lambda x, y: 90 * noise[:2], lambda x, y: abs(y) < 4900, noise.shape[1:])
    stack = with_years(mean, {year: 1 + (year - 2020) / 20 for year in range(2017, 2024)})
    assert stack.gdiv.to_report(tmp_path / "report.html", image=noise[2]).stat().st_size < 10e6


@pytest.mark.slow
def test_the_core_install_reports_on_a_single_map(tmp_path):
    make_channel().gdiv.to_netcdf(tmp_path / "map.nc")
    code = "import gdiv, xarray; xarray.load_dataset('map.nc').gdiv.to_report('report.html')"
    subprocess.run([sys.executable, "-c", BLOCK + code], cwd=tmp_path, check=True)
    assert "40.0 ± 2.0 m/yr" in (tmp_path / "report.html").read_text(encoding="utf-8")


def make_stack(**attributes):
    stack = slowing_channel()
    stack["flags"][:, :50] |= 1024
    return stack.assign_attrs(attributes, source="gdiv 1.0", synthetic="false")


def test_the_paragraph_has_dates_sensor_bands_resolution_flags_and_ground():
    facts = {"sensor": "Sentinel-2", "bands": "B08 0.52, B02 0.48, B04 0.00", "registration": "ice"}
    html = describe_methods(Contents(make_stack(model="smooth physics", **facts), Context()))
    for text in (
        "4 Sentinel-2 scenes from 15 August 2020 to 15 August 2023",
        "in the near-infrared and blue bands.",
        "pixels of 10 m (WGS 84 / UTM zone 32N)",
        "resolution is 200 m",
        "did not confirm",
        "the 75 % of",
        "Too little stable ground",
        "The creep of polycrystalline ice",
    ):
        assert text in html
    assert not any(text in html for text in ("By default", "0.52", "does not record", "RAFT"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("files", "bands", "expected"),
    [
        (["LC08_L1TP_194028_20200803_B8.TIF"], "B8 1.00", "Landsat 8/9 scenes .*the panchromatic"),
        (["LC08_B8.tif", "S2B_B08.tif"], "B8 1.00", "8/9 and Sentinel-2 scenes .*the B8 band"),
        (["S2B_B08.tif", "drone.tif"], "red 1.00", "4 scenes .*red band.*not record its sensor"),
    ],
)
def test_a_band_gets_its_colour_only_from_a_known_sensor(files, bands, expected):
    stack = make_stack(bands=bands, **describe_sensors(files))
    assert re.search(expected, describe_methods(Contents(stack, Context())))


def test_real_sentinel_scenes_are_credited_once():
    stack = make_stack(sensor="Sentinel-2")
    notice = "Contains modified Copernicus Sentinel data"
    assert f"{notice} 2020 to 2023." in describe_methods(Contents(stack, Context()))
    assert describe_methods(Contents(stack, Context(credits=[notice]))).count(notice) == 1
    assert notice not in describe_methods(Contents(stack.assign_attrs(synthetic="true"), Context()))


def test_the_verdict_compares_map_and_field_at_the_same_surveys():
    rows = [
        ("A", 2021, 20, 20, "compared"),
        ("A", 2023, 16, 18, "compared"),
        ("B", 2021, 30, 31, "compared"),
        ("B", 2023, 26, 29, "compared"),
        ("C", 2021, 60, 10, "flagged"),
        ("C", 2023, 8, 10, "compared"),
    ]
    stakes = pd.DataFrame(rows, columns=["name", "year", "measured", "estimated", "status"])
    stakes = stakes.assign(difference=stakes.estimated - stakes.measured, error=1.0)
    text = state_verdict(Contents(make_stack(), Context(stakes=stakes)))
    assert re.search(r"5 field surveys .* 8 % too fast.* flagged at 1 survey.* 26 % too slow", text)
    assert re.search(r"2 stakes .* -2\.00 m/yr per year in the field, and -1\.00 in the map", text)
    assert "<img" in text


def test_the_maps_of_a_report_show_the_stakes_that_lie_on_them():
    places = {"x": [CENTRE[0] + 100, CENTRE[0] + 5e4], "y": CENTRE[1], "speed": 50.0}
    channel = make_channel()
    stakes = pd.DataFrame(places | {"name": ["near", "far"], "crs": channel.rio.crs.to_epsg()})
    with pytest.warns(UserWarning, match="outside the map"):
        contents = Contents(channel, Context(stakes=gdiv.compare_with_stakes(channel, stakes)))
    assert contents.stakes.index.tolist() == ["near"]
    ((column, row),) = collect_map(contents.field, stakes=contents.stakes)["stakes"]
    assert contents.field.to_map(row - 0.5, column - 0.5) == pytest.approx(
        [CENTRE[0] + 100, CENTRE[1]], abs=1
    )


def test_noise_leaves_few_maps_of_a_trend_with_a_significant_spot():
    noise = np.random.default_rng(0).normal(size=(400, 100))
    side = TEST_AREA**0.5
    assert np.mean([stands_out(each, 1.0, side).any() for each in noise]) < 0.08
    assert stands_out(noise[0] + 8, 1.0, side).all() and stands_out(np.array([2.1]), 1.0, 1).all()


def test_a_centreline_stays_on_the_ice_that_the_scenes_show():
    channel = make_channel()
    rows, columns = np.indices(channel.v.shape)
    beyond = columns < 30 + rows // 2
    for name in ("v", "vx", "vy"):
        channel[name].values[beyond] = np.nan
    channel["flags"].values[beyond] |= 1
    contents = Contents(channel, Context())
    assert contents.profile.v.notnull().mean() > 0.97 and contents.line.length.item() > 500


def test_a_foreign_map_is_not_credited_to_gdiv():
    assert "gdiv" not in describe_methods(Contents(make_channel(), Context()))


@pytest.mark.slow
def test_the_paragraph_follows_the_options_and_the_ground_of_a_run():
    cube = make_cube(masked=False)
    with warnings.catch_warnings(action="ignore"):
        plain = gdiv.velocity_from_stack(cube, stationary=False, physics=False, steady=True)
        usual = gdiv.velocity_from_stack(make_cube(masked=True))
        two = cube.isel(scene=[0, 3]).drop_vars(["glacier", "stable"], errors="ignore")
        pair = gdiv.velocity_from_pair(two)
    plain, usual, pair = (write_paragraph(Field(each)) for each in (plain, usual, pair))
    for text in ("shading", "Glen", "each year", "Too little stable ground"):
        assert text in usual and text not in plain
    assert "to be steady" in plain and "co-registered on the stable" in plain
    assert "No stable ground" in pair and "cross-validation" not in pair
    assert "cross-validation" in usual


def test_the_paragraph_of_a_thinned_map_states_the_pixels_of_the_whole_one():
    thinned = slowing_channel().assign_attrs(source="gdiv", solved_pixel=10.0).thin(2)
    text = describe_methods(Contents(thinned, Context(step=2)))
    assert "has pixels of 10 m" in text and "was solved on" not in text
