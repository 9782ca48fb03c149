"""The Python examples of the documentation run as printed, in a new interpreter."""

import re
import shutil
import subprocess
import sys

import geopandas as gpd
import numpy as np
import pytest
import rasterio
import shapely
from places import ROOT
from rasters import write_geotiff

import gdiv
from gdiv.pixels.textures import fractal_texture

#: Pages whose examples need no cluster, and no package that gdiv does not install.
PAGES = [
    "README.md",
    "docs/measure.md",
    "docs/networks.md",
    "docs/products.md",
    "docs/stack.md",
    "docs/trust.md",
]
SIDE = 300
EAST, NORTH = 338000, 5087000


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Folder with the files that the examples open: scenes, outlines and velocities."""
    folder = tmp_path_factory.mktemp("docs")
    texture = 1000 + 100 * fractal_texture(SIDE + 3, 1.2, seed=1)
    transform = rasterio.transform.from_origin(EAST, NORTH, 10, 10)
    first = texture[:SIDE, 3:]
    second = first.copy()
    second[60:240, 60:240] = texture[60:240, 60:240]
    (folder / "scenes").mkdir()
    for name, image in {"scene_20200803.tif": first, "scene_20210808.tif": second}.items():
        write_geotiff(folder / name, image.astype(np.float32), "EPSG:32632", transform)
        shutil.copy(folder / name, folder / "scenes")

    speed = np.where(second != first, 30, 0).astype(np.float32)
    write_geotiff(folder / "true_speed.tif", speed, "EPSG:32632", transform)
    shutil.copy(folder / "true_speed.tif", folder / "speed.tif")
    shutil.copytree(folder / "scenes", folder / "my-scenes")
    shutil.copytree(folder / "scenes", folder / "other-scenes")

    ice = shapely.box(EAST + 600, NORTH - 2400, EAST + 2400, NORTH - 600)
    gate = shapely.LineString([(EAST + 1500, NORTH - 2400), (EAST + 1500, NORTH - 600)])
    shapes = {
        "glacier": ice,
        "other": ice,
        "tongue": ice.buffer(-500),
        "gate": gate,
        "flowline": gate,
    }
    for name, shape in shapes.items():
        gpd.GeoDataFrame(geometry=[shape], crs=32632).to_file(folder / f"{name}.gpkg")

    velocity = gdiv.velocity_from_stack(
        gdiv.open_stack(folder / "scenes", outline=folder / "glacier.gpkg")
    )
    velocity.gdiv.to_zarr(folder / "velocity" / "velocity.zarr")
    for file in velocity[["vx", "vy"]].gdiv.to_geotiff(folder):
        file.rename(folder / f"its_live_{file.name}")
    return folder


def run_examples(folder, page, then=""):
    """Run the Python examples of a page as one script, followed by some code."""
    text = (ROOT / page).read_text(encoding="utf-8")
    if page.endswith("measure.md"):  # its earlier examples need an archive, or a mouse
        text = text.partition("## From two images")[2]
    examples = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    assert examples
    command = [sys.executable, "-c", "\n".join([*examples, then])]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=600)


@pytest.mark.slow
@pytest.mark.parametrize("page", PAGES)
def test_examples_of_a_page_run(folder, page):
    ran = run_examples(folder, page)
    assert ran.returncode == 0, ran.stderr
    for file in folder.glob("*.nc"):  # GDAL and QGIS also find the CRS
        with rasterio.open(f'netcdf:"{file}":v') as speed:
            assert speed.crs, file


@pytest.mark.slow
def test_flux_of_the_example_follows_from_the_motion(folder):
    ran = run_examples(folder, "docs/products.md", "print(flux)")
    # 30 m/yr to the east, through a gate of 1800 m from south to north and 200 m of ice;
    # the default depth factor is 0.9.
    assert float(ran.stdout) == pytest.approx(0.9 * 30 * 1800 * 200, rel=0.1)
