"""Publish the cost of `make study` on two cores.

Peak memory is that of the largest process, the kernel of a notebook.
"""

import os
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from pictures import PUBLISHED

from gdiv.base.safe_writing import write_json

__all__ = ["main", "measure"]

ROOT = Path(__file__).parent.parent
FOLDER = ROOT.resolve() / "runs" / "results" / "demo" / "run"
CORES = 2
KIBIBYTES_PER_GIGABYTE = 1e9 / 1024  # Linux reports the memory of a process in kibibytes


def measure(folder: Path) -> dict[str, Any]:
    """Run `make study` from nothing; return ``minutes``, ``memory`` and ``disk`` (GB)."""
    command = ["make", "study", f"OPTIONS=--workspace {folder.relative_to(ROOT.resolve())}"]
    with tempfile.TemporaryDirectory() as kernels:
        environment = os.environ | {"NUMBA_CACHE_DIR": kernels}
        start = time.perf_counter()
        with subprocess.Popen(command, cwd=ROOT, env=environment) as run:
            _, status, usage = os.wait4(run.pid, 0)
        seconds = time.perf_counter() - start
    if status:
        raise SystemExit("make study has failed")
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
    cost = measure(FOLDER)
    write_json(PUBLISHED / "costs.json", [{"profile": "demo", "cores": CORES} | cost])


if __name__ == "__main__":
    main()
