"""docs/howto/export_products.md, strain_and_flux.md: selected years, one row per feature, and
units.
"""

import contextlib
import tempfile
import warnings

import geopandas as gpd
import numpy as np
import shapely
import xarray as xr
from _synthetic import CRS, centre, write_map, write_scenes

import gdiv

x, y = centre().values()
right, middle, left = (x - 270, y - 360), (x, y), (x + 270, y + 360)
TRUE = 0.8 * 40 * 720 * 200  # m³/yr
warnings.simplefilter("ignore")

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    dates = [f"{year}-{day}" for year in range(2018, 2022) for day in ("07-20", "08-12", "09-05")]
    write_scenes("scenes", dates=dates, pace={2019: 1.2, 2021: 0.8}, standing=0.2)
    velocity = gdiv.velocity_from_stack(gdiv.open_stack("scenes", outline="glacier.gpkg"))
    write_map("thickness.tif", np.full((128, 128), 0.2), "km")
    parts = shapely.MultiLineString([[right, (x - 3, y - 4)], [left, (x + 3, y + 4)]])
    far = shapely.LineString([(x - 600, y - 600), (x - 560, y - 560)])
    gates = gpd.GeoDataFrame(
        {"name": ["parts", "rock"], "site": [7, 8]}, geometry=[parts, far], crs=CRS
    )
    table = velocity.gdiv.flux(gates, "thickness.tif").set_index("name")

assert (
    list(table.site) == [7, 8]
    and abs(table.flux["parts"] / TRUE - 1) < 0.15
    and not table.reason["parts"]
), table
assert np.isnan(table.flux["rock"]) and table.reason["rock"]

area = shapely.Point(middle).buffer(150)
speeds = [
    each.gdiv.area_means(area).v[0]
    for each in (velocity.isel(time=0), velocity, velocity.isel(time=-1))
]
assert np.allclose(speeds, [48, 40, 32], atol=3.5), speeds
assert (gdiv.annual_velocity(velocity).gdiv.area_means(area).hidden == 0).all()
assert "m/yr" in velocity.attrs["change"] and abs(velocity.attrs["relative_trend"] + 0.2) < 0.06

daily = xr.Dataset(
    {name: (velocity[name] / 365.25).assign_attrs(units="m/day") for name in ("vx", "vy")}
)
point = daily.gdiv.reproject(CRS, 40).sel(centre(), method="nearest")
assert np.allclose([point.vx, point.vy], [32, -24], atol=3), "converted to m/yr"
print(table.flux["parts"] / TRUE, speeds)
