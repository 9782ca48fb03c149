"""Maps that exceed the memory are made chunk by chunk, with the same values; all synthetic."""

import gc

import numpy as np
import pytest
import xarray as xr
from two_layers import make_cube

from gdiv.velocity import joint
from gdiv.velocity.joint import registered
from gdiv.velocity.joint.chunks import choose_sides

pytestmark = [pytest.mark.push, pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]


@pytest.fixture(scope="module")
def cube():
    cube = make_cube(60, 1.0, masked=False, second=1, width=301, later=1.3)
    return cube.assign(elevation=(cube.y * 0 - cube.x / 10).transpose("y", "x"))


@pytest.fixture(scope="module")
def frames(cube):
    return joint.prepare_frames(cube).compute()


def assess(frames, **options):
    years = {year: joint.label_frames(each) for year, each in joint.split_years(frames).items()}
    return joint.assess_motion(frames, joint.label_frames(frames), years=years, **options)


def test_a_lazy_velocity_equals_the_one_in_memory(frames):
    whole, lazy = assess(frames), assess(frames, chunks=80)
    assert not whole.chunks
    assert lazy.annual_vx.data.npartitions == 8
    xr.testing.assert_allclose(lazy.compute(), whole, atol=0.01)
    assert lazy.attrs == whole.attrs
    assert dict(lazy.dtypes) == dict(whole.dtypes)


def test_large_scenes_wait_on_disk_only_as_long_as_their_frames(
    cube, frames, monkeypatch, tmp_path
):
    monkeypatch.setattr(registered, "KEPT", 0)
    monkeypatch.setattr(registered, "SCENE_CHUNK", 128)
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    lazy = joint.prepare_frames(cube)
    assert list(tmp_path.iterdir())
    xr.testing.assert_allclose(lazy.compute(), frames, atol=0.02)
    del lazy
    gc.collect()
    assert not list(tmp_path.iterdir())


def test_a_cluster_keeps_large_scenes_and_assesses_them(cube, frames, monkeypatch):
    from distributed import Client

    monkeypatch.setattr(registered, "KEPT", 0)
    with Client(n_workers=2, threads_per_worker=1, dashboard_address=None, host="127.0.0.1"):
        velocity = assess(joint.prepare_frames(cube), chunks=160).compute()
    np.testing.assert_allclose(velocity.vx, assess(frames).vx, atol=0.05)


def test_chunks_shrink_as_scenes_are_added(frames):
    wide = frames.chunk().isel(x=np.zeros(3000, int), y=np.zeros(3000, int))
    many = wide.isel(acquisition=np.zeros(100, int))
    assert choose_sides(wide, 5)[0] > choose_sides(many, 5)[0] > 0
    assert choose_sides(wide.isel(y=slice(1100)), 5)[0] == 1100, "a strip needs fewer halos"
