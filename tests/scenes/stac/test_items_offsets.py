"""Choose the reflectance offset of a scene."""

import pytest
from gdiv.scenes.stac import items
from local_archive import judge


@pytest.mark.parametrize(
    ("properties", "rule", "dark", "offset", "explanation"),
    [
        (
            {"earthsearch:boa_offset_applied": True, "s2:processing_baseline": "05.00"},
            "flag",
            50,
            0.0,
            "boa_offset_applied",
        ),
        (
            {"earthsearch:boa_offset_applied": False, "s2:processing_baseline": "05.00"},
            "flag",
            1200,
            -0.1,
            "baseline 05.00",
        ),
        (
            {"earthsearch:boa_offset_applied": False, "s2:processing_baseline": "05.00"},
            "flag",
            150,
            0.0,
            "dark pixels near 150",
        ),
        (
            {"earthsearch:boa_offset_applied": True, "s2:processing_baseline": "05.09"},
            "flag",
            5200,  # a scene wholly on snow
            0.0,
            "boa_offset_applied",
        ),
        ({"s2:processing_baseline": "03.01"}, "baseline", 300, 0.0, "before 04.00"),
        ({"s2:processing_baseline": "04.00"}, "baseline", 1300, -0.1, "baseline 04.00"),
        ({"s2:processing_baseline": "05.00"}, "raster", 1300, -0.1, "raster:bands"),
        ({}, -0.2, 7000, -0.2, "fixed by the source"),
    ],
)
def test_choose_offset_gives_the_offset_and_a_reason(properties, rule, dark, offset, explanation):
    item = {"properties": properties, "assets": {"nir": {"raster:bands": [{"offset": -0.1}]}}}
    item |= {"id": "a", "properties": properties | {"datetime": "2022-07-19T10:26:00Z"}}
    metadata = items.parse_item(item, "nir").offset
    chosen, reason = items.choose_offset(metadata, rule, dark)
    assert chosen == offset and explanation in reason


@pytest.mark.parametrize("rule", ["flag", "raster"])
@pytest.mark.parametrize("dark", [1389, 1863])  # first percentiles of real scenes of lowlands
def test_bright_ground_does_not_overrule_a_removed_offset(rule, dark):
    metadata = items.OffsetMetadata(flag=True, baseline="05.09", raster=-0.1)
    offset, reason = items.choose_offset(metadata, rule, dark)
    assert offset == 0 and "unconfirmed" in reason


@pytest.mark.slow
def test_a_wrong_offset_flag_is_corrected_by_dark_pixels(glacier, twin):
    """No scene since 2022 is flagged, but only some contain the offset.

    Scenes wholly on snow have no dark pixels.
    """
    flagged = [
        item | {"properties": item["properties"] | {"earthsearch:boa_offset_applied": False}}
        if item["properties"]["s2:processing_baseline"] >= "04.00"
        else item
        for item in twin["items"]
    ]
    table = judge(flagged, twin["source"], glacier, twin)
    correct = twin["table"].set_index("id").offset
    inspected = table[table.dark < items.DARK_WITH_OFFSET[1]].set_index("id")
    assert (inspected.offset == correct[inspected.index]).all()
    assert inspected.offset_reason.str.contains("dark pixel").any()
