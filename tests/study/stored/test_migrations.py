"""Results of earlier formats open and can be used, and later formats are refused."""

import json

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj
import pytest
import rasterio
import safetensors.torch
import xarray as xr
from small_networks import make_network

import gdiv
from gdiv.base.errors import StudyError
from gdiv.base.formats import FORMAT, FORMAT_KEY, FormatError
from gdiv.base.safe_writing import write_json
from gdiv.catalog import Chain
from gdiv.command import main
from gdiv.paper import average_pairs, label_pairs
from gdiv.pixels.textures import fractal_texture
from gdiv.study.stored.results import measure_size

pytestmark = pytest.mark.push

NEWER = rf"has format {FORMAT + 1}, but this gdiv reads formats up to {FORMAT}; upgrade gdiv$"
COORDS = {"y": 5086000 - 10.0 * np.arange(64), "x": 340000 + 10.0 * np.arange(64)}
DATES = pd.to_datetime(["2020-08-01", "2021-08-01"]).as_unit("ns")


def store_as_format_0(folder, name, variables, crs=32632, coords=None, **attributes):
    """Write a dataset as release 0.1.0 did."""
    mapping = {"mapping": ((), 0, pyproj.CRS(crs).to_cf())}
    dataset = xr.Dataset(variables | mapping, COORDS | (coords or {}), attributes)
    dataset.to_zarr(folder / "data" / f"{name}.zarr", consolidated=False, zarr_format=3)
    outputs = [f"data/{path.name}" for path in (folder / "data").iterdir()]
    write_json(folder / "run.json", {"01": {"fingerprint": "0", "outputs": outputs}})


@pytest.fixture
def study(tmp_path):
    return gdiv.open_study("mer-de-glace", "smoke", workspace=tmp_path)


def test_a_cube_of_format_0_can_be_matched(study):
    texture = fractal_texture(66, 1.2, seed=1).astype(np.float32)
    images, axes = np.stack([texture[:64, 2:], texture[:64, :64]]), ("scene", "y", "x")
    layers = {"reflectance": (axes, images), "snow": (axes, np.zeros(images.shape, bool))}
    store_as_format_0(
        study.folder, "cube", layers, coords={"scene": [0, 1]}, scene_ids=["a", "b"], spacing=10.0
    )
    stored = measure_size(study.folder)
    pair = {"reference": "a", "secondary": "b", "days": 365, "years": 1, "shift_x": 0, "shift_y": 0}
    pairs = pd.DataFrame([pair]).assign(reference_date=DATES[0], secondary_date=DATES[1])
    cube = study.open("cube").isel(scene=[1, 0])
    matched = label_pairs(cube, pairs, Chain())
    assert float(matched.u.compute().median()) == pytest.approx(2, abs=0.05)
    assert main(["check", str(study.folder)]) == 0
    assert measure_size(study.folder) == stored, "no file is changed"


def test_a_displacement_of_format_0_gets_its_scenes_and_errors(study):
    layers = {name: (("pair", "y", "x"), np.ones((1, 64, 64))) for name in ("u", "v", "quality")}
    layers |= {"nmad_x": ("pair", [0.1]), "nmad_y": ("pair", [0.2])}
    coords = {"pair": [0], "years": ("pair", [1.0])}
    coords |= {"reference_date": ("pair", DATES[:1]), "secondary_date": ("pair", DATES[1:])}
    ids = {"reference_ids": ["a"], "secondary_ids": ["b"], "spacing": 10.0}
    store_as_format_0(study.folder, "displacement-raft", layers, coords=coords, **ids)
    opened = study.open("displacement-raft")
    assert (opened.reference.item(), opened.secondary.item()) == ("a", "b")
    assert (opened.sigma_u == 0.1).all() and (opened.sigma_v == 0.2).all()
    assert (average_pairs(opened).vx == 10).all()


def test_results_keep_their_crs_if_that_of_the_catalog_has_changed(study):
    local = "+proj=tmerc +lon_0=7.6 +k=0.9996 +datum=WGS84"
    store_as_format_0(study.folder, "masks", {"glacier": (("y", "x"), np.eye(64) > 0)}, local)
    reopened = gdiv.open_study("mer-de-glace", "smoke", workspace=study.folder)
    assert pyproj.CRS(reopened.glacier.crs) == pyproj.CRS(local)
    write_json(study.folder / "run.json", {"02": {"fingerprint": "0"}})  # notebook 01 runs again
    assert gdiv.open_study("mer-de-glace", "smoke", workspace=study.folder).glacier.crs == 32632


def test_any_result_is_stored_under_a_name_of_the_user(study):
    shapes = gpd.GeoDataFrame({"n": [1]}, geometry=gpd.points_from_xy([7], [46]), crs=4326)
    table = pd.DataFrame({"metres": [0, 100]})
    for name, value in {"points": shapes, "notes": {"a": [1]}, "series-of-mine": table}.items():
        study.save(name, value)
    assert study.open("points").geometry[0].x == 7 and study.open("notes") == {"a": [1]}
    assert study.open("series-of-mine").equals(table)
    with pytest.raises(StudyError, match=r"has notes\.json of another kind"):
        study.save("notes", table)
    with pytest.raises(StudyError, match="without a folder"):
        study.save("../notes", table)
    with pytest.raises(StudyError, match="did you mean 'cube'"):
        study.open("cub")


def test_a_newer_run_is_refused_by_every_command(study, capsys):
    study.record("pairs.train", 1)
    record = json.loads((study.folder / "run.json").read_text())
    assert record[FORMAT_KEY] == FORMAT
    write_json(study.folder / "run.json", record | {FORMAT_KEY: FORMAT + 1})
    stored = measure_size(study.folder)
    with pytest.raises(FormatError, match=NEWER):
        gdiv.open_study("mer-de-glace", "smoke", workspace=study.folder)
    for command in ("check", "run"):
        assert main([command, "mer-de-glace", "--workspace", str(study.folder)]) == 1
        assert capsys.readouterr().err.endswith("upgrade gdiv\n")
    assert measure_size(study.folder) == stored


def test_datasets_and_products_record_their_format(study, tmp_path):
    layers = {name: (("y", "x"), np.ones((64, 64))) for name in ("vx", "vy")}
    study.save("mine", xr.Dataset(layers, COORDS))
    stored = study.open("mine")
    product = xr.open_zarr(stored.drop_attrs(deep=False).gdiv.to_zarr(tmp_path / "product.zarr"))
    with rasterio.open(stored.gdiv.to_geotiff(tmp_path / "maps")[0]) as file:
        assert file.tags()["GDIV_FORMAT"] == str(FORMAT)
    assert stored.attrs[FORMAT_KEY] == product.attrs[FORMAT_KEY] == FORMAT
    newer = product.assign_attrs({FORMAT_KEY: FORMAT + 1})
    with pytest.raises(FormatError, match=NEWER):
        newer.gdiv.plot()
    newer.to_zarr(study.path("copied"), zarr_format=2)
    with pytest.raises(FormatError, match=NEWER):
        study.open("copied")


def test_newer_weights_are_refused(tmp_path):
    path = tmp_path / "weights.safetensors"
    gdiv.save_weights(make_network(), path)
    with safetensors.safe_open(path, "pt") as file:
        metadata = file.metadata()
    assert metadata[FORMAT_KEY] == str(FORMAT)
    safetensors.torch.save_file({}, path, metadata | {FORMAT_KEY: str(FORMAT + 1)})
    with pytest.raises(FormatError, match=NEWER):
        gdiv.load_weights(path)


def test_a_newer_catalog_is_refused_before_its_entries_are_read(use_catalog):
    use_catalog(f"{FORMAT_KEY}: {FORMAT}")
    assert "mer-de-glace" in gdiv.load_catalog().glaciers
    use_catalog(f"{FORMAT_KEY}: {FORMAT + 1}\nglaciers: [a, b]")
    with pytest.raises(FormatError, match=NEWER):
        gdiv.load_catalog()
