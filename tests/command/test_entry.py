"""The command: errors, lists, help, terminals and pipes."""

import errno
import gc
import os
import subprocess
import sys

import pytest
from damage import limited_files

import gdiv
from gdiv.command import commands, main
from gdiv.region import entries
from gdiv.scenes import choose


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["run", "mer-de-glase"], ["'mer-de-glase'", "mer-de-glace", "jakobshavn"]),
        (["run", "synthetic", "--profile", "quick"], ["'quick'", "smoke, demo, full"]),
        (
            ["run", "synthetic", "--source", "landsat"],
            ["'landsat'", "earth-search", "planetary-computer"],
        ),
        (
            ["run", "synthetic", "--source", "missing.json"],
            ["missing.json", "does not exist", "ItemCollection"],
        ),
        (["run", "synthetic", "--only", "42"], ["'42'", "00, 01, 02"]),
        (["run", "synthetic", "-p", "colour=red"], ["colour", "pair", "filter"]),
        (["run", "synthetic", "-p", "packed"], ["-p packed", "NAME=VALUE"]),
        (["run", "synthetic", "-p", "packed=perhaps"], ["packed=perhaps", "boolean"]),
        (["run", "synthetic", "--source", "https://"], ["https://", "has no host"]),
        (
            ["clean", "synthetic", "--workspace", "nowhere"],
            ["nowhere", "has no run"],
        ),
    ],
)
def test_an_unknown_argument_is_reported_with_the_valid_ones(
    arguments, words, capsys, tmp_path, monkeypatch, use_catalog
):
    use_catalog("services: {inventory: null}")  # a mistyped key is first sought there
    monkeypatch.chdir(tmp_path)
    assert main([*arguments, *(["--workspace", "w"] if arguments[0] == "run" else [])]) == 1
    message = capsys.readouterr().err
    assert message.startswith("gdiv: ") and message.count("\n") == 1
    for word in words:
        assert word in message


@pytest.mark.parametrize("number", [errno.ENOSPC, errno.EDQUOT, errno.EFBIG])
def test_a_full_disk_is_reported_in_one_sentence(number, capsys, monkeypatch):
    def fill():
        raise OSError(number, os.strerror(number))

    monkeypatch.setattr(commands.sources, "callback", fill)
    assert main(["sources"]) == 1
    assert capsys.readouterr().err == (
        "gdiv: the disk is full; free some space and repeat the command\n"
    )


def test_lists_contain_all_entries(capsys):
    assert main(["glaciers"]) == 0 and main(["sources"]) == 0
    out = capsys.readouterr().out
    for name in (*gdiv.load_catalog().glaciers, *gdiv.load_catalog().sources):
        assert name in out


@pytest.mark.parametrize("name", commands.gdiv_command.commands)
def test_every_command_is_listed_and_has_its_help(name, capsys):
    assert main(["--help"]) == 0 and f"\n  {name} " in capsys.readouterr().out
    assert main([name, "-h"]) == 0 and f"gdiv {name} [OPTIONS]" in capsys.readouterr().out


@pytest.mark.parametrize(("words", "resumes"), [("glacier Rhone", True), ("stack scenes", False)])
def test_an_interruption_has_the_status_of_a_shell(words, resumes, monkeypatch, capsys):
    def interrupt(**_):
        raise KeyboardInterrupt

    monkeypatch.setattr(getattr(commands, words.split()[0]), "callback", interrupt)
    assert main(words.split()) == 130 and ("resumes" in capsys.readouterr().err) == resumes


@pytest.mark.slow
@pytest.mark.parametrize(
    "invocation",
    [["-m", "gdiv"], ["-c", "import sys; from gdiv.command import main; sys.exit(main())"]],
)
def test_python_m_gdiv_runs_the_command(invocation):
    done = subprocess.run(
        [sys.executable, *invocation, "--version"], capture_output=True, text=True
    )
    assert done.returncode == 0 and done.stdout.startswith("gdiv ")


def test_a_call_from_a_program_leaves_its_garbage_collector_alone():
    before = gc.get_threshold()
    assert main(["glaciers"]) == 0
    assert gc.get_threshold() == before


@pytest.mark.slow
def test_glaciers_are_listed_in_an_ascii_terminal():
    environment = {"PYTHONIOENCODING": "ascii", "PYTHONPATH": ""}
    done = subprocess.run(
        [sys.executable, "-m", "gdiv", "glaciers"], capture_output=True, text=True, env=environment
    )
    assert done.returncode == 0 and "Argenti?re" in done.stdout, done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("word", ["glaciers", "--help"])
@pytest.mark.parametrize("output", ["pipe", "/dev/full"])
def test_an_output_that_takes_nothing_fails_in_one_line(word, output):
    if output == "pipe":
        read, write = os.pipe()
        os.close(read)
    elif sys.platform == "linux":
        write = os.open(output, os.O_WRONLY)
    else:
        pytest.skip("no such device")
    environment = os.environ | {"PYTHONUNBUFFERED": ""}
    with os.fdopen(write, "w") as stream:
        command = [sys.executable, "-m", "gdiv", word]
        done = subprocess.run(command, stdout=stream, stderr=subprocess.PIPE, env=environment)
    assert done.returncode == (141 if output == "pipe" else 1)
    assert done.stderr.startswith(b"gdiv: ") and done.stderr.count(b"\n") == 1


@pytest.mark.slow
def test_the_help_loads_no_solver_and_no_reader():
    command = [sys.executable, "-X", "importtime", "-m", "gdiv", "--help"]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    loaded = {line.rpartition("|")[2].strip() for line in done.stderr.splitlines()}
    assert "gdiv.command.commands" in loaded
    assert loaded.isdisjoint({"gdiv.stack", "numba", "torch", "matplotlib", "rasterio", "pydantic"})


def test_the_help_states_the_defaults_of_the_library():
    assert (commands.MAX_SCENES, commands.MIN_AREA) == (choose.MAX_SCENES, entries.MIN_AREA)


def test_a_closed_output_raises_no_error(monkeypatch):
    monkeypatch.setattr(sys, "stdout", None)
    assert main(["glaciers"]) == 0


@pytest.mark.slow
def test_a_user_style_does_not_affect_the_figures_of_a_command(tmp_path):
    """LaTeX may be missing, and fails at the underscore of a file name."""
    (tmp_path / "style").write_text("text.usetex: True")
    environment = os.environ | {"MATPLOTLIBRC": str(tmp_path / "style")}
    code = """
from gdiv.command import commands, main

def draw():
    from matplotlib import pyplot
    pyplot.title("a_b")
    pyplot.savefig("figure.png")

commands.sources.callback = draw
main(["sources"])
"""
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, env=environment, check=True)
    assert (tmp_path / "figure.png").exists()


@pytest.mark.slow
@pytest.mark.parametrize("command", ["sample", "notebooks"])
def test_a_full_disk_leaves_no_cut_file(command, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr(sys, "dont_write_bytecode", True)  # the limit would cut these files too
    with limited_files(2000):
        assert main([command, str(tmp_path)]) == 1
    assert "the disk is full" in capsys.readouterr().err and not list(tmp_path.iterdir())
