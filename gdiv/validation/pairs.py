"""Score the displacement of single pairs, with and without the true motion."""

from itertools import product
from typing import TypeAlias

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.images.arrays import Component, Mask
from gdiv.images.sampling import compose_flows
from gdiv.images.statistics import along_flow_ratio, pool_components
from gdiv.twin.truth import true_pairs
from gdiv.velocity.mosaic import MOSAIC_METHODS, combine_pairs

#: Components of a displacement, ``u`` and ``v`` in pixels.
Motion: TypeAlias = tuple[Component, Component]
#: Minimum speed of ice for the bias along flow, m/yr. Chosen by eye on the twin, where the error of
#: a match on slower ice is as large as the motion.
MIN_SPEED = 5.0
#: Number of random subsets for each number of pairs.
SUBSETS = 12


def score_pairs(
    displacements: xr.Dataset, motions: list[Motion] | None, ice: Mask
) -> dict[str, float]:
    """Score the displacement of single pairs and average over the pairs.

    Parameters
    ----------
    displacements : xarray.Dataset
        Displacement (pixel) with dimensions ``(pair, y, x)``, from `gdiv.match_pairs`.
    motions : list of tuple of ndarray, or None
        True ``u`` and ``v`` of each pair (pixel), shape (H, W), from `gdiv.twin.truth.true_pairs`.
        None without truth.
    ice : ndarray of bool, shape (H, W)
        Pixels to score.

    Returns
    -------
    dict
        In pixels, averaged over the pairs: ``error``, the mean distance to the true motion;
        ``along``, the median bias along flow as a fraction of the true motion, negative where
        motion is lost; both NaN without truth. ``error_low`` and ``error_high``, the lowest and the
        highest error of a pair. ``bias`` and ``nmad`` of stable ground, and ``closure``, from
        `triplet_closure`. ``quality``, the mean local correlation on ice, and ``valid``, the
        fraction of ice with a displacement. No vector is removed for its quality or its error.
    """
    rows = []
    for index in range(displacements.sizes["pair"]):
        pair = displacements[["u", "v", "quality"]].isel(pair=index).load()
        motion = None if motions is None else motions[index]
        rows.append(_score_pair(pair, motion, ice, displacements.attrs["spacing"]))
    spread = xr.DataArray(pool_components(displacements.nmad_x.values, displacements.nmad_y.values))
    bias = np.hypot(displacements.bias_x, displacements.bias_y)
    scores = pd.DataFrame(rows)
    means = scores.mean()
    return {
        "error": float(means.error),
        "error_low": float(scores.error.min()),
        "error_high": float(scores.error.max()),
        "along": float(means.along),
        "bias": float(bias.mean()),
        "nmad": float(np.sqrt((spread**2).mean())),
        "closure": triplet_closure(displacements, ice),
        "quality": float(means.quality),
        "valid": float(means.valid),
    }


def _score_pair(
    pair: xr.Dataset, motion: Motion | None, ice: Mask, spacing: float
) -> dict[str, float]:
    flow = np.stack([pair.u.values[ice], pair.v.values[ice]])
    valid = np.isfinite(flow[0])
    scores = {
        "error": np.nan,
        "along": np.nan,
        "quality": float(pair.quality.values[ice].mean()),
        "valid": valid.sum() / ice.sum(),
    }
    if motion is not None:
        truth = np.stack([component[ice] for component in motion])
        valid &= np.isfinite(truth[0])
        if valid.any():
            scores["error"] = float(np.hypot(*(flow - truth))[valid].mean())
        true_speed = np.hypot(*truth) * spacing / float(pair.years)
        moving = valid & (true_speed > MIN_SPEED)
        if moving.any():
            scores["along"] = float(np.median(along_flow_ratio(flow, truth, moving)) - 1)
    return scores


def triplet_closure(displacements: xr.Dataset, ice: Mask) -> float:
    """Compute the median distance (pixel) between motion a to c and a to b composed with b to c.

    Errors of individual scenes cancel. NaN if no three pairs form a triplet.
    """
    references = displacements.reference.values.tolist()
    secondaries = displacements.secondary.values.tolist()
    index_of = {ids: i for i, ids in enumerate(zip(references, secondaries, strict=True))}
    flows = displacements[["u", "v"]]
    residuals = []
    for (a, b), (start, c) in product(index_of, repeat=2):
        if start == b and (a, c) in index_of:
            first, second, direct = (
                flows.isel(pair=index_of[ids]).load().to_array().values
                for ids in ((a, b), (b, c), (a, c))
            )
            composed = compose_flows(first, second, outside=np.nan)
            residuals.append(np.hypot(*(composed - direct))[ice])
    return float(np.nanmedian(np.concatenate(residuals))) if residuals else float("nan")


def subsample_pairs(
    velocity: xr.Dataset, reference: xr.Dataset, ice: Mask, counts: list[int], seed: int = 0
) -> pd.DataFrame:
    """Compute the error of mosaics of fewer pairs, for each mosaic method.

    Parameters
    ----------
    velocity : xarray.Dataset
        Velocity of the pairs, in memory, from `gdiv.velocity.mosaic.to_velocity`.
    reference : xarray.Dataset
        ``vx``, ``vy`` of the truth, or of the mosaic of all pairs.
    ice : ndarray of bool, shape (H, W)
        Pixels to compare.
    counts : list of int
        Numbers of pairs.
    seed : int, optional
        Seed of the random choice.

    Returns
    -------
    pandas.DataFrame
        ``pairs`` (number), ``mosaic`` (method) and ``rmse``, the root mean square distance to the
        reference (m/yr), averaged over random subsets, or over all single pairs.
    """
    rng = np.random.default_rng(seed)
    size = velocity.sizes["pair"]
    reference = reference.reindex_like(velocity).transpose(..., "y", "x")
    # The pixels of the ice as one row, without all that the components do not need.
    layers = {
        name: (("pair", "y", "x"), velocity[name].transpose("pair", "y", "x").values[:, None, ice])
        for name in ("vx", "vy", "quality")
    }
    velocity = xr.Dataset(layers, {"years": ("pair", velocity.years.values)})
    vx, vy = reference.vx.values[ice], reference.vy.values[ice]
    rows = []
    for count in counts:
        subsets = np.array([np.sort(rng.permutation(size)[:count]) for _ in range(SUBSETS)])
        if count in (1, size):  # there are no more subsets than these
            subsets = np.arange(size).reshape(-1, count)
        for method in MOSAIC_METHODS:
            errors = []
            for subset in subsets:
                mosaic = combine_pairs(velocity.isel(pair=subset), method)
                distance = np.hypot(mosaic.vx.values - vx, mosaic.vy.values - vy)
                errors.append(np.sqrt(np.nanmean(distance**2)))
            rows.append({"pairs": count, "mosaic": method, "rmse": float(np.mean(errors))})
    return pd.DataFrame(rows)


def with_true_motion(truth: xr.Dataset | None, displacements: xr.Dataset) -> xr.Dataset | None:
    """Replace the displacement of each pair by the true motion.

    Parameters
    ----------
    truth : xarray.Dataset or None
        Truth of the twin, from `gdiv.twin.truth.read_truth`.
    displacements : xarray.Dataset
        ``u``, ``v`` (pixel) with dimensions ``(pair, y, x)`` and the coordinate ``years``.

    Returns
    -------
    xarray.Dataset or None
        `displacements` with the true ``u`` and ``v`` (float32), NaN outside the truth; None
        without truth.
    """
    if truth is None:
        return None
    motions = np.array(true_pairs(truth, displacements), np.float32)
    u, v = displacements.u.copy(data=motions[:, 0]), displacements.v.copy(data=motions[:, 1])
    return displacements.assign(u=u, v=v)
