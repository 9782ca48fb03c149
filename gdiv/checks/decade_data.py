"""Convert the public originals of the ten largest Swiss glaciers, one scene a year from 2016.

The source publishes each scene as a sharpened 8-bit picture along the glacier's tongue. This module
averages the pictures back to 10 m in UTM, and adds outlines, GPS surveys and ITS_LIVE's speeds.
"""

import base64
import csv
import json
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import cv2
import geopandas as gpd
import numpy as np
import numpy.typing as npt
import pandas as pd
import shapely
from odc.geo.geobox import GeoBox
from pyproj import Transformer
from rasterio import Affine
from rasterio.warp import Resampling, reproject

from gdiv.base.files import read_text
from gdiv.checks.swiss_data import (
    CRS,
    DECIMALS,
    GPS_CREDIT,
    LV03,
    PIXEL,
    name_by_place,
    project_surveys,
    write_bands,
)

#: Number of each glacier in the Swiss Glacier Inventory. Corbassière is only reported: no method or
#: setting may be chosen on it.
GLACIERS = {
    "aletsch": "B36-26",
    "corbassiere": "B83-03",
    "fee": "B53-04",
    "fiescher": "B40-07",
    "findel": "B56-03",
    "gorner": "B56-07",
    "rhone": "B43-03",
    "trift": "A54e-24",
    "unteraar": "A54g-11",
    "zmutt": "B57-05",
}
STAKES, ITS_LIVE = "stakes.csv", "its-live.csv"
MERCATOR = "EPSG:3857"
#: Side of a picture after it is reduced, pixels; they are then 4 to 10 m long.
SIDE = 1024
#: Samples along each side of a pixel of the result, and the factor of their mean.
SAMPLES, GAIN = 2, 16
#: Distance from the edge of the pictures within which surveys are left out, m.
EDGE = 100
#: First day of the surveys, and the range of their lengths in days.
FIRST_DAY, ANNUAL = "2016-08-01", (292, 438)
#: Positions of the fields in GLAMOS's table, whose header names them in another order.
FIELDS = {2: "number", 4: "start", 6: "end", 8: "x", 9: "y", 10: "altitude", 12: "dx", 13: "dy"}
CREDIT = f"""\
Contains modified Copernicus Sentinel data 2016 to 2026, from the pictures of Jochem Braakhekke at
github.com/braakhekke/tonguesfromspace. These are not the satellite's own pixels: the source has
sharpened red, green and blue with the network SEN2SR and stored them with 8 bits, and gdiv has
averaged them back to 10 m. Snow is clipped to white, so firn shows no texture. The pictures cover
the tongue, but not always the whole glacier. Their processing baselines are unknown.

{ITS_LIVE}: annual speeds of ITS_LIVE version 2.1 (Gardner et al., CC BY 4.0) in m/yr, in cells of
120 m, as resampled by the same source. The positions are in {CRS}.

Outlines: Swiss Glacier Inventory 2016, by GLAMOS, from the same copy as the surveys below.

{GPS_CREDIT}"""


def write_decade(glacier: str, originals: Sequence[Path], folder: Path) -> None:
    """Make a folder of scenes with its outlines, the references and the credit."""
    files, number = {each.name: each for each in originals}, GLACIERS[glacier]
    about = json.loads(read_text(files["meta.json"]))
    picks = json.loads(read_text(files["scenes.json"]))["glaciers"][number]["picks"]
    frame = _place_picture(_read_tip(files["boxes.js"], number), about["strip"])
    corners = [frame * corner for corner in ((0, 0), (SIDE, 0), (SIDE, SIDE), (0, SIDE))]
    area = gpd.GeoSeries([shapely.Polygon(corners)], crs=MERCATOR).to_crs(CRS).item()
    grid = GeoBox.from_bbox(tuple(np.round(area.bounds, -1)), CRS, resolution=PIXEL)

    folder.mkdir()
    rows = ["file,date,orbit"]
    for year, scene in sorted(about["years"].items()):
        bands, day = _average_picture(files[f"{year}.webp"], frame, grid), scene["date"]
        write_bands(folder / f"{day}.tif", bands, ("red", "green", "blue"), CRS, grid.affine)
        rows.append(f"{day}.tif,{day},{int(picks[year]['orbit'].removeprefix('R'))}")
    (folder / "scenes.csv").write_text("\n".join(rows) + "\n", "utf-8")

    inventory = gpd.read_file(files["glaciers_2016.geojson"], columns=["SGI"])
    shown = inventory[inventory.to_crs(CRS).make_valid().intersects(area)]
    shown[number == shown.SGI].to_file(folder / "outline.geojson")
    shown[number != shown.SGI].to_file(folder / "unstable.geojson")

    _read_its_live(files[f"{number}.json"]).to_csv(folder / ITS_LIVE, index=False)
    surveys = _read_surveys(files["flowvelocity_2025_r2025.csv"], number, area.buffer(-EDGE))
    if len(surveys):
        surveys.to_csv(folder / STAKES, index=False)
    (folder / "NOTE.md").write_text(CREDIT, "utf-8")


def _read_tip(script: Path, number: str) -> tuple[float, float]:
    """Read the latitude and the longitude of the end of a tongue."""
    assigned = read_text(script).partition("window.GLACIER_BOXES =")[2].lstrip()
    latitude, longitude = json.JSONDecoder().raw_decode(assigned)[0]["glaciers"][number]["tip"]
    return latitude, longitude


def _place_picture(tip: tuple[float, float], strip: dict[str, float]) -> Affine:
    """Map the pixels of a picture to Web Mercator.

    The `strip` has its extent in metres on the ground from the tip, and the azimuth of its top.
    """
    width, length = 2 * strip["half"], strip["up"] + strip["back"]
    corner = Affine.translation(strip.get("shift", 0) - strip["half"], strip["up"])
    on_ground = Affine.rotation(-strip["azimuth"]) * corner * Affine.scale(width, -length)
    origin = Transformer.from_crs(4326, MERCATOR).transform(*tip)
    stretch = Affine.scale(1 / np.cos(np.radians(tip[0])))
    return Affine.translation(*origin) * stretch * on_ground * Affine.scale(1 / SIDE)


def _average_picture(path: Path, frame: Affine, grid: GeoBox) -> npt.NDArray[np.uint16]:
    """Resample a picture as digital numbers (3, H, W), with 0 outside it."""
    picture: Any = cv2.imdecode(np.fromfile(path, np.uint8), cv2.IMREAD_COLOR_RGB)
    reduced = cv2.resize(picture, (SIDE, SIDE), interpolation=cv2.INTER_AREA)
    height, width = grid.shape
    samples = np.zeros((3, SAMPLES * height, SAMPLES * width), np.float32)
    reproject(
        np.moveaxis(reduced, -1, 0) + np.float32(1),  # black is no gap
        samples,
        src_transform=frame,
        src_crs=MERCATOR,
        dst_transform=grid.affine * Affine.scale(1 / SAMPLES),
        dst_crs=CRS,
        dst_nodata=0,
        resampling=Resampling.bilinear,
    )
    blocks = samples.reshape(3, height, SAMPLES, width, SAMPLES)
    return np.rint(GAIN * blocks.mean((2, 4)) * blocks.all((2, 4))).astype(np.uint16)


def _read_its_live(path: Path) -> pd.DataFrame:
    """Tabulate the cells that have a speed, with one column such as ``v2020`` for each year."""
    packed = json.loads(read_text(path))
    left, _, _, top = packed["bbox"]
    rows, columns = packed["cell"] * (np.indices((packed["h"], packed["w"])).reshape(2, -1) + 0.5)
    x, y = Transformer.from_crs(MERCATOR, CRS).transform(left + columns, top - rows)
    steps = pd.DataFrame(
        {
            f"v{year}": np.frombuffer(zlib.decompress(base64.b64decode(text)), "<u2")
            for year, text in packed["data"].items()
        }
    )
    speeds = (steps * packed["step"]).mask(steps == packed["nodata"]).dropna(how="all")
    return pd.DataFrame({"x": x, "y": y}).join(speeds, how="inner").round(1)


def _read_surveys(path: Path, number: str, area: shapely.Geometry) -> pd.DataFrame:
    """Read the annual surveys of a glacier within an area, as a table of stakes."""
    lines = [line for line in csv.reader(read_text(path).splitlines()) if line[2:3] == [number]]
    rows = pd.DataFrame(
        [[line[position] for position in FIELDS] for line in lines], columns=list(FIELDS.values())
    )
    numbers = ["x", "y", "altitude", "dx", "dy"]
    rows[numbers] = rows[numbers].apply(pd.to_numeric, errors="coerce").astype(float)
    rows = rows[rows.start >= FIRST_DAY].dropna()
    days = (pd.to_datetime(rows.end) - pd.to_datetime(rows.start)).dt.days.to_numpy()
    start, (vx, vy) = project_surveys(rows.x, rows.y, rows.dx, rows.dy, days)
    lon, lat = Transformer.from_crs(LV03, 4326, always_xy=True).transform(rows.x, rows.y)
    rows = rows.assign(lon=lon, lat=lat, vx=vx, vy=vy, speed=np.hypot(vx, vy), crs=CRS)

    kept = (days >= ANNUAL[0]) & (days <= ANNUAL[1]) & shapely.contains_xy(area, *start)
    rows = rows[kept].assign(name=name_by_place(rows[kept], start[:, kept]))
    rows = rows.round({"lon": DECIMALS, "lat": DECIMALS, "vx": 2, "vy": 2, "speed": 2})
    columns = ["name", "start", "end", "lon", "lat", "altitude", "vx", "vy", "speed", "crs"]
    return rows.sort_values(["name", "start"])[columns]
