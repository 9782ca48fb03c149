"""Train the joint RAFT for all glaciers: ``python -m training.joint_raft``.

It learns from the Swiss glaciers of `make data` and from synthetic ones, on a GPU where there is
one, and resumes. `bench/transfer.py` scores its weights.
"""

import argparse
import shutil
from pathlib import Path
from typing import Any

import cv2
import torch
from tqdm import tqdm

from gdiv.flow.raft.checkpoints import save_weights
from gdiv.flow.raft.feature_raft import FeatureRaft
from gdiv.flow.training.device import choose_device, device_name
from gdiv.validation.real_data.sets import fetch_stack
from gdiv.velocity.joint.guide import PRETRAINED
from training.joint_raft.drawn_scenes import DrawnScenes
from training.joint_raft.stages import School
from training.joint_raft.teachers import TEACHERS, open_teacher


def open_school(folder: Path, seed: int, unseen: list[str], share: float) -> School:
    """Label the real glaciers, and prepare the drawn ones from their textures."""
    opened = {name: open_teacher(fetch_stack(name)) for name in tqdm(TEACHERS, "real glaciers")}
    held_out = [opened.pop(name)[0] for name in unseen]
    lessons, sources = map(list, zip(*opened.values(), strict=True))
    drawn = DrawnScenes(sources, seed)
    return School(lessons, held_out, drawn, folder, seed, choose_device(), share)


def train_joint_raft(school: School, teachers: list[str]) -> Path:
    """Train all stages or resume, and return the file of the weights."""
    torch.manual_seed(school.seed)
    network: Any = FeatureRaft()
    history = {"features": school.train_features(network)}
    history |= school.train_lookup(network)
    path = school.folder / "joint.safetensors"
    device = device_name(school.device)
    save_weights(network, path, glaciers=teachers, seed=school.seed, device=device, history=history)
    return path


def main() -> None:
    """Run the command line."""
    formatter = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=formatter)
    parser.add_argument("--folder", type=Path, default=Path("runs/joint"), help="of the results")
    parser.add_argument("--seed", type=int, default=0, help="of the weights and the lessons")
    parser.add_argument("--share", type=float, default=1, help="of the steps and the lessons")
    parser.add_argument(
        "--unseen", nargs="+", default=[], choices=TEACHERS, help="glaciers that are only scored"
    )
    parser.add_argument("--ship", action="store_true", help="replace the weights of the package")
    arguments = parser.parse_args()
    torch.set_flush_denormal(True)  # a sharp softmax gives tiny numbers, which slow a CPU
    cv2.setNumThreads(1)  # the images are small
    folder = arguments.folder / f"seed-{arguments.seed}"
    school = open_school(folder, arguments.seed, arguments.unseen, arguments.share)
    weights = train_joint_raft(school, [name for name in TEACHERS if name not in arguments.unseen])
    if arguments.ship:
        weights = shutil.copyfile(weights, PRETRAINED)
    print(f"the weights are in {weights}")


if __name__ == "__main__":
    main()
