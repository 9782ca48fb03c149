"""`gdiv stack` selects seasons as `gdiv glacier` does, and says truly which files it reads."""

import shutil

import pandas as pd
import pytest
from stack_folder import write_folder

import gdiv
from gdiv.base.errors import InputError
from gdiv.command import main
from gdiv.scenes.season_names import select_seasons


@pytest.fixture(scope="module")
def scenes(tmp_path_factory):
    return write_folder(tmp_path_factory.mktemp("stack") / "scenes")


@pytest.fixture
def solved(monkeypatch):
    """The cubes that the command would solve."""
    cubes = []
    monkeypatch.setattr("gdiv.jobs.measuring._solve", lambda cube, *_: cubes.append(cube))
    return cubes


def test_years_select_their_scenes(scenes, solved, tmp_path, capsys):
    every = gdiv.open_stack(scenes)
    assert main(["stack", str(scenes), "--years", "2021", "2022", "-o", str(tmp_path)]) == 0
    assert solved[0].time.values.tolist() == every.time.values[3:].tolist()
    assert "not of the chosen years:\n  scene_2020" in capsys.readouterr().out
    assert gdiv.open_stack(scenes, years=range(2020, 2023)).sizes == every.sizes


def test_a_southern_season_has_the_year_in_which_it_ends():
    dates = pd.to_datetime(["2019-12-20", "2020-02-10", "2020-12-20", "2021-02-10"])
    assert select_seasons(dates, -50, (2021, 2021)).tolist() == [False, False, True, True]


@pytest.mark.parametrize(
    ("years", "message"),
    [
        ((2010, 2012), "have 0 scenes.*from 2020 to 2022"),
        ((2022, 2020), "first and then the last"),
        ((2020, 2022, 2023), "first and then the last"),
        (2021, "first and then the last"),
    ],
)
def test_wrong_years_are_refused_with_the_right_ones(scenes, years, message):
    with pytest.raises(InputError, match=message):
        gdiv.open_stack(scenes, years=years)


def test_a_file_that_an_option_replaces_is_not_called_read(scenes, solved, tmp_path, capsys):
    command = ["stack", str(scenes), "-o", str(tmp_path / "out"), "--outline"]
    assert main([*command, str(scenes / "outline.geojson")]) == 0
    text = capsys.readouterr().out
    assert "read as the outline:\n  outline.geojson" in text and "study" not in text
    assert main([*command, str(shutil.copy(scenes / "outline.geojson", tmp_path))]) == 0
    assert "--outline names another file:\n  outline.geojson" in capsys.readouterr().out
