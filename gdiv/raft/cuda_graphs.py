"""Record the kernels of a computation as a CUDA graph, and launch them again with one call.

A step of RAFT has thousands of small kernels, which Python launches more slowly than a GPU runs
them. A graph repeats the same kernels on the same memory, so it suits only code whose course
depends on nothing but the shapes of its inputs. On other devices, the code is simply called.
"""

import gc
import os
from collections.abc import Callable, Hashable, Sequence
from typing import Any

import torch
from torch import Tensor

#: Number of graphs that are kept of one computation, since each holds its own memory.
MAX_GRAPHS = 4
#: Environment variable that switches the graphs off if it is "0".
GRAPHS_VARIABLE = "GDIV_CUDA_GRAPHS"

type Tensors = Sequence[Tensor]
#: Computes the flows of a network from its weights, by name, and the tensors of a batch.
type Forward = Callable[[dict[str, Tensor], Tensors], Tensors]


def may_replay(tensor: Tensor) -> bool:
    """Check whether graphs may be used now, on the device of a tensor.

    PyTorch's anomaly detection reads every gradient on the CPU, which a recording forbids.
    """
    is_switched_off = os.environ.get(GRAPHS_VARIABLE) == "0"
    return tensor.is_cuda and not is_switched_off and not torch.is_anomaly_enabled()


class Replayed:
    """A pure function of tensors whose results are valid until its next call."""

    def __init__(self, function: Callable[[Tensors], Tensors]) -> None:
        self._function = function
        self._graphs: dict[Hashable, tuple[Tensors, torch.cuda.CUDAGraph, Tensors]] = {}

    def __call__(self, inputs: Tensors) -> Tensors:
        """Compute the function."""
        device = inputs[0].device
        key = device, *(each.shape for each in inputs)
        has_room = key in self._graphs or len(self._graphs) < MAX_GRAPHS
        if not (has_room and may_replay(inputs[0])):
            return self._function(inputs)
        if key not in self._graphs:
            fixed: Tensors = [each.clone() for each in inputs]
            stream = torch.cuda.Stream(device)
            _warm_up(lambda: self._function(fixed), stream)
            self._graphs[key] = fixed, *_record(lambda: self._function(fixed), stream)
        fixed, graph, results = self._graphs[key]
        torch._foreach_copy_(list(fixed), list(inputs))
        _replay(graph, device)
        return results


class RecordedPass:
    """The forward and the backward pass of a network, for batches of one shape.

    Both graphs share the activations, so only the latest result can be differentiated.
    """

    def __init__(self, forward: Forward, weights: dict[str, Tensor], inputs: Tensors) -> None:
        self._compute, self._weights = forward, weights
        self.inputs = [each.clone() for each in inputs]

        def predict() -> tuple[Tensor, Tensors]:
            # New leaves share the memory of the weights, but not the streams of earlier passes.
            leaves = {name: each.detach().requires_grad_() for name, each in weights.items()}
            return torch.stack(list(forward(leaves, self.inputs))), list(leaves.values())

        def differentiate(flows: Tensor, leaves: Tensors, slopes: Tensor) -> Tensors:
            # The activations are retained, so that the user may call `backward` repeatedly.
            return torch.autograd.grad(flows, leaves, slopes, retain_graph=True)

        def both_passes() -> None:
            flows, leaves = predict()
            differentiate(flows, leaves, torch.ones_like(flows))

        stream = torch.cuda.Stream(inputs[0].device)
        _warm_up(both_passes, stream)
        self.forward, (flows, leaves) = _record(predict, stream)
        self.flows = flows.detach()
        self.slopes = torch.zeros_like(self.flows)
        self.backward, self.gradients = _record(
            lambda: differentiate(flows, leaves, self.slopes), stream, self.forward.pool()
        )

    def __call__(self, inputs: Tensors) -> list[Tensor]:
        """Predict the flows of a batch, with a gradient for the weights."""
        torch._foreach_copy_(self.inputs, list(inputs))
        return list(_Replay.apply(self, *self._weights.values()))

    def differentiate_without_graph(self, slopes: Tensor) -> Tensors:
        """Repeat the pass, for a gradient that is itself differentiated, as in a penalty."""
        flows = torch.stack(list(self._compute(self._weights, self.inputs)))
        return torch.autograd.grad(flows, list(self._weights.values()), slopes, create_graph=True)


class _Replay(torch.autograd.Function):
    """Connects a `RecordedPass` to autograd; it hands out only copies of the graphs' memory."""

    @staticmethod
    def forward(context: Any, recorded: RecordedPass, *weights: Tensor) -> Tensor:
        context.recorded = recorded
        _replay(recorded.forward, recorded.flows.device)
        return recorded.flows.clone()

    @staticmethod
    def backward(context: Any, slopes: Tensor) -> tuple[Tensor | None, ...]:
        recorded = context.recorded
        if torch.is_grad_enabled():  # only with create_graph=True
            return None, *recorded.differentiate_without_graph(slopes)
        recorded.slopes.copy_(slopes)
        _replay(recorded.backward, slopes.device)
        return None, *torch._foreach_mul(recorded.gradients, 1.0)  # copies all with one kernel


def _warm_up(run: Callable[[], object], stream: torch.cuda.Stream) -> None:
    """Let the libraries choose and load their kernels, which they cannot do in a recording."""
    usual = torch.cuda.current_stream(stream.device)
    stream.wait_stream(usual)
    with torch.cuda.device(stream.device), torch.cuda.stream(stream):
        run()
    usual.wait_stream(stream)


def _record[Result](
    run: Callable[[], Result], stream: torch.cuda.Stream, pool: Any = None
) -> tuple[torch.cuda.CUDAGraph, Result]:
    """Record on a stream of the tensors' GPU; PyTorch's default stream may belong to another."""
    gc.collect()  # freeing an old graph would abort the recording
    with torch.cuda.device(stream.device):
        graph = torch.cuda.CUDAGraph()
        # Other threads, such as Dask's, may use the GPU meanwhile.
        with torch.cuda.graph(graph, pool, stream, capture_error_mode="thread_local"):
            result = run()
    return graph, result


def _replay(graph: torch.cuda.CUDAGraph, device: torch.device) -> None:
    with torch.cuda.device(device):
        graph.replay()
