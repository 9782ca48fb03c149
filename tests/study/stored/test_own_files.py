"""Only what gdiv has written counts as a result, and only that is removed or moved away."""

import pytest
from tiny_study import TinyStudy

import gdiv
from gdiv.base.files import hash_file
from gdiv.base.safe_writing import write_json
from gdiv.study.stored.cleaning import clean_run
from gdiv.study.stored.download import WRITTEN, list_downloaded
from gdiv.study.stored.page import FRONT_PAGE, PAGE_RESULT
from gdiv.study.stored.results import (
    _list_as_earlier,
    check_run,
    describe_damage,
    measure_size,
    update_size,
)

ADDED = [".ipynb_checkpoints/zarr-checkpoint.json", "Untitled.ipynb", "v/notes.txt", "v/c/0/0 copy"]


def write(folder, *names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(name)
    return folder


@pytest.mark.parametrize("added", ADDED)
@pytest.mark.parametrize(
    ("name", "own"),
    [
        ("a.zarr", ["zarr.json", "v/zarr.json", "v/c/0/0", "crs/c"]),
        ("b.zarr", [".zgroup", "v/.zarray", "v/0.1"]),
        ("twin", ["items.json", "synthetic-20200619/nir.tif", "truth.zarr/.zattrs"]),
        ("checkpoints", ["raft.safetensors", "joint.safetensors"]),
    ],
)
def test_an_added_file_is_no_damage_but_a_lost_one_is(name, own, added, tmp_path):
    folder = write(tmp_path / name, *own)
    measure = measure_size(folder)
    write(folder, added, "joint-replaced.safetensors")
    assert describe_damage(folder, measure) == ""
    assert describe_damage(folder, measure_size(folder, listing=_list_as_earlier)) == ""
    for each in own:
        (folder / each).unlink()
        assert "files instead of" in describe_damage(folder, measure)
        write(folder, each)


def test_cleaning_leaves_the_checkpoints_of_the_user(tmp_path):
    own = ["raft", "raft-2", "joint", "joint-replaced", "joint-replaced-2", "joint.12-34.part"]
    users = ["best", "joint-best", "raft-final"]
    write(tmp_path, *(f"checkpoints/{name}.safetensors" for name in own + users))
    assert clean_run(tmp_path) == [f"checkpoints/{name}.safetensors" for name in users]


@pytest.mark.parametrize(("is_hashed", "listed"), [(True, ["a.tif"]), (False, [])])
def test_a_download_is_known_only_by_its_hashes(is_hashed, listed, tmp_path):
    scenes = write(tmp_path / "scenes", "a.tif", "dem.tif")
    written = {file.name: hash_file(file) for file in scenes.iterdir()}
    write_json(tmp_path / "glacier.json", {WRITTEN: written} if is_hashed else {"request": {}})
    write(scenes, "mine.tif")
    (scenes / "dem.tif").write_text("edited")
    assert [file.name for file in list_downloaded(tmp_path)] == listed


@pytest.fixture
def tiny(tmp_path):
    """A finished study with a page that shows its labels and its stakes."""
    tiny = TinyStudy(tmp_path)
    tiny.run()
    with tiny.catalog():
        study = tiny.begin("11")
        study.open("joint-labels")
        study.stakes()
        study.save(PAGE_RESULT, {})
    write(tiny.folder, FRONT_PAGE)
    update_size(tiny.folder, FRONT_PAGE)
    return tiny


@pytest.mark.slow
@pytest.mark.push
def test_a_training_by_hand_does_not_damage_the_checkpoints(tiny):
    write(tiny.folder, "checkpoints/joint.safetensors")
    update_size(tiny.folder, "checkpoints")
    tiny.begin("04").checkpoint("joint").write_text("trained further")
    assert not any(check_run(tiny.folder).values())


@pytest.mark.slow
@pytest.mark.push
@pytest.mark.parametrize("change", ["stakes", "by hand", "only", "program"])
def test_the_page_moves_away_with_what_it_shows(change, tiny, capsys):
    tiny.by_hand("03")
    tiny.change("train_steps", 2)
    tiny.run()
    assert (tiny.folder / FRONT_PAGE).exists(), "nothing that it shows has changed"

    if change == "stakes":
        (tiny.folder / "stakes.csv").write_text("name,year,speed,lon,lat\nA,2021,9,6.94,45.94")
        tiny.by_hand("02")
    elif change == "program":
        with tiny.catalog():
            study = gdiv.open_study(**tiny.common)
            study.save("joint-labels", 2 * study.open("joint-labels").load())
    else:
        tiny.change("pixels", 2)
        tiny.by_hand("01") if change == "by hand" else tiny.run(only="01")
    assert not (tiny.folder / FRONT_PAGE).exists()
    assert len(list(tiny.folder.glob(f"replaced/*/{FRONT_PAGE}"))) == 1
    assert f"{FRONT_PAGE} is out of date" in capsys.readouterr().out
    assert not any(check_run(tiny.folder).values())
