"""Read tables as spreadsheets save them."""

import pandas as pd
import pytest

from gdiv.scenes.tables import TableError, open_table


def read_columns(path):
    table = open_table(path, {})
    return {name: table.infer(name).tolist() for name in table.cells}


def test_empty_lines_and_spaces_of_a_spreadsheet_are_ignored(tmp_path):
    path = tmp_path / "stakes.csv"
    path.write_text("Name,Speed\nTacul ,61.5\n,\n")
    assert read_columns(path) == {"name": ["Tacul"], "speed": [61.5]}
    path.write_text('"Name","Source, author"\nTacul,me\n')
    assert read_columns(path) == {"name": ["Tacul"], "source, author": ["me"]}


@pytest.mark.parametrize("title", ["Stakes of 2020,,\n,,", "Stakes of 2020"])
def test_a_title_above_the_names_is_skipped(title, tmp_path):
    path = tmp_path / "stakes.csv"
    path.write_text(f"{title}\nname,year,speed\nTacul,2020,61.5\n")
    assert read_columns(path) == {"name": ["Tacul"], "year": [2020], "speed": [61.5]}


def test_a_decimal_comma_in_a_table_with_commas_is_named_as_a_cause(tmp_path):
    path = tmp_path / "stakes.csv"
    path.write_text("name,year,speed\nTacul,2020,61,5\n")
    with pytest.raises(ValueError, match="decimals need a point"):
        read_columns(path)


@pytest.mark.parametrize(
    ("cells", "numbers"),
    [
        (["2'672'510.5", "−3", "1e3", "1 234"], [2672510.5, -3, 1000, 1234]),
        (["1,234", "2,5"], [1.234, 2.5]),
        (["1,234", "2,500.5"], [1234, 2500.5]),
        (["1.234", "2.500,5"], [1234, 2500.5]),
        (["1.234", "0.5"], [1.234, 0.5]),
    ],
)
def test_marks_in_numbers_are_read_as_the_other_numbers_use_them(cells, numbers, tmp_path):
    path = tmp_path / "table.txt"
    path.write_text("name\tx\n" + "".join(f"A\t{cell}\n" for cell in cells), encoding="utf-8")
    assert open_table(path, {"name": "", "x": ""}).numbers("x").tolist() == numbers


@pytest.mark.parametrize("text", ["x;y\n1.234;2,5", "x\ty\n1,234\t2.5", 'x,y\n"1,234",2'])
def test_a_mark_that_may_separate_thousands_is_not_guessed(text, tmp_path):
    (tmp_path / "table.csv").write_text(text)
    with pytest.raises(TableError, match=r"cell A2: .*1234 or 1.234; write it"):
        open_table(tmp_path / "table.csv", {"x": "", "y": ""}).numbers("x")


def test_the_sheet_with_the_columns_is_read_and_similar_ones_are_named(tmp_path):
    path = tmp_path / "table.xlsx"
    with pd.ExcelWriter(path) as book:
        pd.DataFrame({"About": ["a survey"]}).to_excel(book, sheet_name="notes")
        for year in (2020, 2021):
            pd.DataFrame({"x": [year]}).to_excel(book, sheet_name=str(year), startrow=2)
    with pytest.warns(UserWarning, match=r"2020 .*not 2021; .*one sheet"):
        assert open_table(path, {"x": ""}).numbers("x").to_dict() == {4: 2020}
