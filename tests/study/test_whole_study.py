"""The real notebooks, run once with papermill on the synthetic glacier."""

import json
import re
import shutil

import nbformat
import pandas as pd
import pytest
import rasterio
import xarray as xr
from places import ROOT

import gdiv
from gdiv.base.errors import StudyError
from gdiv.paper.horn_schunck import MEDIAN_STEP
from gdiv.study.study import MAKERS
from gdiv.study.upkeep import check_study, clean_study, was_interrupted

pytestmark = pytest.mark.timeout(3600)


@pytest.fixture
def copy(smoke, tmp_path):
    return shutil.copytree(smoke, tmp_path / "copy", copy_function=shutil.copy)


def read_scores(folder):
    return pd.read_csv(folder / "data" / "scores.csv", index_col="method")


@pytest.mark.push
def test_the_stack_is_near_the_truth_and_the_papers_method_is_not(smoke):
    scores = read_scores(smoke)
    zero, paper, stack = (scores.loc[name] for name in ("zero", "paper-horn-schunck", "stack"))
    assert stack.at_stakes < 0.15 * zero.at_stakes and stack.rmse < 0.25 * zero.rmse
    assert 1.5 * stack.rmse < paper.rmse < zero.rmse
    assert scores.rmse["untrained"] < paper.rmse
    assert scores.rmse["joint-raft"] < zero.rmse, "it has trained for only four steps"
    assert stack.unseen > zero.unseen + 0.05 and stack.on_ground < 0.1 * zero.rmse
    assert scores[["at_stakes", "rmse", "on_ground"]].notna().all(axis=None)


@pytest.mark.push
def test_the_page_the_claims_and_the_products_state_one_answer(smoke):
    claims = json.loads((smoke / "claims.json").read_text(encoding="utf-8"))
    assert all(claim["unit"] and claim["meaning"] for claim in claims.values())
    at_stakes = claims["means.stack.at_stakes"]["value"]
    assert at_stakes == pytest.approx(read_scores(smoke).at_stakes["stack"])
    page = (smoke / "index.html").read_text(encoding="utf-8")
    assert (
        f"{at_stakes:.1f}" in page
        and "synthetic" in page
        and "Trust HTML" in page
        and "file browser" in page
    )
    links = re.findall(r'<a href="(?!http|#|data:)([^"]+)"', page)
    assert links and all((smoke / link).exists() for link in links)

    folders = sorted((smoke / "products").iterdir())
    assert [path.name for path in folders] == ["paper-horn-schunck", "paper-raft", "raft", "stack"]
    for folder in folders:
        assert xr.open_zarr(folder / "velocity.zarr", consolidated=False).synthetic == "true"
    with rasterio.open(smoke / "products" / "stack" / "v.tif") as file:
        assert file.tags()["SYNTHETIC"] == "true" and file.crs == "EPSG:32632"
    stack = xr.load_dataset(
        smoke / "products/stack/velocity.zarr", engine="zarr", consolidated=False
    )
    trusted = stack.v.where(gdiv.is_trusted(stack["flags"]))
    assert claims["answer.speed"]["value"] == pytest.approx(float(trusted.mean()), rel=0.02)


@pytest.mark.push
def test_no_file_has_a_path_and_no_notebook_a_warning_or_an_empty_table(smoke):
    for path in smoke.rglob("*"):
        content = path.read_bytes() if path.is_file() else b""
        assert bytes(smoke) not in content and bytes(ROOT / "gdiv") not in content, path
    copies = sorted(smoke.glob("notebooks/*.ipynb"))
    assert [path.name[:2] for path in copies] == [f"0{number}" for number in range(8)]
    for path in copies:
        cells = json.loads(path.read_text(encoding="utf-8"))["cells"]
        outputs = [output for cell in cells for output in cell.get("outputs", [])]
        texts = [each.get("text") or each.get("data", {}).get("text/plain", "") for each in outputs]
        found = re.findall(
            r".*(?:Warning:|Empty DataFrame|Size: 0B).*", "".join(map("".join, texts))
        )
        assert outputs and not found, path.name


@pytest.mark.push
def test_the_numpy_solver_of_notebook_03_gives_the_labels_of_the_fast_one(smoke):
    (notebook,) = (smoke / "notebooks").glob("03_*.ipynb")
    outputs = [
        each for cell in nbformat.read(notebook, 4).cells for each in cell.get("outputs", [])
    ]
    printed = "".join(output.get("text", "") for output in outputs)
    found = re.search(r"are (\S+) pixels long.\s+NumPy differs by (\S+) .* most (\S+)", printed)
    length, mean, largest = map(float, found.groups())
    assert length > 0.5 and mean < 0.001
    assert largest <= 2 * MEDIAN_STEP, "rounding can move a median by one step"


@pytest.mark.push
def test_the_call_of_stackstac_in_notebook_02_makes_the_cubes_of_the_study(copy, tmp_path):
    before = gdiv.open_study("synthetic", "smoke", workspace=copy).open("cube").scene.values
    own = shutil.copytree(ROOT / "notebooks", tmp_path / "notebooks")
    (notebook,) = own.glob("02_*.ipynb")
    text = notebook.read_text(encoding="utf-8")
    others = f"    [item for item in prepared.items if item['id'] != '{before[0]}'],"
    text = text.replace("    prepared.items,", others)
    text = text.replace("assets=prepared.assets,", "assets=['red', 'scl'],")
    notebook.write_text(text, encoding="utf-8")

    gdiv.run_study("synthetic", "smoke", workspace=copy, notebooks=own, only="02")
    study = gdiv.open_study("synthetic", "smoke", workspace=copy)
    scenes, cube, pairs = map(study.open, ("all-scenes", "cube", "pairs"))
    assert scenes.band.values.tolist() == ["red"] and cube.reflectance.long_name.endswith("red")
    assert cube.scene.values.tolist() == before[1:].tolist()
    assert before[0] not in {*scenes.scene.values.tolist(), *pairs.reference, *pairs.secondary}
    with pytest.warns(UserWarning, match="out of date"):
        study.open("stack")


@pytest.mark.push
def test_each_result_is_known_with_its_notebook(smoke):
    records = gdiv.open_study("synthetic", "smoke", workspace=smoke).results.records()
    saved = {
        (r["by"], n[5:].partition(".")[0]) for n, r in records.items() if n.startswith("data/")
    }
    assert saved == {(n, name) for n, names in MAKERS.items() for name in names if n != "08"}


@pytest.mark.push
def test_a_copy_of_the_study_is_up_to_date_and_can_be_removed(copy, capsys):
    gdiv.run_study("synthetic", "smoke", workspace=copy)
    assert capsys.readouterr().out.count("up to date") == 8
    assert not any(check_study(copy).values()) and not was_interrupted(copy)
    assert not (copy / "replaced").exists()
    assert clean_study(copy) == [] and not copy.exists()


@pytest.mark.push
def test_an_equal_training_changes_nothing_and_another_loss_does(copy, tmp_path):
    mine = shutil.copytree(ROOT / "notebooks", tmp_path / "mine")
    options = {"workspace": copy, "only": "04", "notebooks": mine}
    gdiv.run_study("synthetic", "smoke", **options)
    assert not any(check_study(copy).values()) and not list(copy.glob("replaced/*/data"))

    (path,) = mine.glob("04_*.ipynb")
    text = path.read_text(encoding="utf-8")
    edited = text.replace(
        "loss = gdiv.sequence_loss(flows,", "loss = gdiv.sequence_loss(flows[:1],"
    )
    assert edited != text
    path.write_text(edited, encoding="utf-8")
    gdiv.run_study("synthetic", "smoke", **options)
    (kept,) = copy.glob("replaced/*/data/weights.safetensors")
    before, after = (gdiv.load_weights(each)[0] for each in (kept, copy / "data" / kept.name))
    assert not all(a.equal(b) for a, b in zip(before.parameters(), after.parameters(), strict=True))
    assert not (copy / "index.html").exists() and not list(copy.glob("checkpoints/*"))
    study = gdiv.open_study("synthetic", "smoke", workspace=copy, notebook="08")
    assert study.open("joint-raft")
    with pytest.raises(StudyError, match="run notebook 07"):
        study.open("scores")


#: A network that finds one pixel to the right everywhere, which is 10 m/yr.
CONSTANT = """
class Constant(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.idle = torch.nn.Parameter(torch.zeros(()))

    def forward(self, reference, secondary):
        return [0 * self.idle + torch.cat([0 * reference + 1, 0 * reference], 1)]

model = Constant()
"""


@pytest.mark.push
def test_notebook_07_scores_the_network_that_notebook_04_has_built(copy, tmp_path):
    mine = shutil.copytree(ROOT / "notebooks", tmp_path / "mine")
    (path,) = mine.glob("04_*.ipynb")
    notebook = nbformat.read(path, 4)
    (cell,) = (each for each in notebook.cells if each.source.startswith("model = gdiv.new_"))
    cell.source = CONSTANT + cell.source.partition("\n")[2]
    nbformat.write(notebook, path)
    gdiv.run_study("synthetic", "smoke", workspace=copy, only="04,07", notebooks=mine)
    study = gdiv.open_study("synthetic", "smoke", workspace=copy)
    assert float(study.open("paper-raft").vx.mean()) == pytest.approx(10, rel=0.1)
    scores = study.open("scores").set_index("method")
    assert scores.on_ground["paper-raft"] == pytest.approx(10, rel=0.1)


@pytest.mark.push
def test_the_manual_trains_scores_and_stores_torchvisions_raft(copy, tmp_path, monkeypatch, capsys):
    page = (ROOT / "docs" / "howto" / "own_network.md").read_text(encoding="utf-8")
    code = "\n".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL))
    code = code.replace('"synthetic"', f'"synthetic", "smoke", workspace={str(copy)!r}')
    code, count = re.subn(r"steps=\d+", "steps=3", code)
    monkeypatch.chdir(tmp_path)
    exec(code, variables := {})
    assert count == 1 and re.search(r"mine +[\d.]+ +[\d.]+", capsys.readouterr().out)
    trained, loaded = variables["training"].network, variables["network"]
    pair = variables["tiles"]["test"][0][0]
    flow = gdiv.predict_flow(trained, *pair)
    assert loaded is not trained and flow.any() and (gdiv.predict_flow(loaded, *pair) == flow).all()


#: Notes the step at which each training begins, and stops the first run at its third training.
INTERRUPTED = """def train(training, loss):
    with open({log!r}, "a") as file:
        print(training.step, file=file)
    assert np.loadtxt({log!r}).size != 3, "interrupted"
"""


def test_the_experiments_resume_and_score_each_variant_with_each_seed(copy, tmp_path):
    mine, log = shutil.copytree(ROOT / "notebooks", tmp_path / "mine"), tmp_path / "steps"
    (path,) = mine.glob("08_*.ipynb")
    notebook = nbformat.read(path, 4)
    for cell in notebook.cells:
        head = INTERRUPTED.format(log=str(log))
        cell.source = cell.source.replace("def train(training, loss):\n", head)
    nbformat.write(notebook, path)

    given = "synthetic", "smoke", "", copy, "08", {"seeds": 2, "steps": 2, "joint_steps": 2}
    with pytest.raises(StudyError, match="interrupted"):
        gdiv.run_study(*given, notebooks=mine)
    gdiv.run_study(*given, notebooks=mine)
    assert log.read_text().split()[3:6] == ["1", "1", "0"], "only the last step is repeated"
    assert not list(copy.glob("checkpoints/*"))
    runs = pd.read_csv(copy / "data" / "experiments.csv")
    trained = runs[runs.variant.isin(["labels", "divergence", "no labels"])]
    assert len(trained) == 12 and trained.rmse.notna().all()
    assert (copy / "index.html").exists()
