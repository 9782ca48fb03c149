"""The kernels of the stack, and their share of the limit of one core.

Run ``python bench/large/kernels.py``. The limit is the rate of a matrix product in single
precision. Only the main arithmetic of a kernel counts, but its whole call is timed.
"""

import time
import timeit
from collections.abc import Callable
from typing import NamedTuple

import cv2
import numpy as np
from scipy import sparse

from gdiv.base.parallel import single_blas_thread
from gdiv.pixels.cells import CELL, PATCH, Cells, number_cells
from gdiv.pixels.contrast import local_contrast
from gdiv.pixels.correlation import Correlator
from gdiv.pixels.equations import Banded, Equations
from gdiv.pixels.semi_global import sum_along_paths
from gdiv.pixels.splines import PREFILTER, displace, spline_coefficients
from gdiv.pixels.textures import fractal_texture
from gdiv.pixels.tracing import LANES
from gdiv.stack.pairing import ANNUAL, Pair
from gdiv.stack.speed_in_time import Nodes, measure_gradient
from gdiv.stack.two_layers import TERMS, Source, fit_pair, stationary_penalty

#: Side of the images, and their true displacement (down, right), pixels.
SIZE = 256
SHIFT = (3, 2)
#: Shifts of a usual search, pixels, and the whole shifts from which they are interpolated.
SEARCHED = np.linspace(-18, 18, 49)
WHOLE_SHIFTS = 41
#: Operations of a cubic interpolation: four products and sums along each axis.
CUBIC = 16
#: Operations per candidate: in 8 directions, 4 sweeps of a sum and a minimum, and 4 to add them up.
PATH = 8 * (4 * 2 + 4)
#: Operations per cell: 7 for its weight, 30 for six projections, and 22 to add eleven sums.
PROJECTION = 59
#: Calls of which the shortest counts, because other jobs disturb single ones.
ROUNDS = 30


class Kernel(NamedTuple):
    """A call, and its floating-point operations."""

    call: Callable[[], object]
    operations: int


def list_kernels(first: np.ndarray, second: np.ndarray) -> dict[str, Kernel]:
    """Prepare each kernel for one pair of local contrasts that is full of ice."""
    ice = np.ones(first.shape, bool)
    cells = Cells(ice, ice)
    source = Source(second, spline_coefficients(second))
    motion = np.tile(np.float32(SHIFT[::-1]), (cells.count, 1))
    penalty = stationary_penalty(cells, True)
    patches = ice[::PATCH, ::PATCH]
    correlator = Correlator([first, second].__getitem__, patches)
    volume = np.zeros((patches.size, len(SEARCHED), len(SEARCHED)), np.float32)
    unknowns = 2 * cells.count
    width = 2 * SIZE // CELL
    lower = sparse.diags_array([4.0, -1.0, -1.0], offsets=[0, -1, -width], shape=(unknowns,) * 2)
    factor = Banded(lower.tocoo(), np.arange(unknowns))
    sides = np.ones((unknowns, LANES), np.float32)
    moving = fit_pair(first, source, source, motion, cells.ice, cells, penalty).moving
    weights, nodes = np.ones(cells.count, np.float32), Nodes(cells, motion)
    pair = Pair(first=0, second=1, interval=1.0, lag=ANNUAL)
    return {
        "search": Kernel(
            lambda: correlator.add(volume, 0, 1, SEARCHED),
            2 * first.size * WHOLE_SHIFTS**2 + CUBIC * volume.size,
        ),
        "fit": Kernel(  # two images and two slopes, and the products of all terms
            lambda: fit_pair(first, source, source, motion, cells.ice, cells, penalty),
            first.size * (4 * CUBIC + TERMS * (TERMS + 1)),
        ),
        "resampling": Kernel(
            lambda: displace(first, motion.reshape(SIZE // CELL, -1, 2)),
            first.size * (4 * len(PREFILTER) + CUBIC),
        ),
        "semi-global matching": Kernel(
            lambda: sum_along_paths(volume, number_cells(patches), *np.float32([0.1, 1])),
            PATH * volume.size,
        ),
        "substitution": Kernel(lambda: factor.solve(sides), 4 * width * sides.size),
        "projection": Kernel(
            lambda: measure_gradient(moving, Equations.zeros(), motion, weights, pair, nodes),
            PROJECTION * cells.count,
        ),
    }


def measure_rate(kernel: Kernel) -> float:
    """Measure billions of operations per second of processor time."""
    seconds = min(timeit.repeat(kernel.call, timer=time.thread_time, repeat=ROUNDS, number=1))
    return kernel.operations / seconds / 1e9


def main() -> None:
    """Print the rate of each kernel on one thread."""
    cv2.setNumThreads(1)
    first = local_contrast(fractal_texture(SIZE, 1.3, seed=0).astype(np.float32))
    matrix = np.tile(first, (3, 3))
    with single_blas_thread():
        limit = measure_rate(Kernel(lambda: matrix @ matrix, 2 * len(matrix) ** 3))
        print(f"matrix product: {limit:.0f} GFLOP/s")
        for name, kernel in list_kernels(first, np.roll(first, SHIFT, (0, 1))).items():
            rate = measure_rate(kernel)
            print(f"{name}: {rate:.1f} GFLOP/s, {rate / limit:.0%}")


if __name__ == "__main__":
    main()
