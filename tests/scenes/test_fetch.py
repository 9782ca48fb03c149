"""Only the squares near the ice are downloaded, once, and as estimated."""

import gc
import shutil
import time
from concurrent.futures import ThreadPoolExecutor

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import rasterio.shutil
import shapely
from small_world import locate, write_scene, write_scenes

from gdiv.base.errors import LIMITS, LimitError
from gdiv.jobs.by_name import load_planned, open_glacier, plan_glacier
from gdiv.scenes import fetch
from gdiv.scenes.fetch import CacheError

pytestmark = pytest.mark.slow
ZONGO = "16-00001"
DRY = ["2020-06-01", "2020-08-01", "2021-06-01", "2021-08-01"]


def take_images(server):
    """Days of the images that were requested since the last call."""
    days = {name.split("-")[-2] for name in server.requested if name.endswith("nir.tif")}
    server.requested.clear()
    return days


def test_scenes_are_read_when_needed_and_only_once(small_world, tmp_path):
    small_world.items += write_scenes(small_world.folder, ZONGO, DRY, mistaken=False)
    with pytest.warns(UserWarning, match="0 scenes .* trying the next source"):
        cube = open_glacier("Zongo", (2021, 2021))
    assert len(list(tmp_path.glob("cache/gdiv/scenes/**/*.npz"))) == 2, "only the classifications"
    first = cube.reflectance.values
    assert np.isfinite(first).all() and first.mean((0, 2, 3)) == pytest.approx(
        [0.4, 0.48], abs=0.04
    )
    take_images(small_world)
    longer = open_glacier("Zongo", (2020, 2021), fetch=True)
    assert take_images(small_world) == {"20200601", "20200801"}
    files = list(tmp_path.glob("cache/gdiv/scenes/**/*.npz"))
    assert len(files) == 12
    assert plan_glacier("Zongo", (2020, 2021)).estimate_bytes() == 0
    for file in files:
        file.write_bytes(file.read_bytes()[:-30])
    assert np.array_equal(longer.reflectance[2:], first)


def write_uniform_noise(server, level):
    """Write the scenes of 2020 with some mean reflectance, always under the same names."""
    noise = level + 0.1 * np.random.default_rng(0).random((256, 256)) - 0.05
    days = pd.to_datetime(DRY[:2])
    return [write_scene(server.folder, ZONGO, day, noise, 0 * noise + 11) for day in days]


@pytest.mark.parametrize("fetches", [False, True])
def test_a_scene_that_was_replaced_at_its_address_is_read_again(fetches, small_world, tmp_path):
    cached = []
    for level in (0.3, 0.6):
        small_world.items[:] = write_uniform_noise(small_world, level)
        cube = open_glacier("Zongo", (2020, 2020), fetch=fetches)
        assert cube.reflectance.mean(["scene", "y", "x"]).values == pytest.approx(
            [level, 1.2 * level], abs=0.01
        )
        cached.append(len(list(tmp_path.glob("cache/gdiv/scenes/**/*.npz"))))
    assert cached[1] == cached[0] > 0, "the earlier versions are removed"


def test_the_cache_is_used_while_the_server_of_the_files_fails(small_world):
    small_world.items += write_uniform_noise(small_world, 0.3)
    first = open_glacier("Zongo", (2020, 2020)).reflectance.values
    small_world.broken = {".tif": "reset"}
    assert np.array_equal(open_glacier("Zongo", (2020, 2020)).reflectance, first, equal_nan=True)


@pytest.mark.parametrize("updated", ["2021-01-01T00:00:00Z", None])
def test_no_version_is_requested_if_the_item_has_one_or_the_server_has_none(updated, small_world):
    small_world.states_versions = bool(updated)
    for item in write_uniform_noise(small_world, 0.3):
        item["properties"]["updated"] = updated
        small_world.items.append(item)
    open_glacier("Zongo", (2020, 2020), fetch=True)
    small_world.headers.clear()
    open_glacier("Zongo", (2020, 2020)).load()
    assert small_world.headers == []


def test_only_blocks_near_the_ice_are_read_as_estimated(small_world):
    noise = np.random.default_rng(0).random((1536, 1536))
    for day in pd.to_datetime(DRY[:2]):
        small_world.items.append(write_scene(small_world.folder, ZONGO, day, noise, 0 * noise + 11))
    epsg, left, top = locate(ZONGO)
    bend = shapely.LineString(np.add([(1500, -14000), (1500, -1500), (14000, -1500)], (left, top)))
    plan = plan_glacier(gpd.GeoSeries([bend.buffer(200)], crs=epsg), (2020, 2020))
    estimate, small_world.bytes = plan.estimate_bytes(), 0
    image = load_planned(plan).reflectance[0, 0].values
    assert small_world.bytes == pytest.approx(estimate, rel=0.15)
    assert small_world.bytes < 0.9 * sum(f.stat().st_size for f in small_world.folder.glob("*.tif"))
    assert np.isnan(image[442:, 442:]).all()
    assert np.abs(image[:442, :1400] - noise[70:512, 70:1470]).max() < 2e-4


@pytest.fixture
def wide(small_world):
    """Plan a strip of ice, some metres long, in two scenes of 1536 pixels with overviews."""
    noise = np.random.default_rng(0).random((1536, 1536))
    for day in pd.to_datetime(DRY[:2]):
        small_world.items.append(write_scene(small_world.folder, ZONGO, day, noise, 0 * noise + 11))
    for path in small_world.folder.glob("*nir.tif"):
        plain = path.rename(path.with_suffix(".plain"))
        rasterio.shutil.copy(plain, path, "COG", blocksize=256, overview_resampling="average")
    epsg, left, top = locate(ZONGO)

    def plan(length, **options):
        strip = shapely.box(left + 1500, top - 2500, left + 1500 + length, top - 1500)
        return plan_glacier(gpd.GeoSeries([strip], crs=epsg), (2020, 2020), **options)

    return plan


def test_another_outline_fetches_only_new_squares(wide):
    whole = wide(6000).estimate_bytes()
    load_planned(wide(1000))
    assert wide(2000).estimate_bytes() == 0
    assert wide(6000).estimate_bytes() == pytest.approx(whole / 2, rel=0.1)


def test_a_preview_has_the_overviews_in_place_and_says_so(wide):
    with pytest.warns(UserWarning, match="--quick"):
        preview = load_planned(wide(1000, quick=True))
    full = load_planned(wide(1000)).reflectance[:, 0].coarsen(x=2, y=2).mean()
    assert abs(preview.reflectance[:, 0] - full).max().compute() < 2e-4
    assert preview.attrs["preview"] and preview.sizes["band"] == 1


def test_limits_and_disk_are_checked_before_any_download(wide, tmp_path, monkeypatch):
    plan, usage = wide(6000), shutil.disk_usage(tmp_path)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage._replace(free=plan.estimate().stored))
    with pytest.raises(CacheError, match="XDG_CACHE_HOME"):
        plan.require_disk(tmp_path)
    monkeypatch.setitem(LIMITS, "pixels times scenes", (1000, "fewer scenes"))
    with pytest.raises(LimitError):
        wide(1000)
    assert not list(tmp_path.glob("cache/gdiv/scenes/**/*.npz"))


def test_threads_that_switch_within_a_header_read_their_arrays(tmp_path):
    """Python 3.11 raises a SystemError if a collection lets two threads parse at once."""
    fetch._write_cached(tmp_path / "a.npz", np.full((512, 512), 36, np.float32))

    def read(depth):
        if depth:  # the error needs stacks of different depths
            return read(depth - 1)
        return [fetch._read_cached(tmp_path / "a.npz")[0, 0] for _ in range(100)]

    thresholds = gc.get_threshold()
    gc.callbacks.append(lambda *_: time.sleep(0))
    gc.set_threshold(5, 10**6)
    try:
        with ThreadPoolExecutor(4) as pool:
            sums = list(pool.map(read, range(4)))
    finally:
        gc.set_threshold(*thresholds)
        gc.callbacks.pop()
    assert np.array_equal(sums, np.full((4, 100), 36))
