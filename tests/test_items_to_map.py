"""The study's chain in one process: STAC items, a lazy cube, labels, a network, scored maps."""

import re

import geopandas as gpd
import numpy as np
import pytest
from places import ROOT
from stac_server import StacServer

import gdiv
from gdiv import Training, sequence_loss, training_config, valid_pixels
from gdiv.maps.flags import is_trusted
from gdiv.raft.pair_maps import predict_pairs
from gdiv.raft.pair_samples import cut_tiles
from gdiv.raft.paper_network import new_network
from gdiv.twin.truth import read_truth

pytestmark = pytest.mark.slow
DEMO = gdiv.load_catalog().profiles["demo"]
STEPS = 100


@pytest.fixture(scope="module")
def cube(twin):
    lazy = gdiv.load_cube(twin["items"], twin["table"], twin["source"], twin["grid"])
    assert lazy.reflectance.chunks
    return lazy.persist()


@pytest.fixture(scope="module")
def pairs(cube, twin, glacier):
    chosen = gdiv.choose_pairs(twin["table"], glacier, glacier.years.train, 4)
    return gdiv.register_pairs(cube, chosen, twin["masks"])


@pytest.fixture(scope="module")
def score(twin, twin_folder):
    """RMSE on the ice, relative to that of zero motion, as which a gap counts."""
    truth, ice = read_truth(twin_folder, twin["masks"]), twin["masks"].glacier.values
    true = np.array([truth.vx, truth.vy])[:, ice]

    def relative_error(mosaic):
        found = np.nan_to_num(mosaic[["vx", "vy"]].to_dataarray().values)[:, ice]
        return np.linalg.norm(found - true) / np.linalg.norm(true)

    return relative_error


@pytest.mark.push
def test_labels_map_the_twin_and_a_network_learns_from_them(cube, pairs, twin, score, tmp_path):
    ice = twin["masks"].glacier.values
    images = gdiv.prepare_images(cube, ice, DEMO.chain).compute()
    inputs = images, gdiv.screen_pairs(cube, ice, pairs, DEMO.chain), DEMO.chain
    labels = gdiv.label_pairs(*inputs).compute()
    assert score(gdiv.average_pairs(labels)) < 0.6  # this is the fastest ice

    def score_network():
        return score(gdiv.average_pairs(predict_pairs(*inputs, network)))

    network = new_network(DEMO.chain.network)
    untrained = score_network()
    tiles = cut_tiles(images, labels, ice, DEMO.chain, DEMO.tile)
    config = training_config(STEPS, DEMO.batch, 0, DEMO.chain.network)
    training = Training(network, tiles["train"].draw, config, tmp_path / "network.safetensors")
    for batch, flow in training:
        refinements = training.predict(batch)
        training.update(sequence_loss(refinements, flow, valid_pixels(batch, flow)))
    assert score_network() < 0.9 * min(untrained, 1)


@pytest.mark.core
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_the_script_of_the_manual_maps_the_twin(
    archive_folder, twin_folder, twin, tmp_path, monkeypatch
):
    page = (ROOT / "docs" / "howto" / "method_alone.md").read_text(encoding="utf-8")
    (script,) = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    outline = gpd.read_file(twin_folder / "outline.geojson").to_crs(twin["grid"].crs)
    outline.clip(twin["grid"].boundingbox.bbox).to_file("glacier.gpkg")
    names = {}
    with StacServer(archive_folder("earth-search")) as server:
        for name, value in {"ARCHIVE": server.url, "STEPS": STEPS}.items():
            script, count = re.subn(rf"(?m)^{name} = .*", f"{name} = {value!r}", script)
            assert count == 1
        exec(script, names)

    truth, ice = read_truth(twin_folder, twin["masks"]), twin["masks"].glacier.values
    velocity = names["velocity"].sel(y=truth.y, x=truth.x)
    true, found = (each[["vx", "vy"]].to_dataarray().values[:, ice] for each in (truth, velocity))
    assert np.linalg.norm(np.nan_to_num(found) - true) < 0.2 * np.linalg.norm(true)
    assert is_trusted(velocity["flags"])[ice].mean() > 0.8
    assert (tmp_path / "velocity" / "v.tif").exists()
