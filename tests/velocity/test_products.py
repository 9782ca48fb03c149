"""Products: layout, provenance and CRS."""

import numpy as np
import odc.geo.xr  # noqa: F401  (registers .odc)
import pandas as pd
import pytest
import xarray as xr
from velocity_fields import make_annual_pairs, make_pair_cube

from gdiv.imagery.grid import with_crs
from gdiv.study.stored.writing import read_result, write_result
from gdiv.velocity import export, products
from gdiv.velocity.products import scene_provenance


def test_the_pair_cube_has_the_layout_of_its_live_and_ticoi(tmp_path):
    """The pair cube meets the documented requirements of TICOI's generic loader.

    The loader requires vx, vy, date1 and date2, accepts errorx and errory, and uses the first
    coordinate other than x and y as time. TICOI itself cannot be installed together with gdiv,
    because its s3fs requires an older python-dateutil.
    """
    path = export.write_zarr(make_pair_cube(), tmp_path / "pairs.zarr")
    stored = xr.open_zarr(path, consolidated=False)
    assert stored.vx.dims == ("mid_date", "y", "x")
    assert next(name for name in stored.coords if name not in "xy") == "mid_date"
    assert (np.diff(stored.mid_date) > np.timedelta64(0)).all()
    for one, two in (
        ("date1", "acquisition_date_img1"),
        ("date2", "acquisition_date_img2"),
        ("errorx", "vx_error"),
    ):
        assert np.array_equal(stored[one], stored[two]) and stored[one].dims == ("mid_date",)
    assert stored.date1.dtype.kind == "M" and stored.date_dt.values == pytest.approx(365)
    assert stored.id_img1.values.tolist() == ["r3", "r1", "r0", "r2"], (
        "ids must be in order of date"
    )
    assert stored.get_index("mid_date").is_unique, "even if two pairs have equal dates"
    assert stored.errorx.values == pytest.approx([4, 2, 1, 3])
    assert float(stored.vx.mean()) == pytest.approx(20, abs=0.2) and float(
        stored.vy.mean()
    ) == pytest.approx(10, abs=0.2)
    assert stored.mapping.attrs["grid_mapping_name"] == "transverse_mercator"
    decoded = xr.open_zarr(tmp_path / "pairs.zarr", consolidated=False, decode_coords="all")
    assert decoded.rio.crs.to_epsg() == 32632 and decoded.odc.geobox.crs.epsg == 32632
    assert decoded.odc.geobox.affine.c == 340000, "pixel centres, not corners"


def test_scene_provenance_lists_scenes_baselines_and_orbits(tmp_path):
    scenes = pd.DataFrame(
        {
            "id": ["s0", "r0", "other"],
            "date": pd.to_datetime(["2021-08-10", "2020-08-10", "2020-08-12"]),
            "baseline": ["05.10", None, "05.00"],
            "orbit": [108, np.nan, 65],
        }
    )
    write_result(scenes, tmp_path / "scenes.csv", "table", 32632, {})
    scenes = read_result(tmp_path / "scenes.csv", "table")
    pairs = pd.DataFrame({"reference": ["r0"], "secondary": ["s0"]})
    provenance = products.scene_provenance(scenes, pairs, make_annual_pairs())
    assert provenance["scenes"] == "r0 s0" and provenance["processing_baselines"] == "unknown 05.10"
    assert (
        provenance["relative_orbits"] == "unknown 108"
        and provenance["matcher"] == "dis"
        and provenance["matcher_options"] == "{}"
    )


def test_the_provenance_names_resampled_scenes():
    scenes = pd.DataFrame({"id": ["a", "b"], "date": [1, 2], "orbit": 8.0, "baseline": "05.00"})
    pairs = pd.DataFrame({"reference": ["a"], "secondary": ["b"]})
    method = xr.Dataset(attrs={"matcher": "dis", "options": "", "network": ""})
    assert "resampled" not in scene_provenance(scenes.assign(resampled=None), pairs, method)
    stated = scene_provenance(scenes.assign(resampled=["", "pixels of 3 m"]), pairs, method)
    assert stated["resampled"] == "b (pixels of 3 m)"


def test_adding_a_crs_neither_copies_pixels_nor_changes_the_input():
    plain = xr.Dataset({"v": (("y", "x"), np.ones((2, 2)))}, {"y": [10.0, 0], "x": [0, 10.0]})
    georeferenced = with_crs(plain, 32632)
    xr.testing.assert_identical(georeferenced, plain.rio.write_crs(32632))
    assert georeferenced.v.rio.crs == "EPSG:32632"
    assert np.shares_memory(georeferenced.v.values, plain.v.values)
    assert not plain.v.encoding and "spatial_ref" not in plain
