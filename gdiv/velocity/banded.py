"""Symmetric positive definite band matrices, one per pixel, at a cost linear in their size.

A matrix is indexed ``[row, column, pixel]``. LAPACK's band solvers take one matrix per call, and do
not compute a band of the inverse.
"""

from typing import Any, TypeAlias

import numpy as np
import numpy.typing as npt
from numpy.lib.stride_tricks import as_strided

__all__ = ["Array", "Band"]

Array: TypeAlias = npt.NDArray[Any]


class Band:
    """Matrices of which only the entries with ``abs(row - column) < width`` exist.

    Parameters
    ----------
    size, width, pixels : int
        Number of rows, width of the band, and number of matrices. All entries begin as zero.
    dtype : data-type
        Type of the entries.
    """

    def __init__(self, size: int, width: int, pixels: int, dtype: npt.DTypeLike = float) -> None:
        self.width = width
        # Rows overlap in memory outside the band, so slices within it work as in a full matrix.
        step = min(2 * width, size)
        memory = np.zeros(((size - 1) * step + size, pixels), dtype)
        self.entries = as_strided(
            memory, (size, size, pixels), (step * memory.strides[0], *memory.strides)
        )

    def diagonal(self, offset: int = 0) -> Array:
        """Copy a diagonal.

        Parameters
        ----------
        offset : int
            Distance from the main diagonal.

        Returns
        -------
        ndarray, shape (size - offset, pixel)
            Its entries.
        """
        return self.entries.diagonal(offset).T.copy()

    def factorise(self) -> None:
        """Replace the lower triangle by L and the diagonal by D, where the matrix is L D L'."""
        entries = self.entries
        for row in range(len(entries)):
            below = slice(row + 1, row + self.width)
            entries[below, row] /= entries[row, row]
            entries[below, below] -= entries[below, row, None] * entries[row, below]

    def solve(self, right: Array) -> Array:
        """Solve factorised equations.

        Parameters
        ----------
        right : ndarray, shape (size, component, pixel)
            Right-hand sides.

        Returns
        -------
        ndarray
            Solutions of the same shape.
        """
        entries = self.entries
        result = right.copy()
        for row in range(len(entries)):
            below = slice(row + 1, row + self.width)
            result[below] -= entries[below, row, None] * result[row]
        for row in reversed(range(len(entries))):
            below = slice(row + 1, row + self.width)
            result[row] /= entries[row, row]
            result[row] -= np.einsum("kx,kcx->cx", entries[below, row], result[below])
        return result

    def invert(self, width: int = 0) -> "Band":
        """Compute a band of the inverse of factorised matrices, by Takahashi's recurrence.

        Parameters
        ----------
        width : int
            Width of that band, if it is to exceed that of the matrices.

        Returns
        -------
        Band
            Entries of the inverse.
        """
        entries = self.entries
        band = Band(len(entries), max(width, self.width), entries.shape[-1], entries.dtype)
        inverse = band.entries
        for row in reversed(range(len(entries))):
            below = slice(row + 1, row + self.width)
            beside = slice(row + 1, row + band.width)
            factors = entries[below, row]
            line = -np.einsum("kx,kjx->jx", factors, inverse[below, beside])
            inverse[row, beside] = inverse[beside, row] = line
            inverse[row, row] = 1 / entries[row, row] - (factors * inverse[below, row]).sum(0)
        return band
