"""Cut, rotate, mix and prewarp training samples."""

import numpy as np
import pytest
import torch
from small_networks import make_renderer
from texture_pairs import shift_texture

from gdiv.flow.matching import match_images
from gdiv.flow.training import tiles
from gdiv.flow.training.samples import (
    Mixture,
    MovingSamples,
    Samples,
    draw_prewarped,
    prewarp,
    remaining_flow,
    rotate,
)
from gdiv.images.sampling import compose_flows


def test_samples_are_repeatable_and_cover_all_tiles():
    rng = np.random.default_rng(0)
    images = rng.normal(size=(2, 200, 200)).astype(np.float32)
    labels = rng.normal(size=(1, 2, 200, 200)).astype(np.float32)
    listed = tiles.list_tiles([(0, 1)], np.ones((200, 200), bool), 64, "random")
    samples = Samples(images, [(0, 1)], labels, listed, 64, seed=3)
    pair, _ = samples[1]
    tile = listed[1]
    window = images[0, tile.row : tile.row + 64, tile.column : tile.column + 64]
    assert tile.turns == 1 and np.array_equal(pair[0], np.rot90(window))
    assert all(
        torch.equal(a, b) for a, b in zip(samples.draw([17, 3]), samples.draw([17, 3]), strict=True)
    )
    drawn = samples.draw(range(len(listed)))[0]
    # Each tile occurs once, mirrored or not: its sorted values identify it.
    assert {float(p[0].sort().values.sum()) for p in drawn.flatten(2).sort(2).values[:, :, :7]} == {
        float(
            torch.from_numpy(samples[n][0]).flatten(1).sort(1).values[:, :7][0].sort().values.sum()
        )
        for n in range(len(listed))
    }


def test_rotation_and_mirroring_of_images_rotate_the_vectors():
    pair = torch.from_numpy(np.stack(shift_texture(3, -2)))
    flow = torch.tensor([3.0, -2.0]).view(2, 1, 1).expand(pair.shape)
    for turns in range(4):
        for mirrored in (False, True):
            images, turned = rotate(pair, flow, turns, mirrored)
            match = match_images(*images.numpy(), "dis")
            found = np.nanmedian(match.u), np.nanmedian(match.v)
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


def test_a_mixture_draws_the_stated_number_from_each_source():
    def source(value):
        return lambda numbers: (
            torch.full((len(numbers), 2), value),
            torch.tensor([[float(n)] for n in numbers]),
        )

    mixed = Mixture([(source(1.0), 5), (source(2.0), 3)])
    values, numbers = mixed(range(16))
    assert values[:, 0].tolist() == ([1.0] * 5 + [2.0] * 3) * 2
    assert numbers[:5, 0].tolist() == [0, 1, 2, 3, 4] and numbers[8:13, 0].tolist() == [
        5,
        6,
        7,
        8,
        9,
    ]
    assert numbers[5:8, 0].tolist() == [0, 1, 2] and numbers[13:, 0].tolist() == [3, 4, 5]
    assert mixed([5, 0])[0][:, 0].tolist() == [2.0, 1.0]
    nested = Mixture([(source(1.0), 5), (Mixture([(source(2.0), 1), (source(3.0), 1)]), 3)])
    drawn = nested(range(80))[0][:, 0]
    assert [(drawn == value).sum() for value in (1, 2, 3)] == [50, 15, 15]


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


def test_start_and_residual_add_up_to_the_motion():
    """This also holds for a start that varies in space and is off by a pixel."""
    rows, columns = np.mgrid[:64, :64].astype(np.float32)
    flow = np.stack([3 + np.sin(rows / 9), np.cos(columns / 7)]).astype(np.float32)
    start = flow + np.stack([np.cos(columns / 8), np.sin(rows / 6)]).astype(np.float32)
    rest = remaining_flow(flow, start)
    assert np.abs(compose_flows(rest, start) - flow).max() < 0.05
    assert np.abs(remaining_flow(flow, flow)).max() < 0.05


def test_prewarping_with_the_true_motion_leaves_no_residual():
    ((pair, flow),) = make_renderer(96, reach=3).samples(1)
    (reference, moved), rest = prewarp((pair, flow), lambda *images: flow)
    assert np.nanmax(np.abs(rest)) < 0.05
    both = np.isfinite(moved)
    before = np.corrcoef(pair[0][both], pair[1][both])[0, 1]
    after = np.corrcoef(reference[both], moved[both])[0, 1]
    assert after > 0.99 > before


def test_ice_that_leaves_the_frame_is_not_learned():
    ((pair, flow),) = make_renderer(64).samples(1)
    away = np.zeros_like(flow)
    away[0] = 40
    _, rest = prewarp((pair, away), lambda *images: np.zeros_like(flow))
    assert np.isnan(rest[:, :, 30:]).all() and np.isfinite(rest[:, :, :20]).all()


def test_samples_are_a_pure_function_of_their_numbers():
    def half(reference, secondary):
        return np.full((2, *reference.shape), 0.5, np.float32)

    draw = make_renderer(difficulty=1).draw
    single, several = (draw_prewarped(draw, half, numbers) for numbers in ([5], [4, 5]))
    for alone, among in zip(single, several, strict=True):
        assert torch.allclose(alone[0], among[1], atol=1e-4, equal_nan=True)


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
