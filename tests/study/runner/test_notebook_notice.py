"""Executed notebooks state which glacier their results are for."""

import json

from gdiv.study.opening import open_study
from gdiv.study.runner.notebook import announce

INTRODUCTION = "# 05 · Title\n\n**Which method is best? The stack.** The data are synthetic."
CLAIMS = {"pairs.raft.error": {"value": 0.7, "unit": "px", "meaning": "mean error"}}


def test_the_finding_of_the_run_is_repeated_below_the_introduction(tmp_path):
    notebook = tmp_path / "05.ipynb"
    outputs = [{"text": "a warning"}, {"data": {"text/markdown": ["The error ", "is 0.7 px."]}}]
    finding = {"metadata": {"tags": ["finding"]}, "source": "", "outputs": outputs}
    notebook.write_text(json.dumps({"cells": [{"source": INTRODUCTION}, finding]}))
    study = open_study("synthetic", "smoke", workspace=str(tmp_path / "run"))
    announce(notebook, study, CLAIMS)
    introduction, notice, _ = (cell["source"] for cell in json.loads(notebook.read_text())["cells"])
    assert introduction == INTRODUCTION
    assert "synthetic images" in notice and "pairs.raft" not in notice
    assert notice.endswith(f"for synthetic {study.glacier.label}:** The error is 0.7 px.")


def test_the_overview_of_another_run_points_to_its_results(tmp_path):
    notebook = tmp_path / "00.ipynb"
    notebook.write_text(json.dumps({"cells": [{"source": INTRODUCTION}]}))
    announce(notebook, open_study("argentiere", "smoke", workspace=str(tmp_path / "run")), {})
    notice = json.loads(notebook.read_text())["cells"][1]["source"]
    assert "Mer de Glace" not in notice and "for Argentière are in [notebook 06]" in notice
