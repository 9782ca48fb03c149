"""Synthetic images with an outline, on which the examples of the documentation run."""

import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import date, timedelta
from pathlib import Path

import geopandas as gpd
import numpy as np
import rioxarray  # noqa: F401  (registers .rio)
from rasterio.io import MemoryFile

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError
from gdiv.base.safe_writing import replacing, write_shapes
from gdiv.catalog import load_catalog
from gdiv.scenes.grid import study_grid
from gdiv.twin.acquisitions import Acquisition
from gdiv.twin.items import TAGS
from gdiv.twin.rendering import render_acquisitions
from gdiv.twin.truth import read_truth, true_velocity

#: Glacier and cloud-free scenes; the examples of the documentation use these dates.
GLACIER = "synthetic"
ACQUISITIONS = [Acquisition(date(2020, 8, 3)), Acquisition(date(2021, 8, 8))]
#: Scenes of the stack: three summers, and just more than the eight scenes that it needs.
SUMMERS = [
    Acquisition(first + timedelta(days))
    for first in (*(each.day for each in ACQUISITIONS), date(2022, 8, 3))
    for days in (0, 20, 40)
]


class SampleError(FixableError, OSError):
    """The sample cannot be written to a folder."""


def write_sample(folder: Path) -> list[Path]:
    """Write two near-infrared images of the twin a year apart, the outline and the true speed.

    The speed is in m/yr. All are marked as synthetic, and no existing file is replaced.
    """
    images = [folder / f"scene_{acquisition.day:%Y%m%d}.tif" for acquisition in ACQUISITIONS]
    outline = folder / "glacier.gpkg"
    true_speed = folder / "true_speed.tif"
    files = [*images, outline, true_speed]
    with _rendering(ACQUISITIONS, folder, files) as twin:
        _write_true_speed(twin, ACQUISITIONS, true_speed)
        for acquisition, image in zip(ACQUISITIONS, images, strict=True):
            shutil.move(twin / acquisition.identifier / "nir.tif", image)
        write_shapes(gpd.read_file(twin / "outline.geojson"), outline, "GPKG")
    return files


def write_stack_sample(folder: Path) -> list[Path]:
    """Write the sample, and a folder of scenes of three summers that include its two images.

    Returns that folder, the outline and the true mean speed of these years.
    """
    scenes = folder / "my-scenes"
    outline = folder / "glacier.gpkg"
    true_speed = folder / "true_speed.tif"
    pair = {each: folder / f"scene_{each.day:%Y%m%d}.tif" for each in ACQUISITIONS}
    with _rendering(SUMMERS, folder, [scenes, outline, true_speed, *pair.values()]) as twin:
        _write_true_speed(twin, SUMMERS, true_speed)
        scenes.mkdir()
        for each in SUMMERS:
            image = scenes / f"scene_{each.day:%Y%m%d}_R{each.orbit:03}_nir.tif"
            shutil.move(twin / each.identifier / "nir.tif", image)
            if each in pair:
                shutil.copy(image, pair[each])
        shutil.move(twin / "stakes.geojson", scenes)
        write_shapes(gpd.read_file(twin / "outline.geojson"), outline, "GPKG")
    return [scenes, outline, true_speed]


@contextmanager
def _rendering(plan: list[Acquisition], folder: Path, files: list[Path]) -> Iterator[Path]:
    """Render scenes in a temporary subfolder, unless one of the files to be written exists."""
    for file in files:
        if file.exists():
            raise SampleError(f"{file} exists; write the sample to another folder")
    try:
        folder.mkdir(parents=True, exist_ok=True)
        scratch = tempfile.TemporaryDirectory(dir=folder)
    except OSError as error:
        raise SampleError(f"cannot write to {folder} ({error.strerror})") from None
    glacier = load_catalog().glaciers[GLACIER]
    with scratch:
        twin = Path(scratch.name)
        render_acquisitions(glacier, study_grid(glacier.bbox, glacier.crs), plan, twin)
        yield twin


def _write_true_speed(twin: Path, plan: list[Acquisition], file: Path) -> None:
    """Write the mean speed from the first scene to the last, along the path of the pair's year."""
    truth = read_truth(twin)
    assert truth is not None, "a twin is rendered together with its truth"
    start, end = (acquisition.day for acquisition in ACQUISITIONS)
    period = (str(plan[0].day), str(plan[-1].day))
    velocity = true_velocity(truth, (end - start).days / DAYS_PER_YEAR, period)
    speed = np.hypot(velocity.vx, velocity.vy).astype(np.float32)
    speed.attrs = {"long_name": "true speed", "units": "meter/year"}
    crs = load_catalog().glaciers[GLACIER].crs
    with MemoryFile() as memory, replacing(file) as unfinished:
        speed.rio.write_crs(crs).rio.to_raster(
            memory.name, driver="GTiff", tags=TAGS, compress="deflate"
        )
        unfinished.write_bytes(memory.getbuffer())
