"""Files are identified by what GDAL reads of them, and large ones are read once."""

import os
import sys

import pytest

from gdiv.base import hashes

STATISTICS = '<PAMDataset><Metadata><MDI key="STATISTICS_MEAN">3</MDI></Metadata></PAMDataset>'


@pytest.mark.parametrize(
    ("name", "beside", "text", "counts"),
    [
        ("ice.shp", "ICE.PRJ", "a", True),
        ("ice.shp", "ice.qml", "a", False),
        ("ice.gpkg", "ice.shp", "a", False),
        ("ice.gpkg", "ice.gpkg-wal", "", False),
        ("a.tif", "a.tfw", "a", True),
        ("a.tif", "a.tif.ovr", "a", False),
        ("a.tif", "a.tif.aux.xml", STATISTICS, False),
        ("a.tif", "a.tif.aux.xml", "<NoDataValue>0</NoDataValue>", True),
    ],
)
def test_only_the_parts_of_a_file_count(tmp_path, name, beside, text, counts):
    (tmp_path / name).write_text("content")
    alone = hashes.hash_with_parts(tmp_path / name)
    (tmp_path / beside).write_text(text)
    assert (hashes.hash_with_parts(tmp_path / name) != alone) == counts


def test_a_large_file_is_read_again_only_after_a_change(tmp_path, monkeypatch):
    reads, hash_file = [], hashes.hash_file
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(hashes, "hash_file", lambda path: reads.append(path) or hash_file(path))
    (path := tmp_path / "scene").write_bytes(b"a" * hashes.LARGE)
    while not any(tmp_path.rglob("*.json")):  # a file of this very moment may still change
        first = hashes.hash_once(path)
    reads.clear()
    assert hashes.hash_once(path) == first
    assert not reads

    before = path.stat()
    path.write_bytes(b"b" * hashes.LARGE)
    if sys.platform != "win32":  # which keeps no time of the last change
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert hashes.hash_once(path) != first
