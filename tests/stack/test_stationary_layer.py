"""The fit of one pair, against NumPy and finite differences."""

import numpy as np
import pytest
from scipy import ndimage

from gdiv.pixels.cells import CELL, Cells
from gdiv.pixels.splines import displace, spline_coefficients
from gdiv.pixels.textures import fractal_texture
from gdiv.stack import two_layers as layer

SIDE = 64
EVERYWHERE = np.ones((SIDE, SIDE), bool)
CELLS = Cells(EVERYWHERE, EVERYWHERE)


def texture(seed):
    return fractal_texture(SIDE, 0.5, seed).astype(np.float32)


def read(image, right, down):
    rows, columns = np.indices(image.shape)
    return ndimage.map_coordinates(image, [rows + down, columns + right], mode="grid-wrap")


def source(image):
    return layer.Source(image, spline_coefficients(image))


def fit(first, second, motion, mean=None):
    mean = np.zeros_like(first) if mean is None else mean
    motions = np.tile(np.float32(motion), (CELLS.count, 1))
    penalty = layer.stationary_penalty(CELLS, True)
    return layer.fit_pair(first, source(second), source(mean), motions, CELLS.ice, CELLS, penalty)


def step(equations):
    total = equations.total(np.ones(len(equations.values)))
    return np.linalg.solve(total.matrix, total.right)


def test_the_products_of_a_cell_are_those_of_numpy():
    first, second, mean = map(texture, (1, 2, 3))
    u, v, small = 2.3, -3.6, 1e-2
    cell = CELLS.numbers[7, 8]
    motion = np.tile(np.float32([u, v]), (CELLS.count, 1))
    images = first, *source(second), *source(mean)
    places = np.arange(CELLS.count) == cell, CELLS.places, CELLS.zone, CELLS.patch
    patches = np.zeros((len(CELLS.patches), layer.PRODUCTS), np.float32)
    outputs = np.zeros((CELLS.count, layer.LANES), np.float32), patches, ~CELLS.ice
    layer._sum_products(*images, CELLS.zone_image, motion, *places, layer.TERMS, *outputs)

    top, left = round(7 * CELL - v / 2), round(8 * CELL - u / 2)
    terms = [first, read(second, u, v), second, mean, read(mean, u, v)]
    for x, y in ((small, 0), (0, small)):
        terms.append((read(second, u + x, v + y) - read(second, u - x, v - y)) / (2 * small))
    terms = np.array(terms)[:, top : top + CELL, left : left + CELL].reshape(len(terms), -1)
    found = patches[CELLS.patch[cell]][layer.PRODUCT[:7, :7]]
    assert patches[CELLS.patch[cell], 0] == CELL**2
    np.testing.assert_allclose(found, terms @ terms.T, atol=0.03, rtol=0.01)


def test_the_strengths_of_the_layers_are_those_of_a_ridge_regression():
    terms = np.random.default_rng(0).normal(size=(layer.FITTED, 64))
    terms[layer.FIRST] += [0.8, 0.5, -0.3, 0.2] @ terms[1:]
    products = terms @ terms.T
    windows = np.full((layer.LANES, layer.LANES + 1), 64, np.float32)
    windows[layer.PRODUCT[: layer.FITTED, : layer.FITTED], 0] = products
    fitted = np.zeros((layer.FITTED + 1, layer.LANES + 1), np.float32)
    layer._fit_layers(windows, np.zeros(layer.LANES + 1, np.float32), fitted)
    expected = np.linalg.solve(products[1:, 1:] + layer.FLOOR * np.eye(4), products[1:, 0])
    np.testing.assert_allclose(fitted[1 : layer.FITTED, 0], expected, rtol=1e-3)


def test_each_layer_gives_the_step_to_its_own_shift():
    moving, staying = texture(1), texture(2)
    second = read(moving, -5.2, 2.9) + read(staying, 0.15, 0)
    found = fit(moving + staying, second, (5, -3))
    assert step(found.moving) == pytest.approx([0.2, 0.1], abs=0.08)
    right, down = step(found.staying)
    assert -0.15 < right < -0.07 and abs(down) < 0.05, "short, but never too long"


def test_the_score_is_high_for_the_motion_and_chance_for_its_reverse():
    moving, staying = texture(1), 2 * texture(2)
    first, second = moving + staying, read(moving, -5, 3) + staying
    assert np.median(fit(first, second, (5, -3)).score) > 5
    assert abs(np.median(fit(first, second, (-5, 3)).score)) < 1


def test_noise_does_not_pull_towards_half_a_pixel():
    moving = texture(1)
    steps = []
    for seed in range(10, 30, 2):
        second = read(moving, -4.25, 0) + 0.7 * texture(seed + 1)
        steps.append(step(fit(moving + 0.7 * texture(seed), second, (4.25, 0)).moving)[0])
    assert abs(np.mean(steps)) < 0.02


def test_a_scene_is_displaced_along_its_spline_and_keeps_its_gaps():
    image = texture(1)
    field = np.full((SIDE // CELL, SIDE // CELL, 2), [1.35, -0.35], np.float32)
    moved = displace(image, field)
    np.testing.assert_allclose(moved[9:-9, 9:-9], read(image, 1.35, -0.35)[9:-9, 9:-9], atol=0.01)
    image[20:30, 20:30] = 0
    moved = displace(image, field)
    assert not moved[20:30, 19:30].any()
