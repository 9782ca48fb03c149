"""``gdiv stack`` selects its seasons, reports its stakes and its steps, and keeps its notes."""

import json
import shutil
import threading
import warnings

import pandas as pd
import pytest
import xarray as xr
from stack_folder import write_folder

import gdiv
from gdiv.base.errors import InputError
from gdiv.checks.stake_comparison import compare_with_surveys
from gdiv.command import main
from gdiv.geo.dates import select_seasons
from gdiv.jobs import measuring
from gdiv.stack.verdict import NO_GROUND

SURVEYS = """name,start,end,x,y,dx,dy,crs
A,2020-08-15,2021-08-15,500500,5089520,40,0,32632
A,2020-08-15,2021-08-15,500500,5089520,40,0,32632
A,2021-08-15,2022-08-15,500540,5089520,44,0,32632
B,2010-08-15,2011-08-15,500500,5089520,40,0,32632
"""
SPEEDS = """name,year,x,y,speed,crs
A,2020/21,500500,5089520,40,32632
B,2011,500500,5089520,40,32632
C,2022,500500,5089520,,32632
D,2022,600500,5089520,40,32632
"""


@pytest.fixture
def scenes(tmp_path):
    return write_folder(tmp_path / "scenes", later=1.1)


@pytest.mark.slow
@pytest.mark.usefixtures("blank_pictures")
def test_stakes_and_notes_are_reported_and_stored(scenes, tmp_path, monkeypatch, capsys, recwarn):
    solve, solved = gdiv.velocity_from_stack, []

    def solve_with_note(cube, **options):
        assert options["max_speed"] is None
        for _ in range(2):
            warnings.warn("a note\nof the solver", stacklevel=1)
        solved.append(solve(cube, **options))
        return solved[0]

    monkeypatch.setattr(gdiv, "velocity_from_stack", solve_with_note)
    (scenes / "stakes.csv").write_text(SURVEYS)
    (scenes / "NOTE.md").write_text("Scenes of A & B.\n\nSurveys of C.\n")
    out = tmp_path / "out"
    assert main(["stack", str(scenes), "-o", str(out)]) == 0
    credits = "<li>Scenes of A &amp; B.</li><li>Surveys of C.</li>"
    assert (out / "report.html").read_text("utf-8").count(credits) == 1
    printed = capsys.readouterr().out
    assert "2 of 3 surveys compared, 1 other period" in printed and "  2022: 1 survey" in printed
    summary = json.loads((out / "summary.json").read_text())
    assert list(summary["stakes"]["years"]) == ["2021", "2022"] and summary["stakes"]["misfit"] < 2
    repeated = "stakes.csv: repeated and counted once: A (row 3)"
    assert summary["notes"] == [repeated, "a note of the solver", NO_GROUND]
    assert set(xr.open_zarr(out / "velocity.zarr").notes.splitlines()) == set(summary["notes"])
    shown = [each for each in recwarn if each.category is UserWarning]
    assert len(shown) == 2
    table = pd.read_csv(out / "stakes_compared.csv")
    assert table.estimated[:2].tolist() == pytest.approx([40, 44], abs=2)
    assert "stakes_compared.csv" in (out / "checksums.json").read_text()

    (named := tmp_path / "gps.csv").write_text(SPEEDS)
    path, stakes = measuring.find_stakes(str(named), scenes, gdiv.open_stack(scenes))
    table = compare_with_surveys(solved[0], stakes)
    assert table.status.tolist() == ["compared", "other period", "not measured", "outside the map"]
    for rows, text in ((table, "1 of 4 surveys"), (table[1:], "0 of 3 surveys")):
        assert text in measuring.format_stakes(measuring.summarise_stakes(rows, path))


@pytest.mark.slow
def test_faulty_stakes_end_the_command_early_only_if_they_are_named(scenes, tmp_path, capsys):
    (scenes / "stakes.csv").write_text("name,x\nA,1\n")
    for name, message in (("stakes.csv", "lacks the column"), ("absent.csv", "not exist")):
        options = ["--stakes", str(scenes / name), "-o", str(tmp_path / "out")]
        assert main(["stack", str(scenes), *options]) == 1 and message in capsys.readouterr().err
    assert not (tmp_path / "out").exists()
    with pytest.warns(
        UserWarning, match=r"not compared: stakes.csv lacks .*needs name, year, speed"
    ):
        assert measuring.find_stakes("", scenes, gdiv.open_stack(scenes)) is None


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
    assert "chosen years:\n  scene_2020" in capsys.readouterr().out
    assert gdiv.open_stack(scenes, years=range(2020, 2023)).sizes == every.sizes


def test_a_southern_season_has_the_year_in_which_it_ends():
    dates = pd.to_datetime(["2019-12-20", "2020-02-10", "2020-12-20", "2021-02-10"])
    assert select_seasons(dates, -50, (2021, 2021)).tolist() == [False, False, True, True]


@pytest.mark.parametrize(
    ("years", "message"),
    [
        ((2010, 2012), "have 0 scenes.*from 2020 to 2022"),
        ((2022, 2020), "first .*last season"),
        (2021, "first .*last season"),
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


def test_a_long_step_is_reported_again(monkeypatch):
    reported = threading.Event()
    monkeypatch.setattr(measuring, "SILENCE", 0.01)
    monkeypatch.setattr(measuring._Printer, "report", lambda *_: reported.set())
    with measuring.show_progress():
        assert reported.wait(60)


@pytest.mark.slow
@pytest.mark.usefixtures("blank_pictures")
@pytest.mark.filterwarnings("ignore:gps.csv")
def test_no_private_note_enters_the_report(scenes, tmp_path):
    (fieldwork := tmp_path / "fieldwork").mkdir()
    (fieldwork / "gps.csv").write_text(SPEEDS)
    for path in (scenes / "note.md", fieldwork / "NOTE.md"):
        path.write_text("The key of the hut")
    out = tmp_path / "out"
    assert main(["stack", str(scenes), "--stakes", str(fieldwork / "gps.csv"), "-o", str(out)]) == 0
    assert not [
        path for path in out.rglob("*") if path.is_file() and b"the hut" in path.read_bytes()
    ]
