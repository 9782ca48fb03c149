"""Record the kernels of a computation as a CUDA graph, and launch them again with one call.

A step of RAFT has thousands of small kernels, which Python launches more slowly than a GPU runs
them. A graph repeats the same kernels on the same memory, so it suits only code whose course
depends on nothing but the shapes of its inputs. On other devices, the code is simply called.
"""

import gc
from collections.abc import Callable, Hashable, Sequence
from typing import Any

import torch
from torch import Tensor

#: Number of graphs that are kept of one computation, since each holds its own memory.
MAX_GRAPHS = 4

type Tensors = Sequence[Tensor]
#: Computes the flows of a network from its weights, by name, and the tensors of a batch.
type Forward = Callable[[dict[str, Tensor], Tensors], Tensors]


class Replayed:
    """A pure function of tensors whose results are valid until its next call."""

    def __init__(self, function: Callable[[Tensors], Tensors]) -> None:
        self._function = function
        self._graphs: dict[Hashable, tuple[Tensors, torch.cuda.CUDAGraph, Tensors]] = {}

    def __call__(self, inputs: Tensors) -> Tensors:
        """Compute the function."""
        key = tuple(each.shape for each in inputs)
        if key not in self._graphs:
            if not inputs[0].is_cuda or len(self._graphs) == MAX_GRAPHS:
                return self._function(inputs)
            fixed: Tensors = [each.clone() for each in inputs]
            _warm_up(lambda: self._function(fixed))
            self._graphs[key] = fixed, *_record(lambda: self._function(fixed))
        fixed, graph, results = self._graphs[key]
        torch._foreach_copy_(list(fixed), list(inputs))
        graph.replay()
        return results


class RecordedPass:
    """The forward and the backward pass of a network, for batches of one shape.

    Both graphs share the activations, so only the latest result can be differentiated.
    """

    def __init__(self, forward: Forward, weights: dict[str, Tensor], inputs: Tensors) -> None:
        self.weights = list(weights.values())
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

        _warm_up(both_passes)
        self.forward, (flows, leaves) = _record(predict)
        self.flows = flows.detach()
        self.slopes = torch.zeros_like(self.flows)
        self.backward, self.gradients = _record(
            lambda: differentiate(flows, leaves, self.slopes), self.forward.pool()
        )

    def __call__(self, inputs: Tensors) -> list[Tensor]:
        """Predict the flows of a batch, with a gradient for the weights."""
        torch._foreach_copy_(self.inputs, list(inputs))
        return list(_Replay.apply(self, *self.weights))


class _Replay(torch.autograd.Function):
    """Connects a `RecordedPass` to autograd; it hands out only copies of the graphs' memory."""

    @staticmethod
    def forward(context: Any, recorded: RecordedPass, *weights: Tensor) -> Tensor:
        context.recorded = recorded
        recorded.forward.replay()
        return recorded.flows.clone()

    @staticmethod
    @torch.autograd.function.once_differentiable
    def backward(context: Any, slopes: Tensor) -> tuple[Tensor | None, ...]:
        recorded = context.recorded
        recorded.slopes.copy_(slopes)
        recorded.backward.replay()
        return None, *torch._foreach_mul(recorded.gradients, 1.0)  # copies all with one kernel


def _warm_up(run: Callable[[], object]) -> None:
    """Let the libraries choose and load their kernels, which they cannot do in a recording."""
    stream = torch.cuda.Stream()
    stream.wait_stream(torch.cuda.current_stream())
    with torch.cuda.stream(stream):
        run()
    torch.cuda.current_stream().wait_stream(stream)


def _record[Result](
    run: Callable[[], Result], pool: Any = None
) -> tuple[torch.cuda.CUDAGraph, Result]:
    gc.collect()  # freeing an old graph would abort the recording
    graph = torch.cuda.CUDAGraph()
    # Other threads, such as Dask's, may use the GPU meanwhile.
    with torch.cuda.graph(graph, pool, capture_error_mode="thread_local"):
        result = run()
    return graph, result
