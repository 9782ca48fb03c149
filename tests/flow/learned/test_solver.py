"""The solve of the learned solver, against a direct one."""

import numpy as np
from scipy import sparse
from scipy.sparse.linalg import spsolve

from gdiv.flow.learned.solver import solve_equations


def test_the_solve_equals_a_direct_one():
    rng = np.random.default_rng(0)
    rows, columns = 7, 9
    x, y = rng.normal(size=(2, rows, columns))
    data = np.stack([x * x, x * y, y * y])
    damping, edges = np.full((1, rows, columns), 2.0), rng.random((2, rows, columns))
    right_side = rng.normal(size=(2, rows, columns))
    found = solve_equations(*(np.float32([each]) for each in (data, damping, edges, right_side)))

    def steps(count):
        return sparse.diags_array([-1.0, 1.0], offsets=[0, 1], shape=(count - 1, count))

    def diagonal(values):
        return sparse.diags_array(values.ravel())

    across = sparse.kron(sparse.eye_array(rows), steps(columns))
    down = sparse.kron(steps(rows), sparse.eye_array(columns))
    both = across.T @ diagonal(edges[0, :, :-1]) @ across + down.T @ diagonal(edges[1, :-1]) @ down
    xx, xy, yy = (diagonal(each) for each in (data[0] + damping, data[1], data[2] + damping))
    exact = spsolve(
        sparse.block_array([[xx + both, xy], [xy, yy + both]]).tocsc(), right_side.ravel()
    )
    # The acceleration suits stiff systems; it leaves a tenth of the error of any other.
    assert np.linalg.norm(found.ravel() - exact) < 0.1 * np.linalg.norm(exact)
