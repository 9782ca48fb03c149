"""A pair of synthetic images with an outline, on which the examples of the documentation run."""

import shutil
import tempfile
from datetime import date
from pathlib import Path

import geopandas as gpd
import numpy as np
import rioxarray  # noqa: F401  (registers .rio)

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.errors import FixableError
from gdiv.catalog import load_catalog
from gdiv.imagery.grid import study_grid
from gdiv.twin.acquisitions import Acquisition
from gdiv.twin.items import TAGS
from gdiv.twin.scenes import render_acquisitions
from gdiv.twin.truth import read_truth, true_velocity

#: Glacier and cloud-free scenes; the examples of the documentation use these dates.
GLACIER = "mer-de-glace"
ACQUISITIONS = [Acquisition(date(2020, 8, 3)), Acquisition(date(2021, 8, 8))]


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
        render_acquisitions(glacier, study_grid(glacier.bbox, glacier.crs), ACQUISITIONS, twin)
        _write_true_speed(twin, glacier.crs, true_speed)
        for acquisition, image in zip(ACQUISITIONS, images, strict=True):
            shutil.move(twin / acquisition.identifier / "nir.tif", image)
        gpd.read_file(twin / "outline.geojson").to_file(outline)
    return files


def _write_true_speed(twin: Path, crs: int | str, file: Path) -> None:
    truth = read_truth(twin)
    assert truth is not None, "a twin is rendered together with its truth"
    start, end = (acquisition.day for acquisition in ACQUISITIONS)
    velocity = true_velocity(truth, (end - start).days / DAYS_PER_YEAR, (str(start), str(end)))
    speed = np.hypot(velocity.vx, velocity.vy).astype(np.float32)
    speed.attrs = {"long_name": "true speed", "units": "meter/year"}
    speed.rio.write_crs(crs).rio.to_raster(file, tags=TAGS, compress="deflate")
