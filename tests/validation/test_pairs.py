"""Score single pairs."""

import numpy as np
import pytest
import xarray as xr
from gdiv.old_names.retired_validation import error_by_displacement
from velocity_fields import add_scene_ids, make_displacement

from gdiv.validation import pairs
from gdiv.velocity import mosaic


def test_triplet_closure_is_zero_for_consistent_displacements():
    data = make_displacement(1, 2, pairs=3)
    data.u[2] = 2
    data.v[2] = 4
    data = add_scene_ids(data, ["a", "b", "a"], ["b", "c", "c"])
    inner = np.zeros((40, 40), bool)
    inner[5:-5, 5:-5] = True
    assert pairs.triplet_closure(data, inner) == pytest.approx(0, abs=1e-5)
    data.u[2] = 3
    assert pairs.triplet_closure(data, inner) == pytest.approx(1, abs=1e-5)
    assert np.isnan(pairs.triplet_closure(make_displacement(1, 1), inner))


def test_the_error_is_tabulated_by_true_displacement():
    data = make_displacement(0, 0, pairs=2)
    columns = np.tile(np.arange(40.0), (40, 1))
    motions = [(columns, np.zeros((40, 40)))] * 2
    data.u[:] = 0.9 * columns
    table = error_by_displacement(data, motions, np.ones((40, 40), bool), classes=4)
    assert len(table) == 4
    assert table.error.to_numpy() == pytest.approx(0.1 * table.displacement.to_numpy(), rel=1e-4)


def test_mosaics_of_more_pairs_are_closer_to_the_truth():
    velocity = mosaic.to_velocity(make_displacement(3, 0, pairs=16, noise=0.3))
    truth = xr.zeros_like(velocity.isel(pair=0, drop=True)[["vx", "vy"]])
    truth["vx"] += 30
    ice = np.ones((40, 40), bool)
    table = pairs.subsample_pairs(velocity, truth, ice, [2, 16])
    assert set(table.mosaic) == {"robust", "median", "mean"}
    rmse = table.set_index(["mosaic", "pairs"]).rmse
    for method in set(table.mosaic):
        assert rmse[method, 16] < 0.6 * rmse[method, 2]


def test_a_reference_on_a_larger_and_transposed_grid_is_compared_at_the_same_places():
    whole = mosaic.to_velocity(make_displacement(np.arange(40.0), 0, pairs=2))
    truth = whole.isel(pair=0, drop=True).transpose("x", "y")
    part = whole.isel(x=slice(10, None))
    table = pairs.subsample_pairs(part, truth, np.ones((40, 30), bool), [2])
    assert table.rmse.max() < 1e-3


def test_a_match_that_loses_a_tenth_of_the_motion_has_that_error_and_bias():
    axes = ("pair", "y", "x")
    full = np.ones((1, 2, 2))
    displacements = xr.Dataset(
        {"u": (axes, 1.8 * full), "v": (axes, 0 * full), "quality": (axes, full)},
        {"years": ("pair", [1.0]), "reference": ("pair", ["a"]), "secondary": ("pair", ["b"])},
        {"spacing": 10.0},
    )
    for name in ("bias_x", "bias_y", "nmad_x", "nmad_y"):
        displacements[name] = ("pair", [0.1])
    motion = (2 * full[0], 0 * full[0])
    scores = pairs.score_pairs(displacements, [motion], ice=np.ones((2, 2), bool))
    expected = {"error": 0.2, "along": -0.1, "nmad": 0.1, "valid": 1.0}
    assert {name: scores[name] for name in expected} == pytest.approx(expected)
