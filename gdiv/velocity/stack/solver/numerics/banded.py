"""Solve a sparse symmetric system as a band, which suits the long shape of a glacier."""

from typing import Any

import numpy as np
from scipy import linalg

from gdiv.images.compilation import FloatArray, in_place_kernel
from gdiv.images.vectors import LANES, load, store


class Banded:
    """Cholesky factor of a matrix whose entries lie near the diagonal in some order."""

    def __init__(self, lower: Any, order: Any) -> None:
        self._order, self._place = order, np.argsort(order)
        rows, columns = self._place[lower.row], self._place[lower.col]
        band = np.zeros((np.abs(rows - columns).max() + 1, len(order)), order="F")
        band[np.abs(rows - columns), np.minimum(rows, columns)] = lower.data
        factor = linalg.cholesky_banded(band, True, lower=True, check_finite=False)
        self._columns = factor.T.astype(np.float32)
        last = np.arange(len(order))
        np.maximum.at(last, np.minimum(rows, columns), np.maximum(rows, columns))
        self._lengths = np.maximum.accumulate(last) - np.arange(len(order))  # below the diagonal

    def solve(self, right: Any) -> Any:
        """Solve for one right side, or for each column, in single precision."""
        sides = right[self._order].reshape(len(right), -1)
        for start in range(0, sides.shape[1], LANES):
            own = sides[:, start : start + LANES]
            work = np.zeros((sum(self._columns.shape), LANES), np.float32)
            work[: len(own), : own.shape[1]] = own
            _substitute(self._columns, self._lengths, work)
            own[:] = work[: len(own), : own.shape[1]]
        return sides[self._place].reshape(right.shape)


@in_place_kernel
def _substitute(columns: FloatArray, lengths: Any, sides: FloatArray) -> None:
    """Solve with a banded factor and with its transpose, for 16 right sides at once, in place."""
    for n in range(len(columns)):
        known = load(sides, n * LANES) / columns[n, 0]
        store(sides, n * LANES, known)
        for k in range(lengths[n]):
            at = (n + k + 1) * LANES
            store(sides, at, load(sides, at) - columns[n, k + 1] * known)
    for n in range(len(columns) - 1, -1, -1):
        total = load(sides, n * LANES)
        for k in range(lengths[n]):
            total -= columns[n, k + 1] * load(sides, (n + k + 1) * LANES)
        store(sides, n * LANES, total / columns[n, 0])
