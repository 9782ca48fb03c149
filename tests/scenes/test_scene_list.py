"""The table of scenes gives the same files, times and orbits in every form."""

from pathlib import Path

import pandas as pd
import pytest

from gdiv.base.errors import InputError
from gdiv.scenes.tables import read_scene_list

EXPECTED = pd.DataFrame(
    {
        "file": ["a.tif", "sub/b.tif"],
        "time": pd.to_datetime(["2020-08-03", "2021-08-13"]),
        "orbit": pd.array([65, None], "Int64"),
    }
)


@pytest.fixture
def read(tmp_path):
    def read_text(text):
        (tmp_path / "scenes.csv").write_text(text, encoding="utf-8")
        return read_scene_list(tmp_path / "scenes.csv").reset_index(drop=True)

    return read_text


@pytest.mark.parametrize(
    "text",
    [
        "file,date,orbit\na.tif,03.08.2020,R065\nsub/b.tif,13 Aug 2021,-\na.tif,2020-08-03,65",
        "My scenes\n\nFile name;Acquisition date;Rel. orbit\na.tif;03/08/2020;65,0\n"
        "sub/b.tif;13/08/2021;",
        "Image\tDate (UTC)\tTrack\n./a.tif\t8/3/2020\t65\nsub\\b.tif\t8/13/2021",
    ],
)
def test_every_form_of_text_gives_the_same_table(text, read):
    pd.testing.assert_frame_equal(read(text), EXPECTED)


def test_a_workbook_and_a_frame_give_the_same_table(tmp_path):
    EXPECTED.to_excel(tmp_path / "scenes.xlsx", index=False)
    local = EXPECTED.time.dt.tz_localize("UTC").dt.tz_convert("America/Lima")
    for source in (
        tmp_path / "scenes.xlsx",
        EXPECTED,
        EXPECTED.assign(file=EXPECTED.file.map(Path), time=local).set_index("file"),
    ):
        pd.testing.assert_frame_equal(read_scene_list(source).reset_index(drop=True), EXPECTED)


def test_a_table_may_lack_dates_orbits_or_rows(read):
    assert read("file,orbit\na.tif,65").time.isna().all()
    assert read("file,date\na.tif,2020-08-03").orbit.isna().all()
    assert read("file,date,orbit").dtypes.equals(EXPECTED.dtypes)


@pytest.mark.parametrize(
    ("rows", "cell"),
    [
        ("a.tif,03/08/2020,1", "B2"),
        ("a.tif,2020-08,1", "B2"),
        ("a.tif,2020-08-03,6.5", "C2"),
        ("a.tif,2020-08-03,1\na.tif,2020-08-04,1", "A3"),
        (",2020-08-03,1", "A2"),
    ],
)
def test_a_fault_names_its_cell(rows, cell, read):
    with pytest.raises(InputError, match=f"scenes.csv, cell {cell}:"):
        read(f"file,date,orbit\n{rows}")
