"""Load cubes: reflectance, masks, signatures."""

import json

import numpy as np
import pytest
import stackstac
import xarray as xr
from gdiv.scenes.stac.assets import load_asset
from local_archive import judge_from
from planetary_computer.settings import Settings
from stac_server import StacServer

from gdiv.base.files import write_json
from gdiv.scenes import cube
from gdiv.study.stored.writing import write_dataset

pytestmark = pytest.mark.usefixtures("short_waits")


def test_reflectance_does_not_depend_on_the_offset_of_a_scene(twin, twin_cube):
    """Some scenes of 2022 have the offset removed, and some still contain it."""
    used = twin["table"].query("verdict == 'use' and season_year == 2022")
    assert set(used.offset) == {0.0, -0.1}
    stable = twin["masks"].stable
    dark = twin_cube.reflectance.where(stable & ~twin_cube.snow).quantile(0.05, ("y", "x"))
    flavour = used.set_index("id").offset.reindex(twin_cube.scene.values.tolist()).to_numpy()
    removed, left_in = (float(dark.values[flavour == offset][-2:].mean()) for offset in (0.0, -0.1))
    assert abs(removed - left_in) < 0.05  # light and haze differ; the offset itself is 0.1


def test_a_picture_has_red_green_and_blue(twin):
    item = next(item for item in twin["items"] if "nir" in item["assets"])
    picture = cube.load_picture(item, twin["source"], twin["grid"])
    for number, colour in enumerate(("red", "green", "blue")):
        band = load_asset([item], twin["source"], colour, twin["grid"])[0]
        assert np.allclose(picture[..., number], 1e-4 * band), colour


def own_stack(twin, **changes):
    grid = twin["grid"]
    usable, options = cube.prepare_stackstac(twin["items"], twin["table"], twin["source"], grid)
    where = {"epsg": grid.crs.epsg, "bounds": tuple(grid.boundingbox), "resolution": 10}
    return stackstac.stack(usable, ["nir"], chunksize=128, **where | options | changes)


@pytest.mark.slow
def test_a_readers_own_stack_becomes_the_cube(twin, twin_cube):
    arguments = twin["items"], twin["table"], twin["source"], twin["grid"]
    stack = own_stack(twin)
    xr.testing.assert_identical(cube.load_cube(*arguments, stack).load(), twin_cube)
    brighter = cube.load_cube(*arguments, stack + 1000).reflectance - twin_cube.reflectance
    assert np.nanmedian(brighter.values) == pytest.approx(0.1, abs=1e-4)


def test_a_stack_on_other_pixels_is_refused(twin):
    arguments = twin["items"], twin["table"], twin["source"], twin["grid"]
    moved = tuple(np.add(tuple(twin["grid"].boundingbox), 10))
    for change in ({"resolution": 20}, {"bounds": moved}):
        with pytest.raises(ValueError, match="bounds and resolution"):
            cube.load_cube(*arguments, own_stack(twin, **change))


def test_a_stack_of_another_band_is_refused(twin):
    arguments = twin["items"], twin["table"], twin["source"], twin["grid"]
    with pytest.raises(ValueError, match="`image` of the source"):
        cube.load_cube(*arguments, own_stack(twin).assign_coords(band=["red"]))


def test_cloud_is_no_data_and_loading_is_lazy(twin):
    lazy = cube.load_cube(twin["items"], twin["table"], twin["source"], twin["grid"])
    assert lazy.reflectance.chunks is not None
    table = twin["table"].query("verdict == 'use'").reset_index()
    cloudiest = int(table.clear.argmin())
    cloud_fraction = float(lazy.reflectance[cloudiest].isnull().mean())
    assert (cloud_fraction > 0) == (table.clear[cloudiest] < 1)
    assert lazy.reflectance.dtype == np.float32 and lazy.snow.dtype == bool


@pytest.mark.slow
def test_signatures_are_renewed_and_never_stored(
    glacier, twin, archive_folder, tmp_path, monkeypatch
):
    """Signatures expire before the load and between its scenes."""
    with StacServer(archive_folder("planetary-computer"), signed=True, lifetime=30) as server:
        monkeypatch.setenv("GDAL_HTTP_PROXY", server.url)
        monkeypatch.setattr(Settings.get(), "sas_url", f"{server.url}/token")
        source, archive_items, table = judge_from(
            server, glacier, twin, "planetary-computer", years=(2020, 2021)
        )
        data = cube.load_cube(archive_items, table, source, twin["grid"])
        server.expire()
        monkeypatch.setattr("dask.system.cpu_count", lambda: 1)  # one scene after the other
        monkeypatch.setattr(
            "gdiv.study.stored.writing.write_json",
            lambda *content, indent: (write_json(*content), server.expire()),
        )
        before = server.tokens
        assert write_dataset(data, tmp_path / "cube.zarr", glacier.epsg) == []
        assert server.tokens - before >= data.sizes["scene"] and server.refused == 0
    table.to_csv(tmp_path / "scenes.csv")
    written = [path for path in tmp_path.rglob("*") if path.is_file()]
    assert written and not any(b"secret-" in path.read_bytes() for path in written)
    assert "secret-" not in repr(data) and "secret-" not in json.dumps(archive_items)
