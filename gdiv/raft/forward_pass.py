"""The forward pass of a training, in mixed precision and from CUDA graphs where that is safe."""

from collections.abc import Hashable
from typing import Any

import torch
from torch import Tensor, nn

from gdiv.raft.any_network import is_built_in, run_on_pairs
from gdiv.raft.cuda_graphs import MAX_GRAPHS, RecordedPass, Tensors, may_replay
from gdiv.raft.joint_network import Costs


class ForwardPass:
    """Runs a network on the inputs of batches: pairs of images, or `Costs`.

    Only gdiv's unchanged networks are recorded. A user's may take decisions in Python, which a
    graph would silently skip.
    """

    def __init__(self, network: nn.Module, device: str, bfloat16: bool) -> None:
        self._network = network
        self._device = torch.device(device).type
        self._bfloat16 = bfloat16
        self._recorded: dict[Hashable, RecordedPass | None] = {}

    def run(self, inputs: Any, call: Any = None) -> list[Tensor]:
        """Launch the kernels one by one; `call` stands in for the network."""
        with torch.autocast(self._device, torch.bfloat16, enabled=self._bfloat16):
            if torch.is_tensor(inputs):
                reference, secondary = inputs.chunk(2, dim=1)
                return run_on_pairs(self._network, reference, secondary, call)
            return list((call or self._network)(inputs))

    def replay(self, inputs: Any) -> list[Tensor]:
        """Predict from a graph if possible, which ends the use of the previous gradient."""
        parts = [inputs] if torch.is_tensor(inputs) else list(inputs)
        if not may_replay(parts[0]) or any(part.requires_grad for part in parts):
            return self.run(inputs)
        key = self._describe(parts)
        if key not in self._recorded and len(self._recorded) < MAX_GRAPHS:
            self._recorded[key] = self._record(parts)
        recorded = self._recorded.get(key)
        return recorded(parts) if recorded else self.run(inputs)

    def forget(self) -> None:
        """Free the memory of the graphs."""
        self._recorded.clear()

    def _describe(self, parts: Tensors) -> Hashable:
        """List all that a graph relies on, and that the user's loop may change between steps."""
        network = self._network
        layers = [
            (id(layer), layer.training, len(layer._forward_hooks), len(layer._forward_pre_hooks))
            for layer in network.modules()
        ]
        weights = [(each.data_ptr(), each.requires_grad) for each in network.parameters()]
        shapes = [(part.shape, part.dtype) for part in parts]
        return repr(getattr(network, "config", None)), *layers, *weights, *shapes

    def _record(self, parts: Tensors) -> RecordedPass | None:
        if not is_built_in(self._network):
            return None

        def forward(weights: dict[str, Tensor], fixed: Tensors) -> Tensors:
            def call(*arguments: Any) -> Any:
                return torch.func.functional_call(self._network, weights, arguments)

            return self.run(fixed[0] if len(fixed) == 1 else Costs(*fixed), call)

        named = self._network.named_parameters()
        return RecordedPass(forward, {name: w for name, w in named if w.requires_grad}, parts)
