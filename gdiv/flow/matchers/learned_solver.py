"""A search, and least squares whose weights small networks predict (`gdiv.flow.learned.solver`)."""

from pathlib import Path

import numpy as np

from gdiv.base.parallel import map_on_idle_cores
from gdiv.flow.blocks import BlockWindow, block_windows
from gdiv.flow.learned.solver import SHIPPED, open_networks, predict
from gdiv.images.arrays import Component, Image

#: Rows and columns of a block, and its halo, which covers the reach; pixels.
BLOCK = (512, 1024)
HALO = 64


class LearnedSolverMatcher:
    """The default matcher. It follows motion of up to 64 pixels, and needs no PyTorch."""

    name = "learned-solver"
    label = "Learned solver"
    colour = "#AA3377"
    cost = 1.3
    needs = ("onnxruntime",)
    #: Its network has seen the images after the match, so gdiv adds no estimate from them.
    knows_its_errors = True

    def match(
        self, reference: Image, secondary: Image, *, weights: str | Path = SHIPPED
    ) -> tuple[Component, Component, Image, Image]:
        """Predict the displacement and its error.

        `weights` is a folder that ``python -m training.solver`` has written.
        """
        steps = open_networks(Path(weights))
        found = np.empty((4, *reference.shape), np.float32)

        def match_block(window: BlockWindow) -> None:
            layers = predict(steps, reference[window.outer], secondary[window.outer])
            for whole, layer in zip(found, layers, strict=True):
                whole[window.inner] = layer[window.kept]

        map_on_idle_cores(match_block, list(block_windows(reference.shape, BLOCK, HALO)))
        u, v, sigma_u, sigma_v = found
        return u, v, sigma_u, sigma_v


MATCHER = LearnedSolverMatcher()
