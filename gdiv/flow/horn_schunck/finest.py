"""Finest level alone: choose between displacements, and solve starting from one of them.

Other matchers use these two steps of Horn-Schunck without its pyramid and its searches.
"""

from collections.abc import Sequence

import numpy as np

from gdiv.flow.horn_schunck.fusion import fuse
from gdiv.flow.horn_schunck.pyramid import compare_level, prepare_levels
from gdiv.flow.horn_schunck.robust import RobustWorkspace
from gdiv.flow.horn_schunck.search import STEP, search_lattice
from gdiv.flow.horn_schunck.settings import DEFAULT
from gdiv.flow.horn_schunck.start import PENALTIES, repeat_nodes
from gdiv.images.arrays import Flow, Image
from gdiv.images.compilation import FloatArray

__all__ = ["FinestLevel"]


class FinestLevel:
    """Local contrast of both images.

    Parameters
    ----------
    reference, secondary : ndarray, shape (H, W)
        The earlier and the later image; NaN is no data.
    """

    def __init__(self, reference: Image, secondary: Image) -> None:
        self.shape = reference.shape
        pyramid, floors = prepare_levels(reference, secondary, DEFAULT)
        pair = pyramid[0][:2]
        self.first, self.second = compare_level(pair, floors, DEFAULT)
        self.mask = pyramid[0][2]

    def choose(self, proposals: Sequence[Flow], handicaps: Sequence[float]) -> Flow:
        """Choose the best of several displacements at each pixel.

        Parameters
        ----------
        proposals : sequence of ndarray, shape (2, H, W)
            Displacements in pixels, finite everywhere.
        handicaps : sequence of float
            Cost of each proposal beyond that of its correlation.

        Returns
        -------
        ndarray, shape (2, H, W)
            float32, the displacement of the proposal chosen.
        """
        padded = [self._pad(flow) for flow in proposals]
        return self._crop(*fuse(self.first, self.second, padded, handicaps))

    def search(self, radius: int) -> Flow:
        """Search for whole-pixel displacements, made consistent along paths.

        Parameters
        ----------
        radius : int
            Longest displacement along columns and along rows, in pixels.

        Returns
        -------
        ndarray, shape (2, H, W)
            float32, displacement in pixels.
        """
        nodes = search_lattice(self.first, self.second, radius, PENALTIES)
        return self._crop(*(repeat_nodes(part, STEP, self.first.shape) for part in nodes))

    def solve(self, start: Flow, warps: int) -> Flow:
        """Solve the robust equations from an initial displacement.

        Parameters
        ----------
        start : ndarray, shape (2, H, W)
            Displacement in pixels, finite everywhere.
        warps : int
            Number of linearisations.

        Returns
        -------
        ndarray, shape (2, H, W)
            float32, displacement in pixels.
        """
        workspace = RobustWorkspace(self.first, self.second, self.mask, DEFAULT.stencil)
        omegas = DEFAULT.relaxation_factors()
        u, v = self._pad(start)
        for _ in range(warps):
            workspace.update_flow(u, v, DEFAULT.weight, omegas, DEFAULT.slope)
        return self._crop(u, v)

    def _pad(self, flow: Flow) -> tuple[FloatArray, FloatArray]:
        """Both components, extended at the bottom and at the right as the levels are."""
        margins = [(0, own - side) for own, side in zip(self.first.shape, self.shape, strict=True)]
        u, v = np.pad(flow, ((0, 0), *margins), mode="edge").astype(np.float32)
        return u, v

    def _crop(self, u: FloatArray, v: FloatArray) -> Flow:
        """Both components without the extension."""
        height, width = self.shape
        return np.stack([u[:height, :width], v[:height, :width]])
