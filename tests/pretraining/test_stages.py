"""Stages of pretraining and the resulting weights."""

import hashlib

import pytest

from gdiv.flow.raft.checkpoints import SHIPPED, load_weights
from gdiv.flow.raft.config import PRESETS
from gdiv.flow.training.samples import prewarp
from gdiv.flow.training.scores import score_network, score_zero_motion
from gdiv.pretraining import sources, stages
from gdiv.validation.benchmark.cases import TEXTURES
from gdiv.validation.benchmark.suite import list_cases

WEIGHTS = {"gdiv": SHIPPED, "refinement": SHIPPED.with_stem("refinement")}


def held_out(preset, difficulty, seed):
    """Held-out pairs in the form expected by the network of a preset."""
    pairs = sources.held_out(difficulty, seed)
    if preset == "gdiv":
        return pairs
    return [prewarp(pair, sources.find_shipped_start) for pair in pairs]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "hard", "clean"), [("gdiv", 0.5, 0.17), ("refinement", 1.0, 0.95)]
)
def test_shipped_weights_have_the_scores_on_their_card(preset, hard, clean):
    """Errors are smaller than those of the start, which is zero motion for the network alone."""
    network, card = load_weights(WEIGHTS[preset])
    assert network.config == PRESETS[preset]
    assert {"stages", "steps", "scenes", "device"} <= set(card)
    for kind, seed, largest in (
        ("hard", stages.HARD_SEED, hard),
        ("clean", stages.CLEAN_SEED, clean),
    ):
        pairs = held_out(preset, kind == "hard", seed)
        error, zero = score_network(network, pairs), score_zero_motion(pairs)
        assert error == pytest.approx(card[f"error_px_{kind}"], rel=0.02)
        assert zero == pytest.approx(card[f"zero_px_{kind}"], rel=0.02)
        assert error < largest * zero


def cards():
    """Cards of the shipped weights and of their initial weights."""
    for path in WEIGHTS.values():
        card = load_weights(path)[1]
        while card:
            yield card
            card = card.get("begin")


def test_training_used_nothing_from_the_test_split(real):
    """This includes its scenes, those of the published fields, and its twins."""
    reserved = {texture.folder for texture in TEXTURES["test"]} | {"narrow-warped"}
    files = [file for name in reserved for file in (real / name).rglob("*") if file.is_file()]
    hashes = {hashlib.sha256(file.read_bytes()).hexdigest()[:16] for file in files}
    for card in cards():
        assert card["scenes"] not in reserved
        assert not hashes & set(card.get("scene_hashes", {}).values())
    newest = load_weights(SHIPPED)[1]
    assert newest["scene_hashes"] == sources.hash_scenes(real / newest["scenes"])
    scored = {case.family for case in list_cases("test", ["twin"])}
    assert scored and not scored & set(sources.GLACIERS)


@pytest.mark.parametrize("stage", stages.STAGES.values(), ids=stages.STAGES)
def test_the_counts_of_a_stage_add_up_to_its_batch(stage):
    assert sum(stage.counts.values()) == stage.train.batch
