"""Importing gdiv leaves the memory alone, sets one variable only, and has a switch."""

import os
import subprocess
import sys

import pytest

from gdiv.base.startup import VARIABLES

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
# Of the third block of 50 MB, count the pages that the system had to provide.
COUNT_PAGES = """
import resource
import gdiv

gdiv.base.startup.prepare_process()
for _ in range(3):
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    block = b"x" * (50 * 2**20)
    pages = resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before
    del block
print(gdiv.base.startup.reuse_freed_memory(), pages)
"""


def run(code, **variables):
    """Run code in a process of its own, without settings of OpenMP's waiting."""
    inherited = {name: value for name, value in os.environ.items() if "OMP_" not in name}
    command = [sys.executable, "-c", code]
    return subprocess.run(command, env=inherited | variables, capture_output=True, text=True)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["PROJ_DATA", "PROJ_LIB"])
def test_projections_are_found_whatever_another_installation_of_proj_has_set(name, tmp_path):
    (tmp_path / "proj.db").touch()
    done = run(PROJECTIONS, **{name: str(tmp_path)})
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
def test_the_switch_leaves_rasterio_as_it_is(tmp_path):
    (tmp_path / "proj.db").touch()
    done = run(PROJECTIONS, PROJ_DATA=str(tmp_path), GDIV_PREPARE_PROCESS="0")
    assert "CRSError" in done.stderr


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only GNU's OpenMP is adjusted")
def test_idle_threads_of_pytorch_sleep():
    shown = run("import gdiv, torch", OMP_DISPLAY_ENV="verbose").stderr
    assert shown.count("GOMP_SPINCOUNT = '1000'") == shown.count("GOMP_SPINCOUNT") == 1


def measure_reuse(**environment):
    """Whether the setting can be made, and the pages provided for a block that was free."""
    chosen = {*VARIABLES, "GLIBC_TUNABLES"}
    inherited = {name: text for name, text in os.environ.items() if name not in chosen}
    command = [sys.executable, "-c", COUNT_PAGES]
    made, pages = subprocess.check_output(command, env=inherited | environment, text=True).split()
    return made == "True", int(pages)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows does not count pages")
def test_a_freed_block_is_reused_where_the_library_allows_it():
    made, pages = measure_reuse()
    if not made:
        pytest.skip("the C library does not have the setting")
    assert pages < 100


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="Windows does not count pages")
@pytest.mark.parametrize("name", VARIABLES)
def test_an_environment_setting_is_kept(name):
    assert not measure_reuse(**{name: "1048576"})[0]


@pytest.mark.slow
def test_the_import_touches_neither_the_allocator_nor_the_collector():
    code = """
import gc, sys
touched = []
sys.addaudithook(lambda event, of: event == "ctypes.dlsym" and touched.append(of[1]))
gc.freeze = gc.set_threshold = None
import gdiv, gdiv.command
assert gc.isenabled()
assert "mallopt" not in touched
"""
    done = run(code)
    assert done.returncode == 0, done.stderr
