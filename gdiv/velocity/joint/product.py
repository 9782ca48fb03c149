"""The velocity of the joint recipe on the ground, with errors, flags, notes and years."""

import re
import warnings
from collections.abc import Mapping
from typing import Any

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.errors import listed
from gdiv.imagery.local.own_data import REVERSED, StackError, restore_order
from gdiv.pixels.cells import WINDOW
from gdiv.stack.notes import warn_of_notes
from gdiv.stack.product import with_crs_of
from gdiv.stack.seasons import time_coordinates
from gdiv.stack.verdict import give_verdict
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint.assessment import Estimate, compare, judge
from gdiv.velocity.joint.cautions import collect_notes
from gdiv.velocity.joint.chunks import label_frames
from gdiv.velocity.joint.coarsening import average_cells
from gdiv.velocity.joint.dataset import (
    SCENE,
    Timing,
    date_scenes,
    frame_of_scenes,
    list_spans,
    split_years,
    standardise_frames,
    to_flow,
)
from gdiv.velocity.joint.frames import MAIN, SHORT, list_pairs
from gdiv.velocity.joint.levels import SCALES
from gdiv.velocity.joint.maps import assemble_maps, sample_flags
from gdiv.velocity.joint.rival_costs import rival_variance
from gdiv.velocity.joint.support import CONFIRMED
from gdiv.velocity.joint.years import Year, average_years, compare_years, judge_years
from gdiv.velocity.periods import PERIODS
from gdiv.velocity.standard_errors import CORRELATION_LENGTH

#: Distance over which errors are alike, pixels: the width of the neighbourhood that votes.
CORRELATED = 6 * WINDOW
#: Longest path that a vector follows on all but the fastest of the ice, pixels; and that quantile.
#: A year's path through an icefall would give its speed to the ice above.
MAX_PATH, FASTEST = 12, 0.99
#: Attributes of the frames that describe no product.
INTERNAL = ("crs", "has_ground", "is_sound", "written", REVERSED)
#: Distance up to which two motions are the same, pixels. A trained network is 0.1 or more away.
EQUAL = 0.03
#: Motions or frames by their year.
Maps = Mapping[int, xr.Dataset]


def assess_motion(
    frames: xr.Dataset,
    motion: xr.Dataset,
    labels: xr.Dataset | None = None,
    years: Mapping[int, xr.Dataset] | None = None,
    chunks: int | None = None,
    label_years: xr.Dataset | Mapping[int, xr.Dataset] | None = None,
) -> xr.Dataset:
    """Compute a joint motion, and give it errors and flags.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`.
    motion : xarray.Dataset
        From `label_frames` or `predict_frames`. Only its values count, not its attributes.
    labels : xarray.Dataset, optional
        The labels of a network's motion. Where the two differ, the errors grow. With `years`, the
        labels of each year are solved too, and check those of the network.
    years : dict, optional
        The motion of the frames of each year, by the keys of `split_years`. The map is then
        the mean of the years. Without them, the years of the labels reveal a change of speed: a
        motion that equals the labels becomes their mean, and any other is flagged where it differs.
    chunks : int, optional
        Largest side of a chunk in pixels, for maps that exceed the memory. If the map is larger,
        the result is lazy. Its values are the same.
    label_years : xarray.Dataset or dict, optional
        The labels of each year, as from ``label_frames(frames, by_year=True)``, if they have been
        solved already. With an empty dict, no year is checked, so a change of speed goes unnoticed.

    Returns
    -------
    xarray.Dataset
        ``vx``, ``vy``, ``v``, their errors in m/yr and ``flags``, on the ice. Motion that the
        frames do not confirm has the flag ``filled``, and ice that is measured as still has
        ``stationary``. A vector is the mean over the path of ``travel_years``, which is short if
        some ice is fast.

    Raises
    ------
    StackError
        If `years` has other keys in place of those of `split_years`.

    Warns
    -----
    UserWarning
        If an assumption fails. The attributes ``verdict`` and ``notes`` keep these texts.
    """
    frames = standardise_frames(frames)
    frames["glacier"] = frames.glacier.compute()
    parts = {year: standardise_frames(each) for year, each in split_years(frames).items()}
    measured = [year for year, each in parts.items() if _has_main_pairs(each)]
    years = _select_known(years or {}, parts)
    if label_years is None:
        label_years = {year: label_frames(parts[year]) for year in measured}  # lazy
    elif isinstance(label_years, xr.Dataset):
        label_years = {
            year: label_years.sel(year=year) for year in label_years.year.values.tolist()
        }
    label_years = _select_known(label_years, parts)
    whole, annual, taught = _estimate(frames, parts, measured, motion, labels, years, label_years)

    travel = min(
        _choose_travel(each, frames)
        for each in (whole, *(year.estimate for year in annual.values()))
    )
    stated = {year: each.estimate for year, each in annual.items() if year in years}
    rivals = rival_variance(whole.flow, frames)
    mean, *each_year = (
        each._replace(variance=np.maximum(each.variance, rivals))
        for each in (whole, *stated.values())
    )
    velocity = assemble_maps(frames, mean, each_year, travel, chunks)
    if stated:
        velocity = velocity.assign_coords(_date_years(frames, list(stated)))
    sample = sample_flags(velocity)
    unmeasured = [year for year in parts if year not in measured]
    notes = collect_notes(frames, sample, whole, taught, annual, unmeasured)
    velocity.attrs = _describe(frames, measured) | {
        PERIODS: len(list_spans(frames)),
        CORRELATION_LENGTH: CORRELATED * frames.attrs["spacing"],
        "travel_years": travel,
        "verdict": "" if is_trusted(sample["flags"]).any() else give_verdict(sample, None),
        "notes": "\n".join(notes),
    }
    warn_of_notes(velocity)
    return with_crs_of(restore_order(velocity, frames), frames)


def _select_known(years: Maps, parts: Maps) -> Maps:
    """Keep the years that the frames have; a selection of frames may lack some."""
    if unknown := [year for year in years if year not in parts]:
        fault = f"the frames have the years {listed(parts)}, but not {listed(map(repr, unknown))}"
        if not years.keys() >= parts.keys():
            raise StackError(f"{fault}; use the keys of split_years")
        warnings.warn(f"{fault}, so those are left out", stacklevel=3)
    return {year: years[year] for year in parts if year in years}


def _estimate(
    frames: xr.Dataset,
    parts: Maps,
    measured: list[int],
    motion: xr.Dataset,
    labels: xr.Dataset | None,
    years: Maps,
    label_years: Maps,
) -> tuple[Estimate, dict[int, Year], Estimate | None]:
    """Estimate the mean, the years, and the labels if the motion has any."""
    # 1. Judge the motion that is common to all years, and its labels.
    cells = average_cells(motion, frames)
    common = judge(cells, frames)
    taught = None if labels is None else judge(average_cells(labels, frames), frames)

    # 2. Select the years to judge: the given ones, or all that a mean needs.
    motions = {**label_years, **years}
    has_mean = len(measured) > 1 and motions.keys() >= set(measured)
    chosen = {*years, *measured} if has_mean else set(years)
    parts = {year: part for year, part in parts.items() if year in chosen}

    # 3. If a network and its labels both have years, compare them year by year.
    if has_mean and years and label_years and taught is not None:
        of_labels = judge_years(taught, parts, {**years, **label_years})
        annual = judge_years(common, parts, motions, labels=of_labels)
        mean = average_years(common, [annual[year] for year in measured])
        mean_of_labels = average_years(taught, [of_labels[year] for year in measured])
        return compare(mean, mean_of_labels), compare_years(annual, of_labels), taught

    # 4. Otherwise compare them once, and judge the years by that.
    if taught is not None:
        common = compare(common, taught)
    annual = judge_years(common, parts, motions)
    if not has_mean:
        return common, annual, taught

    # 5. The mean of a motion's own years replaces it. That of other years only doubts it.
    mean = average_years(common, [annual[year] for year in measured])
    is_steady = np.allclose(mean.flow, common.flow, atol=EQUAL)
    if years or (not is_steady and _are_labels(cells, labels, frames)):
        return mean, annual, taught
    doubted = common._replace(trusted=common.trusted & mean.trusted)
    return compare(doubted, mean), annual, taught


def _are_labels(cells: xr.Dataset, labels: xr.Dataset | None, frames: xr.Dataset) -> bool:
    """Check whether a motion in cells equals the labels, whose years may then stand for its own."""
    solved = average_cells(label_frames(frames) if labels is None else labels, frames)
    difference = to_flow(cells, frames) - to_flow(solved, frames)
    return bool(np.nanmean(np.hypot(*difference)) < EQUAL)


def _has_main_pairs(frames: xr.Dataset) -> bool:
    timing = Timing.of(frames)
    return bool(list_pairs(timing.time, timing.geometry, SHORT, MAIN))


def _choose_travel(whole: Estimate, frames: xr.Dataset) -> float:
    """Choose the years for which a vector follows the ice."""
    speeds = np.hypot(*whole.flow[:, whole.support >= CONFIRMED])
    fastest = np.quantile(speeds, FASTEST) if speeds.size else 0
    scale = next((each for each in (1, *SCALES) if fastest * each <= MAX_PATH), SCALES[-1])
    return min(scale * frames.attrs["interval"], 1)


def _date_years(frames: xr.Dataset, years: list[int]) -> Mapping[str, Any]:
    spans = [span for span in list_spans(frames) if span[1] in years]
    dates, seasons = (np.repeat(frames[n].values, frames["scenes"]) for n in ("time", "season"))
    return time_coordinates(spans, pd.DatetimeIndex(dates), seasons)


def _describe(frames: xr.Dataset, measured: list[int]) -> dict[str, object]:
    """Take the attributes of the frames, with the dates of the years that they measure."""
    described = {name: value for name, value in frames.attrs.items() if name not in INTERNAL}
    seasons = [span for span in list_spans(frames) if span[1] in measured] or frames.season.values
    is_used = np.isin(frames.season.values[frame_of_scenes(frames)], seasons)
    if is_used.sum() == len(described["scene_dates"].split()):
        return described
    days = list(date_scenes(frames)[is_used].strftime("%Y-%m-%d"))
    orbits = frames.scene_orbit.values[is_used] if SCENE in frames.dims else [0] * len(days)
    scenes = f"{len(days)} scenes, {min(days)} to {max(days)}"
    return described | {
        "title": re.sub(r"\d+ scenes, \S+ to \S+", scenes, described["title"]),
        "date_start": min(days),
        "date_end": max(days),
        "scene_dates": " ".join(days),
        "relative_orbits": " ".join(str(orbit or "unknown") for orbit in orbits),
    }
