"""A RAFT network alone, without Horn-Schunck."""

from pathlib import Path
from typing import TYPE_CHECKING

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
    ) -> tuple[Component, Component]:
        """Predict the displacement.

        Parameters
        ----------
        reference, secondary : ndarray, shape (H, W)
            The earlier and the later image; NaN is no data.
        network : Raft or path, optional
            Network, or a file written by `gdiv.save_weights`; by default the one shipped with gdiv,
            for which the stated errors are calibrated.
        tile : int, optional
            As in `gdiv.predict_flow`.

        Returns
        -------
        u, v : ndarray, shape (H, W)
            Displacement along columns and along rows, in pixels.
        """
        with requires("train", "RAFT"):
            from gdiv.flow.raft.checkpoints import load_weights
            from gdiv.flow.raft.network import predict_flow
        if isinstance(network, str | Path):
            network, _ = load_weights(Path(network))
        u, v, *_ = predict_flow(network or shipped_network(), reference, secondary, tile)
        return u, v


MATCHER = RaftAlone()
