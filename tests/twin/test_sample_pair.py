"""The sample pair works with the command that `gdiv sample` prints."""

import shlex

import pytest
import rioxarray

import gdiv
from gdiv.command import main


@pytest.mark.slow
def test_the_printed_command_finds_the_true_speed_of_the_sample(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    assert main(["sample", "a folder"]) == 0
    command = shlex.split(capsys.readouterr().out.partition("next: gdiv")[2])
    assert main(command) == 0

    speed = rioxarray.open_rasterio("velocity/v.tif")
    true_speed = rioxarray.open_rasterio("a folder/true_speed.tif")
    assert abs(speed / true_speed - 1).where(true_speed > 30).median() < 0.1
    for layer in (speed, true_speed):
        assert "synthetic" in map(str.lower, layer.attrs)


def test_user_files_are_not_replaced(tmp_path, capsys):
    outline = tmp_path / "glacier.gpkg"
    outline.write_text("mine")
    assert main(["sample", str(tmp_path)]) == 1
    assert "glacier.gpkg exists" in capsys.readouterr().err
    assert outline.read_text() == "mine"


@pytest.mark.slow
def test_the_stack_of_the_sample_has_its_true_speed(tmp_path, monkeypatch, capsys, glacier):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(gdiv.load_catalog().glaciers, "synthetic", glacier)  # a small part
    assert main(["sample", "--stack"]) == 0
    assert "next: gdiv stack my-scenes --outline glacier.gpkg" in capsys.readouterr().out
    velocity = gdiv.velocity_from_stack(gdiv.open_stack("my-scenes", outline="glacier.gpkg"))
    true_speed = rioxarray.open_rasterio("true_speed.tif")
    assert abs(velocity.v / true_speed - 1).where(true_speed > 30).median() < 0.05
    assert velocity.synthetic and (tmp_path / "scene_20210808.tif").exists()
