"""The equations of a time series as full matrices, with the pixels as first axes."""

import numpy as np

from gdiv.velocity.time_series import DAMPING, Matrix, PixelValues


def steadiness_matrix(intervals: int, smooth: float) -> Matrix:
    """Build the normal matrix of the equations of steady flow."""
    steps = np.diff(np.eye(intervals), axis=0)
    return smooth**2 * steps.T @ steps + DAMPING * np.eye(intervals)


def normal_matrix(weights: PixelValues, design: Matrix, steadiness: Matrix) -> PixelValues:
    """Build the normal matrix of each pixel from weights ``(H, W, pair)``."""
    return np.einsum("yxp,pi,pj->yxij", weights, design, design, optimize=True) + steadiness


def solve_series(
    values: PixelValues, weights: PixelValues, design: Matrix, steadiness: Matrix
) -> PixelValues:
    """Estimate the velocity of each interval from values ``(H, W, pair, 2)``."""
    right = np.einsum("yxp,pi,yxpc->yxic", weights, design, values, optimize=True)
    return np.linalg.solve(normal_matrix(weights, design, steadiness), right)
