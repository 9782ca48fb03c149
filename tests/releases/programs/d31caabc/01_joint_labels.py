"""docs/joint.md, notebooks 03 and 08: one Horn-Schunck for all pairs, in chunks and by year."""

import contextlib
import tempfile
import warnings

import numpy as np
from _synthetic import centre, write_scenes

import gdiv
from gdiv.velocity import joint

warnings.simplefilter("ignore")

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", standing=0.2)
    cube = gdiv.open_stack("scenes", outline="glacier.gpkg").load()

frames = joint.prepare_frames(cube)
assert (
    frames.contrast.dims == frames.stationary.dims == ("frame", "y", "x")
    and frames.attrs["reach"] >= 4
)
labels = joint.label_frames(frames, chunks=64)
assert labels.v.chunks and {"vx", "vy", "support", "pairs"} <= set(labels)

years = {year: joint.label_frames(summers) for year, summers in joint.split_years(frames).items()}
velocity = joint.assess_motion(frames, labels, years=years)
point = velocity.sel(centre(), method="nearest")
assert (
    np.allclose([point.vx, point.vy], [32, -24], atol=3)
    and point["flags"] in (0, 2)
    and 0 < point.v_error < 15
), point
annual = gdiv.annual_velocity(velocity).v.sel(centre(), method="nearest")
assert annual.year.values.tolist() == [2020, 2021] and np.allclose(annual, 40, atol=5), annual
assert not velocity.attrs["verdict"] and {"frames", "one energy", "search", "peak"} <= set(
    joint.climb_ladder(frames)
)
print(point.vx.item(), point.vy.item())
