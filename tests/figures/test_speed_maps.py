"""Maps and graphs show the numbers of their velocity, and hold every label."""

from inspect import signature
from itertools import combinations

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import pytest
import xarray as xr
from known_flow import CENTRE, line, make_channel, make_flow, point, with_years
from matplotlib.collections import QuadMesh
from matplotlib.text import Text
from yearly_maps import slowing_channel, with_time_axis

from gdiv import figures
from gdiv.figures import plot_maps, plot_trend
from gdiv.maps.areas import average_years


def test_the_trend_is_mapped_on_the_ice_and_hatched_within_its_error():
    stack = slowing_channel()
    stack.v_trend_error[:50] = 6
    stack["flags"][:, :20] |= 1024
    axis = plot_trend(stack.sortby("y")).axes[0]
    shown = axis.images[0].get_array()
    assert shown[50, 0] == pytest.approx(-10) and shown.mask[:20].all()
    hatched = axis.collections[0].get_paths()[0]
    assert hatched.contains_points([(680e3, 5100.1e3), (680e3, 5099.9e3)]).tolist() == [True, False]
    assert hatched.contains_point((679.1e3, 5099.9e3)), "filled by interpolation"
    with pytest.raises(ValueError, match="no trend"):
        plot_trend(stack.drop_vars("v_trend"))


def test_a_map_is_drawn_into_given_axes_with_stakes_and_gates_of_any_crs(tmp_path):
    velocity = make_channel()
    velocity["flags"][:, :20] |= 1024
    points = [point(100, 50), point(9000, 0)]
    stakes = gpd.GeoDataFrame({"name": ["$A$", "elsewhere"]}, geometry=points, crs=32632)
    gate = gpd.GeoDataFrame({"name": ["snout"]}, geometry=[line((0, -300), (0, 300))], crs=32632)
    gate.to_crs(2056).to_file(tmp_path / "gate.gpkg")
    figure, (axis, other) = plt.subplots(1, 2, figsize=(8, 3))
    shapes = {"stakes": stakes.to_crs(4326), "gates": tmp_path / "gate.gpkg"}
    assert velocity.gdiv.plot_map(ax=axis, **shapes) is figure

    assert axis.collections[-1].get_offsets().tolist() == [pytest.approx(points[0].coords[0])]
    np.testing.assert_allclose(axis.lines[0].get_xydata(), gate.get_coordinates(), atol=0.01)
    assert [text.get_text() for text in axis.texts] == [r"\$A\$", "snout"]
    assert axis.get_xlim() == (679_000, 681_000), "the user can draw more in the CRS of the map"
    assert axis.get_legend().texts[0].get_text() == "flagged"
    assert "synthetic" in axis.get_title("left")
    assert not (other.has_data() or figure.legends or figure.get_suptitle())
    assert figure.get_size_inches().tolist() == [8, 3] and plt.get_fignums() == [figure.number]


@pytest.mark.slow
@pytest.mark.parametrize(("shape", "rows"), [((90, 40), 1), ((40, 40), 2)])
def test_maps_share_a_linear_scale_and_their_titles_stay_apart(shape, rows):
    speed = xr.DataArray(np.ones(shape), {"y": -np.arange(shape[0]), "x": np.arange(shape[1])})
    titles = [f"paper-horn-schunck, {year}" for year in range(2016, 2022)]
    velocity = xr.Dataset({"vx": speed, "vy": speed})
    figure = plot_maps(dict.fromkeys(titles, velocity), speed > 0, 100)
    figure.canvas.draw()
    axes = [axis for axis in figure.axes if axis.images]
    assert {axis.images[0].norm(25) for axis in axes} == {0.25}
    assert len({round(axis.bbox.y0) for axis in axes}) == rows
    boxes = [axis.get_tightbbox() for axis in axes]
    assert [box.count_overlaps(boxes) for box in boxes] == [1] * 6


@pytest.fixture
def stack():
    return slowing_channel()


def test_speed_in_time_has_the_years_and_their_error_of_change(stack):
    (axis,) = figures.plot_speed_in_time(stack).axes
    np.testing.assert_allclose(axis.lines[0].get_ydata()[::3], [48, 40, 32], rtol=1e-3)
    bands = [np.ptp(band.get_paths()[0].vertices[:, 1]) for band in axis.collections]
    assert bands == pytest.approx([1, 2])
    assert "Slowed by 20" in axis.figure.get_suptitle() and "synthetic" in axis.get_title("left")


def test_a_gap_in_one_year_of_an_older_stack_is_no_change():
    steady = with_time_axis(with_years(make_channel(), dict.fromkeys([2021, 2022, 2023], 1)))
    for name in ("annual_v", "annual_vx"):
        steady[name][0, 30:70] = steady[name][1] = np.nan
    first, missing, last = average_years(steady.drop_vars("glacier_speed")).v
    assert first == pytest.approx(last, rel=1e-3) and np.isnan(missing)


def test_distance_against_time_has_each_year_and_its_difference(stack):
    axes = figures.plot_profile_in_time(stack.gdiv.profile()).axes
    for axis, expected in zip(axes, ([60, 50, 40], [10, 0, -10]), strict=False):
        rows = [np.ma.median(mesh.get_array()) for mesh in axis.findobj(QuadMesh)]
        np.testing.assert_allclose(rows, expected, atol=0.1)


@pytest.mark.slow
@pytest.mark.parametrize(("factor", "columns"), [(0.01, 40), (300, None)])
def test_labels_stay_apart_and_within_the_figure(factor, columns):
    stack = with_time_axis(slowing_channel())
    names = [name for name in stack if name.removeprefix("annual_").startswith("v")]
    stack = stack.assign({name: factor * stack[name] for name in names})
    profile, part = stack.gdiv.profile(), stack.isel(x=slice(columns))
    for figure in (
        part.gdiv.plot(),
        part.gdiv.plot_map(),
        figures.plot_trend(part),
        figures.plot_speed_in_time(stack),
        figures.plot_speed_along(profile),
        figures.plot_profile_in_time(profile),
    ):
        figure.draw_without_rendering()
        parts = [[each] for each in (*figure.texts, *figure.legends)]
        parts += [[axis.patch, axis.xaxis, axis.yaxis] for axis in figure.axes]
        boxes = [(n, each.get_tightbbox()) for n, part in enumerate(parts) for each in part]
        boxes = [(n, box) for n, box in boxes if box and box.width]
        assert all(figure.bbox.count_contains(box.corners()) == 4 for _, box in boxes)
        assert not any(a.overlaps(b) for (m, a), (n, b) in combinations(boxes, 2) if m != n)


def test_arrows_follow_the_flow_where_it_exceeds_its_noise_and_the_scale_is_true():
    velocity = make_flow(lambda x, y: (30 + 0 * x, 15 + 0 * y))
    velocity.v_error[:, 100:] = 20
    axis = velocity.gdiv.plot(max_speed=40).axes[0]
    arrows = axis.collections[0]
    slopes = arrows.V / arrows.U
    assert slopes == pytest.approx(0.5) and arrows.X.max() < CENTRE[0]
    assert axis.images[0].get_clim() == (0, 40) and axis.texts[0].get_text() == "0.5 km"
    assert np.ptp(axis.lines[0].get_xdata()) * np.ptp(axis.get_xlim()) == pytest.approx(500)


@pytest.mark.parametrize("method", ["plot", "plot_map"])
def test_north_is_up_in_a_map_and_in_the_image_below_it(method):
    velocity = make_flow(lambda x, y: (30 + y / 20, 0 * y), lambda x, y: x == x)
    upside_down = velocity.sortby("y")
    axis = getattr(upside_down.gdiv, method)(image=upside_down.v.values).axes[0]
    assert len(axis.images) == 2
    for picture in axis.images:
        np.testing.assert_array_equal(picture.get_array(), velocity.v)


def test_a_row_of_maps_shows_only_the_ice_and_its_stakes_on_one_scale():
    velocity, (x, y) = make_channel(), CENTRE
    sites = pd.DataFrame({"x": [x], "y": [y], "speed": [12.0]})
    axis = plot_maps({"stack": velocity}, velocity["flags"] == 0, 1, sites).axes[0]
    (picture,), (circles,) = axis.images, axis.collections
    assert picture.get_array().count() == 60 * 200
    assert picture.norm.vmax == pytest.approx(50, rel=0.05), "the given limit was too low"
    assert circles.to_rgba(circles.get_array()[0]) == picture.to_rgba(12.0)


def test_stakes_may_be_a_table_but_must_lie_on_the_map():
    table = pd.DataFrame({"name": ["A"], "x": CENTRE[0], "y": CENTRE[1], "crs": 32632})
    axis = make_channel().gdiv.plot_map(stakes=table).axes[0]
    assert axis.collections[-1].get_offsets().tolist() == [pytest.approx(CENTRE)]
    with pytest.raises(ValueError, match="no stake .*CRS"):
        make_channel().gdiv.plot_map(stakes=point(9000, 0))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("panels", "draw"),
    [
        (1, lambda stack, ax: figures.plot_speed_along(stack.gdiv.profile(), ax=ax)),
        (2, lambda stack, ax: figures.plot_profile_in_time(stack.gdiv.profile(), ax=ax)),
        (1, lambda stack, ax: figures.plot_speed_in_time(stack, ax=ax)),
        (1, lambda stack, ax: figures.plot_series(stack.gdiv.series(), ax=ax)),
        (1, lambda stack, ax: plot_trend(stack, ax=ax)),
        (2, lambda stack, ax: stack.gdiv.plot(ax=ax)),
        (2, lambda stack, ax: plot_maps({"a": stack, "b": stack}, stack.v > 0, ax=ax)),
        (1, lambda stack, ax: figures.plot_scenes({"a": stack.v}, ax=ax)),
        (2, lambda stack, ax: figures.plot_pyramid([[stack.v.values] * 3], (100, 200), 9, ax=ax)),
    ],
)
def test_a_plot_draws_only_into_the_given_axes(panels, draw):
    figure, (other, *own) = plt.subplots(1, 1 + panels)
    assert draw(slowing_channel(), own if panels > 1 else own[0]) is figure
    assert all(axis.has_data() for axis in own) and not other.has_data()
    assert plt.get_fignums() == [figure.number] and not figure.legends and not figure.get_suptitle()
    with pytest.raises(ValueError, match=f"has {panels} panel"):
        draw(slowing_channel(), [other, *own])


def test_every_public_plot_takes_axes():
    plots = [getattr(figures, name) for name in dir(figures) if name.startswith("plot_")]
    assert plots and [each for each in plots if "ax" not in signature(each).parameters] == []


def test_the_names_of_close_stakes_do_not_overlap():
    points = [point(10 * number, -20 * number) for number in range(6)]
    stakes = gpd.GeoDataFrame({"name": [f"S{n:02}" for n in range(6)]}, geometry=points, crs=32632)
    figure = make_channel().gdiv.plot_map(stakes=stakes)
    figure.draw_without_rendering()
    boxes = [Text.get_window_extent(name) for name in figure.axes[0].texts]
    assert len(boxes) == 6 and not any(a.overlaps(b) for a, b in combinations(boxes, 2))


@pytest.mark.slow
def test_a_background_lies_where_its_coordinates_say():
    velocity = make_channel()
    image = (velocity.y - velocity.y.min()) * (velocity.x - velocity.x.min()) / 1e3
    for given in (image.sortby("y"), image.T, image.sortby("x", ascending=False)):
        for shown in (velocity, velocity.sortby("y")):
            for figure in (
                shown.gdiv.plot_map(image=given),
                figures.plot_velocity(shown, image=given),
            ):
                np.testing.assert_array_equal(figure.axes[0].images[0].get_array(), image)
    for draw in (velocity.gdiv.plot_map, velocity.gdiv.explore):
        with pytest.raises(ValueError, match="coordinates y and x of the image"):
            draw(image=image.assign_coords(x=image.x + 300))
