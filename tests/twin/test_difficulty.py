"""The demo is an invented glacier, on which part of the pattern stays in place."""

from datetime import date

import numpy as np
import rasterio
from scipy import ndimage
from texture_pairs import sample_at

from gdiv.catalog import load_catalog
from gdiv.pixels.contrast import local_contrast
from gdiv.pixels.sampling import pixel_grid
from gdiv.scenes.grid import box_polygon, study_grid
from gdiv.twin.acquisitions import Acquisition
from gdiv.twin.rendering import render_acquisitions
from gdiv.twin.truth import read_truth, true_motion

PAIR = [Acquisition(date(2020, 8, 3)), Acquisition(date(2021, 8, 3))]


def test_only_the_demo_is_a_twin_and_it_is_not_at_the_place_of_another_glacier():
    others = dict(load_catalog().glaciers)
    demo = others.pop("synthetic")
    assert not (demo.rgi or demo.outline or any(stake.speed for stake in demo.stakes))
    for entry in others.values():
        assert entry.twin is None and box_polygon(entry.bbox).distance(box_polygon(demo.bbox)) > 1


def test_after_a_year_the_ice_correlates_in_place_and_along_the_flow_as_real_ice_does(tmp_path):
    demo = load_catalog().glaciers["synthetic"]
    render_acquisitions(demo, study_grid(demo.bbox, demo.crs)[330:490, 100:260], PAIR, tmp_path)
    images = []
    for each in PAIR:
        with rasterio.open(tmp_path / each.identifier / "nir.tif") as file:
            images.append(local_contrast(file.read(1).astype(np.float32), 3))
    motion = np.stack(true_motion(read_truth(tmp_path), 1))
    fast = ndimage.binary_erosion(np.hypot(*motion) > 3, iterations=8)
    followed = sample_at(images[1], pixel_grid(fast.shape, float) + motion)
    in_place, along = (np.corrcoef(images[0][fast], x[fast])[0, 1] for x in (images[1], followed))
    # The ranges of the four Swiss glaciers of docs/study.md.
    assert 0.06 < in_place < 0.38 and 0.20 < along < 0.47
