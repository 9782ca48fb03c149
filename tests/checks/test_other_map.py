"""A published map of speed beside a result, from a file or from a server on this machine."""

import os
import re
import socket
from pathlib import Path

import pytest
import rioxarray
import yaml
from known_flow import make_channel
from small_world import write_scenes
from two_layers import DATES
from yearly_maps import slowing_channel

from gdiv.catalog import ItsLive
from gdiv.checks import other_map
from gdiv.command import main
from gdiv.maps.field import Field


def test_the_difference_names_both_periods(tmp_path):
    stack = slowing_channel()
    daily = ((stack.v + 5) / 365.25).assign_attrs(units="m/day")
    daily[:, :100].rio.to_raster(tmp_path / "v.tif")
    other = other_map.read_other_map(str(tmp_path / "v.tif"), "Peer", "2017", stack.odc.geobox)
    text = other.state_difference(Field(stack))
    assert re.search(r"2020 to 2023.* 5\.0 m/yr slower.*Peer \(2017\).* 50 %", text)


@pytest.mark.slow
def test_a_silent_server_costs_a_note(monkeypatch):
    monkeypatch.setitem(other_map.IMPATIENT, "GDAL_HTTP_TIMEOUT", "1")
    grid = make_channel().odc.geobox
    with socket.create_server(("127.0.0.1", 0)) as silent:
        service = ItsLive(mosaic=f"http://127.0.0.1:{silent.getsockname()[1]}/{{region}}.tif")
        for identifier in ("RGI60-11.00897", "RGI60-16.00001"):
            with pytest.warns(UserWarning, match="ITS_LIVE.*--compare"):
                assert other_map.fetch_mosaic(service, [identifier], grid) is None


@pytest.mark.run
def test_the_report_of_a_glacier_has_the_mosaic_of_its_region(small_world, use_catalog, tmp_path):
    folder = small_world.folder
    small_world.items += write_scenes(folder, "15-00001", list(DATES.strftime("%Y-%m-%d")))
    scene = rioxarray.open_rasterio(next(folder.glob("*nir.tif")), lock=False)
    (0 * scene + 20).rio.to_raster(folder / "RGI14A.tif")
    catalog = yaml.safe_load(Path(os.environ["GDIV_CATALOG"]).read_text("utf-8"))
    address = f"{small_world.url}/files/RGI{{region}}A.tif"
    catalog["services"]["itslive"] = {"mosaic": address, "mosaic_period": "2014 to 2022"}
    use_catalog(yaml.safe_dump(catalog))
    options = ["--years", "2020", "2022", "--season", "07-01", "09-30", "-o", str(tmp_path / "out")]
    assert main(["glacier", "RGI2000-v7.0-G-15-00001", *options]) == 0
    page = (tmp_path / "out" / "report.html").read_text("utf-8")
    assert re.search(r"1\d\.\d m/yr faster on average than ITS_LIVE, .* \(2014 to 2022\)", page)


@pytest.mark.parametrize("unit", ["", "m/yr"])
def test_the_difference_says_if_the_unit_of_a_file_was_assumed(unit, tmp_path):
    stack = slowing_channel()
    stack.v.drop_attrs(deep=False).assign_attrs(units=unit).rio.to_raster(tmp_path / "v.tif")
    other = other_map.read_other_map(str(tmp_path / "v.tif"), "Peer", "", stack.odc.geobox)
    assert ("states no unit" in other.state_difference(Field(stack))) == (not unit)
