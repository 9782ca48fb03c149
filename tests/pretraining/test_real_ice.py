"""Training pairs of the learned solver, here from synthetic stand-ins for the real scenes."""

import numpy as np
import pytest
import torch
from texture_pairs import move_texture

from gdiv.images.contrast import local_contrast
from gdiv.images.warping import remove_motion
from training import real_ice, solver


@pytest.fixture(scope="module")
def glacier():
    """Ice that moves 2 px/yr; the second scene is shifted, and the last from another orbit."""
    shifts = np.array([(0, 0), (2.5, -0.25), (4, 0)])[..., None, None]
    images = np.array([[move_texture(shift, size=160)[1]] * 2 for shift in shifts])
    images[..., :8] = np.nan
    velocity = np.broadcast_to(np.float32([[[2]], [[0]]]), (2, 160, 160))
    ice = np.isfinite(images[0, 0])
    return real_ice.RealIce(images, np.arange(3.0), np.array([65, 65, 108]), velocity, ice)


@pytest.fixture(scope="module", params=[False, True], ids=["plain", "hard"])
def moved(glacier, request):
    with pytest.MonkeyPatch.context() as patch:
        for name in ("SURFACES", "FRACTALS", "CHANGES"):
            patch.setattr(real_ice, name, 2)
        return real_ice.MovedIce([glacier], hard=request.param)


def test_a_label_is_the_motion_of_the_stack_plus_the_shift_of_its_pair(glacier):
    _, pairs, flows = real_ice.label_pairs(glacier)
    assert pairs == [(0, 1)] and np.isnan(flows[..., :8]).all()
    np.testing.assert_allclose(np.nanmean(flows[0], (1, 2)), (2.5, -0.25), atol=0.05)


@pytest.mark.slow
def test_a_pair_depends_only_on_its_number(moved):
    together, alone = moved.draw(range(4), 64, 8), moved.draw([2], 64, 8)
    for batch, one in zip(together, alone, strict=True):
        torch.testing.assert_close(batch[2:3], one, equal_nan=True)


@pytest.mark.slow
@pytest.mark.parametrize(("reach", "far"), [(12, False), (30, True)])
def test_the_drawn_motion_aligns_the_images(moved, reach, far):
    pairs, flows = (each.numpy() for each in moved.draw(range(24), 96, reach, far))

    def correlation(pair, flow):
        first, second = map(local_contrast, pair)
        return (first * remove_motion(flow, second))[np.hypot(*flow) > 2]

    right, reverse = (np.concatenate(list(map(correlation, pairs, f))) for f in (flows, -flows))
    assert np.nanmean(right) > max(2 * np.nanmean(reverse), 0.1)


@pytest.mark.slow
def test_a_short_training_lowers_the_loss(moved):
    torch.manual_seed(0)
    network = solver.LearnedSolver()
    pairs, truth = moved.draw(range(4), 48, 4)
    optimiser, losses = torch.optim.Adam(network.parameters(), 3e-3), []
    for _ in range(12):
        solution = network.solve(*pairs.chunk(2, dim=1))
        loss = solver.label_loss(solution, truth, solver.valid_pixels(pairs, truth))
        loss += solver.choice_loss(solution, truth)
        optimiser.zero_grad()
        loss.backward()
        optimiser.step()
        losses.append(loss.item())
    assert losses[-1] < losses[0] - 0.1


def test_the_loss_without_labels_is_least_for_the_true_motion(glacier):
    pair = torch.from_numpy(glacier.images[:2, 0])
    pairs = torch.stack([pair, pair.flip(0)])
    true = torch.tensor([[2.5, -0.25], [-2.5, 0.25]]).view(2, 2, 1, 1).expand(2, 2, 160, 160)
    right, still, one_way = (
        solver.photometric_loss(pairs, f) for f in (true, 0 * true, true.abs())
    )
    assert right < 0.5 * min(still, one_way)


def test_the_bias_is_the_missed_fraction_of_fast_motion():
    truth = torch.zeros(1, 2, 100, 100)
    truth[:, 0, :50], truth[:, 0, 50:] = 10, 1
    valid = torch.ones(1, 100, 100, dtype=torch.bool)
    assert solver.bias_loss(0.8 * truth, truth, valid) == pytest.approx(0.2, abs=0.001)
    across_or_slow = truth + truth.flip(1) + (truth == 1)
    assert solver.bias_loss(across_or_slow, truth, valid) == 0
