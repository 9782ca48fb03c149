"""Measure how time and memory of reading grow with the size of the input.

``python bench/reading.py`` writes synthetic inputs of a usual size and of ten times that size, and
reads each in a process of its own. It prints CPU seconds and the peak memory beyond that after the
imports, and fails if either grows more than twice as fast as the input. Inputs beyond a limit
must be refused within ten seconds and 2 GB.
"""

import json
import math
import subprocess
import sys
import tempfile
import time
import warnings
from datetime import datetime, timedelta
from pathlib import Path

import geopandas as gpd
import numpy as np
import rasterio
import shapely
from affine import Affine
from rasterio.windows import Window

import gdiv
from gdiv.catalog import load_catalog
from gdiv.imagery.judging.verdicts import screen_scenes
from gdiv.imagery.local.folder_items import write_items

DATES = ("2020-08-03", "2021-08-08")
METRES = {"crs": "EPSG:32632", "transform": Affine(10, 0, 339000, 0, -10, 5087000)}
DEGREES = {"crs": "EPSG:4326", "transform": Affine(9e-5, 0, 6.92, 0, -9e-5, 45.92)}
ICE = gpd.GeoDataFrame(geometry=[shapely.Point(342000, 5084000).buffer(900)], crs=32632)
MAX_RATIO = 20
#: Time (s) and memory (MB) below which a difference is noise, and those allowed for a refusal.
NOISE = (0.1, 20)
REFUSAL = (10, 2000)


def write_image(path, pixels, place=METRES, filled=4000):
    """Write a square image; only its first rows and columns have data."""
    side = math.isqrt(pixels)
    profile = place | {"tiled": True, "blockxsize": 512, "blockysize": 512, "sparse_ok": True}
    filled = min(side, filled)
    with rasterio.open(path, "w", "GTiff", side, side, 1, dtype="uint16", **profile) as file:
        numbers = np.random.default_rng(0).integers(1, 9000, (filled, filled), np.uint16)
        file.write(numbers, 1, window=Window(0, 0, filled, filled))


def write_collection(folder, count):
    """Write items over the Mer de Glace, spread over two summers."""
    write_image(folder / "20200801.tif", 600**2)
    (item,) = json.loads(write_items(folder).read_text())["features"]
    items = []
    for number in range(count):
        moment = datetime(2020 + number % 2, 7, 20) + timedelta(days=50 * number / count)
        properties = item["properties"] | {"datetime": f"{moment.isoformat()}Z"}
        items.append(item | {"id": str(number), "properties": properties})
    (folder / "many.json").write_text(json.dumps({"type": "FeatureCollection", "features": items}))


def write_scenes(folder, count):
    """Write one small scene per day."""
    write_image(folder / "20000101.tif", 64**2)
    for number in range(1, count):
        day = datetime(2000, 1, 1) + timedelta(days=number)
        (folder / f"{day:%Y%m%d}.tif").hardlink_to(folder / "20000101.tif")


def write_outline(folder, count):
    """Write an image, and a round outline with many vertices."""
    write_image(folder / "a.tif", 600**2)
    ICE.centroid.buffer(900, count // 4).to_file(folder / "ice.gpkg")


def read_pair(folder, outline=None):
    """Open the image of a folder as a pair."""
    gdiv.open_pair(folder / "a.tif", folder / "a.tif", dates=DATES, outline=outline)


def read_collection(folder):
    """Find and screen the items, as the plan of a study does."""
    catalog = load_catalog()
    change = {"kind": "file", "path": str(folder / "many.json"), "image": "image"}
    source = catalog.sources["twin"].model_copy(update=change)
    glacier = catalog.glaciers["mer-de-glace"]
    screen_scenes(gdiv.find_items(source, glacier, [2020, 2021]), source, glacier)


#: Writer, reader, usual size, and a size beyond the limit.
CASES = {
    "pixels on one grid": (lambda f, n: write_image(f / "a.tif", n), read_pair, 10**6, 4 * 10**10),
    "pixels in degrees": (lambda f, n: write_image(f / "a.tif", n, DEGREES), read_pair, 10**6, 0),
    "pixels of a mosaic, with an outline": (
        lambda f, n: write_image(f / "a.tif", n, filled=1000),
        lambda f: read_pair(f, ICE),
        10**9,
        0,
    ),
    "vertices": (write_outline, lambda f: read_pair(f, f / "ice.gpkg"), 10**5, 5 * 10**6),
    "scenes in a folder": (write_scenes, write_items, 100, 10_000),
    "items": (write_collection, read_collection, 400, 100_000),
}


def memory(field):
    """Read a memory size of this process in MB, on Linux."""
    lines = Path("/proc/self/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(field)) / 1000


def read(name, folder):
    """Print time, added and total memory of reading one input, and whether it was refused."""
    warnings.simplefilter("ignore")
    assert callable(gdiv.open_pair) and callable(gdiv.find_items)  # imports them
    start, before, refused = time.process_time(), memory("VmRSS"), False
    try:
        CASES[name][1](Path(folder))
    except ValueError as error:
        refused = "above the limit" in str(error)
        if not refused:
            raise
    peak = memory("VmHWM")
    print(json.dumps([time.process_time() - start, peak - before, peak, refused]))


def measure(name, size):
    """Write one input, and read it in another process."""
    with tempfile.TemporaryDirectory() as folder:
        CASES[name][0](Path(folder), size)
        command = [sys.executable, __file__, name, folder]
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


def main():
    """Print the table; return 1 if reading grows too fast or a refusal fails."""
    failed = False
    print("| input | usual size | CPU s | MB | ten times: CPU s | MB | refusal |")
    for name, (_, _, usual, excess) in CASES.items():
        small, large = measure(name, usual), measure(name, 10 * usual)
        failed |= large[3] or any(large[n] > MAX_RATIO * max(small[n], NOISE[n]) for n in (0, 1))
        refusal = ""
        if excess:
            seconds, _, peak, refused = measure(name, excess)
            failed |= not refused or seconds > REFUSAL[0] or peak > REFUSAL[1]
            refusal = f"{excess:,}: {seconds:.1f} s, {peak:.0f} MB"
        cells = " | ".join(f"{each[0]:.1f} | {each[1]:.0f}" for each in (small, large))
        print(f"| {name} | {usual:,} | {cells} | {refusal} |", flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(read(*sys.argv[1:]) if sys.argv[1:] else main())
