"""Estimate the cost of a run: its scenes, pairs and bytes, and its training.

A plan reads no pixels and writes no files. Only `training_device` imports PyTorch.
"""

from typing import NamedTuple

import numpy as np
import pandas as pd

from gdiv.base.errors import StudyError, counted, requires
from gdiv.base.parallel import count_cores
from gdiv.catalog import CatalogError, Profile, Source
from gdiv.scenes.access import describe_access
from gdiv.scenes.archive import find_items, suggest_sources
from gdiv.scenes.archive_stack import ArchiveStack
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.choose import most_scenes_of
from gdiv.scenes.clearest import drop_without_partner
from gdiv.scenes.pairs import choose_pairs, terrain_note
from gdiv.study.costs import SCENE_BYTES, estimate_size
from gdiv.study.footprint import (
    count_study_threads,
    estimate_matching,
    estimate_notebook,
    estimate_training,
    estimate_trainings,
)
from gdiv.study.opening import resolve_study

#: Longest training that starts on a CPU without being asked for, seconds.
MAX_CPU_SECONDS = 3600.0


class Plan(NamedTuple):
    """Plan of a run. Bytes are approximate, and so are seconds, which are those of one core."""

    #: From the items alone, as from `gdiv.judge_scenes`.
    scenes: pd.DataFrame
    #: Training and validation pairs, or the reason why there are none.
    pairs: dict[str, pd.DataFrame | str]
    #: Pixels of a scene.
    pixels: int
    #: Bytes of scenes that notebooks 01, 02 and 11 read, and bytes that the run stores.
    bytes_read: float
    bytes_stored: float
    #: Time of matching the pairs of the paper's recipe.
    seconds: float
    notes: list[str]
    training_seconds: float


def plan_run(glacier: str, profile: str, source: str = "") -> Plan:
    """Search the scenes of a study and choose its pairs by their items alone.

    Parameters
    ----------
    glacier, profile, source : str
        As for `gdiv.run_study`.

    Returns
    -------
    Plan
        ``scenes``, ``pairs``, ``bytes_read``, ``bytes_stored``, ``seconds`` on one core, and
        ``notes``. Only pixels show clouds, shadow and snow, so the run will use fewer scenes.
    """
    entry, chosen, archive = resolve_study(glacier, profile, source)
    if archive.kind == "twin":
        raise CatalogError(
            f"the scenes of {glacier} are rendered, so there is nothing to search; name a real "
            "glacier, or choose a source with --source"
        )
    items = find_items(archive, entry, entry.years.seasons)
    grid = grid_of_items(items, archive.image, entry)
    scenes = ArchiveStack(items, archive, entry, grid, np.broadcast_to(True, grid.shape.yx))
    clear = 1 - scenes.table.cloud_cover.fillna(0) / 100
    table = drop_without_partner(scenes.table.assign(clear=clear), entry)
    pixels = grid.width * grid.height
    pairs: dict[str, pd.DataFrame | str] = {}
    for name, wanted in entry.years.sets.items():
        label = "training" if name == "train" else name
        try:
            pairs[label] = choose_pairs(table, entry, wanted, chosen.max_pairs)
        except ValueError as error:
            pairs[label] = str(error)
    found = {name: each for name, each in pairs.items() if not isinstance(each, str)}
    used = int((table.verdict == "use").sum())
    matched = sum(len(each) for each in found.values())
    seconds = estimate_matching(pixels, matched, chosen)
    notes = _notes(scenes.files, archive)
    if absent := [year for year in entry.years.seasons if not (table.season_year == year).any()]:
        notes.append(f"no scene of {absent}; {suggest_sources(entry.years.seasons, archive)}")
    if entry.outline is None and archive.kind == "stac":
        notes.append("the catalog has no outline; save one as outline.geojson in the run's folder")
    notes.append(f"training: {describe_training(chosen)}")
    notes += [f"{name}: {note}" for name, each in found.items() if (note := terrain_note(each))]
    read = scenes.estimate_bytes(most_scenes_of(archive))[0]
    # The scenes of the stack are stored while it is solved.
    layers = used + len(scenes.used) * len(scenes.bands)
    stored = pixels * layers * SCENE_BYTES + estimate_size(pixels, matched)
    return Plan(table, pairs, pixels, read, stored, seconds, notes, estimate_training(chosen, 1))


def _notes(files: pd.DataFrame, source: Source) -> list[str]:
    notes = ["clouds, shadow and snow over the glacier are unknown until pixels are read"]
    notes += sorted(set(map(describe_access, files.link, files.bucket)) - {""})
    if source.is_remote:
        notes.append("the bytes to read exclude outlines and elevation")
    if source.signing != "none":
        notes.append(f"links are signed by {source.signing} when a file is opened")
    return notes


def format_plan(plan: Plan) -> str:
    """Format a plan as text: scenes with their reasons, pairs, bytes and minutes."""
    table = plan.scenes
    rows = table.assign(date=table.date.dt.strftime("%Y-%m-%d"))
    lines = [
        rows[["date", "id", "orbit", "cloud_cover", "verdict", "reason"]].to_string(index=False)
    ]
    used = int((table.verdict == "use").sum())
    lines.append(
        f"\n{used} of {len(table)} scenes may be used, of {plan.pixels / 1e6:.2f} Mpx each"
    )
    for name, pairs in plan.pairs.items():
        count = f"0: {pairs}" if isinstance(pairs, str) else str(len(pairs))
        lines.append(f"{name} pairs: {count}")
    lines.append(
        f"about {plan.bytes_read / 1e6:.0f} MB to read and {plan.bytes_stored / 1e6:.0f} MB to "
        f"store; about {plan.seconds / 60:.0f} min to match on one core"
    )
    memory = estimate_notebook(plan.pixels, count_study_threads(plan.pixels))
    lines.append(f"about {memory / 1e9:.1f} GB of memory per notebook")
    lines += [f"note: {note}" for note in plan.notes]
    return "\n".join(lines)


def describe_training(profile: Profile) -> str:
    """Describe the training, such as "20,000 steps, about 14 h on the CPU (2 cores)"."""
    seconds, steps = estimate_trainings(profile), f"{profile.train_steps:,} steps"
    if seconds > 2 * estimate_training(profile):
        steps = f"{profile.steps_of_joint:,} steps of the joint RAFT"
    time = f"{max(seconds / 60, 1):.0f} min" if seconds < 7200 else f"{seconds / 3600:.0f} h"
    return f"{steps}, about {time} on the CPU ({counted(count_cores(), 'core')})"


def training_device(profile: Profile, train_on_cpu: bool = False) -> str:
    """Choose the device that trains the networks of a study.

    Parameters
    ----------
    profile : Profile
        Profile of the study.
    train_on_cpu : bool, optional
        Accept the CPU even if it needs more than an hour, which otherwise raises a StudyError.
        A GPU is still used if there is one.

    Returns
    -------
    {"cuda", "mps", "cpu"}
        Device, from `gdiv.raft.device.choose_device`.
    """
    with requires("train", "training"):
        from gdiv.raft.device import choose_device
    device = choose_device()
    if device == "cpu" and not train_on_cpu and estimate_trainings(profile) > MAX_CPU_SECONDS:
        raise StudyError(
            f"PyTorch has no GPU to use, and this profile trains {describe_training(profile)}. "
            "To accept that, add --train-on-cpu (in notebook 04 or Python: train_on_cpu=True). "
            "Otherwise use a GPU with a build of PyTorch that supports it, or a profile with "
            "fewer train_steps or joint_steps"
        )
    return device
