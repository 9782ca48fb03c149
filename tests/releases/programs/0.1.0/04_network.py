"""Reference, gdiv.flow.checkpoints and gdiv.flow.raft: save, load and apply a network."""

import tempfile
from pathlib import Path

import numpy as np
from gdiv.flow.checkpoints import load_weights, save_weights
from scipy import ndimage

from gdiv.flow.raft import answer

rng = np.random.default_rng(0)
texture = ndimage.gaussian_filter(rng.normal(size=(160, 162)), 1.5).astype(np.float32)
reference, secondary = texture[:, 2:].copy(), texture[:, :-2].copy()  # moved by 2 px along columns
with tempfile.TemporaryDirectory() as folder:
    save_weights(load_weights()[0], Path(folder) / "mine.safetensors", data="mine")
    network, card = load_weights(Path(folder) / "mine.safetensors")
assert card == {"data": "mine"}
assert abs(np.median(answer(network, reference, secondary)[0]) - 2) < 0.2
