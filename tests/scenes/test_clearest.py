"""The clear scenes of the paper's recipe, with and without a classification."""

import copy
import json
import os
import shutil
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
import rasterio
import xarray as xr
from affine import Affine
from local_archive import judge
from places import file_source
from real_sets import need_set
from scipy import ndimage

import gdiv
from gdiv.base.errors import SceneError
from gdiv.catalog import Glacier, load_catalog
from gdiv.pixels.textures import fractal_texture
from gdiv.scenes.best_pairs import choose_best_sets
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.clearest import judge_appearance, require_enough, sample_glacier
from gdiv.scenes.folder import Folder
from gdiv.scenes.folder_items import describe_scenes, write_items
from gdiv.scenes.sources import resolve_source

SIDE = 96
#: Snow-covered fraction of each synthetic scene.
SNOW = {
    "20180801": 0.5,
    "20190801": 0.2,
    "20190820": 0,
    "20200801": 0.6,
    "20200810": 0,
    "20200820": 0.1,
    "20210801": 0.2,
    "20210830": 0,
}


def test_each_fault_is_reported_as_a_reason(twin):
    table = twin["table"]
    reasons = " | ".join(table.reason[table.verdict == "drop"])
    for word in (
        "snow on",
        "of the glacier is clear",
        "duplicate of",
        "asset nir is missing",
        "no partner",
    ):
        assert word in reasons
    assert (table.verdict == "use").sum() == 10
    assert (table[table.verdict == "use"].reason == "clear").all()


@pytest.mark.slow
def test_faulty_items_do_not_affect_the_others(twin, glacier, tmp_path):
    """Items with nulls, missing dates or numbers as text leave the others unchanged."""
    features = copy.deepcopy(twin["items"])
    used = twin["table"].query("verdict == 'use'").id.tolist()
    by_id = {item["id"]: item for item in features}
    by_id[used[0]]["properties"]["datetime"] = None
    by_id[used[3]]["properties"]["eo:cloud_cover"] = "much"
    by_id[used[1]]["assets"]["thumbnail"] = None
    by_id[used[2]]["properties"] |= {"platform": None, "proj:epsg": "EPSG:32632"}
    by_id[used[4]]["assets"]["nir"]["proj:transform"] = None
    del by_id[used[5]]["stac_version"]
    by_id[used[5]]["assets"]["nir"]["raster:bands"] = []
    by_id[used[6]]["bbox"] = [*by_id[used[6]]["bbox"][:2], 0, *by_id[used[6]]["bbox"][2:], 9]
    path = tmp_path / "items.json"
    path.write_text(json.dumps({"features": features}), encoding="utf-8")
    source = file_source(path)
    kept = gdiv.find_items(source, glacier, [2020, 2021, 2022])
    assert len(kept) == len(features) and kept[-1]["id"] == used[0]
    assert grid_of_items(kept, "nir", glacier) == twin["grid"]
    table = judge(kept, source, glacier, twin).set_index("id")
    assert "it has no date" in table.reason[used[0]]
    assert "eo:cloud_cover is 'much'" in table.reason[used[3]]
    # A duplicate may replace a dropped scene.
    before = twin["table"].set_index("id").drop([used[0], used[3], used[4]])
    before = before[~before.reason.str.startswith("duplicate")]
    assert table.reason[before.index].tolist() == before.reason.tolist()
    path.write_text(json.dumps({"features": [by_id[used[0]]]}), encoding="utf-8")
    with pytest.raises(SceneError, match="none within"):
        gdiv.find_items(source, glacier, [2020, 2021, 2022])


def test_too_few_scenes_raise_an_error_with_the_requirement(twin, glacier):
    table = twin["table"].copy()
    chosen = table.season_year == 2021
    table.loc[chosen, ["verdict", "reason"]] = ["drop", "snow on everything"]
    with pytest.raises(
        SceneError,
        match=r"one scene in each of two seasons(.|\n)*2021: 0 usable; .*snow on everything",
    ):
        require_enough(table, glacier, [2020, 2021])
    require_enough(twin["table"], glacier, [2020, 2021])


def replace_images(twin, folder, names, write):
    """Copy the items of the twin, with other files for the images of some."""
    items = copy.deepcopy(twin["items"])
    for item in items:
        if item["id"] in names:
            asset = item["assets"]["nir"]
            asset["href"] = str(shutil.copy(asset["href"], folder / f"{item['id']}.tif"))
            write(Path(asset["href"]))
    return items


@pytest.mark.slow
def test_pixels_without_data_are_not_clear(twin, twin_cube, glacier, tmp_path):
    def erase_half(path):
        with rasterio.open(path, "r+", IGNORE_COG_LAYOUT_BREAK="YES") as file:
            file.write(file.read() * (np.arange(file.width) % 2).astype(np.uint16))

    name = twin_cube.scene.item(-1)
    items = replace_images(twin, tmp_path, [name], erase_half)
    scene = judge(items, twin["source"], glacier, twin).set_index("id").loc[name]
    assert scene.verdict == "drop" and scene.clear == pytest.approx(0.5, abs=0.02)


@pytest.mark.slow
def test_any_number_of_damaged_local_files_cost_only_their_scenes(
    twin, twin_cube, glacier, tmp_path
):
    names = twin_cube.scene.values.tolist()[::3]
    items = replace_images(twin, tmp_path, names, lambda path: os.truncate(path, 5000))
    with pytest.warns(UserWarning, match=names[0]):
        table = judge(items, twin["source"], glacier, twin).set_index("id")
    assert table.reason[names].str.startswith("could not be read").all()
    assert (table.verdict == "use").sum() == twin_cube.sizes["scene"] - len(names)


@pytest.mark.slow
def test_a_wrong_offset_flag_is_corrected_by_dark_pixels(glacier, twin):
    """No scene is flagged, but only some contain the offset; those on snow have no dark pixels."""
    items = copy.deepcopy(twin["items"])
    for item in items:
        item["properties"]["earthsearch:boa_offset_applied"] = False
    used = judge(items, twin["source"], glacier, twin).query("verdict == 'use'")
    assert used.offset.tolist() == twin["table"].offset[used.index].tolist()
    assert used.offset_reason.str.contains("dark pixel").any()


def make_stack():
    """Synthetic scenes: five clear ones, then one each with snow, cloud, shadow and a gap."""
    rng = np.random.default_rng(0)
    texture = fractal_texture(SIDE, 1.2, seed=0)
    ice = 0.3 * np.exp(0.1 * (texture - texture.mean()) / texture.std())
    stack = ice * rng.uniform(0.85, 1.15, (9, 1, 1)) + rng.normal(0, 0.003, (9, SIDE, SIDE))
    half = np.s_[: SIDE // 2]
    lumps = ndimage.gaussian_filter(rng.normal(size=(SIDE, SIDE)), 2)
    stack[5, half] = 0.8
    stack[6, half] *= np.exp(0.2 * lumps / lumps.std())[half]
    stack[7, half] *= 0.2
    stack[8, half] = np.nan
    return stack.astype(np.float32)


@pytest.mark.parametrize("unit", [1, 10_000])
def test_each_kind_of_loss_is_found_and_named(unit):
    *clear, snow, cloud, shadow, gap = judge_appearance(unit * make_stack(), range(9)).itertuples()
    assert min(scene.clear for scene in clear) > 0.97
    found = [snow.fresh_snow, cloud.cloud, shadow.shadow, gap.clear]
    assert found == pytest.approx([0.5] * 4, abs=0.08)
    assert gap.fresh_snow == gap.cloud == gap.shadow == 0


def test_values_that_are_no_brightness_are_not_judged():
    assert judge_appearance(10 * np.log10(make_stack()[:5]), range(5)).isna().all(axis=None)


def test_the_sample_of_a_large_glacier_is_small():
    ice = np.zeros((3000, 3000), bool)
    ice[500:2500, 500:2500] = True
    sample = sample_glacier(xr.DataArray(np.where(ice, 1.0, 2.0)[None]), ice)
    assert 50_000 < sample.size <= 100_000 and (sample == 1).all()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("site", "clear", "obscured"),
    [  # model-labelled from quick looks
        ("oberer-grindelwald", "2017-08-15", {"2016-10-29": "shadow"}),
        ("brenay", "2016-09-02", {"2016-09-22": "fresh_snow", "2017-08-13": "cloud"}),
        ("rhone", "2016-09-02", {"2018-06-24": "fresh_snow", "2018-09-17": "cloud"}),
    ],
)
def test_real_scenes(site, clear, obscured):
    images = {}
    for path in sorted(need_set(f"swiss/{site}").glob("*.tif")):
        with rasterio.open(path) as file:
            images[path.stem] = file.read(3)
    samples = sample_glacier(xr.DataArray(np.float32(list(images.values()))), images[clear] > 0)
    judged = judge_appearance(samples, pd.DatetimeIndex(list(images)).dayofyear)
    table = judged.set_axis(list(images))
    assert table.clear[clear] > 0.9 and (table.clear[list(obscured)] < 0.7).all()
    assert table.drop(columns="clear").idxmax(axis=1)[list(obscured)].to_dict() == obscured


@pytest.fixture
def judge_folder(tmp_path):
    texture = fractal_texture(256, 1.2, seed=0)
    grid = {"crs": 32632, "transform": Affine(10, 0, 340000, 0, -10, 5086000)}
    for day, snow in SNOW.items():
        image = (3000 + 200 * (texture - texture.mean()) / texture.std()).astype(np.uint16)
        image[: int(256 * snow)] += 5000
        with rasterio.open(
            tmp_path / f"s_{day}.tif", "w", "GTiff", 256, 256, 1, dtype="uint16", **grid
        ) as file:
            file.write(image, 1)
    catalog = load_catalog()
    path = write_items(tmp_path, describe_scenes(Folder(tmp_path)))
    source = resolve_source(str(path))
    years = {"train": [2018, 2019], "validation": [2020, 2021], "annual": [2018, 2019, 2020, 2021]}

    def judge_with(**changes):
        entry = catalog.glaciers["mer-de-glace"].model_dump() | {"years": years, "tile": None}
        glacier = Glacier(**entry | changes)
        items = gdiv.find_items(source, glacier, glacier.years.seasons)
        grid = grid_of_items(items, source.image, glacier)
        ice = np.ones(grid.shape, bool)
        ice[:8] = ice[-8:] = ice[:, :8] = ice[:, -8:] = False
        return glacier, gdiv.judge_scenes(items, source, glacier, grid, ice, ~ice)

    return judge_with


@pytest.mark.slow
def test_obscured_scenes_are_dropped_unless_a_year_needs_them(judge_folder):
    _, table = judge_folder()
    rows = table.set_index("id")
    assert rows.index[rows.verdict == "drop"].tolist() == ["s_20200801"]
    assert rows.reason["s_20200801"].startswith("fresh snow on ")
    assert rows.reason["s_20180801"].startswith("used for lack of a better scene: fresh snow")
    assert (judge_folder(min_clear=0)[1].verdict == "use").all()


@pytest.mark.slow
def test_every_year_gets_its_clearest_pair_first(judge_folder):
    glacier, table = judge_folder(min_clear=0)
    pairs = choose_best_sets(table, glacier, max_pairs=1).set_index("set")
    assert pairs[["reference", "secondary"]].agg(" ".join, axis=1).to_dict() == {
        "train": "s_20180801 s_20190820",
        "validation": "s_20200810 s_20210830",
        "2019-2020": "s_20190820 s_20200810",
    }


@pytest.mark.slow
def test_a_further_year_without_a_pair_is_reported(judge_folder, capsys):
    years = {"train": [2020, 2021], "validation": [2020, 2021], "annual": [2019, 2020, 2021]}
    glacier, table = judge_folder(years=years)
    pairs = choose_best_sets(table[table.season_year != 2019], glacier)
    assert set(pairs.set) == {"train", "validation"}
    assert "2019-2020 gets no velocity from single pairs" in capsys.readouterr().out
