"""Cut images into blocks with a halo, and predict block by block."""

import numpy as np
import pytest
from gdiv.flow.training.renderer import PairRenderer, fractal_textures

from gdiv.flow.blocks import block_spans, block_windows
from gdiv.flow.raft import checkpoints, prediction
from gdiv.flow.raft.prediction import predict_flow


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
    assert block_spans(70, 32) == [(0, 32), (32, 70)]
    assert block_spans(90, 32) == [(0, 32), (32, 64), (64, 90)]
    assert block_spans(10, 32) == [(0, 10)]


@pytest.mark.slow
def test_blocks_agree_with_the_whole_image(monkeypatch):
    # Use a pair that can be matched; otherwise every result would depend on all pixels.
    renderer = PairRenderer(fractal_textures(4, 5, 1024), 512, 5, seed=5, difficulty=0.3)
    pair, flow = renderer.samples(2)[1]
    network, _ = checkpoints.load_weights()
    whole = predict_flow(network, *pair[:, :500])
    assert np.nanmedian(np.hypot(*(whole - flow[:, :500]))) < 0.1
    monkeypatch.setattr(prediction, "BLOCK", 192)
    difference = np.hypot(*(whole - predict_flow(network, *pair[:, :500])))
    assert np.median(difference) < 0.001 and np.percentile(difference, 99) < 0.01
