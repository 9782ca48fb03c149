"""Files whose items have unexpected assets."""

import json

from places import file_source
from tiles import invent_item

from gdiv.catalog import load_catalog
from gdiv.scenes.archive import find_items
from gdiv.scenes.item_files import adapt_to_items


def write_items(folder, assets):
    path = folder / "items.json"
    path.write_text(json.dumps({"features": [{"assets": assets}]}), encoding="utf-8")
    return path


def adapt(folder, assets):
    return adapt_to_items(load_catalog().sources["twin"], write_items(folder, assets))


def test_the_panchromatic_band_is_matched_with_its_scale(tmp_path):
    band = {"scale": 2e-5, "offset": -0.1}
    source = adapt(tmp_path, {"pan": {"href": "a.tif", "raster:bands": [band]}})
    assert (source.image, source.scale, source.offset) == ("pan", 2e-5, -0.1)
    assert source.mask is None
    assert not source.colour


def test_near_infrared_is_kept(tmp_path):
    source = adapt(tmp_path, {"nir": {"href": "a.tif"}, "pan": {"href": "b.tif"}})
    assert source == load_catalog().sources["twin"]


def test_existing_colours_are_kept(tmp_path):
    assets = {name: {"href": f"{name}.tif"} for name in ("red", "green", "blue")}
    source = adapt(tmp_path, assets)
    assert source.image == "red"
    assert set(source.colour) == {"red", "green", "blue"}


def test_files_without_an_image_leave_the_source_unchanged(tmp_path):
    assert adapt(tmp_path, {"thumbnail": {"href": "a.png"}}).image == "nir"
    broken = tmp_path / "broken.json"
    broken.write_text("{", encoding="utf-8")
    twin = load_catalog().sources["twin"]
    assert adapt_to_items(twin, broken) is twin


def test_a_null_offset_falls_back_to_the_source(tmp_path):
    band = {"scale": None, "offset": None}
    source = adapt(tmp_path, {"pan": {"href": "a.tif", "raster:bands": [band]}})
    twin = load_catalog().sources["twin"]
    assert (source.scale, source.offset) == (twin.scale, twin.offset)


def test_upper_case_and_resolutions_in_names_are_ignored(tmp_path):
    """Planetary Computer has a mask SCL, Copernicus Data Space SCL_20m, HLS Fmask."""
    names = "B04_10m", "B04_20m", "B08_10m", "SCL_20m", "SCL_60m"
    copernicus = adapt(tmp_path, {name: {"href": f"{name}.jp2"} for name in names})
    assert (copernicus.image, copernicus.mask) == ("B08_10m", "SCL_20m")
    hls = adapt(tmp_path, {name: {"href": f"{name}.tif"} for name in ("B04", "B8A", "Fmask")})
    assert (hls.image, hls.mask, hls.mask_kind) == ("B8A", "Fmask", "fmask")


def test_one_item_without_near_infrared_does_not_change_the_band(tmp_path):
    whole = {"assets": {name: {"href": f"{name}.tif"} for name in ("B04", "B08", "SCL")}}
    partial = {"assets": {"B04": {"href": "B04.tif"}}}
    path = tmp_path / "items.json"
    path.write_text(json.dumps({"features": [partial, *[whole] * 4]}), encoding="utf-8")
    source = adapt_to_items(load_catalog().sources["twin"], path)
    assert (source.image, source.mask) == ("B08", "SCL")


def test_saved_signatures_of_planetary_computer_are_dropped(glacier, tmp_path):
    """Its client saves items with signatures that expire."""
    file = "https://sentinel2l2a01.blob.core.windows.net/sentinel2-l2/B08.tif"
    item = invent_item() | {"assets": {"B08": {"href": f"{file}?se=2020-08-03&sig=secret"}}}
    path = tmp_path / "items.json"
    path.write_text(json.dumps({"features": [item]}), encoding="utf-8")
    source = adapt_to_items(file_source(path), path)
    (found,) = find_items(source, glacier, [2020])
    assert source.signing == "planetary-computer" and found["assets"]["B08"]["href"] == file
