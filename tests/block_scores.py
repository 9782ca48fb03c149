"""Scores of a matcher with given errors."""

import numpy as np
from gdiv.validation.benchmark.scores import CLASSES, ERROR_EDGES, BlockScores


def make_scores(errors):
    """Make scores with a given mean error on ice in each block."""
    shape = (len(errors), len(CLASSES))
    pixels = np.zeros(shape)
    pixels[:, 0] = 100
    histogram = np.zeros((*shape, len(ERROR_EDGES) - 1))
    bins = np.digitize(errors, ERROR_EDGES) - 1
    histogram[np.arange(len(errors)), 0, bins] = 100
    fields = dict.fromkeys(BlockScores._fields, np.zeros(shape))
    return BlockScores(
        **fields
        | {"pixels": pixels, "histogram": histogram}
        | dict.fromkeys(["error", "filled"], pixels * np.array(errors)[:, None])
    )
