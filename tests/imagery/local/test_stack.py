"""``gdiv stack`` and `gdiv.open_stack`: folders as people have them, and real ice."""

import json

import geopandas as gpd
import numpy as np
import pytest
import rioxarray
import shapely
import xarray as xr
from two_layers import MIDDLE, make_cube

import gdiv
from gdiv.command import main


@pytest.fixture
def folder(tmp_path):
    """Scenes of two bands, their orbits and their outline."""
    cube, folder = make_cube(masked=False), tmp_path / "scenes"
    folder.mkdir()
    rows = ["file,orbit"]
    for image in cube.reflectance:
        name = f"scene_{image.time.dt.strftime('%Y%m%d').item()}.tif"
        bands = xr.concat([8000 * image, 10000 * image], "band").astype("uint16")
        bands.assign_attrs(long_name=("B02", "B08")).rio.write_crs(32632).rio.to_raster(
            folder / name
        )
        rows.append(f"{name},{int(image.orbit)}")
    (folder / "scenes.csv").write_text("\n".join(rows))
    ice = shapely.box(499_000, 5_089_160, 502_000, 5_089_880)
    gpd.GeoSeries([ice], crs=32632).to_file(folder / "outline.geojson")
    return folder


@pytest.mark.slow
def test_the_command_writes_the_files_of_a_pair_and_every_year(folder, tmp_path, capsys):
    (folder / "notes.txt").write_text("not a scene")
    before, out = sorted(folder.iterdir()), tmp_path / "out"
    assert main(["stack", str(folder), "--max-speed", "80", "-o", str(out)]) == 0
    printed = capsys.readouterr().out
    assert "9 scenes" in printed and "notes.txt" in printed and sorted(folder.iterdir()) == before
    with rioxarray.open_rasterio(out / "vx.tif") as vx:
        assert float(vx.isel(MIDDLE).mean()) == pytest.approx(40, abs=2) and vx.rio.crs == 32632
    assert {"flags.tif", "vy_error.tif", "map.png"} <= {path.name for path in out.iterdir()}
    summary = json.loads((out / "summary.json").read_text())
    assert list(summary["annual_speed"]) == ["2021", "2022"] and "B02" in summary["bands"]
    store = xr.open_zarr(out / "velocity.zarr", decode_coords="all")
    assert store.annual_vx.dims == ("time", "y", "x") and store.time.dtype.kind == "M"
    assert main(["check", str(out)]) == 0


def test_tiles_are_joined_and_cloud_masks_are_applied(folder):
    whole = gdiv.open_stack(folder).load()
    path = folder / "scene_20200720.tif"
    with rioxarray.open_rasterio(path) as file:
        image = file.load()
    path.unlink()
    (folder / "scenes.csv").unlink()
    image.isel(x=slice(60)).rio.to_raster(folder / "west_20200720.tif")
    image.isel(x=slice(50, None)).rio.to_raster(folder / "east_20200720.tif")
    classes = xr.full_like(image[0], 11, "uint8").drop_attrs()
    classes[:20] = 9
    classes.rio.write_crs(32632).rio.to_raster(folder / "scene_20210815_SCL.tif")
    cube = gdiv.open_stack(folder, bands="nir")
    assert cube.reflectance.chunks and cube.sizes["scene"] == 9
    np.testing.assert_array_equal(cube.reflectance[0, 0], whole.reflectance[0, 0])
    assert cube.reflectance[4, 0].isnull().sum("x").values.tolist() == [112] * 20 + [0] * 76


def test_a_pair_merges_several_bands(folder):
    files = folder / "scene_20200720.tif", folder / "scene_20210720.tif"
    merged, single = (gdiv.open_pair(*files, band=band) for band in ("nir,blue", "nir"))
    assert merged.attrs["bands"] == "nir 0.50, blue 0.50"
    assert float(xr.corr(merged.secondary, single.secondary)) > 0.99


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--bands", "swir1"], "has no band swir1"),
        (["--max-speed", "0"], "must be above 0"),
        (["--dem", "absent.tif"], "elevation model absent.tif could not be read"),
        (["--outline", "absent.gpkg"], "absent.gpkg"),
    ],
)
def test_a_wrong_option_ends_with_one_message(folder, tmp_path, capsys, options, message):
    assert main(["stack", str(folder), "-o", str(tmp_path / "out"), *options]) == 1
    assert message in capsys.readouterr().err


def test_a_folder_without_an_outline_names_the_option(folder, capsys):
    (folder / "outline.geojson").unlink()
    assert main(["stack", str(folder)]) == 1 and "--outline FILE" in capsys.readouterr().err


@pytest.mark.run
def test_the_rhone_glacier_agrees_with_gps(swiss):
    velocity = gdiv.velocity_from_stack(gdiv.open_stack(swiss / "rhone"))
    table = gdiv.compare_with_stakes(gdiv.annual_velocity(velocity), swiss / "rhone-gps.csv")
    assert table.vector_difference.count() == 18 and table.vector_difference.mean() < 4
    assert abs(table.difference.sum() / table.measured.sum()) < 0.08
