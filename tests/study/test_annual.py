"""A folder of four summers gives a stack with three years, and the paper's recipe for each."""

import shutil
from dataclasses import replace

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import rasterio
import shapely
import xarray as xr
import yaml
from rasters import write_geotiff

import gdiv
from gdiv import paper
from gdiv.base.errors import StudyError
from gdiv.checks.stake_scores import score_stakes
from gdiv.pixels.textures import fractal_texture
from gdiv.raft.joint_network import set_by_hand
from gdiv.scenes.best_pairs import choose_best_sets
from gdiv.scenes.folder import Folder
from gdiv.scenes.folder_items import describe_scenes, write_items
from gdiv.study import story
from gdiv.study.annual import score_stack, solve_labels, solve_stack, stack_product
from gdiv.study.own_glacier import describe_glacier
from gdiv.study.stored.run_record import read_run, write_run
from gdiv.study.story.paper_years import SOLVER, list_years, name_result, open_years
from gdiv.study.useful_scenes import load_useful, open_paired, select_useful

pytestmark = pytest.mark.usefixtures("blank_pictures")

EAST, NORTH = 338000, 5087000
#: Pixels that the synthetic ice has moved east by each summer: 10, 20 and 30 m/yr.
MOVED = {2018: 0, 2019: 1, 2020: 3, 2021: 6}


def write_scenes(folder):
    """Write the scenes, the outline, the surveys and a catalog; return the latter."""
    texture = (3000 + 100 * fractal_texture(320, 1.2, seed=1)).astype(np.float32)
    transform = rasterio.transform.from_origin(EAST, NORTH, 10, 10)
    for year, pixels in MOVED.items():
        image = texture.copy()
        image[110:210, 110:210] = np.roll(texture, pixels, axis=1)[110:210, 110:210]
        write_geotiff(folder / f"scene_{year}0801.tif", image, "EPSG:32632", transform)
    ice = shapely.box(EAST + 1100, NORTH - 2100, EAST + 2100, NORTH - 1100)
    gpd.GeoDataFrame(geometry=[ice], crs=32632).to_file(folder / "outline.geojson")
    surveys = [
        {"name": name, "start": f"{year - 1}-08-01", "end": f"{year}-08-01", "x": x}
        | {"y": NORTH - 1600, "crs": 32632, "vx": 10 * (year - 2018), "vy": 0}
        for year in (2019, 2020, 2021)
        for name, x in {"on the map": EAST + 1600, "beside it": EAST + 9000}.items()
    ]
    pd.DataFrame(surveys).to_csv(folder / "stakes.csv", index=False)
    write_items(folder, scenes := describe_scenes(Folder(folder)))
    entry = describe_glacier(scenes, folder / "outline.geojson", "Four", 100)
    (folder / "catalog.yaml").write_text(yaml.safe_dump({"glaciers": {"four": entry}}))
    return folder / "catalog.yaml"


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    """The steps of notebooks 01 and 02, and the paper's solver on the pairs of each year."""
    folder = tmp_path_factory.mktemp("four")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("GDIV_CATALOG", str(write_scenes(folder)))
        study = gdiv.open_study("four", "smoke", str(folder / "items.json"), folder / "run")
    glacier, source = study.glacier, study.source
    study.save("items", items := gdiv.find_items(source, glacier, study.seasons))
    masks = gdiv.make_masks(study.outline(), study.grid)
    ice, stable = masks.glacier.values, masks.stable.values
    scenes = gdiv.judge_scenes(items, source, glacier, study.grid, ice, stable)
    save_scenes(study, scenes, masks)
    cube = study.open("cube").load()
    study.save("pairs", gdiv.register_pairs(cube, choose_best_sets(scenes, glacier), masks))
    steps = study.profile.chain
    images = paper.prepare_images(cube, ice, steps)
    for year, own in list_years(study).items():
        study.save(name_result(SOLVER, year, own), paper.label_pairs(images, own, steps))
    return study


def save_scenes(study, scenes, masks):
    """Save the verdicts, and then the cubes and the masks as notebook 02 does."""
    study.save("scenes", scenes)
    study.save("all-scenes", load_useful(study, *select_useful(study), masks.glacier.values))
    study.save("cube", open_paired(study))
    study.save("masks", masks)


def copy_study(study, folder):
    shutil.copytree(study.folder.parent, folder / "copy")
    source = study.source.model_copy(update={"path": str(folder / "copy" / "items.json")})
    return replace(study, folder=folder / "copy" / "run", source=source)


def at_centre(velocity):
    return velocity.sel(x=EAST + 1600, y=NORTH - 1600, method="nearest")


@pytest.mark.slow
def test_each_year_of_the_papers_recipe_has_its_own_velocity(study):
    years = {year: paper.average_pairs(each) for year, each in open_years(study, SOLVER).items()}
    assert list(years) == [2019, 2020, 2021]
    speeds = [float(at_centre(each).vx) for each in years.values()]
    assert speeds == pytest.approx([10, 20, 30], abs=1)


@pytest.mark.slow
def test_each_year_of_the_stack_is_published_and_compared_with_its_surveys(study, tmp_path):
    study = copy_study(study, tmp_path)
    study.save("stack", solve_stack(study))
    product = stack_product(study)
    with pytest.warns(UserWarning, match="outside the map .* beside it"):
        study.publish_stack(product)
        surveys = gdiv.compare_with_stakes(gdiv.annual_velocity(product), study.stakes())
    stored = xr.open_zarr(study.folder / "products" / "stack" / "velocity.zarr").load()
    centre = at_centre(gdiv.annual_velocity(stored))
    assert centre.year.values.tolist() == [2019, 2020, 2021]
    assert centre.vx.values == pytest.approx([10, 20, 30], abs=1) and (centre.v_error > 0).all()
    scores = score_stakes(surveys)
    assert (scores["surveys"], scores["compared"]) == (6, 3) and scores["vector_misfit"] < 1
    without_truth = score_stack(study, product)
    assert set(without_truth) == {"valid", "nmad"}
    assert without_truth["valid"] == 1 and without_truth["nmad"] < 1


@pytest.mark.slow
def test_the_stack_has_scenes_that_pairs_drop_and_names_a_damaged_one(
    study, tmp_path, monkeypatch, capsys, short_waits
):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    study = copy_study(study, tmp_path)
    scenes = study.open("scenes").assign(verdict=["drop", "use", "use", "use"])
    file = tmp_path / "copy" / "scene_20210801.tif"
    file.write_bytes(file.read_bytes()[:50_000])
    save_scenes(study, scenes, study.open("masks").load())
    assert "omitted: scene_20210801" in capsys.readouterr().out
    study.save("stack", solve_stack(study))
    product = stack_product(study)
    assert product.attrs["scenes"] == "scene_20180801 scene_20190801 scene_20200801"
    assert float(at_centre(product).vx) == pytest.approx(15, abs=2)
    assert not list(tmp_path.glob("cache/gdiv/scenes/*"))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::UserWarning")
def test_a_large_study_solves_its_stack_once_and_keeps_its_maps_lazy(study, tmp_path, monkeypatch):
    study = copy_study(study, tmp_path)
    monkeypatch.setattr("gdiv.jobs.solving.tiled.MAX_VALUES", 10_000)
    study.save("joint-labels", solve_stack(study, lazy=True))
    monkeypatch.setattr("gdiv.stack.blocks.solve_block", None)
    velocity = gdiv.predict_frames(story.open_labels(study), set_by_hand())
    assert velocity.vx.chunks
    study.save("mosaic-joint-raft", velocity)
    assert float(at_centre(study.open("mosaic-joint-raft")).vx) == pytest.approx(20, abs=3)
    assert float(at_centre(solve_stack(study)).vx) == pytest.approx(20, abs=1)


@pytest.mark.slow
def test_the_stack_needs_no_file_of_a_scene(study, tmp_path):
    study = copy_study(study, tmp_path)
    for file in (tmp_path / "copy").glob("*.tif"):
        file.unlink()
    assert len(solve_stack(study).attrs["scenes"].split()) == 4


@pytest.mark.slow
def test_a_study_that_lacks_a_result_names_the_notebook_that_makes_it(study, tmp_path):
    study = copy_study(study, tmp_path)
    write_run(study.folder, read_run(study.folder) | {f"0{n}": {} for n in range(1, 5)})
    for name in ("all-scenes", f"year-2020-{SOLVER}"):
        shutil.rmtree(study.path(name))
    for method in (solve_stack, solve_labels):
        with pytest.raises(StudyError, match=r"no 'all-scenes' yet; run notebook 02"):
            method(study)
    with pytest.raises(StudyError, match=r"no 'year-2020-.*' yet; run notebook 05"):
        open_years(study, SOLVER)
