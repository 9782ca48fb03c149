"""Run ``gdiv glacier`` and the exports on large synthetic ice, served as COGs on loopback.

``python bench/large/large_glacier.py 80 FOLDER`` prints each plan, and then what the run took.
"""

import argparse
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from runpy import run_path

import xarray as xr
from revisions import ROOT
from valleys import FIRST, SPEED, SUMMERS, Valleys

from gdiv.base.files import file_sizes

#: Height, width, valleys and scenes, by km² of ice. The larger has the extent of Baltoro.
SIZES = {80: (2048, 2860, 1, 150), 800: (4096, 5720, 5, 15)}
EXPORTS = {"netcdf": [], "oggm": [], "qgis": [], "igm": ["--dem", "0.tif"]}
# Unlike the peak of getrusage, VmHWM does not include the parent's.
CHILD = """
import sys, time, gdiv.command
status = gdiv.command.main()
peak = int(open("/proc/self/status").read().split("VmHWM:")[1].split()[0]) * 1024
print(f"TOOK {time.process_time():.0f} s of CPU and {peak / 1e9:.2f} GB of memory")
sys.exit(status)
"""


def run(*arguments: object) -> None:
    """Run a command of gdiv in its own process."""
    begun = time.perf_counter()
    subprocess.run([sys.executable, "-uc", CHILD, *map(str, arguments)], check=True)
    print(f"TOOK {time.perf_counter() - begun:.0f} s", flush=True)


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("area", type=int, choices=SIZES)
    parser.add_argument("folder", type=Path)
    arguments = parser.parse_args()
    folder = arguments.folder.resolve()
    folder.mkdir(exist_ok=True)
    os.chdir(folder)
    os.environ["XDG_CACHE_HOME"] = str(folder / "cache")
    Path("offline.yaml").write_text("services: {inventory: null, elevation: null, itslive: null}")
    items = Valleys(*SIZES[arguments.area]).write(folder)
    with run_path(str(ROOT / "tests/stac_server.py"))["StacServer"](
        folder, 100, items=items
    ) as server:
        common = ["--source", f"earth-search@{server.url}", "--catalog", "offline.yaml"]
        for name in ("quick", "full") if arguments.area == min(SIZES) else ("full",):
            for earlier in ("cache", name):
                shutil.rmtree(earlier, ignore_errors=True)
            server.bytes, options = 0, ["--quick"] if name == "quick" else []
            run(
                "glacier",
                "ice.gpkg",
                "--years",
                FIRST,
                FIRST + SUMMERS - 1,
                "-o",
                name,
                *common,
                *options,
            )
            cache, results = (sum(file_sizes(Path(each))) / 1e6 for each in ("cache", name))
            trunk = xr.open_zarr(f"{name}/velocity.zarr").vx.compute()
            print(
                f"TOOK {server.bytes / 1e6:.0f} MB, cache {cache:.0f} MB, results {results:.0f} MB"
            )
            print(f"TRUNK {trunk.where(trunk > SPEED / 2).median():.1f} m/yr", flush=True)
    for target, options in EXPORTS.items():
        run("export", "full", "--for", target, *options)


if __name__ == "__main__":
    main()
