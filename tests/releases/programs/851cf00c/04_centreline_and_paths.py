"""docs/howto/strain_and_flux.md: centreline, profile and travel time, from a cube of one's own."""

import contextlib
import tempfile

import numpy as np
import pandas as pd
import rioxarray
import shapely
import xarray as xr
from _synthetic import DATES, centre, write_scenes

import gdiv
import gdiv.figures

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    scenes, outline = write_scenes("scenes")
    images = [rioxarray.open_rasterio(path).load() for path in sorted(scenes.iterdir())]
    velocity = gdiv.velocity_from_stack(
        xr.concat(images, pd.DatetimeIndex(DATES, name="time")), outline
    )

x, y = centre().values()
middle = shapely.Point(x, y)
line = velocity.gdiv.centreline()
shape = line.iloc[0]
assert line.crs.to_epsg() == 32632 and shape.length > 900 and shape.distance(middle) < 120
assert shape.coords[0][0] < x < shape.coords[-1][0], "from the head down"
profile = velocity.gdiv.profile(line)
assert abs(profile.v.median() - 40) < 3 and set(profile.annual_v.dims) == {"time", "distance"}
assert np.isclose(profile.distance[-1], shape.length, rtol=0.05) and {"x", "y", "v_error"} <= set(
    profile.to_dataframe()
)
assert (
    gdiv.figures.plot_speed_along(profile).axes and gdiv.figures.plot_profile_in_time(profile).axes
)

gate = shapely.LineString([(x - 270, y - 360), (x + 270, y + 360)])
path = velocity.gdiv.paths(shapely.Point(x - 320, y + 240), to=gate).iloc[0]  # 400 m above it
assert path.ends == "line" and abs(path.years - 10) < 1 and 0 < path.years_error < 3, path
back = velocity.gdiv.paths(middle, years=5, upstream=True).iloc[0]
assert back.ends == "time" and back.geometry.distance(shapely.Point(x - 160, y + 120)) < 25
print(shape.distance(middle), profile.v.median().item(), path.years)
