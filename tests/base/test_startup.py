"""Importing gdiv leaves the environment alone, and its other effects can be switched off."""

import os
import subprocess
import sys

import pytest

PROJECTIONS = """
import os
before = dict(os.environ)
import gdiv
assert dict(os.environ) == before

from concurrent.futures import ThreadPoolExecutor
import rasterio

def read_projection():
    with rasterio.Env():  # which sets the path of the database again
        return rasterio.crs.CRS.from_epsg(32632).to_epsg()

assert rasterio.crs.CRS.from_epsg(32633)
assert read_projection() == ThreadPoolExecutor(1).submit(read_projection).result() == 32632
"""


def run(code, **variables):
    """Run code in a process of its own, without settings of OpenMP's waiting."""
    inherited = {name: value for name, value in os.environ.items() if "OMP_" not in name}
    command = [sys.executable, "-c", code]
    return subprocess.run(command, env=inherited | variables, capture_output=True, text=True)


@pytest.mark.parametrize("name", ["PROJ_DATA", "PROJ_LIB"])
def test_projections_are_found_whatever_another_installation_of_proj_has_set(name, tmp_path):
    (tmp_path / "proj.db").touch()
    done = run(PROJECTIONS, **{name: str(tmp_path)})
    assert done.returncode == 0, done.stderr


def test_the_switch_leaves_rasterio_as_it_is(tmp_path):
    (tmp_path / "proj.db").touch()
    done = run(PROJECTIONS, PROJ_DATA=str(tmp_path), GDIV_PREPARE_PROCESS="0")
    assert "CRSError" in done.stderr


@pytest.mark.skipif(sys.platform != "linux", reason="only GNU's OpenMP is adjusted")
def test_idle_threads_of_pytorch_sleep():
    shown = run("import gdiv, torch", OMP_DISPLAY_ENV="verbose").stderr
    assert shown.count("GOMP_SPINCOUNT = '1000'") == shown.count("GOMP_SPINCOUNT") == 1
