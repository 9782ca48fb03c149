"""Maps of one velocity."""

import geopandas as gpd
import matplotlib.pyplot as plt
import numpy as np
import pandas as pd
import pytest
from figure_data import legend_of, make_velocity, titles_of
from known_flow import line, make_channel, point, with_years

from gdiv.figures import plot_speed_map, plot_trend, plot_velocity


def test_velocity_has_panels_for_speed_error_and_pairs_or_quality():
    velocity = make_velocity()
    figure = plot_velocity(velocity, 40)
    titles = ["speed (m/yr)", "1-sigma error (m/yr)", "number of pairs"]
    assert titles_of(figure.axes[:3]) == titles
    assert figure.axes[0].images[-1].get_clim() == (0, 40)
    (arrows,) = figure.axes[0].collections
    slopes = arrows.V / arrows.U
    assert slopes == pytest.approx(0.5), "along the flow"
    assert figure.axes[2].images[-1].get_clim() == (0, 5)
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
    assert margin.vertices[:, 0] == pytest.approx(float(velocity.x.mean()), abs=20)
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


def test_the_large_map_needs_no_flags_and_no_projection():
    velocity = make_velocity()[["v", "vx", "vy", "v_error"]]
    assert plot_speed_map(velocity).axes[0].get_xlabel() == "easting (km)"


def test_the_trend_is_mapped_on_the_ice_and_hatched_within_its_error():
    stack = with_years(make_channel())
    stack.v_trend_error[:50] = 6
    stack["flags"][:, :20] |= 1024
    axis = plot_trend(stack.sortby("y")).axes[0]
    shown = axis.images[0].get_array()
    assert shown[50, 0] == pytest.approx(-10) and shown.mask[:20].all()
    hatched = axis.collections[0].get_paths()[0]
    assert hatched.contains_points([(680e3, 5100.1e3), (680e3, 5099.9e3)]).tolist() == [True, False]
    assert hatched.contains_point((679.1e3, 5099.9e3)), "filled by the prior"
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
    assert legend_of(axis) == ["in doubt"] and "synthetic" in axis.get_title("left")
    assert not (other.has_data() or figure.legends or figure.get_suptitle())
    assert figure.get_size_inches().tolist() == [8, 3] and plt.get_fignums() == [figure.number]


def test_stakes_may_be_a_table_of_surveys_but_must_lie_on_the_map(tmp_path):
    x, y = point(100, 50).coords[0]
    table = pd.DataFrame({"name": "A", "x": x, "y": y, "crs": 32632, "year": [2021, 2022]})
    table.assign(speed=40).to_csv(tmp_path / "stakes.csv", index=False)
    for stakes in (table.assign(speed=40), str(tmp_path / "stakes.csv")):
        axis = make_channel().gdiv.plot_map(stakes=stakes).axes[0]
        assert axis.collections[-1].get_offsets().tolist() == [pytest.approx([x, y])]
    with pytest.raises(ValueError, match="no stake lies on the map; check its CRS"):
        make_channel().gdiv.plot_map(stakes=point(9000, 0))
