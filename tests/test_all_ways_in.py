"""The same scenes give the same velocity, flags and stated mean, however they reach gdiv."""

import json
import shutil
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import papermill
import pytest
import rioxarray
import shapely
import xarray as xr
import yaml
from places import ROOT
from small_world import locate, write_scene
from stac_server import StacServer
from two_layers import DATES, make_cube

import gdiv
from gdiv.catalog import OWN_CATALOG
from gdiv.command import main
from gdiv.jobs.by_name import plan_glacier
from gdiv.maps.years import list_year_maps
from gdiv.region import running

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore::UserWarning"),
    pytest.mark.usefixtures("blank_pictures"),
]
PLACE = "11-00897"
#: Before the change of the terrain model, which plain file names could not rule out.
YEARS = ["--years", "2018", "2020"]
CLOUD = np.s_[30:60, 20:50]
LAKE = np.s_[:8, 90:]
#: Rows of ground above and below the stream of `make_cube`, so that its scenes are registered.
GROUND = 24
#: Pixels by which a user's cube exceeds its scenes.
FRAME = 4
#: Effect of the rounding of a scale factor, m/yr: a hundredth of a pixel per year.
ROUNDING = 0.1


@pytest.fixture(scope="module")
def scenes(tmp_path_factory):
    """Nine scenes with classes; one has a cloud, and a lake lies in the stable ground."""
    root = tmp_path_factory.mktemp("ways")
    (folder := root / "scenes").mkdir()
    items, cube = [], make_cube(dates=DATES - pd.DateOffset(years=2), masked=False)
    for number, image in enumerate(cube.reflectance):
        pixels = np.pad(image.values, [(GROUND, GROUND), (0, 0)], "reflect")
        pixels[:GROUND], pixels[-GROUND:] = (
            np.tile(part, (2, 1)) for part in (image.values[:12], image.values[-12:])
        )
        classes = np.full(pixels.shape, 5)
        classes[LAKE] = 6
        if number == 4:
            pixels[CLOUD], classes[CLOUD] = pixels[CLOUD].T, 9
        day = pd.Timestamp(image.time.values)
        item = write_scene(folder, PLACE, day, pixels - 0.1, classes, int(image.orbit))
        item["properties"]["s2:processing_baseline"] = "03.01"  # without an offset, like the files
        del item["properties"]["gdiv:synthetic"]
        items.append(item)
    listed = [
        (asset["href"], each["properties"]["datetime"], each["properties"]["sat:relative_orbit"])
        for each in items
        for name, asset in each["assets"].items()
        if name != "scl"
    ]
    table = pd.DataFrame(listed, columns=["file", "date", "orbit"])
    table.to_csv(folder / "scenes.csv", index=False)
    epsg, left, top = locate(PLACE)
    ice = shapely.box(left, top - 840 - 10 * GROUND, left + 1120, top - 120 - 10 * GROUND)
    gpd.GeoDataFrame({"name": ["ice"]}, geometry=[ice], crs=epsg).to_file(root / "ice.gpkg")
    (root / "offline.yaml").write_text(
        "services: {inventory: null, outlines: null, elevation: null, itslive: null}"
    )
    with pytest.MonkeyPatch.context() as patch, StacServer(folder, 100, items=items) as server:
        patch.setenv("XDG_CACHE_HOME", str(root / "cache"))
        patch.setenv(OWN_CATALOG, str(root / "offline.yaml"))
        patch.chdir(root)
        yield server


def read(folder):
    with open(f"{folder}/summary.json") as file:  # noqa: PTH123
        return xr.open_zarr(f"{folder}/velocity.zarr").load(), json.load(file)["trusted_ice"]


def stack(source):
    assert main(["stack", source, "--outline", "ice.gpkg", "-o", f"{source}-out"]) == 0
    return read(f"{source}-out")


def own_cube(server):
    def layer(band):
        files = (server.folder / item["assets"][band]["href"] for item in server.items)
        return xr.concat([rioxarray.open_rasterio(file)[0].load() for file in files], "time")

    stated = pd.DataFrame(item["properties"] for item in server.items)
    cube = xr.Dataset({band: layer(band) for band in ("nir", "blue", "scl")}).drop_vars("band")
    times = pd.to_datetime(stated.datetime).dt.tz_localize(None).values
    return cube.assign_coords(time=times, orbit=("time", stated["sat:relative_orbit"].values))


def by_zip(server):
    (server.folder.parent / "packed").mkdir()
    shutil.make_archive("packed/all", "zip", server.folder)
    table = pd.read_csv("scenes/scenes.csv")
    table.assign(file="all.zip/" + table.file).to_csv("packed/scenes.csv", index=False)
    return stack("packed/all.zip")


def by_netcdf(server):
    cube = own_cube(server)
    for band in ("nir", "blue"):
        cube[band].attrs = {"scale_factor": 1e-4}
    cube.to_netcdf("cube.nc")
    return stack("cube.nc")


def by_own_cube(server):
    velocity = gdiv.velocity_from_stack(own_cube(server), "ice.gpkg")
    trusted = velocity.where(velocity["flags"] == 0)
    return velocity, {"speed": float(trusted.v.mean())}


def by_stac(server):
    source = ["--source", f"earth-search@{server.url}"]
    assert main(["glacier", "ice.gpkg", *YEARS, *source, "-o", "stac"]) == 0
    return read("stac")


def solve_study(glacier, source, folder):
    """Open the stack of a finished notebook 05 as a product."""
    study = gdiv.open_study(glacier, "smoke", source, folder)
    gdiv.publish_maps(study, {"stack": study.open("stack")})
    return read(f"{folder}/products/stack")


def by_study_of_folder(server):
    shutil.copytree("scenes", "mine")
    options = ["--profile", "smoke", "--only", "01,02,03,05", "-o", "of-folder"]
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv(OWN_CATALOG)  # the command writes its own
        assert main(["run", "--scenes", "mine", "--outline", "ice.gpkg", *options]) == 0
        patch.setenv(OWN_CATALOG, "mine/catalog.yaml")
        return solve_study("mine", "mine/items.json", "of-folder")


def by_papermill(server):
    """The manual's way for a folder: its items as the source, and its outline as the glacier."""
    shutil.copytree("scenes", "listed")
    assert main(["items", "listed"]) == 0
    given = {"glacier": "ice.gpkg", "source": "listed/items.json"}
    given |= {"profile": "smoke", "workspace": "by-papermill"}
    for number, own in {"01": {"years": "2018 2020"}, "02": {}, "03": {}, "05": {}}.items():
        (notebook,) = (ROOT / "notebooks").glob(f"{number}_*.ipynb")
        papermill.execute_notebook(notebook, f"{number}.ipynb", given | own, progress_bar=False)
    return solve_study("ice.gpkg", "listed/items.json", "by-papermill")


def run_region(server, monkeypatch):
    def run_here(keys, task, workers, rows, count):
        for key in keys:
            rows |= task(key)
        return []

    monkeypatch.setattr(running, "_run_pool", run_here)
    monkeypatch.delenv(OWN_CATALOG)  # a region has its own
    options = ["--min-area", "0.1", "--source", f"earth-search@{server.url}"]
    assert main(["region", "ice.gpkg", "--run", *YEARS, *options]) == 0


@pytest.fixture(scope="module")
def expected(scenes):
    velocity, headline = stack("scenes")
    assert 25 < headline["speed"] < 40 and headline["share"] > 0.8
    return velocity, headline


def check(found, expected):
    (velocity, headline), (wanted, stated) = found, expected
    is_ice = wanted["flags"].values & 16 == 0
    velocity = velocity.sel(x=wanted.x, y=wanted.y)
    for name in ("vx", "vy", "v_error", *list_year_maps(wanted, ["v"])):
        values = (each[name].values[..., is_ice] for each in (velocity, wanted))
        np.testing.assert_allclose(*values, atol=ROUNDING, err_msg=name)
    np.testing.assert_array_equal(velocity["flags"].values[is_ice], wanted["flags"].values[is_ice])
    assert headline["speed"] == pytest.approx(stated["speed"], abs=0.01)


@pytest.mark.parametrize(
    "way", [by_zip, by_netcdf, by_own_cube, by_stac, by_study_of_folder, by_papermill]
)
def test_files_cubes_and_archives_agree_with_a_folder(scenes, expected, way):
    check(way(scenes), expected)


@pytest.fixture(scope="module")
def framed(scenes):
    """The folder's result on a grid that has a frame without data."""
    cube = gdiv.open_stack("scenes", outline="ice.gpkg")
    steps = np.arange(-FRAME, cube.sizes["x"] + FRAME), np.arange(-FRAME, cube.sizes["y"] + FRAME)
    axes = {"x": cube.x.values[0] + 10 * steps[0], "y": cube.y.values[0] - 10 * steps[1]}
    empty = {"glacier": False, "stable": True, "map_scale": 1.0}
    velocity = gdiv.velocity_from_stack(cube.reindex(axes, fill_value=empty))
    return velocity, {"speed": float(velocity.v.where(velocity["flags"] == 0).mean())}


def test_a_frame_without_data_is_no_wall(expected, framed):
    """The filters treat the border differently, so the vectors agree only within their errors."""
    wanted = expected[0]
    found = framed[0].sel(x=wanted.x, y=wanted.y)
    distance = np.hypot(found.vx - wanted.vx, found.vy - wanted.vy).where(wanted["flags"] == 0)
    assert (distance / np.hypot(found.v_error, wanted.v_error)).max() < 2
    assert distance.mean() < 0.5
    assert framed[1]["speed"] == pytest.approx(expected[1]["speed"], rel=0.01)


def test_a_region_and_a_study_agree_with_a_folder(scenes, expected, monkeypatch):
    run_region(scenes, monkeypatch)
    check(read("region/ice/products"), expected)
    (row,) = pd.read_csv("region/summary.csv").itertuples()
    assert row.mean_speed == pytest.approx(expected[1]["speed"], abs=0.01)

    catalog = yaml.safe_load(Path("region/glaciers.yaml").read_text(encoding="utf-8"))
    catalog["glaciers"]["ice"]["years"] = {"train": [2018, 2019], "validation": [2019, 2020]}
    Path("study.yaml").write_text(yaml.safe_dump(catalog), encoding="utf-8")
    monkeypatch.setenv(OWN_CATALOG, "study.yaml")
    source = f"earth-search@{scenes.url}"
    options = ["--profile", "full", "--source", source, "-o", "study", "--only", "01,02,03,05"]
    assert main(["run", "ice", *options]) == 0
    study = gdiv.open_study("ice", "full", source, "study")
    gdiv.publish_maps(study, {"stack": study.open("stack")})
    check(read("study/products/stack"), expected)


def test_a_glacier_and_a_region_plan_the_same_work(scenes, monkeypatch):
    source = f"earth-search@{scenes.url}"
    alone = plan_glacier("ice.gpkg", (2018, 2020), source=source).estimate()
    monkeypatch.delenv(OWN_CATALOG)
    options = ["--min-area", "0.1", "--source", source, "-o", "planned"]
    assert main(["region", "ice.gpkg", *YEARS, *options]) == 0
    (row,) = pd.read_csv("planned/plan.csv").itertuples()
    assert row.scenes == len(scenes.items)
    assert 3600 * row.core_hours == pytest.approx(alone.seconds, abs=0.5)


def test_cloud_and_water_are_masked(scenes):
    cube = gdiv.open_stack("scenes", outline="ice.gpkg")
    assert cube.reflectance[4, :, *CLOUD].isnull().all()
    assert cube.reflectance[3].notnull().all()
    assert not cube.stable[LAKE].any() and cube.stable[0, 0]
