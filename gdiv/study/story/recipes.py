"""The paper's recipe and the joint one in a study: their input, their maps and their scores."""

from collections.abc import Mapping

import pandas as pd
import xarray as xr

from gdiv.imagery.clouds import with_masks
from gdiv.study.published import CHAIN, JOINT
from gdiv.study.study import Study
from gdiv.study.useful_scenes import open_masks, open_useful
from gdiv.twin.truth import read_truth
from gdiv.validation.comparison import add_errors_to_all, compare_all_with_stakes
from gdiv.validation.mosaics import compare_with_truth, score_intervals, true_mosaic
from gdiv.validation.stakes import score_matchers
from gdiv.velocity.chain import average_pairs
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint.contradiction import flag_contradicted
from gdiv.velocity.mosaic import combine_displacements

#: Scores of `score_maps`, in order.
SCORES = ["rmse", "rmse_low", "rmse_high", "compared", "misfit", "vector_misfit", "unflagged"]


def open_scenes(study: Study, every: bool = False) -> xr.Dataset:
    """Open the cube of a study with all that the joint recipe can use.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 02.
    every : bool, optional
        Take every scene that shows some of the ice, as the stack does. Otherwise the cube has only
        the clear scenes of the paper's recipe.

    Returns
    -------
    xarray.Dataset
        The lazy cube with its masks, processing baselines and, if known, the ``elevation``.
    """
    masks = open_masks(study)
    if every and (useful := open_useful(study, masks, "the joint recipe", colours=False)):
        return useful
    cube = with_masks(study.open("cube"), masks)
    used = study.open("scenes").query("verdict == 'use'").set_index("id")
    baselines = pd.to_numeric(used.baseline[cube.scene.values.tolist()], errors="coerce")
    cube = cube.assign_coords(baseline=("scene", baselines.to_numpy(float)))
    return cube.assign_attrs(crs=study.glacier.crs)


def save_mosaics(study: Study) -> None:
    """Average the pairs of the paper's recipe and of every matcher, and save each with its errors.

    Vectors that the joint labels contradict get the flag ``pairs_disagree``.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study that has the results of notebook 05.
    """
    masks, years = study.open("masks").load(), study.glacier.years
    mosaics, seasons = {}, {}
    for title in list_mosaics(study):
        name, _, kind = title.partition(", ")
        pairs = study.open(f"displacement-{name}")
        if name in CHAIN:
            mosaics[title] = average_pairs(pairs, study.profile.chain)
        else:
            kind = kind or "robust"
            mosaics[title] = combine_displacements(pairs, kind)  # type: ignore[arg-type]
    if study.profile.matchers and years.train != years.validation:
        seasons["horn-schunck"] = combine_displacements(study.open("labels"))
        seasons["dis"] = combine_displacements(study.open("displacement-second-season"))
    labels = study.open(f"mosaic-{JOINT[0]}")
    ground = masks.glacier.values, masks.stable.values
    for title, mosaic in add_errors_to_all(mosaics, seasons, *ground):
        study.save(f"mosaic-{title.replace(', ', '-')}", flag_contradicted(mosaic, labels))
        del mosaic  # a large one takes a gigabyte, which the next one needs


def list_mosaics(study: Study) -> list[str]:
    """Title the mosaics of pairs; two matchers also have their median and their mean."""
    if not study.profile.matchers:
        return list(CHAIN)
    plain = [f"{name}, {kind}" for name in ("horn-schunck", "raft") for kind in ("median", "mean")]
    return ["zero", *study.profile.matchers, *plain, *CHAIN]


def score_maps(study: Study, maps: Mapping[str, xr.Dataset]) -> pd.DataFrame:
    """Score some maps and zero motion on all ice, and at the stakes of the validation year.

    Flagged vectors count, and a gap counts as no motion.

    Parameters
    ----------
    study : gdiv.study.study.Study
        The study.
    maps : mapping of str to xarray.Dataset
        Velocities with flags; of one with years, the mean counts. Maps of one window of the
        study are scored there.

    Returns
    -------
    pandas.DataFrame
        For each map: its ``rmse`` with a 95 % interval if the truth is known, its ``misfit`` and
        ``vector_misfit`` at the ``compared`` stakes (m/yr), and the ``unflagged`` part of the ice.
    """
    whole = with_zero_motion(maps)
    vectors = {name: each[["vx", "vy"]] for name, each in whole.items()}
    year, crs = study.glacier.years.validation[-1], study.glacier.crs
    at_stakes = compare_all_with_stakes(vectors, study._select_stakes().surveys, year, crs)
    scores = score_matchers(at_stakes).reindex(index=list(whole), columns=SCORES).astype(float)
    scores.update(score_ice(study, whole))
    return scores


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
        if truth is not None:
            inputs = each[["vx", "vy"]], true_mosaic(each, truth), ice
            row |= compare_with_truth(*inputs) | score_intervals(*inputs)
        rows.append(row)
    return pd.DataFrame(rows, list(maps), dtype=float)
