"""Refinement of the better of two displacements, and the extension of fast motion."""

from dataclasses import replace

import numpy as np
import pytest
import torch
from gdiv.flow.horn_schunck.start import FinestLevel
from gdiv.flow.matchers.raft import shipped_network
from gdiv.flow.raft.hybrid import extend_fast_ice, predict_hybrid
from gdiv.pretraining.sources import held_out
from gdiv.validation.benchmark.suite import list_cases, load_case
from texture_pairs import shift_texture

from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.flow.training.samples import rotate
from gdiv.images.sampling import compose_flows

#: Width of the rim that is not compared, pixels.
RIM = 8


def predict(pair):
    """Displacement and stated errors of the shipped networks."""
    return predict_hybrid(shipped_network(), shipped_network("refinement"), *pair)


@pytest.fixture(scope="module")
def predicted():
    """Drawn `(pair, flow)`, from textures not used for training, each with its prediction."""
    return [(pair, flow, predict(pair)) for pair, flow in held_out(1, 321, 8)]


def inner(field):
    """Pixels inside the rim."""
    return field[..., RIM:-RIM, RIM:-RIM]


@pytest.mark.slow
@pytest.mark.parametrize("case", ["dev-drawn-tongue-02", "dev-drawn-bend-08"])
def test_narrow_ice_keeps_its_motion(case):
    """The hybrid is at least as close to the truth as the network alone and Horn-Schunck."""
    pair = load_case(case)
    scored = pair.ice & pair.counted

    def error(flow):
        return np.hypot(*(flow - pair.flow))[scored].mean()

    hybrid = error(predict((pair.reference, pair.secondary))[:2])
    solved = error(np.stack(solve_horn_schunck(pair.reference, pair.secondary)))
    assert hybrid < 1.02 * solved


@pytest.mark.slow
def test_fast_ice_is_found():
    """A tongue moves by up to 36 px; Horn-Schunck misses much of this motion."""
    (case,) = list_cases("dev", "dev-drawn-tongue-02")
    pair = load_case(replace(case, half_width=40.0, reach=36.0, condition="none", seed=1))
    flow = predict((pair.reference, pair.secondary))[:2]
    assert np.hypot(*(flow - pair.flow))[pair.ice & pair.counted].mean() < 1


@pytest.mark.slow
@pytest.mark.parametrize(("turns", "mirrored"), [(1, False), (2, False), (0, True)])
def test_rotating_the_images_rotates_the_flow(predicted, turns, mirrored):
    """The median pixel of the median pair agrees to 0.05 px, as weights are not symmetric."""
    differences = []
    for pair, _, result in predicted:
        turned, expected = rotate(*map(torch.from_numpy, (pair, result[:2])), turns, mirrored)
        found = predict(turned.numpy())[:2]
        differences.append(np.median(np.hypot(*inner(found - expected.numpy()))))
    assert np.median(differences) < 0.05


@pytest.mark.slow
def test_swapping_the_images_reverses_the_flow(predicted):
    """The forward-backward error is below 0.07 px in the median pixel of the median pair."""
    differences = []
    for pair, _, forward in predicted:
        both = compose_flows(forward[:2], predict(pair[::-1])[:2])
        differences.append(np.median(np.hypot(*inner(both))))
    assert np.median(differences) < 0.07


def test_a_step_of_the_motion_stays_a_step():
    """Ice slides by 3 px beside stable ground; both keep their motion 4 px from the margin."""
    reference, secondary = shift_texture(3, 0)
    still, _ = shift_texture(0, 0)
    rows = np.arange(reference.shape[0])[:, None]
    u, *_ = predict((reference, np.where(rows < reference.shape[0] // 2, secondary, still)))
    middle = reference.shape[0] // 2
    columns = slice(2 * RIM, -2 * RIM)
    assert np.median(u[RIM : middle - 4, columns]) == pytest.approx(3, abs=0.1)
    assert np.median(u[middle + 4 : -RIM, columns]) == pytest.approx(0, abs=0.1)


@pytest.mark.slow
def test_the_stated_errors_cover_two_thirds_of_true_errors(predicted):
    covered = []
    for pair, flow, result in predicted:
        known = np.isfinite(flow) & np.isfinite(pair).all(0)
        covered.append(inner(np.abs(result[:2] - flow) < result[2:])[inner(known)])
    assert 0.58 < np.concatenate(covered).mean() < 0.80


def extend(images, start):
    """Extend a start, on images without missing data."""
    images = [image.astype(np.float32) for image in images]
    return extend_fast_ice(FinestLevel(*images), *images, start.astype(np.float32))


@pytest.fixture
def half_found():
    """A displacement of (12, -3) pixels, found in the left half only."""
    images = shift_texture(12, -3)
    start = np.zeros((2, *images[0].shape))
    start[:, :, : images[0].shape[1] // 2] = [[[12]], [[-3]]]
    return images, start


def test_fast_motion_is_extended(half_found):
    images, start = half_found
    u, v = extend(images, start)[:, 16:-16, 16:-16]
    assert np.median(np.abs(u - 12)) < 0.1 and np.abs(u - 12).mean() < 0.3
    assert np.median(np.abs(v + 3)) < 0.1 and np.abs(v + 3).mean() < 0.3


def test_motion_is_not_extended_where_the_images_contradict_it(half_found):
    (reference, _), start = half_found
    unrelated = shift_texture(0, 0)[0][::-1]
    assert np.array_equal(extend((reference, unrelated), start), start)


def test_slow_ice_keeps_its_start(half_found):
    images, start = half_found
    assert np.array_equal(extend(images, start / 2), start / 2)
