"""The paragraph of methods is true for its run, and claims nothing that is not recorded."""

import re
import warnings

import pytest
from known_flow import make_channel, with_years
from two_layers import make_cube

import gdiv
from gdiv.figures.report_contents import Contents, Context
from gdiv.figures.report_methods import describe_methods, write_paragraph
from gdiv.maps.field import Field
from gdiv.scenes.sensors import describe_sensors


def make_stack(**attributes):
    stack = with_years(make_channel())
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
        "where the scenes did not confirm the motion",
        "the 75 % of the ice that has no such flag",
        "Too little stable ground",
        "The creep of polycrystalline ice",
    ):
        assert text in html
    assert not any(text in html for text in ("By default", "0.52", "does not record", "RAFT"))


@pytest.mark.parametrize(
    ("files", "bands", "expected"),
    [
        (["LC08_L1TP_194028_20200803_B8.TIF"], "B8 1.00", "Landsat 8/9 scenes .*the panchromatic"),
        (["S2A_32TMS_20200803/B08.tif"], "B8 1.00", "Sentinel-2 scenes .*the near-infrared band"),
        (["LC08_B8.tif", "S2B_B08.tif"], "B8 1.00", "8/9 and Sentinel-2 scenes .*the B8 band"),
        (["S2B_B08.tif", "drone.tif"], "red 1.00", "4 scenes .*red band.*not record its sensor"),
    ],
)
def test_a_band_gets_its_colour_only_from_a_known_sensor(files, bands, expected):
    stack = make_stack(bands=bands, **describe_sensors(files))
    assert re.search(expected, describe_methods(Contents(stack, Context())))


def test_a_foreign_map_is_not_credited_to_gdiv():
    assert "gdiv" not in describe_methods(Contents(make_channel(), Context()))


def test_the_mosaic_of_a_region_is_no_map_of_pairs():
    mosaic = make_channel().assign_attrs(source="gdiv 1.0", matcher="stack")
    assert "several glaciers" in write_paragraph(Field(mosaic))


@pytest.mark.slow
def test_the_paragraph_follows_the_options_and_the_ground_of_a_run():
    cube = make_cube(masked=False)
    with warnings.catch_warnings(action="ignore"):
        plain = gdiv.velocity_from_stack(cube, stationary=False, physics=False, steady=True)
        usual = gdiv.velocity_from_stack(make_cube(masked=True))
        two = cube.isel(scene=[0, 3]).drop_vars(["glacier", "stable"], errors="ignore")
        pair = gdiv.velocity_from_pair(two)
    plain, usual, pair = (write_paragraph(Field(each)) for each in (plain, usual, pair))
    for text in ("patterns that stay in place", "Glen", "each year", "Too little stable ground"):
        assert text in usual and text not in plain
    assert "taken to be steady" in plain and "on the stable ground around the ice" in plain
    assert "No stable ground was used" in pair and "Cross-validation" not in pair
