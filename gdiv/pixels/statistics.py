"""Robust statistics of displacements and velocities."""

from typing import Any

import numpy as np
import numpy.typing as npt

from gdiv.pixels.arrays import Flow, Mask, Series

#: Ratio of the standard deviation of a normal distribution to its median absolute deviation.
NORMAL_CONSISTENCY = 1.4826
#: Minimum length of a true vector, to avoid division by zero.
MIN_LENGTH = 1e-6


def nmad(values: npt.NDArray[Any], centre: float | None = None) -> float:
    """Normalised median absolute deviation of the finite values; NaN without any.

    Höhle and Höhle (2009), https://doi.org/10.1016/j.isprsjprs.2009.02.003. The centre is the
    median by default; with zero, an offset common to all values counts as deviation.
    """
    values = values[np.isfinite(values)]
    if not values.size:
        return float("nan")
    middle = np.median(values) if centre is None else centre
    return float(NORMAL_CONSISTENCY * np.median(np.abs(values - middle)))


def pool_components(x: npt.ArrayLike, y: npt.ArrayLike) -> npt.NDArray[Any] | float:
    """Root mean square of two components, such as the spreads along both axes."""
    return np.hypot(x, y) / np.sqrt(2)


def along_flow_ratio(flow: Flow, truth: Flow, moving: Mask) -> Series:
    """Component of a flow along the true flow, relative to the true length; 1 without bias.

    Only the `moving` pixels are returned, since slow ones do not constrain the ratio.
    """
    projection = flow[0] * truth[0] + flow[1] * truth[1]
    length = np.maximum(np.hypot(truth[0], truth[1]), MIN_LENGTH)
    return (projection / length**2)[moving]
