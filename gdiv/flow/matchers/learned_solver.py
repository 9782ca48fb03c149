"""A search, and least squares whose weights small networks predict (`gdiv.flow.learned.solver`)."""

from functools import partial
from pathlib import Path

from gdiv.base.home import expand_home
from gdiv.base.parallel import MAX_THREADS, in_parallel
from gdiv.flow.blocks import join_blocks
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
        steps = open_networks(Path(expand_home(weights)))

        def solve(window: tuple[slice, ...]) -> list[Image]:
            return predict(steps, reference[window], secondary[window])

        in_threads = partial(in_parallel, max_threads=MAX_THREADS)
        u, v, sigma_u, sigma_v = join_blocks(solve, reference.shape, BLOCK, HALO, in_threads)
        return u, v, sigma_u, sigma_v


MATCHER = LearnedSolverMatcher()
