"""Products as downloaded are read by pairs and studies alike, and every file has a stated fate."""

import re
import shutil
from pathlib import Path

import numpy as np
import pytest
import rasterio.shutil
from gdiv.scenes.files.bands import has_name
from gdiv.scenes.local.folder import describe_files, read_folder
from gdiv.scenes.local.names import scene_name
from gdiv.scenes.stac.assets import classify
from moving_scenes import DATES, GRID, cube, render, study_images, write

import gdiv
from gdiv.scenes.folder_items import format_fates, format_files

DAYS = [date.replace("-", "") for date in DATES]


def marked(number, dtype=np.uint16):
    """Make an image whose lowest value is the number of its band."""
    return (render() % 50 + number).astype(dtype)


def landsat(folder, sensor, day, level="L1TP", dtype=np.uint16):
    """Write a product with one file per band, gap masks and metadata."""
    name = f"{sensor}_{level}_195028_{day}_20220101_02_T1"
    for band in (2, 3, 4, 5, 8):
        write(folder / name / f"{name}_B{band}.TIF", marked(band, dtype))
    write(folder / name / f"{name}_GM_B4.TIF", marked(99, np.uint8))
    (folder / name / f"{name}_MTL.txt").touch()
    return folder / name


@pytest.mark.slow
@pytest.mark.parametrize("form", ["zip", "tar", "gztar"])
def test_archives_are_read_in_place(form, tmp_path):
    scenes = tmp_path / "my scenes (2020)"
    products = [landsat(tmp_path, "LC08", day) for day in DAYS]
    archives = [shutil.make_archive(scenes / each.name, form, each) for each in products]
    assert gdiv.open_pair(*archives).identical(gdiv.open_pair(*products))
    shutil.move(products[0], scenes)
    found, fates = read_folder(scenes)
    assert len(found) == 2 and found[0].name.startswith(f"{products[0].name}/")
    assert sum("has the time and position of" in fate for fate in fates.values()) == 1
    assert (study_images(scenes, grid=GRID)[2] == marked(5)).all()
    assert len(list(scenes.iterdir())) == 5, "nothing is unpacked"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("band", "numbers"),
    [("", (4, 5)), ("red", (3, 4)), ("pan", (8, 8)), ("B03", (3, 3)), ("2", (2, 2))],
)
def test_landsat_7_and_9_are_read_together(band, numbers, tmp_path):
    products = [
        landsat(tmp_path, "LE07", DAYS[0], dtype=np.uint8),
        landsat(tmp_path, "LC09", DAYS[1]),
    ]
    pair = gdiv.open_pair(*products, band=band or None)
    assert (pair.reference.min(), pair.secondary.min()) == numbers
    _, source, images = study_images(tmp_path, band, grid=GRID)
    reflectance = images * source.scale + source.offset
    assert np.allclose(reflectance[0], marked(numbers[0]) / 255, atol=1e-6)
    assert np.allclose(reflectance[1], marked(numbers[1]) * 2e-5 - 0.1, atol=1e-6)


@pytest.mark.parametrize(
    ("name", "bands", "wanted", "chosen"),
    [
        ("LC08_195028", "SR_B4 SR_B5", "", "SR_B5"),
        ("LT05_195028", "SR_B4 SR_B5", "", "SR_B4"),
        ("export", "SR_B4 SR_B5 SR_B6 SR_B7", "", "SR_B5"),
        ("export", "SR_B4 SR_B5 SR_B7", "nir", "SR_B4"),
        ("landsat8_toa", "B4 B5 B8", "", "B5"),
        ("LC08_195028", "SR_B4 SR_B5", "B5", "SR_B5"),
        ("S2", "B2 B4 B8A B8", "B08", "B8"),
        ("S2", "B2 B4 B8", "red", "B4"),
        ("planet", "red_edge red nir", "B04", "red"),
    ],
)
def test_bands_of_one_file_are_found_by_their_usual_names(name, bands, wanted, chosen, tmp_path):
    names = bands.split()
    numbers = [marked(number + 1) for number in range(len(names))]
    file = write(tmp_path / f"{name}_20200803.tif", numbers, names=names)
    assert describe_files(tmp_path, wanted)[0].band_name == chosen
    pair = gdiv.open_pair(file, file, dates=DATES, band=wanted or None)
    assert pair.reference.min() == names.index(chosen) + 1


@pytest.mark.parametrize(("band", "ending"), [("red", "B04_10m"), ("b8a", "B8A_20m")])
def test_the_finest_file_of_a_band_is_chosen(band, ending, tmp_path):
    for name in ("B04_10m", "B04_20m", "B08_10m", "B8A_20m", "B8A_60m"):
        write(tmp_path / f"R{name[-3:]}" / f"T32TLR_20200803T102559_{name}.tif")
    (scene,) = describe_files(tmp_path, band)
    assert scene.name.endswith(f"{ending}.tif")


def test_planet_masks_hide_clouds_but_not_snow(tmp_path):
    mask = np.zeros((8, *GRID.shape), np.uint8)
    mask[0, :30], mask[1, 30:60], mask[5, 60:] = 1, 1, 1  # clear, snow, cloud
    for day in DAYS:
        write(tmp_path / f"{day}_101021_0f22_3B_AnalyticMS_SR_clip.tif")
        write(tmp_path / f"{day}_101021_0f22_3B_udm2_clip.tif", mask)
    _, source, classes = study_images(tmp_path, role="mask", grid=GRID)
    clear, snow, _ = classify(classes.values[1], source.mask_kind)
    assert np.array_equal(clear, mask[5] == 0) and np.array_equal(snow, mask[1] == 1)
    next(tmp_path.glob("*udm2*")).unlink()
    assert "drops the scenes without a cloud mask" in format_files(describe_files(tmp_path))


def test_masks_with_equal_names_belong_to_the_scene_in_their_folder(tmp_path):
    for date in DATES:
        write(tmp_path / date / "B08.tif")
        write(tmp_path / date / "SCL.tif")
    rows = "".join(f"{date}/B08.tif,{date}\n" for date in DATES)
    (tmp_path / "scenes.csv").write_text(f"file,date\n{rows}")
    masks = [scene.classification for scene in describe_files(tmp_path)]
    assert masks == [f"{date}/SCL.tif" for date in DATES]


def test_every_file_is_a_scene_or_has_a_printed_fate(tmp_path):
    folder = tmp_path / "scenes"
    used = ["a_20200801.tif", "b_20200802_no_clouds.tif", "c_20200803_cloud_masked.tif"]
    for name in (*used, "a_20200801_cloud_masked.tif", "d_20200804_mask.tif", "dem.tif"):
        write(folder / name)
    rasterio.shutil.copy(folder / used[0], folder / "e_20200805.png", driver="PNG")
    (folder / "linked").symlink_to(write(tmp_path / "other" / "f_20200806.tif").parent)
    (folder / "loop").symlink_to(folder)
    (folder / "gone.tif").symlink_to(tmp_path / "nothing")
    for name in ("g.7z", "h.zip", "i.vrt", "j.nc", "stakes.gpkg", "stakes.csv", "poles.csv"):
        (folder / name).write_text("x")
    cube().to_dataset(name="temperature").to_netcdf(folder / "weather.nc")
    write(folder / "a_20200801_visual.tif", [render()] * 3)
    scenes, fates = read_folder(folder)
    names = [scene.name for scene in scenes]
    assert names == [*used, "e_20200805.png", "linked/f_20200806.tif"]
    assert {name.split("/")[0] for name in (*names, *fates)} == {p.name for p in folder.iterdir()}
    printed = {}
    for fate, lines in re.findall(r"(.+):((?:\n  .+)+)", format_fates(folder, fates)):
        printed |= dict.fromkeys(lines.split(), fate)
    assert printed.keys() == fates.keys()
    expected = {
        "a_20200801_cloud_masked.tif": "time and position of a_20200801.tif",
        "d_20200804_mask.tif": "rename it if it is a scene",
        "a_20200801_visual.tif": "time and position of a_20200801.tif",
        "weather.nc": "temperature is not named like the band",
        "dem.tif": "hillshade",
        "g.7z": "until you unpack it",
        "h.zip": "damaged or incomplete",
        "i.vrt": "rio convert",
        "j.nc": "cannot be read",
        "stakes.csv": "compared with the velocity",
        "stakes.gpkg": "because stakes.csv is read",
        "poles.csv": "not read",
        "gone.tif": "does not exist",
    }
    assert all(words in printed[name] for name, words in expected.items()), printed


def test_the_name_of_a_scene_has_no_band():
    assert scene_name(Path("R10m/T32TLR_20200803T102031_B08_10m.jp2")) == "T32TLR_20200803T102031"


def test_a_band_is_named_in_any_case():
    assert has_name("scene_20200803_NIR", "nir")
