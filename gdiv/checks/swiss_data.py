"""Convert the public originals of Swiss scenes, GPS surveys and Millan's map."""

import json
import re
from collections.abc import Sequence
from datetime import date
from pathlib import Path
from typing import Any, NamedTuple

import geopandas as gpd
import numpy as np
import numpy.typing as npt
import pandas as pd
import rasterio
import shapely
import xarray as xr
from pyproj import Transformer
from rasterio.features import shapes
from rasterio.warp import transform_geom

from gdiv.base.conventions import DAYS_PER_YEAR
from gdiv.base.files import read_text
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

#: Names of the surveyed glaciers in the table.
SURVEYED = {"rhone": "Rhonegletscher", "silvretta": "Silvrettagletscher"}
#: Sites of the Rhone Glacier. The first half has guided development. The second is only reported:
#: no method or setting may be chosen on it.
DEVELOPMENT_SITES = ("S01", "S03", "S05", "S07", "S09", "S23")
TEST_SITES = ("S02", "S04", "S06", "S08", "S10", "S12")
#: First and last year in which a survey within the period of the scenes ends.
YEARS = (2016, 2018)
#: System along whose axes GLAMOS states displacements.
LV03 = 21781
#: Distance within which stakes are one site, m; several years of motion on Silvretta.
SAME_SITE = 50
GPS_CREDIT = """\
GPS: GLAMOS (2025), Swiss Glacier Flow Velocity, release 2025, doi:10.18750/flowvelocity.2025.r2025,
from a copy at github.com/com-480-data-visualization/glaciers. These surveys are free for scientific
and non-commercial use, if their source is named.
"""
#: Number of the original of Millan et al. (2022) that covers each glacier.
MILLAN_GRIDS = {"ischmeer": 0, "lang": 0, "mittelaletsch": 0, "oberer-grindelwald": 1}
MILLAN_CREDIT = """\
Millan et al. (2022), doi:10.1038/s41561-021-00885-z, as resampled by OGGM. From
github.com/jouvetg/igm (GPL-3.0) and github.com/joh-brunner/glacier-projections (no stated licence).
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


def write_scene_folder(glacier: str, originals: Sequence[Path], folder: Path) -> None:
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


def read_surveys(glacier: str, page: Path) -> pd.DataFrame:
    """Read GLAMOS's surveys from a web map's copy; ``vx`` and ``vy`` are in m/yr along `CRS`."""
    (line,) = re.findall(r"const GEOJSON = (.*);", read_text(page))
    features = json.loads(line)["features"]
    rows = pd.DataFrame(each["properties"] for each in features)
    rows[["lon", "lat"]] = [each["geometry"]["coordinates"] for each in features]
    rows = rows[rows.glacier == SURVEYED[glacier]]
    rows = rows[rows.date_to.str[:4].astype(int).between(*YEARS)]

    east, north = Transformer.from_crs(4326, LV03, always_xy=True).transform(rows.lon, rows.lat)
    days = (pd.to_datetime(rows.date_to) - pd.to_datetime(rows.date_from)).dt.days.to_numpy()
    start, (vx, vy) = project_surveys(east, north, rows.dx, rows.dy, days)

    names = _name_by_number(rows.stake) if glacier == "rhone" else name_by_place(rows, start)
    table = pd.DataFrame({"name": names, "start": rows.date_from, "end": rows.date_to})
    table = table.join(rows[["lon", "lat", "altitude"]].round(DECIMALS))
    table = table.assign(vx=vx.round(2), vy=vy.round(2), speed=np.hypot(vx, vy).round(2))
    table = table.dropna(subset="name")
    return table.sort_values(["name", "start", "altitude"], ascending=[True, True, False])


def project_surveys(east: Any, north: Any, dx: Any, dy: Any, days: Any) -> tuple[Any, Any]:
    """Turn starts and displacements in `LV03` into positions and velocities (2, n) in `CRS`."""
    to_map = Transformer.from_crs(LV03, CRS, always_xy=True).transform
    start, end = np.array(to_map(east, north)), np.array(to_map(east + dx, north + dy))
    return start, (end - start) * DAYS_PER_YEAR / days


def _name_by_number(stakes: pd.Series) -> pd.Series:
    """Name the sites of Rhone, whose stakes have two digits for their year and two for the site."""
    names = "S" + stakes.str.extract(r"^\d\d(\d\d)$", expand=False)
    return names.where(names.isin(DEVELOPMENT_SITES + TEST_SITES))


def name_by_place(rows: pd.DataFrame, positions: np.ndarray) -> list[str]:
    """Count sites from the top of a glacier; a survey joins the first one near its position."""
    sites: list[complex] = []
    names = [""] * len(rows)
    for row in np.argsort(-rows.altitude.to_numpy(), kind="stable"):
        position = complex(*positions[:, row])
        if all(abs(position - site) > SAME_SITE for site in sites):
            sites.append(position)
        number = next(n for n, site in enumerate(sites, 1) if abs(position - site) <= SAME_SITE)
        names[row] = f"S{number:02}"
    return names


def write_surveys(
    glacier: str, sites: Sequence[str], originals: Sequence[Path], path: Path
) -> None:
    """Write the surveys of some sites, or of all if none is named, and the credit beside them."""
    table = read_surveys(glacier, *originals)
    (table[table.name.isin(sites)] if sites else table).to_csv(path, index=False)
    path.with_name("NOTE.md").write_text(GPS_CREDIT, "utf-8")


def tabulate_cells(original: Path, outline: Path) -> pd.DataFrame:
    """Tabulate Millan's cells that lie wholly on a glacier, in metres and m/yr along `CRS`."""
    with xr.open_dataset(original) as grid:
        cells = grid[["millan_vx", "millan_vy", "topo"]].to_dataframe(["y", "x"])
        to_map = Transformer.from_crs(grid.attrs["pyproj_srs"], CRS, always_xy=True).transform
        side = float(abs(grid.x[1] - grid.x[0]))
    cells = cells.dropna().reset_index().astype(float)  # float32 resolves only half a metre
    x, y = np.array(to_map(cells.x, cells.y))
    end_x, end_y = to_map(cells.x + cells.millan_vx, cells.y + cells.millan_vy)
    inner = gpd.read_file(outline).to_crs(CRS).union_all().buffer(-side / 2)
    columns = {"x": x, "y": y, "vx": end_x - x, "vy": end_y - y, "elevation": cells.topo}
    return pd.DataFrame(columns)[shapely.contains_xy(inner, x, y)].round(1)
