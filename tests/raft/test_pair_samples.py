"""Cut, rotate and draw training samples."""

import numpy as np
import pytest
import torch
from texture_pairs import shift_texture

from gdiv.paper import solve_horn_schunck
from gdiv.raft import pair_tiles as tiles
from gdiv.raft.pair_samples import MovingSamples, Samples, rotate


def test_samples_are_a_pure_function_of_their_numbers():
    rng = np.random.default_rng(0)
    images = rng.normal(size=(2, 200, 200)).astype(np.float32)
    labels = rng.normal(size=(1, 2, 200, 200)).astype(np.float32)
    listed = tiles.list_tiles([(0, 1)], np.ones((200, 200), bool), 64, "random")
    samples = MovingSamples(images, [(0, 1)], labels, listed, 64, 3, reliable=labels[:, 0] > 0)
    pair, _ = samples[1]
    tile = listed[1]
    window = images[0, tile.row : tile.row + 64, tile.column : tile.column + 64]
    assert tile.turns == 1 and np.array_equal(pair[0], np.rot90(window))
    for alone, among in zip(samples.draw([3]), samples.draw([17, 3]), strict=True):
        assert torch.equal(alone[0], among[1]) and not torch.equal(alone[0], among[0])


def test_rotation_and_mirroring_of_images_rotate_the_vectors():
    pair = torch.from_numpy(np.stack(shift_texture(3, -2)))
    flow = torch.tensor([3.0, -2.0]).view(2, 1, 1).expand(pair.shape)
    for turns in range(4):
        for mirrored in (False, True):
            images, turned = rotate(pair, flow, turns, mirrored)
            found = np.median(solve_horn_schunck(*images.numpy()), axis=(1, 2))
            assert found == pytest.approx(turned[:, 0, 0].tolist(), abs=0.1)
    # A step to the right becomes a step up.
    assert rotate(pair, flow, 1)[1][:, 0, 0].tolist() == [-2, -3]


def test_samples_of_a_rotated_scene_are_rotated_samples():
    """Cutting, rotating and mirroring commute with a rotation of the scene."""
    rng = np.random.default_rng(1)
    images = torch.from_numpy(rng.normal(size=(2, 96, 96)).astype(np.float32))
    labels = torch.from_numpy(rng.normal(size=(2, 96, 96)).astype(np.float32))
    turned = rotate(images, labels, 1)
    whole = Samples(
        images.numpy(), [(0, 1)], labels[None].numpy(), [tiles.Tile(0, 10, 30, 2, "train")], 40
    )
    # A quarter turn takes row r, column c of a window to row 96 - 40 - c, column r.
    other = Samples(
        turned[0].numpy(),
        [(0, 1)],
        turned[1][None].numpy(),
        [tiles.Tile(0, 96 - 40 - 30, 10, 1, "train")],
        40,
    )
    for one, two in zip(whole[0], other[0], strict=True):
        assert np.array_equal(one, two)


def test_tiles_are_drawn_in_proportion_to_their_reliable_motion():
    labels = np.zeros((1, 2, 8, 24), np.float32)
    labels[0, 0] = np.repeat([1, 3, 9], 8)
    reliable = labels[:, 0] < 9
    windows = [tiles.Tile(0, 0, column, 0, "train") for column in (0, 8, 16)]
    arguments = (np.zeros((2, 8, 24), np.float32), [(0, 1)], labels, windows, 8)
    _, flows = MovingSamples(*arguments, reliable=reliable, mirror=False).draw(range(400))
    shares = [(flows[:, 0, 0, 0] == length).float().mean().item() for length in (1, 3, 9)]
    assert shares == pytest.approx([0.25, 0.75, 0], abs=0.06)
    _, flows = MovingSamples(*arguments, reliable=reliable).draw(range(20))
    assert flows.min() == -3 and flows.max() >= 3


def test_a_shifted_tile_has_the_label_of_its_images_and_one_mask():
    images = np.float32(shift_texture(3, -2))
    images[:, 40:44] = np.nan
    labels = np.ones((1, *images.shape), np.float32) * np.float32([3, -2])[:, None, None]
    windows = [tiles.Tile(0, 20, 20, turns, "train") for turns in range(4)]
    reliable = np.ones(labels[:, 0].shape, bool)
    samples = MovingSamples(images, [(0, 1)], labels, windows, 48, reliable=reliable, shifts=2)
    pairs, flows = (each.numpy() for each in samples.draw(range(24)))
    for (first, second), flow in zip(pairs, flows, strict=True):
        right, down = flow[:, 0, 0].astype(int)
        difference = (np.roll(second, (-down, -right), (0, 1)) - first)[8:-8, 8:-8]
        assert np.nanmax(abs(difference)) < 1e-4
        assert np.array_equal(np.isnan(first), np.isnan(second))
    assert len(np.unique(np.hypot(*flows[:, :, 0, 0].T))) > 5
