"""A glacier that fails does not stop the others, in real processes."""

import json

import geopandas as gpd
import pytest

from gdiv.region import running

KEYS = ["aletsch", "mer-de-glace"]


@pytest.mark.run
def test_a_failure_is_listed_and_the_others_are_one_collection_and_one_map(twin_folder, tmp_path):
    table = running.run_region(tmp_path, KEYS, "smoke", str(twin_folder / "items.json"), 2, {}, "")
    assert table.status.tolist() == ["failed", "done"] and "none within" in table.reason[0]
    assert "scenes" in (tmp_path / "mer-de-glace" / "log.txt").read_text()
    (link,) = json.loads((tmp_path / "collection.json").read_text())["links"]
    assert (tmp_path / link["href"]).is_file() and (tmp_path / "map.png").stat().st_size > 1000
    mapped = gpd.read_file(tmp_path / "map.gpkg")
    assert mapped.name.tolist() == ["Mer de Glace"] and mapped.speed[0] == table.speed[1]


def test_a_killed_process_fails_only_its_glacier(monkeypatch, tmp_path):
    def run_pool(keys, task, workers, rows, count):
        if "aletsch" in keys:
            return keys
        rows[keys[0]] = running._failure(keys[0], "its own reason")
        return []

    monkeypatch.setattr(running, "_run_pool", run_pool)
    table = running.run_region(tmp_path, [*KEYS, "tasman"], "smoke", "", 2, {"tasman": "no"}, "")
    assert "out of memory" in table.reason[0] and table.reason[1:].tolist() == [
        "its own reason",
        "no",
    ]
