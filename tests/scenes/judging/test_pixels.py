"""Inspect the pixels of scenes, readable or not."""

import numpy as np
import pytest
import rasterio
from flavours import write_flavour
from gdiv.scenes.judging import pixels
from gdiv.scenes.stac.items import parse_item
from local_archive import judge_from
from rasterio.errors import RasterioIOError
from stac_server import StacServer

from gdiv.scenes.rasters import REMOTE_OPTIONS, open_raster

pytestmark = pytest.mark.usefixtures("short_waits")


def test_pixels_without_data_are_not_clear(twin, glacier, monkeypatch):
    """The mask calls all pixels vegetation, but half of the image is missing."""
    item = next(item for item in twin["items"] if "nir" in item["assets"])
    numbers = np.random.default_rng(0).uniform(1000, 2000, (20, 20))
    numbers[:10] = np.nan
    layers = {"image": numbers, "mask": np.full((20, 20), 4)}
    monkeypatch.setattr(pixels, "_read", lambda item, source, role, grid: layers[role])
    ice = np.ones((20, 20), bool)
    found = pixels.inspect_scene(
        item, parse_item(item, "nir"), twin["source"], twin["grid"], ice, ~ice, glacier.max_cloud
    )
    assert found.clear == found.no_data == 0.5
    assert "only 50% of the glacier is clear" in found.reason


@pytest.mark.slow
@pytest.mark.parametrize("faults", [[404, 500, "reset", "truncated"], ["slow"]], ids=str)
def test_an_unreadable_file_drops_its_scene(faults, glacier, twin_folder, twin):
    used = twin["table"].query("verdict == 'use'").id.tolist()
    lost = used[1::2][: len(faults)]
    with StacServer(twin_folder) as server:
        server.broken = {f"{n}/nir.tif": fault for n, fault in zip(lost, faults, strict=True)}
        _, _, table = judge_from(server, glacier, twin)
    reasons = table.set_index("id").reason[lost]
    assert reasons.str.contains("could not be read").all()
    assert not reasons.str.contains("127.0.0.1").any()
    kept = table.query("verdict == 'use'").id.tolist()
    assert kept == [name for name in used if name not in lost]


def test_a_forbidden_file_is_not_requested_again_by_gdal(twin_folder):
    """Its repeated requests would take 15 seconds, for each attempt and scene."""
    with StacServer(twin_folder) as server:
        server.broken = {"nir.tif": [403] * 9}
        with (
            rasterio.Env(**REMOTE_OPTIONS | {"GDAL_HTTP_RETRY_DELAY": "0.01"}),
            pytest.raises(RasterioIOError, match="403"),
            open_raster(f"{server.url}/files/a/nir.tif"),
        ):
            pass
        assert len(server.broken["nir.tif"]) == 8


@pytest.mark.slow
def test_failed_reads_are_repeated(glacier, twin_folder, twin):
    names = twin["table"].query("season_year < 2022 and verdict == 'use'").id
    faults = [429, 429], ["reset"], ["truncated"]
    with StacServer(twin_folder) as server:
        server.broken = dict(zip([f"{name}/nir.tif" for name in names[:3]], faults, strict=True))
        _, _, table = judge_from(server, glacier, twin, years=(2020, 2021))
        assert not any(server.broken.values())
    assert (table.set_index("id").verdict[names] == "use").all()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "reason"), [(0, "no data over the glacier"), (500, "the same value everywhere")]
)
def test_a_scene_without_data_is_dropped_with_a_reason(
    number, reason, glacier, twin_folder, twin, tmp_path
):
    folder = write_flavour(twin_folder, tmp_path, "earth-search")
    day = twin["table"].query("verdict == 'use'").date.iloc[0]
    name = next(path.name for path in folder.glob(f"S2*_{day:%Y%m%d}_0_L2A"))
    with rasterio.open(folder / name / "nir.tif") as file:
        profile, empty = file.profile, np.full_like(file.read(1), number)
    with rasterio.open(folder / name / "nir.tif", "w", **profile) as file:
        file.write(empty, 1)
    with StacServer(folder) as server:
        _, _, table = judge_from(server, glacier, twin)
    assert reason in table.set_index("id").reason[name]
