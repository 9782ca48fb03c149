"""Real pairs are scored against reliable chips, and their caveats are measured."""

import json
import shutil
from types import SimpleNamespace

import numpy as np
import pytest
import rasterio
from real_sets import need_set

import gdiv
from gdiv.images.statistics import nmad
from gdiv.images.textures import fractal_texture
from gdiv.validation.benchmark import evaluation
from gdiv.validation.benchmark.real_scenes import (
    SITES,
    RealScenes,
    chip_error,
    match_chips,
    needed_pairs,
    score_site,
)
from gdiv.validation.benchmark.results import format_real
from gdiv.validation.benchmark.running import contestant
from gdiv.validation.benchmark.textures import MissingSceneError


@pytest.fixture(scope="module")
def images():
    """Texture that moves by two pixels to the right, with noise in both images."""
    texture = fractal_texture(502, 1.0, seed=3)
    noise = 0.3 * texture.std() * np.random.default_rng(4).normal(size=(2, 500, 500))
    reference, secondary = texture[:500, 2:], texture[:500, :500]
    return reference + noise[0], secondary + noise[1]


@pytest.mark.slow
def test_error_of_chips_is_that_of_their_displacements(images):
    images = [image.astype(np.float32) for image in images]
    chips = match_chips(*images, np.ones((500, 500), bool), side=24)
    estimated = chip_error(*images, chips, side=24)
    actual = [nmad(chips[:, 2], 2.0), nmad(chips[:, 3], 0.0)]
    assert estimated == pytest.approx(actual, rel=0.3)


@pytest.mark.slow
def test_error_of_no_chips_is_unknown(images):
    assert np.isnan(chip_error(*images, np.empty((0, 4)))).all()


@pytest.fixture(scope="module")
def yahtse(real):
    return RealScenes(real, SITES[0])


@pytest.fixture(scope="module")
def zmutt():
    return RealScenes(need_set("swiss/zmutt").parents[1], SITES[1])


def score(scenes, name):
    flows = {
        pair: np.stack(gdiv.match_images(*(scenes.images[date] for date in pair), name)[:2])
        for pair in needed_pairs(scenes.site)
    }
    return score_site(scenes, flows)


@pytest.mark.slow
def test_dis_agrees_with_chips_and_with_the_published_field(yahtse):
    dis, zero = score(yahtse, "dis"), score(yahtse, "zero")
    assert dis["agreement"].value < 0.25 < zero["agreement"].value
    assert dis["field"].value < 0.6 < zero["field"].value
    assert dis["stable"].low < dis["stable"].value < dis["stable"].high


@pytest.mark.slow
def test_the_field_is_relative_to_stable_ground_and_runs_east(yahtse):
    field = yahtse.published_field(("2016-07-18", "2016-08-03"))
    assert np.nanmedian(field[:, yahtse.stable], axis=1) == pytest.approx([0, 0], abs=0.01)


@pytest.mark.slow
def test_null_pairs_and_closure_are_scored_without_stable_ground(zmutt):
    scores = score(zmutt, "dis")
    assert "stable" not in scores
    assert 0.1 < scores["null"].value < 0.5
    assert scores["closure"].value > 0
    steady = {}
    for pair in needed_pairs(zmutt.site):
        days = np.diff(np.array(pair, "datetime64[D]")).astype(int)
        steady[pair] = np.full((2, *zmutt.ice.shape), 0.005 * days)
    assert score_site(zmutt, steady)["closure"].value == pytest.approx(0, abs=1e-6)


@pytest.mark.slow
def test_the_compression_grid_of_perito_moreno_is_measured(real, yahtse):
    moreno = RealScenes(real, SITES[2])
    assert moreno.block_grid > 1.15 > 1.05 > yahtse.block_grid


@pytest.mark.slow
def test_a_missing_score_is_null_in_json(tmp_path, monkeypatch):
    image = np.ones((2, 2))
    scenes = SimpleNamespace(images={"a": image}, ice=image, stable=image, block_grid=1.0)
    scenes.caveat = ""
    monkeypatch.setattr(evaluation, "RealScenes", lambda folder, site: scenes)
    monkeypatch.setattr(evaluation, "_score_real", lambda *_: {"agreement": [float("nan")] * 3})
    results, _ = evaluation.evaluate_real([contestant("zero")], tmp_path)
    assert "[null, null, null]" in json.dumps(results, allow_nan=False)
    assert format_real(results).endswith(" -")


@pytest.mark.slow
def test_zmutt_is_the_near_infrared_on_the_satellites_own_pixels(zmutt):
    image = zmutt.images["2017-08-25"]
    with rasterio.open(zmutt.folder / "2017-08-25.tif") as file:
        assert file.descriptions[2] == "B08" and np.array_equal(np.nan_to_num(image), file.read(3))
    assert np.isfinite(image[zmutt.ice]).mean() > 0.99 and "near infrared" in zmutt.caveat


@pytest.mark.slow
def test_the_former_scenes_of_zmutt_are_read_with_a_caveat(real, tmp_path):
    shutil.copytree(real / "zmutt-2017-2018", tmp_path / "real" / "zmutt-2017-2018")
    assert "not comparable" in RealScenes(tmp_path / "real", SITES[1]).caveat
    (tmp_path / "swiss" / "zmutt").mkdir(parents=True)
    with pytest.raises(MissingSceneError, match=r"zmutt has no scene 2017-08-15\.tif"):
        RealScenes(tmp_path / "real", SITES[1])
