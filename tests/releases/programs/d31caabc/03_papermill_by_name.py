"""docs/rerun.md: notebooks run by papermill for a name, and refuse a result of other years."""

import contextlib
import os
import tempfile
from pathlib import Path

import _archive
import papermill
from _archive import NAME, Archive, write_archive
from _command import command
from _synthetic import write_scenes

import gdiv

_archive.CLASS = 5  # bare ground


def run(number, **parameters):
    (notebook,) = Path("mine").glob(f"{number}_*.ipynb")
    common = {"glacier": NAME, "profile": "smoke", "workspace": "study"}
    papermill.execute_notebook(notebook, "out.ipynb", common | parameters, progress_bar=False)
    return gdiv.open_study(**common)


with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    Path("mine").mkdir()
    (edited := Path("mine/09_other_glaciers.ipynb")).write_text("my version")
    command("notebooks mine")
    assert edited.read_text() == "my version" and Path("mine/tutorials/any_glacier.ipynb").exists()

    write_archive(*write_scenes("scenes", 96, half_width=24, standing=0.2))
    with Archive() as archive:
        archive.write_catalog()
        os.environ["GDIV_CATALOG"] = str(Path("archive.yaml").resolve())
        run("01", years="2019 2021", season="07-01 08-31")
        assert archive.files_read()
        study = run("02", registration=True)
        assert (
            study.open("cube").sizes["scene"] == 6
            and study.with_settings("pairs").profile.chain.registration
        )
        assert not archive.files_read(), "the scenes are downloaded once"

        assert len(run("01", years=[2020, 2021], season="07-01 08-31").open("scenes")) == 4
        try:
            run("03", filter=None, matchers="none")
        except papermill.PapermillExecutionError as error:
            assert "02" in error.evalue, "it names the notebook to repeat"
            print(error.evalue)
        else:
            raise AssertionError("pairs of other years were accepted")
