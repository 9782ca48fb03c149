"""Verdicts and pairs of a folder of scenes without a classification."""

import numpy as np
import pytest
import rasterio
from affine import Affine

import gdiv
from gdiv.catalog import Glacier, load_catalog
from gdiv.pixels.textures import fractal_texture
from gdiv.scenes.best_pairs import choose_best_sets
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.folder_items import write_items
from gdiv.study.opening import resolve_source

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


@pytest.fixture
def judge(tmp_path):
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
    source = resolve_source(str(write_items(tmp_path)), catalog.profiles["smoke"])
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
def test_obscured_scenes_are_dropped_unless_a_year_needs_them(judge):
    _, table = judge()
    rows = table.set_index("id")
    assert rows.index[rows.verdict == "drop"].tolist() == ["s_20200801"]
    assert rows.reason["s_20200801"].startswith("fresh snow on ")
    assert rows.reason["s_20180801"].startswith("used for lack of a better scene: fresh snow")
    assert (judge(min_clear=0)[1].verdict == "use").all()


@pytest.mark.slow
def test_every_year_gets_its_clearest_pair_first(judge):
    glacier, table = judge(min_clear=0)
    pairs = choose_best_sets(table, glacier, max_pairs=1).set_index("set")
    assert pairs[["reference", "secondary"]].agg(" ".join, axis=1).to_dict() == {
        "train": "s_20180801 s_20190820",
        "validation": "s_20200810 s_20210830",
        "2019-2020": "s_20190820 s_20200810",
    }


@pytest.mark.slow
def test_a_further_year_without_a_pair_is_reported(judge, capsys):
    years = {"train": [2020, 2021], "validation": [2020, 2021], "annual": [2019, 2020, 2021]}
    glacier, table = judge(years=years)
    pairs = choose_best_sets(table[table.season_year != 2019], glacier)
    assert set(pairs.set) == {"train", "validation"}
    assert "2019-2020 gets no velocity from single pairs" in capsys.readouterr().out
