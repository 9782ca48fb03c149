"""Programs that use only what the README and the manual show keep giving the right values.

The synthetic stream is 720 m wide and flows east. Its speed is even in the middle 400 m, and falls
linearly to zero at both margins. In the middle it is 40 m/yr in one year, and 48 m/yr in the next.
"""

import json
import re

import geopandas as gpd
import numpy as np
import pandas as pd
import pytest
import rasterio
import shapely
import xarray as xr
from small_world import RGI7, locate, make_ice, write_scenes
from two_layers import MIDDLE, make_cube

import gdiv
import gdiv.figures
from gdiv.command import main

pytestmark = [pytest.mark.slow, pytest.mark.push]

CRS = "EPSG:32632"
#: Middle of the stream, and its speed there in each year and on average, m/yr.
X, Y = 500_560, 5_089_520
YEARS = {2021: 40, 2022: 48}
SPEED = 44
#: Width of a stream of that speed with the same flux, m.
EFFECTIVE_WIDTH = 560
#: A line across all ice, from its right bank to its left.
GATE = shapely.LineString([(X, Y - 440), (X, Y + 440)])
STAKES = f"""\
name,start,end,x,y,dx,dy,crs
Pole A,2020-08-15,2021-08-15,{X},{Y},40,0,{CRS}
Pole B,2021-08-15,2022-08-15,{X},{Y},0,48,{CRS}
Pole C,2010-08-15,2011-08-15,{X},{Y},40,0,{CRS}
"""


def run(words):
    assert main(words.split()) == 0


def in_middle(data):
    return data.sel(x=X, y=Y, method="nearest")


def read_middle(path):
    """Read all bands of a GeoTIFF in the middle of the stream."""
    with rasterio.open(path) as file:
        assert file.crs == CRS
        return next(file.sample([(X, Y)])).tolist()


def write_folder(folder, cube):
    """Write the scenes of a cube to ``scenes``, and its outline to ``glacier.gpkg``."""
    (folder / "scenes").mkdir()
    names = cube.time.dt.strftime("scene_%Y%m%d.tif").values
    for name, image in zip(names, cube.reflectance, strict=True):
        numbers = (10_000 * image).astype("uint16").rio.write_crs(CRS)
        numbers.rio.to_raster(folder / "scenes" / name, tags={"SYNTHETIC": "true"})
    listed = pd.DataFrame({"file": names, "orbit": cube.orbit})
    listed.to_csv(folder / "scenes" / "scenes.csv", index=False)
    ice = shapely.box(X - 560, Y - 360, X + 560, Y + 360)
    gpd.GeoSeries([ice], crs=CRS).to_file(folder / "glacier.gpkg")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Inputs of a user, and in ``velocity`` the results of one `gdiv stack`."""
    folder = tmp_path_factory.mktemp("user")
    cube = make_cube(masked=False, standing=0.5, later=1.2)
    write_folder(folder, cube)
    (folder / "stakes.csv").write_text(STAKES, encoding="utf-8")
    from_margin = (360 - abs(cube.y - Y)).broadcast_like(cube.glacier)
    faster = SPEED * (from_margin / 160).clip(0, 1) + 10
    faster.rio.write_crs(CRS).rio.to_raster(folder / "theirs.tif")
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder)
        run(
            "stack scenes --outline glacier.gpkg --stakes stakes.csv --compare theirs.tif "
            "--compare-period 2017/18 -o velocity"
        )
    return folder


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def velocity(folder):
    return xr.open_zarr(folder / "velocity" / "velocity.zarr", decode_coords="all").load()


def test_the_command_writes_the_velocity_as_zarr_and_geotiff(folder, velocity):
    point = in_middle(velocity)
    assert [point.vx, point.vy, point.v] == pytest.approx([SPEED, 0, SPEED], abs=2)
    assert 0 < point.v_error < 5 and point["flags"] == 0 and not velocity.attrs["verdict"]
    assert read_middle(folder / "velocity" / "vx.tif") == pytest.approx([SPEED], abs=2)
    assert main(["check", str(folder / "velocity")]) == 0


def test_python_gives_the_velocity_of_the_command(folder, velocity):
    cube = gdiv.open_stack(folder / "scenes", outline=folder / "glacier.gpkg")
    assert cube.reflectance.dims == ("scene", "band", "y", "x") and cube.reflectance.chunks
    np.testing.assert_allclose(gdiv.velocity_from_stack(cube).vx, velocity.vx, atol=0.01)


def test_each_year_is_named_after_its_later_summer(velocity):
    annual = gdiv.annual_velocity(velocity)
    speeds = in_middle(annual.v).to_series().to_dict()
    assert speeds == pytest.approx(YEARS, abs=2)
    assert in_middle(annual.gdiv.mean_over_time().v) == pytest.approx(SPEED, abs=2)
    annual.gdiv.to_geotiff("years")
    assert read_middle("years/v.tif") == pytest.approx(list(YEARS.values()), abs=2)


def test_stakes_are_compared_as_vectors_with_their_own_year(folder, velocity):
    in_python = gdiv.compare_with_stakes(velocity, folder / "stakes.csv")
    for table in (in_python, pd.read_csv(folder / "velocity" / "stakes_compared.csv")):
        assert table.status.tolist() == ["compared", "compared", "other period"]
        assert table.difference[:2].tolist() == pytest.approx([0, 0], abs=2)
        assert table.vector_difference[:2].tolist() == pytest.approx([0, 48 * 2**0.5], abs=3)


def test_the_flux_through_a_gate_and_the_mean_of_an_area(velocity):
    thickness = 200
    gates = velocity.gdiv.flux(GATE, thickness=thickness, thickness_error=40, depth_factor=0.8)
    true = 0.8 * SPEED * EFFECTIVE_WIDTH * thickness
    assert gates.flux[0] == pytest.approx(true, rel=0.1) and gates.spans_ice[0]
    assert 0.2 <= gates.flux_error[0] / gates.flux[0] < 0.5, "at least that of the thickness"
    means = gdiv.annual_velocity(velocity).gdiv.area_means(shapely.Point(X, Y).buffer(120))
    assert means.v.tolist() == pytest.approx(list(YEARS.values()), abs=2)


def test_the_margins_shear_and_the_middle_does_not_stretch(velocity):
    strain = velocity.gdiv.strain_rates(scale=80).sel(x=X, method="nearest")
    left, right = strain.shear.sel(y=[Y + 280, Y - 280], method="nearest").values
    true = SPEED / 160 / 2  # half the gradient across the margin, 1/yr
    assert [left, right] == pytest.approx([-true, true], rel=0.25)
    assert strain.longitudinal.sel(y=Y, method="nearest") == pytest.approx(0, abs=0.02)


def test_a_profile_and_a_path_follow_the_flow(velocity):
    line = velocity.gdiv.centreline()
    (head, _), *_, (snout, _) = line.iloc[0].coords
    assert head < X - 300 and snout > X + 300
    profile = velocity.gdiv.profile(line)
    assert profile.v.median() == pytest.approx(SPEED, abs=2)
    assert gdiv.figures.plot_speed_along(profile).axes[0].lines
    path = velocity.gdiv.paths(shapely.Point(X - 5 * SPEED, Y), to=GATE).iloc[0]
    assert path.ends == "line" and path.years == pytest.approx(5, abs=0.3)


def test_exports_have_the_names_and_axes_of_their_programs(velocity):
    elevation = (3000 - 0.1 * (velocity.x - X)).broadcast_like(velocity.v)
    elevation.rio.write_crs(CRS).rio.to_raster("dem.tif")
    velocity.gdiv.to_zarr("velocity.zarr")
    run("export velocity.zarr --for igm --dem dem.tif --resolution 40 -o igm.nc")
    igm = xr.load_dataset("igm.nc")
    assert in_middle(igm.uvelsurfobs) == pytest.approx(SPEED, abs=2) and igm.y[1] - igm.y[0] == 40
    oggm = xr.load_dataset(velocity.gdiv.export("oggm", "oggm.nc", year=2022, grid="dem.tif"))
    assert in_middle(oggm.gdiv_vx) == pytest.approx(YEARS[2022], abs=2) and oggm.y[1] < oggm.y[0]
    whole = xr.load_dataset(velocity.gdiv.to_netcdf("velocity.nc"), decode_coords="all")
    assert gdiv.annual_velocity(whole).year.values.tolist() == list(YEARS)
    qgis = velocity.gdiv.export("qgis", "qgis")
    assert read_middle(qgis / "v.tif") == pytest.approx([SPEED], abs=2)


def test_the_report_is_one_offline_page_with_the_stakes_and_the_other_map(folder):
    page = (folder / "velocity" / "report.html").read_text(encoding="utf-8")
    for words in ("Pole A", "theirs.tif", "2017/18", "synthetic"):
        assert words in page
    assert len(page) < 10e6 and 'src="http' not in page
    profile = pd.read_csv(folder / "velocity" / "profile.csv")
    assert profile.v.median() == pytest.approx(SPEED, abs=2)


def test_the_summary_states_the_difference_from_another_map(folder):
    summary = json.loads((folder / "velocity" / "summary.json").read_text(encoding="utf-8"))
    (slower,) = re.findall(r"([\d.]+) m/yr slower", summary["comparison"])
    assert float(slower) == pytest.approx(10, abs=2)


@pytest.fixture
def archive(small_world):
    """Server on this machine with an inventory, and scenes of ice that flows east at 40 m/yr."""
    dates = [f"{year}-{day}" for year in (2020, 2021, 2022) for day in ("01-20", "02-15", "03-10")]
    small_world.items += write_scenes(small_world.folder, "17-00001", dates)
    return small_world


def test_a_glacier_by_its_name(archive, blank_pictures):
    assert gdiv.find_glacier("nirre").identifier == f"{RGI7}17-00001"
    run("glacier Nirre --years 2020 2022 -o named")
    velocity = xr.open_zarr("named/velocity.zarr").load()
    assert velocity.vx[MIDDLE].mean() == pytest.approx(40, abs=2)
    assert (pd.read_csv("named/scenes_used.csv").verdict == "use").sum() == 9


def test_a_region_gets_a_table_and_an_atlas(archive, monkeypatch):
    monkeypatch.delenv("GDIV_CATALOG")  # a region has its own
    make_ice()[["name", "geometry"]].to_file("region.gpkg")
    run(f"region region.gpkg --years 2020 2022 --only Nirre --source {archive.url} -o out --run")
    (row,) = pd.read_csv("out/summary.csv").itertuples()
    assert row.name == "Glaciar Ñirre" and row.scenes == 9 and pd.isna(row.verdict)
    assert row.mean_speed == pytest.approx(40 * EFFECTIVE_WIDTH / 720, abs=4)
    atlas = xr.open_zarr("out/atlas/velocity.zarr").load()
    _, left, top = locate("17-00001")
    middle = atlas.sel(x=left + 560, y=top - 480, method="nearest")
    assert [middle.vx, middle.vy] == pytest.approx([40, 0], abs=2)


def test_a_pair_by_the_command_and_in_python(tmp_path, blank_pictures):
    dates = pd.to_datetime(["2020-08-03", "2021-08-08"])
    write_folder(tmp_path, make_cube(masked=False, standing=0, dates=dates, second=1))
    files = "scenes/scene_20200803.tif", "scenes/scene_20210808.tif"
    run(f"pair {' '.join(files)} --outline glacier.gpkg -o velocity")
    assert read_middle("velocity/vx.tif") == pytest.approx([40], abs=3)
    point = in_middle(gdiv.velocity_from_pair(gdiv.open_pair(*files, outline="glacier.gpkg")))
    assert [point.vx, point.vy] == pytest.approx([40, 0], abs=3) and point.v_error > 0


def test_raft_is_trained_and_applied_in_one_call(folder):
    cube = gdiv.open_stack(folder / "scenes", outline=folder / "glacier.gpkg")
    point = in_middle(gdiv.velocity_from_raft(cube, steps=30))
    assert [point.vx, point.vy] == pytest.approx([SPEED, 0], abs=6) and point.v_error > 0
