"""A stack resumes from its stored blocks, and a single block runs on a cluster."""

import shutil

import pytest
import xarray as xr
from two_layers import make_cube

import gdiv
from gdiv.stack import blocks, checkpoints


def solve(cube, folder, max_speed=80):
    return gdiv.velocity_from_stack(cube, max_speed=max_speed, checkpoints=folder)


@pytest.fixture(scope="module")
def first_run(tmp_path_factory):
    folder = tmp_path_factory.mktemp("blocks")
    return folder, solve(make_cube(), folder)


@pytest.fixture
def folder(first_run, tmp_path, monkeypatch):
    """A copy of the stored blocks; any further solving raises an error."""

    def refuse(*_):
        raise InterruptedError

    monkeypatch.setattr(blocks, "solve_block", refuse)
    return shutil.copytree(first_run[0], tmp_path / "blocks")


def test_a_stored_block_gives_the_same_product(first_run, folder):
    xr.testing.assert_identical(solve(make_cube(), folder), first_run[1])


@pytest.mark.slow
@pytest.mark.parametrize("change", ["pixel", "mask", "option", "code", "cut", "damage"])
def test_a_block_is_solved_again_after_a_change(folder, monkeypatch, change):
    cube = make_cube().copy(deep=True)
    middle = {axis: cube.sizes[axis] // 2 for axis in "xy"}
    (path,) = folder.iterdir()
    content = path.read_bytes()
    if change == "pixel":
        cube.reflectance[middle] *= 1.01
    elif change == "mask":
        cube.glacier[middle] = False
    elif change == "code":
        monkeypatch.setattr(checkpoints, "hash_code", lambda: "other")
    elif change == "cut":
        path.write_bytes(content[:1000])
    elif change == "damage":
        path.write_bytes(content.replace(b"\1" * 8, b"\0" * 8, 1))
    with pytest.raises(InterruptedError):
        solve(cube, folder, 90 if change == "option" else 80)


def test_only_blocks_are_removed(folder):
    (folder / "own.npz").touch()
    checkpoints.remove_blocks(folder)
    assert [path.name for path in folder.iterdir()] == ["own.npz"]


@pytest.mark.slow
def test_a_single_block_is_solved_on_a_worker(first_run, folder):
    from distributed import Client

    with Client(n_workers=1, threads_per_worker=1, dashboard_address=None):
        velocity = solve(make_cube().chunk(), folder / "new")
    xr.testing.assert_allclose(velocity, first_run[1])
    assert checkpoints.list_blocks(folder / "new").keys() == checkpoints.list_blocks(folder).keys()
