"""The steps between the paper's labels and the joint ones, each as a map."""

import numpy as np
import xarray as xr

from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.images.arrays import Flow
from gdiv.velocity.chain import SOLVERS
from gdiv.velocity.joint.chunks import default_side, label_frames, solve_chunks
from gdiv.velocity.joint.costs import sum_costs, window_of_cells
from gdiv.velocity.joint.frames import MAIN, SHORT, Frames
from gdiv.velocity.joint.labels import enlarge, refine
from gdiv.velocity.stack.inputs.cells import PATCH, pool
from gdiv.velocity.stack.solver.numerics.correlation import find_peaks

#: Pairs that the paper's solver matches; each takes about as long as all joint labels.
PAIRS = 6


def climb_ladder(frames: xr.Dataset) -> dict[str, xr.Dataset]:
    """Map the motion after each step from the paper's Horn-Schunck towards the joint one, lazily.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`.

    Returns
    -------
    dict
        Maps as from `label_frames`. "frames" has the mean of the paper's solver on up to six pairs
        of them. "one energy" refines that for all pairs at once, and "search" starts from the costs
        instead. The joint labels also weaken the stationary layer. "peak" reads the costs of the
        network without it.
    """
    plain, side = frames.assign(stationary=0 * frames.stationary), default_side(frames)
    return {
        "frames": solve_chunks(_average_pairs, plain, side, "pairs"),
        "one energy": solve_chunks(_refine_pairs, plain, side, "energy"),
        "search": label_frames(plain),
        "peak": solve_chunks(peak_of_costs, frames, side, "peak"),
    }


def _average_pairs(frames: Frames, reach: int) -> Flow:
    images = np.where(frames.contrast != 0, frames.contrast, np.float32("nan"))
    pairs = sorted(frames.pairs(SHORT, MAIN), key=lambda pair: abs(abs(pair.time) - 1))[:PAIRS]
    mean = np.zeros((2, *frames.ice.shape), np.float32)
    for i, j, time in pairs:
        if np.isfinite(images[i] + images[j]).any():
            flow = solve_horn_schunck(images[i], images[j], SOLVERS["paper"])
            mean += np.nan_to_num(flow) / (time * len(pairs))
    return mean


def _refine_pairs(frames: Frames, reach: int) -> Flow:
    return refine(frames, _average_pairs(frames, reach))


def peak_of_costs(frames: Frames, reach: int, window: float = 1.5) -> Flow:
    """Read the network's costs without a network: their peak within a `window` of cells."""
    cells = pool(frames.ice, PATCH) > 0
    motions = np.arange(-reach, reach + 1.0)
    costs = sum_costs(frames.weakened(), frames.pairs(0, MAIN), cells, motions)
    shared = window_of_cells(cells, window) @ costs.reshape(len(costs), -1)
    flow = np.zeros((2, *cells.shape), np.float32)
    flow[:, cells] = find_peaks(shared.reshape(costs.shape))[0].T * shared.any(1)
    return enlarge(flow, PATCH)
