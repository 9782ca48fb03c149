"""Summarise the motion of matched pairs, and load arrays for training."""

from typing import Any

import numpy as np
import numpy.typing as npt
import pandas as pd
import xarray as xr

from gdiv.formats import with_scene_ids
from gdiv.images.arrays import Mask
from gdiv.velocity.selection import is_reliable
from gdiv.velocity.stable_ground import STATISTICS

__all__ = ["summarise_pairs", "training_arrays"]


def training_arrays(
    cube: xr.Dataset, labels: xr.Dataset, where: Mask, reliable_only: bool = True
) -> tuple[npt.NDArray[Any], list[tuple[int, int]], npt.NDArray[Any]]:
    """Load the arrays from which training tiles are cut.

    The registration shift is added back to the labels, because the network receives the original
    images, including their misregistration.

    Parameters
    ----------
    cube : xarray.Dataset
        ``reflectance`` with dimensions ``(scene, y, x)``.
    labels : xarray.Dataset
        Displacement of the pairs, from `gdiv.match_pairs`.
    where : ndarray of bool, shape (H, W)
        Pixels whose labels are used for training.
    reliable_only : bool, optional
        If False, keep the labels that are not reliable.

    Returns
    -------
    images : ndarray, shape (scene, H, W)
        Reflectance.
    scenes : list of tuple of int
        Indices of the reference and the secondary of each pair along ``scene``.
    flows : ndarray, shape (pair, 2, H, W)
        Labels in pixels, NaN outside `where` and where they are not reliable: a quality below 0.5,
        or a stated error above 0.5 pixels.
    """
    position = {name: index for index, name in enumerate(with_scene_ids(cube).scene.values)}
    references = labels.reference.values.tolist()
    secondaries = labels.secondary.values.tolist()
    scenes = [
        (position[reference], position[secondary])
        for reference, secondary in zip(references, secondaries, strict=True)
    ]
    u = (labels.u + labels.shift_x).values
    v = (labels.v + labels.shift_y).values
    flow = np.stack([u, v], axis=1)
    learned = where & (is_reliable(labels) if reliable_only else np.isfinite(u))
    flows = np.where(learned[:, None], flow, np.float32(np.nan)).astype(np.float32)
    return cube.reflectance.values, scenes, flows


def summarise_pairs(displacement: xr.Dataset, glacier: Mask) -> pd.DataFrame:
    """Summarise the displacement of each pair, reading every pair once.

    Parameters
    ----------
    displacement : xarray.Dataset
        Displacement from `gdiv.match_pairs`.
    glacier : ndarray of bool, shape (H, W)
        Ice.

    Returns
    -------
    pandas.DataFrame
        One row per pair: ``reference_date``, ``secondary_date``, ``days``; ``median_px`` and
        ``p95_px``, statistics of the displacement on ice where it is reliable, as for labels;
        ``px_per_day`` and ``m_per_year`` from this median; ``trusted``, the fraction of ice with
        such vectors; ``as_seen_px``, the median before registration; bias and NMAD of stable ground
        (pixel).
    """
    rows = [
        _summary(displacement.isel(pair=index).load(), glacier, displacement.attrs["spacing"])
        for index in range(displacement.sizes["pair"])
    ]
    return pd.DataFrame(rows)


def _summary(pair: xr.Dataset, glacier: Mask, spacing: float) -> dict[str, Any]:
    """One row of the table of `summarise_pairs`."""
    scale = float(pair.map_scale.mean()) if "map_scale" in pair.coords else 1.0
    reliable = glacier & is_reliable(pair)
    length = np.hypot(pair.u, pair.v).values[reliable]
    unregistered = np.hypot(pair.u + pair.shift_x, pair.v + pair.shift_y).values[reliable]
    median, p95 = np.nanpercentile(length, [50, 95]) if length.size else (np.nan, np.nan)
    days = float(pair.days)
    return {
        "reference_date": pair.reference_date.values,
        "secondary_date": pair.secondary_date.values,
        "days": days,
        "median_px": median,
        "p95_px": p95,
        "px_per_day": median / days,
        "m_per_year": median * spacing / scale / float(pair.years),
        "as_seen_px": np.nanmedian(unregistered) if unregistered.size else np.nan,
        "trusted": length.size / max(glacier.sum(), 1),
        **{name: float(pair[name]) for name in STATISTICS},
    }
