"""`gdiv glacier`, its function and its notebook lead from a name to the known velocity."""

import numpy as np
import pandas as pd
import papermill
import pytest
import xarray as xr
from places import ROOT
from small_world import RGI7, make_ice, write_scenes
from two_layers import MIDDLE

import gdiv
from gdiv.base.errors import InputError
from gdiv.command import main
from gdiv.maps.years import list_years

OVERCAST = "2020-03-20"
SUMMERS = [f"{year}-{day}" for year in (2020, 2021, 2022) for day in ("01-20", "02-15", "03-10")]


@pytest.fixture
def patagonia(small_world, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    dates = sorted(["2019-12-26", OVERCAST, *SUMMERS])
    small_world.items += write_scenes(small_world.folder, "17-00001", dates, [OVERCAST])
    return small_world


def open_checked(folder):
    """Open a result, after checking its velocity, its years and its report."""
    velocity = xr.open_zarr(folder / "velocity.zarr")
    assert float(velocity.vx[MIDDLE].mean().values) == pytest.approx(40, abs=2)
    assert list_years(velocity) == [2021, 2022] and velocity.synthetic
    assert velocity.rgi_id == f"{RGI7}17-00001"
    report = (folder / "report.html").read_text("utf-8")
    assert "Glaciar Ñirre" in report and "overcast" in report and "Randolph" in report
    return velocity


@pytest.mark.slow
def test_a_south_western_position_gives_the_velocity_of_its_glacier(patagonia, tmp_path, capsys):
    assert main(["glacier", "-73.093,-50.504", "--years", "2020", "2022"]) == 0
    text = capsys.readouterr().out
    assert text.index("11 synthetic") < text.index("to read") < text.index("solving 10 scenes")
    velocity = open_checked(tmp_path / "glaciar-ñirre")
    assert pd.read_csv("glaciar-ñirre/scenes_used.csv").verdict.value_counts()["drop"] == 1
    patagonia.requested.clear()
    assert main(["glacier", "-73.093,-50.504", "--years", "2020", "2022", "--plan"]) == 0
    assert not patagonia.requested
    same = gdiv.velocity_of_glacier(velocity.rgi_id, (2020, 2022))
    assert abs(same.vx - velocity.vx).max() < 0.01
    assert set(patagonia.requested) == {"glaciers.parquet"}, "a new question, but no new pixels"


@pytest.mark.run
def test_papermill_runs_the_notebook_with_a_name(patagonia, tmp_path):
    notebook = ROOT / "notebooks" / "tutorials" / "any_glacier.ipynb"
    papermill.execute_notebook(notebook, "out.ipynb", {"glacier": "Nirre", "years": "2020 2022"})
    open_checked(tmp_path / "glaciar-ñirre")


@pytest.mark.slow
@pytest.mark.usefixtures("blank_pictures")
@pytest.mark.filterwarnings("ignore:the map is large")
@pytest.mark.parametrize("is_large", [False, True])
def test_a_stored_velocity_of_some_scenes_is_saved_with_these(
    is_large, patagonia, tmp_path, monkeypatch
):
    cube = gdiv.open_glacier("-73.093,-50.504", (2020, 2022))
    early = cube.isel(scene=slice(-3))
    velocity = gdiv.velocity_from_stack(early, store="large.zarr")
    if is_large:
        monkeypatch.setattr("gdiv.maps.tiled.MAX_VALUES", 500_000)
    report = gdiv.save_glacier(velocity, cube, "out").read_text("utf-8")
    saved = xr.open_zarr("out/velocity.zarr")
    assert saved.scenes.split() == early.scene.values.tolist()
    np.testing.assert_array_equal(saved.vx, velocity.vx)
    assert "The map has pixels of 10 m" in report
    assert not (tmp_path / "out" / "checkpoints").exists()
    with pytest.raises(InputError, match="not computed from the scenes of this cube"):
        gdiv.save_glacier(velocity, cube.isel(scene=slice(3, None)), "out")


def test_only_the_cube_of_a_glacier_is_saved_as_one(tmp_path):
    with pytest.raises(InputError, match="not .*gdiv.open_glacier.*to_geotiff"):
        gdiv.save_glacier(xr.Dataset(), xr.Dataset(), tmp_path / "out")
    assert not (tmp_path / "out").exists()


@pytest.mark.slow
def test_a_plan_and_bad_input_fetch_and_write_nothing(patagonia, tmp_path, capsys):
    faults = {
        "--years 2022 2020": "last season",
        "--years 1990 1995": "archives begin in 2017",
        "--years 2017 2018": "none within 2016-12-15",
        "--years 2020 2020 --season 01-15 01-25": "1 usable scene",
        "--season July August": "MM-DD",
        "--source twin": "gdiv sample --stack",
        "--max-scenes 0": "at least 1",
        "--max-speed -1": "above 0",
        "--stakes absent.csv": "absent.csv does not exist",
        "--unstable absent.gpkg": "could not be read",
    }
    command, years = ["glacier", "Glaciar", "Nirre", "-o", "out"], ["--years", "2020", "2022"]
    assert main([*command, *years, "--plan"]) == 0
    for options, message in faults.items():
        others = [] if "--years" in options else years  # an option may not be repeated
        assert main([*command, *others, *options.split()]) == 1
        error = capsys.readouterr().err
        assert message in error and error.count("\n") == 1
    assert not (tmp_path / "out").exists() and not list(tmp_path.glob("cache/gdiv/scenes/*"))


@pytest.mark.slow
def test_a_region_selects_by_name_and_plans_every_scene(patagonia, monkeypatch, capsys):
    monkeypatch.delenv("GDIV_CATALOG")
    make_ice()[["name", "geometry"]].to_file("ice.gpkg")
    options = ["--source", patagonia.url, "--only"]
    command = ["region", "ice.gpkg", "--years", "2020", "2022", *options]
    assert main([*command, "Nire"]) == 1 and "has Glaciar Ñirre" in capsys.readouterr().err
    assert main([*command, "nirre,Zongo"]) == 0
    plan = pd.read_csv("region/plan.csv", index_col="glacier")
    assert plan.scenes.to_dict() == {"glaciar-ñirre": 11, "zongo": 0}
    assert main(["region", "region/glaciers.yaml", *options, "Nirre"]) == 0
    assert pd.read_csv("region/plan.csv").label.tolist() == ["Glaciar Ñirre"]
