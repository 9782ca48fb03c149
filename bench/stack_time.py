"""Time the stack beside the last release, and for ten times the scenes; a part of `stack.py`.

Each measurement is a process of its own, on one thread, after a small stack has compiled the
kernels. Processor time is used, which other jobs on the machine disturb least.
"""

import json
import os
import pickle
import subprocess
import sys
from pathlib import Path

import xarray as xr
from large.revisions import ROOT, extracted
from large.valleys import Valleys
from method_rows import open_glacier

from gdiv.twin.tongues import Tongue

__all__ = ["measure_time"]

RELEASE = "851cf00c"
#: One thread, and no uploader of ONNX Runtime.
SWITCHES = (
    "OMP_NUM_THREADS",
    "NUMBA_NUM_THREADS",
    "OPENCV_FOR_THREADS_NUM",
    "ORT_DISABLE_TELEMETRY",
)
# Unlike the peak of getrusage, VmHWM does not include the parent's.
CHILD = """
import pickle, sys, time, gdiv
for cube in pickle.load(sys.stdin.buffer):
    begun = time.process_time()
    gdiv.velocity_from_stack(cube)
peak = open("/proc/self/status").read().split("VmHWM:")[1].split()[0]
print([time.process_time() - begun, int(peak) * 1024 / 1e9])
"""


def _measure(checkout: Path, cube: xr.Dataset) -> dict[str, float]:
    printed = subprocess.check_output(
        [sys.executable, "-W", "ignore", "-c", CHILD],
        input=pickle.dumps([Tongue().render(), cube]),
        cwd=checkout,
        env=os.environ | dict.fromkeys(SWITCHES, "1") | {"PYTHONPATH": str(checkout)},
    )
    return dict(zip(("seconds", "gigabytes"), json.loads(printed), strict=True))


def measure_time() -> dict[str, dict[str, float]]:
    """Measure Rhone and 150 scenes of a megapixel with both versions, and 20 and 200 scenes."""
    rhone = open_glacier("rhone")
    with extracted(RELEASE) as folder:
        _measure(folder, Tongue().render())  # compiling would raise the peak of memory
        release = _measure(folder, rhone)
        large = Valleys(1000, 1000, 1, 150).cube()
        megapixel = {"release, megapixel": _measure(folder, large)}
    return megapixel | {
        "megapixel": _measure(ROOT, large),
        "release": release,
        "few": _measure(ROOT, Tongue(summers=4, scenes=5).render()),
        "many": _measure(ROOT, Tongue(summers=10, scenes=20).render()),
        "rhone": _measure(ROOT, rhone),
    }
