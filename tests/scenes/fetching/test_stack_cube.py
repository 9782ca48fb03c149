"""The cube of a stack has every useful acquisition once, in three bands, without cloud masks."""

import copy
from functools import partial

import numpy as np
import pytest
from local_archive import fetch_stack


@pytest.fixture
def load(twin, glacier, use_catalog):
    return partial(fetch_stack, twin, glacier)


def test_scenes_that_pairs_drop_are_kept_and_unreadable_ones_are_not(twin, load):
    cube = load()
    assert cube.reflectance.dims == ("scene", "band", "y", "x") and cube.reflectance.chunks
    assert cube.band.values.tolist() == ["nir", "blue", "red"]
    assert cube.time.to_index().is_unique
    table = twin["table"]
    is_in = table.id.isin(cube.scene.values.tolist())
    kept = table.reason.str.contains("^clear|is clear|snow on|no partner|duplicate")
    is_older = table.id.str.endswith("-again")
    is_overcast = table.clear < 0.1
    assert is_older.any() and is_overcast.any()
    kept &= ~is_older & ~is_overcast
    assert is_in.equals(kept) and (table.verdict[is_in] == "drop").sum() >= 3


def test_a_stack_has_the_pixels_and_the_clouds_of_the_pairs(twin, twin_cube, load):
    twin_cube = twin_cube.drop_sel(scene="synthetic-20200803-again")  # the stack has the newer one
    image = load().reflectance.sel(band="nir", scene=twin_cube.scene).values
    screened = twin_cube.reflectance.values
    clear = np.isfinite(screened)
    assert np.array_equal(image[clear], screened[clear]) and np.isnan(image[~clear]).all()


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["absent", "coarse", "gone"])
def test_a_band_is_added_only_if_all_scenes_have_it_on_their_pixels(fault, twin, load):
    items = copy.deepcopy(twin["items"])
    name = load().scene.values[0]
    assets = next(item["assets"] for item in items if item["id"] == name)
    if fault == "absent":
        del assets["blue"]
    else:
        assets["blue"] = assets["scl"] if fault == "coarse" else {"href": "gone.tif"}
    assert load(items).band.values.tolist() == ["nir", "red"]


def test_the_matched_band_is_not_added_again(twin, load):
    source = twin["source"].model_copy(update={"image": "red"})
    assert load(source=source).band.values.tolist() == ["red", "blue"]
