"""A synthetic archive on 127.0.0.1, made without gdiv: an inventory, a STAC API and its files.

Its catalog replaces every service and the default sources, so that no other host is contacted.
"""

import json
import os
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import rasterio
import shapely
import yaml

NAME, IDENTIFIER = "Straight", "RGI2000-v7.0-G-11-99999"  # both invented
CLASS = 11  # of every pixel: snow and ice


def write_archive(scenes="scenes", outline="glacier.gpkg", folder="www"):
    """Write the scenes of `write_scenes` with classifications and items, and an inventory."""
    folder, items = Path(folder), []
    folder.mkdir(exist_ok=True)
    for path in sorted(Path(scenes).glob("scene_*.tif")):
        with rasterio.open(path) as file:
            image, profile, bounds = file.read(), file.profile | {"nodata": 0}, file.bounds
        for band, numbers in {"nir": image, "scl": np.full_like(image, CLASS)}.items():
            with rasterio.open(folder / f"{path.stem}_{band}.tif", "w", **profile) as file:
                file.write(numbers)
        shape = gpd.GeoSeries([shapely.box(*bounds)], crs=profile["crs"]).to_crs(4326)[0]
        properties = {
            "datetime": f"{pd.Timestamp(path.stem[-8:]):%Y-%m-%d}T10:00:00Z",
            "sat:relative_orbit": 108,
            "gdiv:synthetic": True,
            "proj:epsg": profile["crs"].to_epsg(),
            "proj:transform": list(profile["transform"])[:6],
            "proj:shape": image.shape[1:],
        }
        items.append(
            {
                "type": "Feature",
                "stac_version": "1.0.0",
                "id": path.stem,
                "collection": "synthetic",
                "links": [],
                "bbox": shape.bounds,
                "geometry": shape.__geo_interface__,
                "properties": properties,
                "assets": {band: {"href": f"{path.stem}_{band}.tif"} for band in ("nir", "scl")},
            }
        )
    (folder / "items.json").write_text(
        json.dumps({"type": "FeatureCollection", "features": items}), "utf-8"
    )
    ice = gpd.read_file(outline).dissolve()
    point = ice.centroid.to_crs(4326)
    ice.to_crs(4326).assign(
        rgi_id=IDENTIFIER,
        o1region="11",
        src_date=pd.Timestamp("2020"),
        cenlon=point.x,
        cenlat=point.y,
        area_km2=ice.area / 1e6,
        surge_type=0,
        glac_name=f"{NAME} Glacier",
        display_name=f"{NAME} Glacier",
    ).to_parquet(folder / "glaciers.parquet", write_covering_bbox=True)


class Archive(ThreadingHTTPServer):
    """Serve a folder of `write_archive`, and point gdiv's cache to ./cache.

    `fault(path, first_byte)` may return a status code, "cut", "reset" or "stall".
    """

    request_queue_size = 64

    def __init__(self, folder="www", port=0):
        super().__init__(("127.0.0.1", port), Handler)
        self.folder, self.url = Path(folder).resolve(), f"http://127.0.0.1:{self.server_port}"
        self.items = json.loads((self.folder / "items.json").read_text("utf-8"))["features"]
        self.fault, self.requested, self.released = lambda path, first: None, [], threading.Event()
        os.environ.update(
            XDG_CACHE_HOME=str(Path("cache").resolve()), NO_PROXY="127.0.0.1", no_proxy="127.0.0.1"
        )
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def write_catalog(self, path="archive.yaml", colour=None, itslive=None, **further):
        source = {
            "label": "synthetic archive",
            "kind": "stac",
            "url": self.url,
            "collection": "synthetic",
            "image": "nir",
        }
        source |= {
            "mask": "scl",
            "colour": colour or {},
            "offset": 0.0,
            "licence": "generated data",
        }
        services = {"outlines": None, "elevation": None, "itslive": itslive}
        services |= {
            "inventory": {"glaciers": [f"{self.url}/glaciers.parquet"]},
            "scenes": ["local"],
        }
        Path(path).write_text(
            yaml.safe_dump({"sources": {"local": source}, "services": services, **further}), "utf-8"
        )

    def files_read(self):
        """Names of the images that were requested since the last call."""
        names, self.requested = self.requested, []
        return sorted({name[1:] for name in names if name.endswith(".tif")})

    def handle_error(self, *_):  # a client that was killed
        pass

    def __exit__(self, *_):
        self.released.set()
        self.shutdown()
        self.server_close()


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_POST(self):
        query = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        first, last = (each[:10] for each in query["datetime"].split("/"))
        found = [
            item
            | {
                "assets": {
                    band: {"href": f"{self.server.url}/{each['href']}"}
                    for band, each in item["assets"].items()
                }
            }
            for item in self.server.items
            if first <= item["properties"]["datetime"][:10] <= last
        ]
        self.send(
            json.dumps({"type": "FeatureCollection", "features": found, "links": []}).encode()
        )

    def do_GET(self):
        if self.path != "/":
            file = self.server.folder / Path(self.path).name
            return self.send(file.read_bytes()) if file.is_file() else self.send_error(404)
        link = {
            "rel": "search",
            "method": "POST",
            "href": f"{self.server.url}/search",
            "type": "application/geo+json",
        }
        classes = [
            f"https://api.stacspec.org/v1.0.0/{part}" for part in ("core", "item-search")
        ]  # names, never requested
        page = {
            "type": "Catalog",
            "id": "local",
            "stac_version": "1.0.0",
            "description": "-",
            "conformsTo": classes,
            "links": [link],
        }
        self.send(json.dumps(page).encode())

    do_HEAD = do_GET

    def send(self, body):
        wanted = re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("Range", ""))
        first, last = (
            (int(wanted[1]), min(int(wanted[2]), len(body) - 1)) if wanted else (0, len(body) - 1)
        )
        self.server.requested.append(self.path)
        fault = self.server.fault(self.path, first)
        if isinstance(fault, int):
            return self.send_error(fault)
        if fault == "reset":
            return None
        self.send_response(206 if wanted else 200)
        self.send_header("Accept-Ranges", "bytes")
        self.send_header("Content-Length", str(last + 1 - first))
        if wanted:
            self.send_header("Content-Range", f"bytes {first}-{last}/{len(body)}")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body[first : (first + last) // 2 if fault else last + 1])
            if fault == "stall":
                self.server.released.wait()
