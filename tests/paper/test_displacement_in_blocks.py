"""Pairs matched in blocks give the same result as whole pairs."""

import numpy as np
import pytest
import xarray as xr
from scipy import ndimage
from velocity_fields import make_pair_table

from gdiv.catalog import Chain
from gdiv.paper import displacement, solve_horn_schunck
from gdiv.paper.displacement import block_windows
from gdiv.paper.procedure import _match_quickly as match_quickly
from gdiv.pixels.textures import fractal_texture

REGISTERED = Chain(registration=True)
SIZE = 600
PAIRS = make_pair_table(0.4, -0.3)


@pytest.fixture(scope="module")
def scene():
    """Cube of two images: ice moves up to 4 px between stable walls, and a common shift."""
    spline = ndimage.spline_filter(fractal_texture(1024, 1.4, 5), mode="grid-wrap")
    rows, columns = np.indices((SIZE, SIZE)).astype(float)
    u = 4 * np.exp(-(((rows - SIZE / 2) / 90) ** 2))

    def image(right, down):
        places = np.stack([rows - down, columns - right])
        return ndimage.map_coordinates(spline, places, order=3, mode="grid-wrap", prefilter=False)

    rng = np.random.default_rng(0)
    images = np.stack([image(0, 0), image(u + 0.4, -0.3)]) + rng.normal(0, 0.05, (2, SIZE, SIZE))
    images[0, :30, 200:260] = np.nan
    axes = ("scene", "y", "x")
    data = xr.Dataset(
        {
            "reflectance": (axes, images.astype(np.float32)),
        },
        coords={
            "scene": np.array(["a", "b"], dtype=np.dtypes.StringDType()),
            "y": -10.0 * np.arange(SIZE),
            "x": 10.0 * np.arange(SIZE),
        },
        attrs={"spacing": 10.0},
    )
    return data.chunk(scene=1, y=256, x=256), u, np.abs(rows - SIZE / 2) > 200


@pytest.fixture
def small_blocks(monkeypatch):
    monkeypatch.setattr(displacement, "LARGE", SIZE * SIZE - 1)
    monkeypatch.setattr(displacement, "BLOCK", 256)


def find_no_motion(reference, secondary):
    return np.zeros((2, *reference.shape), np.float32)


@pytest.mark.slow
@pytest.mark.parametrize(("solve", "alike"), [(solve_horn_schunck, 0.05), (match_quickly, 0.1)])
def test_blocks_give_the_displacement_of_the_whole_pair(solve, alike, scene, small_blocks):
    """99 % of the pixels agree."""
    data, u, _ = scene
    blocks = displacement.match_pairs(data, PAIRS, REGISTERED, solve)
    assert len(blocks.chunks["y"]) == 2
    blocks = blocks.compute()
    displacement.LARGE = SIZE * SIZE
    whole = displacement.match_pairs(data, PAIRS, REGISTERED, solve)
    assert len(whole.chunks["y"]) == 1
    whole = whole.compute()
    assert set(blocks.data_vars) == set(whole.data_vars) and blocks.attrs == whole.attrs
    for name in ("u", "v", "quality"):
        difference = np.abs(blocks[name] - whole[name]).values
        assert np.nanpercentile(difference, 99) < alike, name
        assert np.isfinite(blocks[name]).mean() == pytest.approx(
            float(np.isfinite(whole[name]).mean()), abs=2e-3
        )
    trusted = blocks.quality[0].values > 0.5
    assert np.median(np.abs(blocks.u[0].values - u)[trusted]) < 0.1


def test_a_block_reads_only_the_chunks_of_its_window(scene, small_blocks):
    data, *_ = scene
    read = []

    def record(chunk, block_id):
        read.append(block_id[1:])
        return chunk

    images = data.reflectance.data
    watched = data.reflectance.copy(data=images.map_blocks(record, meta=images._meta))
    lazy = displacement.match_pairs(
        data.assign(reflectance=watched), PAIRS, REGISTERED, find_no_motion
    )
    lazy.u[0, :256, :256].compute()
    assert set(read) == {(0, 0), (0, 1), (1, 0), (1, 1)}, "of 3 x 3 chunks"


@pytest.mark.parametrize("shape", [(64, 64), (100, 65), (30, 200)])
def test_blocks_cover_each_pixel_once(shape):
    covered = np.zeros(shape, int)
    for window in block_windows(shape, block=32, halo=8):
        covered[window.inner] += 1
    assert (covered == 1).all()


def test_the_kept_part_of_a_window_is_its_block():
    image = np.arange(100 * 70).reshape(100, 70)
    for window in block_windows(image.shape, block=32, halo=8):
        assert np.array_equal(image[window.outer][window.kept], image[window.inner])


def test_halos_end_at_the_frame():
    first, *_, last = block_windows((96, 96), block=32, halo=8)
    assert first.outer == (slice(0, 40), slice(0, 40))
    assert last.outer == (slice(56, 96), slice(56, 96))


def test_short_remainders_extend_the_last_block():
    for side, ends in {70: [32, 70], 79: [32, 79], 80: [32, 64, 80], 10: [10]}.items():
        assert [window.inner[0].stop for window in block_windows((side,), 32, 8)] == ends
