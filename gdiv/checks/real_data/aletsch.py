"""Two real scenes of Aletsch from different orbits, on which the registration is tested."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
from rasterio.transform import from_origin

from gdiv.checks.real_data.swiss import CRS, write_bands
from gdiv.scenes.rasters import open_raster

BAND = "nir08"
#: Grid of both scenes, with pixels of 20 m.
TRANSFORM = from_origin(419960, 5154020, 20, 20)
#: Date of each original, and its part on that grid.
WINDOWS = {"2020-07-13": np.s_[:, :], "2020-07-20": np.s_[200:800, 100:600]}
CREDIT = """\
Contains modified Copernicus Sentinel data 2020, from
github.com/reitualexandra/corbassiere_algae_classifier (MIT).
"""


def write_scenes(originals: Sequence[Path], folder: Path) -> None:
    """Make a folder with one GeoTIFF per date, and the credit."""
    (folder / BAND).mkdir(parents=True)
    for original, (day, window) in zip(originals, WINDOWS.items(), strict=True):
        with open_raster(original, any_format=True) as file:
            image = file.read(1)[window]
        write_bands(folder / BAND / f"{day}.tif", image[None], [BAND], CRS, TRANSFORM)
    (folder / "NOTE.md").write_text(CREDIT, "utf-8")
