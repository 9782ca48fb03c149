"""Pairs matched in blocks: same result as whole pairs, stored block by block."""

import numpy as np
import pytest
import xarray as xr
from scipy import ndimage
from velocity_fields import make_pair_table

from gdiv.images.textures import fractal_texture
from gdiv.study.stored.writing import read_result, write_dataset
from gdiv.velocity import displacement
from gdiv.velocity.filters import remove_stripes

SIZE = 600
PAIRS = make_pair_table(0.4, -0.3)


@pytest.fixture(scope="module")
def scene():
    """Cube of two images: ice moves up to 4 px between stable walls, and a common shift."""
    spline = ndimage.spline_filter(fractal_texture(1024, 1.4, 5), mode="grid-wrap")
    rows, columns = np.indices((SIZE, SIZE)).astype(float)
    u = 4 * np.exp(-(((rows - SIZE / 2) / 90) ** 2))

    def image(right, down):
        places = np.stack([rows - down, columns - right])
        return ndimage.map_coordinates(spline, places, order=3, mode="grid-wrap", prefilter=False)

    rng = np.random.default_rng(0)
    images = np.stack([image(0, 0), image(u + 0.4, -0.3)]) + rng.normal(0, 0.05, (2, SIZE, SIZE))
    images[0, :30, 200:260] = np.nan
    axes = ("scene", "y", "x")
    data = xr.Dataset(
        {
            "reflectance": (axes, images.astype(np.float32)),
            "snow": (axes, np.zeros(images.shape, bool)),
        },
        coords={
            "scene": np.array(["a", "b"], dtype=np.dtypes.StringDType()),
            "y": -10.0 * np.arange(SIZE),
            "x": 10.0 * np.arange(SIZE),
        },
        attrs={"spacing": 10.0},
    )
    return data.chunk(scene=1, y=256, x=256), u, np.abs(rows - SIZE / 2) > 200


@pytest.fixture
def small_blocks(monkeypatch):
    monkeypatch.setattr(displacement, "LARGE", SIZE * SIZE - 1)
    monkeypatch.setattr(displacement, "BLOCK", 256)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("matcher", "alike"), [("horn-schunck", 0.05), ("dis", 0.1), ("correlation", 1e-3)]
)
def test_blocks_give_the_displacement_of_the_whole_pair(matcher, alike, scene, small_blocks):
    """99 % of pixels agree; correlation is local, so its blocks agree exactly."""
    data, u, stable = scene
    blocks = displacement.match_pairs(data, PAIRS, stable, matcher)
    assert len(blocks.chunks["y"]) == 2
    blocks = blocks.compute()
    displacement.LARGE = SIZE * SIZE
    whole = displacement.match_pairs(data, PAIRS, stable, matcher).compute()
    assert set(blocks.data_vars) == set(whole.data_vars) and blocks.attrs == whole.attrs
    for name in ("u", "v", "sigma_u", "sigma_v"):
        difference = np.abs(blocks[name] - whole[name]).values
        assert np.nanpercentile(difference, 99) < alike, name
        assert np.isfinite(blocks[name]).mean() == pytest.approx(
            float(np.isfinite(whole[name]).mean()), abs=2e-3
        )
    for name in displacement.STATISTICS:
        assert float(blocks[name][0]) == pytest.approx(float(whole[name][0]), abs=0.02)
    trusted = blocks.quality[0].values > 0.5
    assert np.median(np.abs(blocks.u[0].values - u)[trusted]) < 0.1


@pytest.mark.slow
def test_options_that_are_images_are_cropped_to_the_block(scene, monkeypatch):
    monkeypatch.setattr(displacement, "LARGE", 0)
    monkeypatch.setattr(displacement, "BLOCK", 128)
    data, _, stable = scene
    corner, stable = data.isel(y=slice(256), x=slice(256)), stable[:256, :256]
    regions = displacement.match_pairs(corner, PAIRS, stable, "horn-schunck", regions=~stable)
    assert np.isfinite(regions.u.compute()).any()


@pytest.mark.slow
def test_blocks_are_stored_as_they_finish(scene, small_blocks, tmp_path, monkeypatch):
    data, _, stable = scene
    lazy = displacement.match_pairs(data, PAIRS, stable, "zero")
    write_dataset(lazy, tmp_path / "small.zarr", 32632)
    assert read_result(tmp_path / "small.zarr", "dataset").u.data.chunksize == (1, SIZE, SIZE)
    monkeypatch.setattr("gdiv.study.stored.writing.MAX_SMALL", displacement.LARGE)
    write_dataset(lazy, tmp_path / "pairs.zarr", 32632)
    for name, rows in (("small.zarr", 256), ("pairs.zarr", 128)):
        stored = xr.open_zarr(tmp_path / name, consolidated=False)
        assert np.array_equal(stored.u.values, lazy.u.values, equal_nan=True)
        assert stored.u.encoding["chunks"] == (1, rows, 256)
    opened = read_result(tmp_path / "pairs.zarr", "dataset")
    assert opened.u.data.chunksize == (1, 128, SIZE)


@pytest.mark.slow
def test_an_interrupted_pair_resumes_with_the_missing_blocks(
    scene, small_blocks, tmp_path, monkeypatch
):
    data, _, stable = scene
    match_block = displacement._match_block
    matched = []
    interruptions = [KeyboardInterrupt]

    def counting(match, images, window, *others):
        if len(matched) == 3 and interruptions:
            raise interruptions.pop()
        matched.append(window.inner)
        return match_block(match, images, window, *others)

    expected = displacement.match_pairs(data, PAIRS, stable, "zero").compute()
    monkeypatch.setattr(displacement, "_match_block", counting)
    monkeypatch.setattr("dask.system.cpu_count", lambda: 1)
    path = tmp_path / "pairs.zarr"
    with pytest.raises(KeyboardInterrupt):
        write_dataset(displacement.match_pairs(data, PAIRS, stable, "zero"), path, 32632)
    write_dataset(displacement.match_pairs(data, PAIRS, stable, "zero"), path, 32632)
    assert len(matched) == 4, "each of the 2 x 2 blocks once"
    stored = read_result(path, "dataset")
    for name in expected:
        np.testing.assert_array_equal(stored[name], expected[name], name)


@pytest.mark.slow
def test_a_scene_is_large_by_its_pixels():
    assert displacement.is_large(10980, 10980) and not displacement.is_large(2000, 2000)


@pytest.mark.slow
@pytest.mark.parametrize("change", ["crop", "destripe", "lazy mask"])
def test_changed_pairs_are_stored_with_all_their_values(change, scene, small_blocks, tmp_path):
    data, _, stable = scene
    pairs = PAIRS.loc[[0, 0]].reset_index(drop=True)
    lazy = displacement.match_pairs(data, pairs, stable, "zero")
    if change == "crop":
        lazy = lazy.isel(y=slice(7, 500), x=slice(30, 400))
    elif change == "destripe":
        lazy = remove_stripes(lazy, stable, 12.0)
    else:
        lazy["stable"] = lazy.u[0].variable.isnull() | stable
    write_dataset(lazy, tmp_path / "pairs.zarr", 32632)
    stored = read_result(tmp_path / "pairs.zarr", "dataset")
    for name, expected in lazy.compute().variables.items():
        np.testing.assert_array_equal(stored[name].values, expected.values, name)
