"""Match all pairs of a cube, whole or in blocks."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from distributed import Client
from texture_pairs import move_texture
from velocity_fields import make_pair_table

from gdiv import solve_horn_schunck
from gdiv.catalog import Chain
from gdiv.paper.procedure import match_pairs
from gdiv.pixels.textures import fractal_texture

MODULE = match_pairs.__module__
REGISTERED = Chain(registration=True)


def make_cube(side):
    """Make two scenes; the second has moved 2 px to the right."""
    texture = fractal_texture(side, 1.2, seed=0)
    images = np.stack([texture, np.roll(texture, 2, 1)])
    coords = {"scene": ["a", "b"], "y": np.arange(side), "x": np.arange(side)}
    return xr.Dataset({"reflectance": (("scene", "y", "x"), images)}, coords, {"spacing": 10.0})


def test_each_pair_has_its_own_scenes_and_shift():
    table = pd.concat([make_pair_table(0.3, -0.2), make_pair_table(0, 0.5)])
    table = table.assign(reference=["a", "b"], secondary=["b", "a"])
    found = (
        match_pairs(make_cube(48), table, REGISTERED, solve_horn_schunck).load().median(("y", "x"))
    )
    assert found.u.values == pytest.approx([1.7, -2], abs=0.05)
    assert found.v.values == pytest.approx([0.2, -0.5], abs=0.05)


def test_a_displacement_keeps_the_grid_and_the_synthetic_mark():
    cube = make_cube(24).rio.write_crs(32632).assign_attrs(synthetic="true", written="today")
    scale = xr.full_like(cube.reflectance.isel(scene=0, drop=True), 1.1).chunk()
    cube = cube.assign_coords(map_scale=scale, orbit=("scene", [65, 108]))
    found = match_pairs(cube, make_pair_table(0, 0), REGISTERED, find_no_motion)
    assert list(found) == ["u", "v", "quality"] and "orbit" not in found.coords
    assert found.attrs == {
        "spacing": 10.0,
        "synthetic": "true",
        "chain": REGISTERED.model_dump_json(),
    }
    assert found.rio.crs == 32632
    assert found.map_scale.chunks is None, "a lazy coordinate would not be stored"


@pytest.mark.parametrize("large", [320**2, 0])
def test_only_the_pixels_within_a_mask_are_matched(monkeypatch, large):
    within = np.zeros((320, 320), bool)
    within[20:60, 230:290] = True
    shapes = []

    def solve(reference, secondary):
        shapes.append(reference.shape)
        return solve_horn_schunck(reference, secondary)

    monkeypatch.setattr(f"{MODULE}.LARGE", large)
    monkeypatch.setattr(f"{MODULE}.BLOCK", 160)
    arguments = make_cube(320), make_pair_table(0, 0), REGISTERED, solve
    found = match_pairs(*arguments, within).isel(pair=0).load()
    assert (found.u.notnull() == within).all() and (found.quality.values[~within] == 0).all()
    assert np.abs(found.u - 2).max() < 0.1
    assert shapes == [(124, 154)]
    with pytest.raises(ValueError, match="within has the shape"):
        match_pairs(*arguments, within[1:])


@pytest.mark.run
def test_labels_do_not_depend_on_chunks_or_workers():
    def label(**chunks):
        return match_pairs(make_cube(96).chunk(chunks), PAIRS, REGISTERED, solve_horn_schunck)

    expected = label(scene=1, y=64, x=50).compute(scheduler="threads", num_workers=2)
    with Client(n_workers=1, threads_per_worker=1, dashboard_address=None):
        xr.testing.assert_identical(label(scene=2).compute(), expected)


@pytest.mark.parametrize(("side", "pairs", "message"), [(8, 1, "12 pixels"), (24, 0, "no pair")])
def test_tiny_scenes_and_an_empty_table_are_refused(side, pairs, message):
    with pytest.raises(ValueError, match=message):
        match_pairs(make_cube(side), PAIRS[:pairs], REGISTERED, solve_horn_schunck)


SIZE = 600
PAIRS = make_pair_table(0.4, -0.3)


@pytest.fixture(scope="module")
def scene():
    """Cube of two images and their motion: the ice moves up to 4 px between stable walls."""
    rows = np.indices((SIZE, SIZE))[0]
    u = 4 * np.exp(-(((rows - SIZE / 2) / 90) ** 2))
    cube = make_cube(SIZE)
    cube.reflectance[:] = move_texture(np.stack([u + 0.4, 0 * u - 0.3]), size=SIZE)
    cube.reflectance[0, :30, 200:260] = np.nan
    return cube.chunk(scene=1, y=256, x=256), u


@pytest.fixture
def small_blocks(monkeypatch):
    monkeypatch.setattr(f"{MODULE}.LARGE", SIZE * SIZE - 1)
    monkeypatch.setattr(f"{MODULE}.BLOCK", 256)


def find_no_motion(reference, secondary):
    return np.zeros((2, *reference.shape), np.float32)


@pytest.mark.slow
def test_blocks_give_the_displacement_of_the_whole_pair(scene, small_blocks, monkeypatch):
    cube, u = scene
    blocks = match_pairs(cube, PAIRS, REGISTERED, solve_horn_schunck)
    monkeypatch.setattr(f"{MODULE}.LARGE", SIZE * SIZE)
    whole = match_pairs(cube, PAIRS, REGISTERED, solve_horn_schunck)
    assert (len(blocks.chunks["y"]), len(whole.chunks["y"])) == (2, 1)
    blocks, whole = blocks.to_dataarray().values, whole.to_dataarray().values
    assert (np.nanpercentile(abs(blocks - whole), 99, axis=(1, 2, 3)) < 0.05).all()
    assert np.mean(np.isnan(blocks) != np.isnan(whole)) < 2e-3
    assert np.nanmedian(abs(blocks[0, 0] - u)) < 0.1


def test_a_block_reads_only_the_chunks_of_its_window(scene, small_blocks):
    data, *_ = scene
    read = []

    def record(chunk, block_id):
        read.append(block_id[1:])
        return chunk

    images = data.reflectance.data
    watched = data.reflectance.copy(data=images.map_blocks(record, meta=images._meta))
    lazy = match_pairs(data.assign(reflectance=watched), PAIRS, REGISTERED, find_no_motion)
    lazy.u[0, :256, :256].compute()
    assert set(read) == {(0, 0), (0, 1), (1, 0), (1, 1)}, "of 3 x 3 chunks"
