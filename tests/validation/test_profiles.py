"""Profiles along the centreline."""

import geopandas as gpd
import numpy as np
import pytest
import shapely
import xarray as xr

from gdiv.twin.truth import read_truth
from gdiv.validation import profiles, stakes


def test_profiles_sample_the_centreline_and_its_stakes(twin_folder, glacier):
    truth = read_truth(twin_folder)
    data = truth[["vx", "vy"]].assign(v_error=xr.full_like(truth.vx, 2.0))
    centre = profiles.centreline(glacier)
    surveyed = stakes.read_stakes(twin_folder, glacier)
    table = profiles.sample_along(data, centre)
    near = profiles.stakes_along(surveyed, centre, 2021)
    assert table.distance.diff().dropna().to_numpy() == pytest.approx(0.02)
    assert table.error.dropna().to_numpy() == pytest.approx(2)
    assert (
        profiles.to_points(table, centre)
        .geometry.iloc[5]
        .distance(centre.iloc[0].interpolate(1000 * table.distance[5]))
        < 1e-6
    )
    assert table.distance.iloc[-1] < centre.iloc[0].length / 1000, (
        "the map ends before the centreline"
    )
    for stake in near.itertuples():
        if table.distance.min() < stake.distance < table.distance.max():
            assert np.interp(stake.distance, table.distance, table.speed) == pytest.approx(
                stake.speed, rel=0.1
            )
    far = surveyed.to_crs(centre.crs)
    assert profiles.stakes_along(far.set_geometry(far.translate(5000)), centre, 2021).empty
    assert (
        "Tacul" in set(near.name)
        and profiles.centreline(glacier.model_copy(update={"twin": None})) is None
    )


def test_speed_is_interpolated_every_20_m_inside_the_mosaic():
    values = {"vx": [[0.0, 30.0]] * 2, "vy": [[0.0, 0.0]] * 2, "v_error": [[1.0, 1.0]] * 2}
    layers = {name: (("y", "x"), value) for name, value in values.items()}
    velocity = xr.Dataset(layers, {"y": [30.0, 0.0], "x": [0.0, 30.0]})
    centre = gpd.GeoSeries([shapely.LineString([(0, 15), (100, 15)])], crs=32632)
    table = profiles.sample_along(velocity, centre)
    assert list(table) == ["distance", "speed", "error"]
    assert table.to_numpy() == pytest.approx(np.array([[0, 0, 1], [0.02, 20, 1]]))
