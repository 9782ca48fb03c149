"""docs/pretrained.md: the shipped joint RAFT maps a glacier, and can be trained further."""

import contextlib
import tempfile
import warnings

import numpy as np
from _synthetic import centre, true_speed, write_scenes

import gdiv
from gdiv.velocity import joint

STEPS = 10
warnings.simplefilter("ignore")

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", 96, half_width=28, standing=0.2)
    frames = joint.prepare_frames(gdiv.open_stack("scenes", outline="glacier.gpkg")).compute()
    labels = joint.label_frames(frames).compute()
    training = joint.JointTraining(frames, labels, "checkpoint.safetensors", STEPS, pretrained=True)
    for costs, target in training:
        training.update(training.loss(training.predict(costs), target))
    gdiv.save_weights(training.network, "tuned.safetensors")
    tuned, _ = gdiv.load_weights("tuned.safetensors")

shipped = joint.predict_frames(frames)
assert shipped.v.chunks, "the map is lazy"
velocity = joint.assess_motion(frames, shipped)
point = velocity.sel(centre(96), method="nearest")
assert (
    np.allclose([point.vx, point.vy], [32, -24], atol=4)
    and point["flags"] in (0, 2)
    and 0 < point.v_error < 15
), point
error = np.nanmedian(abs(velocity.v.values - true_speed(96, 28))[frames.glacier.values])
assert error < 4 and not velocity.attrs["verdict"], error

further = joint.predict_frames(frames, tuned)
distance = float(abs(further.v - shipped.v).compute().median())
assert training.history[-1]["step"] == STEPS and 0 < distance < 3, distance
controls = joint.control_network(frames, labels, tuned)
assert np.allclose(
    [controls[key] for key in ("share", "identical", "reversed")], [1, 0, -1], atol=0.2
), controls
print(point.vx.item(), point.vy.item(), error, distance, controls)
