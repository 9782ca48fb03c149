"""Tables of notebooks."""

import re

import pandas as pd

from gdiv.study.tables import tabulate


def cells(style):
    """Text of each row, with the headings first."""
    return [line.split("|") for line in style.to_string(delimiter="|").splitlines()]


def test_tables_name_methods_and_units_and_leave_out_what_is_empty():
    table = pd.DataFrame(
        {"rmse": [3.33, 40.24], "unflagged": [0.987, 1], "firn": None, "reason": ""},
        index=["joint-raft, 2017", "zero"],
    )
    assert cells(tabulate(table)) == [
        ["", "RMSE (m/yr)", "ice without a flag (%)"],
        ["RAFT, joint, 2017", "3.3", "99"],
        ["zero motion", "40.2", "100"],
    ]
    assert list(table) == ["rmse", "unflagged", "firn", "reason"], "the table is not changed"


def test_one_quantity_sets_the_unit_of_columns_without_one():
    table = pd.DataFrame({"joint-raft": [0.75], "speed": [28.87]}, index=["all"])
    style = tabulate(table, "errors within one sigma (%)")
    assert cells(style)[0] == ["", "RAFT, joint", "speed (m/yr)"]
    assert cells(style)[1] == ["all", "75", "28.9"]
    assert "errors within one sigma (%)</caption>" in style.to_html()


def test_the_name_of_the_rows_is_beside_the_other_headings():
    table = pd.DataFrame({"rmse": [4.84, 3.43]}, index=pd.Index([1, 12], name="pairs"))
    assert cells(tabulate(table)) == [["pairs", "RMSE (m/yr)"], ["1", "4.8"], ["12", "3.4"]]


def test_numbered_rows_are_shown_without_their_numbers_and_dates_without_time():
    table = pd.DataFrame({"date": [pd.Timestamp("2020-08-08 10:25")], "id": ["<a>"]}, index=[7])
    assert cells(tabulate(table)) == [["date", "id"], ["2020-08-08", "&lt;a&gt;"]]


def test_text_is_not_squeezed_on_a_narrow_screen():
    table = pd.DataFrame({"verdict": ["drop"], "reason": ["snow on 99% of the ground"]})
    style = tabulate(table).to_html()
    assert re.search(r"td\.col0 \{\s*white-space: nowrap", style)
    assert re.search(r"td\.col1 \{\s*min-width: 20ch", style)


def test_labels_from_files_are_not_markup():
    table = pd.DataFrame({"<i>": [1.0]}, index=["<script>"])
    html = tabulate(table).to_html()
    assert "<script>" not in html and "<i>" not in html


def test_a_negative_fraction_is_shown_in_per_cent():
    scores = pd.DataFrame({"identical": [-0.031], "firn": [None]}, index=["joint-raft"])
    assert cells(tabulate(scores)) == [["", "identical images (%)"], ["RAFT, joint", "-3"]]
