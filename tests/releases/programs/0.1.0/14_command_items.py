"""README, "Where scenes come from": gdiv items on a folder of GeoTIFFs."""

import json
import tempfile
from pathlib import Path

import numpy as np
import rasterio
from _command import command as gdiv

grid = {
    "crs": "EPSG:32632",
    "transform": rasterio.Affine(10, 0, 339000, 0, -10, 5086000),
    "width": 96,
    "height": 96,
}
with tempfile.TemporaryDirectory() as folder:
    for day in ("20200803", "20210808"):
        with rasterio.open(
            Path(folder) / f"scene_{day}.tif", "w", "GTiff", count=1, dtype="uint16", **grid
        ) as file:
            file.write(
                np.random.default_rng(int(day)).integers(1000, 5000, (96, 96)).astype("uint16"), 1
            )
    gdiv("items", folder)
    items = json.loads((Path(folder) / "items.json").read_text())["features"]
assert [item["properties"]["datetime"][:10] for item in items] == ["2020-08-03", "2021-08-08"]
assert items[0]["assets"]["nir"]["href"] == "./scene_20200803.tif"
