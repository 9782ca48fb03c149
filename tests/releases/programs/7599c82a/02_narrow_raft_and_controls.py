"""Notebook 04: the preset narrow trains and is stored, and the controls recognise a network
that measures.
"""

import contextlib
import tempfile

import numpy as np
import torch
from scipy import ndimage

import gdiv
from gdiv.flow.training import recipe
from gdiv.flow.training.controls import run_controls


def sample(number):
    """Random texture that moves by three pixels to the right and one down."""
    texture = 0.4 + 0.2 * ndimage.gaussian_filter(
        np.random.default_rng(number).normal(size=(65, 67)), 1.5
    )
    flow = np.full((2, 64, 64), np.nan, "f4")
    flow[:, 12:-12, 12:-12] = np.reshape([3, 1], (2, 1, 1))
    return np.stack([texture[1:, 3:], texture[:-1, :-3]]).astype("f4"), flow


def draw(numbers):
    return tuple(torch.tensor(np.stack(part)) for part in zip(*map(sample, numbers), strict=False))


tiles = [sample(10_000), sample(10_001)]
shipped = run_controls(gdiv.load_weights()[0], tiles)
assert np.allclose(
    [shipped[key] for key in ("share", "identical", "reversed", "shifted")],
    [1, 0, -1, 1],
    atol=0.15,
), shipped

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    network = recipe.new_network("narrow", 0, refinements=2)
    gdiv.train_network(
        network,
        draw,
        tiles,
        recipe.training_config(40, 2, 0, "narrow"),
        "checkpoint.safetensors",
        "cpu",
    )
    gdiv.save_weights(network, "narrow.safetensors")
    stored, _ = gdiv.load_weights("narrow.safetensors")

own = run_controls(stored, tiles)
assert stored.config.iterations == 2 and own["share"] > 0.5, own
print(shipped, own)
