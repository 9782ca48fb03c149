"""Random draws of each pair: its motion, and the differences between its dates."""

import numpy as np
import pytest
import torch
from gdiv.flow.training.draws import HALF_WIDTHS, MAX_ROUGHNESS, RandomDraws, degrade, draw_tongues
from gdiv.flow.training.renderer import PairRenderer
from small_networks import TEXTURES


def make_draws(*seeds):
    return RandomDraws([np.random.default_rng(seed) for seed in seeds], "cpu")


@pytest.mark.parametrize(
    "draw",
    [
        lambda draws: draws.uniform(0, 1, 3),
        lambda draws: draws.normal(0, 1),
        lambda draws: draws.likely(0.5),
        lambda draws: draws.choice(10, 4).T,
        lambda draws: draws.field(32, 8),
        lambda draws: draws.noise(32),
    ],
    ids=["uniform", "normal", "likely", "choice", "field", "noise"],
)
def test_a_pair_does_not_depend_on_the_others_in_its_batch(draw):
    alone = draw(make_draws(7))
    among = draw(make_draws(5, 7, 9))
    assert among.shape[0] == 3
    assert torch.equal(alone[0], among[1])


def test_draws_follow_their_distribution():
    draws = make_draws(*range(200))
    uniform = draws.uniform(2, 4)
    assert uniform.min() >= 2
    assert uniform.max() <= 4
    assert float(uniform.mean()) == pytest.approx(3, abs=0.15)
    assert float(draws.normal(1, 2).std()) == pytest.approx(2, rel=0.2)
    assert float(draws.likely(0.2).float().mean()) == pytest.approx(0.2, abs=0.1)


def test_choices_differ_within_a_pair():
    chosen = make_draws(*range(20)).choice(6, 6)
    assert all(sorted(row.tolist()) == list(range(6)) for row in chosen.T)


def test_fields_are_smooth_and_noise_is_not():
    draws = make_draws(*range(30))
    field = draws.field(64, 16)
    noise = draws.noise(64)
    for values in (field, noise):
        assert float(values.std()) == pytest.approx(1, abs=0.15)
    assert field.diff(dim=-1).std() < 0.2 < noise.diff(dim=-1).std()


def test_folded_surface_is_not_learned():
    """Nearly all of the surface is learned, margins of fast ice included."""
    pairs = PairRenderer(TEXTURES, 128, 14, seed=1)
    _, flow = pairs.draw(range(24))
    assert flow.nan_to_num().norm(dim=1).max() < 14 + 1.5  # mis-registration on top
    valid = flow.isfinite().all(1)
    assert 0.97 < valid.float().mean() < 1


SIDE = 96
REACH = 20


def draw_many(numbers):
    generators = [np.random.default_rng([3, number]) for number in numbers]
    return draw_tongues(SIDE, REACH, RandomDraws(generators, "cpu"))


def test_tongues_are_narrow_and_fast_and_leave_stable_ground():
    speed = draw_many(range(64)).norm(dim=1)
    fastest = speed.amax((1, 2))
    assert fastest.max() < REACH + 4 * MAX_ROUGHNESS and fastest.min() > 0.005
    assert (fastest > 4).float().mean() > 0.2 and (fastest < 1).float().mean() > 0.2
    moving = (speed > 0.02 * fastest[:, None, None]).float().mean((1, 2))
    assert moving.min() < 2 * HALF_WIDTHS[0] / SIDE * 1.5
    assert (moving < 0.9).float().mean() > 0.6


def test_a_tongue_does_not_depend_on_the_others_in_its_batch():
    alone = draw_many([7])[0]
    among = draw_many([5, 6, 7])[2]
    assert torch.allclose(alone, among, atol=1e-5)


SCENES = torch.from_numpy(TEXTURES[:, None, :96, :96])


def degrade_scenes(difficulty, seed=0):
    """Degrade four scenes with one difficulty."""
    generators = [np.random.default_rng([seed, number]) for number in range(4)]
    strength = torch.full((4, 1, 1, 1), difficulty)
    return degrade(SCENES, strength, RandomDraws(generators, "cpu"))


def correlations(images):
    """Correlation of each image with its scene, without voids."""
    values = []
    for image, scene in zip(images, SCENES, strict=True):
        valid = image.isfinite()
        values.append(np.corrcoef(image[valid], scene[valid])[0, 1])
    return np.array(values)


def test_without_difficulty_only_gain_and_noise_change():
    images = degrade_scenes(0.0)
    assert images.isfinite().all()
    assert (correlations(images) > 0.999).all()


def test_difficulty_lowers_the_correlation():
    hard = np.concatenate([correlations(degrade_scenes(1.0, seed)) for seed in range(6)])
    easy = np.concatenate([correlations(degrade_scenes(0.3, seed)) for seed in range(6)])
    assert hard.mean() < easy.mean() - 0.1
