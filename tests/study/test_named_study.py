"""The notebooks run for a glacier that only an inventory knows."""

import re
import subprocess
import sys

import dask
import pytest
import xarray as xr
from small_world import write_scenes

from gdiv.base.errors import StudyError
from gdiv.catalog import load_catalog
from gdiv.command import main
from gdiv.maps.years import list_years
from gdiv.study import story
from gdiv.study.claims import read_claims
from gdiv.study.footprint import count_study_threads
from gdiv.study.named_study import plan_study

pytestmark = [pytest.mark.push, pytest.mark.filterwarnings("ignore::UserWarning")]
DATES = [f"{year}-{day}" for year in range(2019, 2023) for day in ("06-01", "07-10", "08-20")]


@pytest.mark.run
def test_a_name_is_enough_and_other_years_leave_no_stale_number(small_world, tmp_path, monkeypatch):
    small_world.items += write_scenes(
        small_world.folder, "16-00001", DATES, mistaken=False, ground=5
    )
    monkeypatch.chdir(tmp_path)
    run = tmp_path / "run"
    command = ["run", "Zongo", "--years", "2019", "2022", "--profile", "smoke", "-o", str(run)]
    assert main([*command, "-p", "joint_steps=120"]) == 0
    product = xr.open_zarr(run / "products" / "velocity.zarr", consolidated=False).load()
    assert float(product.vx.where(product["flags"] == 0).median()) == pytest.approx(40, rel=0.1)
    assert list_years(product) == [2020, 2021, 2022] and product.attrs["synthetic"]

    given = {"glacier": "Zongo", "profile": "smoke", "workspace": str(run), "years": "2020 2022"}
    with pytest.raises(StudyError, match="years changed; run notebook 01"):
        story.begin_notebook("05", dict(given))

    small_world.broken = {"nir": 403}  # no band is downloaded twice
    assert main(["notebooks"]) == 0
    (first,) = tmp_path.glob("notebooks/01_*.ipynb")
    options = [word for pair in given.items() for word in ("-p", *pair)]
    subprocess.run([sys.executable, "-m", "papermill", first, "out.ipynb", *options], check=True)
    with pytest.raises(StudyError, match=r"out of date.*run notebook 02"):
        story.begin_notebook("05", given).open("joint-labels")


@pytest.mark.run
def test_snow_beside_the_ice_in_every_scene_does_not_end_the_study(
    small_world, tmp_path, monkeypatch, capsys
):
    small_world.items += write_scenes(
        small_world.folder, "16-00001", DATES, mistaken=False, ground=11
    )
    monkeypatch.chdir(tmp_path)
    command = ["run", "Zongo", "--years", "2019", "2022", "--profile", "smoke", "-o", "run"]
    assert main([*command, "--only", "01,02,03,04,05,06"]) == 0
    claims = read_claims(tmp_path / "run")
    assert claims["scenes.used"]["value"] < claims["joint.scenes"]["value"] == len(DATES)
    assert claims["joint.labels"]["value"] == pytest.approx(40, rel=0.25)
    assert "note on the paper's recipe" in capsys.readouterr().out


def test_choices_and_costs_are_stated_before_any_image_is_read(small_world, capsys, monkeypatch):
    small_world.items += write_scenes(small_world.folder, "16-00001", DATES, mistaken=False)
    small_world.broken = {"nir": 403}
    monkeypatch.setattr("gdiv.jobs.glacier_plan.LONG", 0)
    plan_study("Zongo", "2019 2022", "05-01 09-30", "", load_catalog().profiles["demo"])
    stated = capsys.readouterr().out
    assert "2019 to 2022, from 05-01 to 09-30" in stated
    assert "500 steps, and the paper's for 200" in stated
    assert re.search(r"memory: +about 1\.\d GB", stated)
    assert re.search(r"and \d+ min to solve", stated), "the stack alone takes seconds"
    assert "--quick to gdiv glacier" in stated, "gdiv run has no such option"


def test_a_study_beyond_the_memory_is_refused_before_its_download(
    small_world, tmp_path, capsys, monkeypatch
):
    small_world.items += write_scenes(small_world.folder, "16-00001", DATES, mistaken=False)
    small_world.broken = {"nir": 403}
    monkeypatch.setattr("gdiv.jobs.costs.LARGE", 0)
    monkeypatch.setattr("gdiv.study.footprint.memory_limit", lambda: 1e9)
    assert main(["run", "Zongo", "--years", "2019", "2022", "-o", str(tmp_path / "run")]) == 1
    assert re.search("has 1.0 GB; give the outline of a part", capsys.readouterr().err)
    assert not (tmp_path / "run").exists()


@pytest.mark.parametrize(("memory", "threads"), [(3e9, 1), (16e9, 5), (512e9, 16)])
def test_the_threads_of_a_large_study_fit_the_memory(monkeypatch, memory, threads):
    monkeypatch.setattr("gdiv.study.footprint.memory_limit", lambda: memory)
    with dask.config.set(num_workers=16):
        assert count_study_threads(23_000_000) == threads
        assert count_study_threads(100_000) == 16


def test_a_copy_of_the_notebooks_replaces_no_edited_one(tmp_path):
    assert main(["notebooks", str(tmp_path)]) == 0
    first, *others = sorted(tmp_path.glob("*.ipynb"))
    first.write_text("mine")
    main(["notebooks", str(tmp_path)])
    assert len(others) == 10 and first.read_text() == "mine"


def test_every_link_of_a_copied_notebook_has_a_target(tmp_path, capsys):
    main(["notebooks", str(tmp_path)])
    links = [
        path.parent / link
        for path in tmp_path.rglob("*.ipynb")
        for link in re.findall(r"\]\((?!http|#)([^)#]+)", path.read_text("utf-8"))
    ]
    assert len(links) > 20
    assert [link for link in links if not link.exists()] == []
    main(["notebooks", str(tmp_path)])
    assert "differs" not in capsys.readouterr().out


def test_a_copy_names_the_extra_that_opens_it(tmp_path, capsys, monkeypatch):
    monkeypatch.setitem(sys.modules, "jupyterlab", None)
    assert main(["notebooks", str(tmp_path)]) == 0
    assert 'pip install "gdiv[study]"' in capsys.readouterr().out


def test_an_unknown_name_is_reported_with_the_keys(small_world, tmp_path, capsys):
    (small_world.folder / "photon").write_text('{"type": "FeatureCollection", "features": []}')
    assert main(["run", "mont-blanc", "-o", str(tmp_path / "run")]) == 1
    message = capsys.readouterr().err
    assert "'mont-blanc'" in message and "jakobshavn" in message
    assert not (tmp_path / "run").exists()
