"""A pair and a folder read the table beside the scenes in the same way."""

from datetime import datetime

import pandas as pd
import pytest

from gdiv.scenes.files.rasters import PairError
from gdiv.scenes.local.image import find_orbit
from gdiv.scenes.local.names import Listed, read_scene_list
from gdiv.scenes.local.pair import find_dates
from gdiv.scenes.tables import TableError

EXPECTED = {
    "a.tif": Listed(datetime(2020, 8, 3), 65),
    "sub/b.tif": Listed(datetime(2021, 8, 13), None),
}


@pytest.fixture
def images(tmp_path):
    (tmp_path / "sub").mkdir()
    for name in EXPECTED:
        (tmp_path / name).touch()
    return tuple(tmp_path / name for name in EXPECTED)


@pytest.mark.parametrize(
    "text",
    [
        "file,date,orbit\na.tif,03.08.2020,R065\nsub/b.tif,13 Aug 2021,-",
        "My scenes\n\nFile name;Acquisition date;Rel. orbit\nA;03/08/2020;65,0\nb;13/08/2021;",
        "Image\tDate (UTC)\tTrack\n./a.tif\t8/3/2020\t65\nC:\\data\\sub\\b.tif\t8/13/2021",
        "workbook",
    ],
)
def test_every_form_gives_the_same_dates_and_orbits(text, images, tmp_path):
    if text == "workbook":
        table = pd.DataFrame(EXPECTED.values()).assign(file=list(EXPECTED))
        table.to_excel(tmp_path / "scenes.xlsx", index=False)
    else:
        (tmp_path / "Scenes.CSV").write_text(text)
    assert read_scene_list(tmp_path) == EXPECTED
    assert find_dates(images, None) == tuple(entry.date for entry in EXPECTED.values())
    assert [find_orbit(image, None) for image in images] == [65, None]


@pytest.mark.parametrize(
    ("rows", "message"),
    [
        ("a.tif,03/08/2020,1", "cell B2: a.tif has the date '03/08/2020', which may be 2020-08-03"),
        ("a.tif,2020-08,1", "cell B2: .* is not a date"),
        ("a.tif,2020-08-03,6.5", "cell C2: .* is not an integer"),
        ("a.tif,2020-08-03,1\na,2020-08-04,1", "cell A3: .* an earlier row lists"),
        (",2020-08-03,1", "cell A2: .* is empty"),
    ],
)
def test_a_fault_names_its_cell(rows, message, images, tmp_path):
    (tmp_path / "scenes.csv").write_text(f"file,date,orbit\n{rows}")
    with pytest.raises(TableError, match=message):
        read_scene_list(tmp_path)


def test_a_pair_asks_for_the_date_of_a_span_or_a_year(tmp_path):
    images = tmp_path / "a_20200803.tif", tmp_path / "b_20210508_20210808.tif"
    with pytest.raises(PairError, match="may be 2021-05-08, 2021-08-08 or a day between.*--dates"):
        find_dates(images, None)
    with pytest.raises(PairError, match="'2020' is not a date"):
        find_dates(images, ("2020", "2021"))
