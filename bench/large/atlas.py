"""Run ``gdiv region`` on all real glaciers through a Dask scheduler with two workers.

Run ``python bench/large/atlas.py FOLDER``. The scenes are downloaded if they are absent, and the
new FOLDER receives the atlas. The script compares the cost with the plan. With ``--faults
EARLIER``, it runs one glacier, kills a worker and then the command, resumes, and compares the
result with that in an EARLIER folder.
"""

import argparse
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

import pandas as pd
import xarray as xr
from distributed import LocalCluster
from real_region import serve_region

from gdiv.base.parallel import VARIABLES
from gdiv.velocity.stack.checkpoints import NAME

#: Glacier of the run with faults: a small one that has a result and no neighbour.
DISTURBED = "brenay"
#: Seconds between two checks of a run, and for which a block runs before its worker is killed.
POLL = 0.02
HEAD_START = 1.0


def start_cluster() -> LocalCluster:
    """Start a scheduler and two worker processes, which communicate by TCP."""
    loopback = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0"}
    return LocalCluster(n_workers=2, threads_per_worker=1, memory_limit="3GB", **loopback)


def start_region(output: Path, cluster: LocalCluster, *options: str) -> subprocess.Popen[bytes]:
    """Start the command in a process group of its own."""
    command = [sys.executable, "-m", "gdiv", "region", output.with_name("real.yaml"), "-o", output]
    command += ["--matcher", "stack", "--run", "--workers", "2", *options]
    return subprocess.Popen([*command, "--cluster", cluster.scheduler_address], process_group=0)


def finish(process: subprocess.Popen[bytes]) -> None:
    """Wait for a command that must succeed."""
    if process.wait():
        sys.exit("the command failed")


def wait_until(condition: Callable[[], object], process: subprocess.Popen[bytes]) -> None:
    """Wait for a state of a running command."""
    while not condition():
        if process.poll() is not None:
            sys.exit("the command ended before the fault")
        time.sleep(POLL)


def measure(output: Path, count_bytes: Callable[[], int]) -> None:
    """Print the plan beside the cost of all processes."""
    before = sum(os.times()[:4])
    with start_cluster() as cluster:
        finish(start_region(output, cluster))
    stored = sum(file.stat().st_size for file in output.rglob("*") if file.is_file())
    measured = {
        "core_hours": (sum(os.times()[:4]) - before) / 3600,
        "gigabytes_read": count_bytes() / 1e9,
        "gigabytes_stored": stored / 1e9,
    }
    plan = pd.read_csv(output / "plan.csv")
    for name, value in measured.items():
        planned = plan[name].sum()
        print(f"{name}: {value:.4f} measured, {planned:.4f} planned ({planned / value - 1:+.0%})")


def kill_worker(process: subprocess.Popen[bytes], cluster: LocalCluster) -> None:
    """Kill a worker while it solves a block."""
    tasks = cluster.scheduler.tasks

    def find_solving() -> list[object]:
        blocks = [task for key, task in list(tasks.items()) if str(key).startswith("stack-")]
        return [task.processing_on.name for task in blocks if task.processing_on]

    wait_until(find_solving, process)
    time.sleep(HEAD_START)
    wait_until(find_solving, process)
    os.kill(cluster.workers[find_solving()[0]].pid, signal.SIGKILL)
    print("killed a worker that had a block", flush=True)


def disturb(output: Path, cluster: LocalCluster) -> None:
    """Kill a worker, kill the command once it has stored a block, and repeat it."""
    process = start_region(output, cluster, "--only", DISTURBED)
    kill_worker(process, cluster)
    wait_until(lambda: list(output.glob(f"*/.blocks/{NAME}.npz")), process)
    os.killpg(process.pid, signal.SIGKILL)
    process.wait()
    finish(start_region(output, cluster, "--only", DISTURBED))
    reused = sum(log.read_text().count("is reused") for log in output.glob("*/log.txt"))
    print(f"blocks reused after the kill: {reused}")


def compare(output: Path, reference: Path) -> None:
    """Require the same numbers in all variables of the product."""
    store = Path(DISTURBED, "products", "velocity.zarr")
    xr.testing.assert_equal(xr.open_zarr(output / store), xr.open_zarr(reference / store))
    print("all numbers equal those of the undisturbed run")


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--faults", type=Path, metavar="EARLIER")
    arguments = parser.parse_args()
    folder = arguments.folder.resolve()
    folder.mkdir()
    os.environ.update(dict.fromkeys(VARIABLES, "1"), XDG_CACHE_HOME=str(folder / "cache"))
    output = folder / "real-glaciers"
    with ExitStack() as running:
        servers = serve_region(folder / "real.yaml", running)
        if not arguments.faults:
            measure(output, lambda: sum(server.bytes for server in servers))
            return
        disturb(output, running.enter_context(start_cluster()))
        compare(output, arguments.faults / output.name)


if __name__ == "__main__":
    main()
