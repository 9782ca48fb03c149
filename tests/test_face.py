"""Public names: importable and listed in the API."""

import inspect
import re
import subprocess
import sys
from operator import attrgetter

import pytest
from numpydoc.docscrape import NumpyDocString
from places import ROOT

import gdiv

NAMES = [name for name in gdiv.__all__ if name != "__version__"]
NAMES += [f"figures.{name}" for name in gdiv.figures.__all__ if name not in NAMES]


def test_the_api_page_lists_public_names_once():
    page = (ROOT / "docs" / "api.rst").read_text(encoding="utf-8")
    listed = re.findall(r"^   ((?:figures\.)?\w+)$", page, re.M)
    assert sorted(listed) == sorted(NAMES)


def test_public_functions_explain_every_parameter():
    unexplained = []
    for name in NAMES:
        function = attrgetter(name)(gdiv)
        if inspect.isfunction(function):
            documented = NumpyDocString(inspect.getdoc(function))["Parameters"]
            names = {word for each in documented for word in re.findall(r"\w+", each.name)}
            unexplained += [
                (name, p) for p in inspect.signature(function).parameters.keys() - names
            ]
    assert unexplained == []


@pytest.mark.slow
@pytest.mark.parametrize("module", ["gdiv", "gdiv.command"])
def test_slow_packages_are_loaded_only_when_used(module):
    """Numba also creates its cache folder, in the current folder if the user has no home."""
    code = f"import sys, {module}; print(*{{'torch', 'matplotlib', 'numba'}} & set(sys.modules))"
    assert subprocess.check_output([sys.executable, "-c", code], text=True).strip() == ""


@pytest.mark.slow
def test_local_scenes_need_no_packages_of_archives_or_clusters():
    code = """import sys, dask.array, gdiv.command, gdiv.jobs.solving
from gdiv.base import parallel
assert parallel.load_in_task(dask.array.ones(2).sum()) == 2 and not parallel.has_cluster()
print(*{'stackstac', 'distributed', 'openpyxl', 'scipy.optimize'} & set(sys.modules))"""
    assert subprocess.check_output([sys.executable, "-c", code], text=True).strip() == ""
