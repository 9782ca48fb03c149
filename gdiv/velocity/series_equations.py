"""Equations of a time series: pairs of scenes, and steady flow between them.

Each pair measures the mean velocity over its own time span. Further equations state that the
velocity of consecutive intervals is equal, with a weight that is the smoothing of the series.
A pair couples only the intervals that it spans, so the normal matrix is a band matrix.
"""

from collections.abc import Iterator
from typing import TypeAlias

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr
from scipy import sparse

from gdiv.velocity.banded import Array, Band

__all__ = ["Equations", "Matrix", "PixelValues", "design_matrix", "median_separation"]

Matrix: TypeAlias = npt.NDArray[np.float64]
#: Several values at each pixel, ``(H, W, ...)``.
PixelValues: TypeAlias = npt.NDArray[np.floating]

#: Damping that keeps the equations of pixels without pairs solvable.
DAMPING = 1e-9
#: Imaginary step of a derivative, so small that its square vanishes.
COMPLEX_STEP = 1e-40


def design_matrix(
    reference_dates: npt.ArrayLike, secondary_dates: npt.ArrayLike
) -> tuple[Matrix, npt.NDArray[np.datetime64]]:
    """Build the matrix that averages the intervals between scenes over the time of each pair.

    Parameters
    ----------
    reference_dates, secondary_dates : array-like of datetime64, shape (pair,)
        Dates of the two images of each pair.

    Returns
    -------
    design : ndarray, shape (pair, interval)
        Fraction of the time span of each pair covered by each interval. Rows sum to one.
    dates : ndarray of datetime64, shape (interval + 1,)
        Dates of the scenes, which bound the intervals.
    """
    first = pd.DatetimeIndex(reference_dates).as_unit("ns")
    last = pd.DatetimeIndex(secondary_dates).as_unit("ns")
    dates = first.append(last).unique().sort_values()
    starts = dates[:-1].asi8
    ends = dates[1:].asi8
    within = (starts[None] >= first.asi8[:, None]) & (ends[None] <= last.asi8[:, None])
    length = np.where(within, (ends - starts)[None], 0).astype(float)
    return length / length.sum(1, keepdims=True), dates.values


def median_separation(velocity: xr.Dataset) -> float:
    """Compute the median time separation relative to the longest, to which prior weights refer.

    Without this factor, one long pair would reduce the weight of all other pairs relative to the
    smoothing.

    Parameters
    ----------
    velocity : xarray.Dataset
        Velocity with the coordinate ``years`` per pair.

    Returns
    -------
    float
        Fraction, 0 to 1.
    """
    return float(np.median(velocity.years / velocity.years.max()))


class Equations:
    """Least squares of one network of pairs, for many pixels at once.

    The pixel is the last axis of every array: ``values`` are the velocities of the pairs,
    ``(pair, 2, N)``, and ``weights`` are ``(pair, N)``. ``smooth`` is a number or ``(N,)``.

    Parameters
    ----------
    design : ndarray, shape (pair, interval)
        From `design_matrix`.
    """

    def __init__(self, design: Matrix) -> None:
        self.design = sparse.csr_array(design)
        self.size = design.shape[1]
        first = (design > 0).argmax(1)
        last = self.size - (design > 0)[:, ::-1].argmax(1)

        def group(chosen: Array) -> tuple[Array, slice, Matrix]:
            """Chosen pairs, the intervals that they span, and their part of the design."""
            window = slice(first[chosen].min(), last[chosen].max())
            return np.flatnonzero(chosen), window, design[chosen, window]

        self._first = first
        self._by_reference = [group(first == scene) for scene in np.unique(first)]
        scenes = np.union1d(first, last)
        self._by_scene = {scene: group((first == scene) | (last == scene)) for scene in scenes}
        # Intervals that one pair spans, and that the pairs of one scene span.
        self._band = max(int((last - first).max()), 2)
        self._reach = max(self._band, *(rows.shape[1] for _, _, rows in self._by_scene.values()))

    def _normal(self, weights: Array, smooth: Array | float, width: int, dtype: type) -> Band:
        """Normal matrices, with room for a band of `width`."""
        band = Band(self.size, width, weights.shape[-1], dtype)
        for pairs, window, rows in self._by_reference:
            products = rows[:, :, None] * rows[:, None]
            band.entries[window, window] += np.tensordot(products, weights[pairs], (0, 0))
        steps = np.array([[1.0, -1.0], [-1.0, 1.0]])[..., None] * np.square(smooth)
        for row in range(self.size - 1):
            band.entries[row : row + 2, row : row + 2] += steps
        band.entries[np.diag_indices(self.size)] += DAMPING
        return band

    def fit(
        self, values: Array, weights: Array, smooth: Array | float
    ) -> tuple[Array, Array, Band]:
        """Estimate the velocity of each interval.

        Parameters
        ----------
        values, weights, smooth : ndarray
            Velocities and weights of the pairs, and the smoothing.

        Returns
        -------
        series : ndarray, shape (interval, 2, N)
            Velocities of the intervals.
        residuals : ndarray, shape (pair, 2, N)
            Velocities of the pairs minus those that the series predicts.
        normal : Band
            Factorised normal matrices.
        """
        normal = self._normal(weights, smooth, self._band, float)
        normal.factorise()
        series = normal.solve(_multiply(self.design.T, weights[:, None] * values))
        return series, values - _multiply(self.design, series), normal

    def scene_variances(self, weights: Array, smooth: Array | float, errors: Array) -> Array:
        """Compute the variance of each interval if the errors of pairs are those of their scenes.

        The error of a pair is the difference of those of its scenes, so pairs that share a scene
        agree on its error, and the residuals do not show it.

        Parameters
        ----------
        weights, smooth : ndarray
            As in `fit`.
        errors : ndarray, shape (pair, N)
            Standard error of each pair.

        Returns
        -------
        ndarray, shape (interval, N)
            Variances.
        """
        # With the normal matrix A and the covariance C of its right-hand side, the variances are
        # the diagonal of inv(A) C inv(A). That is the derivative of -inv(A + t C) at t = 0, which
        # a complex step gives without the full inverse.
        normal = self._normal(weights, smooth, self._reach, complex)
        for scene, (pairs, window, rows) in self._by_scene.items():
            signs = np.where(self._first[pairs] == scene, 1, -1)[:, None]
            effect = rows.T @ (signs * weights[pairs] * errors[pairs])
            normal.entries.imag[window, window] += COMPLEX_STEP * effect[:, None] * effect
        normal.factorise()
        derivative = -normal.invert().diagonal().imag / COMPLEX_STEP
        return np.maximum(derivative, 0) / 2  # each of two scenes has half of the variance

    def cross_validate(self, values: Array, weights: Array, smooth: float) -> Iterator[Array]:
        """Predict the pairs of each scene from the pairs without it.

        The residuals follow from those of one fit and its leverages, without a fit per scene.

        Parameters
        ----------
        values, weights, smooth : ndarray
            As in `fit`.

        Yields
        ------
        ndarray
            Weighted length of the residual of each vector that could be predicted.
        """
        _, residuals, normal = self.fit(values, weights, smooth)
        inverse = normal.invert(self._reach).entries
        count = (weights > 0).sum(0)
        for pairs, window, rows in self._by_scene.values():
            has_others = count > (weights[pairs] > 0).sum(0)
            own = np.where(has_others, weights[pairs], 0)
            covariance = rows @ np.tensordot(rows, inverse[window, window], 1)
            kept = np.eye(len(pairs)) - np.moveaxis(covariance * own, -1, 0)
            left_out = np.linalg.solve(kept, np.moveaxis(residuals[pairs], -1, 0))
            yield (np.linalg.norm(left_out, axis=-1) * np.sqrt(own.T))[own.T > 0]


def _multiply(matrix: sparse.csr_array, values: Array) -> Array:
    """Product of a sparse matrix with the first axis of an array."""
    flat = values.reshape(len(values), values[0].size)
    return (matrix @ flat).reshape(matrix.shape[0], *values.shape[1:])
