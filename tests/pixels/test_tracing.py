"""Traced kernels compute what NumPy computes, and refuse what they cannot trace."""

import runpy

import numpy as np
import pytest

from gdiv.pixels import tracing as vectors
from gdiv.pixels.tracing import Variable, split, traced_kernel, traced_range, when


@traced_kernel
def sum_positive(table, out):
    for row in traced_range(0, table.shape[0]):
        total = Variable(0.0)
        for column in traced_range(0, table.shape[1]):
            with when(table[row, column] > 0):
                total += table[row, column]
        out[row] = total


@traced_kernel
def add_reciprocal(values, count, out):
    for at, lanes in vectors.in_vectors(count):
        vectors.accumulate(out, at, 1 / vectors.load(values, at, lanes))


@pytest.mark.parametrize("dtype", ["float64", "int8", "uint8"])
def test_loops_and_branches_read_any_type_and_layout(dtype):
    table, out = np.arange(-10, 14).astype(dtype).reshape(4, 6).T[::-1], np.zeros(12)[::2]
    sum_positive(table, out)
    np.testing.assert_array_equal(out, table.clip(0).sum(1))


@pytest.mark.parametrize("count", [0, 5, 16, 37])
def test_vectors_cover_exactly_their_values(count):
    values, out = np.arange(1, 60, dtype="f4"), np.ones(59, "f4")
    add_reciprocal(values, count, out)
    np.testing.assert_array_equal(out, 1 + (values <= count) / values)


def test_squares_sums_and_fractions():
    @traced_kernel
    def reduce_table(table, copied, out):
        square = vectors.load_square(table, 1)
        vectors.store_square(copied, 0, square)
        vectors.store(out, 0, vectors.sum_each([vectors.load(table, 8 * n, 8) for n in range(7)]))
        out[8], out[9] = split(vectors.lane(square, 6))

    table = np.random.default_rng(0).normal(size=(7, 8)).astype("f4")
    copied, out = np.empty((4, 4), "f4"), np.empty(10, "f4")
    reduce_table(table, copied, out)
    np.testing.assert_array_equal(copied, table[:4, 1:5])
    np.testing.assert_allclose(out, [*table.sum(1), 0, *divmod(table[1, 3], 1)], atol=1e-6)


def test_mistakes_are_refused():
    @traced_kernel
    def branch_in_python(out):
        out[0] = 1 if out[0] > 0 else 2

    with pytest.raises(TypeError, match="use when"):
        branch_in_python(np.ones(1))
    with pytest.raises(TypeError, match="contiguous array of float32"):
        add_reciprocal(np.ones(4), 4, np.ones(4))


def test_a_kernel_comes_from_the_cache_until_its_file_changes(tmp_path):
    def run(number):
        file, out = tmp_path / "kernel.py", np.zeros(1)
        file.write_text(f"@traced\ndef write(out):\n    out[0] = {number}\n")
        kernel = runpy.run_path(file, {"traced": traced_kernel}, "edited")["write"]
        kernel(out)
        assert out[0] == number
        return kernel.stats.cache_hits

    run(1)
    run(2)
    assert run(2)
