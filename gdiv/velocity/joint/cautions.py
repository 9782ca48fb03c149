"""Say where the assumptions of a joint map fail, and what its speeds mean."""

from collections.abc import Iterator, Mapping

import numpy as np
import xarray as xr

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import counted, listed
from gdiv.pixels.arrays import Mask
from gdiv.velocity.flags import has_flag, is_trusted
from gdiv.velocity.joint.assessment import DOUBTS, Estimate
from gdiv.velocity.joint.dataset import Timing, unit_speed
from gdiv.velocity.joint.frames import SHORT
from gdiv.velocity.joint.years import Year

#: Scenes below which a map rests on few pairs.
FEW_SCENES = 8
#: Share of the ice that must be trusted for a map or a year to need no note.
MIN_TRUSTED_SHARE = 0.5
#: Share of the ice from which a departure of a year is named.
UNSTEADY = 0.05
#: Reason for each flag, as worded in a note. Ice with several flags counts under the first.
REASONS = {
    "stationary": "is too slow to measure",
    "filled": "shows no lasting texture",
    "no_vector": "is hidden in every pair",
    "uncertain": "has a large error",
    "against_slope": "seems to flow uphill",
}
UNTRAINED = (
    "the network misses motion that its labels show; train it for more steps (in a study, the "
    "parameter joint_steps, which the profile smoke keeps very low)"
)


def collect_notes(
    frames: xr.Dataset,
    velocity: xr.Dataset,
    whole: Estimate,
    labels: Estimate | None,
    years: Mapping[int, Year],
    unmeasured: list[int],
) -> list[str]:
    """List the notes of a map, given a sample of it, its estimates and the years without a pair."""
    notes = [*str(frames.attrs["notes"]).splitlines(), *_describe_pairs(frames, whole)]
    least = UNSTEADY * whole.mapped.sum()
    if unmeasured:
        notes.append(f"no pair measures {listed(unmeasured)}, so the mean leaves that time out")
    if is_trusted(velocity["flags"]).any():
        notes += _describe_flags(frames, velocity)
        if unsteady := [year for year, each in years.items() if each.departs.sum() > least]:
            notes.append(
                f"the flow is not steady in {listed(unsteady)}, as in a surge; the map is the mean "
                "of very different years, so use the years with their flags"
            )
    if stopped := [year for year, each in years.items() if each.has_stopped.sum() > least]:
        notes.append(
            f"moving ice seems to stand still in {listed(stopped)}, so its mean is flagged; "
            "gdiv.velocity_from_stack measures such a change"
        )
    if labels is not None and whole.trusted.sum() < MIN_TRUSTED_SHARE * labels.trusted.sum():
        notes.append(UNTRAINED)
    return notes


def _describe_pairs(frames: xr.Dataset, whole: Estimate) -> Iterator[str]:
    if (count := int(frames["scenes"].sum())) < FEW_SCENES:
        yield f"{counted(count, 'scene')} show only a strong texture; add scenes"
    of_summer = whole.of_summer & whole.trusted
    if frames.attrs["interval"] < SHORT:
        yield (
            f"the pairs span about {DAYS_PER_YEAR * frames.attrs['interval']:.0f} days, so the "
            "speeds are those of the season, and slow ice is not measured; for a change within the "
            "season, as in a surge, use gdiv.velocity_from_stack"
        )
    elif of_summer.sum() >= DOUBTS.patch:
        yield (
            f"{100 * of_summer.sum() / whole.mapped.sum():.0f} % of the ice is too fast for annual "
            "pairs, so its speed is that of the summers; the variable of_summer marks it"
        )
    searched = Timing.of(frames).searched
    if (whole.mapped & (abs(whole.flow).max(0) > searched / 2)).sum() >= DOUBTS.patch:
        remedy = "raise max_speed" if "max_speed" in frames.attrs else "add scenes days apart"
        yield (
            f"the search ends at {searched * unit_speed(frames):.0f} m/yr, and faster ice would "
            f"read too slow; {remedy}"
        )


def _describe_flags(frames: xr.Dataset, velocity: xr.Dataset) -> Iterator[str]:
    trusted = is_trusted(velocity["flags"])
    ice = ~has_flag(velocity["flags"], "outside_outline").values
    if (share := trusted[ice].mean()) < MIN_TRUSTED_SHARE:
        yield (
            f"{100 * (1 - share):.0f} % of the ice is flagged: {_list_reasons(velocity, ice)}; "
            "add scenes, or use gdiv.velocity_from_stack"
        )
    if "annual_flags" not in velocity:
        return
    if np.median(velocity.v.values[trusted]) < unit_speed(frames):
        yield "under a pixel per year, single years read too fast or too slow; quote their mean"
    is_weak = is_trusted(velocity.annual_flags).sum((1, 2)) < MIN_TRUSTED_SHARE * trusted.sum()
    if is_weak.any():
        yield (
            f"most ice is flagged in {listed(velocity.year.values[is_weak])}, whose pairs do not "
            "show the motion; add clear scenes of those summers"
        )


def _list_reasons(velocity: xr.Dataset, ice: Mask) -> str:
    reasons, remaining = [], ice
    for name, reason in REASONS.items():
        flagged = remaining & has_flag(velocity["flags"], name).values
        remaining = remaining & ~flagged
        if percent := round(100 * flagged.sum() / ice.sum()):
            reasons.append(f"{percent} % {reason}")
    return ", ".join(reasons)
