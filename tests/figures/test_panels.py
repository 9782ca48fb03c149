"""Style, panels, scale bars and signs."""

import matplotlib.pyplot as plt
import numpy as np
import pytest
import xarray as xr
from figure_data import make_map

from gdiv.figures.panels import (
    choose_columns,
    compute_extent,
    draw_colour_bar,
    draw_image,
    draw_scale_bar,
    make_panels,
    speed_norm,
    thin_image,
)
from gdiv.figures.style import STYLE, styled


def test_the_extent_includes_whole_pixels():
    data = make_map()
    assert compute_extent(data) == pytest.approx((339_995, 340_395, 5_089_605, 5_090_005))


def test_panels_fill_rows_and_unused_axes_are_hidden():
    figure, axes = make_panels(5, make_map())
    assert axes.shape == (5,)
    assert len(figure.axes) == 6
    assert not figure.axes[5].axison


def test_images_have_a_title_limits_and_a_background():
    data = make_map()
    _, (axis,) = make_panels(1, data)
    picture = draw_image(axis, data.values, data, "speed (m/yr)", background=data.values)
    assert axis.get_title("left") == "speed (m/yr)"
    assert picture.get_clim() == pytest.approx(np.percentile(data, [2, 98]))
    assert len(axis.images) == 2


def test_colour_bars_are_labelled():
    data = make_map()
    _, axes = make_panels(2, data)
    picture = draw_image(axes[0], data.values, data, "")
    bar = draw_colour_bar(picture, axes, "error (px)", "max")
    assert bar.ax.get_ylabel() == "error (px)"
    assert bar.extend == "max"


@pytest.mark.parametrize("count", range(1, 13))
def test_rows_are_at_most_four_panels_with_few_empty_panels(count):
    columns = choose_columns(count)
    assert 1 <= columns <= 4
    assert -count % columns <= 2


def test_the_style_is_restored_after_an_error():
    before = {name: plt.rcParams[name] for name in STYLE}
    with pytest.raises(ZeroDivisionError), styled():
        assert plt.rcParams["font.size"] == STYLE["font.size"]
        1 / 0  # noqa: B018
    assert {name: plt.rcParams[name] for name in STYLE} == before


def test_colours_resolve_slow_ice_beside_fast_ice():
    alike = speed_norm([np.array([20.0, 40.0, 60.0])], 90)
    assert alike(45) == 0.5
    mostly_slow = speed_norm([np.array([50.0, 200.0, 300.0]), np.array([2400.0, np.nan])], 2500)
    assert mostly_slow(250) > 0.3
    assert (mostly_slow(0), mostly_slow(2500)) == (0, 1)
    assert speed_norm([np.array([np.nan])], 90)(45) == 0.5


def draw_map(data):
    """Draw a map with its scale bar; return the panel."""
    _, (axis,) = make_panels(1, data)
    draw_image(axis, data.values, data, "speed")
    draw_scale_bar(axis)
    return axis


def test_the_scale_bar_has_a_round_length_and_north_is_up():
    axis = draw_map(make_map())
    assert [text.get_text() for text in axis.texts] == ["0.1 km", "N"]
    left, right = axis.lines[0].get_xdata()
    assert (right - left) * np.ptp(axis.get_xlim()) == pytest.approx(100)


def test_short_scale_bars_are_in_metres():
    axis = draw_map(make_map(size=8))
    assert axis.texts[0].get_text() == "20 m"


def test_large_images_are_thinned():
    assert thin_image(np.zeros((4000, 6000), np.uint8)).shape == (1334, 2000)


def test_the_maps_of_a_wide_glacier_are_stacked():
    wide = xr.Dataset(coords={"y": np.arange(20), "x": np.arange(100)})
    figure, axes = make_panels(3, wide, bars=3)
    assert axes[0].get_gridspec().get_geometry() == (3, 1)
    plt.close(figure)
