"""Runs of the study, end to end."""

import itertools
import json
import shutil
import subprocess
import sys

import numpy as np
import pytest
from damage import DAMAGES, one_of_each_kind
from flavours import write_flavour
from places import ROOT
from stac_server import StacServer

import gdiv
from gdiv.base.errors import StudyError
from gdiv.base.files import read_record
from gdiv.command import main
from gdiv.study.claims import read_claims
from gdiv.study.opening import open_study
from gdiv.study.runner.run import notebooks


def test_a_damaged_record_of_a_run_is_ignored(tmp_path):
    (tmp_path / "run.json").write_text('{"01": {"fing', encoding="utf-8")
    assert read_record(tmp_path / "run.json") == {}


@pytest.mark.parametrize("flavour", ["earth-search", "planetary-computer"])
@pytest.mark.timeout(3600)
def test_scenes_and_pairs_of_a_service_equal_those_of_a_file(flavour, smoke, tmp_path, monkeypatch):
    """Notebooks 01 and 02 read a STAC API and store no signature."""
    scenes = write_flavour(smoke / "twin", tmp_path / "scenes", flavour)
    study = tmp_path / "study"
    study.mkdir()
    shutil.copy(smoke / "twin" / "outline.geojson", study)
    with StacServer(scenes, signed=flavour == "planetary-computer") as server:
        monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
        monkeypatch.setenv("GDAL_HTTP_PROXY", server.url)
        monkeypatch.setenv("PC_SDK_SAS_URL", f"{server.url}/token")
        source = ["--source", f"{flavour}@{server.url}", "--workspace", str(study)]
        for number in ("01", "02"):
            assert main(["run", "synthetic", "--profile", "smoke", "--only", number, *source]) == 0
        assert server.refused == 0
    ours, theirs = (
        open_study("synthetic", "smoke", workspace=str(folder)) for folder in (smoke, study)
    )
    reasons, expected = (
        study.open("scenes")
        .reason.str.replace("B08", "nir")
        .str.replace(r"(?<=duplicate of )\S+", "one,", regex=True)
        for study in (theirs, ours)
    )
    assert reasons.tolist() == expected.tolist()
    assert theirs.open("pairs").shift_x.to_numpy() == pytest.approx(
        ours.open("pairs").shift_x.to_numpy(), abs=1e-4
    )
    theirs, ours = (study.open("cube").reflectance.values for study in (theirs, ours))
    assert np.allclose(theirs, ours, rtol=0, atol=1e-6, equal_nan=True)
    assert not [
        path for path in study.rglob("*") if path.is_file() and b"secret-" in path.read_bytes()
    ]


@pytest.mark.timeout(3600)
def test_user_scenes_need_no_cloud_mask(smoke, tmp_path):
    """Notebook 02 shows the clearest pair, also if it is unknown how clear the scenes are."""
    scenes = tmp_path / "scenes"
    scenes.mkdir()
    for day in ("20200823", "20210729"):
        shutil.copy(smoke / "twin" / f"synthetic-{day}" / "nir.tif", scenes / f"{day}.tif")
    outline = str(smoke / "twin" / "outline.geojson")
    study = ["--scenes", str(scenes), "--outline", outline, "--workspace", str(tmp_path / "run")]
    for number in ("01", "02"):
        assert main(["run", "--profile", "smoke", "--only", number, *study]) == 0


@pytest.mark.timeout(3600)
def test_the_study_runs_end_to_end(smoke):
    claims = {key: claim["value"] for key, claim in read_claims(smoke).items()}
    assert claims["scenes.used"] > claims["pairs.train"] > 0
    assert {"training.on-labels-from-random-weights.labels", "joint.error"} <= claims.keys()
    assert {"means.paper-raft.rmse", "means.joint-raft.rmse"} <= claims.keys()
    for method in ("joint-labels", "stack"):
        assert claims[f"means.{method}.rmse"] < 0.4 * claims["means.zero.rmse"], method
    # The pattern that stays holds the paper's recipe back, as on real ice.
    paper = claims["means.paper-horn-schunck.rmse"]
    assert 3 * claims["means.stack.rmse"] < paper < 0.7 * claims["means.zero.rmse"]
    assert abs(claims["stack.along"]) < 10
    figures = ["site", "timeline", "motion", "pairs", "sobel", "schedule", "learning", "tiles"]
    for name in (*figures, "joint", "recipes", "controls", "stack"):
        for suffix in ("png", "svg"):
            assert (smoke / "figures" / f"{name}.{suffix}").stat().st_size > 5000
    images = [f"{name}.tif" for name in ("v", "vx", "vy", "v_error")]
    for name in (*images, "velocity.zarr", "item.json", "map.html"):
        assert (smoke / "products" / name).exists()
        assert (smoke / "products" / "stack" / name).exists()


def test_figures_are_shown_in_the_notebook_that_saves_them(smoke):
    state = json.loads((smoke / "run.json").read_text(encoding="utf-8"))
    for path in sorted((smoke / "notebooks").glob("*.ipynb")):
        outputs = [
            o
            for c in json.loads(path.read_text(encoding="utf-8"))["cells"]
            for o in c.get("outputs", [])
        ]
        shown = sum("image/png" in output.get("data", {}) for output in outputs)
        record = state[path.name[:2]]
        files = [n for n in (*record["outputs"], *record["reads"]) if n.endswith(".png")]
        figures = [n for n in files if not n.startswith("products/")]  # those of a report
        assert shown == len(figures), f"{path.name} shows {shown} of {len(figures)} figures"


def test_a_second_run_repeats_nothing(smoke, capsys):
    command = ["run", "synthetic", "--profile", "smoke", "--workspace", str(smoke)]
    assert main(command) == 0
    assert capsys.readouterr().out.count("up to date (took") == len(notebooks())


@pytest.mark.timeout(3600)
def test_what_the_check_finds_the_next_run_repairs(smoke, tmp_path, capsys):
    """In a copy, whose files have other times; with the two notebooks that take the least time."""
    run = shutil.copytree(smoke, tmp_path / "run", copy_function=shutil.copy)
    masks = [path for path in (run / "data" / "masks.zarr").rglob("*") if path.is_file()]
    products = [path for path in (run / "products").rglob("*") if path.is_file()]
    products = [path for path in products if "stack" not in path.relative_to(run).parts]
    others = ["claims.json", "run.json", "data/pairs.csv", "figures/pairs.png"]
    others.append("data/inputs/masks.json")
    files = one_of_each_kind(masks + products, run) + [run / name for name in others]
    for path, damage in zip(files, itertools.cycle(DAMAGES)):
        damage(path)
    shutil.rmtree(run / "products" / "velocity.zarr")
    assert main(["check", str(run)]) == 1
    cube = (run / "data" / "cube.zarr" / "zarr.json").read_bytes()
    command = ["run", "synthetic", "--profile", "smoke"]
    assert main([*command, "--workspace", str(run)]) == 0
    assert capsys.readouterr().out.count("up to date (took") == len(notebooks()) - 2
    assert main(["check", str(run)]) == 0
    assert (run / "products" / "velocity.zarr").exists()
    for name in ("claims.json", "data/pairs.csv", "products/v.tif"):
        assert (run / name).read_bytes() == (smoke / name).read_bytes()
    assert (run / "data" / "cube.zarr" / "zarr.json").read_bytes() == cube, "it was undamaged"


def test_a_lost_product_repeats_only_its_notebook(smoke, tmp_path, capsys):
    run = shutil.copytree(smoke, tmp_path / "run")
    shutil.rmtree(run / "products" / "velocity.zarr")
    command = ["run", "synthetic", "--profile", "smoke"]
    assert main([*command, "--workspace", str(run)]) == 0
    assert capsys.readouterr().out.count("up to date (took") == len(notebooks()) - 1
    assert (run / "products" / "velocity.zarr").exists()


@pytest.mark.timeout(3600)
def test_a_study_stays_up_to_date_if_comments_change_and_modules_move(smoke, tmp_path):
    run = shutil.copytree(smoke, tmp_path / "run")
    for name in ("gdiv", "notebooks", "results/published"):
        shutil.copytree(ROOT / name, tmp_path / name)
    shutil.copy(ROOT / "data_catalog.yaml", tmp_path)
    package = tmp_path / "gdiv"
    (package / "velocity" / "flags.py").rename(package / "velocity" / "bits.py")
    for path in [*package.rglob("*.py"), package / "__init__.pyi", *tmp_path.glob("*/*.ipynb")]:
        text = path.read_text(encoding="utf-8").replace("velocity.flags ", "velocity.bits ")
        path.write_text(text + ("# A comment.\n" if path.suffix == ".py" else ""), encoding="utf-8")
    command = [sys.executable, "-m", "gdiv", "run", "synthetic", "--profile", "smoke"]
    command += ["--workspace", str(run)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout.count("up to date (took") == len(notebooks())
    assert f"(in {ROOT})" not in done.stdout, "the changed copy has run"


@pytest.mark.timeout(3600)
def test_equal_seeds_give_equal_claims(smoke, tmp_path):
    """Training and notebook 08 draw random numbers; so does the twin, which has its own test."""
    repeated = tmp_path / "repeated"
    shutil.copytree(smoke, repeated)
    for number in ("04", "08"):
        command = ["run", "synthetic", "--profile", "smoke", "--only", number]
        assert main([*command, "--workspace", str(repeated)]) == 0
    assert (repeated / "claims.json").read_text() == (smoke / "claims.json").read_text()


def test_a_failing_notebook_is_reported_with_its_cell(smoke, tmp_path, capsys):
    workspace = tmp_path / "broken"
    shutil.copytree(smoke, workspace)
    shutil.rmtree(workspace / "data" / "cube.zarr")
    command = ["run", "synthetic", "--profile", "smoke", "--only", "03"]
    assert main([*command, "--workspace", str(workspace)]) == 1
    message = capsys.readouterr().err
    assert (
        "03_horn_schunck_labels.ipynb, cell" in message
        and "no 'cube' yet; run notebook 02 first" in message
    )


def test_several_notebooks_are_chosen_in_their_order():
    assert [path.name[:2] for path in notebooks("06, 5")] == ["05", "06"]


def test_a_glacier_without_an_outline_fails_before_its_scenes_are_searched(tmp_path):
    with StacServer(tmp_path, items=[]) as server:
        with pytest.raises(StudyError, match=r"no outline in the catalog.* save it as .*geojson"):
            gdiv.run_study("jakobshavn", "smoke", server.url, tmp_path / "run")
        assert not server.searches and not list(tmp_path.rglob("*.ipynb"))
