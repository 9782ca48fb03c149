"""The scores of a study's maps, in the one form that notebooks, terminal and page state."""

from collections.abc import Mapping

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.checks.sites import average_residuals, compare_with_sites
from gdiv.checks.swiss_references import GROUPS
from gdiv.checks.twin_scores import compare_with_truth, score_intervals, true_mosaic
from gdiv.figures.method_names import method_label
from gdiv.maps.flags import is_trusted
from gdiv.maps.years import REPEATS_LABEL
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth

#: Heading, unit and meaning of each score, in the order of the tables.
SCORES = {
    "at_stakes": (
        "error at stakes",
        "m/yr",
        "mean error at the stakes; of vectors if they have a direction",
    ),
    "tongue": ("lower sites", "m/yr", "the same at the lower sites"),
    "firn": ("upper sites", "m/yr", "the same at the upper sites"),
    "test": ("test sites", "m/yr", "the same at the sites on which nothing was chosen"),
    "rmse": ("RMSE", "m/yr", "root mean square error against the truth, on all ice"),
    "unseen": (
        "match with unseen scenes",
        "",
        "correlation with the moving texture of scenes that were held out",
    ),
    "on_ground": (
        "speed on stable ground",
        "m/yr",
        "mean speed on ground that was declared to be ice",
    ),
    "unflagged": ("without a flag", "%", "fraction of the ice without a flag"),
    "repeated": (
        "repeats its labels",
        "%",
        "fraction of the ice on which the map repeats its labels",
    ),
    "own_at_stakes": (
        "at stakes without that ice",
        "m/yr",
        "mean error at the stakes without that ice",
    ),
    "own_rmse": ("RMSE without that ice", "m/yr", "RMSE without that ice"),
}
#: Factor and format of the numbers of each unit.
FORMATS = {"m/yr": (1, "z.1f"), "": (1, "z.2f"), "%": (100, ".0f")}


def score_maps(study: Study, maps: Mapping[str, xr.Dataset]) -> pd.DataFrame:
    """Score some maps and zero motion at the stakes, and against the truth of a twin.

    A method must not gain by leaving out difficult ice, so flagged vectors count, and a gap counts
    as no motion.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has its ``masks``.
    maps : mapping of str to xarray.Dataset
        Mean velocities of all years, of the whole grid or all of one window.

    Returns
    -------
    pandas.DataFrame
        One row per map, with those scores that this glacier allows: the mean error ``at_stakes``
        and the ``rmse`` (m/yr), their 95 % intervals from ``_low`` to ``_high``, and the
        ``unflagged`` part of the ice. The Rhone Glacier also has the errors at its lower sites
        (``tongue``), its upper ones (``firn``) and its ``test`` sites. If a network has
        ``repeated`` its labels on some ice, ``own_at_stakes`` and ``own_rmse`` leave that ice out.
    """
    first = next(iter(maps.values()))
    masks, sites = study.open("masks").sel(y=first.y.values, x=first.x.values), study.sites()
    ice, truth = masks.glacier.values, read_truth(study.site.beside, masks)
    rows = {}
    for name, whole in {"zero": xr.zeros_like(first[["vx", "vy"]]), **maps}.items():
        kept = [each for each in ("vx", "vy", "v_error", REPEATS_LABEL) if each in whole]
        velocity = whole[kept].compute().assign_attrs(whole.attrs)
        velocity = velocity.assign(velocity[["vx", "vy"]].fillna(0))

        compared = compare_with_sites(velocity, sites, study.glacier.crs)
        row = average_residuals(compared.residual, GROUPS.get(study.site.key, {}))
        if truth is not None:
            against = velocity, true_mosaic(velocity, truth), ice
            row |= compare_with_truth(*against) | score_intervals(*against)
        if "flags" in whole:
            row["unflagged"] = float(is_trusted(whole["flags"].compute())[ice].mean())
        if REPEATS_LABEL in velocity and velocity[REPEATS_LABEL].values[ice].any():
            row["repeated"] = float(velocity[REPEATS_LABEL].values[ice].mean())
            row["own_at_stakes"] = compared.residual[compared[REPEATS_LABEL] == 0].mean()
        else:  # the other columns suffice
            row |= {"repeated": np.nan, "own_rmse": np.nan}
        rows[name] = row
    columns = [score + end for score in SCORES for end in ("", "_low", "_high")]
    table = pd.DataFrame(rows, dtype=float).T.reindex(columns=columns)
    return table.dropna(axis=1, how="all").rename_axis("method")


def format_scores(scores: pd.DataFrame) -> pd.DataFrame:
    """Round some scores, and give them their headings, units and intervals.

    Parameters
    ----------
    scores : pandas.DataFrame
        From `gdiv.score_maps`, perhaps with the columns ``unseen`` and ``on_ground``.

    Returns
    -------
    pandas.DataFrame
        Text, without the scores that no map has.
    """
    columns = {}
    for score, (heading, unit, _) in SCORES.items():
        if score in scores and scores[score].notna().any():
            ends = scores.reindex(columns=[score, f"{score}_low", f"{score}_high"]).to_numpy(float)
            columns[f"{heading} ({unit})" if unit else heading] = [
                _format(unit, *row) for row in ends
            ]
    return pd.DataFrame(columns, [method_label(str(name)) for name in scores.index])


def _format(unit: str, value: float, low: float, high: float) -> str:
    factor, form = FORMATS[unit]
    if np.isnan(value):
        return "–"
    interval = "" if np.isnan(low) else f" ({factor * low:{form}} to {factor * high:{form}})"
    return f"{factor * value:{form}}{interval}"
