"""The clear scenes of the paper's recipe, with and without a classification."""

import copy
import os
import shutil
from pathlib import Path

import numpy as np
import pytest
import rasterio
from affine import Affine
from local_archive import judge
from rasters import write_geotiff
from scipy import ndimage

import gdiv
from gdiv.archives.choose import grid_of_items
from gdiv.archives.sources import resolve_source
from gdiv.catalog import Glacier, load_catalog
from gdiv.local.folder import Folder
from gdiv.local.folder_items import describe_scenes, write_items
from gdiv.paper.clearest import judge_appearance
from gdiv.paper.pairs import choose_best_sets
from gdiv.pixels.textures import fractal_texture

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
    for word in ("snow on", "is clear", "duplicate of", "asset nir is missing", "no partner"):
        assert word in reasons
    causes = set(table.cause[table.verdict == "drop"])
    assert causes >= {"snow", "cloud", "duplicate", "no image", "no partner"}
    assert (table.verdict == "use").sum() == 10
    assert (table[table.verdict == "use"].reason == "clear").all()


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
    assert set(table.cause[names]) == {"unreadable"}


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


@pytest.mark.slow
def test_each_kind_of_loss_is_found_and_named():
    *clear, snow, cloud, shadow, gap = judge_appearance(1e4 * make_stack(), range(9)).itertuples()
    assert min(scene.clear for scene in clear) > 0.97
    found = [snow.fresh_snow, cloud.cloud, shadow.shadow, gap.clear]
    assert found == pytest.approx([0.5] * 4, abs=0.08)
    assert gap.fresh_snow == gap.cloud == gap.shadow == 0


def test_values_that_are_no_brightness_are_not_judged():
    assert judge_appearance(10 * np.log10(make_stack()[:5]), range(5)).isna().all(axis=None)


@pytest.fixture
def judge_folder(tmp_path):
    texture = fractal_texture(256, 1.2, seed=0)
    grid = {"crs": 32632, "transform": Affine(10, 0, 340000, 0, -10, 5086000)}
    for day, snow in SNOW.items():
        image = (3000 + 200 * (texture - texture.mean()) / texture.std()).astype(np.uint16)
        image[: int(256 * snow)] += 5000
        write_geotiff(tmp_path / f"s_{day}.tif", image, **grid)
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
    reason = rows.reason["s_20180801"]
    assert reason.startswith("used") and ": fresh snow" in reason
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
