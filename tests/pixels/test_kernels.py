"""Kernels compute what NumPy computes, and their cache follows their code."""

import runpy
import sys
from importlib import import_module

import numpy as np
import pytest
from scipy.interpolate import CubicSpline

from gdiv.pixels import correlation, tracing as vectors
from gdiv.pixels.cells import PATCH, number_cells
from gdiv.pixels.contrast import VARIANCE
from gdiv.pixels.semi_global import sum_along_paths
from gdiv.pixels.textures import fractal_texture
from gdiv.pixels.tracing import traced_kernel

PATCHES = np.ones((6, 6), bool)


def test_the_correlation_of_a_patch_is_that_of_numpy():
    first, second = (fractal_texture(48, 0.5, seed).astype(np.float32) for seed in (1, 2))
    shifts = np.arange(-3.0, 4.0)
    volume = np.zeros((PATCHES.sum(), 7, 7), np.float32)
    correlation.Correlator([first, second].__getitem__, PATCHES).add(volume, 0, 1, shifts, square=2)

    taps = np.repeat([correlation.NEIGHBOUR, 1, correlation.NEIGHBOUR], PATCH)
    window = np.zeros_like(first)
    window[8:32, 16:40] = np.outer(taps, taps)
    floor = correlation.FLOOR * VARIANCE * window.sum()
    norm = np.sqrt(((window * first**2).sum() + floor) * ((window * second**2).sum() + floor))
    moved = [[np.roll(second, (-y, -x), (0, 1)) for x in range(-3, 4)] for y in range(-3, 4)]
    r = (window * first * np.array(moved)).sum((2, 3)) / norm
    np.testing.assert_allclose(volume[2 * 6 + 3], r + 2 * r.clip(0) ** 2, atol=1e-4)


def test_the_peak_lies_at_the_shift_between_the_images():
    first = fractal_texture(48, 0.5, 1).astype(np.float32)
    volume = np.zeros((PATCHES.sum(), 17, 17), np.float32)
    second = np.roll(first, (-1, 3), (0, 1))
    correlation.Correlator([first, second].__getitem__, PATCHES).add(
        volume, 0, 1, np.arange(-8, 9) / 2
    )
    shift, height = correlation.find_peaks(volume.mean(0))
    assert shift / 2 == pytest.approx([3, -1], abs=0.05) and height > 0.7


@pytest.mark.parametrize("known", [7, 71])
def test_the_spline_is_that_of_scipy(known):
    expected = CubicSpline(np.linspace(0, 1, known), np.eye(known))(np.linspace(0, 1, 73))
    np.testing.assert_allclose(correlation.spline_matrix(known, 73), expected, atol=1e-6)


@pytest.mark.parametrize("side", [4, 19])  # one tile of registers, and several
def test_the_sums_along_a_row_are_those_of_dynamic_programming(side):
    cost = np.random.default_rng(0).uniform(0, 9, (5, side, side)).astype(np.float32)
    places = np.indices((side, side)).reshape(2, -1)
    penalty = np.minimum(1.5 * np.abs(places[:, None] - places[..., None]).sum(0), 4)

    def along(costs):
        paths = [costs[0]]
        for own in costs[1:]:
            paths.append(own + (paths[-1] - paths[-1].min() + penalty).min(1))
        return np.array(paths)

    flat = cost.reshape(5, -1)
    expected = along(flat) + along(flat[::-1])[::-1] + 6 * flat
    numbers = number_cells(np.ones((1, 5), bool))
    found = sum_along_paths(cost, numbers, np.float32(1.5), np.float32(4))
    np.testing.assert_allclose(found.reshape(5, -1), expected, rtol=1e-5)


@traced_kernel
def add_reciprocal(values, count, out):
    for at, lanes in vectors.in_vectors(count):
        vectors.accumulate(out, at, 1 / vectors.load(values, at, lanes))


@pytest.mark.parametrize("count", [0, 37])
def test_vectors_cover_exactly_their_values(count):
    values, out = np.arange(1, 60, dtype="f4"), np.ones(59, "f4")
    add_reciprocal(values, count, out)
    np.testing.assert_array_equal(out, 1 + (values <= count) / values)


def test_mistakes_are_refused():
    @traced_kernel
    def branch_in_python(out):
        out[0] = 1 if out[0] > 0 else 2

    with pytest.raises(TypeError, match="use when"):
        branch_in_python(np.ones(1))
    with pytest.raises(TypeError, match="contiguous array of float32"):
        add_reciprocal(np.ones(4), 4, np.ones(4))


def test_a_traced_kernel_is_compiled_again_after_an_edit(tmp_path):
    for number in (1, 2):
        file, out = tmp_path / "kernel.py", np.zeros(1)
        file.write_text(f"@traced\ndef write(out):\n    out[0] = {number}\n")
        runpy.run_path(file, {"traced": traced_kernel}, "edited")["write"](out)
        assert out[0] == number


KERNEL = """
from gdiv.pixels.compilation import compile_kernel, inline_kernel
from edited.{} import (
    {},
)

@{}
def {}(x):
    return {}
"""


def test_a_kernel_is_compiled_again_only_after_an_edit_of_what_it_imports(tmp_path, monkeypatch):
    (package := tmp_path / "edited").mkdir()
    (package / "a.py").write_text(KERNEL.format("b", "weigh", "compile_kernel", "run", "weigh(x)"))
    (package / "b.py").write_text(KERNEL.format("c", "GAIN", "inline_kernel", "weigh", "GAIN * x"))
    monkeypatch.syspath_prepend(tmp_path)

    def import_and_run(gain):
        (package / "c.py").write_text(f"GAIN = {gain}")
        kernel = import_module("edited.a").run
        outcome = kernel(1), bool(kernel.stats.cache_hits)
        for name in ("edited", "edited.a", "edited.b", "edited.c"):
            del sys.modules[name]
        return outcome

    assert list(map(import_and_run, [2, 2, 30])) == [(2, False), (2, True), (30, False)]
