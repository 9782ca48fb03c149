"""Why the paper's solver maps the lower Rhone Glacier in one year only (docs/results.md)."""

from itertools import combinations

import numpy as np
import pytest
from real_sets import need_set
from scipy import ndimage

import gdiv
from gdiv import coarse_to_fine
from gdiv.pixels.contrast import sobel_gradient

#: Northing below which the glacier flows south, by about three pixels per year.
LOWER = 5_162_000
#: The scenes that a study finds free of snow, cloud and shadow.
CLEAR = [
    "2015-09-08",
    *("2016-08-03", "2016-08-13", "2016-09-02", "2016-09-09"),
    *("2017-06-26", "2017-07-19", "2017-08-15", "2017-08-23", "2017-10-04"),
    "2018-09-09",
]


def southward_by_level(first, second, inner):
    """Mean motion on the coarsest and on the finest level, in pixels of the scenes."""
    levels = list(coarse_to_fine(first, second))
    means = []
    for step, (_, _, down) in ((4, levels[0]), (1, levels[-1])):
        rows, columns = np.nonzero(inner[::step, ::step])
        means.append(step * down[rows, columns].mean())
    return means


@pytest.mark.slow
def test_the_coarsest_level_decides_and_finds_most_from_the_scene_of_2015():
    cube = gdiv.open_stack(need_set("swiss/rhone")).sel(band="B08").load()
    ice, years, orbits = cube.glacier.values, cube.time.dt.year.values, cube.orbit.values
    inner = ndimage.binary_erosion(ice, iterations=5) & (cube.y.values < LOWER)[:, None]
    scenes = cube.reflectance.where(ice).values
    images = [np.add(*sobel_gradient(scene)) for scene in scenes]
    clear = np.flatnonzero(np.isin(cube.time.values.astype("M8[D]"), np.array(CLEAR, "M8[D]")))
    pairs = [
        (i, j)
        for i, j in combinations(clear, 2)
        if years[j] - years[i] == 1 and orbits[i] == orbits[j]
    ]
    coarse, fine = np.transpose([southward_by_level(images[i], images[j], inner) for i, j in pairs])
    from_2015 = np.array([years[i] == 2015 for i, _ in pairs])

    assert (from_2015.sum(), len(pairs)) == (3, 15)
    assert coarse[from_2015].min() > coarse[~from_2015].max()
    assert fine[from_2015].min() > fine[~from_2015].max()
    assert np.median(fine - coarse) < 1.2
