"""The velocity of the joint recipe on the ground, with errors, flags, notes and years."""

from collections.abc import Mapping

import numpy as np
import pandas as pd
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import counted, listed
from gdiv.imagery.local.own_data import REVERSED, restore_order
from gdiv.velocity.flags import is_trusted
from gdiv.velocity.joint.assessment import judge
from gdiv.velocity.joint.chunks import unit_speed
from gdiv.velocity.joint.frames import SHORT
from gdiv.velocity.joint.reach import MOST as WIDEST
from gdiv.velocity.periods import PERIODS
from gdiv.velocity.products import layer_attributes
from gdiv.velocity.stack.inputs.cells import WINDOW
from gdiv.velocity.stack.inputs.seasons import Span, find_spans, time_coordinates
from gdiv.velocity.stack.large.layout import whole_of
from gdiv.velocity.stack.maps.layers import with_years
from gdiv.velocity.stack.maps.surface import YX, Motion, Surface
from gdiv.velocity.stack.notes import warn_of_notes
from gdiv.velocity.stack.product import with_crs_of
from gdiv.velocity.stack.verdict import give_verdict, shows_motion
from gdiv.velocity.standard_errors import CORRELATION_LENGTH

#: Distance over which errors are alike, pixels: the width of the neighbourhood that votes.
CORRELATED = 6 * WINDOW
#: Scenes below which a map rests on few pairs, and the share of trusted ice that needs no note.
FEW_SCENES, MOST = 8, 0.5
UNTRAINED = (
    "the network misses motion that its labels show; train it for more steps (in a study, the "
    "parameter joint_steps)"
)
#: Attributes of the frames that describe no product.
INTERNAL = ("crs", "has_ground", "is_sound", "written", REVERSED)


def split_years(frames: xr.Dataset) -> dict[int, xr.Dataset]:
    """Select the frames of each year.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`.

    Returns
    -------
    dict
        The frames of two successive summers, by the later year. With pairs of days or weeks, a
        year has one summer.
    """
    return {span[1]: frames.isel(frame=np.isin(frames.season, span)) for span in _spans(frames)}


def _spans(frames: xr.Dataset) -> list[Span]:
    return find_spans(frames.season.values, frames.attrs["interval"] < 1)


def assess_motion(
    frames: xr.Dataset,
    motion: xr.Dataset,
    labels: xr.Dataset | None = None,
    years: Mapping[int, xr.Dataset] | None = None,
) -> xr.Dataset:
    """Compute a joint motion, and give it errors and flags.

    Parameters
    ----------
    frames : xarray.Dataset
        From `prepare_frames`.
    motion : xarray.Dataset
        From `label_frames` or `predict_frames`.
    labels : xarray.Dataset, optional
        The labels of a network's motion. Where the two differ, the errors grow.
    years : dict, optional
        The motion of the frames of each year, by the keys of `split_years`.

    Returns
    -------
    xarray.Dataset
        As from `gdiv.velocity_from_composites`, on the ice. Motion that the frames do not confirm
        has the flag ``filled``, and ice that seems still has ``stationary``.

    Warns
    -----
    UserWarning
        If an assumption fails. The attributes ``verdict`` and ``notes`` keep these texts.
    """
    motion = motion.compute()
    surface = Surface(frames, whole_of(frames.glacier.shape))
    interval = frames.attrs["interval"]

    def to_velocity(judged: Motion) -> xr.Dataset:
        return surface.to_velocity(judged, min(interval, 1), True)

    whole = judge(motion, frames, labels)
    velocity = to_velocity(whole)
    if years:
        spans = [span for span in _spans(frames) if span[1] in years]
        own = (judge(years[last].compute(), frames, motion) for _, last in spans)
        annual = [to_velocity(_within(each, whole)) for each in own]
        velocity = with_years(
            velocity, [each.assign(v_change_error=each.v_error) for each in annual]
        )
        dates, seasons = (np.repeat(frames[n].values, frames["scenes"]) for n in ("time", "season"))
        velocity = velocity.assign_coords(time_coordinates(spans, pd.DatetimeIndex(dates), seasons))
    axes = {axis: (axis, frames[axis].values, layer_attributes(axis)) for axis in YX}
    velocity = velocity.assign_coords(axes)
    described = {name: value for name, value in frames.attrs.items() if name not in INTERNAL}
    notes = _collect_notes(frames, velocity)
    taught = whole if labels is None else judge(labels.compute(), frames)
    if _confirmed(whole) < MOST * _confirmed(taught):
        notes.append(UNTRAINED)
    velocity.attrs = described | {
        PERIODS: len(_spans(frames)),
        CORRELATION_LENGTH: CORRELATED * frames.attrs["spacing"],
        "travel_years": min(interval, 1),
        "verdict": give_verdict(velocity, None),
        "notes": "\n".join(notes),
    }
    warn_of_notes(velocity)
    return with_crs_of(restore_order(velocity, frames), frames)


def _confirmed(motion: Motion) -> int:
    return int((~(motion.filled | motion.stationary | motion.missing)).sum())


def _within(year: Motion, whole: Motion) -> Motion:
    """Flag a year wherever all years together confirm no motion."""
    doubted = (whole.filled | whole.stationary) & ~year.stationary & ~year.missing
    return year._replace(filled=year.filled | doubted)


def _collect_notes(frames: xr.Dataset, velocity: xr.Dataset) -> list[str]:
    notes = str(frames.attrs["notes"]).splitlines()
    if (count := int(frames["scenes"].sum())) < FEW_SCENES:
        notes.append(f"{counted(count, 'scene')} show only a strong texture; add scenes")
    if frames.attrs["interval"] < SHORT:
        notes.append(
            f"the pairs span about {DAYS_PER_YEAR * frames.attrs['interval']:.0f} days, so the "
            "speeds are those of the season, and slow ice is not measured"
        )
    if frames.attrs["reach"] == WIDEST:
        notes.append(
            f"the search ends at {WIDEST * unit_speed(frames):.0f} m/yr, and faster ice would "
            "read too slow; compare with gdiv.velocity_from_stack"
        )
    if not shows_motion(velocity):
        return notes
    trusted = is_trusted(velocity["flags"])
    if (share := trusted[frames.glacier.values].mean()) < MOST:
        notes.append(
            f"{100 * (1 - share):.0f} % of the ice is flagged: it is still, or shows no lasting "
            "texture; add scenes, or use gdiv.velocity_from_stack"
        )
    if "annual_flags" in velocity:
        if trusted.any() and np.median(velocity.v.values[trusted]) < unit_speed(frames):
            notes.append("under a pixel per year, single years read too fast; quote their mean")
        is_weak = is_trusted(velocity.annual_flags).sum((1, 2)) < MOST * trusted.sum()
        if is_weak.any():
            notes.append(
                f"most ice is flagged in {listed(velocity.year.values[is_weak])}: clear pairs are "
                "missing, or the speed differs from the mean, as in a surge; to measure change, "
                "use gdiv.velocity_from_stack"
            )
    return notes
