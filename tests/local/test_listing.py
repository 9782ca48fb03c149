"""Archives and folders are searched, each file has a status, and ``scenes.csv`` finds its files."""

import gzip
import re
import shutil

import numpy as np
import pandas as pd
import pytest
import rasterio.shutil
from known_flow import make_channel
from moving_scenes import DAYS, GRID, cube, describe, open_folder, render, study_images, write

import gdiv
from gdiv.base.errors import InputError
from gdiv.command import main
from gdiv.geo.unpacking import unpack_member


def print_statuses(folder, capsys):
    """Run ``gdiv items``; return the scenes, and the printed status of each other file."""
    assert main(["items", str(folder)]) == 0
    statuses = {}
    for status, lines in re.findall(r"(.+):((?:\n  .+)+)", capsys.readouterr().out):
        statuses |= dict.fromkeys(lines.split(), status)
    return describe(folder).id.tolist(), statuses


@pytest.mark.parametrize("form", ["zip", "gztar"])
def test_archives_are_read_in_place_unless_they_are_unpacked(form, tmp_path):
    scenes = tmp_path / "glaçier {a} & 100% (2020)"
    products = [tmp_path / f"LC08_L1TP_195028_{day}_20220101_02_T1" for day in DAYS]
    for product in products:
        for band in (4, 5):
            write(product / f"{product.name}_B{band}.TIF", render() + band)
    archives = [shutil.make_archive(scenes / each.name, form, each) for each in products]
    assert gdiv.open_pair(*archives).identical(gdiv.open_pair(*products))
    shutil.move(products[0], scenes)
    assert describe(scenes).id[0].startswith(f"{products[0].name}/")
    images = (
        open_folder(scenes).isel(band=0) if form == "gztar" else study_images(scenes, grid=GRID)
    )
    np.testing.assert_allclose(images.reflectance[1], 2e-5 * (render() + 5) - 0.1, atol=1e-6)
    assert not list(scenes.glob("*.properties")), "GDAL writes nothing beside an archive"


@pytest.mark.slow
def test_single_files_may_be_compressed(tmp_path):
    content = gzip.compress(write(tmp_path / "a.tif").read_bytes())
    (folder := tmp_path / "scenes").mkdir()
    files = [folder / f"{day}.tif.gz" for day in DAYS]
    for file in files:
        file.write_bytes(content)
    np.testing.assert_array_equal(gdiv.open_pair(*files).secondary, render())
    np.testing.assert_allclose(1e4 * open_folder(folder).reflectance[1, 0], render(), rtol=1e-6)
    assert sorted(folder.iterdir()) == files


@pytest.mark.filterwarnings("ignore:left out 2 damaged files")
def test_every_file_is_a_scene_or_has_a_printed_status(tmp_path, capsys):
    folder = tmp_path / "scenes"
    used = ["a_20200801.tif", "b_20200802_no_clouds.tif", "c_20200803_cloud_masked.tif"]
    used += ["cloud-free_20200804.tif", "e_20200805.png", "linked/f_20200806.tif"]
    expected = {
        "a_20200801_cloud_masked.tif": "position as a_20200801.tif",
        "a_20200801_quicklook.tif": "a preview",
        "d_20200804_mask.tif": "rename",
        "dem.tif": "hillshade",
    }
    for name in (*used[:4], *expected):
        write(folder / name)
    junk = {
        "._a_20200801.tif": "hidden",
        "g.7z": "until you unpack it",
        "h.zip": "damaged or incomplete",
        "i.vrt": "rio convert",
        "j.nc": "cannot be read",
        "k.h5": "xarray",
        "l.zarr": "xarray",
        "stakes.csv": "will be compared",
        "stakes.gpkg": "because stakes.csv is read",
        "poles.csv": "not read",
    }
    for name in junk:
        (folder / name).write_text("x")
    rasterio.shutil.copy(folder / used[0], folder / used[4], driver="PNG")
    write(folder / "a_20200801_visual.tif", [render()] * 3)
    cube().to_dataset(name="temperature").to_netcdf(folder / "weather.nc")
    (folder / "linked").symlink_to(write(tmp_path / "other" / "f_20200806.tif").parent)
    (folder / "loop").symlink_to(folder)
    (folder / "gone.tif").symlink_to(tmp_path / "nothing")
    expected |= junk | {"weather.nc": "among 1 temperature", "gone.tif": "does not exist"}

    names = {path.name for path in folder.iterdir()}
    scenes, statuses = print_statuses(folder, capsys)
    assert scenes == used and {name.split("/")[0] for name in (*scenes, *statuses)} == names
    assert not {name for name, words in expected.items() if words not in statuses[name]}


@pytest.mark.slow
def test_results_among_the_scenes_are_left_out_without_advice(tmp_path, capsys):
    write(tmp_path / f"{DAYS[0]}.tif")
    write(tmp_path / "vx.tif")
    (tmp_path / "velocity.zarr" / "vx").mkdir(parents=True)
    make_channel().gdiv.to_geotiff(tmp_path / "copied")
    make_channel().gdiv.to_netcdf(tmp_path / "mine.nc")
    make_channel().gdiv.plot().savefig(tmp_path / "picture.png", dpi=10)
    scenes, statuses = print_statuses(tmp_path, capsys)
    assert len(scenes) == 1 and "preview" in statuses["picture.png"]
    assert "result of gdiv" in statuses["mine.nc"] == statuses["vx.tif"]


def assert_both_read(folder, files, times, orbits=(0, 0)):
    scenes, pair = describe(folder), gdiv.open_pair(*files)
    assert scenes.time.tolist() == list(map(pd.Timestamp, times))
    assert (pair.reference_date, pair.secondary_date) == tuple(t.isoformat() for t in scenes.time)
    stated = pair.relative_orbits.replace("unknown", "0")
    assert scenes.orbit.tolist() == list(orbits) == list(map(int, stated.split()))


@pytest.mark.parametrize(
    "folders", [("2020-08-03/odm", "2021-08-08/odm"), ("a 3.8.2020", "8.8.2021")]
)
def test_dates_come_from_folders(folders, tmp_path):
    files = [write(tmp_path / folder / "ortho.tif") for folder in folders]
    assert_both_read(tmp_path, files, ["2020-08-03", "2021-08-08"])


def test_an_early_sentinel_product_has_its_date_in_its_folder(tmp_path):
    products = []
    for day in ("20150803", "20160813"):
        product = f"S2A_OPER_PRD_MSIL1C_PDMC_20161201T010101_R108_V{day}T102559_{day}T102559.SAFE"
        write(tmp_path / product / "S2A_OPER_MSI_L1C_TL_20161130T010101_T32TLR_B08.tif")
        products.append(tmp_path / product)
    assert_both_read(tmp_path, products, ["2015-08-03T10:25:59", "2016-08-13T10:25:59"], (108, 108))


@pytest.mark.parametrize(
    "text",
    [
        "file,date,orbit\né.tif,03.08.2020,R065\nsub/b.tif,13 Aug 2021,-",
        "Scenes\n\nFile name;Acquisition date;Rel. orbit\nE\u0301;03/08/2020;65,0\nb;13/08/2021;",
        "Image\tDate (UTC)\tTrack\n./é.tif\t8/3/2020\t65\nC:\\data\\sub\\b.tif\t8/13/2021",
        "file,date,orbit\n/home/a/é.tif,2020-08-03,65\nsub/,2021-08-13\nÉ,2020-08-03,65",
        "workbook",
    ],
)
def test_the_table_finds_its_files_for_a_stack_and_a_pair(text, tmp_path):
    files = [write(tmp_path / name) for name in ("é.tif", "sub/b.tif")]
    times = ["2020-08-03", "2021-08-13"]
    if text == "workbook":
        table = pd.DataFrame({"file": ["é.tif", "b"], "date": times, "orbit": [65, None]})
        table.to_excel(tmp_path / "scenes.xlsx", index=False)
    else:
        (tmp_path / "Scenes.CSV").write_text(text, encoding="utf-8")
    assert_both_read(tmp_path, files, times, (65, 0))


@pytest.mark.parametrize("start", ["", "D:/flights/"])
def test_files_of_one_name_have_their_own_rows_and_masks(start, tmp_path):
    files = [write(tmp_path / name / "B08.tif") for name in "ab"]
    for name in ("a/B04.tif", "a/SCL.tif", "b/SCL.tif"):
        write(tmp_path / name)
    rows = f"{start}a/B08.tif,{DAYS[0]}\n{start}b/B08.tif,{DAYS[1]}"
    (tmp_path / "scenes.csv").write_text(f"file,date\n{rows}")
    assert_both_read(tmp_path, files, DAYS)
    assert [each["id"] for each in describe(tmp_path).classes] == ["a/SCL.tif", "b/SCL.tif"]


def test_the_table_overrules_a_name_which_may_add_the_time_of_day(tmp_path):
    files = [write(tmp_path / f"{name}.tif") for name in ("20200803T102559", "20210508_20210808")]
    with pytest.raises(InputError, match="2021-05-08, 2021-08-08 .*between.*--dates"):
        gdiv.open_pair(*files)
    rows = f"{files[0].name},2020-08-03\n{files[1].name},2021-07-31T12:26+02:00"
    (tmp_path / "scenes.csv").write_text(f"file,date\n{rows}")
    assert_both_read(tmp_path, files, ["2020-08-03T10:25:59", "2021-07-31T10:26"])


@pytest.mark.parametrize(
    ("rows", "message"),
    [
        ("a.tif,2020-08-03\na,2020-08-04", "cell A3: .* an earlier row"),
        ("a.tif,2020-08-03\nc.tif,2020-08-04", "c.tif.* not exist"),
        (",2020-08-03,65", "cell A2: .* is empty"),
        ("a.tif,2020-08-03,6.5", "cell C2: .* not an integer"),
        ("a.tif,03/08/2020", "cell B2: .* may be 2020-08-03"),
    ],
)
def test_a_fault_of_the_table_is_named(rows, message, tmp_path):
    write(tmp_path / "a.tif")
    (tmp_path / "scenes.csv").write_text(f"file,date,orbit\n{rows}")
    with pytest.raises(InputError, match=message):
        describe(tmp_path)


def test_only_the_latest_version_of_a_member_stays_unpacked(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for content in (b"first", b"the second"):
        (archive := tmp_path / "a.nc.gz").write_bytes(gzip.compress(content))
        assert unpack_member(archive, "a.nc").read_bytes() == content
    assert len(list(tmp_path.glob("cache/**/*.nc"))) == 1
