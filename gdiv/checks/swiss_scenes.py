"""Make folders of Sentinel-2 scenes of Swiss glaciers from their public originals."""

from collections.abc import Sequence
from datetime import date
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import rasterio
from rasterio.features import shapes
from rasterio.warp import transform_geom

from gdiv.base.safe_writing import write_json

CRS = "EPSG:32632"
#: Side of a pixel, m.
PIXEL = 10
BANDS = ("B02", "B8A", "B08")
#: Value of the originals outside the ice.
OUTSIDE = 65535
#: The files state no orbit. Each orbit recurs after five days, so it follows from the days since
#: one known pass.
KNOWN_PASS = date(2015, 9, 8)
REVISIT = 5
ORBITS = {0: 108, 2: 65}
#: Decimals of a position in degrees: a tenth of a metre.
DECIMALS = 6
CREDIT = """\
Contains modified Copernicus Sentinel data 2015 to 2018 (Level 1C; free and open), from the crops
of github.com/lgeibel/snowicesen (GPL-3.0). The scenes are masked to the ice, so there is no stable
ground, and they have no cloud mask. Orbits are inferred from the dates.
"""


class Crop(NamedTuple):
    """Upper left corner in metres, and size in pixels."""

    left: int
    top: int
    width: int
    height: int

    @property
    def transform(self) -> rasterio.Affine:
        """Map from pixels to metres."""
        return rasterio.Affine(PIXEL, 0, self.left, 0, -PIXEL, self.top)


CROPS = {
    "rhone": Crop(452080, 5166880, 369, 830),
    "zmutt": Crop(389740, 5098310, 630, 671),
    "brenay": Crop(375300, 5094470, 480, 419),
    "ferpecle": Crop(388510, 5099560, 344, 588),
    "forno": Crop(552210, 5131800, 362, 516),
    "lang": Crop(416260, 5149980, 419, 556),
    "mittelaletsch": Crop(422780, 5147510, 393, 365),
    "oberer-grindelwald": Crop(429880, 5164820, 454, 433),
    "ried": Crop(410310, 5111450, 337, 460),
    "ischmeer": Crop(428870, 5159920, 450, 447),
    "silvretta": Crop(580500, 5190170, 287, 182),
}


def write_stack(glacier: str, originals: Sequence[Path], folder: Path) -> None:
    """Make a folder with one GeoTIFF per date, their list, the outline and the credit."""
    crop = CROPS[glacier]
    folder.mkdir()
    ice = np.zeros((crop.height, crop.width), bool)
    rows = ["file,date,orbit"]
    for original in originals:
        day = date.fromisoformat(original.stem.rpartition("_")[2])
        bands = _restore_pixels(original, crop)
        write_bands(folder / f"{day}.tif", bands, BANDS, CRS, crop.transform)
        ice |= bands[BANDS.index("B08")] > 0
        rows.append(f"{day}.tif,{day},{ORBITS[(day - KNOWN_PASS).days % REVISIT]}")
    (folder / "scenes.csv").write_text("\n".join(rows) + "\n", "utf-8")
    parts = shapes(ice.astype(np.uint8), ice, transform=crop.transform)
    outline = {"type": "MultiPolygon", "coordinates": [part["coordinates"] for part, _ in parts]}
    in_degrees = transform_geom(CRS, "EPSG:4326", outline, precision=DECIMALS)
    feature = {"type": "Feature", "properties": {"name": glacier}, "geometry": in_degrees}
    collection = {"type": "FeatureCollection", "features": [feature]}
    write_json(folder / "outline.geojson", collection, indent=None)
    (folder / "NOTE.md").write_text(CREDIT, "utf-8")


def _restore_pixels(original: Path, crop: Crop) -> npt.NDArray[np.uint16]:
    """Recover the satellite's own pixels in UTM zone 32.

    The originals were stretched to another projection by repeating rows and columns.
    """
    with rasterio.open(original) as file:
        rows = np.arange(crop.height) * file.height // crop.height + 1
        columns = np.arange(crop.width) * file.width // crop.width + 1
        bands = file.read()[:, rows[:, None], columns]
    return np.where(bands == OUTSIDE, 0, bands).astype(np.uint16)


def write_bands(
    path: Path, bands: npt.NDArray[Any], names: Sequence[str], crs: str, transform: rasterio.Affine
) -> None:
    """Write digital numbers ``(band, H, W)`` as a GeoTIFF in which 0 is no data."""
    count, height, width = bands.shape
    options = {"dtype": "uint16", "nodata": 0, "compress": "deflate", "predictor": 2}
    with rasterio.open(path, "w", "GTiff", width, height, count, crs, transform, **options) as file:
        file.write(bands)
        file.descriptions = tuple(names)
