"""Measure the memory of notebooks 01 to 07 on four scenes of 6000 x 4000 pixels.

Run `python bench/large_study.py` on Linux; it takes about an hour. The scenes are synthetic: a
random texture in four years, in which a band of ice moves by a few pixels per year. This gives one
pair for training and one for validation. The profile is `smoke`, with its four matchers.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

import geopandas as gpd
import numpy as np
import rasterio.features
import shapely
from whole_tile import KIBIBYTES_PER_GIGABYTE, PERIOD, UTM

from gdiv.base.files import read_record, write_json
from gdiv.images.textures import fractal_texture

__all__ = ["main", "measure", "write_scenes"]

TARGET = Path(__file__).parent.parent / "results" / "published" / "large-study.json"
FOLDER = Path("runs") / "large-study"
NOTEBOOKS = ("01", "02", "03", "04", "05", "06", "07")
YEARS = (2018, 2019, 2020, 2021)
HEIGHT, WIDTH = 4000, 6000
TRANSFORM = rasterio.transform.from_origin(470_000, 5_120_000, 10, 10)
#: Half-width of the ice, which runs from corner to corner, m; and its motion, pixels per year.
HALF_WIDTH = 3000
MOTION = (2, 3)


def write_scenes(folder: Path) -> None:
    """Write the scenes as GeoTIFFs, and the outline of their ice."""
    folder.mkdir(parents=True, exist_ok=True)
    diagonal = shapely.LineString([TRANSFORM * (0, 0), TRANSFORM * (WIDTH, HEIGHT)])
    outline = diagonal.buffer(HALF_WIDTH).intersection(diagonal.envelope)
    ice = rasterio.features.geometry_mask([outline], (HEIGHT, WIDTH), TRANSFORM, invert=True)
    texture = np.tile(3000 + 400 * fractal_texture(PERIOD, 1.4, seed=0), (2, 3))[:HEIGHT, :WIDTH]
    rng = np.random.default_rng(0)
    grid = {"height": HEIGHT, "width": WIDTH, "crs": f"EPSG:{UTM}", "transform": TRANSFORM}
    for age, year in enumerate(YEARS):
        moved = np.roll(texture, age * np.array(MOTION), (0, 1))
        image = np.where(ice, moved, texture) + rng.normal(0, 10, ice.shape)
        path = folder / f"synthetic_{year}0810.tif"
        with rasterio.open(path, "w", "GTiff", count=1, dtype="uint16", tiled=True, **grid) as file:
            file.write(image.astype(np.uint16), 1)
    gpd.GeoSeries([outline], crs=UTM).to_crs(4326).to_file(folder / "outline.geojson")


def measure(notebook: str) -> dict[str, float]:
    """Run one notebook; return the peak memory of its kernel in GB."""
    inputs = ["--scenes", "scenes", "--outline", "scenes/outline.geojson"]
    command = [sys.executable, "-m", "gdiv", "run", *inputs, "--profile", "smoke"]
    process = subprocess.Popen([*command, "--only", notebook], cwd=FOLDER)
    _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise SystemExit(f"notebook {notebook} failed")
    return {"memory": round(usage.ru_maxrss / KIBIBYTES_PER_GIGABYTE, 2)}


def main() -> None:
    """Run the command line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("notebook", nargs="*", default=NOTEBOOKS, help="numbers of notebooks")
    notebooks = parser.parse_args().notebook
    if not (FOLDER / "scenes" / "outline.geojson").exists():
        write_scenes(FOLDER / "scenes")
    for notebook in notebooks:
        row = measure(notebook)
        print(notebook, row, flush=True)
        write_json(TARGET, read_record(TARGET) | {notebook: row})


if __name__ == "__main__":
    main()
