"""RAFT started from the better of its own and Horn-Schunck's flow (`gdiv.flow.raft.hybrid`)."""

from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING

from gdiv.base.errors import requires
from gdiv.flow.blocks import predict_in_blocks
from gdiv.images.arrays import Component, Image

if TYPE_CHECKING:
    from gdiv.flow.raft.network import Raft

#: Maximum number of pixels matched at once; larger images are matched in blocks.
MAX_WHOLE = 1536**2


@cache
def shipped_network(preset: str = "gdiv") -> "Raft":
    """Load "gdiv", which matches alone, or "refinement", which refines a start; for evaluation."""
    with requires("train", "RAFT"):
        from gdiv.flow.raft.checkpoints import SHIPPED, load_weights
    return load_weights(SHIPPED.with_stem(preset))[0]


class RaftMatcher:
    """Recurrent refinement (Teed and Deng 2020) of the better of two displacements."""

    name = "raft"
    label = "RAFT hybrid"
    colour = "#D55E00"
    cost = 20.0
    needs = ("torch", "safetensors")

    def match(
        self, reference: Image, secondary: Image, *, network: "Raft | str | Path | None" = None
    ) -> tuple[Component, Component, Image, Image]:
        """Predict with errors; `network`, or its file, replaces the one that proposes a start."""
        with requires("train", "RAFT"):
            from gdiv.flow.raft.checkpoints import load_weights
            from gdiv.flow.raft.hybrid import predict_hybrid
        if isinstance(network, str | Path):
            network, _ = load_weights(Path(network))
        refining = shipped_network("refinement")
        predict = partial(predict_hybrid, network or shipped_network(), refining)
        if reference.size <= MAX_WHOLE:
            whole = predict(reference, secondary)
        else:
            whole = predict_in_blocks(predict, reference, secondary)
        u, v, sigma_u, sigma_v = whole
        return u, v, sigma_u, sigma_v


MATCHER = RaftMatcher()
