"""The cube of a glacier has its useful scenes, and reads each once."""

import shutil
from datetime import date

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import rasterio
import shapely
from gdiv.scenes.files.cache import write_arrays
from small_world import locate, write_scene, write_scenes

from gdiv.base.errors import LIMITS, LimitError, SceneError
from gdiv.catalog import Season
from gdiv.scenes.by_place import recent_years
from gdiv.scenes.choose import find_useless
from gdiv.scenes.fetch import CacheError
from gdiv.study.by_name import load_planned, open_glacier
from gdiv.study.glacier_plan import plan_glacier

pytestmark = pytest.mark.slow
ZONGO = "16-00001"
DRY = ["2020-06-01", "2020-08-01", "2021-06-01", "2021-08-01"]


def take_images(server):
    """Days of the images that were requested since the last call."""
    days = {name.split("-")[-2] for name in server.requested if name.endswith("nir.tif")}
    server.requested.clear()
    return days


def test_the_place_chooses_season_and_grid(small_world):
    dates = ["2019-12-20", "2020-02-20", "2020-05-20", "2020-08-01", "2020-10-20", "2020-11-20"]
    places = {
        "Nirre": ("17-00001", 32718, [12, 2]),
        "Zongo": (ZONGO, 32719, [5, 8]),
        "Khumbu": ("15-00001", 32645, [10, 11]),
        "Hintereisferner": ("11-00897", 32632, [8, 10]),
    }
    for name, (key, epsg, months) in places.items():
        small_world.items += write_scenes(small_world.folder, key, dates)
        scenes = plan_glacier(name, (2020, 2020)).scenes
        assert scenes.grid.crs.epsg == epsg and scenes.used.date.dt.month.tolist() == months
        assert (scenes.used.resampled == "").all()


def test_default_years_have_ended():
    assert recent_years(Season(start="06-15", end="10-31"), date(2025, 7, 1)) == (2020, 2024)
    assert recent_years(Season(start="12-15", end="04-15"), date(2025, 7, 1)) == (2021, 2025)


def test_scenes_are_read_when_needed_and_only_once(small_world, tmp_path):
    small_world.items += write_scenes(small_world.folder, ZONGO, DRY, mistaken=False)
    with pytest.warns(UserWarning, match="0 scenes .* trying the next source"):
        cube = open_glacier("Zongo", (2021, 2021))
    assert len(list(tmp_path.glob("cache/gdiv/scenes/*"))) == 2, "only the classifications"
    first = cube.reflectance.values
    assert np.isfinite(first).all() and first.mean((0, 2, 3)) == pytest.approx(
        [0.4, 0.48], abs=0.04
    )
    take_images(small_world)
    longer = open_glacier("Zongo", (2020, 2021), fetch=True)
    assert take_images(small_world) == {"20200601", "20200801"}
    files = list(tmp_path.glob("cache/gdiv/scenes/*"))
    assert len(files) == 12
    assert plan_glacier("Zongo", (2020, 2021)).estimate_bytes() == 0
    for file in files:
        file.write_bytes(file.read_bytes()[:-30])
    assert np.array_equal(longer.reflectance[2:], first)


def test_a_lost_network_stops_the_download_and_one_lost_file_does_not(small_world):
    small_world.items += write_scenes(small_world.folder, ZONGO, DRY)
    small_world.broken = {"0801-nir": 403}
    with pytest.raises(SceneError, match=r"not be read .*repeat .*resumes"):
        open_glacier("Zongo", (2020, 2021), fetch=True)
    small_world.broken = {"20210801-nir": 404}
    with pytest.warns(UserWarning, match="unreadable: synthetic-16-00001-20210801"):
        assert open_glacier("Zongo", (2020, 2021), fetch=True).sizes["scene"] == 3


def test_neighbours_and_water_are_not_stable(small_world):
    small_world.items += write_scenes(small_world.folder, "17-00001", ["2020-01-01", "2020-02-01"])
    stable = open_glacier("Nirre", (2020, 2020)).stable
    assert stable[0, 20] and stable[-1, 100] and not stable[-1, 20] and not stable[0, 100]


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


def test_a_season_keeps_some_scenes_if_all_are_classified_as_cloud():
    clear = [0, 0, 0, 0, 0.05, 0.15, 0.3, 0.5, 0.9, 1, 1]
    table = pd.DataFrame({"id": list("abcdefghijk"), "season_year": [1] * 5 + [2] * 6})
    reasons = find_useless(table.assign(clear=clear), True, 5)
    assert "5 clearest" in reasons.pop(5)
    assert list(reasons.values()) == ["overcast: 0 % of the glacier is clear"]


def test_a_season_keeps_its_bare_scenes_of_one_orbit_before_snow_and_other_orbits():
    rows = {
        "snow": (1, 0.0, 65), "bare": (0.9, 0.8, 65), "thin cloud": (0.8, 0.8, 65),
        "other orbit": (0.95, 0.8, 108), "cloud": (0.3, 0.9, 65),
    }  # fmt: skip
    table = pd.DataFrame(rows.values(), list(rows), ["clear", "bare", "orbit"])
    table = table.assign(id=table.index, season_year=1)
    assert set(rows) - set(find_useless(table, True, 2)) == {"bare", "thin cloud"}
    assert set(find_useless(table, True, 3)) == {"snow", "cloud"}


@pytest.fixture
def wide(small_world):
    """Plan a strip of ice, some metres long, in two scenes of 1536 pixels with overviews."""
    noise = np.random.default_rng(0).random((1536, 1536))
    for day in pd.to_datetime(DRY[:2]):
        small_world.items.append(write_scene(small_world.folder, ZONGO, day, noise, 0 * noise + 11))
    for path in small_world.folder.glob("*nir.tif"):
        with rasterio.open(path, "r+") as file:
            file.build_overviews([2], rasterio.enums.Resampling.average)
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


def test_a_cut_response_is_requested_again(wide, small_world):
    plan = wide(1000)
    small_world.broken = {"0801-nir": ["truncated"]}
    assert load_planned(plan).reflectance.notnull().all() and not small_world.broken["0801-nir"]


def test_limits_and_disk_are_checked_before_any_download(wide, tmp_path, monkeypatch):
    plan, usage = wide(6000), shutil.disk_usage(tmp_path)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage._replace(free=plan.estimate().stored))
    with pytest.raises(CacheError, match="XDG_CACHE_HOME"):
        plan.require_disk(tmp_path)
    monkeypatch.setitem(LIMITS, "pixels times scenes", (1000, "fewer scenes"))
    with pytest.raises(LimitError):
        wide(1000)
    assert not list(tmp_path.glob("cache/gdiv/scenes/*"))


def test_a_cached_file_of_another_form_is_fetched_again(wide):
    scenes = wide(1000).scenes
    asset = scenes.asset(scenes.used.id.iloc[0], "image")
    square = scenes.lattice.squares[0]
    fetched = asset.read(square)
    write_arrays(asset.path(square), {"numbers": np.zeros((512, 512), np.uint16)})
    assert np.isfinite(fetched).any()
    np.testing.assert_array_equal(asset.read(square), fetched)
