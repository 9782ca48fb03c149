"""Stored results depend on the code of matchers outside gdiv."""

import importlib

from gdiv.flow.plugins import source_files, source_hash


def test_the_source_hash_depends_on_matchers_of_other_packages_only():
    assert source_hash(["dis", "raft"]) == source_hash([])
    assert source_hash(["phase-correlation"]) != source_hash([])


def test_new_weights_of_a_package_change_its_hash(tmp_path, monkeypatch):
    package = tmp_path / "with_weights"
    package.mkdir()
    (package / "__init__.py").write_text("")
    (package / "weights.bin").write_bytes(b"1")
    (package / "__pycache__").mkdir()
    (package / "__pycache__" / "kernel.nbi").write_bytes(b"cache of Numba")
    monkeypatch.syspath_prepend(tmp_path)
    importlib.import_module("with_weights")
    assert [path.name for path in source_files("with_weights")] == [
        "__init__.py",
        "weights.bin",
    ]
