"""Streams, velocity, mass and motion of the twin's ice."""

import numpy as np
import pytest
import shapely
from places import glacier_with_twin
from pyproj import Transformer

from gdiv.catalog import Branch, TwinDescription
from gdiv.scenes.grid import study_grid
from gdiv.twin.ice import DEPTH_FACTOR, SMOOTHING, Ice, advect, join_streams, mass_balance

EPSG = 32632
#: Longitude, latitude, half width in metres and speed in m/yr: straight north.
POINTS = [(6.94, 45.890 + 0.002 * step, 200, 30 + 10 * step) for step in range(5)]


@pytest.mark.slow
def test_stakes_move_at_their_published_speed():
    entry = glacier_with_twin("mer-de-glace")
    grid = study_grid(entry.bbox, entry.epsg)
    ice = Ice(entry, grid)
    to_grid = Transformer.from_crs(4326, entry.epsg, always_xy=True)
    for stake, speed in zip(entry.stakes, (69.5, 34, 18), strict=True):
        column, row = ~grid.affine * to_grid.transform(stake.lon, stake.lat)
        start = np.array([column, row]) - 0.5
        end = advect(ice.vx, ice.vy, 10, start, 1.0)
        assert 10 * np.hypot(*(end - start)) == pytest.approx(speed, rel=0.03)


def test_ice_moves_only_within_its_outline(truth):
    speed = np.hypot(truth.vx, truth.vy).values
    assert speed.max() < 110 and (speed == 0).mean() > 0.3


@pytest.fixture(scope="module")
def grid():
    return study_grid((6.93, 45.888, 6.95, 45.900), EPSG)


@pytest.fixture(scope="module")
def streams(grid):
    return join(grid, Branch(name="trunk", points=POINTS, debris=0.4))


def join(grid, *branches):
    description = TwinDescription(
        branches=branches, elevation=(1500, 1700), snow_line=2500, years=[2020]
    )
    return join_streams(description, list(branches), grid)


def test_speed_and_direction_follow_the_centreline(streams, grid):
    to_grid = Transformer.from_crs(4326, EPSG, always_xy=True)
    longitude, latitude, _, speed = POINTS[2]
    column, row = ~grid.affine * to_grid.transform(longitude, latitude)
    pixel = (int(row), int(column))
    assert streams.weight[pixel] == pytest.approx(1, abs=0.05)
    assert streams.north[pixel] == pytest.approx(speed, rel=0.03)
    assert abs(streams.east[pixel]) < 3
    assert streams.debris[pixel] > 0.1


def test_streams_end_at_their_margin(streams, grid):
    outline = streams.outline
    assert outline.area == pytest.approx(400 * 890, rel=0.15)
    x, y = np.meshgrid(grid.coordinates["x"].values, grid.coordinates["y"].values)
    distance = shapely.distance(shapely.points(x, y), outline)
    assert not streams.weight[distance > 20].any()


def test_tributaries_add_up_where_they_meet(grid, streams):
    tributary = [(6.936, 45.893, 100, 20), (6.938, 45.8945, 100, 20), (6.94, 45.896, 100, 20)]
    joined = join(
        grid,
        Branch(name="trunk", points=POINTS, debris=0.4),
        Branch(name="tributary", points=tributary),
    )
    assert joined.outline.area > streams.outline.area
    assert (joined.weight >= streams.weight - 1e-9).all()
    assert (joined.weight > streams.weight + 0.1).any()


def test_thickness_follows_from_the_flux(streams):
    assert 0 < streams.thickness[streams.weight > 0.9].min() < streams.thickness.max() < 100


def test_the_twin_conserves_mass(truth):
    """Flux through a closed box of ice equals the balance and the thinning inside."""
    spacing = truth.attrs["spacing"]
    flux = [
        DEPTH_FACTOR * (truth.thickness * truth[name]).values * spacing for name in ("vx", "vy")
    ]
    speed = np.hypot(truth.vx, truth.vy).values
    row, column = np.unravel_index(np.argmax(speed), speed.shape)
    half = int(3 * SMOOTHING / spacing)
    row = int(np.clip(row, half + 1, speed.shape[0] - half - 2))
    column = int(np.clip(column, half + 1, speed.shape[1] - half - 2))
    rows, columns = slice(row - half, row + half), slice(column - half, column + half)
    east, north = flux
    out = east[rows, column + half].sum() - east[rows, column - half].sum()
    out += north[row - half, columns].sum() - north[row + half, columns].sum()
    inside = (truth.balance + truth.thinning).values[rows, columns].sum() * spacing**2
    through = np.abs(east[rows, column - half]).sum() + np.abs(north[row - half, columns]).sum()
    assert abs(out - inside) < 0.1 * through


def test_the_tongue_melts(truth):
    ice = truth.thickness.values > 30
    assert -12 < np.median(truth.balance.values[ice]) < 0


def test_advection_forward_and_backward_returns_to_the_start(truth):
    points = np.stack(np.meshgrid(np.arange(40.0, 120, 7), np.arange(40.0, 120, 7)))
    forward = advect(truth.vx.values, truth.vy.values, 10.0, points, 1.3)
    backward = advect(truth.vx.values, truth.vy.values, 10.0, forward, -1.3)
    assert np.abs(backward - points).max() < 1e-3 < np.abs(forward - points).max()


def test_points_at_rest_stay_and_do_not_affect_points_that_move():
    east = np.zeros((20, 20), np.float32)
    east[:, 10:] = 25
    points = np.array([[3, 15, 4, 12], [5, 6, 7, 8]])
    end, _ = advect(east, 0 * east, 10.0, points, 1.0)
    assert np.allclose(end, [3, 17.5, 4, 14.5])
    alone, _ = advect(east, 0 * east, 10.0, points[:, [1, 3]], 1.0)
    assert np.array_equal(alone, end[[1, 3]])


def test_ice_that_is_stretched_needs_accumulation():
    vx = np.tile(0.1 * 10 * np.arange(64.0), (64, 1))  # a strain rate of 0.1 per year
    balance = mass_balance(vx, 0 * vx, 100 + 0 * vx, 0 * vx, np.ones((64, 64), bool), 10.0)
    assert balance[32, 32] == pytest.approx(9, abs=5e-7)
