"""A study of scenes of Landsat."""

import json
import shutil

import pytest
from flavours import write_flavour

import gdiv


@pytest.mark.run
def test_the_study_maps_scenes_of_landsat(glacier, twin_folder, tmp_path, use_catalog):
    """Scenes with 30 m pixels, other names, scale and mask reproduce the stakes to 0.2 pixels."""
    use_catalog(json.dumps({"glaciers": {"valley": glacier.model_dump(mode="json")}}))
    scenes = write_flavour(twin_folder, tmp_path / "scenes", "landsat")
    for name in ("outline.geojson", "stakes.geojson"):
        shutil.copy(twin_folder / name, scenes)
    given = "valley", "smoke", f"earth-search-landsat@{scenes / 'items.json'}", tmp_path / "study"
    gdiv.run_study(*given, only="01,02,03,05")
    study = gdiv.open_study(*given)
    assert study.grid.resolution.x == 30 and not study.synthetic
    assert gdiv.score_maps(study, {"stack": study.open("stack")}).at_stakes["stack"] < 30 / 5
