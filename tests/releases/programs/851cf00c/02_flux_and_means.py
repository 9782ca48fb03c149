"""docs/howto/strain_and_flux.md: flux through a gate, and means over areas."""

import contextlib
import tempfile

import geopandas as gpd
import numpy as np
import shapely
from _synthetic import CRS, centre, write_scenes

import gdiv

x, y = centre().values()
gate = shapely.LineString(
    [(x - 270, y - 360), (x + 270, y + 360)]
)  # from the right bank to the left
TRUE = 0.8 * 40 * 720 * 200  # m³/yr; the profile has 0.8 of the speed in the middle

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes")
    velocity = gdiv.velocity_from_stack(gdiv.open_stack("scenes", outline="glacier.gpkg"))
    gpd.GeoDataFrame({"name": ["middle"]}, geometry=[gate], crs=CRS).to_crs(4326).to_file(
        "gate.gpkg"
    )
    row = velocity.gdiv.flux("gate.gpkg", thickness=200, thickness_error=40).loc[0]

assert abs(row.flux / TRUE - 1) < 0.12 and 0.15 < row.flux_error / TRUE < 0.5, row
assert row["name"] == "middle" and row.spans_ice and abs(row.width - 720) < 40 and row.covered > 0.8
assert np.isclose(
    velocity.gdiv.flux(gate.reverse(), 200, depth_factor=0.8).flux[0], -0.8 * row.flux, rtol=0.02
)
years = gdiv.annual_velocity(velocity).gdiv.flux(gate, 200)
assert len(years) == 2 and np.allclose(years.flux, TRUE, rtol=0.15)
mean = velocity.gdiv.area_means(shapely.Point(x, y).buffer(150)).loc[0]
assert np.allclose([mean.vx, mean.vy, mean.v], [32, -24, 40], atol=3) and 0 < mean.v_error < 5, mean
assert abs(mean.area - 0.0707) < 0.005 and mean.doubted < 0.5  # km²
print(row.flux / TRUE, mean.v)
