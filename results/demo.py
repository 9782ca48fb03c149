"""Run the demo from nothing on two cores, and publish its claims, figures and cost.

It needs an idle machine. Peak memory is that of the largest process, the kernel of a notebook.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from pictures import PUBLISHED, reduce_colours
from PIL import Image

from gdiv.base.files import write_json

__all__ = ["main", "measure"]

ROOT = Path(__file__).parent.parent
FOLDER = ROOT.resolve() / "runs" / "results" / "demo" / "run"
FIGURES = ("motion", "speed", "differences", "figure-3")
CORES = 2
KIBIBYTES_PER_GIGABYTE = 1e9 / 1024  # Linux reports the memory of a process in kibibytes


def measure(profile: str, glacier: str, checkout: Path, folder: Path) -> dict[str, Any]:
    """Run a study with the gdiv of a checkout; return ``minutes``, ``memory`` and ``disk`` (GB)."""
    command = [sys.executable, "-m", "gdiv", "run", glacier, "--profile", profile]
    with tempfile.TemporaryDirectory() as kernels:
        environment = os.environ | {"NUMBA_CACHE_DIR": kernels, "PYTHONPATH": str(checkout)}
        start = time.perf_counter()
        with subprocess.Popen(
            [*command, "--workspace", folder], cwd=checkout, env=environment
        ) as run:
            _, status, usage = os.wait4(run.pid, 0)
        seconds = time.perf_counter() - start
    if status:
        raise SystemExit(f"the run of {checkout} failed")
    size = sum(file.stat().st_size for file in folder.rglob("*") if file.is_file())
    return {
        "minutes": round(seconds / 60, 2),
        "processor_minutes": round((usage.ru_utime + usage.ru_stime) / 60, 2),
        "memory": round(usage.ru_maxrss / KIBIBYTES_PER_GIGABYTE, 2),
        "disk": round(size / 1e9, 2),
    }


def main() -> None:
    """Run the command line."""
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:CORES])
    shutil.rmtree(FOLDER, ignore_errors=True)
    cost = measure("demo", "mer-de-glace", ROOT.resolve(), FOLDER)
    write_json(PUBLISHED / "costs.json", [{"profile": "demo", "cores": CORES} | cost])
    shutil.copy(FOLDER / "claims.json", PUBLISHED)
    for name in FIGURES:
        picture = Image.open(FOLDER / "figures" / f"{name}.png")
        reduce_colours(picture).save(PUBLISHED / f"{name}.png", optimize=True)


if __name__ == "__main__":
    main()
