"""Executed notebooks have working links and are trusted."""

import re
from contextlib import closing

import nbformat
import pytest
from nbformat.sign import NotebookNotary

from gdiv.study.runner import execution

TEXT = """| with outputs | [the demo](../results/published/notebooks/05_a.ipynb) |
See [the leaderboard](../results/leaderboard.md) and [06](06_a_year.ipynb)."""


@pytest.fixture
def executed(tmp_path, monkeypatch):
    """Notebook of a run in the folder `clone`."""
    monkeypatch.setenv("JUPYTER_DATA_DIR", str(tmp_path / "jupyter"))
    path = tmp_path / "clone" / "runs" / "demo" / "notebooks" / "05_a.ipynb"
    path.parent.mkdir(parents=True)
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_markdown_cell(TEXT)]), path)
    return path


def test_links_lead_to_the_pages_of_the_checkout(executed, tmp_path, monkeypatch):
    monkeypatch.setattr(execution, "checkout", lambda: tmp_path / "clone")
    execution.prepare_for_jupyter(executed)
    page, notebook = re.findall(r"\]\((.+?)\)", nbformat.read(executed, 4).cells[0].source)
    assert (executed.parent / page).resolve() == tmp_path / "clone" / "results" / "leaderboard.md"
    assert notebook == "06_a_year.ipynb"


def test_outside_the_checkout_a_page_is_named_instead_of_linked(executed):
    execution.prepare_for_jupyter(executed)
    source = nbformat.read(executed, 4).cells[0].source
    assert "the leaderboard (`results/leaderboard.md` in the repository of gdiv) and" in source


def test_the_notebook_is_trusted(executed, tmp_path):
    execution.prepare_for_jupyter(executed)
    notary = NotebookNotary(data_dir=str(tmp_path / "jupyter"))
    with closing(notary.store):
        assert notary.check_signature(nbformat.read(executed, 4))


def test_a_run_continues_if_the_signature_cannot_be_stored(executed, tmp_path):
    (tmp_path / "jupyter").touch()
    execution.prepare_for_jupyter(executed)
    assert "../results" not in executed.read_text(encoding="utf-8")
