"""Fixed margins hold every label, and maps have the pixels that Matplotlib would draw."""

from itertools import combinations

import matplotlib.pyplot as plt
import numpy as np
import pytest
from figure_data import make_map
from known_flow import make_channel, with_years
from yearly_maps import with_time_axis

from gdiv import figures
from gdiv.figures import panels


@pytest.mark.slow
@pytest.mark.parametrize(("factor", "columns"), [(0.01, 40), (300, None)])
def test_labels_stay_apart_and_within_the_figure(factor, columns):
    stack = with_time_axis(with_years(make_channel()))
    stack = stack.assign({name: factor * stack[name] for name in ("v", "annual_v", "v_trend")})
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


def test_years_without_a_speed_keep_their_dates():
    stack = with_time_axis(with_years(make_channel())).drop_vars("glacier_speed")
    full, empty = (
        figures.plot_speed_in_time(each).axes[0].get_xlim()
        for each in (stack, stack.assign(annual_v=stack.annual_v * np.nan))
    )
    assert empty == full


@pytest.mark.parametrize("is_zoomed", [False, True])
def test_a_map_on_a_scene_looks_as_with_imshow(is_zoomed):
    grid = make_map()
    values, scene = np.random.default_rng(0).random((2, *grid.shape))
    values[:20], scene[:, :10] = np.nan, np.nan
    ours, plain = (
        plt.figure(figsize=(2, 2), dpi=100).add_axes((0.1, 0.2, 0.8, 0.8)) for _ in range(2)
    )
    panels.draw_image(ours, values, grid, "", panels.SPEED, (0, 1), scene)
    for each in ours.images:
        plain.imshow(
            each.get_array(), each.cmap, each.norm, alpha=each.get_alpha(), extent=each.get_extent()
        )
    for axis in (ours, plain):
        axis.set_axis_off()
        if is_zoomed:
            axis.set_xlim(right=np.mean(axis.get_xlim()))
        axis.figure.canvas.draw()
    drawn, expected = (np.array(axis.figure.canvas.buffer_rgba(), int) for axis in (ours, plain))
    np.testing.assert_allclose(drawn, expected, atol=3)
