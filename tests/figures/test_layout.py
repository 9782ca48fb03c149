"""Fixed margins hold every label."""

from itertools import combinations

import numpy as np
import pytest
from known_flow import make_channel, with_years
from yearly_maps import with_time_axis

from gdiv import figures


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
