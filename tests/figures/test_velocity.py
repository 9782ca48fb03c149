"""Maps of one velocity product, and maps that compare methods."""

import numpy as np
import pytest
from figure_data import make_map, make_outline, make_stakes, make_velocity, titles_of

from gdiv.figures import plot_mosaics, plot_speed_map, plot_velocity


def test_velocity_has_panels_for_speed_error_and_pairs_or_quality():
    velocity = make_velocity()
    figure = plot_velocity(velocity, 40)
    titles = ["speed (m/yr)", "1-sigma error (m/yr)", "number of pairs"]
    assert titles_of(figure.axes[:3]) == titles
    assert figure.axes[0].images[-1].get_clim() == (0, 40)
    (arrows,) = figure.axes[0].collections
    slopes = arrows.V / arrows.U
    assert slopes == pytest.approx(0.5), "along the flow"
    assert figure.axes[2].images[-1].norm.boundaries.tolist() == [0.5, 1.5, 2.5, 3.5, 4.5, 5.5]
    alone = velocity.drop_vars("count").assign(quality=velocity.v / 100)
    assert titles_of(plot_velocity(alone).axes[:3]) == [*titles[:2], "quality (0 to 1)"]


def test_noise_has_no_arrows():
    velocity = make_velocity()
    (arrows,) = plot_velocity(velocity.assign(v_error=velocity.v)).axes[0].collections
    assert arrows.N == 0


def test_the_outline_is_drawn_on_the_speed():
    """Without it, the apparent motion of the ground beside the ice would look like ice."""
    velocity = make_velocity()
    outside = velocity.x > velocity.x.mean()
    flagged = velocity.assign(flags=16 * outside.broadcast_like(velocity.v).astype("uint8"))
    margin = plot_velocity(flagged).axes[0].collections[-1].get_paths()[0]
    assert margin.vertices[:, 0] == pytest.approx(float(velocity.x.mean()) / 1000, abs=0.02)
    assert len(plot_velocity(flagged.where(~outside)).axes[0].collections) == 1, "only arrows"


@pytest.mark.filterwarnings("error")
def test_a_pair_without_a_vector_is_plotted_without_a_warning():
    velocity = make_velocity().drop_vars("count")
    empty = velocity.where(velocity.v < 0).assign(quality=0 * velocity.v)
    assert plot_velocity(empty).axes[0].images[-1].get_clim() == (0, 1)


def test_a_stretched_colour_bar_has_no_label_beyond_its_limit():
    """Labels of larger speeds would be drawn at its end."""
    velocity = make_velocity()
    slow = velocity.assign(v=velocity.v.where(velocity.x > velocity.x.mean(), 1.0))
    figure = plot_velocity(slow, max_speed=72)
    figure.canvas.draw()
    bar = next(axis for axis in figure.axes if axis.get_yscale() == "function")
    assert max(bar.get_yticks()) <= 72
    assert 0 < bar.get_yticks()[1] < 72 / 9, "the lowest third of the bar has a label, too"


IMAGE = np.random.default_rng(0).normal(size=(40, 40))


def test_mosaics_follow_the_scene_and_its_stakes():
    speeds = {"joint-labels": make_map(), "joint-raft": make_map()}
    figure = plot_mosaics(speeds, make_stakes(), make_outline(), IMAGE, 50)
    assert titles_of(figure.axes[:3]) == ["scene and stakes", "Labels, joint", "RAFT, joint"]
    first, _ = figure.axes[0].collections[-1].get_offsets().tolist()
    assert first == pytest.approx([340.15, 5089.8], abs=1e-3), "kilometres"
    for no_stakes in (None, make_stakes()[:0]):
        figure = plot_mosaics(speeds, no_stakes, make_outline(), IMAGE, 50)
        assert titles_of(figure.axes[:1]) == ["scene"]


def test_the_large_map_needs_no_flags_and_no_projection():
    velocity = make_velocity()[["v", "vx", "vy", "v_error"]]
    assert plot_speed_map(velocity).axes[0].get_xlabel() == "easting (km)"
