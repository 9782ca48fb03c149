"""The solver: known motion, missing data, and its equations."""

import numpy as np
import pytest
from scipy import ndimage
from texture_pairs import move_texture

from gdiv import coarse_to_fine, solve_horn_schunck
from gdiv.paper import horn_schunck
from gdiv.pixels.matching import warp_back
from gdiv.pixels.textures import fractal_texture

INNER = (slice(10, -10),) * 2


@pytest.fixture
def without_noise(monkeypatch):
    """Settings for exact textures: more levels, little smoothness, and no median."""
    for name, value in {"LEVELS": 5, "WEIGHT": 1, "FLOOR": 0.3, "MEDIAN_SIDE": 1}.items():
        monkeypatch.setattr(horn_schunck, name, value)


def mean_error(estimate, flow):
    """Mean distance between two flows in pixels, excluding the rim."""
    return np.hypot(*(np.stack(estimate) - flow))[INNER].mean()


@pytest.mark.parametrize("shift", [(0.3, -0.7), (7.25, 4.5)])
def test_the_solver_recovers_a_shift(shift, without_noise):
    """`u` (along columns) and `v` (along rows) are accurate to a thirtieth of a pixel."""
    flow = np.asarray(shift, np.float32)[:, None, None]
    u, v = solve_horn_schunck(*move_texture(flow))
    assert mean_error((u, v), flow) < 0.033
    assert np.median([u, v], axis=(1, 2)) == pytest.approx(shift, abs=0.02)


@pytest.mark.parametrize("shape", [(2, 9), (33, 35)])
def test_images_of_any_size_are_solved(shape):
    pair = np.array(move_texture(np.array([0.6, -0.4])[:, None, None]))[:, : shape[0], : shape[1]]
    flow = np.stack(solve_horn_schunck(*pair))
    assert flow.shape == (2, *shape)
    assert np.isfinite(flow).all() and np.abs(flow).max() > 0.05


def test_the_solver_recovers_smooth_motion(clean_pairs):
    errors = [mean_error(solve_horn_schunck(*pair), flow) for pair, flow in clean_pairs]
    assert np.mean(errors) < 0.1


def test_each_level_has_its_contrast_and_the_motion_in_its_own_pixels():
    levels = list(coarse_to_fine(*move_texture(np.array([4.0, 0.0])[:, None, None])))
    assert [image.shape[0] for image, _, _ in levels] == [32, 64, 128]
    assert [np.median(u) for _, u, _ in levels] == pytest.approx([1, 2, 4], abs=0.05)


@pytest.mark.parametrize("spread", [0, 0.3, 10])
def test_the_median_is_that_of_scipy_over_any_range(spread):
    field = np.random.default_rng(0).normal(-3, spread, (30, 41)).astype(np.float32)
    expected = ndimage.median_filter(field, 9, mode="nearest")
    np.testing.assert_allclose(horn_schunck.median_filter(field), expected, atol=1 / 128)


def test_the_flow_does_not_depend_on_the_scale_of_brightness(clean_pairs):
    pair, _ = clean_pairs[0]
    plain = np.stack(solve_horn_schunck(*pair))
    for gain, offset in ((1e-7, 0), (1e-4, 0.2), (3000, 8000)):
        assert np.abs(np.stack(solve_horn_schunck(*(gain * pair + offset))) - plain).max() < 0.02
    high = np.asfortranarray(1000 * pair + 1e6).astype(">i4")
    assert np.abs(np.stack(solve_horn_schunck(*high)) - plain).max() < 0.02


def test_pixels_without_data_have_no_influence(clean_pairs):
    pair, flow = clean_pairs[1]
    hole = pair.copy()
    hole[1, 50:70, 50:70] = np.nan
    filled = np.where(np.isnan(hole), np.float32(1000), hole)
    u, v = solve_horn_schunck(*hole)
    wrong, _ = solve_horn_schunck(*filled)
    assert np.isfinite(u).all() and np.isfinite(v).all()
    ring = (slice(40, 80), slice(40, 80))
    assert np.hypot(u - flow[0], v - flow[1])[ring].mean() < 0.5
    assert np.abs(wrong - flow[0])[ring].mean() > 2 * np.abs(u - flow[0])[ring].mean()
    assert not np.any(solve_horn_schunck(np.full((64, 64), np.nan), np.full((64, 64), np.nan)))


def test_infinite_and_fill_values_count_as_no_data(clean_pairs):
    pair, _ = clean_pairs[1]
    hole = pair.copy()
    hole[1, 50:70, 50:70] = np.nan
    expected = np.stack(solve_horn_schunck(*hole))
    for fill in (np.inf, -np.inf, -3.4e38):
        filled = np.where(np.isnan(hole), np.float32(fill), hole)
        assert np.array_equal(np.stack(solve_horn_schunck(*filled)), expected)
    masked = np.ma.array(pair, mask=np.isnan(hole))
    assert np.array_equal(np.stack(solve_horn_schunck(*masked)), expected)


def test_invalid_input_raises_an_error_that_names_it():
    image = np.zeros((32, 32), np.float32)
    with pytest.raises(ValueError, match=r"the same .H, W. shape .*, got .32, 32. and .32, 31."):
        solve_horn_schunck(image, image[:, :-1])


def test_the_iterations_reach_the_minimum_of_the_energy(monkeypatch):
    """The energy of the docstring is minimised directly, as a problem of least squares."""
    first, second = move_texture(np.array([0.4, -0.2])[:, None, None], size=20)
    first, second = (each / first.std() for each in (first, second))
    zero, size = np.zeros_like(first), first.size
    monkeypatch.setattr(horn_schunck, "ITERATIONS", 400)
    found = horn_schunck._solve_linearised(first, second, zero, zero)

    stencil = np.array([1, -8, 0, 8, -1]) / 12
    Iy, Ix = (ndimage.correlate1d((first + second) / 2, stencil, n, mode="nearest") for n in (0, 1))
    # The frame is a mirror, so the pixels and the differences along it count half.
    half = np.r_[0.5, np.ones(18), 0.5] ** 0.5
    area, steps = np.outer(half, half).ravel(), np.diff(np.eye(20), axis=0)
    gradient = np.vstack([np.kron(steps, np.diag(half)), np.kron(np.diag(half), steps)])
    smoothness = np.kron(np.eye(2), (horn_schunck.WEIGHT / 4) ** 0.5 * gradient)
    data = np.hstack([np.diag(area * Ix.ravel()), np.diag(area * Iy.ravel())])
    change = np.r_[area * (first - second).ravel(), np.zeros(len(smoothness))]
    minimum = np.linalg.lstsq(np.vstack([data, smoothness]), change)[0]
    assert minimum[:size].mean() > 0.3
    np.testing.assert_allclose(np.ravel(found), minimum, atol=1e-3)


def test_snow_elsewhere_does_not_change_the_labels_of_a_dark_tongue():
    texture = fractal_texture(256, 1.3, seed=0).astype(np.float32)[:96]
    flow = np.zeros((2, 96, 256), np.float32)
    flow[0, 30:66] = 2 * np.hanning(36)[:, None]
    pair = np.stack([warp_back(texture, *flow)[0], texture])
    for light in (1, np.where(np.arange(256) > 180, 40, 1)):
        u, _ = solve_horn_schunck(*(pair * light))
        assert u[40:56, 20:100].mean() / flow[0, 40:56].mean() == pytest.approx(1, abs=0.1)
