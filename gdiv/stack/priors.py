"""What a velocity field is expected to look like, as sparse rows whose squares are penalised.

The weights were chosen on the dev stacks and on halves of three real stacks (docs/stack.md).
"""

from typing import Any

import numpy as np
from scipy import ndimage, sparse
from scipy.sparse.linalg import splu

from gdiv.images.arrays import Image, Mask
from gdiv.stack.layers import ICE, Zones
from gdiv.stack.scenes import blur, local_mean

__all__ = ["factorise", "margin_of", "physics", "relax_where_fast", "smoothness"]

#: Weights of the squared first and second differences of a velocity in pixels per period.
STRETCH = 1.0
BEND = 600.0
#: Weights of the divergence, and of flow through the margin and along it.
DIVERGENCE = 30.0
THROUGH_MARGIN = 30.0
ALONG_MARGIN = 5.0
#: Sigmas of the smoothing of the outline and of the speed, cells.
MARGIN_WINDOW = 2.0
SPEED_WINDOW = 4.0
#: Speed at which the weights apply as given, pixels per period, and the power by which they fall.
TYPICAL_SPEED = 2.0
RELAXATION = 0.75


def smoothness(zones: Zones, stretch: float = STRETCH, bend: float = BEND) -> Any:
    """Make the rows of a membrane and a thin plate, which do not join ice and ground."""
    stencils = [
        (stretch, [(0, 0, -1.0), (0, 1, 1.0)]),
        (stretch, [(0, 0, -1.0), (1, 0, 1.0)]),
        (bend, [(0, 0, 1.0), (0, 1, -2.0), (0, 2, 1.0)]),
        (bend, [(0, 0, 1.0), (1, 0, -2.0), (2, 0, 1.0)]),
        (2 * bend, [(0, 0, 1.0), (0, 1, -1.0), (1, 0, -1.0), (1, 1, 1.0)]),
    ]
    rows = [weight**0.5 * _apply(zones, taps) for weight, taps in stencils]
    return sparse.kron(sparse.vstack(rows), np.eye(2), "csr")


def physics(zones: Zones) -> Any:
    """Make the rows that ask ice to keep its flux, and to be slow at its margin and follow it."""
    ice = zones == ICE
    corners = [(0, 0), (0, 1), (1, 0), (1, 1)]
    along_x, along_y = (
        _apply(zones, [(*corner, corner[axis] - 0.5) for corner in corners]) for axis in (1, 0)
    )
    # Without a thickness, continuous flux is a small divergence.
    rows = [DIVERGENCE**0.5 * (sparse.kron(along_x, [[1, 0]]) + sparse.kron(along_y, [[0, 1]]))]
    margin = margin_of(ice)
    down, right = np.gradient(blur(ice.astype(np.float32), MARGIN_WINDOW))
    rows.append(_against(zones, right, down, THROUGH_MARGIN * margin))
    rows.append(_against(zones, -down, right, ALONG_MARGIN * margin))
    return sparse.vstack(rows, "csr")


def margin_of(ice: Mask) -> Mask:
    """Find the outermost cells of the ice; the frame is no margin."""
    return ice & ~ndimage.binary_erosion(ice, border_value=1)


def relax_where_fast(rows: Any, zones: Zones, velocity: Image) -> Any:
    """Weaken rows on fast ice, whose velocity varies more."""
    ice = zones == ICE
    square = local_mean((velocity**2).sum(-1), ice, SPEED_WINDOW) * ice
    weight = np.repeat((2 / (1 + square[zones > 0] / TYPICAL_SPEED**2)) ** RELAXATION, 2)
    sizes = abs(rows)
    return sparse.diags_array(np.sqrt((sizes @ weight) / (sizes @ (weight * 0 + 1) + 1e-12))) @ rows


def factorise(equations: Image, penalty: Any) -> Any:
    """Factorise the sum of normal equations (cells, 5) and a penalty; the result has ``solve``."""
    blocks = equations[:, [0, 1, 1, 2]].reshape(-1, 2, 2) + 1e-3 * np.eye(2)
    matrix = sparse.csc_array(_block_diagonal(blocks) + penalty)
    options = {"SymmetricMode": True}
    return splu(matrix, permc_spec="MMD_AT_PLUS_A", diag_pivot_thresh=0, options=options)


def _apply(zones: Zones, taps: list[tuple[int, int, float]]) -> Any:
    """Matrix that applies taps (down, right, weight) wherever all of them lie in one zone."""
    index = np.pad(np.cumsum(zones > 0).reshape(zones.shape) - 1, (0, 2))
    padded = np.pad(zones, (0, 2))
    rows, columns = zones.shape
    windows = [np.s_[down : down + rows, right : right + columns] for down, right, _ in taps]
    fits = np.all([(padded[each] == zones) & (zones > 0) for each in windows], 0)
    count = int(fits.sum())
    places = (np.tile(np.arange(count), len(taps)), np.hstack([index[w][fits] for w in windows]))
    values = np.repeat([weight for *_, weight in taps], count)
    return sparse.csr_array((values, places), (count, int((zones > 0).sum())))


def _against(zones: Zones, x: Any, y: Any, weight: Any) -> Any:
    """Rows that penalise the component of the velocity along a direction."""
    unit = np.stack([x, y], -1) * (np.sqrt(weight) / np.maximum(np.hypot(x, y), 1e-9))[..., None]
    return _block_diagonal(unit[zones > 0][:, None]).tocsr()[weight[zones > 0] > 0]


def _block_diagonal(blocks: Any) -> Any:
    count = len(blocks)
    return sparse.bsr_array((blocks.astype(float), np.arange(count), np.arange(count + 1)))
