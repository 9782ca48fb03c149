"""Match all pairs of a cube."""

import dask
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from distributed import Client, LocalCluster
from velocity_fields import make_pair_table

from gdiv.catalog import Chain
from gdiv.paper import displacement, solve_horn_schunck
from gdiv.paper.displacement import match_pairs
from gdiv.paper.procedure import _match_quickly as match_quickly
from gdiv.pixels.textures import fractal_texture
from gdiv.scenes import pair_registration, pairs
from gdiv.twin.truth import read_truth, true_velocity

REGISTERED = Chain(registration=True)


def make_cube(side):
    """Make two scenes; the second has moved 2 px to the right."""
    texture = fractal_texture(side, 1.2, seed=0)
    images = np.stack([texture, np.roll(texture, 2, 1)])
    coords = {"scene": ["a", "b"], "y": np.arange(side), "x": np.arange(side)}
    return xr.Dataset({"reflectance": (("scene", "y", "x"), images)}, coords, {"spacing": 10.0})


def test_matching_no_pair_raises_an_error():
    with pytest.raises(ValueError, match="no pair to match"):
        match_pairs(xr.Dataset(), pd.DataFrame({"reference": []}), REGISTERED, match_quickly)


def test_scenes_that_are_too_small_are_rejected():
    with pytest.raises(ValueError, match="at least 12 pixels per side"):
        match_pairs(make_cube(8), make_pair_table(0, 0), REGISTERED, match_quickly)


def test_each_pair_has_its_own_scenes_and_shift():
    table = pd.concat([make_pair_table(0.3, -0.2), make_pair_table(0, 0.5)])
    table = table.assign(reference=["a", "b"], secondary=["b", "a"])
    found = (
        match_pairs(make_cube(48), table, REGISTERED, solve_horn_schunck).load().median(("y", "x"))
    )
    assert found.u.values == pytest.approx([1.7, -2], abs=0.05)
    assert found.v.values == pytest.approx([0.2, -0.5], abs=0.05)


def test_a_displacement_keeps_the_grid_and_the_synthetic_mark():
    cube = make_cube(24).rio.write_crs(32632).assign_attrs(synthetic="true", written="today")
    scale = xr.full_like(cube.reflectance.isel(scene=0, drop=True), 1.1).chunk()
    cube = cube.assign_coords(map_scale=scale, orbit=("scene", [65, 108]))
    found = match_pairs(cube, make_pair_table(0, 0), REGISTERED, match_quickly)
    assert list(found) == ["u", "v", "quality"] and "orbit" not in found.coords
    assert found.attrs == {
        "spacing": 10.0,
        "synthetic": "true",
        "chain": REGISTERED.model_dump_json(),
    }
    assert found.rio.crs == 32632
    assert found.map_scale.chunks is None, "a lazy coordinate would not be stored"


@pytest.mark.parametrize("large", [320**2, 0])
def test_only_the_pixels_within_a_mask_are_matched(monkeypatch, large):
    within = np.zeros((320, 320), bool)
    within[20:60, 230:290] = True
    shapes = []

    def solve(reference, secondary):
        shapes.append(reference.shape)
        return solve_horn_schunck(reference, secondary)

    monkeypatch.setattr(displacement, "LARGE", large)
    monkeypatch.setattr(displacement, "BLOCK", 160)
    arguments = make_cube(320), make_pair_table(0, 0), REGISTERED, solve
    found = match_pairs(*arguments, within).isel(pair=0).load()
    assert (found.u.notnull() == within).all() and (found.quality.values[~within] == 0).all()
    assert np.abs(found.u - 2).max() < 0.1
    assert shapes == [(124, 154)]
    with pytest.raises(ValueError, match="within has the shape"):
        match_pairs(*arguments, within[1:])


@pytest.fixture(scope="module")
def matched(twin, twin_cube, glacier):
    """Cube and pairs of the small twin."""
    table = pairs.choose_pairs(twin["table"], glacier, [2020, 2021], 2)
    return twin_cube, pair_registration.register_pairs(twin_cube, table, twin["masks"])


@pytest.mark.run
def test_labels_do_not_depend_on_chunks_or_workers(matched):
    """Threads, processes and a cluster give identical bits for any chunks."""
    data, table = matched

    def labels(**chunks):
        return match_pairs(data.chunk(chunks), table, REGISTERED, solve_horn_schunck)

    results = [
        labels(scene=1, y=64, x=50).compute(scheduler="threads", num_workers=2),
        labels(scene=-1, y=-1, x=-1).compute(scheduler="threads", num_workers=1),
        labels(scene=2).compute(scheduler="processes", num_workers=2),
    ]
    with (
        LocalCluster(n_workers=2, threads_per_worker=1, dashboard_address=":0") as cluster,
        Client(cluster),
    ):
        results.append(labels(scene=3).compute())
        results.append(
            match_pairs(data.chunk().persist(), table, REGISTERED, solve_horn_schunck).compute()
        )
    assert np.isfinite(results[0].u).any()
    for name in results[0].data_vars:
        for other in results[1:]:
            assert np.array_equal(results[0][name].values, other[name].values, equal_nan=True), name


def test_matching_is_lazy_and_recovers_the_motion_of_the_ice(matched, twin, twin_folder):
    data, table = matched
    chunked = data.assign(reflectance=data.reflectance.variable.chunk({"scene": 1}))
    with dask.config.set(scheduler=lambda *_, **__: pytest.fail("pixels were read")):
        lazy = match_pairs(chunked, table, REGISTERED, solve_horn_schunck)
    found = lazy.isel(pair=[0]).load()
    dates = str(found.reference_date.values[0]), str(found.secondary_date.values[0])
    years, ice = found.years.item(), twin["masks"].glacier.values
    true = true_velocity(read_truth(twin_folder, found), years, dates) * years / found.spacing
    error = np.hypot(found.u[0] - true.vx, found.v[0] + true.vy).values[ice]
    assert np.nanmean(error) < 0.5 * np.hypot(true.vx, true.vy).values[ice].mean()
