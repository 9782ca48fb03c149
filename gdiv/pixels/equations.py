"""Normal equations of two-dimensional vectors, and their solution under a prior."""

from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Self

import numpy as np
from scipy import linalg, sparse
from scipy.sparse.csgraph import reverse_cuthill_mckee
from scipy.sparse.linalg import splu

#: Added to the diagonal, so that a cell without data or neighbours has a solution.
RIDGE = 1e-6
#: Width up to which a band is faster than a sparse factor; valley glaciers are narrower.
WIDEST_BAND = 450


@dataclass(frozen=True)
class Equations:
    """Normal equations ``[[xx, xy], [xy, yy]] @ step = [x, y]``, one set per element."""

    values: Any  # (..., 5), in the order xx, xy, yy, x, y

    @classmethod
    def zeros(cls, shape: tuple[int, ...] = (), dtype: type = np.float32) -> Self:
        """Make equations without information."""
        return cls(np.zeros((*shape, 5), dtype))

    @classmethod
    def isotropic(cls, solution: Any, precision: float) -> Self:
        """Make the equations of one vector whose components have the same precision."""
        return cls(precision * np.array([1, 0, 1, *solution]))

    @property
    def matrix(self) -> Any:
        """Left side, ``(..., 2, 2)``."""
        return self.values[..., [0, 1, 1, 2]].reshape(*self.values.shape[:-1], 2, 2)

    @property
    def right(self) -> Any:
        """Right side, ``(..., 2)``."""
        return self.values[..., 3:]

    @property
    def information(self) -> Any:
        """Mean of the diagonal: the precision of one component."""
        return (self.values[..., 0] + self.values[..., 2]) / 2

    def __add__(self, other: "Equations") -> "Equations":
        return Equations(self.values + other.values)

    def chain(self, derivative: float) -> "Equations":
        """Change to an unknown by which the present one has this derivative."""
        factors = np.array([derivative**2] * 3 + [derivative] * 2, np.float32)
        return Equations(self.values @ np.diag(factors))  # faster than broadcasting

    def weighted(self, weights: Any) -> "Equations":
        """Multiply each set by its weight."""
        return Equations(self.values * np.asarray(weights, np.float32)[..., None])

    def along(self, field: Any) -> Any:
        """Form the right and the left side (..., 2) of the equation for a factor of a field."""
        x, y = np.moveaxis(field, -1, 0)
        xx, xy, yy, right_x, right_y = np.moveaxis(self.values, -1, 0)
        return np.stack([x * right_x + y * right_y, x * x * xx + 2 * x * y * xy + y * y * yy], -1)

    def after(self, step: Any) -> "Equations":
        """Return the equations that are left once a step has been taken."""
        right = self.right - np.einsum("...ij,...j->...i", self.matrix, step)
        return Equations(np.concatenate([self.values[..., :3], right], -1))

    def without(self, direction: Any, part: Any) -> "Equations":
        """Leave the component along a direction free, wholly or in `part`."""
        pushed = np.einsum("...ij,...j->...i", self.matrix, direction)
        gradient, curvature = np.moveaxis(self.along(direction), -1, 0)
        x, y = np.moveaxis(pushed, -1, 0)
        removed = np.stack([x * x, x * y, y * y, x * gradient, y * gradient], -1)
        return Equations(self.values - removed * (part / (curvature + 1e-12))[..., None])

    def total(self, weights: Any) -> "Equations":
        """Add the equations of all cells, for one vector that they share."""
        return Equations(weights.astype(np.float32) @ self.values)

    def limited(self, error: float) -> "Equations":
        """Weaken the equations, so that the error of their solution is at least `error`."""
        return Equations(self.values / (1 + error**2 * self.information))


class Banded:
    """SciPy's Cholesky factor of a matrix whose entries lie near the diagonal in some order."""

    def __init__(self, lower: Any, order: Any) -> None:
        self._order, self._place = order, np.argsort(order)
        rows, columns = self._place[lower.row], self._place[lower.col]
        band = np.zeros((np.abs(rows - columns).max() + 1, len(order)), order="F")
        band[np.abs(rows - columns), np.minimum(rows, columns)] = lower.data
        self._factor = linalg.cholesky_banded(band, True, lower=True, check_finite=False)

    def solve(self, right: Any) -> Any:
        """Solve for one right side, or for each column."""
        sides = right[self._order]
        solved = linalg.cho_solve_banded((self._factor, True), sides, check_finite=False)
        return solved[self._place]


class Subspace:
    """Solutions of some equations among the weighted sums of the columns of a `basis`."""

    def __init__(self, equations: Equations, penalty: Any, basis: Any) -> None:
        self._basis, self._transposed = basis, basis.T.tocsr()
        self._factor = factorise(self._transposed @ (_join(equations, penalty) @ basis))

    def solve(self, right: Any) -> Any:
        """Solve for one right side, or for each column."""
        return self._basis @ self._factor.solve(self._transposed @ right)


def solve_field(equations: Equations, rows: Any, field: Any) -> Any:
    """Compute the Gauss-Newton step of a field (cells, 2) whose `rows` are penalised."""
    penalty = rows.T @ rows
    right = equations.right.ravel() - penalty @ field.ravel()
    return factorise(_join(equations, penalty)).solve(right).reshape(-1, 2)


def _join(equations: Equations, penalty: Any) -> Any:
    return sparse.csr_array(penalty + block_diagonal(equations.matrix).tocsr())


def factorise(matrix: Any) -> Any:
    """Factorise a sparse matrix of normal equations; the result has ``solve``."""
    matrix = sparse.csr_array(matrix + RIDGE * sparse.eye_array(matrix.shape[0]))
    entries = sparse.tril(matrix)

    def width(order: Any) -> int:
        place = np.argsort(order)
        return int(np.abs(place[entries.row] - place[entries.col]).max())

    order = min(np.arange(matrix.shape[0]), reverse_cuthill_mckee(matrix, True), key=width)
    if width(order) <= WIDEST_BAND:
        with suppress(linalg.LinAlgError):  # rounding can leave the matrix indefinite
            return Banded(entries, order)
    options = {"SymmetricMode": True}
    return splu(matrix.T, permc_spec="MMD_AT_PLUS_A", diag_pivot_thresh=0, options=options)


def block_diagonal(blocks: Any) -> Any:
    """Make a sparse matrix of blocks ``(count, rows, columns)``."""
    count = len(blocks)
    return sparse.bsr_array((blocks.astype(float), np.arange(count), np.arange(count + 1)))
