"""The training loop: learning, resuming, checks of samples, losses."""

from dataclasses import replace
from itertools import islice

import numpy as np
import pytest
import torch
from small_networks import TINY, MovedTextures, make_network, train

from gdiv.raft import training as loop
from gdiv.raft.pair_recipe import new_network
from gdiv.raft.pair_samples import MovingSamples
from gdiv.raft.pair_tiles import Tile
from gdiv.raft.training import TrainConfig, Training, sequence_loss, valid_pixels
from gdiv.raft.weights import save_state


@pytest.mark.run
def test_training_overfits_four_tiles(tmp_path):
    """The error falls below a tenth of a pixel."""
    samples = MovedTextures(reach=5).samples(4)
    batch = MovedTextures(reach=5).draw(range(4))
    config = TrainConfig(steps=150, batch=4, rate=3e-3, validate_every=150)
    history = train(new_network("narrow"), lambda _: batch, samples, config, tmp_path / "state")
    assert history[-1]["validation"] < 0.1


def test_a_single_validation_follows_the_last_step(tmp_path):
    config = TrainConfig(steps=3, batch=2, validate_every=0)
    history = train(make_network(), MovedTextures().draw, [], config, tmp_path / "s")
    assert [row["step"] for row in history] == [3]


def learn(training, steps):
    """Take some steps and stop, as a process does that is killed before its next update."""
    for pair, flow in islice(training, steps):
        training.update(sequence_loss(training.predict(pair), flow, valid_pixels(pair, flow)))


@pytest.mark.parametrize("change", ["weights", "sizes", "rate", "samples", "later samples"])
def test_another_run_restarts_and_keeps_the_checkpoint(change, tmp_path):
    network, draw, config = make_network(), MovedTextures().draw, TrainConfig(steps=3, batch=1)
    train(make_network(), draw, [], config, tmp_path / "state")
    assert Training(make_network(), draw, [], config, tmp_path / "state").step == 3

    def draw_later(numbers):
        return MovedTextures(seed=9 if numbers[0] else 2).draw(numbers)

    if change == "weights":
        network.context[0].weight.data *= 2
    elif change == "sizes":
        network = make_network(replace(TINY, iterations=3))
    elif change == "rate":
        config = replace(config, rate=1e-3)
    else:
        draw = MovedTextures(seed=9).draw if change == "samples" else draw_later
    with pytest.warns(UserWarning, match="another run"):
        assert Training(network, draw, [], config, tmp_path / "state").step == 0
    assert (tmp_path / "state-replaced").exists()


def test_a_changed_label_restarts_the_training_even_if_no_checked_batch_has_it(tmp_path):
    pair, flow = MovedTextures().sample(0)
    tiles = [Tile(0, 0, 0, 0, "train")]
    reliable = np.ones((1, 64, 64), bool)
    samples = MovingSamples(pair, [(0, 1)], flow[None], tiles, 32, reliable=reliable)
    rest = [], TrainConfig(steps=1, batch=1), tmp_path / "state"
    train(make_network(), samples.draw, *rest)
    samples.labels[..., 60, 60] += 1
    with pytest.warns(UserWarning, match="another run"):
        assert Training(make_network(), samples.draw, *rest).step == 0


def test_named_inputs_identify_a_run_however_its_samples_are_rounded(tmp_path):
    labels, config = np.arange(4.0), TrainConfig(steps=1, batch=1)

    def begin(reach, inputs):
        draw = MovedTextures(reach=reach).draw
        return Training(make_network(), draw, [], config, tmp_path / "state", inputs=inputs)

    learn(begin(3, [labels, "sobel"]), None)
    assert begin(3.0001, [labels, "sobel"]).step == 1
    for inputs in ([labels + 1, "sobel"], [labels + 1, "none"]):
        with pytest.warns(UserWarning, match="another run"):
            training = begin(3, inputs)
        assert training.step == 0
        learn(training, None)


def test_the_checkpoint_of_an_earlier_release_is_kept_and_not_resumed(tmp_path):
    network = make_network()
    optimiser = torch.optim.AdamW(network.parameters())
    run = '{"train": {"steps": 1}, "from": "its seed"}'
    save_state(network, optimiser, run, [{"step": 1}], tmp_path / "state", [], 0)
    stored = (tmp_path / "state").read_bytes()
    with pytest.warns(UserWarning, match="another run"):
        training = Training(network, MovedTextures().draw, [], TrainConfig(1), tmp_path / "state")
    assert training.step == 0 and (tmp_path / "state-replaced").read_bytes() == stored


def test_different_seeds_draw_different_samples(tmp_path):
    drawn = {1: [], 2: []}
    for seed, numbers in drawn.items():

        def draw(requested, numbers=numbers):
            numbers.extend(requested)
            return MovedTextures().draw(requested)

        config = TrainConfig(steps=1, batch=2, validate_every=1, seed=seed)
        history = train(
            make_network(),
            draw,
            MovedTextures().samples(1),
            config,
            tmp_path / f"{seed}.safetensors",
        )
        assert np.isfinite(history[0]["loss"])
    assert not set(drawn[1]) & set(drawn[2])


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda pair, flow: (pair.double(), flow), "float32 tensors, .* of torch.float64"),
        (lambda pair, flow: (pair, flow[:, :1]), "displacements .B, 2, H, W. for B numbers, got"),
        (lambda pair, flow: (torch.cat([pair] * 3, 1), flow), r"images \(B, 2, H, W\) .* 6, 64"),
        (lambda pair, flow: (pair, flow * np.nan), "no pixel of the first batch"),
        (lambda pair, flow: (pair * np.nan, flow), "no pixel of the first batch"),
        (lambda pair, flow: (pair, flow + 100), "no pixel of the first batch"),
    ],
)
def test_unusable_samples_are_rejected_before_training(change, message, tmp_path):
    pairs = MovedTextures()
    config = TrainConfig(steps=1, batch=2, bf16=False)
    with pytest.raises(ValueError, match=message):
        train(
            make_network(),
            lambda numbers: change(*pairs.draw(numbers)),
            [],
            config,
            tmp_path / "s.safetensors",
        )


def test_validation_samples_are_checked_before_training(tmp_path):
    pairs = MovedTextures()
    config = TrainConfig(steps=1, batch=2)
    ((pair, flow),) = pairs.samples(1)
    arguments = make_network(), pairs.draw
    with pytest.raises(ValueError, match=r"validation must have .* got \(2, 64, 64\) and \(64, 64"):
        train(*arguments, [(pair, flow[0])], config, tmp_path / "state")
    tensors = [(torch.from_numpy(pair).double(), torch.from_numpy(flow))]
    device = torch.device("cpu")
    history = train(*arguments, tensors, config, tmp_path / "state", device)
    assert np.isfinite(history[0]["validation"])


def test_the_learning_rate_warms_up_and_decays_to_zero():
    config = TrainConfig(steps=200, rate=2)
    rates = [loop.learning_rate(step, config) for step in range(200)]
    assert rates[0] == pytest.approx(0.2) and rates[9] == pytest.approx(2, rel=0.01)
    assert rates[9:] == sorted(rates[9:], reverse=True) and rates[-1] < 1e-3


@pytest.mark.slow
@pytest.mark.parametrize(("killed_at", "seconds"), [(2, -1), (5, -1), (3, 120)])
def test_a_killed_training_resumes_with_the_same_result(
    tmp_path, monkeypatch, capsys, killed_at, seconds
):
    """Checkpoints follow the validations and the clock, without changing weights or history."""
    config = TrainConfig(steps=6, batch=1, validate_every=3)
    arguments = MovedTextures().draw, MovedTextures(seed=9).samples(1), config
    whole, resumed = make_network(), make_network()
    history = train(whole, *arguments, tmp_path / "whole")
    assert [row["step"] for row in history] == [3, 6]
    monkeypatch.setattr(loop, "CHECKPOINT_SECONDS", seconds)
    learn(Training(make_network(), *arguments, tmp_path / "state"), killed_at + 1)
    assert train(resumed, *arguments, tmp_path / "state", title="a") == history
    assert all(map(torch.equal, whole.parameters(), resumed.parameters()))
    bar = capsys.readouterr().out.split("\r")
    assert f" {killed_at}/6 " in bar[1] and " 6/6 " in bar[-1]


def test_the_loss_ignores_pixels_without_a_label():
    truth = torch.zeros(1, 2, 4, 4)
    truth[..., 0] = float("nan")
    valid = truth.isfinite().all(1)
    flow = torch.ones(1, 2, 4, 4)
    assert float(sequence_loss([flow], truth, valid)) == pytest.approx(2)
    assert float(sequence_loss([flow, flow], truth, valid, gamma=0.5)) == pytest.approx(3)
