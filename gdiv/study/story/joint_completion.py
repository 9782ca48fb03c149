"""Add the joint recipe to a study from before release 0.6.0, whose later notebooks now need it."""

from dataclasses import replace

from gdiv.study.runner.freshness import Inputs
from gdiv.study.stored.cluster import environment
from gdiv.study.stored.lineage import Lineage, maker_of, read_inputs
from gdiv.study.stored.results import result_path
from gdiv.study.stored.uses import METHOD
from gdiv.study.stored.workspace import JOURNAL
from gdiv.study.story.recipes import open_scenes
from gdiv.study.study import Study
from gdiv.velocity import joint

#: Notebooks that need no result.
INDEPENDENT = ("09", "10")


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
            print(f"an earlier release has stored this study without {lacking!r}; adding it")
            with environment(**{JOURNAL: None}):  # they are no outputs of this notebook
                make(replace(study, _lineage=Lineage(maker, Inputs(study))))


def _label(study: Study) -> None:
    study.save("joint-frames", joint.prepare_frames(open_scenes(study)))
    study.save("joint-labels", joint.label_frames(study.open("joint-frames")))


def _train(study: Study) -> None:
    frames, labels = study.open("joint-frames"), study.open("joint-labels").load()
    steps, seed = study.profile.steps_of_joint, study.profile.seed
    training = joint.JointTraining(
        frames, labels, study.checkpoint("joint"), steps, seed, title="joint RAFT"
    )
    for costs, target in training:
        training.update(training.loss(training.predict(costs), target))
    study.save("joint-weights", training.network.cpu())
    study._note_written("checkpoints")


def _predict(study: Study) -> None:
    frames, labels = study.open("joint-frames"), study.open("joint-labels").load()
    network = study.open("joint-weights")
    parts = joint.split_years(frames).items()
    years = {year: joint.predict_frames(part, network) for year, part in parts}
    study.save("mosaic-joint-labels", joint.assess_motion(frames, labels))
    motion = joint.predict_frames(frames, network)
    study.save("mosaic-joint-raft", joint.assess_motion(frames, motion, labels, years))
