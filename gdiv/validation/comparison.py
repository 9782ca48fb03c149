"""Compare the mosaics of several matchers: errors, stakes, checks, ITS_LIVE."""

from collections.abc import Iterator, Mapping
from typing import Any

import geopandas as gpd
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.catalog import Glacier
from gdiv.images.arrays import Mask
from gdiv.validation import itslive
from gdiv.validation.mosaics import check_mosaic, compare_with_truth, score_intervals, true_mosaic
from gdiv.validation.stakes import compare_with_stakes
from gdiv.velocity.mosaic import combine_displacements
from gdiv.velocity.standard_errors import add_errors, error_of_mean

Mosaics = Mapping[str, xr.Dataset]
#: Methods with correlated errors, which must not be used to check each other: RAFT starts from
#: Horn-Schunck.
RELATED = ("horn-schunck", "raft")
#: Variables that comparisons need, a third of a mosaic.
COMPONENTS = ["vx", "vy", "vx_error", "vy_error"]
#: Variables that take time to read, and that an unfiltered mosaic without errors does not need.
ERRORS = ["sigma_u", "sigma_v", "match_error"]
#: Options of `combine_displacements` that keep every vector.
UNFILTERED: dict[str, Any] = {"min_quality": 0, "max_error": None}


def add_errors_to_all(
    mosaics: Mosaics, seasons: Mosaics, ice: Mask, stable: Mask
) -> Iterator[tuple[str, xr.Dataset]]:
    """Add errors to mosaics one by one, checked by mosaics of another season pair.

    Errors of a single method would cancel in the comparison of two seasons. Horn-Schunck and RAFT,
    which starts from it, are therefore compared with DIS, and every other matcher with
    Horn-Schunck.

    Parameters
    ----------
    mosaics : mapping of str to xarray.Dataset
        Mosaics by matcher, usually lazy, because those of a large scene do not fit into memory
        together. The key may include the kind of mosaic after a comma.
    seasons : mapping of str to xarray.Dataset
        Mosaics of the other season pair, for ``"horn-schunck"`` and ``"dis"``; empty if there is
        none.
    ice, stable : ndarray of bool, shape (H, W)
        Ice and stable ground.

    Yields
    ------
    name : str
        Key of the mosaic.
    mosaic : xarray.Dataset
        The mosaic in memory, with errors from `gdiv.add_errors`.
    """
    checks = {
        name: add_errors(season, ice, stable)[COMPONENTS].reset_coords(drop=True)
        for name, season in seasons.items()
    }
    for name, mosaic in mosaics.items():
        other = "dis" if name.startswith(RELATED) else "horn-schunck"
        yield name, add_errors(mosaic, ice, stable, checks.get(other))


def with_truth(mosaics: Mosaics, truth: xr.Dataset | None) -> Mosaics:
    """Add the true velocity to mosaics, for figures.

    Parameters
    ----------
    mosaics : mapping of str to xarray.Dataset
        Mosaics of the same pairs by matcher.
    truth : xarray.Dataset or None
        Truth of a twin, from `gdiv.twin.truth.read_truth`.

    Returns
    -------
    mapping of str to xarray.Dataset
        The mosaics and, under ``"truth"``, the true velocity for their dates, if it is known.
    """
    if truth is None:
        return mosaics
    return {**mosaics, "truth": true_mosaic(next(iter(mosaics.values())), truth)}


def compare_all_with_stakes(
    mosaics: Mosaics, stakes: gpd.GeoDataFrame, year: int, crs: int | str
) -> pd.DataFrame:
    """Compare each mosaic with the stakes, using `gdiv.compare_with_stakes`.

    Parameters
    ----------
    mosaics : mapping of str to xarray.Dataset
        Mosaics by matcher.
    stakes : geopandas.GeoDataFrame
        Stakes with ``name``, ``year`` and ``speed``.
    year : int
        Year of the second survey.
    crs : int or str
        EPSG code of the mosaics.

    Returns
    -------
    pandas.DataFrame
        One table for all mosaics, with the column ``matcher``.
    """
    tables = [
        compare_with_stakes(mosaic, stakes, year, crs).assign(matcher=name)
        for name, mosaic in mosaics.items()
    ]
    return pd.concat(tables)


def check_all(
    mosaics: Mosaics, truth: xr.Dataset | None, ice: Mask, stable: Mask, stakes: pd.DataFrame
) -> pd.DataFrame:
    """Validate each mosaic with every available reference.

    Parameters
    ----------
    mosaics : mapping of str to xarray.Dataset
        Mosaics with errors.
    truth : xarray.Dataset or None
        Truth of a twin.
    ice, stable : ndarray of bool, shape (H, W)
        Ice and stable ground.
    stakes : pandas.DataFrame
        From `compare_all_with_stakes`.

    Returns
    -------
    pandas.DataFrame
        One row per mosaic, NaN where the reference is absent. Scores of `gdiv.compare_with_truth`
        and ``covered``, the fraction of true errors on ice within one sigma; 95 % intervals
        (``_low``, ``_high``) of ``rmse``, ``along`` and ``covered``; scores of stable ground, with
        ``glaft`` (m/yr); and ``stakes``, the mean absolute difference from the stakes (m/yr).
    """
    rows = {}
    for name, mosaic in mosaics.items():
        loaded = mosaic[COMPONENTS].compute()
        rows[name] = check_mosaic(loaded, truth, ice, stable, stakes[stakes.matcher == name])
    return pd.DataFrame(rows).T


def score_all_ice(displacements: Mosaics, truth: xr.Dataset | None, ice: Mask) -> pd.DataFrame:
    """Score each matcher without any filter, so that all are compared on the same ice.

    Parameters
    ----------
    displacements : mapping of str to xarray.Dataset
        Displacement of the same pairs by matcher.
    truth : xarray.Dataset or None
        Truth of a twin.
    ice : ndarray of bool, shape (H, W)
        Ice.

    Returns
    -------
    pandas.DataFrame
        One row per matcher: ``rmse_all`` of its robust mosaic (m/yr) with the ends of its 95 %
        interval, and ``valid_all``, the fraction of the ice with a vector; no columns without a
        truth.
    """
    if truth is None:
        return pd.DataFrame(index=list(displacements))
    rows = {}
    for name, displacement in displacements.items():
        vectors = displacement.drop_vars(ERRORS, errors="ignore")
        on_ice = vectors.assign(u=vectors.u.where(xr.DataArray(ice, dims=("y", "x"))))
        mosaic = combine_displacements(on_ice, **UNFILTERED)[["vx", "vy"]].compute()
        reference = true_mosaic(mosaic, truth)
        scores = compare_with_truth(mosaic, reference, ice)
        scores |= score_intervals(mosaic, reference, ice)
        rows[name] = {f"rmse_all{end}": scores[f"rmse{end}"] for end in ("", "_low", "_high")}
        rows[name]["valid_all"] = scores["valid"]
    return pd.DataFrame(rows).T


def compare_all_with_itslive(
    mosaics: Mosaics, glacier: Glacier, pairs: pd.DataFrame, ice: Mask, **addresses: str
) -> pd.DataFrame:
    """Compare each mosaic with ITS_LIVE for the same period.

    Parameters
    ----------
    mosaics : mapping of str to xarray.Dataset
        Mosaics by matcher.
    glacier : gdiv.catalog.Glacier
        Glacier with the box and the projection.
    pairs : pandas.DataFrame
        Pairs of the mosaics, which define the time interval.
    ice : ndarray of bool, shape (H, W)
        Pixels to compare.
    **addresses : str
        ``catalog`` and ``stac``, as for `gdiv.validation.itslive.find_cube`.

    Returns
    -------
    pandas.DataFrame
        One row per mosaic, with statistics of its difference from ITS_LIVE (m/yr): ``itslive``, the
        median length; ``itslive_bias``, the length of the median vector; ``itslive_nmad``, the NMAD
        of both components. No columns if ITS_LIVE cannot be reached or has no velocities there.
    """
    theirs = itslive.load_velocity(glacier, pairs, **addresses)
    if theirs is None:
        return pd.DataFrame(index=list(mosaics))
    rows = {
        name: itslive.compare_velocities(mosaic, theirs, glacier.crs, ice)
        for name, mosaic in mosaics.items()
    }
    return pd.DataFrame(rows).T


def summarise_mosaic(mosaic: xr.Dataset) -> dict[str, float]:
    """Summarise a mosaic: its speed, and the error of its mean.

    Parameters
    ----------
    mosaic : xarray.Dataset
        Mosaic with errors, from `gdiv.add_errors`, and with its speed ``v`` (m/yr); NaN off ice.

    Returns
    -------
    dict
        Median ``speed`` (m/yr), also as ``px_per_day``; ``correlation_length`` of the errors (m);
        ``mean_error`` and its systematic part ``mean_error_systematic`` (m/yr), from
        `gdiv.velocity.standard_errors.error_of_mean`; and ``season_change`` in percent, NaN
        without a second season pair.
    """
    spacing = abs(float(mosaic.x[1] - mosaic.x[0]))
    median = float(mosaic.v.median())
    length = mosaic.attrs.get("correlation_length", float("nan"))
    mean_error = error_of_mean(mosaic.v_error.values, spacing, length)
    return {
        "speed": median,
        "px_per_day": median / DAYS_PER_YEAR / spacing,
        "correlation_length": length,
        "mean_error": mean_error.total,
        "mean_error_systematic": mean_error.systematic,
        "season_change": 100 * mosaic.attrs.get("season_change", float("nan")),
    }
