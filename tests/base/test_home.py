"""Every path of a user may begin with a tilde, and none makes a folder of that name."""

import shutil

import pytest
import yaml
from tiny_study import GLACIER
from two_layers import make_cube

import gdiv
from gdiv.command import main
from gdiv.scenes.own_cube import standardise_cube


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for folder in ("home", "here"):
        (tmp_path / folder).mkdir()
    for name in ("HOME", "USERPROFILE"):
        monkeypatch.setenv(name, str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path / "here")
    yield tmp_path / "home"
    assert not list((tmp_path / "here").iterdir())


def test_a_workspace_in_a_notebook_and_in_a_program(home):
    assert gdiv.begin_study("argentiere", workspace="~/first").folder == home / "first"
    assert gdiv.open_study("argentiere", workspace="~/second").folder == home / "second"


def test_a_source_after_its_key(home, twin_folder):
    shutil.copy(twin_folder / "items.json", home)
    study = gdiv.open_study("argentiere", source="twin@~/items.json", workspace="~/run")
    assert study.source.path == str(home / "items.json")


def test_a_path_in_a_catalog(home, use_catalog):
    use_catalog(yaml.safe_dump({"glaciers": {"mine": GLACIER | {"outline": "~/ice.gpkg"}}}))
    assert gdiv.load_catalog().glaciers["mine"].outline == str(home / "ice.gpkg")


def test_an_option_that_no_shell_expands(home):
    assert main(["notebooks", "~/copies"]) == 0
    assert list(home.glob("copies/**/00_*.ipynb"))


def test_products_and_masks(home):
    cube = make_cube()
    speed = cube.glacier.astype("f4").rio.write_crs(cube.crs)
    speed.to_dataset(name="v").assign(vx=speed, vy=0 * speed).gdiv.to_geotiff("~/out")
    assert (home / "out" / "v.tif").exists()
    found = standardise_cube(cube.reflectance.assign_attrs(cube.attrs), {"glacier": "~/out/v.tif"})
    assert (found.glacier.values == cube.glacier.values).all()
