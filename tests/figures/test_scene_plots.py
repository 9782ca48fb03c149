"""Figures of the study site and its scenes."""

import geopandas as gpd
import pandas as pd
import pytest
import shapely
from figure_data import make_map, make_outline, make_stakes, titles_of

from gdiv.figures import plot_site, plot_timeline


@pytest.mark.slow
def test_the_site_has_named_stakes_coordinates_and_a_globe():
    data = make_map()
    figure = plot_site(data.values, data, make_outline(), make_stakes(), "Mer de Glace")
    axis = figure.axes[0]
    assert axis.get_title("left") == "Mer de Glace"
    assert axis.get_xlabel() == "easting (km)"
    assert axis.get_ylabel() == "northing (km)"
    assert {"A", "B", "N"} < {text.get_text() for text in axis.texts}
    assert axis.child_axes[0].projection is not None
    figure.canvas.draw()


@pytest.mark.slow
def test_the_globe_shows_a_glacier_across_180_degrees():
    data = make_map()
    outline = gpd.GeoDataFrame(geometry=[shapely.box(-5e3, -1.31e6, 5e3, -1.30e6)], crs=3031)
    figure = plot_site(data.values, data, outline, make_stakes()[:0], "Ross Ice Shelf")
    (longitude,), (latitude,) = figure.axes[0].child_axes[0].lines[0].get_data()
    assert (abs(longitude), latitude) == pytest.approx((180, -78), abs=0.2)


def test_the_timeline_has_one_panel_per_season_and_short_reasons():
    scenes = pd.DataFrame(
        {
            "date": pd.to_datetime(["2020-07-01", "2020-08-01", "2021-07-01", "2021-08-01"]),
            "season_year": [2020, 2020, 2021, 2021],
            "verdict": ["use", "drop", "drop", "drop"],
            "reason": ["", "snow on 80% of the ground", "could not be read", "a fault"],
        }
    )
    axes = plot_timeline(scenes).axes
    assert titles_of(axes) == ["season 2020", "season 2021"]
    reasons = [[text.get_text() for text in axis.texts] for axis in axes]
    assert reasons == [["snow"], ["unreadable", "other"]]
    first, second = (axis.get_xlim()[0] for axis in axes)
    assert second - first == 365, "the dates must be aligned, also after a leap day"
    assert len(plot_timeline(scenes[:1]).axes[0].get_xticks()) >= 2, "also for a single day"


@pytest.mark.slow
def test_names_of_the_site_are_not_read_as_mathematics():
    data, name = make_map(), r"$\frac$"
    figure = plot_site(data.values, data, make_outline(), make_stakes().assign(name=name), name)
    figure.canvas.draw()
    assert figure.axes[0].get_title("left") == r"\$\frac\$"
