"""Figures of errors."""

import numpy as np
import pandas as pd
from figure_data import legend_of
from gdiv.old_names.retired_velocity import plot_error_by_displacement

from gdiv.figures import plot_glaciers, plot_reliability, plot_subsampling
from gdiv.figures.errors import plot_case


def test_errors_are_plotted_against_the_displacement_in_pixels():
    table = pd.DataFrame({"displacement": [1.0, 2.0], "error": [0.1, 0.3]})
    figure = plot_error_by_displacement({"dis": table, "raft": table})
    (axis,) = figure.axes
    assert axis.get_xlabel() == "true displacement (px)"
    assert axis.get_ylabel() == "mean error (px)"
    assert legend_of(figure) == ["DIS", "RAFT hybrid"]


def test_coverage_is_plotted_by_class_of_speed_and_ratios_by_side_of_the_block():
    table = pd.DataFrame(
        {"speed": ["all"] * 2 + ["10 to 30"] * 2, "pixels": [90, 90, 40, 40]}
        | {"stated": [0.5, 0.9] * 2, "found": [0.4, 0.8, 0.5, 0.9]}
    )
    blocks = pd.DataFrame({"side": [100.0, 400.0], "blocks": [90, 8], "ratio": [0.9, 1.2]})
    figure = plot_reliability(table, table, blocks)
    single, mosaic, ratios = figure.axes
    assert (single.get_title(), mosaic.get_title()) == ("single pairs", "mosaic")
    assert single.get_ylabel() == "observed coverage"
    assert legend_of(figure) == ["all", "10 to 30"]
    assert figure.legends[0].get_title().get_text() == "true speed (m/yr)"
    assert ratios.lines[-1].get_ydata().tolist() == [0.9, 1.2]
    assert ratios.get_ylabel() == "true / stated error"


def test_errors_are_plotted_against_the_number_of_pairs():
    table = pd.DataFrame({"mosaic": ["robust", "mean"] * 2, "pairs": [1, 1, 4, 4], "rmse": 3.0})
    figure = plot_subsampling(table, "the truth")
    (axis,) = figure.axes
    assert axis.get_xlabel() == "number of pairs"
    assert axis.get_ylabel() == "RMS difference from\nthe truth (m/yr)"
    assert [label.get_text() for label in axis.get_xticklabels()] == ["1", "4"]
    assert legend_of(figure) == ["robust", "mean"]


def test_glaciers_are_rows_and_matchers_colours():
    table = pd.DataFrame({"dis": [10.0, 20.0], "raft": [8.0, 15.0]}, ["Aletsch", "Tasman"])
    figure = plot_glaciers(table)
    (axis,) = figure.axes
    assert [label.get_text() for label in axis.get_yticklabels()] == ["Aletsch", "Tasman"]
    assert axis.get_xlabel() == "RMSE (% of median speed)"
    assert legend_of(figure) == ["DIS", "RAFT hybrid"]


def test_the_error_of_a_matcher_is_that_of_the_scored_ice():
    image = np.random.default_rng(0).normal(size=(20, 20))
    ice = np.zeros((20, 20), bool)
    ice[:, 5:15] = True
    truth = np.stack([np.where(ice, 4.0, 0.0), np.zeros((20, 20))])
    found = truth + np.where(ice, 0.25, 8.0)
    figure = plot_case([image, image], truth, {"DIS": found}, ice, ~ice | ice, "A case")
    titles = [axis.get_title() for axis in figure.axes[:4]]
    assert titles == ["reference", "secondary", "truth", "DIS\nmean error 0.35 px"]
