"""docs/howto/time_series.md: pairs to a mean and a series; the second year is 1.25 times as
fast.
"""

import contextlib
import itertools
import pathlib
import tempfile

import numpy as np
import pandas as pd
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes(
        "scenes",
        192,
        dates=["2019-08-12", "2020-08-12", "2021-08-12"],
        pace={2021: 1.25},
        standing=0,
    )
    scenes = [(pd.Timestamp(file.stem[-8:]), file) for file in pathlib.Path("scenes").glob("*.tif")]
    velocities = []
    for (start, reference), (end, secondary) in itertools.combinations(sorted(scenes), 2):
        if 330 <= (end - start).days <= 400:
            pair = gdiv.open_pair(reference, secondary, outline="glacier.gpkg")
            velocities.append(gdiv.velocity_from_pair(pair, matcher="dis"))

    mean = gdiv.add_errors(gdiv.combine_pairs(velocities), pair.glacier)
    mean.gdiv.to_geotiff("mean")
    point = mean.sel(centre(192), method="nearest")
    assert 39 < np.hypot(point.vx, point.vy) < 51 and point.vx > 0 > point.vy and point.v_error > 0
    series = gdiv.invert_network(velocities).compute()
    point = series.sel(centre(192), method="nearest")
    assert np.allclose(point.v, [40, 50], atol=2) and (point.error > 0).all(), point.v.values
    days = (series.end - series.start) / np.timedelta64(1, "D")
    annual = series[["vx", "vy"]].weighted(days).mean("interval").sel(centre(192), method="nearest")
    assert days.values.tolist() == [366, 365] and np.allclose(
        [annual.vx, annual.vy], [36, -27], atol=1.5
    )
    series.isel(interval=0).gdiv.to_geotiff("first_interval")
