"""What Windows and macOS do to files, imitated."""

from pathlib import Path

from gdiv.base.files import read_record
from gdiv.base.hashes import measure
from gdiv.base.safe_writing import write_json


def test_a_refused_renaming_is_repeated(tmp_path, monkeypatch):
    def refuse_once(*_):
        monkeypatch.undo()
        raise PermissionError

    monkeypatch.setattr(Path, "replace", refuse_once)
    write_json(tmp_path / "a.json", {"a": 1})
    assert read_record(tmp_path / "a.json") == {"a": 1}


def test_files_of_the_system_do_not_damage_a_store(tmp_path):
    (tmp_path / ".zattrs").write_text("{}")
    before = measure(tmp_path)
    for name in ("._.zattrs", "desktop.ini"):
        (tmp_path / name).write_text("x")
    assert measure(tmp_path) == before
