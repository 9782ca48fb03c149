"""Damaged results are detected."""

import json
import shutil

import dask.array as da
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from damage import DAMAGES, damaged, one_of_each_kind

from gdiv.base.errors import StudyError
from gdiv.command import main
from gdiv.study import claims
from gdiv.study.opening import open_study
from gdiv.study.stored.results import (
    check_run,
    describe_damage,
    find_damage,
    measure_size,
    recorded_sizes,
)
from gdiv.study.stored.run_record import RECORD, check_record
from gdiv.study.stored.writing import write_dataset


@pytest.fixture
def store(tmp_path):
    """A stored displacement of four pairs."""
    values = da.random.default_rng(0).normal(size=(4, 40, 40), chunks=(1, 40, 40))
    coords = {"pair": range(4), "y": np.arange(40.0), "x": np.arange(40.0)}
    data = xr.Dataset({"u": (("pair", "y", "x"), values)}, coords)
    write_dataset(data, tmp_path / "labels.zarr", 32632)
    return tmp_path / "labels.zarr"


def chunks(store):
    """Files of the chunks of a store."""
    return sorted(file for file in (store / "u" / "c").rglob("*") if file.is_file())


def test_a_lost_chunk_is_detected(store):
    recorded = measure_size(store)
    assert describe_damage(store, recorded) == ""
    chunks(store)[1].unlink()
    assert (
        describe_damage(store, recorded)
        == f"it has {recorded[0] - 1} files instead of {recorded[0]}"
    )
    shutil.rmtree(store)
    assert describe_damage(store, recorded) == "it is missing"


def test_flipped_bits_are_found_when_a_chunk_is_read(store):
    """Bits are flipped in every chunk, at several positions."""
    found = 0
    for chunk in chunks(store):
        content = chunk.read_bytes()
        for place in np.linspace(8, len(content) - 1, 10).astype(int):
            broken = bytearray(content)
            broken[place] ^= 1
            chunk.write_bytes(bytes(broken))
            with pytest.raises(Exception):  # noqa: B017  (of the codec, by the place)
                xr.open_zarr(store, consolidated=False).u.load()
            found += 1
        chunk.write_bytes(content)
    assert found == 40
    assert np.isfinite(xr.open_zarr(store, consolidated=False).u).all()


@pytest.mark.parametrize("text", ["a,b\n1,2\n", "a,b\n1,3\n3,4\n"])
def test_a_truncated_or_changed_table_is_detected(text, tmp_path):
    path = tmp_path / "pairs.csv"
    path.write_text("a,b\n1,2\n3,4\n")
    recorded = measure_size(path)
    path.write_text(text)
    assert describe_damage(path, recorded)


def test_a_damaged_result_is_named_with_the_notebook_that_makes_it(tmp_path):
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    table = pd.DataFrame({"method": ["stack"], "rmse": [1.0], "misfit": [1.0]})
    study.save("recipe-scores", table)
    path = study.path("recipe-scores")
    record = {"06": {"measures": {f"data/{path.name}": measure_size(path)}}}
    (tmp_path / RECORD).write_text(json.dumps(record))
    assert f"data/{path.name}" in recorded_sizes(tmp_path)
    assert len(study.open("recipe-scores")) == 1
    path.write_text(path.read_text()[:10])
    with pytest.raises(
        StudyError, match=r"'recipe-scores' is damaged: it has 10 bytes .* --only 06"
    ):
        study.open("recipe-scores")
    study.save("recipe-scores", pd.concat([table, table]))
    assert len(study.open("recipe-scores")) == 2, "a result saved by hand is not damaged"


def test_damaged_claims_are_named_with_a_remedy(tmp_path):
    (tmp_path / "claims.json").write_text('{"mosaic.rmse": {"val')
    with pytest.raises(StudyError, match=r"claims.json is damaged .*remove it and run.json"):
        claims.read_claims(tmp_path)


def test_a_run_of_format_1_is_checked_chunk_by_chunk(store, tmp_path, capsys):
    files_and_bytes = measure_size(store)[:2]
    (tmp_path / RECORD).write_text(json.dumps({"03": {"measures": {store.name: files_and_bytes}}}))
    arguments = ["check", "synthetic", "--workspace", str(tmp_path)]
    assert main(arguments) == main(["check", str(tmp_path)]) == 0
    assert capsys.readouterr().out.count("1 results in") == 2
    chunk = chunks(store)[2]
    broken = bytearray(chunk.read_bytes())
    broken[len(broken) // 2] ^= 1
    chunk.write_bytes(bytes(broken))
    assert main(arguments) == 1
    assert "labels.zarr: a chunk cannot be read" in capsys.readouterr().err
    assert find_damage(tmp_path, recorded_sizes(tmp_path)), "the next run sees it without reading"


def test_changed_metadata_is_found_when_a_dataset_is_opened(tmp_path):
    study = open_study("synthetic", "smoke", workspace=str(tmp_path))
    coords = {"y": [1.0, 0.0], "x": [0.0, 1.0]}
    study.save("mine", xr.Dataset({"u": (("y", "x"), np.eye(2))}, coords, {"spacing": 10}))
    root = study.path("mine") / "zarr.json"
    (root.parent / "u" / "pam.aux.xml").write_text("GDAL leaves this when it reads the store")
    assert study.open("mine").spacing == 10
    root.write_text(root.read_text().replace('"spacing": 10', '"spacing": 30'))
    with pytest.raises(StudyError, match="'mine' is damaged: its content has changed; save it"):
        study.open("mine")
    assert "no notebook made it" in check_run(tmp_path)["data/mine.zarr"]
    shutil.rmtree(root.parent)
    assert not any(check_run(tmp_path).values()), "the user may remove a result of their own"


@pytest.mark.timeout(3600)
def test_damage_to_every_kind_of_file_of_a_run_is_found(smoke):
    recorded = recorded_sizes(smoke)
    files = [path for path in smoke.rglob("*") if path.is_file() and path.name != "run.lock"]
    kinds = one_of_each_kind([path for path in files if "replaced" not in path.parts], smoke)
    assert len(kinds) >= 20 and not any(check_run(smoke).values())
    for path in files:
        name = path.relative_to(smoke)
        owners = [each for each in recorded if name.is_relative_to(each)]
        assert owners or name.parts[0] in (*check_record(smoke), "replaced"), f"{name} is uncovered"
        for damage in DAMAGES if path in kinds else ():
            with damaged(path, damage):
                found = find_damage(smoke, {each: recorded[each] for each in owners})
                assert found or check_record(smoke)[path.name], (name, damage.__name__)


def test_clean_removes_runs_and_nothing_beside_them(tmp_path, capsys):
    """A folder with a run in it is no region, unless `gdiv region` has planned it."""
    (tmp_path / "thesis.txt").touch()
    for name in ("a", "b"):
        (tmp_path / name).mkdir()
        (tmp_path / name / RECORD).write_text("{}")
    assert main(["clean", str(tmp_path)]) == 1
    assert "glacier" in capsys.readouterr().err and (tmp_path / "a").exists()
    (tmp_path / "plan.csv").touch()
    assert main(["clean", str(tmp_path)]) == 0
    assert {path.name for path in tmp_path.iterdir()} == {"thesis.txt", "plan.csv"}
