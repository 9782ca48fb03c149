"""A RAFT network alone, without Horn-Schunck."""

from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from gdiv.base.errors import requires
from gdiv.flow.matchers.raft import shipped_network
from gdiv.images.arrays import Component, Image

if TYPE_CHECKING:
    from gdiv.flow.raft.network import Raft


class RaftAlone:
    """Recurrent refinement of a flow from a cost volume (Teed and Deng 2020)."""

    name = "raft-alone"
    label = "RAFT alone"
    colour = "#882255"
    cost = 4.0
    needs = ("torch", "safetensors")

    def match(
        self,
        reference: Image,
        secondary: Image,
        *,
        network: "Raft | str | Path | None" = None,
        tile: int | None = None,
        stationary: Image | None = None,
    ) -> tuple[Component, ...]:
        """Predict as `gdiv.predict_flow` does, with a network or a file of `gdiv.save_weights`.

        The stated errors are calibrated for the default, the shipped network. `stationary`
        ``(2, H, W)`` is the layer that stays in each of two composites; it selects the network for
        composites, which states its own errors. A given network runs on a GPU where there is one.
        """
        with requires("train", "RAFT"):
            from gdiv.flow.raft.checkpoints import load_weights
            from gdiv.flow.raft.prediction import predict_flow
            from gdiv.flow.training.device import on_fastest_device, one_thread_on_mps
        if isinstance(network, str | Path):
            network, _ = load_weights(Path(network))
        with one_thread_on_mps():
            network = network and on_fastest_device(network)
            if stationary is not None:
                first, second = (
                    np.stack([image - stays, image])
                    for image, stays in zip((reference, secondary), stationary, strict=True)
                )
                found = predict_flow(network or shipped_network("composites"), first, second, tile)
                return (*found[:2], *np.exp(found[2:]))
            u, v, *_ = predict_flow(network or shipped_network(), reference, secondary, tile)
        return u, v


MATCHER = RaftAlone()
