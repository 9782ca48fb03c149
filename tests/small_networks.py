"""A network and training pairs small enough for tests."""

from dataclasses import dataclass

import numpy as np
import torch
from texture_pairs import move_texture, random_flow
from torch.utils.data import default_collate

from gdiv import Training, sequence_loss, valid_pixels
from gdiv.raft.layers import RaftConfig
from gdiv.raft.paper_network import Raft

TINY = RaftConfig(narrow=8, features=16, hidden=16, radius=1, iterations=2)


def make_network(config=TINY):
    """Make an untrained network that finds some flow, always with the same weights."""
    torch.manual_seed(0)
    network = Raft(config)
    torch.nn.init.normal_(network.update.head[-1].weight, std=0.02)
    return network


@dataclass
class MovedTextures:
    """Pairs of textures with random flows of up to `reach` pixels, drawn by their numbers."""

    size: int = 64
    reach: float = 3
    seed: int = 2

    def sample(self, number):
        rng = np.random.default_rng([self.seed, number])
        flow = random_flow((self.size, self.size), self.reach, rng)
        return np.stack(move_texture(flow, int(rng.integers(1000)), self.size)), flow

    def samples(self, count):
        return [self.sample(number) for number in range(count)]

    def draw(self, numbers):
        return tuple(default_collate([self.sample(number) for number in numbers]))


def train(network, *arguments, **options):
    """Run the loop of a `Training`; return its history without the times, which vary."""
    training = Training(network, *arguments, **({"title": ""} | options))
    for pair, flow in training:
        training.update(sequence_loss(training.predict(pair), flow, valid_pixels(pair, flow)))
    return [{key: row[key] for key in ("step", "loss", "validation")} for row in training.history]
