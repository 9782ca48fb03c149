"""Time the stack on small and large cubes; a part of `stack.py`.

Each measurement is a process of its own, on one thread, after a small stack has compiled the
kernels. Processor time is used, which other jobs on the machine disturb least.
"""

import json
import os
import pickle
import subprocess
import sys

import xarray as xr
from large.revisions import ROOT
from large.valleys import Valleys
from swiss_cubes import open_glacier
from tongues import Tongue

__all__ = ["measure_time"]

#: Variables that limit a process to one thread.
SWITCHES = ("OMP_NUM_THREADS", "NUMBA_NUM_THREADS", "OPENCV_FOR_THREADS_NUM")
# Unlike the peak of getrusage, VmHWM does not include the parent's.
CHILD = """
import pickle, sys, time, gdiv
for cube in pickle.load(sys.stdin.buffer):
    begun = time.process_time()
    gdiv.velocity_from_stack(cube)
peak = open("/proc/self/status").read().split("VmHWM:")[1].split()[0]
print([time.process_time() - begun, int(peak) * 1024 / 1e9])
"""


def _measure(cube: xr.Dataset) -> dict[str, float]:
    printed = subprocess.check_output(
        [sys.executable, "-W", "ignore", "-c", CHILD],
        input=pickle.dumps([Tongue().render(), cube]),
        cwd=ROOT,
        env=os.environ | dict.fromkeys(SWITCHES, "1") | {"PYTHONPATH": str(ROOT)},
    )
    return dict(zip(("seconds", "gigabytes"), json.loads(printed), strict=True))


def measure_time() -> dict[str, dict[str, float]]:
    """Measure 150 scenes of a megapixel, 20 and 200 scenes of a tongue, and Rhone."""
    _measure(Tongue().render())  # compiling would raise the peak of memory
    return {
        "megapixel": _measure(Valleys(1000, 1000, 1, 150).cube()),
        "few": _measure(Tongue(summers=4, scenes=5).render()),
        "many": _measure(Tongue(summers=10, scenes=20).render()),
        "rhone": _measure(open_glacier("rhone")),
    }
