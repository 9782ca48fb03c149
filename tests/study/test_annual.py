"""A folder of four summers gives three years of velocity, each compared with its own surveys."""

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
from gdiv.base.errors import StudyError
from gdiv.imagery.local.folder import describe_files
from gdiv.imagery.local.folder_items import write_items
from gdiv.imagery.pairs import choose_sets
from gdiv.images.textures import fractal_texture
from gdiv.study.annual import combine_years, compare_years_with_stakes, solve_stack, stack_product
from gdiv.study.own_glacier import describe_glacier
from gdiv.validation.stakes import score_matchers
from gdiv.velocity.mosaic import combine_displacements

pytestmark = pytest.mark.usefixtures("blank_pictures")

EAST, NORTH = 338000, 5087000
#: Pixels that the synthetic ice has moved east by each summer: 10, 20 and 30 m/yr.
MOVED = {2018: 0, 2019: 1, 2020: 3, 2021: 6}
MATCHERS = ["horn-schunck", "dis"]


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
    entry = describe_glacier(describe_files(folder), folder / "outline.geojson", "Four", 100)
    (folder / "catalog.yaml").write_text(yaml.safe_dump({"glaciers": {"four": entry}}))
    return folder / "catalog.yaml"


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    """The steps of notebooks 01 to 06 without training."""
    folder = tmp_path_factory.mktemp("four")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("GDIV_CATALOG", str(write_scenes(folder)))
        study = gdiv.open_study("four", "smoke", str(write_items(folder)), folder / "run")
    study = replace(study, profile=study.profile.model_copy(update={"matchers": MATCHERS}))
    glacier, source = study.glacier, study.source
    study.save("items", items := gdiv.find_items(source, glacier, study.seasons))
    study.save("masks", masks := gdiv.make_masks(study.outline(), study.grid))
    ice, stable = masks.glacier.values, masks.stable.values
    study.save(
        "scenes", scenes := gdiv.judge_scenes(items, source, glacier, study.grid, ice, stable)
    )
    cube = gdiv.load_cube(items, scenes, source, study.grid).load()
    study.save("cube", cube)
    study.save("pairs", pairs := gdiv.register_pairs(cube, choose_sets(scenes, glacier), masks))
    for name in ("zero", *MATCHERS):
        matched = gdiv.match_pairs(cube, pairs[pairs.set == "validation"], stable, name)
        study.save(f"displacement-{name}", matched)
        study.save(f"further-{name}", gdiv.match_pairs(cube, study.further_pairs(), stable, name))
        mosaic = combine_displacements(study.open(f"displacement-{name}"))
        study.save(f"mosaic-{name}", gdiv.add_errors(mosaic, ice, stable))
    for name in MATCHERS:
        study.save(f"annual-{name}", combine_years(study, name))
    return study


def copy_study(study, folder):
    shutil.copytree(study.folder.parent, folder / "copy")
    return replace(study, folder=folder / "copy" / "run")


@pytest.mark.slow
def test_each_year_has_its_own_velocity_and_product(study):
    study.publish_years("dis")
    products = study.folder / "products"
    annual = xr.open_zarr(products / "annual.zarr").load()
    centre = annual.sel(x=EAST + 1600, y=NORTH - 1600, method="nearest")
    assert centre.year.values.tolist() == centre.end.dt.year.values.tolist() == [2019, 2020, 2021]
    assert centre.vx.values == pytest.approx([10, 20, 30], abs=1) and (centre.v_error > 0).all()
    with rasterio.open(products / "annual" / "2020" / "vx.tif") as file:
        np.testing.assert_array_equal(file.read(1), annual.vx.sel(year=2020))
    assert study.product("dis", 2020).attrs["scenes"] == "scene_20190801 scene_20200801"
    assert study.all_pairs("dis").sizes["pair"] == 3
    with pytest.raises(StudyError, match=r"no velocity .*2017; .*years.annual"):
        study.product("dis", 2017)


@pytest.mark.slow
def test_every_survey_counts_for_every_matcher(study):
    with pytest.warns(UserWarning, match="outside the study's box .* beside it"):
        scores = score_matchers(compare_years_with_stakes(study))
    assert (scores.surveys == 6).all() and (scores.compared == 3).all()
    assert scores.vector_misfit["zero, unfiltered"] == pytest.approx(20, abs=0.5)
    assert (scores.vector_misfit.drop("zero, unfiltered") < 1).all() and len(scores) == 5


@pytest.mark.slow
def test_the_stack_has_scenes_that_pairs_drop_and_names_a_damaged_one(study, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    study = copy_study(study, tmp_path)
    scenes = study.open("scenes")
    study.save("scenes", scenes.assign(verdict=["drop", "use", "use", "use"]))
    file = tmp_path / "copy" / "scene_20210801.tif"
    file.write_bytes(file.read_bytes()[:50_000])
    with pytest.warns(UserWarning, match="unreadable: scene_20210801"):
        study.save("stack", solve_stack(study))
    product = stack_product(study)
    assert product.attrs["scenes"] == "scene_20180801 scene_20190801 scene_20200801"
    centre = product.sel(x=EAST + 1600, y=NORTH - 1600, method="nearest")
    assert float(centre.vx) == pytest.approx(15, abs=2)
    assert not list(tmp_path.glob("cache/gdiv/scenes/*"))


@pytest.mark.slow
def test_a_study_without_its_scenes_solves_its_stored_cube_and_warns(study, tmp_path):
    study = copy_study(study, tmp_path)
    for file in (tmp_path / "copy").glob("*.tif"):
        file.unlink()
    with pytest.warns(UserWarning, match=r"scenes are gone.*restore them"):
        assert len(solve_stack(study).attrs["scenes"].split()) == 4
