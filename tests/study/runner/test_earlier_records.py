"""Single notebooks run in a copy of the studies that the last releases have stored."""

import shutil
import tarfile

import pytest
import rasterio
from real_sets import need_set

import gdiv
from gdiv.base.errors import StudyError
from gdiv.study import story
from gdiv.study.claims import read_claims
from gdiv.study.story import joint_completion
from gdiv.velocity import joint

pytestmark = [pytest.mark.slow, pytest.mark.push]
#: Folder of the study in the archive of each release.
STUDIES = {"d31caabc": "joint", "402dc880": "study"}


@pytest.fixture(params=STUDIES)
def stored(request, tmp_path, monkeypatch):
    """Parameters of the study."""
    release = request.param
    with tarfile.open(need_set(f"releases/stored-{release}.tar.gz")) as archive:
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(tmp_path)
    folder = tmp_path / f"stored-{release}"
    shutil.copytree(folder / STUDIES[release], tmp_path / "run", copy_function=shutil.copy)
    monkeypatch.setenv("GDIV_CATALOG", str(folder / "archive.yaml"))
    return {"glacier": "Straight", "profile": "smoke", "workspace": str(tmp_path / "run")}


def test_its_results_are_fresh_and_stay_so_when_notebooks_are_repeated(stored, tmp_path):
    before = story.begin_notebook("07", dict(stored)).open("mosaic-joint-raft").load()
    claims = read_claims(tmp_path / "run")
    for number in ("02", "01"):
        gdiv.run_study(**stored, only=number, parameters={"years": "2019 2021"})
        assert story.begin_notebook("07", dict(stored)).open("mosaic-joint-raft").equals(before)
    assert read_claims(tmp_path / "run").keys() == claims.keys()


def test_the_labels_of_its_years_are_added_when_a_missing_result_needs_them(stored):
    study = story.begin_notebook("07", dict(stored))
    assert not study.path("joint-year-labels").exists()
    frames, _, years = joint_completion._open_labelled(study)
    assert list(years.year) == list(joint.split_years(frames))


def test_pixels_that_were_edited_before_the_upgrade_are_noticed(stored, tmp_path):
    for path in tmp_path.glob("run/scenes/*2020*nir*.tif"):
        with rasterio.open(path, "r+") as file:
            file.write(file.read() // 2)
    with pytest.raises(StudyError, match="scenes changed; run notebook 01"):
        story.begin_notebook("07", stored).open("mosaic-joint-raft")
