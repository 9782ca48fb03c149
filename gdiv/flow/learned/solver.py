"""The learned solver: least squares whose weights two small networks predict.

1. Searches at three resolutions and zero motion each propose a flow (`gdiv.flow.learned.evidence`).
2. The first network weighs the proposals in each cell of 2 x 2 pixels, and the edges between
   cells. One solve smooths the blend along those edges.
3. Three times, the secondary is warped, and the second network weighs the normal equations of
   three bands of detail against smoothness. The step ``x`` from the flow ``f`` minimises::

       sum over cells of  x' (A + damping) x + 2 b' x
       + sum over edges of  weight (change of (f + x) - kept change of the blurred f)^2

   This is one warp of Horn-Schunck, in which the network decides where the images can be trusted
   and where a margin lies. It never states a displacement itself, so it cannot invent one.

A median follows each solve, as in Sun et al. (2010, doi:10.1109/CVPR.2010.5539939). Training leaves
it out, because networks that were trained through it were no more accurate.

The second network also states the error. The same steps run on NumPy arrays to match, and on
tensors to train (`gdiv.flow.learned.network`). Shapes: B pairs, h x w cells.
"""

from collections.abc import Callable, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Any, NamedTuple

import cv2
import numpy as np

from gdiv.base.telemetry import import_onnxruntime
from gdiv.flow.learned.evidence import BANDS, Evidence, enlarge
from gdiv.images.arrays import Image
from gdiv.images.compilation import FloatArray, compile_kernel, f32

#: Folder of the shipped networks, and the file of each.
SHIPPED = Path(__file__).parent / "weights"
FILES = ("choose.onnx", "refine.onnx")
#: Side of the median after the first solve and after each refinement, in cells. Chosen on dev
#: cases; a last median of 5 cells takes more motion from narrow ice.
MEDIANS = (5, 5, 5, 3)
#: Jacobi steps of a solve, and the spectral radius for which they are accelerated.
ITERATIONS = 32
RADIUS = 0.995


class Steps(NamedTuple):
    """The parts that differ between NumPy and PyTorch."""

    #: Networks, from features and a state to positive weights and the next state.
    choose: Callable[[Any, Any], Sequence[Any]]
    refine: Callable[[Any, Any], Sequence[Any]]
    #: As `solve_equations`.
    solve: Callable[[Any, Any, Any, Any], Any]
    #: Weighted sum of proposals, or of the equations of the bands.
    weigh: Callable[[Any, Any], Any] = partial(np.einsum, "bnhw,bnkhw->bkhw")
    #: From a NumPy array, and back.
    wrap: Callable[[FloatArray], Any] = np.asarray
    unwrap: Callable[[Any], FloatArray] = np.asarray


class Solution(NamedTuple):
    """Proposals ``(B, 4, 2, h, w)``, their shares, the flow after each step, and its error."""

    proposals: Any
    shares: Any
    flows: list[Any]
    #: Mean absolute error of each component of the last flow, pixels.
    errors: Any


def predict(steps: Steps, reference: Image, secondary: Image) -> list[FloatArray]:
    """Match two images whole; return both components and their mean absolute errors, in pixels."""
    _, _, flows, errors = find_flows([Evidence(reference, secondary)], steps)
    height, width = reference.shape
    return [enlarge(each)[:height, :width] for each in (*flows[-1][0], *errors[0])]


def find_flows(pairs: Sequence[Evidence], steps: Steps, medians: bool = True) -> Solution:
    """Run all steps on pairs of one size; no gradient passes through the medians."""

    def batch(parts: Sequence[Sequence[FloatArray]]) -> list[Any]:
        stacks = zip(*parts, strict=True)
        return [steps.wrap(np.stack(each) if len(each) > 1 else each[0][None]) for each in stacks]

    def add(flow: Any, side: int) -> None:
        if medians:  # `median_filter` would round the flow, and compile four more kernels
            parts = [[cv2.medianBlur(each, side) for each in pair] for pair in steps.unwrap(flow)]
            flow = steps.wrap(np.array(parts))
        flows.append(flow)

    proposals, cells, nodes = batch([pair.propose() for pair in pairs])
    weights, state = steps.choose(cells, nodes)
    trust = weights[:, :4] ** 2
    shares = trust / trust.sum(1)[:, None]
    flows = [steps.weigh(shares, proposals)]
    no_data = steps.wrap(np.zeros((len(pairs), 5, *cells.shape[2:]), np.float32))
    add(_step(flows[0], flows[0], no_data, weights[:, 4:], steps), MEDIANS[0])
    for side in MEDIANS[1:]:
        # No gradient passes through the images, which makes training cheap.
        starts = steps.unwrap(flows[-1])
        measured = [
            (*pair.measure(flow), np.array([cv2.GaussianBlur(each, (5, 5), 1) for each in flow]))
            for pair, flow in zip(pairs, starts, strict=True)
        ]
        equations, features, blurred = batch(measured)
        weights, state = steps.refine(features, state)
        data = steps.weigh(weights[:, :BANDS], equations)
        add(_step(steps.wrap(starts), blurred, data, weights[:, BANDS : BANDS + 5], steps), side)
    return Solution(proposals, shares, flows, weights[:, -2:])


def _step(flow: Any, blurred: Any, data: Any, weights: Any, steps: Steps) -> Any:
    """Solve for the next flow.

    `weights` are the damping, those of the edges to the right and down, and optionally the odds
    that each of these keeps the change of the blurred flow.
    """
    right_side = -data[:, 3:]
    sides = (np.s_[..., :-1], np.s_[..., 1:]), (np.s_[..., :-1, :], np.s_[..., 1:, :])
    for axis, (own, other) in enumerate(sides):
        change = flow[other] - flow[own]
        if weights.shape[1] > 3:
            odds = weights[:, 3 + axis, None][own]
            change = change - odds / (1 + odds) * (blurred[other] - blurred[own])
        pull = weights[:, 1 + axis, None][own] * change
        right_side[own] += pull
        right_side[other] -= pull
    return flow + steps.solve(data[:, :3], weights[:, :1], weights[:, 1:3], right_side)


def solve_equations(
    data: FloatArray, damping: FloatArray, edges: FloatArray, right_side: FloatArray
) -> FloatArray:
    """Solve ``(data + damping + weighted Laplacian) x = right_side`` approximately.

    `data` is xx, xy and yy ``(B, 3, h, w)``; `edges` are the weights to the right and down.
    """
    count, _, rows, columns = right_side.shape
    # A margin of zeros gives every cell four neighbours.
    work = np.zeros((count, 11, rows + 2, columns + 1), np.float32)
    inner = work[:, :, 1:-1, :-1]
    inner[:, 0, :, :-1], inner[:, 1, :-1] = edges[:, 0, :, :-1], edges[:, 1, :-1]
    inner[:, 2:5], inner[:, 5:7] = data, right_side
    inner[:, 2:5:2] += damping
    for each in work:
        _relax(each.reshape(len(each), -1), np.uint64(columns + 1))
    return np.ascontiguousarray(inner[:, 7:9])


@compile_kernel
def _relax(work: FloatArray, down: np.uint64) -> None:
    """Jacobi steps from zero, with Chebyshev acceleration (Golub and Varga 1961).

    Their result is a symmetric linear function of the right side, so it is its own adjoint.
    """
    east, south, xx, xy, yy = work[0], work[1], work[2], work[3], work[4]
    one, count = np.uint64(1), np.uint64(work.shape[1]) - down - down
    for n in range(count):
        t = n + down
        around = east[t] + east[t - one] + south[t] + south[n] + f32(1e-6)
        a, b, c = xx[t] + around, xy[t], yy[t] + around
        inverse = f32(1) / max(a * c - b * b, f32(1e-5) * a * c)
        xx[t], xy[t], yy[t] = c * inverse, -b * inverse, a * inverse
    right_u, right_v = work[5], work[6]
    omega = f32(1)
    for step in range(ITERATIONS):
        if step:
            omega = f32(1 / (1 - RADIUS**2 * (0.5 if step == 1 else omega / 4)))
        old, new = (9, 7) if step & 1 else (7, 9)
        u, v, next_u, next_v = work[old], work[old + 1], work[new], work[new + 1]
        for n in range(count):
            t = n + down
            e, w, s, north = east[t], east[t - one], south[t], south[n]
            x = right_u[t] + e * u[t + one] + w * u[t - one] + s * u[t + down] + north * u[n]
            y = right_v[t] + e * v[t + one] + w * v[t - one] + s * v[t + down] + north * v[n]
            next_u[t] += omega * (xx[t] * x + xy[t] * y - next_u[t])
            next_v[t] += omega * (xy[t] * x + yy[t] * y - next_v[t])


@cache
def open_networks(folder: Path = SHIPPED) -> Steps:
    """Load the networks of a folder into ONNX Runtime, with one thread for each caller."""
    if not all((folder / name).is_file() for name in FILES):
        raise ValueError(
            f"{folder} has no networks of the learned solver; name the folder of a stage that "
            "python -m training.solver has written"
        )
    onnxruntime = import_onnxruntime()
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    options.enable_cpu_mem_arena = False  # it would keep the memory of the largest image

    def load(name: str) -> Callable[[FloatArray, FloatArray], Sequence[FloatArray]]:
        model = (folder / name).read_bytes()
        session = onnxruntime.InferenceSession(model, options, ["CPUExecutionProvider"])
        return lambda features, state: session.run(None, {"features": features, "state": state})

    return Steps(load(FILES[0]), load(FILES[1]), solve_equations)
