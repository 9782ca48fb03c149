"""Time the stack against OpenCV's DIS, the command ``gdiv stack``, and the products of its maps.

``python bench/speed.py [FOLDER...]`` takes about five minutes. Each FOLDER of scenes is timed like
the decade of the Rhone Glacier. All times are seconds of the processor, on one thread.
"""

import argparse
import os
import subprocess
import sys
import tempfile
import time
import warnings
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cv2
import dask
import pandas as pd
import torch
import xarray as xr
from methods import METHODS, stack_pairs
from scoring import open_glacier, print_table
from threadpoolctl import threadpool_limits
from training import compare, predict_with_gdiv, predict_with_peer, prepare_rhone

import gdiv
from gdiv.base.parallel import VARIABLES
from gdiv.checks.data_sets import DECADES, fetch_set

#: Most pairs that DIS matches. Its time is scaled to all pairs, since it hardly varies.
TIMED_PAIRS = 8


def seconds_of(work: Callable[[], Any]) -> float:
    """Time some work in this process."""
    begun = time.process_time()
    work()
    return time.process_time() - begun


def time_dis(cube: xr.Dataset) -> float:
    """Time the matching alone, of as many pairs as the stack uses."""
    pairs = stack_pairs(cube)
    timed = pairs[:: -(-len(pairs) // TIMED_PAIRS)]
    scenes = sorted({scene for ends in timed for scene in ends})
    renumbered = [[scenes.index(scene) for scene in ends] for ends in timed]
    matched = METHODS["opencv-dis"].bind(renumbered)(cube.isel(scene=scenes).load())
    return float(matched.seconds * len(pairs) / len(timed))


def compare_with_dis(cube: xr.Dataset, seconds: float) -> dict[str, Any]:
    """Make the row of a stack that took some seconds."""
    peer = time_dis(cube)
    return {"pairs": len(stack_pairs(cube)), "gdiv": seconds, "DIS": peer, "ratio": seconds / peer}


def time_command(folder: Path, output: Path) -> tuple[float, float]:
    """Run ``gdiv stack``, and return its seconds and its peak memory in GB."""
    words = [sys.executable, "-m", "gdiv", "stack", str(folder), "-o", str(output)]
    environment = os.environ | dict.fromkeys(VARIABLES, "1")
    with subprocess.Popen(words, env=environment, stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise SystemExit(f"gdiv stack failed on {folder}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss * 1024 / 1e9


def time_products(output: Path) -> dict[str, float]:
    """Time each product of a stored velocity."""
    velocity = xr.open_zarr(output / "velocity.zarr", decode_coords="all")
    products = {
        "series": velocity.gdiv.series,
        "annual_velocity": lambda: gdiv.annual_velocity(velocity).v.load(),
        "to_geotiff": lambda: velocity.gdiv.to_geotiff(output / "again"),
        "to_netcdf": lambda: velocity.gdiv.to_netcdf(output / "again.nc"),
        "export": lambda: velocity.gdiv.export("netcdf", output / "model.nc"),
        "explore": lambda: velocity.gdiv.explore().save(output / "map.html"),
        "to_report": lambda: velocity.gdiv.to_report(output / "again.html"),
    }
    return {name: seconds_of(work) for name, work in products.items()}


def main() -> None:
    """Print all tables."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folders", type=Path, nargs="*", help="scenes with their outline")
    folders = [fetch_set(DECADES["rhone"]), *parser.parse_args().folders]
    warnings.simplefilter("ignore")  # of scenes without stable ground
    cv2.setNumThreads(1)
    dask.config.set(num_workers=1)
    torch.set_num_threads(1)
    threadpool_limits(1)

    # 1. The stack in Python.
    cubes = {name: open_glacier(name) for name in ("lang", "rhone")}
    cubes["rhone, decade"] = gdiv.open_stack(folders[0]).load()
    gdiv.velocity_from_stack(cubes["lang"])  # so that compiling is not timed
    rows = {}
    for name, cube in cubes.items():
        seconds = seconds_of(lambda cube=cube: gdiv.velocity_from_stack(cube))
        rows[name] = compare_with_dis(cube, seconds)
    print_table("velocity_from_stack", pd.DataFrame(rows).T.rename_axis("scenes"))

    # 2. The command, and the products of its result.
    rows, products = {}, {}
    for folder in folders:
        with tempfile.TemporaryDirectory() as output:
            seconds, peak = time_command(folder, Path(output))
            rows[folder.name] = compare_with_dis(gdiv.open_stack(folder), seconds) | {"GB": peak}
            products[folder.name] = time_products(Path(output))
    print_table("gdiv stack", pd.DataFrame(rows).T.rename_axis("scenes"))
    print_table("Products", pd.DataFrame(products).rename_axis("product"))

    # 3. The paper's network.
    scenes, _ = prepare_rhone()
    row = compare(predict_with_gdiv(scenes, "cpu"), predict_with_peer(scenes, "cpu"), "cpu")
    print_table("RAFT", pd.DataFrame([row], pd.Index(["prediction of a pair"], name="case")))


if __name__ == "__main__":
    main()
