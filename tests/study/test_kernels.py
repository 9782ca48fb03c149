"""Kernels that fail, die or cannot start, and the executed copies that they leave."""

import json
import os
import signal
import sys
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pytest
from nbformat.sign import NotebookNotary
from tiny_study import execute_cells, write_notebook

from gdiv.base.errors import StudyError
from gdiv.study import executed, kernel
from gdiv.study.upkeep import check_study, clean_study, was_interrupted


@pytest.fixture
def run(tiny):
    """Run some cells as the only notebook, in a kernel; return its executed copy."""

    def run_cells(*cells, **options):
        write_notebook(tiny.notebook("09"), ["label"], *cells)
        tiny.run_in_kernels(only="09", **options)
        return tiny.folder / "notebooks" / "09_tiny.ipynb"

    return run_cells


@pytest.mark.slow
@pytest.mark.push
def test_a_notebook_runs_again_after_an_edit_of_a_module_that_it_imports(tiny, capsys):
    (folder := tiny.root / "mine").mkdir()
    code = "import sys; sys.path.append('../../mine'); import my_filter; print(my_filter.GAIN)"
    write_notebook(folder / "09_filter.ipynb", [], code)
    (module := folder / "my_filter.py").write_text("GAIN = 1000")
    for _ in range(2):
        tiny.run_in_kernels(notebooks=folder)
    assert capsys.readouterr().out.count("up to date") == 1
    module.write_text("GAIN = 17 * 19")
    assert "my_filter.py has changed" in check_study(tiny.folder)["notebooks/09_filter.ipynb"]
    tiny.run_in_kernels(notebooks=folder)
    assert '"323' in (tiny.folder / "notebooks" / "09_filter.ipynb").read_text(encoding="utf-8")


def install_broken_kernel(folder):
    specification = {"argv": ["/nowhere/python"], "display_name": "x", "language": "python"}
    (folder / "kernels" / "python3").mkdir(parents=True)
    (folder / "kernels" / "python3" / "kernel.json").write_text(json.dumps(specification))
    return str(folder)


@pytest.mark.slow
@pytest.mark.push
def test_a_copy_is_trusted_and_has_its_parameters_and_no_path_or_secret(run, tiny):
    code = "import os\nprint(os.getcwd(), 'https://me:' + 'sec' + 'ret@a.org/b?key=1')"
    label = 'Glacier "du" Miné  # 2'
    copy = run(code, parameters={"label": label})
    text = copy.read_text(encoding="utf-8")
    assert str(tiny.root) not in text and "secret" not in text and "injected" not in text
    assert execute_cells(copy, {})["label"] == label
    notary = NotebookNotary(data_dir=os.environ["JUPYTER_DATA_DIR"])
    with closing(notary.store):
        assert notary.check_signature(nbformat.read(copy, 4))
    assert not any(check_study(tiny.folder).values())


@pytest.mark.slow
@pytest.mark.push
def test_the_copy_of_a_failed_notebook_is_kept_only_if_it_is_edited(run, tiny):
    copy = tiny.folder / "unfinished" / "09_tiny.ipynb"
    for _ in range(2):
        with pytest.raises(StudyError, match=r"cell \d: OSError: .*notebooks\nSee .*unfinished"):
            run("import os\nraise OSError(os.getcwd())")
    text = copy.read_text(encoding="utf-8")
    assert str(tiny.root) not in text and not (tiny.folder / "replaced").exists()
    copy.write_text(text.replace("import os", "import my_attempt"), encoding="utf-8")
    run("1")
    assert not was_interrupted(tiny.folder)
    assert [Path(name).name for name in clean_study(tiny.folder)] == [copy.name]


@pytest.mark.slow
@pytest.mark.push
def test_a_killed_kernel_is_explained_and_leaves_the_earlier_copy(run):
    kill = getattr(signal, "SIGKILL", signal.SIGTERM)  # Windows has only the second
    before = (copy := run("1")).read_bytes()
    with pytest.raises(StudyError, match="killed in cell 1, .*memory.*resume"):
        run(f"import os\nos.kill(os.getpid(), {kill:d})")
    assert copy.read_bytes() == before


@pytest.mark.slow
@pytest.mark.push
@pytest.mark.skipif(sys.platform == "win32", reason="it has no such signal")
def test_an_interrupted_notebook_is_not_recorded_as_finished(run, tiny, request):
    inherited = signal.signal(
        signal.SIGINT, signal.default_int_handler
    )  # background jobs ignore it
    request.addfinalizer(lambda: signal.signal(signal.SIGINT, inherited))
    with pytest.raises(KeyboardInterrupt):
        run(f"import os, time\nos.kill({os.getpid()}, {signal.SIGINT:d})\ntime.sleep(20)")
    assert not list(tiny.folder.glob("notebooks/*"))


@pytest.mark.slow
@pytest.mark.push
def test_settings_of_the_user_do_not_change_a_notebook(run, tmp_path, monkeypatch):
    (tmp_path / "profile_default" / "startup").mkdir(parents=True)
    for startup in (tmp_path / "profile_default" / "startup" / "00.py", tmp_path / "startup.py"):
        startup.write_text("sum = None")
    (tmp_path / "matplotlibrc").write_text("text.usetex: True")
    monkeypatch.setenv("IPYTHONDIR", str(tmp_path))
    monkeypatch.setenv("PYTHONSTARTUP", str(tmp_path / "startup.py"))
    monkeypatch.setenv("MATPLOTLIBRC", str(tmp_path))
    monkeypatch.setenv("MPLBACKEND", "agg")
    monkeypatch.setenv("JUPYTER_PATH", install_broken_kernel(tmp_path / "jupyter"))
    copy = run("from matplotlib import pyplot\nassert sum([1, 2]) == 3\npyplot.title('a_b');")
    (output,) = nbformat.read(copy, 4).cells[-1].outputs
    assert "image/png" in output.data


def test_a_kernel_that_cannot_start_is_explained(run, tmp_path, monkeypatch):
    monkeypatch.setattr("jupyter_core.paths.ENV_JUPYTER_PATH", [install_broken_kernel(tmp_path)])
    with pytest.raises(StudyError, match=r"cannot start .*jupyter kernelspec list"):
        run("1")


def test_a_full_disk_is_reported_whatever_a_library_raises(run, monkeypatch):
    def write_half(source, copy, *arguments, **options):
        Path(copy).write_text('{"cells": [{"cell_ty')
        raise RuntimeError("seek error")

    monkeypatch.setattr("papermill.execute_notebook", write_half)
    monkeypatch.setattr("shutil.disk_usage", lambda folder: SimpleNamespace(free=0))
    with pytest.raises(StudyError, match="disk .* is full"):
        run("1")


@pytest.mark.skipif(sys.platform == "win32", reason="it does not read HOME")
def test_a_temporary_home_is_provided_where_there_is_none(monkeypatch):
    monkeypatch.setenv("HOME", "/")
    with kernel.usable_home():
        provided = Path.home()
        assert provided.is_dir() and provided != Path("/")
    assert not provided.exists() and os.environ["HOME"] == "/"


@pytest.mark.skipif(sys.platform == "win32", reason="it does not read HOME")
def test_paths_are_removed_from_texts_but_not_from_pictures_and_pages(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", "/t")
    page = {"data": {"text/html": "https://a.org/b?c"}, "metadata": {executed.EMBEDDED_PAGE: True}}
    picture = {"data": {"image/png": "iVBOR+/t/w0KGgo="}}
    text = {"text": f"{tmp_path}/data, {sys.prefix}/lib, /t/x, https://a.org/t/b"}
    cell = {"cell_type": "code", "outputs": [page, picture, text]}
    (tmp_path / "copy").write_text(json.dumps({"cells": [cell], "metadata": {}}))
    executed.prepare_copy(tmp_path / "copy", tmp_path)
    outputs = json.loads((tmp_path / "copy").read_text())["cells"][0]["outputs"]
    assert outputs == [page, picture, {"text": "./data, env/lib, ~/x, https://a.org/t/b"}]
