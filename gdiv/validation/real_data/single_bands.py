"""Scenes of one band with their STAC items: the real textures of the benchmark and of training."""

from collections.abc import Sequence
from datetime import date
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import numpy.typing as npt
import rasterio
import shapely
from PIL import Image
from rasterio.features import shapes
from rasterio.transform import array_bounds, from_origin
from rasterio.warp import transform_bounds

from gdiv.base.files import write_json
from gdiv.imagery.files.rasters import open_raster
from gdiv.validation.real_data.swiss import write_bands, write_outline

SENTINEL = "Contains modified Copernicus Sentinel data 2020"
ALGAE = f"{SENTINEL}, from github.com/reitualexandra/corbassiere_algae_classifier (MIT)."
GIV = (
    f"{SENTINEL}, as JPEG pictures from the examples of GIV (Van Wyk de Vries and Wickert 2021; "
    "GPL-3.0). The pictures have no georeference, so the grid is nominal."
)
CARST = "Landsat 8, courtesy of the USGS (public domain), from github.com/whyjz/CARST (MIT)."
#: Digital numbers per grey level of a picture, so that white is a reflectance of about one.
PER_LEVEL = 40
#: Largest sum of the three colours of a picture's black frame, which JPEG has made noisy.
BLACK = 24
#: Grey level above which the picture of a mask shows ice.
WHITE = 127


class Layout(NamedTuple):
    """Asset, grid and credit of a site."""

    band: str
    epsg: int
    transform: rasterio.Affine
    credit: str


def write_aletsch(originals: Sequence[Path], folder: Path) -> None:
    """Write two scenes of different orbits, a week apart."""
    first, second = map(_read_band, originals)
    images = {"2020-07-13": first, "2020-07-20": second[200:800, 100:600]}
    _write_site(images, Layout("nir08", 32632, from_origin(419960, 5154020, 20, 20), ALGAE), folder)


def write_mer_de_glace(originals: Sequence[Path], folder: Path) -> None:
    """Write one scene."""
    images = {"2020-07-18": _read_band(*originals)}
    _write_site(images, Layout("nir08", 32632, from_origin(338600, 5087200, 20, 20), ALGAE), folder)


def write_yahtse(originals: Sequence[Path], folder: Path) -> None:
    """Write the western part of two scenes."""
    first, second = (_read_band(each)[:, :850] for each in originals)
    layout = Layout("pan", 32607, from_origin(465067.5, 6681577.5, 15, 15), CARST)
    _write_site({"2016-07-18": first, "2016-08-03": second}, layout, folder)


def write_perito_moreno(originals: Sequence[Path], folder: Path) -> None:
    """Write eight scenes and the outline; the red of the pictures is the near infrared."""
    layout = Layout("nir", 32718, from_origin(630700, 4409700, 6.08, 6.08), GIV)
    pictures = {path.stem: _read_picture(path) for path in originals}
    ice = pictures.pop("mask").mean(2) > WHITE
    images = {}
    for day, colours in pictures.items():
        numbers = PER_LEVEL * colours[..., 0].clip(1)
        images[str(date.fromisoformat(day))] = numbers * (colours.sum(2) > BLACK)
    _write_site(images, layout, folder)
    parts = [part for part, _ in shapes(ice.astype(np.uint8), ice, transform=layout.transform)]
    largest = max(parts, key=lambda part: len(part["coordinates"][0]))
    write_outline(folder, "Perito Moreno", largest, f"EPSG:{layout.epsg}")


def _read_band(path: Path) -> npt.NDArray[np.uint16]:
    with open_raster(path, any_format=True) as file:
        return file.read(1)


def _read_picture(path: Path) -> npt.NDArray[np.uint16]:
    with Image.open(path) as picture:
        return np.asarray(picture.convert("RGB"), np.uint16)


def _write_site(images: dict[str, npt.NDArray[Any]], layout: Layout, folder: Path) -> None:
    (folder / layout.band).mkdir(parents=True)
    crs = f"EPSG:{layout.epsg}"
    items = []
    for day, image in images.items():
        link = f"{layout.band}/{day}.tif"
        write_bands(folder / link, image[None], [layout.band], crs, layout.transform)
        box = transform_bounds(crs, "EPSG:4326", *array_bounds(*image.shape, layout.transform))
        asset = {"href": link, "proj:shape": image.shape, "proj:transform": layout.transform[:6]}
        items.append(
            {
                "type": "Feature",
                "stac_version": "1.0.0",
                "id": day,
                "geometry": shapely.geometry.mapping(shapely.box(*box)),
                "bbox": box,
                "properties": {"datetime": f"{day}T00:00:00Z", "proj:epsg": layout.epsg},
                "links": [],
                "assets": {layout.band: asset},
            }
        )
    write_json(folder / "items.json", {"type": "FeatureCollection", "features": items})
    (folder / "NOTE.md").write_text(layout.credit + "\n", "utf-8")
