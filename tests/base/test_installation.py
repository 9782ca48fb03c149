"""Importing gdiv changes the process only where a library would fail."""

import os
import re
import subprocess
import sys

import pytest

from gdiv.base import installation

PROJECTIONS = """
import subprocess, sys
{first}
import gdiv

from concurrent.futures import ThreadPoolExecutor
import rasterio

def read_projection():
    with rasterio.Env():  # which sets the path of the database again
        return rasterio.crs.CRS.from_epsg(32632).to_epsg()

assert rasterio.crs.CRS.from_epsg(32633)
assert read_projection() == ThreadPoolExecutor(1).submit(read_projection).result() == 32632
subprocess.run([sys.executable, "-c", "import os; print(os.environ['{name}'])"], check=True)
"""

UNTOUCHED = """
import gc, os, sys
before, touched = dict(os.environ), []
sys.addaudithook(lambda event, of: event == "ctypes.dlsym" and touched.append(of[1]))
gc.freeze = gc.set_threshold = None
import gdiv
assert dict(os.environ) == before
import cv2, rasterio, threadpoolctl  # these libraries set variables of their own
before = dict(os.environ)
import gdiv.command
assert gc.isenabled() and dict(os.environ) == before
assert not {"mallopt", "omp_get_max_threads"} & set(touched)
"""

CAPPED = """
import resource
resource.setrlimit(resource.RLIMIT_AS, (8 << 30, 8 << 30))
import gdiv, psutil, pyarrow
before = psutil.Process().memory_info().vms
pyarrow.array(range(1000))
assert psutil.Process().memory_info().vms - before < 200e6
"""


def run(code, **variables):
    inherited = {name: value for name, value in os.environ.items() if "PROJ_" not in name}
    command = [sys.executable, "-c", code]
    return subprocess.run(command, env=inherited | variables, capture_output=True, text=True)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "first"), [("PROJ_DATA", ""), ("PROJ_LIB", "import rasterio")])
def test_projections_are_found_whatever_another_program_has_set(name, first, tmp_path):
    (tmp_path / "proj.db").touch()
    done = run(PROJECTIONS.format(name=name, first=first), **{name: str(tmp_path)})
    assert done.returncode == 0, done.stderr
    assert done.stdout.strip() == str(tmp_path), "other programs keep their setting"


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="other systems do not cap addresses")
def test_arrow_does_not_use_up_the_addresses_of_a_batch_job():
    done = run(CAPPED)
    assert done.returncode == 0, done.stderr


@pytest.mark.slow
def test_the_import_touches_neither_the_allocator_nor_threads_nor_the_environment():
    done = run(UNTOUCHED)
    assert done.returncode == 0, done.stderr


def test_the_code_hash_depends_only_on_modules(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "PACKAGE", tmp_path)
    hashes = []
    for name, content in (("a.py", "1"), ("a.py", "2"), ("b.md", "1"), ("results.json", "1")):
        (tmp_path / name).write_text(content)
        hashes.append(installation.code_hash.__wrapped__())
    assert hashes[0] != hashes[1] == hashes[2] == hashes[3]
    assert all(re.fullmatch("[0-9a-f]{16}", code) for code in hashes)
