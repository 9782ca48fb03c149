"""Two processing baselines are two terrain models only if their ground differs."""

import numpy as np
import pandas as pd
import pytest
import xarray as xr
from scipy import ndimage

from gdiv.pixels.textures import fractal_texture
from gdiv.scenes import terrain
from gdiv.scenes.own_cube import standardise_cube

TEXTURE = fractal_texture(192, 1.2, seed=1)
ROWS, COLUMNS = np.indices(TEXTURE.shape)


def count_models(baselines, distortion=0.0, has_ground=True):
    relief = 0.4 + distortion * np.sin(ROWS / 25)
    other = ndimage.map_coordinates(TEXTURE, [ROWS, COLUMNS + relief], mode="reflect")
    axes = {"y": 5.09e6 - 10 * ROWS[:, 0], "x": 5e5 + 10 * COLUMNS[0]}
    axes |= {"time": pd.to_datetime(["2023-08-01", "2024-08-02"]), "baseline": ("time", baselines)}
    layers = {"reflectance": (("time", "y", "x"), 9 + np.stack([TEXTURE, other]))}
    layers |= {"glacier": (("y", "x"), ROWS < 20), "stable": (("y", "x"), (ROWS > 30) & has_ground)}
    return len(set(standardise_cube(xr.Dataset(layers, axes, {"crs": 32632})).terrain.values))


@pytest.mark.slow
def test_the_ground_decides_between_later_baselines():
    assert count_models([5.09, 5.11]) == 1
    assert count_models([5.09, 5.11], distortion=1.0) == 2
    assert count_models([5.09, 5.11], distortion=1.0, has_ground=False) == 1


@pytest.mark.slow
def test_a_gap_in_the_cloud_does_not_prove_one_model(monkeypatch):
    spreads = iter([0.1, 0.4, 0.5])
    monkeypatch.setattr(terrain, "measure_shift", lambda *_: {"shift_spread": next(spreads)})
    images = np.tile(9 + TEXTURE, (6, 1, 1))
    images[0, 60:] = np.nan
    days = [f"{year}-08-{day}" for year in (2023, 2024) for day in ("01", "11", "21")]
    axes = {"y": 5.09e6 - 10 * ROWS[:, 0], "x": 5e5 + 10 * COLUMNS[0], "time": pd.to_datetime(days)}
    axes["baseline"] = "time", np.repeat([5.09, 5.11], 3)
    layers = {"reflectance": (("time", "y", "x"), images)}
    layers |= {"glacier": (("y", "x"), ROWS < 20), "stable": (("y", "x"), ROWS > 30)}
    assert len(set(standardise_cube(xr.Dataset(layers, axes, {"crs": 32632})).terrain.values)) == 2


def test_the_documented_change_needs_no_evidence_on_the_ground():
    assert count_models([2.14, 5.11]) == 2
