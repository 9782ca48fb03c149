"""A mirror of the originals gives the data on which the results were published."""

import re

import numpy as np
import pandas as pd
import pytest
import rasterio
from real_sets import need_set

from gdiv.checks import data_sets
from gdiv.checks.originals import read_registry

#: The mirror has only an excerpt of the surveys.
EXCERPT = "127469837df52ab05ecd0f9f65c6b5fd7e9013adb3a7411fd28b6b9aa6c841c7  velocity_map.html"


@pytest.fixture
def mirror(serve, tmp_path, monkeypatch):
    serve(need_set("sources/mirror"))
    (tmp_path / "sums").write_text(EXCERPT)
    monkeypatch.setenv("GDIV_DATA_CHECKSUMS", str(tmp_path / "sums"))


def test_every_set_has_originals_that_are_pinned_to_a_commit():
    registry = read_registry()
    assert set(registry) == {each.originals for each in data_sets.SETS.values()}
    for original in (each for files in registry.values() for each in files):
        assert re.fullmatch("[0-9a-f]{40}", original.path.split("/")[2])
        assert re.fullmatch("[0-9a-f]{64}", original.sha256)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["swiss/rhone", "more-ice/silvretta"])
def test_a_stack_has_the_published_pixels(mirror, name):
    published, made = need_set(name), data_sets.make_set(name)
    for file in ("scenes.csv", "outline.geojson"):
        assert (made / file).read_text() == (published / file).read_text()
    for file in pd.read_csv(published / "scenes.csv").file:
        with rasterio.open(made / file) as ours, rasterio.open(published / file) as theirs:
            np.testing.assert_array_equal(ours.read(), theirs.read())
            assert (ours.profile, ours.descriptions) == (theirs.profile, theirs.descriptions)


@pytest.mark.parametrize(
    "name", [data_sets.RHONE_GPS, data_sets.RHONE_TEST_GPS, data_sets.SILVRETTA_GPS]
)
def test_the_surveys_are_the_published_ones(mirror, name):
    assert need_set(name).read_text() == data_sets.make_set(name).read_text()


def test_the_scenes_of_aletsch_have_the_published_pixels(mirror):
    published, made = need_set(data_sets.ALETSCH), data_sets.make_set(data_sets.ALETSCH)
    for file in ("nir08/2020-07-13.tif", "nir08/2020-07-20.tif"):
        with rasterio.open(made / file) as ours, rasterio.open(published / file) as theirs:
            np.testing.assert_array_equal(ours.read(), theirs.read())
            assert (ours.crs, ours.transform) == (theirs.crs, theirs.transform)
