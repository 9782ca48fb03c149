"""Add the joint results that a study of an earlier release lacks, and that a notebook needs."""

from collections.abc import Callable
from dataclasses import replace

import xarray as xr

from gdiv.study.runner.freshness import Inputs
from gdiv.study.stored.cluster import environment
from gdiv.study.stored.lineage import Lineage, maker_of, read_inputs
from gdiv.study.stored.results import result_path
from gdiv.study.stored.uses import METHOD
from gdiv.study.stored.workspace import JOURNAL
from gdiv.study.story.recipes import open_scenes
from gdiv.study.study import Study
from gdiv.velocity import joint
from gdiv.velocity.joint.recipe import map_glacier, train_joint

#: Notebooks that need no result.
INDEPENDENT = ("09", "10")
#: The labels of each year, which releases up to 0.7.0 did not store, and their readers.
YEARS, READING_YEARS = "joint-year-labels", ("04", "05", "08")


def complete_joint_recipe(study: Study, notebook: str) -> None:
    """Make the joint results of each earlier notebook that has run without making them."""
    steps = (
        ("labels", "joint-labels", _label),
        ("weights", "joint-weights", _train),
        ("displacement-raft", "mosaic-joint-raft", _predict),
    )
    for earlier, lacking, make in steps:
        maker, folder = maker_of(earlier), study.folder
        is_needed = maker < notebook and notebook not in INDEPENDENT
        record = read_inputs(folder, earlier)
        is_earlier = (
            record and not record.get("by_program") and METHOD.format(maker) not in record["files"]
        )
        if is_needed and is_earlier and not result_path(folder, lacking).exists():
            _add(study, lacking, make)
    if notebook in READING_YEARS and study.path("joint-labels").exists():
        _require_years(study)


def _require_years(study: Study) -> None:
    if not study.path(YEARS).exists():
        _add(study, YEARS, _label_years)


def _add(study: Study, lacking: str, make: Callable[[Study], None]) -> None:
    print(f"an earlier release has stored this study without {lacking!r}; adding it")
    with environment(**{JOURNAL: None}):  # they are no outputs of this notebook
        make(replace(study, _lineage=Lineage(maker_of(lacking), Inputs(study))))


def _label(study: Study) -> None:
    study.save("joint-frames", joint.prepare_frames(open_scenes(study)))
    study.save("joint-labels", joint.label_frames(study.open("joint-frames")))


def _label_years(study: Study) -> None:
    study.save(YEARS, joint.label_frames(study.open("joint-frames"), by_year=True))


def _open_labelled(study: Study) -> list[xr.Dataset]:
    """Open the frames, their labels, and the labels of each year."""
    _require_years(study)
    return [study.open(name) for name in ("joint-frames", "joint-labels", YEARS)]


def _train(study: Study) -> None:
    frames, labels, years = _open_labelled(study)
    settings = study.checkpoint("joint"), study.profile.steps_of_joint, study.profile.seed
    study.save("joint-weights", train_joint(frames, labels.load(), years, *settings))
    study._note_written("checkpoints")


def _predict(study: Study) -> None:
    frames, labels, years = _open_labelled(study)
    study.save(
        "mosaic-joint-labels", joint.assess_motion(frames, labels, labels, label_years=years)
    )
    study.save("mosaic-joint-raft", map_glacier(frames, study.open("joint-weights"), labels, years))
