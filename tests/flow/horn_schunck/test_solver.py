"""The solver: known motion, missing data, and its equations."""

import numpy as np
import pytest
from scipy import ndimage
from texture_pairs import move_texture

from gdiv.flow.horn_schunck.settings import Settings
from gdiv.flow.horn_schunck.solver import solve_horn_schunck
from gdiv.pixels.median import median_filter

CLEAN = Settings(levels=5, weight=1, floor=0.3, median=1)
#: The paper's solver without acceleration, with enough steps to converge.
PLAIN = Settings(warps=2, iterations=400, radius=0)
INNER = (slice(10, -10),) * 2


def mean_error(estimate, flow):
    """Mean distance between two flows in pixels, excluding the rim."""
    return np.hypot(*(np.stack(estimate) - flow))[INNER].mean()


@pytest.mark.parametrize("shift", [(1.0, 0.0), (0.0, -3.0), (0.3, -0.7), (7.25, 4.5)])
def test_the_solver_recovers_a_shift(shift):
    """`u` (along columns) and `v` (along rows) are accurate to a thirtieth of a pixel."""
    flow = np.asarray(shift, np.float32)[:, None, None]
    u, v = solve_horn_schunck(*move_texture(flow), CLEAN)
    assert mean_error((u, v), flow) < 0.033
    assert np.median(u) == pytest.approx(shift[0], abs=0.02) and np.median(v) == pytest.approx(
        shift[1], abs=0.02
    )


@pytest.mark.slow
@pytest.mark.parametrize("settings", [CLEAN, Settings()], ids=["clean", "paper"])
@pytest.mark.parametrize("shape", [(2, 2), (2, 9), (9, 2), (17, 16), (31, 29), (30, 31)])
def test_images_of_any_size_are_solved(shape, settings):
    """Odd sides have unequal numbers of pixels per colour."""
    pair = [
        image[: shape[0], : shape[1]]
        for image in move_texture(np.array([0.6, -0.4])[:, None, None], size=140)
    ]
    flow = np.stack(solve_horn_schunck(*pair, settings))
    assert flow.shape == (2, *shape)
    assert np.isfinite(flow).all() and np.abs(flow).max() > 0.05


def test_the_solver_recovers_smooth_motion(clean_pairs):
    assert (
        np.mean([mean_error(solve_horn_schunck(*pair, CLEAN), flow) for pair, flow in clean_pairs])
        < 0.1
    )
    assert (
        np.mean([mean_error(solve_horn_schunck(*pair), flow) for pair, flow in clean_pairs]) < 0.2
    )


def test_a_velocity_ramp_is_recovered_without_bias():
    """Neither interpolation nor smoothness biases velocity that grows along the glacier."""
    y, x = np.mgrid[0:128, 0:128].astype(np.float32)
    flow = np.stack([0.03 * (x - 64) + 2, 0.02 * (y - 64)])
    u, v = solve_horn_schunck(*move_texture(flow), CLEAN)
    for result, true in zip((u, v), flow, strict=True):
        slope = np.polyfit(true[INNER].ravel(), result[INNER].ravel(), 1)[0]
        assert slope == pytest.approx(1, abs=0.01)


def test_changes_of_brightness_hardly_affect_local_contrast(clean_pairs):
    """A gain, a smooth shading and an offset leave local contrast unchanged."""
    pair, flow = clean_pairs[0]
    y, x = np.mgrid[0:128, 0:128] / 128
    changed = (pair[1] * (0.6 + 0.8 * x) + 3 * y).astype(np.float32)
    contrast = mean_error(solve_horn_schunck(pair[0], changed), flow)
    assert contrast < 0.3


def test_the_flow_does_not_depend_on_the_scale_of_brightness(clean_pairs):
    pair, _ = clean_pairs[0]
    plain = np.stack(solve_horn_schunck(*pair))
    for gain, offset in ((1e-7, 0), (1e-4, 0.2), (3000, 8000)):
        assert np.abs(np.stack(solve_horn_schunck(*(gain * pair + offset))) - plain).max() < 0.02
    high = pair.astype(np.float64) + 1e6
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
    field = np.ones((20, 20), np.float32)
    field[3, 3] = np.inf
    assert np.array_equal(median_filter(field, 9), np.ones((20, 20)))


@pytest.mark.slow
def test_arrays_of_any_type_and_layout_are_accepted(clean_pairs):
    counts = np.round(3000 + 500 * clean_pairs[2][0]).astype(np.uint16)
    plain = np.stack(solve_horn_schunck(*counts.astype(np.float32)))
    for pair in (
        counts,
        counts.astype(np.float64),
        counts.astype(">i4"),
        np.asfortranarray(counts),
        np.repeat(np.repeat(counts, 2, 1), 2, 2)[:, ::2, ::2],
        [image[::-1, ::-1].copy()[::-1, ::-1] for image in counts],
    ):
        assert np.abs(np.stack(solve_horn_schunck(*pair)) - plain).max() < 1e-3


def test_invalid_input_raises_an_error_that_names_it():
    image = np.zeros((32, 32), np.float32)
    with pytest.raises(ValueError, match=r"the same .H, W. shape, got .32, 32. and .32, 31."):
        solve_horn_schunck(image, image[:, :-1])
    with pytest.raises(ValueError, match="the same .H, W. shape"):
        solve_horn_schunck(image[None], image[None])
    with pytest.raises(ValueError, match="at least 2 x 2"):
        solve_horn_schunck(image[:1], image[:1])


def keys_kernel(t):
    """Bicubic kernel of Keys with a = -1/2, at distances `t`."""
    t = np.abs(t)
    near = 1.5 * t**3 - 2.5 * t**2 + 1
    return np.select([t < 1, t < 2], [near, -0.5 * t**3 + 2.5 * t**2 - 4 * t + 2])


def read_bicubic(image, x, y):
    """Sample `image` at `(x, y)`, and return the mask of positions in the frame."""
    height, width = image.shape
    inside = (x >= 0) & (x <= width - 1) & (y >= 0) & (y <= height - 1)
    x, y = np.clip(x, 0, width - 1), np.clip(y, 0, height - 1)
    samples = np.zeros(x.shape)
    for down, right in np.ndindex(4, 4):
        row, column = y.astype(int) + down - 1, x.astype(int) + right - 1
        values = image[np.clip(row, 0, height - 1), np.clip(column, 0, width - 1)]
        samples += keys_kernel(x - column) * keys_kernel(y - row) * values
    return samples, inside


def solve_by_equations(reference, secondary):
    """Solve the equations of `PLAIN`, written as simply as possible."""

    def local_mean(image, sigma):
        def blur(field):
            return ndimage.gaussian_filter(field, sigma, mode="constant", truncate=3)

        return blur(image) / blur(np.ones_like(image))

    def contrast(image, floor):
        centred = image - local_mean(image, PLAIN.sigma)
        return np.clip(centred / (np.sqrt(local_mean(centred**2, PLAIN.sigma)) + floor), -3, 3)

    def halve(image):
        smooth = local_mean(image, 1)
        return (smooth[::2, ::2] + smooth[1::2, ::2] + smooth[::2, 1::2] + smooth[1::2, 1::2]) / 4

    def double(field):
        positions = [(np.arange(2 * side) - 0.5) / 2 for side in field.shape]
        return 2 * ndimage.map_coordinates(
            field, np.meshgrid(*positions, indexing="ij"), order=1, mode="nearest"
        )

    def slope(image, axis):
        return ndimage.correlate1d(image, np.array([1, -8, 0, 8, -1]) / 12, axis, mode="nearest")

    def mean(field):
        padded = np.pad(field, 1, mode="reflect")
        return (padded[:-2, 1:-1] + padded[2:, 1:-1] + padded[1:-1, :-2] + padded[1:-1, 2:]) / 4

    pyramid = [(reference.astype(float), secondary.astype(float))]
    floors = [PLAIN.floor * np.abs(np.diff(image)).mean() for image in pyramid[0]]
    for _ in range(2):
        pyramid.append(tuple(halve(image) for image in pyramid[-1]))
    u = v = np.zeros(pyramid[-1][0].shape)
    for images in pyramid[::-1]:
        first, second = map(contrast, images, floors)
        if u.shape != first.shape:
            u, v = double(u), double(v)
        y, x = np.mgrid[: first.shape[0], : first.shape[1]]
        for _ in range(2):
            moved, visible = read_bicubic(second, x + u, y + v)
            ix, iy = slope((first + moved) / 2, 1), slope((first + moved) / 2, 0)
            it = moved - first - ix * u - iy * v
            for _ in range(400):
                mean_u, mean_v = mean(u), mean(v)
                step = visible * (ix * mean_u + iy * mean_v + it) / (PLAIN.weight + ix**2 + iy**2)
                u, v = mean_u - ix * step, mean_v - iy * step
            u, v = (
                ndimage.generic_filter(
                    part,
                    lambda w: np.nanquantile(w, 0.5, method="lower"),
                    9,
                    mode="constant",
                    cval=np.nan,
                )
                for part in (u, v)
            )
    return u, v


@pytest.mark.slow
def test_the_solver_agrees_with_its_equations():
    y, x = np.mgrid[0:64, 0:72] / 64
    flow = np.zeros((2, 128, 128), np.float32)
    flow[:, :64, :72] = 1.5 + x * y, 0.5 - y
    pair = [image[:64, :72] for image in move_texture(flow)]
    u, v = solve_horn_schunck(*pair, PLAIN)
    slow_u, slow_v = solve_by_equations(*pair)
    assert np.hypot(slow_u - flow[0, :64, :72], slow_v - flow[1, :64, :72])[INNER].mean() < 0.3
    assert max(np.abs(u - slow_u).max(), np.abs(v - slow_v).max()) < 0.01
