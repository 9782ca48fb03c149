"""Programs that were written against each release still run. Never adapt one to a change."""

import gc
import os
import runpy
import sys
from unittest import mock

import pytest
from places import ROOT

from gdiv.study.published import published_picture

pytestmark = pytest.mark.push

FOLDER = ROOT / "tests" / "releases" / "programs"
PROGRAMS = sorted(path.relative_to(FOLDER).as_posix() for path in FOLDER.glob("*/*.py"))


@pytest.mark.run
@pytest.mark.filterwarnings("ignore")  # old names warn, and programs leave files open
@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_of_a_release_runs(name, monkeypatch, blank_pictures):
    monkeypatch.syspath_prepend(FOLDER)
    for helper in FOLDER.glob("_*.py"):  # a program may have changed their constants
        sys.modules.pop(helper.stem, None)
    with mock.patch.dict(os.environ):
        # Each asserts its own results. As __main__, it would run again in the workers of a region.
        runpy.run_path(str(FOLDER / name))
    gc.collect()  # closes those files now, and not in another test


@pytest.mark.filterwarnings("ignore:.*no longer drawn")
@pytest.mark.parametrize(
    "name",
    ["mosaic", "site", "tiles", "stakes", "profile", "hard-case-narrow", "speed", "figure-3"],
)
def test_a_retired_picture_can_be_read(name):
    assert published_picture(name).read_bytes().startswith(b"\x89PNG")
