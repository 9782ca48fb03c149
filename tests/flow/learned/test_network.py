"""The learned solver in PyTorch agrees with the one that matches, and has the right gradient."""

import numpy as np
import pytest
import torch
from texture_pairs import move_texture

from gdiv.flow.learned import network
from gdiv.flow.matchers.learned_solver import MATCHER


@pytest.mark.slow
def test_pytorch_and_the_matcher_agree(tmp_path):
    torch.manual_seed(0)
    solver = network.LearnedSolver().eval()
    for part in (solver.choose, solver.refine):  # untrained, they ignore their features
        torch.nn.init.normal_(part.weights.weight, std=0.05)
    solver.export(tmp_path)
    images = [image[:70, :90].copy() for image in move_texture(np.array([[[2.3]], [[-1.1]]]))]
    images[0][20:30, 40:60] = np.nan
    with torch.no_grad():
        _, _, flows, errors = solver.solve(*torch.tensor(np.array(images))[:, None, None])
        expected = network.enlarge(torch.cat([flows[-1], errors], 1))[0, :, :70, :90].numpy()
    found = MATCHER.match(*images, weights=tmp_path)
    np.testing.assert_allclose(found, expected, atol=2e-3)
    assert expected[2].std() > 0.005


@pytest.mark.slow
def test_the_gradient_of_the_solve_predicts_its_change(monkeypatch):
    def exact(*system, solve=network.solve_equations):
        """Iterative refinement; the gradient is that of an exact solve."""
        data, damping, edges, right_side = system
        x = solve(*system)
        for _ in range(5):
            product = damping * x + data[:, ::2] * x + data[:, 1:2] * x[:, ::-1]
            for axis, weight in ((3, edges[:, :1, :, :-1]), (2, edges[:, 1:, :-1])):
                product -= np.diff(weight * np.diff(x, axis=axis), axis=axis, prepend=0, append=0)
            x = x + solve(data, damping, edges, right_side - product)
        return x

    monkeypatch.setattr(network, "solve_equations", exact)
    torch.manual_seed(0)
    system = [torch.rand(1, n, 6, 5).add(n == 1).requires_grad_() for n in (3, 1, 2, 2)]
    target = torch.randn(1, 2, 6, 5)
    (network._Solve.apply(*system) * target).sum().backward()
    for number, part in enumerate(system):
        step = 0.01 * part.grad.sign()
        ends = [[*system[:number], part + s, *system[number + 1 :]] for s in (step, -step)]
        high, low = ((network._solve(*each) * target).sum() for each in ends)
        torch.testing.assert_close((high - low) / 2, (step * part.grad).sum(), rtol=0.01, atol=0)


def test_no_median_cuts_off_the_gradients_in_training():
    solver = network.LearnedSolver().train()
    images = [image[:48, :48] for image in move_texture(np.array([[[2.3]], [[-1.1]]]))]
    flows = solver.solve(*torch.tensor(np.array(images))[:, None, None]).flows
    assert all(flow.requires_grad for flow in flows)
