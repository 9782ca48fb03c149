"""Notebooks: their form, and JupyterLab running them."""

import ast
import json
import re
import shutil
import sys
from importlib.metadata import packages_distributions

import nbformat
import pytest
from browsing import CELLS, IDLE, needs_chromium, open_in_lab, serving_lab, watch_page
from nbclient import NotebookClient
from places import ROOT

import gdiv
from gdiv.study.executed import DECLARATION
from gdiv.study.run import COMMON, copy_notebooks
from gdiv.study.upkeep import check_study

NOTEBOOKS = sorted((ROOT / "notebooks").glob("*.ipynb"))
TUTORIALS = sorted((ROOT / "notebooks" / "tutorials").glob("*.ipynb"))


@pytest.fixture(params=NOTEBOOKS, ids=lambda path: path.stem)
def notebook(request):
    return request.param


def read_cells(path, kind="code"):
    return [cell for cell in nbformat.read(path, 4).cells if cell.cell_type == kind]


def test_a_notebook_is_valid_and_stored_without_outputs(notebook):
    content = nbformat.read(notebook, 4)
    nbformat.validate(content)
    assert content.metadata.kernelspec.name == "python3"
    assert not any(cell.outputs or cell.execution_count for cell in read_cells(notebook))


def test_the_first_cell_declares_all_parameters(notebook):
    first, *others = read_cells(notebook)
    assert first.metadata.tags == ["parameters"]
    assert not any("parameters" in cell.metadata.get("tags", []) for cell in others)
    names = [DECLARATION.fullmatch(line)["name"] for line in first.source.splitlines()]
    assert tuple(names[:4]) == COMMON and 'glacier: str = "synthetic"' in first.source


@pytest.mark.parametrize("notebook", [*NOTEBOOKS, *TUTORIALS], ids=lambda path: path.stem)
def test_a_notebook_uses_only_public_names_and_its_own_number(notebook):
    code = "\n".join(cell.source for cell in read_cells(notebook))
    public = {*sys.stdlib_module_names, *packages_distributions()} - {"gdiv"}
    for node in ast.walk(ast.parse(code)):
        if isinstance(node, ast.Import | ast.ImportFrom):
            start = f"{node.module}." if isinstance(node, ast.ImportFrom) else ""
            for name in (start + alias.name for alias in node.names):
                assert name in ("gdiv", "gdiv.figures") or name.partition(".")[0] in public
    assert set(re.findall(r"\bgdiv\.(\w+)", re.sub(r"\.gdiv\b", "", code))) <= {
        *gdiv.__all__,
        "figures",
    }
    assert set(re.findall(r'notebook="(\d+)"', code)) <= {notebook.name[:2]}


@pytest.mark.parametrize("is_copied", [False, True])
def test_links_have_a_target(is_copied, tmp_path):
    if is_copied:
        copy_notebooks(tmp_path)
    links = [
        path.parent / link
        for path in (tmp_path if is_copied else ROOT / "notebooks").glob("*.ipynb")
        for cell in read_cells(path, "markdown")
        for link in re.findall(r"\]\((?!http|#)([^)#]+)", cell.source)
    ]
    assert links and [link for link in links if not link.exists()] == []


@pytest.mark.slow
@pytest.mark.push
def test_a_traceback_shows_the_failing_line_without_raw_colour_codes():
    line = 'speed = {"rhone": 40}["aletsch"]'
    content = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(line)])
    NotebookClient(content, kernel_name="python3", allow_errors=True).execute()
    (error,) = content.cells[0].outputs
    shown = re.sub(r"\x1b\[[\d;]*m", "", "\n".join(error.traceback))
    assert line in shown and "KeyError" in shown


@pytest.fixture(scope="module")
def lab(smoke, tmp_path_factory):
    """JupyterLab with the notebooks and a copy of the smoke run: its address, and that copy."""
    folder = tmp_path_factory.mktemp("lab")
    shutil.copytree(ROOT / "notebooks", folder / "notebooks")
    run = shutil.copytree(smoke, folder / "run")
    with serving_lab(folder, ROOT / "binder" / "workspace.json") as address:
        yield address, run


@needs_chromium
def test_reading_an_executed_notebook_shows_its_map_and_damages_nothing(lab, browser):
    address, run = lab
    page, _, _ = watch_page(browser, width=1300, height=1000)
    open_in_lab(page, address, "07_maps_and_products", "run/notebooks")
    page.evaluate("""(notebook => notebook.scrollToCell(notebook.widgets.findLast(
        cell => cell.model.sharedModel.source.includes("publish_interactive("))))
        (window.jupyterapp.shell.currentWidget.content)""")
    explorer = page.frame_locator(".jp-OutputArea iframe")
    explorer.locator("#frame[aria-busy=false]").wait_for(timeout=90_000)
    explorer.get_by_label("Flags").check()
    explorer.get_by_text("% no flag").wait_for()
    page.evaluate("window.jupyterapp.commands.execute('docmanager:save')")
    page.close()
    assert list(run.glob("notebooks/.ipynb_checkpoints/07*"))
    assert not any(check_study(run).values())


@needs_chromium
def test_a_parameter_that_is_edited_in_an_executed_notebook_takes_effect(lab, browser):
    address, run = lab
    page, _, _ = watch_page(browser, width=1300, height=1000)
    open_in_lab(page, address, "03_horn_schunck_labels", "run/notebooks")
    page.evaluate("""Array.from(window.jupyterapp.shell.currentWidget.content.model.cells)
        .filter(cell => cell.getMetadata("tags")?.includes("parameters"))
        .forEach(({sharedModel: model}) => model.setSource(
            model.source.replace('filter: str = ""', 'filter: str = "none"')))""")
    page.evaluate("window.jupyterapp.commands.execute('notebook:run-all-cells')")
    outputs = [output for cell in page.evaluate(CELLS) for output in cell["outputs"]]
    page.close()
    assert not [output for output in outputs if output["output_type"] == "error"]
    labels = gdiv.open_study("synthetic", "smoke", workspace=run).open("paper-labels")
    assert json.loads(labels.attrs["chain"])["filter"] == "none"
    assert not (run / "index.html").exists()


@needs_chromium
def test_the_workspace_of_binder_opens_the_first_notebook(lab, browser):
    page, _, _ = watch_page(browser, width=1300, height=800)
    page.goto(f"{lab[0]}/lab")
    page.wait_for_function(IDLE, timeout=90_000)
    path = page.evaluate("window.jupyterapp.shell.currentWidget.context.path")
    assert path == "notebooks/00_the_study_on_one_page.ipynb"
    page.close()


@pytest.mark.parametrize("path", NOTEBOOKS, ids=lambda path: path.stem)
def test_a_notebook_saves_each_name_once(path):
    """`gdiv run` resumes the datasets of these notebooks, and tells them apart by their names."""
    code = "\n".join(cell.source for cell in nbformat.read(path, 4).cells)
    names = re.findall(r"study\.save\((.+?),", code)
    assert len(names) == len(set(names)) and all(name.startswith('"') for name in names)
