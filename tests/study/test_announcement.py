"""Executed notebooks state which glacier their results are for."""

import json

import pytest

from gdiv.study.announcement import announce
from gdiv.study.opening import open_study

INTRODUCTION = "# 05 · Title\n\n**Which matcher is best? RAFT hybrid.** The data are synthetic."
CLAIMS = {"pairs.raft.error": {"value": 0.7, "unit": "px", "meaning": "mean error"}}


@pytest.mark.parametrize("glacier", ["mer-de-glace", "argentiere"])
def test_numbers_of_the_demo_are_marked_in_other_runs(glacier, tmp_path):
    notebook = tmp_path / "05.ipynb"
    cell = {"cell_type": "markdown", "metadata": {}, "source": INTRODUCTION.splitlines(True)}
    notebook.write_text(json.dumps({"cells": [cell]}))
    announce(notebook, open_study(glacier, "smoke", workspace=str(tmp_path / "run")), CLAIMS)
    introduction, notice = (
        "".join(cell["source"]) for cell in json.loads(notebook.read_text())["cells"]
    )
    assert "synthetic images" in notice
    if glacier == "mer-de-glace":
        assert introduction == INTRODUCTION and "raft" not in notice
    else:
        assert (
            "best?**\n\nAnswer for the demo, a rendered Mer de Glace: **RAFT hybrid" in introduction
        )
        assert "figures are for Argentière" in notice and "pairs.raft.error       0.7 px" in notice


def test_the_overview_of_another_run_points_to_its_results(tmp_path):
    notebook = tmp_path / "00.ipynb"
    notebook.write_text(json.dumps({"cells": [{"source": INTRODUCTION}]}))
    announce(notebook, open_study("argentiere", "smoke", workspace=str(tmp_path / "run")), {})
    notice = json.loads(notebook.read_text())["cells"][1]["source"]
    assert "shows the demo" in notice and "for Argentière are in [notebook 06]" in notice
