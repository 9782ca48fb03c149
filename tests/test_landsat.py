"""The whole study on scenes of Landsat."""

import json
import shutil

import pytest
from flavours import write_flavour
from synthetic import is_marked, list_files

from gdiv.catalog import load_catalog
from gdiv.command import main
from gdiv.study.claims import read_claims
from gdiv.study.opening import open_study


@pytest.mark.timeout(5400)
@pytest.mark.run
def test_the_study_runs_on_landsat(tmp_path, capsys, monkeypatch):
    """Scenes with 30 m pixels, other names, scale and mask reproduce the stakes to 0.2 pixels.

    The study treats these scenes as real, so they are not marked as synthetic. When the stakes
    change, only the notebooks that read them are out of date.
    """
    for name in ("GDIV_DATA", "XDG_CACHE_HOME"):  # notebook 09 then finds no real scenes
        monkeypatch.setenv(name, str(tmp_path / "empty"))
    # Under the demo's own key, every identifier would look like a mark of synthetic data.
    entry = load_catalog().glaciers["synthetic"].model_dump(mode="json")
    (tmp_path / "own.yaml").write_text(json.dumps({"glaciers": {"valley": entry}}))
    monkeypatch.setenv("GDIV_CATALOG", str(tmp_path / "own.yaml"))
    twin = tmp_path / "twin"
    open_study("valley", "smoke", workspace=str(tmp_path)).scene_source()
    scenes = write_flavour(twin, tmp_path / "scenes", "landsat")
    for name in ("outline.geojson", "stakes.geojson"):
        shutil.copy(twin / name, scenes)
    source = f"earth-search-landsat@{scenes / 'items.json'}"
    run = ["run", "valley", "--profile", "smoke"]
    run += ["--source", source, "--workspace", str(tmp_path / "study")]
    assert main(run) == 0
    study = open_study("valley", "smoke", source, str(tmp_path / "study"))
    assert study.grid.resolution.x == 30
    claims = {key: claim["value"] for key, claim in read_claims(study.folder).items()}
    assert claims["stakes.stack.sites"] == 8 and claims["means.stack.at_stakes"] < 30 / 5
    # These show the published results, a second glacier that is a twin, and lessons.
    synthetic = ("notebooks/00", "notebooks/09", "figures/second-glacier")
    synthetic += ("figures/cost-volume", "figures/levels")
    marked = [path for path in list_files(study.folder) if is_marked(path)]
    names = [path.relative_to(study.folder).as_posix() for path in marked]
    assert not [name for name in names if not name.startswith(synthetic)]
    stakes = scenes / "stakes.geojson"
    stakes.write_text(stakes.read_text(encoding="utf-8").replace("A1", "Moved"), encoding="utf-8")
    capsys.readouterr()
    assert main([*run, "--only", "09"]) == 0
    assert "notebooks 01, 06, 07, 08 are out of date" in capsys.readouterr().out
