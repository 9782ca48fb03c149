"""The search finds displacements up to its radius, from costs added up along paths."""

import os
import subprocess
import sys

import numpy as np
import pytest
from gdiv.flow.horn_schunck.search import chip_correlation, search_lattice
from texture_pairs import move_texture

from gdiv.flow.horn_schunck import paths, search
from gdiv.flow.horn_schunck.pyramid import finest_level, level_contrast

PENALTIES = (0.1, 0.6)
INNER = (slice(4, -4),) * 2


def contrasts(pair):
    return [level_contrast(finest_level(image, 1), 2.0, 0.01) for image in pair]


def shifted_pair(u, v, size=96):
    return move_texture(np.array([u, v])[:, None, None], size=size)


@pytest.mark.parametrize(("u", "v"), [(0, 0), (3, -5), (11, 7), (-12, 0)])
def test_the_lattice_finds_a_shift(u, v):
    found = search_lattice(*contrasts(shifted_pair(float(u), float(v))), 12, PENALTIES)
    inside = (slice(5, -5),) * 2
    assert np.median(np.abs(found[0][inside] - u)) < 0.1
    assert np.median(np.abs(found[1][inside] - v)) < 0.1


def test_a_shift_beyond_the_radius_is_not_found():
    u, _ = search_lattice(*contrasts(shifted_pair(9.0, 0.0)), 4, PENALTIES)
    assert np.abs(u).max() <= 4.5


def test_correlation_is_one_for_equal_chips_and_near_zero_without_texture():
    image = contrasts(shifted_pair(0.0, 0.0))[0].image
    assert chip_correlation(image, image, 7)[INNER].min() > 0.5
    assert np.median(chip_correlation(image, image, 7)) > 0.85
    assert not chip_correlation(0 * image, image, 7).any()


CODE = """
import hashlib
import numpy as np
from gdiv.flow.horn_schunck.paths import cheapest_paths, count_costs

costs = np.random.default_rng(0).integers(0, 160, (30, 40, count_costs(16)), np.uint8)
displacement = cheapest_paths(costs, 16, (0.1, 0.6))
print(hashlib.sha256(displacement.tobytes()).hexdigest())
"""


@pytest.mark.slow
def test_the_process_that_compiles_gets_the_same_bits_as_the_next(tmp_path):
    command = [sys.executable, "-c", CODE]
    environment = {**os.environ, "NUMBA_CACHE_DIR": str(tmp_path)}
    compiled, cached = (
        subprocess.check_output(command, env=environment, text=True) for _ in range(2)
    )
    assert any(tmp_path.rglob("*.nbc"))
    assert compiled == cached


def plain_totals(costs, small, large):
    """Costs (rows, columns, side, side) along four paths, in integers that cannot overflow."""
    totals = np.zeros_like(costs)
    for turns in range(4):
        own, total, path = np.rot90(costs, turns), np.rot90(totals, turns), 0 * costs[0, 0]
        for index, line in enumerate(own):
            last = np.broadcast_to(path - path.min((-2, -1), keepdims=True), line.shape)
            near = np.pad(last, ((0, 0), (1, 1), (1, 1)), constant_values=999)
            sides = near[:, :-2, 1:-1], near[:, 2:, 1:-1], near[:, 1:-1, :-2], near[:, 1:-1, 2:]
            path = line + np.minimum(np.minimum(last, np.min(sides, 0) + small), large)
            total[index] += path
    return totals


def test_paths_of_bytes_equal_those_of_large_integers():
    square = np.random.default_rng(0).integers(0, search.MAX_COST + 1, (9, 7, 5, 5))
    margins = ((0, 0), (0, 0), (1, 1), (0, search.MARGIN))
    costs = np.pad(square, margins, constant_values=search.OUTSIDE).reshape(9, 7, -1)
    u, v, cost = search.cheapest_paths(costs.astype(np.uint8), 2, (0.1, 0.6))
    totals = plain_totals(square, 12, 72).reshape(9, 7, -1)
    np.testing.assert_allclose(4 * search.UNIT * cost, totals.min(-1), rtol=1e-6)
    row, column = np.divmod(totals.argmin(-1), 5)
    assert np.mean((np.abs(u + 2 - column) <= 0.5) & (np.abs(v + 2 - row) <= 0.5)) > 0.95


def test_costs_that_are_real_numbers_can_still_be_chosen_from():
    costs = np.ones((4, 6, search.count_costs(2)), np.float32)
    costs[..., 2 * 8 + 3] = 0.2  # the second row of the square, and its fourth column
    with pytest.warns(DeprecationWarning):
        u, v = paths.choose_displacements(lambda *rows: costs[slice(*rows)], (4, 6), 2, (0.1, 0.6))
    assert (u == 1).all() and (v == -1).all()
