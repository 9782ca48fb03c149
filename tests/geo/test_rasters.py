"""Files of every format, with their axes, gaps and faults, give a pair and a stack one image."""

import gzip
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import rasterio
import rasterio.shutil
from moving_scenes import (
    DATES,
    DAYS,
    GRID,
    cube,
    describe,
    open_folder,
    render,
    study_images,
    write,
)
from rasterio.control import GroundControlPoint
from rasterio.enums import ColorInterp
from stac_server import StacServer

import gdiv
from gdiv.base.errors import InputError

IMAGE = render()
REVERSE = slice(None, None, -1)


def with_axes(image):
    image["a"].attrs = {"standard_name": "projection_y_coordinate"}
    image["b"].attrs = {"axis": "X"}
    return image


def in_kilometres(image):
    return image.assign_coords({n: (n, image[n].values / 1000, {"units": "km"}) for n in "yx"})


FORMS = {
    "south up": lambda: cube().sortby("y").drop_attrs().rio.write_crs(32632),
    "Xee": lambda: cube("Y", "X").sortby("Y").transpose("time", "X", "Y"),
    "reversed": lambda: cube().isel(x=REVERSE, y=REVERSE),
    "attributes": lambda: with_axes(cube("a", "b")).transpose("time", "b", "a"),
    "kilometres": lambda: in_kilometres(cube()),
}


def assert_is_the_pair(pair):
    assert (
        pair.odc.geobox.affine.almost_equals(GRID.affine) and pair.secondary_date[:10] == DATES[1]
    )
    np.testing.assert_array_equal([pair.reference, pair.secondary], cube())


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_axes_of_arrays_and_netcdf_are_found_by_name(form, tmp_path):
    images = FORMS[form]()
    assert_is_the_pair(gdiv.open_pair(images[0], images[1]))
    files = [tmp_path / "first.nc", tmp_path / "second.nc"]
    images[:1].to_dataset(name="B08").to_netcdf(files[0])
    images[1].to_dataset(name="B08").to_netcdf(files[1])
    assert_is_the_pair(gdiv.open_pair(*files))


def pack(images, folder, form):
    """Put images as netCDF into an archive, which is then the only file of a folder."""
    file = folder.with_name("unpacked") / "data" / "cube.nc"
    file.parent.mkdir(parents=True, exist_ok=True)
    images.to_dataset(name="B08").to_netcdf(file)
    folder.mkdir(exist_ok=True)
    if form == "gz":
        (folder / "cube.nc.gz").write_bytes(gzip.compress(file.read_bytes()))
    else:
        shutil.make_archive(folder / "all", form, file.parents[1])
    return next(folder.iterdir())


@pytest.mark.slow
@pytest.mark.usefixtures("use_catalog")
@pytest.mark.parametrize("form", ["zip", "tar", "gztar", "gz"])
def test_netcdf_is_read_within_an_archive_and_again_when_that_changes(form, tmp_path):
    for images in (cube(), cube() // 2):
        archive = pack(images, tmp_path / "scenes", form)
        for source in (archive, archive.parent):
            np.testing.assert_allclose(1e4 * open_folder(source).reflectance[:, 0], images, 1e-6)
    assert list(archive.parent.iterdir()) == [archive]
    in_study = study_images(archive.parent, grid=GRID).reflectance
    np.testing.assert_allclose(1e4 * in_study, images, 1e-6)


@pytest.mark.usefixtures("use_catalog")
def test_a_corrupt_netcdf_in_an_archive_is_named(tmp_path):
    archive = pack(cube(), tmp_path / "scenes", "zip")
    content = archive.read_bytes()
    archive.write_bytes(content[:500] + bytes(50) + content[550:])
    with pytest.raises(InputError, match=r"cube\.nc.*cannot be read"):
        open_folder(archive)


@pytest.mark.slow
def test_one_netcdf_file_may_hold_all_times_bands_orbits_and_masks(tmp_path):
    images = cube().drop_attrs().sortby("y")
    classes = (0 * images + 5).where((images.x > images.x[19]) | (images.time.dt.year == 2020), 9)
    dataset = images.to_dataset(name="B08").assign(B04=images // 2, SCL=classes)
    file = tmp_path / "cube.nc"
    dataset.assign_coords(orbit=("time", [65, 65])).rio.write_crs(32632).to_netcdf(file)
    assert_is_the_pair(gdiv.open_pair(file, file, dates=DATES))
    for red in ({"band": "red"}, {}):
        link = file if red else file / "B04"
        assert (gdiv.open_pair(link, link, dates=DATES, **red).reference == IMAGE // 2).all()
    for dates in (None, (DATES[0], "2021-08-04")):
        with pytest.raises(InputError, match=r"2020-08-03, 2021-08-03.*--dates"):
            gdiv.open_pair(file, file, dates=dates)
    stack = open_folder(file)
    assert stack.band.values.tolist() == ["B08", "B04"] and (stack.orbit == 65).all()
    np.testing.assert_allclose(
        1e4 * stack.reflectance[:, 0], cube().where(classes.values == 5), 1e-6
    )
    np.testing.assert_array_equal(study_images(tmp_path, grid=GRID).scl, classes)


@pytest.mark.slow
@pytest.mark.parametrize(("dtype", "fill"), [("i2", -1), ("f4", 1e20)])
def test_packed_numbers_of_netcdf_are_unpacked_without_their_gaps(dtype, fill, tmp_path):
    reflectance = (1e-4 * cube()).where(cube().y != cube().y[30]).assign_attrs(crs="EPSG:32632")
    packing = {"dtype": dtype, "_FillValue": fill, "scale_factor": 5e-5, "add_offset": -0.1}
    reflectance.to_dataset(name="image").to_netcdf(tmp_path / "a.nc", encoding={"image": packing})
    np.testing.assert_allclose(open_folder(tmp_path).reflectance[:, 0], reflectance, atol=1e-6)


def test_axes_that_cannot_be_identified_are_refused(tmp_path):
    for images in (cube("a", "b"), with_axes(cube("a", "b")).rename(a="x", b="y")):
        with pytest.raises(InputError, match=r"dimensions .*which is x .*image.rename"):
            gdiv.open_pair(images[0], images[1])
    cube().transpose("y", "x", "time").to_dataset(name="B08").to_netcdf(tmp_path / "a.nc")
    with pytest.raises(InputError, match=r"dimensions of a.nc .*transpose"):
        gdiv.open_pair(tmp_path / "a.nc", tmp_path / "a.nc", dates=DATES)


HOLE = (np.indices(IMAGE.shape) // 10 == 3).all(0)
FRAME = np.indices(IMAGE.shape)[0] < 20


def filled(gaps, value, dtype="u2"):
    return np.where(gaps, np.array(value, dtype), IMAGE // (40 if dtype == "u1" else 1)).astype(
        dtype
    )


def with_mask(path, numbers=IMAGE):
    with (
        rasterio.Env(GDAL_TIFF_INTERNAL_MASK=False),
        rasterio.open(write(path, numbers), "r+") as file,
    ):
        file.write_mask(~HOLE)


def with_alpha(path):
    with rasterio.open(write(path, [IMAGE, np.uint16(65535 * ~HOLE)]), "r+") as file:
        file.colorinterp = ColorInterp.gray, ColorInterp.alpha


GAPS = {
    "zero": (HOLE, lambda path: write(path, filled(HOLE, 0))),
    "declared": (HOLE, lambda path: write(path, filled(HOLE, 65535), nodata=65535)),
    "usual": (HOLE, lambda path: write(path, filled(HOLE, -9999, "i2"))),
    "infinite": (HOLE, lambda path: write(path, filled(HOLE, np.inf, "f4"))),
    "frame": (FRAME, lambda path: write(path, filled(FRAME, 255, "u1"))),
    "mask": (HOLE, with_mask),
    "mask and frame": (HOLE | FRAME, lambda path: with_mask(path, filled(FRAME, 60000))),
    "alpha": (HOLE, with_alpha),
}


@pytest.mark.filterwarnings("ignore:resampled the")
@pytest.mark.parametrize("kind", GAPS)
def test_gaps_are_hidden_and_never_mixed_into_their_neighbours(kind, tmp_path):
    gaps, write_file = GAPS[kind]
    files = [tmp_path / f"{day}.tif" for day in DAYS]
    for file in files:
        write_file(file)
    np.testing.assert_array_equal(open_folder(tmp_path).reflectance[0, 0].isnull(), gaps)
    if kind == "frame":  # only the items can tell a study of it
        np.testing.assert_array_equal(
            study_images(tmp_path, grid=GRID).reflectance[0].isnull(), gaps
        )
    with rasterio.open(files[1], "r+") as file:
        file.transform = GRID.translate_pix(0.3, 0.3).affine
    pair = gdiv.open_pair(*files)
    np.testing.assert_array_equal([pair.reference.isnull(), pair.secondary.isnull()], [gaps] * 2)
    assert abs(pair.secondary / pair.reference - 1).max() < 0.15


def test_a_given_value_replaces_all_others_for_no_data(tmp_path):
    numbers = np.where(FRAME, 0, filled(HOLE, 9))
    files = [write(tmp_path / f"{day}.tif", numbers) for day in DAYS]
    for images, grid in ((files, None), ([numbers] * 2, GRID)):
        pair = gdiv.open_pair(*images, dates=DATES, geobox=grid, nodata=9)
        np.testing.assert_array_equal(pair.secondary, np.where(HOLE, np.nan, numbers))


def test_jpeg_2000_and_any_characters_in_a_path_are_read(tmp_path):
    (folder := tmp_path / "<glaçier> {a} & 100%? 'b'").mkdir()
    files = [folder / f"{{0}}_{day}.jp2" for day in DAYS]
    for file in files:
        lossless = {"driver": "JP2OpenJPEG", "QUALITY": 100, "REVERSIBLE": "YES"}
        rasterio.shutil.copy(write(tmp_path / "a.tif"), file, **lossless)
    np.testing.assert_array_equal(gdiv.open_pair(*files).reference, IMAGE)
    np.testing.assert_allclose(1e4 * open_folder(folder).reflectance[1, 0], IMAGE, rtol=1e-6)


@pytest.mark.usefixtures("short_waits")
def test_a_pair_is_read_from_links_whose_signature_is_no_date(tmp_path):
    for day, image in zip(DAYS, cube().values, strict=True):
        write(tmp_path / f"{day}.tif", image)
    with StacServer(tmp_path, items=[]) as server:
        links = [f"{server.url}/files/{day}.tif?se=2030-01-01&sig=secret%3D" for day in DAYS]
        assert_is_the_pair(gdiv.open_pair(*links))
        with pytest.raises(InputError, match="cannot be read") as error:
            gdiv.open_pair(links[0].replace("2020", "2019"), links[1])
    assert "secret" not in str(error.value)


def test_a_text_that_names_other_files_is_no_scene(tmp_path):
    (folder := tmp_path / "scenes").mkdir()
    rasterio.shutil.copy(write(tmp_path / "a.tif"), folder / f"{DAYS[0]}.tif", driver="VRT")
    with pytest.raises(InputError, match="cannot be read"):
        describe(folder)


@pytest.mark.parametrize(("name", "package"), [("a.JP2", "jp2openjpeg"), ("a.nc", "netcdf")])
def test_a_missing_driver_is_named_with_its_package(name, package, tmp_path, monkeypatch):
    cube().to_dataset(name="B08").to_netcdf(file := tmp_path / name)
    monkeypatch.setattr("rasterio.Env.drivers", lambda gdal: {"GTiff": "GeoTIFF"})
    with pytest.raises(InputError, match=f"conda install libgdal-{package}"):
        gdiv.open_pair(file, file, dates=DATES)


@pytest.mark.slow
def test_the_advised_command_is_installed_and_can_be_pasted(tmp_path):
    file = tmp_path / "it's (raw).tif"
    corners = [(row, column) for row in (0, 96) for column in (0, 96)]
    points = [GroundControlPoint(*each, *GRID.affine @ each[::-1]) for each in corners]
    place = {"gcps": points, "crs": "EPSG:32632"}
    with rasterio.open(file, "w", "GTiff", 96, 96, 1, dtype="uint16", **place) as out:
        out.write(IMAGE, 1)
    with pytest.raises(InputError, match=": rio ") as error:
        gdiv.open_pair(file, file, dates=DATES)
    arguments = shlex.split(str(error.value).partition(": rio ")[2])
    subprocess.run([Path(sys.executable).with_name("rio"), *arguments], cwd=tmp_path, check=True)
    file = tmp_path / "out.tif"
    pair = gdiv.open_pair(file, file, dates=DATES)
    assert np.nanmedian(abs(pair.reference - render(pair.odc.geobox))) < 12


def test_the_advised_sidecar_gives_a_file_its_crs(tmp_path):
    file = tmp_path / "raw.tif"
    with rasterio.open(file, "w", "GTiff", 96, 96, 1, dtype="uint16", transform=GRID.affine) as out:
        out.write(IMAGE, 1)
    with pytest.raises(InputError, match=r"raw\.tif\.aux\.xml") as error:
        gdiv.open_pair(file, file, dates=DATES)
    line = str(error.value).partition("with the line ")[2].partition(", where")[0]
    (tmp_path / "raw.tif.aux.xml").write_text(line.replace("CODE", "32632"))
    assert gdiv.open_pair(file, file, dates=DATES).odc.geobox == GRID
