"""Users' text stays text in CSV files, Markdown, figures and file names."""

import csv
import io
import random
import re

import pandas as pd
import pytest
from matplotlib.figure import Figure

from gdiv.base import escaping

TEXTS = [
    "=1+1", "+x", "-", "@a", " =1", "\t=1", "'=1", "''-", "'t Zand", "a;=1", "a;'=1", "NA", "null",
    "007", "<b>x</b>", "[a](b)", "![a](b)", "**a** _b_ `c`", r"$\frac$", r"\$5 or $6", "a|b &amp;",
]  # fmt: skip


def random_texts(count):
    rng = random.Random(0)
    alphabet = "=+-@';,\" \t\n\\$*_`<>&[]()#aé1"
    return ["".join(rng.choices(alphabet, k=rng.randint(1, 8))) for _ in range(count)]


def test_no_cell_is_a_formula_and_all_read_back_equal(tmp_path):
    table = pd.DataFrame({"name": TEXTS + random_texts(500), "=speed": -1.5})
    path = tmp_path / "table.csv"
    escaping.write_csv(table, path)
    for separator in ",;":
        rows = csv.reader(io.StringIO(path.read_text(encoding="utf-8")), delimiter=separator)
        cells = [cell for row in list(rows)[: len(TEXTS)] for cell in row]
        assert {cell for cell in cells if cell.startswith(tuple("=+-@\t"))} <= {"-1.5"}
    pd.testing.assert_frame_equal(escaping.read_csv(path, ["name"]), table)


def test_figures_show_dollar_signs():
    figure = Figure()
    texts = [r"$\frac$", "$5 or $6", r"\$5 $"]
    for text in texts:
        figure.text(0, 0, escaping.escape_figure(text))
    picture = io.StringIO()
    figure.savefig(picture, format="svg")
    assert all(f"<!-- {text} -->" in picture.getvalue() for text in texts)


@pytest.mark.parametrize("text", ["../a", "a\\b:c", "NUL", "é" * 300, "a\0b"])
def test_a_file_name_stays_in_its_folder(text, tmp_path):
    name = escaping.escape_file_name(text)
    (tmp_path / f"{name}.gpkg").touch()
    assert re.fullmatch(r"[\w-]+", name) and name not in (
        "nul",
        escaping.escape_file_name("é" * 299),
    )


def test_a_file_name_keeps_letters_and_digits():
    assert escaping.escape_file_name("../Mont Miné: 2020") == "mont-miné-2020"
