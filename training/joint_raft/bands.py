"""Try a second band as the input of the encoder: ``python -m training.joint_raft.bands``.

Each encoder learns on all teachers but one. The figure is the information about the labels in the
costs of a window of that one, in nats; more is better.
"""

import argparse
from functools import partial
from pathlib import Path

import numpy as np
import torch

from gdiv.flow.raft.feature_raft import FeatureConfig, FeatureRaft
from gdiv.flow.raft.features import Features
from gdiv.validation.real_data.sets import fetch_stack
from training.joint_raft.drawn_scenes import DrawnScenes
from training.joint_raft.pair_samples import PairSamples, peak_loss
from training.joint_raft.stages import FEATURES, REAL_PAIRS, School
from training.joint_raft.teachers import TEACHERS, open_teacher

#: The teachers with enough moving ice to score an encoder.
UNSEEN = TEACHERS[:3]
#: Share of the encoder's usual training, and the samples that are scored.
SHARE, SCORED = 0.3, 400


def compare_bands(school: School) -> dict[str, float]:
    """Score the pixels, and the features of one band and of two, on the same samples."""
    lessons = list(school.select(school.teachers, REAL_PAIRS))
    monitored = PairSamples([school.select(school.unseen, REAL_PAIRS)], school.seed, bands=2)
    images, flows = monitored(range(SCORED))

    @torch.no_grad()
    def score(features: Features | None, bands: int) -> float:
        given = images if bands == 2 else images[:, ::2]
        batches = zip(given.split(20), flows.split(20), strict=True)
        return -float(np.mean([peak_loss(features, *batch) for batch in batches]))

    scores = {"pixels": score(None, 1)}
    for bands in (1, 2):
        torch.manual_seed(school.seed)
        network = FeatureRaft(FeatureConfig(channels=bands))
        samples = PairSamples([lessons], school.seed, bands)
        loss = partial(peak_loss, network.features)
        school.train(f"bands-{bands}", network, loss, samples, samples, FEATURES)
        scores[f"features of {bands}"] = score(network.features, bands)
    return scores


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", type=Path, default=Path("runs/joint"), help="of the states")
    folder = parser.parse_args().folder
    lessons = {name: open_teacher(fetch_stack(name))[0] for name in TEACHERS}
    for unseen in UNSEEN:
        teachers = [lesson for name, lesson in lessons.items() if name != unseen]
        drawn = DrawnScenes([], 0, textures=0)  # they have one band
        school = School(teachers, [lessons[unseen]], drawn, folder / unseen, share=SHARE)
        scores = compare_bands(school)
        print(f"{unseen}:", ", ".join(f"{name} {score:.2f}" for name, score in scores.items()))


if __name__ == "__main__":
    main()
