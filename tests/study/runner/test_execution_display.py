"""Progress bars of a running notebook; working links and trust of an executed one."""

import re
import sys
from contextlib import closing

import nbformat
import pytest
from nbformat.sign import NotebookNotary

from gdiv.study.runner import execution, links
from gdiv.study.runner.execution import run_notebook

BAR = "\rnetwork 1 of 3:  40%|████      | 2/5 [00:02<00:03,  1.00step/s]"
STATE = "network 1 of 3:  40% 2/5 [00:02<00:03,  1.00step/s]"


def test_a_log_gets_the_bars_of_a_kernel_and_no_other_output(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(execution, "LOG_SECONDS", 0)
    code = "import sys, tqdm\nprint('a table')\nlist(tqdm.trange(5, desc='steps', file=sys.stdout))"
    kernel = {"kernelspec": {"name": "python3", "display_name": "Python 3", "language": "python"}}
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(code)], metadata=kernel)
    nbformat.write(notebook, tmp_path / "00.ipynb")
    (tmp_path / "notebooks").mkdir()
    run_notebook(tmp_path / "00.ipynb", tmp_path, {})
    shown = capsys.readouterr().err
    assert "  steps: 100% 5/5 [" in shown and "a table" not in shown


def test_a_log_gets_one_line_per_minute(monkeypatch, capsys):
    clock = [0.0]
    monkeypatch.setattr(execution.time, "monotonic", lambda: clock[0])
    with execution.relay_progress() as relay:
        for second in range(150):
            clock[0] = second
            relay.write(BAR)
    assert capsys.readouterr().err == f"  {STATE}\n" * 2


def test_a_terminal_gets_every_state_at_once(monkeypatch, capsys):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    with execution.relay_progress() as relay:
        relay.write(BAR)
    assert STATE in capsys.readouterr().err


TEXT = """| with outputs | [the demo](../results/published/notebooks/05_a.ipynb) |
See [the scores](../docs/results.md) and [06](06_a_year.ipynb)."""


@pytest.fixture
def executed(tmp_path, monkeypatch):
    """Notebook of a run in the folder `clone`."""
    monkeypatch.setenv("JUPYTER_DATA_DIR", str(tmp_path / "jupyter"))
    path = tmp_path / "clone" / "runs" / "demo" / "notebooks" / "05_a.ipynb"
    path.parent.mkdir(parents=True)
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_markdown_cell(TEXT)]), path)
    return path


def test_links_lead_to_the_pages_of_the_checkout(executed, tmp_path, monkeypatch):
    monkeypatch.setattr(links, "checkout", lambda: tmp_path / "clone")
    execution.prepare_for_jupyter(executed)
    page, notebook = re.findall(r"\]\((.+?)\)", nbformat.read(executed, 4).cells[0].source)
    assert (executed.parent / page).resolve() == tmp_path / "clone" / "docs" / "results.md"
    assert notebook == "06_a_year.ipynb"


def test_outside_the_checkout_a_page_is_named_instead_of_linked(executed):
    execution.prepare_for_jupyter(executed)
    source = nbformat.read(executed, 4).cells[0].source
    assert "the scores (`docs/results.md` in the repository of gdiv) and" in source


def test_the_notebook_is_trusted(executed, tmp_path):
    execution.prepare_for_jupyter(executed)
    notary = NotebookNotary(data_dir=str(tmp_path / "jupyter"))
    with closing(notary.store):
        assert notary.check_signature(nbformat.read(executed, 4))


def test_a_run_continues_if_the_signature_cannot_be_stored(executed, tmp_path):
    (tmp_path / "jupyter").touch()
    execution.prepare_for_jupyter(executed)
    assert "../results" not in executed.read_text(encoding="utf-8")
