"""The controls tell a network that measures from one that remembers."""

import numpy as np
import pytest
import torch
from texture_pairs import shift_texture

from gdiv.paper import solve_horn_schunck
from gdiv.raft.pair_controls import control_on_tiles


class Measuring(torch.nn.Module):
    def forward(self, reference, secondary):
        flow = solve_horn_schunck(reference[0, 0].numpy(), secondary[0, 0].numpy())
        return [torch.from_numpy(np.stack(flow))[None]]


class Remembering(torch.nn.Module):
    def forward(self, reference, secondary):
        return [torch.tensor([3.0, -2.0]).view(1, 2, 1, 1) * torch.ones_like(reference)]


@pytest.mark.parametrize(
    ("make", "expected"), [(Measuring, [1, 0, -1, 1]), (Remembering, [1, 1, 1, 0])]
)
def test_only_the_controls_tell_the_two_apart(make, expected):
    pair = np.float32(shift_texture(3, -2))[:, :96, :96]
    label = np.full_like(pair, np.nan)
    label[:, 16:-16, 16:-16] = np.reshape([3, -2], (2, 1, 1))
    scores = control_on_tiles(make(), [(pair, label)])
    assert list(scores.values()) == pytest.approx(expected, abs=0.1)
