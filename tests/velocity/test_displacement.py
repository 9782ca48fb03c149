"""Match all pairs of a cube."""

import json

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from distributed import Client, LocalCluster
from small_networks import make_network
from velocity_fields import make_pair_table

from gdiv.flow.matching import Match
from gdiv.flow.raft.checkpoints import fingerprint, save_weights
from gdiv.imagery import pairs, registration
from gdiv.images.textures import fractal_texture
from gdiv.twin.truth import read_truth, true_pairs
from gdiv.validation import pairs as scores
from gdiv.velocity import displacement


def test_matching_no_pair_raises_an_error():
    with pytest.raises(ValueError, match="no pair to match"):
        displacement.match_pairs(
            xr.Dataset(), pd.DataFrame({"reference": []}), np.ones((2, 2), bool), "dis"
        )


def test_shifts_are_subtracted_and_snow_in_either_scene_is_not_stable_ground():
    """The matcher finds no motion, and snow in the secondary leaves too few pixels."""
    images = np.stack([fractal_texture(24, 1.2, seed=0)] * 2)
    snow = np.zeros((2, 24, 24), bool)
    snow[1, 2:] = True
    axes = ("scene", "y", "x")
    snowy = xr.Dataset(
        {"reflectance": (axes, images), "snow": (axes, snow)}, {"scene": ["a", "b"]}
    ).assign_attrs(spacing=10.0)
    table = make_pair_table(0.3, -0.2)
    stable = np.ones((24, 24), bool)
    bare = snowy.assign(snow=snowy.snow & False)
    found = displacement.match_pairs(bare, table, stable, "zero").isel(pair=0)
    assert float(found.u.mean()) == pytest.approx(-0.3) == float(found.bias_x)
    assert float(found.v.mean()) == pytest.approx(0.2) == float(found.bias_y)
    assert displacement.match_pairs(snowy, table, stable, "zero").bias_x.isnull().all()


@pytest.mark.parametrize("is_large", [False, True])
def test_only_the_pixels_within_a_mask_are_matched(monkeypatch, is_large):
    texture = fractal_texture(320, 1.2, seed=0)
    axes, images = ("scene", "y", "x"), np.stack([texture, np.roll(texture, 2, 1)])
    layers = {"reflectance": (axes, images), "snow": (axes, np.zeros(images.shape, bool))}
    coords = {"scene": ["a", "b"], "y": np.arange(320), "x": np.arange(320)}
    cube = xr.Dataset(layers, coords, {"spacing": 10.0})
    within = np.zeros((320, 320), bool)
    within[20:60, 230:290] = True
    shapes, rate = [], displacement.rate_match
    monkeypatch.setattr(
        displacement, "rate_match", lambda *a, **k: shapes.append(a[0].shape) or rate(*a, **k)
    )
    monkeypatch.setattr(displacement, "is_large", lambda *_: is_large)
    monkeypatch.setattr(displacement, "BLOCK", 160)
    arguments = cube, make_pair_table(0, 0), np.ones_like(within), "dis"
    found = displacement.match_pairs(*arguments, within=within).isel(pair=0).load()
    assert (found.u.notnull() == within).all() and (found.quality.values[~within] == 0).all()
    assert np.abs(found.u - 2).max() < 0.1 and found.bias_x == pytest.approx(2, abs=0.05)
    assert max(map(np.prod, shapes)) <= 124 * 154 and len(shapes) <= 3
    with pytest.raises(ValueError, match="within has the shape"):
        displacement.match_pairs(*arguments, within=within[1:])


def test_unreliable_vectors_on_stable_ground_do_not_count():
    zero = np.zeros((40, 40), np.float32)
    quality = np.where(np.arange(40) < 15, 1, 0.4) + zero
    wrong = np.where(quality < 0.5, 9, zero)
    match = Match(wrong, wrong, quality, zero, zero + 0.1, zero + 0.1)
    everywhere = np.ones((40, 40), bool)
    found, statistics = displacement.subtract_shift(match, everywhere, ~everywhere, np.zeros(2))
    assert statistics.tolist() == [0, 0, 0, 0]
    assert found.sigma_u == pytest.approx(0.1)


@pytest.fixture(scope="module")
def matched(twin, twin_cube, glacier):
    """Cube and pairs of the small twin."""
    table = pairs.choose_pairs(twin["table"], glacier, [2020, 2021], 2)
    return twin_cube, registration.register_pairs(twin_cube, table, twin["masks"])


@pytest.mark.run
def test_a_displacement_states_the_matcher_that_ran_first(matched, twin):
    data, table = matched
    stable = twin["masks"].stable.values
    alone = displacement.match_pairs(data, table, stable, "dis")
    after = displacement.match_pairs(data, table, stable, "dis", prewarp="farneback")
    default = displacement.match_pairs(data, table, stable, "raft", network=None)
    assert json.loads(alone.attrs["options"]) == json.loads(default.attrs["options"]) == {}
    assert json.loads(after.attrs["options"]) == {"prewarp": "farneback"}
    assert not np.array_equal(alone.u[0].values, after.u[0].values, equal_nan=True)


def test_a_network_may_be_given_as_a_file(matched, twin, tmp_path):
    data, table = matched
    path = tmp_path / "mine.safetensors"
    save_weights(make_network(), path)
    lazy = displacement.match_pairs(data, table, twin["masks"].stable.values, "raft", network=path)
    assert lazy.attrs["network"] == fingerprint(make_network())


@pytest.mark.run
def test_labels_do_not_depend_on_chunks_or_workers(matched, twin):
    """Threads, processes and a cluster give identical bits for any chunks."""
    data, table = matched
    stable, ice = twin["masks"].stable.values, twin["masks"].glacier.values

    def labels(**chunks):
        return displacement.match_pairs(
            data.chunk(chunks), table, stable, "horn-schunck", regions=ice, check_consistency=True
        )

    results = []
    for workers, chunks in (
        (2, {"scene": 1, "y": 64, "x": 50}),
        (1, {"scene": -1, "y": -1, "x": -1}),
    ):
        results.append(labels(**chunks).compute(scheduler="threads", num_workers=workers))
    results.append(labels(scene=2).compute(scheduler="processes", num_workers=2))
    with (
        LocalCluster(n_workers=2, threads_per_worker=1, dashboard_address=":0") as cluster,
        Client(cluster),
    ):
        results.append(labels(scene=3).compute())
    assert np.isfinite(results[0].residual).any()
    for name in results[0].data_vars:
        for other in results[1:]:
            assert np.array_equal(results[0][name].values, other[name].values, equal_nan=True), name


def test_matching_is_lazy_and_recovers_the_motion_of_the_ice(matched, twin, twin_folder):
    data, table = matched
    lazy = displacement.match_pairs(
        data.chunk(scene=1), table, twin["masks"].stable.values, "horn-schunck"
    )
    assert all(lazy[name].chunks for name in ("u", "v", "quality"))
    result = lazy.isel(pair=[0]).load()
    truth = read_truth(twin_folder, result)
    ice = twin["masks"].glacier.values
    motions = true_pairs(truth, result)
    matcher = scores.score_pairs(result, motions, ice)
    zero = scores.score_pairs(result.assign(u=result.u * 0, v=result.v * 0), motions, ice)
    assert matcher["error"] < 0.5 * zero["error"]
    assert abs(matcher["along"]) < 0.15
    assert zero["along"] == pytest.approx(-1)
    table = displacement.summarise_pairs(result, ice)
    assert table.px_per_day[0] == pytest.approx(table.median_px[0] / table.days[0])
    assert table.m_per_year[0] == pytest.approx(table.median_px[0] * 10 / (table.days[0] / 365.25))
