"""Adapters of the displacements, mosaics, errors and scores of version 0.1.0."""

from itertools import pairwise
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr

from gdiv.images.arrays import Image, Mask
from gdiv.images.statistics import nmad, pool_components
from gdiv.old_names.imagery import to_coordinates
from gdiv.old_names.matching import convert_options
from gdiv.validation import mosaics as validation, pairs as scores
from gdiv.validation.reliability import observed_coverage
from gdiv.validation.stakes import compare_with_stakes, sample_series
from gdiv.velocity import (
    chain,
    displacement,
    mosaic as annual,
    standard_errors,
)
from gdiv.velocity.filters import stable_ground_velocity
from gdiv.velocity.standard_errors import MIN_SPREAD_PAIRS, add_errors

#: Classes of the spread of the pairs in `repeat_error`, and the pixels that each needs.
CLASSES = 10
MIN_PIXELS = 20


def match_pairs(
    cube: xr.Dataset,
    pairs: pd.DataFrame,
    stable: Mask,
    matcher: str,
    network: Any = None,
    **options: Any,
) -> xr.Dataset:
    """Match every pair lazily."""
    given = convert_options(matcher, network, **options)
    return displacement.match_pairs(cube, pairs, stable, matcher, **given)


def training_arrays(cube: xr.Dataset, labels: xr.Dataset, where: Mask) -> tuple[Any, ...]:
    """Load the images, the scenes of each pair and the labels."""
    return chain.training_arrays(cube, to_coordinates(labels), where)


def rows_at_once(velocity: xr.Dataset) -> int:
    """Compute the number of rows of all pairs to combine at once."""
    return annual.rows_at_once(velocity.sizes["x"], velocity.sizes["pair"])


def fewer_pairs(
    velocity: xr.Dataset,
    reference: xr.Dataset,
    ice: Mask,
    counts: list[int],
    draws: int = 3,
    seed: int = 0,
) -> pd.DataFrame:
    """Compute the error of mosaics of fewer pairs, as the mean of `draws` random subsets."""
    rng = np.random.default_rng(seed)
    rows = []
    for count in counts:
        subsets = [np.sort(rng.permutation(velocity.sizes["pair"])[:count]) for _ in range(draws)]
        for method in annual.MOSAIC_METHODS:
            mosaics = [annual.combine_pairs(velocity.isel(pair=each), method) for each in subsets]
            errors = [validation.compare_with_truth(m, reference, ice)["rmse"] for m in mosaics]
            rows.append({"pairs": count, "mosaic": method, "rmse": float(np.mean(errors))})
    return pd.DataFrame(rows)


def add_error(
    mosaic: xr.Dataset,
    ice: Mask,
    stable: Mask,
    repeat: xr.Dataset | None = None,
    own: Image | float = 0.0,
) -> xr.Dataset:
    """Add errors by today's method; `own` is the error of `repeat`, m/yr."""
    if repeat is not None:
        error = (("y", "x"), np.broadcast_to(own, repeat.vx.shape))
        repeat = repeat.assign(vx_error=error, vy_error=error)
    return add_errors(mosaic, ice, stable, repeat).drop_vars("flags")


def repeat_error(first: xr.Dataset, second: xr.Dataset, where: Mask) -> Image:
    """Estimate the error of `second` from its difference to `first`, by the spread of its pairs."""
    known = second[["spread_x", "spread_y"]].where(second["count"] >= MIN_SPREAD_PAIRS).compute()
    filled = known.fillna(known.median()).fillna(0)
    spread = np.hypot(filled.spread_x.values, filled.spread_y.values)
    x, y = ((first[name] - second[name]).values for name in ("vx", "vy"))
    valid = where & np.isfinite(x)
    if valid.sum() < MIN_PIXELS * CLASSES:
        return np.full(spread.shape, np.nan)
    edges = np.quantile(spread[valid], np.linspace(0, 1, CLASSES + 1))
    classes = [valid & (spread >= low) & (spread <= high) for low, high in pairwise(edges)]
    middles = [np.median(spread[each]) for each in classes]
    errors = [float(pool_components(nmad(x[each], 0), nmad(y[each], 0))) for each in classes]
    return np.interp(spread, middles, errors) / np.sqrt(2)


def correlation_length(errors: xr.Dataset, where: Mask, farthest: int = 60) -> float:
    """Compute the correlation length in metres, up to `farthest` pixels."""
    every = slice(None, None, -(-farthest // standard_errors.MAX_LAG))
    length = standard_errors.correlation_length(errors.isel(x=every, y=every), where[every, every])
    return float(np.minimum(length, farthest * abs(float(errors.x[1] - errors.x[0]))))


def error_of_mean(sigma: Image, spacing: float, length: float) -> float:
    """Compute the error of a mean if no part of the errors is common to all pixels."""
    return standard_errors.error_of_mean(sigma, spacing, length).random / np.sqrt(
        1 - standard_errors.COMMON
    )


def closure(displacements: xr.Dataset, ice: Mask) -> float:
    """Compute the median closure error of triplets, in pixels."""
    return scores.triplet_closure(to_coordinates(displacements), ice)


def score_pairs(
    displacements: xr.Dataset, motions: Any, ice: Mask, stable: Mask
) -> dict[str, float]:
    """Score single pairs; the displacements already have the statistics of `stable`."""
    scored = scores.score_pairs(to_coordinates(displacements), motions, ice)
    kept = ("error", "along", "bias", "nmad", "closure", "quality")
    return {name: scored[name] for name in kept} | {"coverage": scored["valid"]}


def off_ice(velocity: xr.Dataset, stable: Mask) -> dict[str, float]:
    """Compute the bias, the spread and GLAFT's measure on stable ground, m/yr."""
    glaft = validation.glaft_metric(velocity, stable)
    return stable_ground_velocity(velocity, stable) | {"glaft": glaft}


def reliability(mosaic: xr.Dataset, truth: xr.Dataset | None, ice: Mask) -> pd.DataFrame:
    """Compare the observed with the nominal coverage, by class of speed."""
    table = observed_coverage(mosaic, truth, ice)
    return table.assign(speed=table.speed.str.replace(r"(.*) and above", r"from \1", regex=True))


def at_stakes(velocity: xr.Dataset, stakes: gpd.GeoDataFrame, year: int, epsg: int) -> pd.DataFrame:
    """Compare a mosaic with the stakes of one year."""
    table = compare_with_stakes(velocity, stakes, year, epsg)
    return table[["name", "measured", "estimated", "difference"]]


def series_at_stakes(series: xr.Dataset, stakes: gpd.GeoDataFrame, epsg: int) -> pd.DataFrame:
    """Sample the time series of speed at each stake."""
    return sample_series(series.assign(error=series.vx), stakes, epsg).drop(columns="error")
