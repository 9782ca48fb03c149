"""Run ``gdiv glacier`` or ``gdiv run`` on large synthetic ice, and print its time and memory.

``python bench/large.py glacier 800 FOLDER`` resumes; further arguments go to the command.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import threading
import time
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

import psutil
import xarray as xr
from valleys import FIRST, SPEED, SUMMERS, Valleys

#: Height, width and valleys, by km² of ice. All have the same share of ice.
SIZES = {30: (820, 1080, 1), 80: (820, 2860, 1), 800: (4096, 5720, 5)}
#: Seconds between two readings of the memory.
POLL = 0.5


def read_peak(process: psutil.Process) -> float:
    """Read the most memory that a process has had so far on Linux, GB."""
    status = Path(f"/proc/{process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024 / 1e9


def run(command: list[str]) -> int:
    """Run a command, and print the processor time and the peak memory of each of its processes."""
    child = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    parent, steps = psutil.Process(child.pid), ["command"]

    def relay() -> None:
        for line in child.stdout or ():
            print(line, end="", flush=True)
            steps.extend(re.findall(r"^(\d\d)_\w+ \.\.\.", line))

    threading.Thread(target=relay).start()
    names = {parent.pid: steps[0]}
    costs: dict[str, tuple[float, float]] = defaultdict(lambda: (0.0, 0.0))
    while child.poll() is None:
        with suppress(psutil.Error, OSError, IndexError):  # it has just ended
            for process in [parent, *parent.children()]:
                name = names.setdefault(process.pid, steps[-1])
                costs[name] = max(costs[name], (sum(process.cpu_times()[:2]), read_peak(process)))
        time.sleep(POLL)
    for name, (seconds, peak) in costs.items():
        print(f"TOOK {name:8}{seconds:6.0f} s of CPU and {peak:.2f} GB")
    return child.returncode


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=["glacier", "run"])
    parser.add_argument("area", type=int, choices=SIZES)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--count", type=int, default=15, help="number of scenes")
    arguments, options = parser.parse_known_args()
    folder = arguments.folder.resolve()
    folder.mkdir(exist_ok=True)
    os.chdir(folder)
    os.environ["XDG_CACHE_HOME"] = str(folder / "cache")
    Path("offline.yaml").write_text("services: {inventory: null, elevation: null, itslive: null}")
    if not Path("items.json").exists():
        items = Valleys(*SIZES[arguments.area], arguments.count).write(folder)
        Path("items.json").write_text(json.dumps({"type": "FeatureCollection", "features": items}))

    words = f"{arguments.command} ice.gpkg -o {arguments.command}"
    words += f" --years {FIRST} {FIRST + SUMMERS - 1} --season 06-15 10-15"
    words += " --source earth-search@items.json --catalog offline.yaml"
    status = run([sys.executable, "-um", "gdiv", *words.split(), *options])
    for store in sorted(Path(arguments.command).rglob("velocity.zarr")):
        fast = xr.open_zarr(store).vx.compute().quantile(0.9)
        print(f"{store.parent}: 90 % of vx are below {fast:.1f} m/yr; {SPEED:g} is true")
    sys.exit(status)


if __name__ == "__main__":
    main()
