"""``gdiv stack`` and `gdiv.open_stack`: folders as people have them, and real ice."""

import json
import re
import shutil
from contextlib import nullcontext

import geopandas as gpd
import numpy as np
import pytest
import rasterio.shutil
import rioxarray
import shapely
import xarray as xr
from affine import Affine
from moving_scenes import DAYS, GRID, ICE, LEFT, TOP, describe, render, study_stack, write
from odc.geo.geobox import GeoBox
from real_sets import need_set
from two_layers import MIDDLE, make_cube

import gdiv
from gdiv.base.errors import InputError
from gdiv.command import main
from gdiv.stack.scene_contrast import SURROUNDINGS
from gdiv.study.of_folder import describe_folder


@pytest.fixture
def folder(original, tmp_path):
    return shutil.copytree(original, tmp_path / "scenes")


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    """Scenes of two bands, their orbits and their outline."""
    cube, folder = make_cube(masked=False), tmp_path_factory.mktemp("original")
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


@pytest.mark.core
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
    assert set(store.dims) == {"y", "x"} and store.vx_2022.date_end.startswith("2022")
    assert main(["check", str(out)]) == 0


@pytest.mark.slow
def test_unstable_ground_is_read_from_the_folder_or_an_argument(folder):
    files = folder / "scene_20200720.tif", folder / "scene_20210720.tif"
    options = {"outline": folder / "outline.geojson", "margin": 20}
    south = gpd.GeoSeries([shapely.box(499_000, 5_089_000, 502_000, 5_089_160)], crs=32632)

    def stable_rows(**given):
        opened = (
            gdiv.open_stack(folder, **options, **given),
            gdiv.open_pair(*files, **options, **given),
        )
        return [int(each.stable.any("x").sum()) for each in opened]

    assert stable_rows() == [20, 20] and stable_rows(unstable=south) == [10, 10]
    south.to_crs(4326).to_file(folder / "Unstable.gpkg")
    assert stable_rows() == [10, 10] and stable_rows(unstable=south.translate(1e5)) == [20, 20]


def damage(path, kind):
    copy = path.parent.parent / "copy.tif"
    rasterio.shutil.copy(path, copy, driver="GTiff", compress="deflate", blockysize=8)
    whole = copy.read_bytes()
    third = len(whole) // 3  # neither in the corners nor in the centre, which a folder inspects
    contents = {
        "empty": b"",
        "cut in the header": whole[:300],
        "cut": whole[: 2 * third],
        "corrupt": whole[:third] + bytes(500) + whole[third + 500 :],
    }
    path.write_bytes(contents[kind])


@pytest.mark.parametrize("kind", ["empty", "cut in the header", "corrupt"])
def test_a_damaged_scene_is_named_and_left_out_unless_too_few_remain(folder, kind):
    (folder / "scenes.csv").unlink()
    first, second, *others = sorted(folder.glob("*.tif"))
    for path in others[1:]:
        path.unlink()
    damage(second, kind)
    with pytest.warns(UserWarning, match=f"left out 1 damaged file.*\n  {second.name} cannot be"):
        cube = gdiv.open_stack(folder).load()
    assert cube.reflectance.shape[:2] == (2, 2) and cube.reflectance.notnull().all()
    first.unlink()
    with pytest.raises(InputError, match=f"two dates .*damaged.*\n  {second.name}"):
        gdiv.open_stack(folder)


def test_a_damaged_cloud_mask_archive_or_further_band_is_named(tmp_path):
    for day in ("20200803", "20210803", "20220803"):
        for band in ("B08", "B04"):
            write(tmp_path / f"scene_{day}_{band}.tif")
    damaged = ("scene_20200803_SCL.tif", "S2A_MSIL2A_20190731.zip", "scene_20210803_B04.tif")
    for name in damaged:
        (tmp_path / name).write_bytes(b"")
    with pytest.warns(UserWarning, match="left out 3 damaged files") as caught:
        cube = gdiv.open_stack(tmp_path, outline=ICE)
    assert all(name in "".join(str(each.message) for each in caught) for name in damaged)
    assert cube.reflectance.notnull().any(("y", "x")).values.tolist() == [[1, 0], [1, 1]]


def test_a_scene_whose_mask_is_corrupt_is_left_out(tmp_path):
    for day in (*DAYS, "20220803"):
        write(tmp_path / "all" / f"{day}_B08.tif")
    damage(write(tmp_path / "all" / "20220803_SCL.tif"), "cut")
    with pytest.warns(UserWarning, match="1 damaged file.*\n  20220803_SCL.tif"):
        assert gdiv.open_stack(tmp_path / "all", outline=ICE).load().sizes["scene"] == 2


def test_the_orbit_of_one_band_holds_for_the_others(tmp_path):
    for name in (f"{day}_{band}.tif" for day in DAYS for band in ("B08", "B04")):
        write(tmp_path / name)
    (tmp_path / "scenes.csv").write_text(f"file,orbit\n{DAYS[0]}_B08,65\n{DAYS[1]}_B08,65")
    cube = gdiv.open_stack(tmp_path, outline=ICE)
    assert cube.reflectance.shape[:2] == (2, 2) and cube.reflectance.notnull().all()


def test_the_default_margin_leaves_a_drone_its_ground(tmp_path):
    files = [write(tmp_path / f"{day}.tif", grid=GRID[:5, :5].zoom_out(0.05)) for day in DAYS]
    ice = gpd.GeoSeries([shapely.box(LEFT, TOP - 30, LEFT + 50, TOP - 20)], crs=32632)
    cube = gdiv.open_stack(tmp_path, outline=ice)
    assert cube.stable[:30].all() and not cube.stable[31:69].any()
    np.testing.assert_array_equal(gdiv.open_pair(*files, outline=ice).stable, cube.stable)
    assert not gdiv.open_stack(tmp_path, outline=ice, margin=100).stable.any()


@pytest.mark.parametrize("fine", [1, 2, 4])
def test_years_that_only_landsat_shows_put_all_scenes_on_its_pixels(tmp_path, fine):
    """On finer pixels, Landsat's years would read too slow, and steady ice would speed up."""
    for year in (2014, 2015, 2016):
        write(tmp_path / f"landsat_{year}0803.tif", grid=GRID.zoom_out(3))
    for year in range(2017, 2017 + fine):
        write(tmp_path / f"sentinel_{year}0803.tif")
    cube = gdiv.open_stack(tmp_path, outline=ICE)
    assert cube.attrs["spacing"] == 30
    assert cube.resolution.values.tolist() == [30] * 3 + [10] * fine
    assert re.fullmatch(rf"{fine} scenes? \(pixels of 10 m\)", cube.attrs["resampled"])
    assert float(xr.corr(cube.reflectance[0], cube.reflectance[-1])) > 0.95
    if fine > 1:
        assert gdiv.open_stack(tmp_path, outline=ICE, years=(2017, 2020)).attrs["spacing"] == 10


@pytest.mark.parametrize(("factor", "kept"), [(1.5, 3), (3, 2)])
@pytest.mark.slow
def test_a_folder_and_its_study_treat_a_coarse_scene_among_fine_ones_alike(tmp_path, factor, kept):
    for day in DAYS:
        write(tmp_path / f"sentinel_{day}.tif")
    write(tmp_path / "landsat_20200810.tif", grid=GRID.zoom_out(factor))
    with pytest.warns(UserWarning, match="too coarse.*landsat") if kept == 2 else nullcontext():
        cube = gdiv.open_stack(tmp_path, outline=ICE)
    assert (cube.attrs["spacing"], cube.sizes["scene"]) == (10, kept)
    np.testing.assert_array_equal(study_stack(tmp_path).reflectance, cube.reflectance)


@pytest.mark.parametrize(
    ("shown", "height", "version"), [(96, 96, "N0500"), (48, 48, "N0214"), (48, 96, "N0214")]
)
@pytest.mark.slow
def test_a_folder_and_its_study_use_the_newest_version_unless_it_shows_less(
    tmp_path, shown, height, version
):
    name = "S2A_MSIL1C_{}T102031_{}_R065_T32TLR_B08.tif"
    numbers = {"N0214": render(), "N0500": render() + 1500}
    write(tmp_path / name.format(DAYS[0], "N0214"), numbers["N0214"])
    numbers["N0500"][shown:] = 0
    write(tmp_path / name.format(DAYS[0], "N0500"), numbers["N0500"][:height], GRID[:height, :])
    write(tmp_path / name.format(DAYS[1], "N0214"))
    expected = 1e-4 * numbers[version] - 0.1 * (version == "N0500")
    for cube in (gdiv.open_stack(tmp_path, outline=ICE), study_stack(tmp_path)):
        np.testing.assert_allclose(cube.reflectance[0, 0], expected, atol=1e-6)


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:left out 1 damaged")
@pytest.mark.parametrize("fault", ["none", "cut", "empty", "far", "only ground"])
def test_a_coarse_scene_sets_the_grid_only_if_it_shows_the_ice(fault, tmp_path):
    for day in DAYS:
        write(tmp_path / f"scene_{day}.tif")
    grid = GRID.zoom_out(3).translate_pix(2000 * (fault == "far"), 0)
    numbers = render(grid)
    numbers[{"empty": 0, "only ground": 8}.get(fault, 32) :] = 0
    path = write(tmp_path / "scene_20190803.tif", numbers, grid)
    if fault == "cut":
        path.write_bytes(path.read_bytes()[:-1000])
    spacing = 30 if fault == "none" else 10
    assert gdiv.open_stack(tmp_path, outline=ICE).spacing == spacing
    ICE.to_file(tmp_path / "outline.geojson")
    items = json.loads(describe_folder(tmp_path, None)[2].read_text())["features"]
    assert len(items) == 2 + (fault == "none")


@pytest.mark.slow
def test_a_folder_and_its_study_join_tiles_of_one_extent_that_differ_in_their_gaps(tmp_path):
    for day in DAYS:
        for tile, is_shown in {"T31TGL": np.arange(96) < 50, "T32TLR": np.arange(96) > 40}.items():
            write(tmp_path / f"{day}_{tile}.tif", [render() * is_shown] * 2, names=["B8", "B4"])
    for cube in (gdiv.open_stack(tmp_path, outline=ICE), study_stack(tmp_path)):
        np.testing.assert_allclose(1e4 * cube.reflectance, [[render()] * 2] * 2, rtol=1e-6)


@pytest.mark.slow
def test_dark_pixels_overrule_the_offset_in_a_folder_and_its_study(tmp_path):
    """Only the second scene has lost its offset, and nothing says so."""
    image = render()
    image[:8] = 100  # a lake
    for day, offset in zip(DAYS, (1000, 0), strict=True):
        for band in ("B08", "B04"):
            name = f"S2A_MSIL2A_{day}T102031_N0500_R065_T32TLR_{band}.tif"
            write(tmp_path / name, image + offset)
    for cube in (gdiv.open_stack(tmp_path, outline=ICE), study_stack(tmp_path)):
        np.testing.assert_allclose(cube.reflectance, [[1e-4 * image] * 2] * 2, atol=1e-6)


@pytest.mark.parametrize(
    ("bands", "names"),
    [("", ["B8", "B2", "B4"]), ("red,nir", ["red", "nir"]), ("B3", ["B3"])],
)
@pytest.mark.slow
def test_a_study_of_a_folder_has_the_bands_of_its_stack(tmp_path, bands, names):
    for day in DAYS:
        layers = [render() // number for number in range(1, 5)]
        write(tmp_path / f"S2_{day}.tif", layers, names=["B2", "B3", "B4", "B8"])
    cube, study = gdiv.open_stack(tmp_path, outline=ICE, bands=bands), study_stack(tmp_path, bands)
    assert study.band.values.tolist() == cube.band.values.tolist() == names
    np.testing.assert_array_equal(study.reflectance, cube.reflectance)


@pytest.mark.slow
def test_coarse_pixels_keep_all_ground_that_the_stack_uses_in_a_folder_and_its_study(tmp_path):
    """Two kilometres are only 20 of these pixels, so each crop would give another map."""
    coarse = GeoBox((160, 160), Affine(100, 0, LEFT - 8000, 0, -100, TOP + 8000), GRID.crs)
    for day in DAYS:
        write(tmp_path / f"{day}.tif", grid=coarse)
    left, bottom, right, top = ICE.total_bounds + 100 * SURROUNDINGS * np.array([-1, -1, 1, 1])
    for cube in (gdiv.open_stack(tmp_path, outline=ICE), study_stack(tmp_path)):
        assert cube.x[0] - 50 <= left and cube.x[-1] + 50 >= right
        assert cube.y[-1] - 50 <= bottom and cube.y[0] + 50 >= top


def test_a_pair_merges_several_bands(folder):
    files = folder / "scene_20200720.tif", folder / "scene_20210720.tif"
    merged, single = (gdiv.open_pair(*files, band=band) for band in ("nir,blue", "nir"))
    assert merged.attrs["bands"] == "nir 0.50, blue 0.50"
    assert float(xr.corr(merged.secondary, single.secondary)) > 0.99


def test_a_folder_without_an_outline_names_the_option(folder, capsys):
    (folder / "outline.geojson").unlink()
    assert main(["stack", str(folder)]) == 1 and "--outline FILE" in capsys.readouterr().err


@pytest.mark.push
@pytest.mark.run
def test_the_rhone_glacier_agrees_with_gps():
    velocity = gdiv.velocity_from_stack(gdiv.open_stack(need_set("swiss/rhone")))
    table = gdiv.compare_with_stakes(
        gdiv.annual_velocity(velocity), need_set("swiss/rhone-gps.csv")
    )
    assert table.vector_difference.count() == 18 and table.vector_difference.mean() < 3.3
    assert abs(table.difference.sum() / table.measured.sum()) < 0.08
    assert velocity.vx[808:818, 68:78].isnull().all(), "the lake at the snout is no ice"


def test_orbits_and_baselines_come_from_the_items_beside_the_scenes(folder):
    (folder / "scenes.csv").unlink(missing_ok=True)
    properties = {"sat:relative_orbit": 22, "s2:processing_baseline": "05.09"}
    items = [
        {"id": path.stem, "properties": properties, "assets": {"nir": {"href": f"./{path.name}"}}}
        for path in folder.glob("*.tif")
    ]
    (folder / "items.json").write_text(json.dumps({"features": items}), encoding="utf-8")
    scenes = describe(folder)
    assert (scenes.orbit == 22).all() and (scenes.baseline == 5.09).all()
    (folder / "items.json").write_text("[", encoding="utf-8")
    with pytest.warns(UserWarning, match="gdiv items"):
        assert describe(folder).baseline.isnull().all()


@pytest.mark.slow
def test_the_silvretta_glacier_has_no_result_and_errors_that_cover_gps():
    cube = gdiv.open_stack(need_set("more-ice/silvretta"))
    surveys = need_set("more-ice/silvretta-gps.csv")
    with pytest.warns(UserWarning, match=r"no motion .*add clear scenes"):
        velocity = gdiv.velocity_from_stack(cube)
    assert velocity["flags"].values[cube.glacier].all()
    with pytest.warns(UserWarning, match="listed twice"):
        table = gdiv.compare_with_stakes(velocity, surveys)
    assert (table.vector_difference / table.error).max() < 2
