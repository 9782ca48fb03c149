"""Inputs beyond a limit are refused before they are read, and the limits are documented."""

import json
from unittest.mock import Mock

import pytest
from moving_scenes import study_images, write
from places import ROOT

from gdiv.base.errors import LIMITS, LimitError
from gdiv.imagery.local import folder
from gdiv.imagery.stac import archive, collections


@pytest.mark.parametrize("kind", LIMITS)
def test_the_page_states_each_limit(kind):
    page = (ROOT / "docs" / "limits.md").read_text(encoding="utf-8")
    assert f"| {kind} | {LIMITS[kind][0]:,} |" in page


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_items_are_counted_before_they_are_parsed(encoding, tmp_path, monkeypatch):
    monkeypatch.setattr(collections, "PIECE", 1001)
    text = json.dumps({"type": "FeatureCollection", "features": [{"type": "Feature"}] * 50_001})
    (tmp_path / "items.json").write_text(text[:-1], encoding=encoding)  # it cannot be parsed
    with pytest.raises(LimitError, match="has 50,001 items, above the limit of 50,000; keep"):
        collections.read_collection(tmp_path / "items.json")


def test_scenes_are_counted_before_they_are_opened(twin, glacier, tmp_path, monkeypatch):
    monkeypatch.setitem(LIMITS, "scenes", (2, "use fewer"))
    monkeypatch.setattr(archive, "read_grid", Mock(side_effect=AssertionError))
    for day in (1, 2, 3):
        (tmp_path / f"2020080{day}.tif").touch()
    with pytest.raises(LimitError, match="has 3 scenes"):
        folder.describe_files(tmp_path)
    with pytest.raises(LimitError, match="scenes, above the limit of 2"):
        archive.find_items(twin["source"], glacier, [2020, 2021])


def test_the_grid_of_a_study_is_limited(tmp_path, monkeypatch):
    monkeypatch.setitem(LIMITS, "pixels", (1000, "use fewer"))
    for year in (2020, 2021):
        write(tmp_path / f"{year}0801.tif")
    with pytest.raises(LimitError, match="the box of test has .* pixels"):
        study_images(tmp_path)
