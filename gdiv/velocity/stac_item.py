"""Describe a product as a STAC item."""

import hashlib
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import numpy as np
import pyproj
import pystac
import rioxarray  # noqa: F401  (registers .rio)
import shapely.geometry
import xarray as xr
from pystac.extensions.file import FileExtension
from pystac.extensions.projection import ProjectionExtension

from gdiv.files import write_json
from gdiv.formats import FORMAT, FORMAT_KEY
from gdiv.imagery.items import SYNTHETIC
from gdiv.imagery.placement import box_polygon
from gdiv.velocity.export import write_geotiffs, write_zarr
from gdiv.version import __version__

__all__ = ["write_product", "write_stac_item"]

PROCESSING = "https://stac-extensions.github.io/processing/v1.2.0/schema.json"
#: Multihash prefix of a SHA-256 checksum: function 0x12, length 0x20.
SHA256_PREFIX = "1220"


def write_product(
    product: xr.Dataset, folder: Path, identifier: str, packed: bool = False
) -> list[Path]:
    """Write a product as GeoTIFFs, a Zarr store and a STAC item, and return their paths."""
    layers = write_geotiffs(product, folder)
    store = write_zarr(product, folder / "velocity.zarr", packed)
    return [store, *layers, write_stac_item(product, layers, identifier, folder)]


def write_stac_item(
    product: xr.Dataset, layers: Sequence[Path], identifier: str, folder: Path
) -> Path:
    """Write a STAC item with projection, checksums and provenance.

    Links are relative, so the folder can be moved and added to a catalog.

    Parameters
    ----------
    product : xarray.Dataset
        Product, from `gdiv.velocity.products.velocity_product`.
    layers : sequence of Path
        Files in `folder`, from `write_geotiffs`.
    identifier : str
        Identifier of the item.
    folder : Path
        Folder to write to.

    Returns
    -------
    Path
        The file ``item.json``.
    """
    box = product.rio.transform_bounds(4326)
    lineage = f"{product.attrs.get('matcher', '')} of scenes {product.attrs.get('scenes', '')}"
    item = pystac.Item(
        id=identifier,
        geometry=shapely.geometry.mapping(box_polygon(box)),
        bbox=list(box),
        datetime=None,
        start_datetime=datetime.fromisoformat(product.attrs["date_start"]).replace(tzinfo=UTC),
        end_datetime=datetime.fromisoformat(product.attrs["date_end"]).replace(tzinfo=UTC),
        properties={
            "title": product.attrs["title"],
            **_description(product.attrs),
            "processing:software": {"gdiv": __version__},
            "processing:lineage": lineage,
            FORMAT_KEY: FORMAT,
        },
        stac_extensions=[PROCESSING],
    )
    epsg = product.rio.crs.to_epsg()
    projection = ProjectionExtension.ext(item, add_if_missing=True)
    projection.apply(
        epsg=epsg,
        wkt2=None if epsg else pyproj.CRS.from_user_input(product.rio.crs).to_wkt(),
        shape=list(product.v.shape),
        transform=list(product.rio.transform())[:6],
    )
    for path in layers:
        _add_layer(item, path, folder, product[path.stem])
    target = folder / "item.json"
    write_json(target, item.to_dict(include_self_link=False))
    return target


def _description(attributes: Mapping[str, Any]) -> dict[str, Any]:
    """Description of the item, and the property that marks synthetic scenes."""
    properties: dict[str, Any] = {}
    if "description" in attributes:
        properties["description"] = attributes["description"]
    if attributes.get("synthetic") == "true":
        properties[SYNTHETIC] = True
    return properties


def _add_layer(item: pystac.Item, path: Path, folder: Path, layer: xr.DataArray) -> None:
    """Add one GeoTIFF with its size and checksum to the assets of an item."""
    name = path.stem
    attributes = layer.attrs
    band = {"data_type": str(layer.dtype), "unit": attributes.get("units", "")}
    if np.issubdtype(layer.dtype, np.floating):
        band["nodata"] = "nan"
    title = attributes.get("long_name", attributes.get("standard_name", name))
    asset = pystac.Asset(
        href=f"./{path.relative_to(folder).as_posix()}",
        title=title,
        media_type=pystac.MediaType.COG,
        roles=["data"],
        extra_fields=band,
    )
    item.add_asset(name, asset)
    content = path.read_bytes()
    checksum = SHA256_PREFIX + hashlib.sha256(content).hexdigest()
    file = FileExtension.ext(item.assets[name], add_if_missing=True)
    file.apply(checksum=checksum, size=len(content))
