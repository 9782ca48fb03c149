"""Locations of files in a checkout and in an installed wheel."""

import re

import pytest
from places import ROOT

from gdiv.base import installation

NAMES = {
    "data_catalog.yaml": "data_catalog.yaml",
    "notebooks": "notebooks",
    "published": "results/published",
}


@pytest.mark.parametrize("name", NAMES)
def test_a_checkout_contains_its_files(name):
    assert installation.checkout() == ROOT
    path = installation.shipped_path(name)
    assert path == ROOT / NAMES[name]
    assert path.exists()


@pytest.mark.parametrize("name", NAMES)
def test_a_wheel_contains_its_files_in_the_package(name, tmp_path, monkeypatch):
    package = tmp_path / "site-packages" / "gdiv"
    monkeypatch.setattr(installation, "PACKAGE", package)
    assert installation.checkout() is None
    assert installation.shipped_path(name) == package / name


def test_the_code_hash_depends_only_on_modules(tmp_path, monkeypatch):
    monkeypatch.setattr(installation, "PACKAGE", tmp_path)
    hashes = []
    for name, content in (("a.py", "1"), ("a.py", "2"), ("b.md", "1"), ("results.json", "1")):
        (tmp_path / name).write_text(content)
        hashes.append(installation.code_hash.__wrapped__())
    assert hashes[0] != hashes[1] == hashes[2] == hashes[3]
    assert all(re.fullmatch("[0-9a-f]{16}", code) for code in hashes)
