"""Notebooks 04 and 05: the joint RAFT is trained and applied."""

import contextlib
import tempfile
import warnings

import numpy as np
from _synthetic import centre, write_scenes

import gdiv
from gdiv.flow.raft.joint import JointRaft
from gdiv.velocity import joint

STEPS = 60
warnings.simplefilter("ignore")


def train(until):
    training = joint.JointTraining(
        frames, labels, "checkpoint.safetensors", steps=STEPS, seed=0, device="cpu"
    )
    first = training.step
    for costs, target in training:
        if training.step == until:
            break
        training.update(training.loss(training.predict(costs), target))
    return first, training


with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", 96, half_width=28, standing=0.2)
    frames = joint.prepare_frames(gdiv.open_stack("scenes", outline="glacier.gpkg")).load()
    labels = joint.label_frames(frames).load()
    train(STEPS // 2)
    first, training = train(STEPS)
    assert 0 < first <= STEPS // 2 and training.history[-1]["step"] == STEPS
    gdiv.save_weights(training.network, "joint.safetensors")
    network, _ = gdiv.load_weights("joint.safetensors")

assert joint.predict_frames(frames, JointRaft()).v.max() < 5, (
    "the untrained network finds no motion"
)
point = joint.assess_motion(frames, joint.predict_frames(frames, network), labels).sel(
    centre(96), method="nearest"
)
assert np.allclose([point.vx, point.vy], [32, -24], atol=8), (point.vx.item(), point.vy.item())
controls = joint.control_network(frames, labels, network)
assert np.allclose(
    [controls[key] for key in ("share", "identical", "reversed")], [1, 0, -1], atol=0.3
), controls
print(point.vx.item(), point.vy.item(), controls)
