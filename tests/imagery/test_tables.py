"""Read tables as spreadsheets save them."""

import pytest

from gdiv.imagery.tables import read_table


def test_empty_lines_and_spaces_of_a_spreadsheet_are_ignored(tmp_path):
    path = tmp_path / "stakes.csv"
    path.write_text("Name,Speed\nTacul ,61.5\n,\n")
    assert read_table(path).to_dict("list") == {"name": ["Tacul"], "speed": [61.5]}
    path.write_text('"Name","Source, author"\nTacul,me\n')
    assert read_table(path).to_dict("list") == {"name": ["Tacul"], "source, author": ["me"]}


@pytest.mark.parametrize("title", ["Stakes of 2020,,\n,,", "Stakes of 2020"])
def test_a_title_above_the_names_is_skipped(title, tmp_path):
    path = tmp_path / "stakes.csv"
    path.write_text(f"{title}\nname,year,speed\nTacul,2020,61.5\n")
    assert read_table(path).to_dict("list") == {"name": ["Tacul"], "year": [2020], "speed": [61.5]}


def test_a_decimal_comma_in_a_table_with_commas_is_named_as_a_cause(tmp_path):
    path = tmp_path / "stakes.csv"
    path.write_text("name,year,speed\nTacul,2020,61,5\n")
    with pytest.raises(ValueError, match="decimals need a point"):
        read_table(path)
