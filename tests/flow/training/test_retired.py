"""Released code that gdiv no longer uses: variants of a network, and sets of samples."""

import copy

import numpy as np
import pytest
from gdiv.old_names.retired_flow import Variant, score_variants, split_samples, train_variants
from small_networks import make_network, make_renderer

from gdiv.flow.training.loop import TrainConfig
from gdiv.flow.training.samples import Samples
from gdiv.flow.training.tiles import Tile

SIDE = 64


@pytest.fixture(scope="module")
def samples():
    """Train, validation and test tiles, whose labels are the true motion."""
    pair, flow = make_renderer(3 * SIDE).samples(1)[0]
    sets = ("train", "validation", "test")
    tiles = {name: [Tile(0, SIDE * row, 0, 0, name)] for row, name in enumerate(sets)}
    tiles["all"] = [tile for name in sets for tile in tiles[name]]
    return {name: Samples(pair, [(0, 1)], flow[None], tiles[name], SIDE) for name in tiles}


def test_variants_are_trained_in_place_and_scored(samples, tmp_path):
    shipped = make_network()
    network = copy.deepcopy(shipped)
    variant = Variant("fine-tuned", network, samples["train"].draw)
    config = TrainConfig(steps=2, batch=2, validate_every=1, bf16=False)
    validation = samples["validation"]
    rows = train_variants(
        [variant], validation, config, lambda name: tmp_path / f"{name}.safetensors"
    )
    assert [row["step"] for row in rows] == [1, 2]
    assert {row["network"] for row in rows} == {"fine-tuned"}
    changed = zip(network.parameters(), shipped.parameters(), strict=True)
    assert any(not first.equal(second) for first, second in changed)

    scores = score_variants([variant], shipped, samples["test"], samples["test"])
    assert list(scores) == ["zero motion", "as shipped", "fine-tuned", "the labels themselves"]
    assert scores["the labels themselves"].truth == pytest.approx(0)
    # Here the labels are the truth.
    assert all(np.isclose(score.labels, score.truth) for score in scores.values())
    several = score_variants([], shipped, samples["all"], samples["all"])["as shipped"]
    assert several.truth_low < several.truth < several.truth_high


def test_repeating_a_study_replaces_its_checkpoints_without_a_warning(samples, tmp_path, recwarn):
    path = tmp_path / "raft-0.safetensors"
    for steps in (1, 2):
        variant = Variant("fine-tuned", make_network(), samples["train"].draw)
        config = TrainConfig(steps=steps, batch=2, bf16=False)
        rows = train_variants([variant], samples["validation"], config, lambda _: path)
        assert [row["step"] for row in rows] == [steps]
    assert not recwarn.list


def test_samples_are_split_by_the_sets_of_their_tiles(samples):
    whole = samples["all"]
    sets = split_samples(whole.images.numpy(), [(0, 1)], whole.labels.numpy(), whole.tiles, SIDE)
    assert list(sets) == ["train", "validation", "test"]
    assert all(sets[name].tiles == samples[name].tiles for name in sets)
