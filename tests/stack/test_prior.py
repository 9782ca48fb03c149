"""The shape of a valley, and the flow that the prior expects in it."""

import numpy as np
import pytest

from gdiv.pixels.cells import Cells
from gdiv.pixels.equations import Equations, Subspace
from gdiv.stack.prior import Prior, favoured_factor, find_valley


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
