"""The paper's recipe in every year of a study, so that it has the same period as the joint one."""

import numpy as np
import pandas as pd
import xarray as xr

from gdiv import paper
from gdiv.raft.pair_maps import predict_pairs
from gdiv.study.costs import LARGE
from gdiv.study.published import CHAIN
from gdiv.study.study import Study

SOLVER, NETWORK = CHAIN
#: Least side of the tiles that the network maps, as in notebook 05. Smaller ones are mostly halo.
MIN_TILE = 128
HALF_YEAR = np.timedelta64(183, "D")


def list_years(study: Study) -> dict[int, pd.DataFrame]:
    """List the pairs of each year, by its later season. A pair of several sets counts once."""
    pairs = study.open("pairs")
    if _is_large(study):
        pairs = pairs[pairs.set == "validation"]
    validation_first = pairs.sort_values(
        "set", key=lambda name: name != "validation", kind="stable"
    )
    distinct = validation_first.drop_duplicates(["reference", "secondary"])
    years: dict[int, pd.DataFrame] = {}
    for _, own in distinct.groupby("set", sort=False):
        last = own.secondary_date.max()  # substitutes are of other years than their set
        year = study.glacier.season.year_of(last.date()) or last.year
        years.setdefault(year, own.reset_index(drop=True))
    return dict(sorted(years.items()))


def _is_large(study: Study) -> bool:
    """Check whether further years would take hours, for a map that is only a comparison."""
    return study.grid.width * study.grid.height > LARGE


def name_result(method: str, year: int, pairs: pd.DataFrame) -> str:
    """Name the displacement of a year; two sets have already been matched under other names."""
    if pairs.set[0] == "validation":
        return f"displacement-{method}"
    if pairs.set[0] == "train" and method == SOLVER:
        return "paper-labels"
    return f"year-{year}-{method}"


def match_other_years(study: Study) -> None:
    """Apply the paper's solver and network to the pairs of all years but that of the validation.

    Parameters
    ----------
    study : gdiv.study.study.Study
        Study with the settings of its ``weights``.
    """
    if _is_large(study):
        print("note: on a glacier of this size, the paper's recipe maps only the validation year")
        return
    cube, steps = study.open("cube"), study.profile.chain
    ice = study.open("masks").glacier.values
    images = paper.prepare_images(cube, ice, steps)
    tile = max(study.profile.tile, MIN_TILE)
    for year, pairs in list_years(study).items():
        if pairs.set[0] == "validation":
            continue
        if pairs.set[0] == "train":  # notebook 03 has screened and solved these
            clear = select_matched(pairs, study.open("paper-labels"))
        else:
            clear = paper.screen_pairs(cube, ice, pairs, steps)
            solved = paper.label_pairs(images, clear, steps)
            study.save(name_result(SOLVER, year, pairs), solved)
        predicted = predict_pairs(images, clear, steps, study.open("weights"), tile)
        study.save(name_result(NETWORK, year, pairs), predicted)


def select_matched(pairs: pd.DataFrame, matched: xr.Dataset) -> pd.DataFrame:
    """Select the pairs that the paper's recipe has kept; all, if it has kept none of them."""
    kept = zip(matched.reference.values.tolist(), matched.secondary.values.tolist(), strict=True)
    is_kept = pairs.set_index(["reference", "secondary"]).index.isin(list(kept))
    return pairs[is_kept].reset_index(drop=True) if is_kept.any() else pairs


def open_years(study: Study, method: str) -> dict[int, xr.Dataset]:
    """Open the displacement of each year."""
    years = {}
    for year, pairs in list_years(study).items():
        name = name_result(method, year, pairs)
        matched = study.open(name)
        years[year] = _select_year(matched, pairs) if name == "paper-labels" else matched
    return years


def _select_year(labels: xr.Dataset, pairs: pd.DataFrame) -> xr.Dataset:
    """Select the labels of the year of some pairs, in case the network learns from all years."""
    distances = abs(labels.secondary_date.values[:, None] - pairs.secondary_date.to_numpy()).min(1)
    return labels.isel(pair=distances < distances.min() + HALF_YEAR)


def average_years(mosaics: list[xr.Dataset]) -> xr.Dataset:
    """Average the ``vx`` and ``vy`` of some years with equal weights, lazily."""
    components = [each[["vx", "vy"]].reset_coords(drop=True) for each in mosaics]
    mean = xr.concat(components, "year").mean("year")
    return mean.assign(v=np.hypot(mean.vx, mean.vy)).assign_attrs(
        first_date=min(each.attrs["first_date"] for each in mosaics),
        last_date=max(each.attrs["last_date"] for each in mosaics),
        longest_years=max(each.attrs["longest_years"] for each in mosaics),
    )
