"""Programs that were written against each release still run."""

import subprocess
import sys

import pytest
from places import ROOT, SHARED

from gdiv.study.published import published_picture

PROGRAMS = sorted((SHARED / "releases").glob("programs-*/[0-9]*.py"))


@pytest.mark.run
@pytest.mark.skipif(not PROGRAMS, reason="no programs beside this checkout (../shared/releases)")
@pytest.mark.parametrize("name", [f"{path.parent.name}/{path.name}" for path in PROGRAMS])
def test_a_program_of_a_release_runs(name):
    command = [sys.executable, "-B", SHARED / "releases" / name]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=900)
    assert done.returncode == 0, done.stderr


@pytest.mark.filterwarnings("ignore:.*no longer drawn")
@pytest.mark.parametrize("name", ["mosaic", "site", "tiles", "stakes", "profile"])
def test_a_retired_picture_can_be_read(name):
    assert published_picture(name).read_bytes().startswith(b"\x89PNG")
