"""The paper's recipe and the joint one in a study: their input, their maps and their scores."""

from collections.abc import Mapping

import pandas as pd
import xarray as xr

from gdiv.checks.stake_comparison import compare_with_surveys
from gdiv.checks.stake_scores import score_matchers
from gdiv.checks.twin_scores import compare_with_truth, score_intervals, true_mosaic
from gdiv.maps.flags import is_trusted
from gdiv.maps.years import REPEATS_LABEL
from gdiv.paper import average_pairs
from gdiv.raft.joint_labels import Labels
from gdiv.study.annual import solve_labels
from gdiv.study.published import CHAIN
from gdiv.study.study import Study
from gdiv.twin.truth import read_truth

#: Scores of `score_maps`, in order.
SCORES = ["rmse", "rmse_low", "rmse_high", "compared", "misfit", "vector_misfit", "unflagged"]


def open_labels(study: Study) -> Labels:
    """Open the stack that notebook 03 has solved, with its registered scenes.

    Notebook 11 removes these scenes at its end; the stack is then solved again.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 03.

    Returns
    -------
    gdiv.raft.joint_labels.Labels
        As from `gdiv.label_frames`.
    """
    study.open("joint-labels")  # so that whatever is made of them follows their changes
    return solve_labels(study)


def save_mosaics(study: Study) -> None:
    """Average the validation pairs of the paper's solver and of its network, and save both maps.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 05.
    """
    for name in CHAIN:
        study.save(f"mosaic-{name}", average_pairs(study.open(f"displacement-{name}")).compute())


def score_maps(study: Study, maps: Mapping[str, xr.Dataset]) -> pd.DataFrame:
    """Score some maps and zero motion on all ice, and at the stakes of the validation year.

    Flagged vectors count, and a gap counts as no motion.

    Parameters
    ----------
    study : gdiv.study.study.Study
        The study.
    maps : mapping of str to xarray.Dataset
        Velocities; of one with years, the mean counts. Maps of one window of the study are scored
        there.

    Returns
    -------
    pandas.DataFrame
        For each map: its ``rmse`` with a 95 % interval if the truth is known, its ``misfit`` and
        ``vector_misfit`` at the ``compared`` stakes (m/yr), and, if it has flags, the
        ``unflagged`` part of the ice.
    """
    whole = with_zero_motion(maps)
    surveys = study._select_stakes().surveys
    year, crs = study.glacier.years.validation[-1], study.glacier.crs
    at_stakes = pd.concat(
        compare_with_surveys(_select_scored(each), surveys, year, crs).assign(matcher=name)
        for name, each in whole.items()
    )
    scores = score_matchers(at_stakes).reindex(index=list(whole), columns=SCORES).astype(float)
    scores.update(score_ice(study, whole))
    return scores


def _select_scored(velocity: xr.Dataset) -> xr.Dataset:
    return velocity[[name for name in ("vx", "vy", REPEATS_LABEL) if name in velocity]].compute()


def with_zero_motion(maps: Mapping[str, xr.Dataset]) -> dict[str, xr.Dataset]:
    """Load the vectors of some maps with zero in their gaps, after a map of no motion at all."""
    whole = {
        name: each.assign(each[["vx", "vy"]].compute().fillna(0)) for name, each in maps.items()
    }
    return {"zero": xr.zeros_like(next(iter(whole.values()))[["vx", "vy"]]), **whole}


def score_ice(study: Study, maps: Mapping[str, xr.Dataset]) -> pd.DataFrame:
    """Score maps of one window against any truth, and find the ``unflagged`` part of their ice."""
    masks, first = study.open("masks").load(), next(iter(maps.values()))
    truth = read_truth(study.companions, masks)
    if first.vx.shape != masks.glacier.shape:
        masks = masks.sel(y=first.y.values, x=first.x.values)
        truth = truth and truth.sel(y=masks.y.values, x=masks.x.values)
    ice = masks.glacier.values
    rows: list[dict[str, float]] = []
    for each in maps.values():
        row = {}
        if "flags" in each:
            row["unflagged"] = float(is_trusted(each["flags"].compute())[ice].mean())
        if REPEATS_LABEL in each:
            row["repeated"] = float(each[REPEATS_LABEL].values[ice].mean())
        if truth is not None:
            inputs = _select_scored(each), true_mosaic(each, truth), ice
            row |= compare_with_truth(*inputs) | score_intervals(*inputs)
        rows.append(row)
    return pd.DataFrame(rows, list(maps), dtype=float)
