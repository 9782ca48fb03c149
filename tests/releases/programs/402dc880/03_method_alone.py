"""docs/howto/method_alone.md: its script, with a local archive and a shorter training."""

import contextlib
import tempfile
import warnings

import _archive
import geopandas as gpd
import numpy as np
import pystac_client
import rasterio
import stackstac
from _archive import Archive, write_archive
from _synthetic import centre, write_scenes

from gdiv.velocity import joint

_archive.CLASS = 5  # bare ground
SUMMERS = [2019, 2020, 2021]
STEPS = 60
warnings.simplefilter("ignore")

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_archive(*write_scenes("scenes", 96, half_width=24, standing=0.2))
    outline = gpd.read_file("glacier.gpkg")
    crs = outline.estimate_utm_crs()
    area = outline.to_crs(crs).buffer(500)

    with Archive() as archive:
        client = pystac_client.Client.open(archive.url)
        items = []
        for year in SUMMERS:
            search = client.search(
                collections=["synthetic"],
                bbox=area.to_crs(4326).total_bounds.tolist(),
                datetime=f"{year}-07-01/{year}-09-30",
            )
            items += search.items()
        grid = {"epsg": crs.to_epsg(), "resolution": 10, "bounds": tuple(area.total_bounds)}
        cube = stackstac.stack(items, assets=["nir", "scl"], **grid)
        frames = joint.prepare_frames(cube, outline).compute()
    labels = joint.label_frames(frames).compute()

    training = joint.JointTraining(frames, labels, "checkpoint.safetensors", STEPS)
    for costs, target in training:
        flows = training.predict(costs)
        training.update(training.loss(flows, target))

    motion = joint.predict_frames(frames, training.network)
    velocity = joint.assess_motion(frames, motion, labels)
    velocity.gdiv.to_geotiff("velocity")

    found = []
    for name in ("vx", "vy", "flags"):
        with rasterio.open(f"velocity/{name}.tif") as file:
            assert file.crs.to_epsg() == 32632
            found += next(file.sample([tuple(centre(96).values())])).tolist()
assert np.allclose(found[:2], [32, -24], atol=8) and found[2] in (0, 2), found
print(found)
