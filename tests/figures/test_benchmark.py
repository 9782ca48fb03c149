"""Figures of the benchmark."""

import numpy as np
import pytest

from gdiv.figures.errors import plot_case

pytestmark = pytest.mark.usefixtures("close_figures")


def test_the_error_of_a_matcher_is_that_of_the_scored_ice():
    image = np.random.default_rng(0).normal(size=(20, 20))
    ice = np.zeros((20, 20), bool)
    ice[:, 5:15] = True
    truth = np.stack([np.where(ice, 4.0, 0.0), np.zeros((20, 20))])
    found = truth + np.where(ice, 0.25, 8.0)
    figure = plot_case([image, image], truth, {"DIS": found}, ice, ~ice | ice, "A case")
    titles = [axis.get_title() for axis in figure.axes[:4]]
    assert titles == ["reference", "secondary", "truth", "DIS\nmean error 0.35 px"]
