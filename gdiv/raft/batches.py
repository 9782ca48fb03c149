"""The batches of a training: from one glacier or several, on the device that trains."""

from collections.abc import Callable, Sequence
from typing import Any

import torch

from gdiv.base.formats import STATED_CHAIN
from gdiv.catalog import read_stored_chain
from gdiv.raft.loss import valid_pixels
from gdiv.raft.pair_samples import MovingSamples
from gdiv.raft.paper_network import Raft

#: Offset between the first samples of consecutive seeds; larger than any run.
SEED_STRIDE = 10**9
#: Inputs of a network, and their target.
type Batch = tuple[Any, torch.Tensor]
#: Makes a batch from the numbers of its samples.
type Draw = Callable[[Sequence[int]], Batch]


class Batches:
    """The batch of each step. Several sources take turns, so their tiles may differ in size."""

    def __init__(self, draw: Draw | Sequence[Draw], size: int, seed: int, device: str) -> None:
        draws = [draw] if callable(draw) else list(draw)
        if not draws or not all(map(callable, draws)):
            raise TypeError('draw must be a function, such as tiles["train"].draw, or a list')
        self._size, self._seed, self._device = size, seed, device
        #: How the images were prepared, as far as the sources state it.
        self.card = _join_cards([getattr(_find_owner(each), "card", {}) for each in draws])
        self._draws = [_move_source(each, device) for each in draws]

    def __len__(self) -> int:
        """Count the sources."""
        return len(self._draws)

    def draw(self, step: int) -> Batch:
        """Draw the batch of a step."""
        turn, source = divmod(step, len(self))
        first = self._seed * SEED_STRIDE + turn * self._size
        return self.to_device(self._draws[source](range(first, first + self._size)))

    def to_device(self, batch: Batch) -> Batch:
        """Move a batch to the device, in float32."""
        inputs, target = (each.float() if torch.is_tensor(each) else each for each in batch)
        return inputs.to(self._device), target.to(self._device)


def _find_owner(draw: Draw) -> Any:
    return getattr(draw, "__self__", None)


def _move_source(draw: Draw, device: str) -> Draw:
    owner = _find_owner(draw)
    is_of_tiles = isinstance(owner, MovingSamples) and draw == owner.draw
    return owner.to(device).draw if is_of_tiles else draw


def _join_cards(cards: list[dict[str, Any]]) -> dict[str, Any]:
    """Choose the card with the largest tiles; a network can state only one way to its images."""
    chains = [read_stored_chain(card[STATED_CHAIN]) for card in cards if STATED_CHAIN in card]
    if len({(chain.filter, chain.mask) for chain in chains}) > 1:
        raise ValueError(
            "the images of the glaciers have different filters or masks; prepare and label all of "
            "them with the same processing chain"
        )
    return max(cards, key=lambda card: card.get("tile", 0))


def check_batches(network: torch.nn.Module, first: list[Batch], validation: list[Batch]) -> None:
    """Check the first batch of each source before the training, which may take hours."""
    if torch.is_tensor(pairs := first[0][0]):
        bands = network.config.channels if isinstance(network, Raft) else pairs.shape[1] // 2
        for pair, flow in (*first, *validation):
            if pair.shape[1:2] != (2 * bands,) or flow.shape != (len(pair), 2, *pair.shape[2:]):
                raise ValueError(
                    f"each sample must have images ({2 * max(bands, 1)}, H, W) and displacements "
                    f"(2, H, W), got {tuple(pair.shape[1:])} and {tuple(flow.shape[1:])}"
                )
    for inputs, target in first:
        learned = valid_pixels(inputs, target) if torch.is_tensor(inputs) else target.isfinite()
        if not learned.any():
            raise ValueError(
                "no pixel of the first batch has data in both images and a displacement, in "
                "pixels, that stays inside the frame"
            )
