"""Each spelling of the manual reaches the library as the right value."""

import os
import shlex
from pathlib import Path

import pytest

from gdiv.command import commands, main


@pytest.fixture
def read(monkeypatch):
    """Give the options that a command line passes on, with the catalog that is then set."""
    given = {}

    def note(**options):
        given.update(options, catalog=os.environ.get("GDIV_CATALOG"))

    def run(line):
        assert main(shlex.split(line)) == 0
        return given

    for command in commands.gdiv_command.commands.values():
        monkeypatch.setattr(command, "callback", note)
    return run


@pytest.mark.parametrize(
    ("line", "name", "value"),
    [
        ("run Glacier du Pré Vert --years 2019 2023", "glacier", "Glacier du Pré Vert"),
        ("run --years 2019 2023 Mer de Glace", "glacier", "Mer de Glace"),
        ("run Tasman --years 2019 2023", "glacier", "Tasman"),
        ('search "Columbia, Canada"', "glacier", "Columbia, Canada"),
        ("glacier -73.1,-50.5", "glacier", "-73.1,-50.5"),
        ("glacier --plan -73.1 -50.5", "glacier", "-73.1 -50.5"),
        ("glacier --years 2019 2023 -73,-50", "glacier", "-73,-50"),
        ("check -73.1,-50.5", "glacier", "-73.1,-50.5"),
        ("stack a --years 2019 2023 -o b", "years", [2019, 2023]),
        ("stack a --years 2019-2023", "years", [2019, 2023]),
        ("stack a --years=2019,2023", "years", [2019, 2023]),
        ("glacier a --years 2019 2020 2021", "years", [2019, 2020, 2021]),
        ("region a --season 07-15 09-30", "season", ("07-15", "09-30")),
        ("stack a --margin -1", "margin", -1),
        ("series v --at a.gpkg b.gpkg -8.3,46.5 -o t", "at", ("a.gpkg", "b.gpkg", "-8.3,46.5")),
        ("series v --at -73.1 -50.5 8.3, 46.5 --at a", "at", ("-73.1 -50.5", "8.3, 46.5", "a")),
        ("run a -p filter=none -p mask=after", "parameter", ("filter=none", "mask=after")),
        ("run a -o w", "output", "w"),
        ("check a --output w", "output", "w"),
        ("clean a --workspace w", "output", "w"),
        ("stack a --output=~/w", "output", str(Path.home() / "w")),
        ("stack '~/scenes'", "folder", Path.home() / "scenes"),
        ("--catalog my.yaml run a", "catalog", "my.yaml"),
        ("glaciers --catalog=~/my.yaml", "catalog", str(Path.home() / "my.yaml")),
    ],
)
def test_a_spelling_gives_its_value(read, line, name, value):
    before = dict(os.environ)
    assert read(line)[name] == value and dict(os.environ) == before


@pytest.mark.parametrize(
    ("line", "named"),
    [
        ("", "gdiv --help"),
        ("glacier", "GLACIER"),
        ("glacier Rhone --yeras 2019 2023", "--years"),
        ("glacier Rhone --years last", "2019 2023"),
        ("run synthetic --serial", "--serial"),
        ("export velocity", "qgis"),
        ("stakc a", "stakc"),
    ],
)
def test_a_mistyped_command_gets_one_line(read, line, named, capsys):
    assert main(line.split()) == 2
    error = capsys.readouterr().err
    assert error.startswith("gdiv: ") and named in error and error.count("\n") == 1
