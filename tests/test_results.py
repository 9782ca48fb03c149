"""The published notebooks can be read on GitHub, and the README agrees with them."""

import base64
import io
import json
import re
import runpy
from types import SimpleNamespace

import nbformat
import numpy as np
import pandas as pd
import pytest
from PIL import Image
from places import ROOT

from gdiv.base.errors import StudyError

PUBLISHED = ROOT / "results" / "published"
COPIES = sorted(PUBLISHED.glob("notebooks/*.ipynb"))
README = (ROOT / "README.md").read_text("utf-8")


@pytest.fixture(scope="module")
def publish():
    return SimpleNamespace(**runpy.run_path(str(ROOT / "results" / "publish.py")))


def write_notebook(path, text, glacier, code, outputs=()):
    cells = [
        nbformat.v4.new_markdown_cell(text),
        nbformat.v4.new_code_cell(f"glacier = {glacier!r}", metadata={"tags": ["parameters"]}),
        nbformat.v4.new_code_cell(code, outputs=list(outputs)),
    ]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), path)
    return path


def test_a_copy_has_the_present_text_and_the_tidy_outputs_of_the_run(publish, tmp_path):
    noise = np.random.default_rng(0).integers(0, 255, (300, 1800, 3), "uint8")
    Image.fromarray(noise).save(file := io.BytesIO(), "PNG")
    printed = f"cube: 100%|##| 2/2\nread {tmp_path}/scenes\n"
    outputs = [
        nbformat.v4.new_output("stream", text=printed),
        nbformat.v4.new_output("stream", text="published products/stack/\n"),
        nbformat.v4.new_output(
            "display_data", {"image/png": base64.b64encode(file.getvalue()).decode()}
        ),
    ]
    stored = write_notebook(tmp_path / "a", "[new](../docs/stack.md)", "synthetic", "plot()")
    executed = write_notebook(tmp_path / "b", "old", "rhone", "plot()", outputs)

    copy = json.loads(publish.make_reading_copy(stored, executed, tmp_path / "real"))
    text, parameters, code = copy["cells"]
    assert text["source"].startswith("[new](../../../docs/stack.md)")
    assert "Copernicus" in text["source"] and "rhone" in "".join(parameters["source"])
    stream, picture = code["outputs"]
    assert stream["text"] == "read ../scenes"
    (encoded,) = picture["data"].values()
    assert Image.open(io.BytesIO(base64.b64decode(encoded))).size == (900, 150)


def test_outputs_of_other_code_are_refused(publish, tmp_path):
    stored = write_notebook(tmp_path / "a", "", "synthetic", "loss = 2")
    executed = write_notebook(tmp_path / "b", "", "rhone", "loss = 1")
    with pytest.raises(StudyError, match="other code.*make real"):
        publish.make_reading_copy(stored, executed, tmp_path)


@pytest.mark.parametrize(("glacier", "is_finished"), [("synthetic", True), ("rhone", False)])
def test_only_a_finished_study_of_rhone_is_published(publish, tmp_path, glacier, is_finished):
    arguments = {"glacier": glacier, "profile": "demo", "source": ""}
    (tmp_path / "study.json").write_text(json.dumps(arguments))
    if is_finished:
        (tmp_path / "index.html").touch()
    with pytest.raises(StudyError, match="not a finished study"):
        publish.open_run(tmp_path)


@pytest.mark.parametrize("origin", ["git@github.com:me/ice.git", "https://github.com/me/ice/"])
def test_the_badges_name_the_fork(publish, origin):
    badges = publish.format_launch_links(origin)
    assert "mybinder.org/v2/gh/me/ice/HEAD?urlpath=lab)" in badges
    assert (ROOT / re.search(r"me/ice/blob/HEAD/(.*?)\)", badges)[1]).is_file()
    assert "![" not in publish.format_launch_links("https://example.org/me/ice")


def test_the_readme_and_notebook_00_show_the_published_scores(publish):
    choices = pd.read_csv(PUBLISHED / "rhone-choices.csv", index_col=["choice", "method"])
    assert publish.tabulate_errors(choices) in README
    for row in pd.read_csv(PUBLISHED / "rhone-scores.csv").itertuples():
        assert row.at_stakes == pytest.approx(choices.at_stakes["all", row.method], abs=0.001)
        error = f"{row.at_stakes:.1f} ({row.at_stakes_low:.1f} to {row.at_stakes_high:.1f})"
        assert error in COPIES[0].read_text("utf-8")


def test_the_readme_and_notebook_07_quote_one_speed():
    speed = re.search(r"\*\*([\d.]+ ± [\d.]+ m/yr)\*\*", README)[1]
    (path,) = PUBLISHED.glob("notebooks/07_*")
    assert speed in path.read_text("utf-8")


@pytest.mark.parametrize("path", COPIES, ids=lambda path: path.stem)
def test_a_published_notebook_is_small_and_has_no_script_and_no_path(path):
    assert any((ROOT / "notebooks").rglob(path.name)), "its notebook is gone"
    assert path.stat().st_size < 1e6
    notebook = nbformat.read(path, 4)
    nbformat.validate(notebook)
    shown = json.dumps([cell.get("outputs") for cell in notebook.cells])
    assert not re.search(r"<script|<iframe|[\s\"']/(tmp|home|root|Users)/", shown)


@pytest.mark.parametrize("path", COPIES, ids=lambda path: path.stem)
def test_the_links_of_a_published_notebook_have_a_target(path):
    cells = nbformat.read(path, 4).cells
    text = "".join(cell.source for cell in cells if cell.cell_type == "markdown")
    for name in re.findall(r"\]\((?!http)([^)#]+)", text):
        assert (path.parent / name).exists(), name
