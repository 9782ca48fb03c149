"""Image operations on tensors equal those on arrays."""

import numpy as np
import pytest
import torch
from texture_pairs import sample_at

from gdiv.pixels import contrast, sampling, tensors
from gdiv.pixels.textures import fractal_texture

SIDE = 96
#: Pixels that a Gaussian of the default width of 5 pixels, cut off at 3, reaches from the edge.
REACH = 16


@pytest.fixture
def image():
    return 500 * fractal_texture(128, 1.3, 3)[:SIDE, :SIDE] + 3000


def to_batch(array):
    return torch.from_numpy(array)[None]


def test_pixel_grids_are_equal():
    grid = tensors.pixel_grid(3, 5)[0].numpy()
    assert np.array_equal(grid, sampling.pixel_grid((3, 5)))


def test_sampling_is_equal_within_the_frame(image):
    points = np.random.default_rng(1).uniform(0, SIDE - 1, (2, 40, 40)).astype(np.float32)
    ours = tensors.sample(to_batch(image[None]), to_batch(points))[0, 0].numpy()
    expected = sample_at(image, points)
    # Positions are rounded to about 1e-5 pixels, times the largest step between pixels.
    assert np.abs(ours - expected).max() < 2e-5 * np.abs(np.diff(image)).max() + 1e-3


def test_sampling_gives_zero_beyond_the_frame(image):
    points = torch.tensor([[-1.5, SIDE + 0.5, 40.0], [40.0, 40.0, -7.0]]).view(1, 2, 1, 3)
    assert not tensors.sample(to_batch(image[None]), points).any()


def test_pixels_that_move_beyond_the_frame_or_have_no_flow_are_outside():
    flow = torch.ones(1, 2, 3, 3)
    flow[0, 0, 0, 0] = torch.nan
    assert tensors.stays_inside(flow)[0].tolist() == [[0, 1, 0], [1, 1, 0], [0, 0, 0]]
    assert tensors.stays_inside(-flow)[0].tolist() == [[0, 0, 0], [0, 1, 1], [0, 1, 1]]


def test_local_contrast_agrees_in_the_interior(image):
    image[40:50, 60:70] = np.nan
    ours = tensors.local_contrast(to_batch(image[None]), (5.0,))[0, 0].numpy()
    expected = contrast.local_contrast(image, 5.0)
    assert (ours[40:50, 60:70] == 0).all()
    interior = (slice(REACH, -REACH),) * 2
    difference = np.abs(ours - expected)[interior]
    assert np.nanmax(difference) < 0.05
    assert np.nanmean(difference) < 0.01


def test_wide_blurs_on_coarse_pixels_keep_the_mean():
    images = torch.ones(1, 2, 64, 64)
    assert tensors.blur(images, 3.0)[..., 24:40, 24:40].sub(1).abs().max() < 1e-5
    assert tensors.blur(images, 6.0)[..., 24:40, 24:40].sub(1).abs().max() < 1e-5
