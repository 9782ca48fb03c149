"""Solve a sparse symmetric system as a band, which suits the long shape of a glacier."""

from typing import Any

import numpy as np
from scipy import linalg

from gdiv.images.tracing import (
    Array,
    Variable,
    traced_kernel,
    traced_range,
)
from gdiv.images.vectors import (
    LANES,
    aligned_zeros,
    fill,
    load,
    store,
)

#: Independent sums of a substitution; an addition takes about four cycles.
SUMS = 4


class Banded:
    """Cholesky factor of a matrix whose entries lie near the diagonal in some order."""

    def __init__(self, lower: Any, order: Any) -> None:
        self._order, self._place = order, np.argsort(order)
        rows, columns = self._place[lower.row], self._place[lower.col]
        band = np.zeros((np.abs(rows - columns).max() + 1, len(order)), order="F")
        band[np.abs(rows - columns), np.minimum(rows, columns)] = lower.data
        factor = linalg.cholesky_banded(band, True, lower=True, check_finite=False)
        self._columns = np.zeros((len(order), len(factor) + SUMS), np.float32)
        self._columns[:, : len(factor)] = factor.T
        last = np.arange(len(order))
        np.maximum.at(last, np.minimum(rows, columns), np.maximum(rows, columns))
        self._lengths = np.maximum.accumulate(last) - np.arange(len(order))  # below the diagonal

    def solve(self, right: Any) -> Any:
        """Solve for one right side, or for each column, in single precision."""
        sides = right[self._order].reshape(len(right), -1)
        for start in range(0, sides.shape[1], LANES):
            own = sides[:, start : start + LANES]
            work = aligned_zeros(sum(self._columns.shape), LANES)
            work[: len(own), : own.shape[1]] = own
            _substitute(self._columns, self._lengths, work)
            own[:] = work[: len(own), : own.shape[1]]
        return sides[self._place].reshape(right.shape)


@traced_kernel
def _substitute(columns: Array, lengths: Array, sides: Array) -> None:
    """Solve with a banded factor and with its transpose, for 16 right sides at once, in place."""
    count = columns.shape[0]
    for n in traced_range(0, count):
        known = load(sides, n * LANES) / columns[n, 0]
        store(sides, n * LANES, known)
        for k in traced_range(1, lengths[n] + 1):
            at = (n + k) * LANES
            store(sides, at, load(sides, at) - columns[n, k] * known)
    for done in traced_range(0, count):
        n = count - 1 - done
        # Several sums, so that an addition does not wait for the one before it.
        sums = [Variable(fill(0)) for _ in range(SUMS)]
        for k in traced_range(1, lengths[n] + 1, SUMS):
            for part, total in enumerate(sums):
                total += columns[n, k + part] * load(sides, (n + k + part) * LANES)
        store(sides, n * LANES, (load(sides, n * LANES) - sum(sums)) / columns[n, 0])
