"""Make a source from a folder of GeoTIFFs."""

import json
import shutil

import numpy as np
import pytest
import rasterio
from gdiv.scenes.local import (
    folder,
    folder_items,
    names as image_files,
)
from gdiv.scenes.stac import archive
from gdiv.scenes.stac.assets import load_asset
from local_archive import judge
from places import file_source
from rasterio.control import GroundControlPoint
from rasterio.enums import ColorInterp

from gdiv.scenes import pairs
from gdiv.scenes.by_place import grid_of_items
from gdiv.scenes.item_files import adapt_to_items


@pytest.mark.slow
def test_a_folder_of_geotiffs_gives_the_same_pairs(twin, glacier, tmp_path):
    used = [
        i for i in twin["items"] if i["id"] in twin["table"].query("verdict == 'use'").id.tolist()
    ]
    for item in used:
        with rasterio.open(item["assets"]["nir"]["href"]) as file:
            profile, numbers = file.profile | {"driver": "GTiff"}, file.read(1)
        with rasterio.open(
            tmp_path / f"mine_{item['properties']['datetime'][:10]}.tif", "w", **profile
        ) as file:
            file.write(numbers, 1)
    path = folder_items.write_items(tmp_path)
    source = adapt_to_items(file_source(path), path)
    archive_items = archive.find_items(source, glacier, [2020, 2021, 2022])
    assert (
        len(archive_items) == len(used)
        and grid_of_items(archive_items, "image", glacier) == twin["grid"]
    )
    # These files have lost their cloud masks and offsets, so not all of them look clear.
    table = judge(archive_items, source, glacier.model_copy(update={"min_clear": 0}), twin)
    assert (table.verdict == "use").all()
    twins, ours = (
        pairs.choose_pairs(scene_table, glacier, [2020, 2021])
        for scene_table in (twin["table"], table)
    )
    assert (twins.reference_date.dt.date == ours.reference_date.dt.date).all() and len(
        twins
    ) == len(ours)


@pytest.mark.slow
def test_sentinel_2_products_are_read_as_downloaded(twin, glacier, tmp_path):
    """Clouds are found in the scene classification, and scenes of one orbit are paired."""
    kept = twin["table"].query("verdict == 'use' or reason.str.contains('clear')")
    for item in (item for item in twin["items"] if item["id"] in set(kept.id)):
        moment = item["properties"]["datetime"][:19].replace("-", "").replace(":", "")
        baseline = item["properties"]["s2:processing_baseline"].replace(".", "")
        product = f"S2A_MSIL2A_{moment}_N{baseline}_R108_T32TLR_{moment}.SAFE"
        images = tmp_path / product / "IMG_DATA"
        images.mkdir(parents=True)
        for asset, name in {"nir": "B08_10m", "red": "B04_10m", "scl": "SCL_20m"}.items():
            with rasterio.open(item["assets"][asset]["href"]) as file:
                numbers = file.read()
                profile = {name: file.profile[name] for name in ("width", "height", "count")}
                profile |= {"crs": file.crs, "transform": file.transform, "dtype": file.dtypes[0]}
            lossless = {"driver": "JP2OpenJPEG", "QUALITY": 100, "REVERSIBLE": "YES"}
            with rasterio.open(
                images / f"T32TLR_{moment}_{name}.jp2", "w", **profile, **lossless
            ) as file:
                file.write(numbers)
        for name in ("MSK_DETFOO_B08", "MSK_CLDPRB_20m", f"T32TLR_{moment}_PVI"):
            shutil.copy(images / f"T32TLR_{moment}_B04_10m.jp2", images / f"{name}.jp2")
    write(tmp_path / "planet_20221231.tif")  # is not in the way of other scenes
    assert folder.describe_files(tmp_path)[-1].name == "planet_20221231.tif"
    (tmp_path / "planet_20221231.tif").unlink()
    path = folder_items.write_items(tmp_path)
    source = adapt_to_items(file_source(path), path)
    items = archive.find_items(source, glacier, [2020, 2021, 2022])
    table = judge(items, source, glacier, twin)
    assert table.verdict.tolist() == kept.verdict.tolist()
    assert table.offset.tolist() == kept.offset.tolist()
    assert set(table.verdict) == {"use", "drop"} and set(table.orbit) == {108}


@pytest.mark.parametrize(
    ("image", "others", "kind", "orbit"),
    [
        (
            "LC08_L2SP_195028_20200803_20210331_02_T1_SR_B5.TIF",
            ["SR_B4", "QA_PIXEL"],
            "qa_pixel",
            195,
        ),
        (  # B8 is panchromatic
            "LC08_L1TP_195028_20200803_20210331_02_T1_B5.TIF",
            ["B4", "B8", "QA_PIXEL"],
            "qa_pixel",
            195,
        ),
        (
            "LT05_L2SP_195028_20010803_20210331_02_T1_SR_B4.TIF",
            ["SR_B5", "QA_PIXEL"],
            "qa_pixel",
            195,
        ),
        ("HLS.S30.T32TLR.2020216T102559.v2.0.B8A.tif", ["B04", "Fmask"], "fmask", 100),
        ("HLS.L30.T32TLR.2020216T102559.v2.0.B05.tif", ["B04", "Fmask"], "fmask", 1100),
    ],
)
def test_products_of_landsat_and_hls_are_read_as_downloaded(image, others, kind, orbit, tmp_path):
    write(tmp_path / image)
    scene = image_files.scene_name(tmp_path / image)
    for name in others:
        write(tmp_path / f"{scene}{image[len(scene)]}{name}.tif")
    path = folder_items.write_items(tmp_path)
    found = describe(tmp_path)
    assert (found.name, found.orbit) == (image, orbit)
    source = adapt_to_items(file_source(path), path)
    assert (source.mask, source.mask_kind) == (kind, kind)


PROFILE = {"driver": "GTiff", "width": 8, "height": 8, "count": 1, "dtype": "uint16"}
PROFILE |= {"crs": "EPSG:32632", "transform": rasterio.Affine(10, 0, 3e5, 0, -10, 5e6)}


def write(path, names=(), **changed):
    """Write a GeoTIFF; bands get the descriptions `names`."""
    with rasterio.open(path, "w", **PROFILE | changed) as file:
        for number, name in enumerate(names, 1):
            file.set_band_description(number, name)


def describe(tmp_path, band=""):
    """Describe the one scene of a folder."""
    (scene,) = folder.describe_files(tmp_path, band)
    return scene


def read_image(tmp_path):
    """Read the image of the one scene of a folder on its own grid."""
    path = folder_items.write_items(tmp_path)
    (item,) = json.loads(path.read_text())["features"]
    image = item["assets"]["image"]
    image["href"] = str(tmp_path / image["href"])
    source = adapt_to_items(file_source(path), path)
    return load_asset([item], source, "image", describe(tmp_path).grid)[0]


@pytest.mark.parametrize(
    ("name", "changed", "message"),
    [
        ("scene.tif", {}, "no date in its name.*scenes.csv"),
        ("scene_20201345.tif", {}, "no date in its name"),
        ("scene_20200731.tif", {"dtype": "complex64"}, "complex numbers"),
        ("scene_20200731.tif", {"crs": None}, "no CRS; assign one"),
        ("scene.txt", {}, "contains no GeoTIFF"),
        ("S2A_MSIL2A_20200731.zip", {}, r"contains no GeoTIFF.*\n.*S2A.*zip: .* damaged"),
        ("scene_20200731_udm2.tif", {}, "contains no GeoTIFF"),
        ("LC08_L2SP_197012.tif", {}, "no date in its name"),
    ],
)
@pytest.mark.filterwarnings("ignore::rasterio.errors.NotGeoreferencedWarning")
def test_unusable_files_raise_an_error_that_names_file_and_remedy(name, changed, message, tmp_path):
    write(tmp_path / name, **changed)
    with pytest.raises(folder.InputError, match=message) as error:
        folder_items.write_items(tmp_path)
    assert "contains no" in str(error.value) or name in str(error.value)
    assert not (tmp_path / "items.json").exists()


def test_masks_terrain_earlier_results_and_hidden_files_are_not_scenes(tmp_path):
    """As after `gdiv pair -o .` in the folder, on a disk that macOS has written to."""
    for name in ("cloud-free_20200731.tif", "clouds_20200731.tif", "dem.tif"):
        write(tmp_path / name)
    (tmp_path / "._cloud-free_20200731.tif").write_bytes(b"hidden")
    (tmp_path / "velocity.zarr" / "vx").mkdir(parents=True)
    write(tmp_path / "vx.tif")
    assert describe(tmp_path).name == "cloud-free_20200731.tif"


def test_an_item_collection_of_another_program_is_not_overwritten(tmp_path):
    write(tmp_path / "a_20200731.tif")
    path = folder_items.write_items(tmp_path)
    assert folder_items.write_items(tmp_path) == path, "gdiv's own file is replaced"
    theirs = {"type": "FeatureCollection", "features": []}
    path.write_text(json.dumps(theirs))
    with pytest.raises(folder.InputError, match="was not written by gdiv"):
        folder_items.write_items(tmp_path)
    assert json.loads(path.read_text()) == theirs


def test_all_faults_are_listed_at_once(tmp_path):
    write(tmp_path / "a.tif")
    write(tmp_path / "b_20200731.tif", count=3)
    (tmp_path / "c_20200801.tif").write_bytes(b"II*\0broken")
    write(tmp_path / "d_20200802.tif", ("red", "nir"), count=2)
    with pytest.raises(folder.InputError, match="3 problems with the 4 files") as error:
        folder_items.write_items(tmp_path)
    for name in (
        "a.tif has no date",
        "b_20200731.tif has no band",
        "c_20200801.tif cannot be read",
    ):
        assert name in str(error.value)


def test_a_missing_folder_raises_an_error(tmp_path):
    with pytest.raises(folder.InputError, match="nosuch does not exist"):
        folder_items.write_items(tmp_path / "nosuch")


def test_scenes_with_equal_time_and_position_are_rejected_but_tiles_are_not(tmp_path):
    for band in ("B03", "B04"):
        write(tmp_path / f"S2_20200731_{band}.tif")
    with pytest.raises(folder.InputError, match=r"B03.tif, .*B04.tif .*same time.*--bands"):
        folder_items.write_items(tmp_path)
    write(tmp_path / "S2_20200731_B08.tif")
    assert describe(tmp_path).name == "S2_20200731_B08.tif", "near infrared is the default"
    write(tmp_path / "west_20200731_B08.tif", transform=rasterio.Affine(10, 0, 4e5, 0, -10, 5e6))
    assert len(folder.describe_files(tmp_path)) == 2


@pytest.mark.parametrize(
    ("dtype", "nodata", "scale"),
    [
        ("uint8", 255, 1 / 255),
        ("uint16", 65535, 1e-4),
        ("int16", -9999, 1e-4),
        ("float32", np.nan, 1),
    ],
)
def test_any_type_and_nodata_value_is_described_and_read(dtype, nodata, scale, tmp_path):
    numbers = np.arange(64).reshape(8, 8).astype(dtype)
    numbers[3] = nodata
    write(tmp_path / "scene_20200731.tif", dtype=dtype, nodata=nodata)
    with rasterio.open(tmp_path / "scene_20200731.tif", "r+") as file:
        file.write(numbers, 1)
    scene = describe(tmp_path)
    assert (scene.dtype, scene.scale) == (dtype, scale)
    path = folder_items.write_items(tmp_path)
    source = adapt_to_items(file_source(path), path)
    assert source.scale == pytest.approx(scale)
    read = read_image(tmp_path).values
    void = numbers == 0
    void[3] = True
    assert np.array_equal(np.isnan(read), void)
    assert np.array_equal(read[~void], numbers[~void])


def test_a_mask_in_a_file_beside_the_image_is_used(tmp_path):
    path = tmp_path / "scene_20200731.tif"
    write(path)
    visible = np.arange(64).reshape(8, 8) > 20
    with rasterio.Env(GDAL_TIFF_INTERNAL_MASK=False), rasterio.open(path, "r+") as file:
        file.write(np.full((8, 8), 7, np.uint16), 1)
        file.write_mask(visible)
    assert (tmp_path / "scene_20200731.tif.msk").exists()
    assert np.array_equal(read_image(tmp_path).notnull(), visible)


def test_the_value_of_a_frame_is_no_data(tmp_path):
    """Orthophotos are often white where there is no data, without stating it."""
    path = tmp_path / "ortho_20200731.tif"
    numbers = np.arange(6400).reshape(80, 80).astype(np.uint8)
    numbers[:20] = 255
    write(path, dtype="uint8", width=80, height=80)
    with rasterio.open(path, "r+") as file:
        file.write(numbers, 1)
    image = read_image(tmp_path)
    assert image[:20].isnull().all() and image[20:].notnull().mean() > 0.9


def test_bands_without_a_date_in_their_names_are_one_scene(tmp_path):
    """As in folders named by date; the table then needs one line per scene."""
    for band in ("B04", "B08"):
        write(tmp_path / f"{band}.tif")
    (tmp_path / "scenes.csv").write_text("file,date\nB08.tif,2020-07-31\n")
    assert describe(tmp_path).name == "B08.tif"


def test_images_with_ground_control_points_alone_are_rejected_with_a_remedy(tmp_path):
    """As radar images are delivered; assigning a CRS to them would not position them."""
    points = [
        GroundControlPoint(row, column, 7 + column * 1e-4, 46 - row * 1e-4)
        for row in (0, 8)
        for column in (0, 8)
    ]
    write(tmp_path / "s1_20200731.tif", gcps=points, crs="EPSG:4326", transform=None)
    with pytest.raises(folder.InputError, match="control points; .*rio warp.*--dst-crs EPSG:32632"):
        describe(tmp_path)


def test_scale_and_offset_of_the_file_are_used(tmp_path):
    write(tmp_path / "scene_20200731.tif")
    with rasterio.open(tmp_path / "scene_20200731.tif", "r+") as file:
        file.scales, file.offsets = (2e-5,), (-0.1,)
    path = folder_items.write_items(tmp_path)
    source = adapt_to_items(file_source(path), path)
    assert (source.scale, source.offset) == (2e-5, -0.1)
    table = folder_items.format_files(folder.describe_files(tmp_path))
    assert "2e-05 * value -0.1" in table
    assert "assumed" not in table


def test_a_scale_that_no_file_states_is_marked_as_assumed(tmp_path):
    write(tmp_path / "scene_20200731.tif")
    assert "scale is assumed" in folder_items.format_files(folder.describe_files(tmp_path))


def test_the_band_is_chosen_by_number_or_name(tmp_path):
    write(tmp_path / "scene_20200731.tif", ("Blue", "Green", "Red", "NIR"), count=4)
    assert describe(tmp_path).band == 4
    assert describe(tmp_path, "2").band == 2
    assert describe(tmp_path, "red").band == 3
    with pytest.raises(folder.InputError, match="no band 5 among"):
        describe(tmp_path, "5")
    with pytest.raises(folder.InputError, match=r"swir .*1 Blue, 2 Green.*--bands"):
        describe(tmp_path, "swir")


def test_the_first_band_is_read_when_the_other_is_an_alpha_band(tmp_path):
    path = tmp_path / "ortho_20200731.tif"
    with rasterio.open(path, "w", **PROFILE | {"count": 2}) as file:
        file.colorinterp = (ColorInterp.gray, ColorInterp.alpha)
        file.write(np.stack([np.full((8, 8), 7), np.full((8, 8), 65535)]).astype(np.uint16))
    assert (read_image(tmp_path) == 7).all()


def test_a_band_named_in_the_file_name_is_chosen_among_several(tmp_path):
    write(tmp_path / "nir-red_20200731.tif", ("NIR", "Red"), count=2)
    assert describe(tmp_path, "red").band == 2


def test_a_table_beside_the_scenes_gives_dates_and_orbits(tmp_path):
    write(tmp_path / "first.tif")
    (tmp_path / "scenes.csv").write_text("file,date,orbit\nfirst.tif,2020-07-31T12:26+02:00,108\n")
    scene = describe(tmp_path)
    assert (scene.moment.isoformat(), scene.orbit) == ("2020-07-31T10:26:00", 108)
    item = json.loads(folder_items.write_items(tmp_path).read_text())["features"][0]
    assert item["properties"]["sat:relative_orbit"] == 108
    (tmp_path / "scenes.csv").write_text("sensor,date\nfirst.tif,2020-07-31\n")
    with pytest.raises(folder.InputError, match=r"column file; .*sensor, date; add one"):
        describe(tmp_path)


@pytest.mark.parametrize(
    ("text", "encoding"),
    [
        ("File;Date;Orbit\r\nfirst.tif;2020-07-31;108\r\n", "utf-8-sig"),
        ("sep=;\r\nfile;date;orbit\r\nfirst.tif;2020-07-31;108\r\n", "cp1252"),
        ("file\tdate\torbit\rfirst.tif\t2020-07-31\t108\r", "utf-16"),
        ('\n"file", "date", "orbit"\nfirst.tif, 2020-07-31, 108.0\n', "utf-8"),
    ],
)
def test_tables_of_spreadsheets_are_read(text, encoding, tmp_path):
    write(tmp_path / "first.tif")
    (tmp_path / "scenes.csv").write_bytes(text.encode(encoding))
    scene = describe(tmp_path)
    assert (scene.moment.isoformat(), scene.orbit) == ("2020-07-31T00:00:00", 108)


@pytest.mark.parametrize("date", ["03/08/2020", "August 2020", "x"])
def test_ambiguous_dates_of_a_table_are_rejected(date, tmp_path):
    write(tmp_path / "first.tif")
    (tmp_path / "scenes.csv").write_text(f"file,date\nfirst.tif,{date}\n")
    with pytest.raises(folder.InputError, match="write it as YYYY-MM-DD"):
        describe(tmp_path)


def test_the_first_of_several_unnamed_bands_is_matched_with_a_note(tmp_path):
    write(tmp_path / "scene_20200731.tif", count=3)
    assert describe(tmp_path).band == 1
    assert "the first one is matched" in folder_items.format_files([describe(tmp_path)])


def test_aligned_scenes_are_marked(tmp_path):
    write(tmp_path / "scene_20200731.tif")
    path = folder_items.write_items(tmp_path, aligned=True)
    assert adapt_to_items(file_source(path), path).aligned
    path = folder_items.write_items(tmp_path)
    assert not adapt_to_items(file_source(path), path).aligned


def test_a_projection_without_code_is_kept_as_wkt(tmp_path):
    wkt = rasterio.CRS.from_proj4("+proj=tmerc +lon_0=7.6 +k=0.9996 +datum=WGS84 +units=m").to_wkt()
    write(
        tmp_path / "scene_20200731.tif", crs=wkt, transform=rasterio.Affine(10, 0, 0, 0, -10, 5e6)
    )
    item = json.loads(folder_items.write_items(tmp_path).read_text())["features"][0]
    assert item["properties"]["proj:epsg"] is None
    assert "Transverse" in item["properties"]["proj:wkt2"]
