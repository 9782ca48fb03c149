"""Notebooks: their form, the results they save and open, and JupyterLab running them."""

import dis
import json
import re
import shutil
from fnmatch import fnmatchcase
from itertools import pairwise

import nbformat
import pytest
from browsing import CELLS, IDLE, needs_chromium, open_in_lab, serving_lab, watch_page
from places import ROOT

from gdiv import load_catalog
from gdiv.base.files import read_record
from gdiv.command import main
from gdiv.study.claims import read_claims
from gdiv.study.runner.freshness import VERSIONS
from gdiv.study.stored.results import RESULTS, find_result

NOTEBOOKS = sorted((ROOT / "notebooks").glob("*.ipynb"))
DESCRIBED = load_catalog().glaciers["mer-de-glace"]
#: Position of the first stake of the interactive map on the screen.
FIRST_STAKE = """(() => {
    const plot = [...Bokeh.index.all_views()].find(view => view.model.type == "Figure")
    const {x, y} = plot.model.renderers.at(-1).data_source.data
    const {left, top} = plot.el.getBoundingClientRect()
    return [left + plot.frame.x_scale.compute(x[0]), top + plot.frame.y_scale.compute(y[0])]
})()"""
PARAMETERS = ["glacier", "profile", "source", "workspace"]


def load(path):
    """Read a notebook; return its content, and text and kind of each cell."""
    notebook = json.loads(path.read_text(encoding="utf-8"))
    text = ["".join(cell["source"]) for cell in notebook["cells"]]
    kinds = [cell["cell_type"] for cell in notebook["cells"]]
    return notebook, text, kinds


def code_lines(source):
    """Lines of a cell that are not empty."""
    return [line for line in source.split("\n") if line.strip()]


@pytest.fixture(params=NOTEBOOKS, ids=lambda path: path.stem)
def notebook(request):
    return request.param


def test_notebooks_are_numbered_in_order():
    assert [path.name[:2] for path in NOTEBOOKS] == sorted(VERSIONS)


def test_each_notebook_leads_to_the_next_and_names_the_previous():
    for earlier, later in pairwise(NOTEBOOKS):
        assert re.search(rf"Next: \[.*\]\({later.name}\)", load(earlier)[1][-1])
        assert f"| previous / next | [{earlier.name[:2]}]({earlier.name})" in load(later)[1][0]


def test_notebooks_are_stored_with_a_kernel_and_without_outputs(notebook):
    content, _, _ = load(notebook)
    assert content["metadata"]["kernelspec"]["name"] == "python3"
    for cell in content["cells"]:
        assert not cell.get("outputs") and cell.get("execution_count") is None


def test_notebooks_are_short_and_explained(notebook):
    _, text, kinds = load(notebook)
    code = [code_lines(source) for source, kind in zip(text, kinds, strict=True) if kind == "code"]
    assert sum(map(len, code)) <= 120
    assert max(map(len, code)) <= 20
    assert max(len(line) for lines in code for line in lines) <= 88
    folded = sum("jupyter" in cell["metadata"] for cell in load(notebook)[0]["cells"])
    assert kinds.count("markdown") >= kinds.count("code") - folded


def test_notebooks_define_no_methods_and_no_paths(notebook):
    _, text, kinds = load(notebook)
    code = "\n".join(source for source, kind in zip(text, kinds, strict=True) if kind == "code")
    assert not re.search(r"^\s*(def|class|while|try) ", code, re.M)
    assert not re.search(r"\b(import os|pathlib|Path\(|open\(['\"]/)", code)
    assert not re.search(r"for .*\bpair\b.* in .*pairs", code)


def test_notebooks_begin_with_their_contract(notebook):
    _, text, kinds = load(notebook)
    # The overview has its parameters and its picture between the question and the table.
    first = text[0] + text[3] if notebook == NOTEBOOKS[0] else text[0]
    assert kinds[0] == "markdown" and first.startswith(f"# {notebook.name[:2]} · ")
    assert re.search(r"^\*\*.*\?.*\*\*", first, re.M | re.S), "question and answer in bold"
    for row in ("| reads |", "| writes |", "| takes |", "next |", "| differs from the paper |"):
        assert row in first
    assert re.search(r"\| takes \|.* minutes to read \|", first)


def test_notebooks_have_one_parameters_cell_of_annotated_literals(notebook):
    content, text, _ = load(notebook)
    tagged = [
        i
        for i, cell in enumerate(content["cells"])
        if "parameters" in cell["metadata"].get("tags", [])
    ]
    assert len(tagged) == 1
    rows = code_lines(text[tagged[0]])
    assert [row.split(":")[0] for row in rows][:4] == PARAMETERS
    for row in rows:
        assert re.fullmatch(r"\w+: (str|int|float|bool) = (\".*\"|[\d.]+|True|False)  # .+", row), (
            row
        )


# Numbers of the paper, of a method or of real scenes, which do not change with a run.
FIXED = {"7.69", "1.71", "2.18", "2.45", "2.71", "0.1", "0.5", "2.5"}


def test_the_text_holds_for_every_glacier(notebook):
    """papermill copies the text into each run, so results must be computed, not quoted."""
    _, text, kinds = load(notebook)
    cells = zip(text, kinds, strict=True)
    prose = "\n".join(source for source, kind in cells if kind == "markdown")
    assert set(re.findall(r"(\d+\.\d+)(?: and [\d.]+)? (?:m/yr|px|pixels?)\b", prose)) <= FIXED
    assert not re.search(r"published run|[Ii]n the demo", prose)
    names = "Mer de Glace|" + "|".join(stake.name for stake in DESCRIBED.stakes)
    for paragraph in prose.splitlines():
        assert not re.search(names, paragraph) or "Tlhomole" in paragraph


@pytest.mark.run
def test_the_overview_of_another_glacier_has_no_published_result(tmp_path):
    """The other notebooks of a run read nothing of the published one."""
    for path in NOTEBOOKS[1:]:
        assert not re.search("read_published|errors_at_gps", "".join(load(path)[1]))
    command = ["run", "argentiere", "--profile", "smoke", "--only", "00"]
    assert main([*command, "--workspace", str(tmp_path)]) == 0
    assert not [
        name for name in read_record(tmp_path / "run.json")["00"]["reads"] if "publ" in name
    ]
    content, _, _ = load(tmp_path / "notebooks" / NOTEBOOKS[0].name)
    outputs = json.dumps([cell.get("outputs") for cell in content["cells"]])
    assert "Argenti" in outputs and not re.search("Mer de Glace|image/png|Rhone Glacier", outputs)


def test_the_live_cell_of_the_overview_loses_more_motion_under_a_stronger_pattern(capsys):
    (cell,) = (each for each in load(NOTEBOOKS[0])[1] if "fractal_texture" in each)
    exec(cell, {})
    found = [float(each) for each in re.findall(r"found (\S+) of 4", capsys.readouterr().out)]
    assert found == pytest.approx([4, 4, 2, 0], abs=0.4)


def printed(folder, number):
    """Outputs of an executed notebook as one text."""
    (path,) = folder.glob(f"{number}_*.ipynb")
    outputs = [each for cell in load(path)[0]["cells"] for each in cell.get("outputs", [])]
    texts = [each.get("text") or each.get("data", {}).get("text/html", "") for each in outputs]
    return "\n".join(map("".join, texts))


def test_a_run_shows_its_search_its_chunks_and_words_instead_of_keys(smoke):
    folder = smoke / "notebooks"
    assert re.search(r'items found: [1-9].*"href"', printed(folder, "01"), re.S)
    assert "dask.array" in printed(folder, "02") and "Dask graph" in printed(folder, "03")
    keys = "|".join(map(re.escape, read_claims(smoke)))
    assert not any(re.search(keys, printed(folder, path.name[:2])) for path in NOTEBOOKS)


@pytest.mark.run
def test_the_rerun_within_a_notebook_shows_its_figure_and_leaves_the_run_alone(tmp_path):
    command = ["run", "synthetic", "--only", "09", "-p", "other=synthetic"]
    assert main([*command, "--workspace", str(tmp_path)]) == 0
    content, text, _ = load(tmp_path / "notebooks" / NOTEBOOKS[9].name)
    cell = next(c for c, code in zip(content["cells"], text, strict=True) if "another_run" in code)
    assert ["image/png" in each.get("data", {}) for each in cell["outputs"]] == [True]
    assert "scenes" not in str(read_record(tmp_path / "run.json")["09"]["outputs"])
    assert {key.partition(".")[0] for key in read_claims(tmp_path)} == {"second"}
    assert "data/joint-weights.safetensors" in read_record(tmp_path / "run.json")["09"]["reads"]


@needs_chromium
def test_the_map_has_all_methods_with_one_zoom_and_both_speeds_of_a_stake(smoke, browser):
    page, requests, errors = watch_page(browser, width=1300, height=1000)
    page.goto((smoke / "products" / "stack" / "map.html").as_uri())
    page.locator(".bk-Canvas").first.wait_for()
    layers = ("speed", "error", "flagged")
    assessed = [f"{method}: {name}" for method in ("Stack", "RAFT, joint") for name in layers]
    others = ["RAFT, paper's method", "Horn-Schunck, paper's method", "truth"]
    models = "[...Bokeh.documents[0].all_models]"
    figures = f"{models}.filter(each => each.type == 'Figure')"
    titles = page.evaluate(f"{figures}.map(each => each.title.text)")
    assert set(titles) == {*assessed, *(f"{method}: speed" for method in others)}
    viridis = f"{models}.filter(each => each.palette?.[0] == '#440154')"
    scales = page.evaluate(f"{viridis}.map(each => each.high)")
    assert len(scales) == 10 and len(set(scales)) == 1
    assert len(set(page.evaluate(f"{figures}.map(each => each.x_range.id)"))) == 1

    page.mouse.move(*page.evaluate(FIRST_STAKE), steps=10)
    labels = page.locator(".bk-tooltip-row-label")
    labels.get_by_text("mapped").first.wait_for()
    assert labels.get_by_text("surveyed").count()
    assert not errors and len(requests) == 1
    page.close()


def test_no_notebook_shows_an_empty_cube_or_table(smoke, notebook):
    for run in (smoke, ROOT / "results" / "published"):
        shown = printed(run / "notebooks", notebook.name[:2])
        assert not re.search(r"Size: 0B|\b(time|band|scene|pair|x|y): 0[,)]", shown), run
        assert not re.search(r"Empty DataFrame|<tbody>\s*</tbody>", shown), run


@needs_chromium
def test_executed_notebooks_are_published_small_and_without_scripts(smoke, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "results")
    from executed_notebooks import MAX_BYTES, copy_notebook

    target = tmp_path / "published"
    target.mkdir()
    copies = {path.name: copy_notebook(path, smoke / "notebooks" / path.name) for path in NOTEBOOKS}
    assert sum((target / name).write_bytes(copy) for name, copy in copies.items()) < MAX_BYTES
    for path in NOTEBOOKS:
        nbformat.validate(nbformat.read(target / path.name, 4))
        text = (target / path.name).read_text(encoding="utf-8")
        assert not re.search("<script|<iframe|%\\|", text)
        assert str(smoke) not in text and str(ROOT) not in text
    assert "image/jpeg" in (target / NOTEBOOKS[7].name).read_text(encoding="utf-8")
    with pytest.raises(SystemExit, match=r"not run .*make results"):
        copy_notebook(NOTEBOOKS[0], NOTEBOOKS[0])  # the stored notebooks have no outputs
    assert len(list(target.iterdir())) == len(NOTEBOOKS)


def test_each_notebook_links_to_its_published_copy(notebook):
    assert f"](../results/published/notebooks/{notebook.name})" in "".join(load(notebook)[1])


def test_links_have_a_target(notebook):
    _, text, _ = load(notebook)
    for target in re.findall(r"\]\(([^)#]+)\)", "".join(text)):
        assert target.startswith("http") or (notebook.parent / target).exists(), target


def test_cells_can_be_repeated_in_any_order(notebook):
    """This test fails if a cell replaces a name that it or an earlier cell reads."""
    _, text, kinds = load(notebook)
    read = set()
    for source, kind in zip(text, kinds, strict=True):
        assigned = set()
        for step in dis.get_instructions(source) if kind == "code" else ():
            if step.opname == "STORE_NAME":
                assigned.add(step.argval)
            elif step.opname == "LOAD_NAME" and step.argval not in assigned:
                read.add(step.argval)
        assert not read & assigned


def test_the_first_table_lists_the_results_that_a_notebook_opens(notebook):
    _, text, _ = load(notebook)
    row = re.search(r"\| reads \|(.*)\|", "\n".join(text))[1]
    known = re.findall(r"`([^`]+)`", row)
    for call, name in re.findall(r'study\.(open|save)\(f?"([^"]+)"', "\n".join(text)):
        result = re.sub("{.*}", "*", name)
        if call == "save":
            known.append(result)
        assert any(fnmatchcase(result, each) or fnmatchcase(each, result) for each in known), result


def test_results_are_saved_by_their_notebook_before_another_opens_them():
    def find(name):  # a placeholder stands for a method
        return find_result(re.sub("{.*}", "paper-raft", name))

    story = (ROOT / "gdiv" / "study" / "story").glob("*.py")
    folded = "".join(path.read_text(encoding="utf-8") for path in story)
    saved = {find(name).name for name in re.findall(r'save\(f?"(\w[^"]+)"', folded)}
    for path in NOTEBOOKS:
        code = "\n".join(load(path)[1])
        for call, name in re.findall(r'study\.(open|save)\(f?"([^"]+)"', code):
            result = find(name)
            if call == "save":
                assert result.maker == path.name[:2]
                saved.add(result.name)
            assert result.name in saved and result.maker <= path.name[:2], (path.name, name)


def test_every_declared_result_is_written_by_its_notebook(smoke):
    made = {
        (find_result(path.stem).name, number)
        for path in (smoke / "data" / "inputs").glob("*.json")
        for number in (each.name[:2] for each in NOTEBOOKS)
        if any(
            f"data/{path.stem}." in n for n in read_record(smoke / "run.json")[number]["outputs"]
        )
    }
    assert made == {(result.name, result.maker) for result in RESULTS}


@pytest.fixture(scope="module")
def lab(smoke, tmp_path_factory):
    """Address of JupyterLab with copies of the notebooks that read the finished smoke run."""
    folder = tmp_path_factory.mktemp("lab")
    (folder / "notebooks").mkdir()
    run = shutil.copytree(smoke, folder / "run")  # `gdiv run` would repeat what runs by hand
    for path in sorted((ROOT / "notebooks").glob("*.ipynb")):
        content = json.loads(path.read_text(encoding="utf-8"))
        cell = next(
            cell for cell in content["cells"] if "parameters" in cell["metadata"].get("tags", [])
        )
        source = "".join(cell["source"]).replace('profile: str = "demo"', 'profile: str = "smoke"')
        cell["source"] = source.replace('workspace: str = ""', f'workspace: str = "{run}"')
        (folder / "notebooks" / path.name).write_text(json.dumps(content), encoding="utf-8")
    (executed,) = (smoke / "notebooks").glob("07_*.ipynb")
    shutil.copy(executed, folder / "notebooks" / "executed.ipynb")
    with serving_lab(folder, ROOT / "binder" / "workspace.json") as address:
        yield address


def hover_over_map(page):
    """Scroll to the map of notebook 07, and wait for the values under the pointer."""
    page.evaluate(
        "(notebook => notebook.scrollToCell(notebook.widgets.at(-5)))"
        "(window.jupyterapp.shell.currentWidget.content)"
    )
    frame = page.frame_locator(".jp-OutputArea iframe")
    canvas = frame.locator(".bk-Canvas").first
    canvas.scroll_into_view_if_needed(timeout=90_000)
    box = canvas.bounding_box()
    canvas.hover(position={"x": 0.45 * box["width"], "y": 0.5 * box["height"]}, force=True)
    frame.locator(".bk-tooltip-row-label").get_by_text("speed").first.wait_for()


@needs_chromium
@pytest.mark.timeout(3600)
def test_the_executed_notebook_shows_its_map_without_being_run(lab, browser):
    page, _, _ = watch_page(browser, width=1300, height=1000)
    open_in_lab(page, lab, "executed")
    hover_over_map(page)
    page.close()


@needs_chromium
@pytest.mark.timeout(3600)
def test_a_parameter_that_is_edited_in_an_executed_notebook_takes_effect(lab, browser, smoke):
    page, _, _ = watch_page(browser, width=1300, height=1000)
    open_in_lab(page, lab, "00_the_study_on_one_page", "run/notebooks")
    page.evaluate("""Array.from(window.jupyterapp.shell.currentWidget.content.model.cells)
        .filter(cell => cell.getMetadata("tags")?.includes("parameters"))
        .forEach(({sharedModel: s}) => s.setSource(s.source.replace("synthetic", "tasman")))""")
    page.get_by_role("menuitem", name="Run", exact=True).click()
    page.get_by_text("Run All Cells", exact=True).click()
    shown = f"JSON.stringify(({CELLS}).at(-1).outputs)"
    page.wait_for_function(f"{shown}.includes('Tasman')", timeout=120_000)
    assert "tasman-smoke" in str(page.evaluate(CELLS)), "it has a run of its own"
    page.screenshot(path=smoke.parent / "edited.png")
    page.close()


@needs_chromium
@pytest.mark.timeout(3600)
def test_the_workspace_of_binder_opens_the_first_notebook(lab, browser):
    page, _, _ = watch_page(browser, width=1300, height=800)
    page.goto(f"{lab}/lab")
    page.wait_for_function(IDLE, timeout=90_000)
    path = page.evaluate("window.jupyterapp.shell.currentWidget.context.path")
    assert path == "notebooks/00_the_study_on_one_page.ipynb"
    page.close()


@needs_chromium
@pytest.mark.timeout(3600)
@pytest.mark.parametrize(
    "name", ["00_the_study_on_one_page", "07_maps_and_products", "08_what_matters"]
)
def test_jupyterlab_runs_all_cells_and_draws(lab, browser, smoke, name):
    assert lab, "JupyterLab did not start"
    page, _, _ = watch_page(browser, width=1300, height=1000)
    open_in_lab(page, lab, name)
    page.get_by_role("menuitem", name="Run", exact=True).click()
    page.get_by_text("Run All Cells", exact=True).click()
    page.wait_for_function(f"({CELLS}).every(cell => cell.execution_count)", timeout=300_000)
    outputs = [output for cell in page.evaluate(CELLS) for output in cell["outputs"]]
    assert outputs and not [o for o in outputs if o["output_type"] == "error"]
    kinds = [kind for output in outputs for kind in output.get("data", {})]
    if name.startswith("08"):
        assert "image/png" in kinds
    if name.startswith("07"):
        hover_over_map(page)
    page.screenshot(path=smoke.parent / f"{name}.png")
    page.close()
