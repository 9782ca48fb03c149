"""Divide the processor time of a first and of a later ``gdiv stack`` among its parts.

Run ``python bench/large/command_profile.py SCENES``. Both commands run on one thread, the first
with an empty cache of Numba. A timer samples their call stacks.
"""

import os
import signal
import subprocess
import sys
import time
from collections import Counter
from tempfile import TemporaryDirectory
from types import FrameType

#: Seconds between samples. Each one disturbs the command, and a second still has fifty.
INTERVAL = 0.02
#: Parts by a piece of the name of a file. The first that occurs in a call stack counts.
START_UP = {
    "importlib._bootstrap": "imports",
    "/numba/": "compiling or loading kernels",
    "/matplotlib/": "plots",
    "gdiv/figures/": "plots",
}
PARTS = START_UP | {
    "numerics/correlation": "correlation",
    "numerics/semi_global": "semi-global matching",
    "numerics/": "linear systems",
    "stationary_layer": "fit of the layers",
    "splines": "resampling",
    "one_block": "rest of the solver",
    "stored/outputs": "writing",
    "": "reading and assembling",
}
THREADS = ("OMP_NUM_THREADS", "NUMBA_NUM_THREADS", "OPENCV_FOR_THREADS_NUM", "DASK_NUM_WORKERS")


def sample_command() -> None:
    """Run the command in this process, and print its parts."""
    seconds: Counter[str] = Counter()

    def sample(_: int, frame: FrameType | None) -> None:
        spent = time.process_time() - seconds.total()
        files = ""
        while frame:
            files += frame.f_code.co_filename
            frame = frame.f_back
        seconds[next(part for piece, part in PARTS.items() if piece in files)] += spent
        seconds["this sampler"] += time.process_time() - seconds.total()

    signal.signal(signal.SIGPROF, sample)
    signal.setitimer(signal.ITIMER_PROF, INTERVAL, INTERVAL)
    from gdiv.command import main as run_command

    status = run_command()
    signal.setitimer(signal.ITIMER_PROF, 0)
    start_up = sum(seconds[part] for part in set(START_UP.values()))
    for part, spent in [("all", seconds.total()), ("start-up", start_up), *seconds.most_common()]:
        print(f"{spent:6.1f} s  {part}", file=sys.stderr)
    sys.exit(status)


def main() -> None:
    """Run the command twice, each time in a new process."""
    with TemporaryDirectory() as folder:
        variables = os.environ | dict.fromkeys(THREADS, "1") | {"NUMBA_CACHE_DIR": folder}
        variables["PYTHONDONTWRITEBYTECODE"] = ""  # an installed package has its bytecode
        for run in ("first", "later"):
            print(run, file=sys.stderr)
            command = [sys.executable, __file__, "stack", sys.argv[1], "-o", f"{folder}/{run}"]
            subprocess.run(command, env=variables, stdout=subprocess.DEVNULL, check=True)


if __name__ == "__main__":
    if "-o" in sys.argv:
        sample_command()
    else:
        main()
