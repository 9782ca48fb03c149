"""The terms of the solver: the fit of one pair, and the prior."""

import numpy as np
import pytest
from scipy import ndimage

from gdiv.pixels.cells import CELL, Cells
from gdiv.pixels.equations import Equations, Subspace
from gdiv.pixels.splines import displace, spline_coefficients
from gdiv.pixels.textures import fractal_texture
from gdiv.stack import two_layers as layer
from gdiv.stack.prior import Prior, favoured_factor, find_valley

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
    penalty = layer.stationary_penalties(CELLS, True)
    return layer.fit_pair(first, source(second), source(mean), motions, CELLS.ice, CELLS, penalty)


def step(equations):
    total = equations.total(np.ones(len(equations.values)))
    return np.linalg.solve(total.matrix, total.right)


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


def make_cells(half_width=24, length=160):
    rows, _ = np.indices((4 * half_width, length))
    ice = np.abs(rows + 0.5 - 2 * half_width) < half_width
    return Cells(ice, ice)


def penalty(cells, field):
    prior = Prior(cells, find_valley(cells, 10), physics=True)
    velocity = np.column_stack(field(prior.valley.profile, cells.places[:, 1]))
    rows = prior.rows(prior.local_speed(velocity, 0.0))
    return float(((rows @ velocity.ravel()) ** 2).sum())


def test_the_width_and_the_profile_follow_the_outline():
    valley = find_valley(make_cells(), 10)
    assert valley.half_width == pytest.approx(24, abs=3)
    assert valley.pixel_profile[48, 80] == pytest.approx(1, abs=0.01)
    assert valley.pixel_profile[24, 80] < 0.2


def test_sheared_flow_along_the_valley_is_free_and_divergence_is_not():
    cells = make_cells()
    assert penalty(cells, lambda profile, _: [profile, 0 * profile]) < 1e-3
    assert penalty(cells, lambda profile, _: [0 * profile, profile]) > 100


def test_the_penalty_depends_neither_on_the_speed_nor_on_the_size_of_the_pixels():
    def wavy(size, speed):
        return lambda profile, x: [speed * profile * (1 + 0.2 * np.sin(x / size)), 0 * profile]

    reference = penalty(make_cells(20, 160), wavy(4, 1))
    assert penalty(make_cells(20, 160), wavy(4, 100)) == pytest.approx(reference, rel=1e-3)
    assert penalty(make_cells(40, 320), wavy(8, 2)) == pytest.approx(reference, rel=0.3)


def test_a_component_that_is_left_free_keeps_the_solution_of_the_other():
    equations = Equations(np.array([4.0, 1.0, 3.0, 2.0, -5.0]))
    free = equations.without(np.array([0.0, 1.0]), np.array(1.0))
    assert free.matrix[1] == pytest.approx([0, 0], abs=1e-9)
    solution = np.linalg.solve(equations.matrix, equations.right)
    assert free.right[0] / free.matrix[0, 0] == pytest.approx(solution[0])


@pytest.mark.parametrize(("information", "low", "high"), [(0.1, 1, 1.3), (1000, 3, np.inf)])
def test_only_clear_images_of_a_smooth_flow_stiffen_the_prior(information, low, high):
    cells = make_cells()
    prior = Prior(cells, find_valley(cells, 10), physics=True)
    rows, velocity = prior.rows(np.ones(cells.count)), np.outer(prior.valley.profile, [1, 0])
    equations = Equations(np.tile([information, 0, information, 0, 0], (cells.count, 1)))
    solver = Subspace(equations, rows.T @ rows, prior.basis)
    assert low < favoured_factor(equations, rows, solver, velocity) < high
