"""Render a twin: repeatable scenes."""

import numpy as np
import pytest
from twin_scenes import read_asset

from gdiv.scenes.grid import study_grid
from gdiv.twin import rendering
from gdiv.twin.acquisitions import plan_acquisitions
from gdiv.twin.items import write_scene
from gdiv.twin.rendering import render_twin


@pytest.mark.slow
def test_an_interrupted_rendering_resumes_with_the_next_scene(
    glacier, twin_folder, items, tmp_path, monkeypatch
):
    """No scene is written twice, and equal seeds give equal twins."""
    grid = study_grid(glacier.bbox, glacier.epsg)
    rendered = []

    def counting(folder, glacier, geobox, acquisition, image):
        if len(rendered) == 5 and not resumed:
            raise KeyboardInterrupt
        rendered.append(acquisition)
        return write_scene(folder, glacier, geobox, acquisition, image)

    monkeypatch.setattr(rendering, "write_scene", counting)
    monkeypatch.setattr(rendering, "MAX_PARALLEL", 1)
    resumed = False
    (tmp_path / "progress.json").write_text('{"recipe": "')  # cut off, so it counts as none
    with pytest.raises(KeyboardInterrupt):
        render_twin(glacier, grid, [3, 3, 4], tmp_path, seed=1)
    assert not (tmp_path / "items.json").exists()
    resumed = True
    shown = []
    render_twin(glacier, grid, [3, 3, 4], tmp_path, 1, lambda *counts: shown.append(counts))
    assert len(rendered) == len(set(rendered)) == len(plan_acquisitions(glacier, [3, 3, 4], 1))
    assert shown[0][0] == 5, "progress continues from the fifth scene"
    assert (tmp_path / "items.json").read_text() == (twin_folder / "items.json").read_text()
    assert not (tmp_path / "progress.json").exists()
    item = next(item for item in items.values() if "nir" in item["assets"])
    assert np.array_equal(read_asset(tmp_path, item), read_asset(twin_folder, item))
    assert plan_acquisitions(glacier, [3, 3, 4], 2) != plan_acquisitions(glacier, [3, 3, 4], 1)
