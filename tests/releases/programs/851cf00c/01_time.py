"""docs/change.md, docs/scale.md: the years and the trend of ice that slows by 4 m/yr each year."""

import contextlib
import tempfile

import numpy as np
import rasterio
from _synthetic import centre, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    dates = [f"{year}-{day}" for year in range(2018, 2023) for day in ("07-20", "08-12", "09-05")]
    write_scenes("scenes", dates=dates, pace={2019: 1.15, 2020: 1.05, 2021: 0.95, 2022: 0.85})
    cube = gdiv.open_stack("scenes", outline="glacier.gpkg")
    velocity = gdiv.velocity_from_stack(cube, store="velocity.zarr", checkpoints="blocks")
    assert velocity.v.chunks, "with a store, the result is lazy"
    point = velocity.load().sel(centre(), method="nearest")
    assert point.year.values.tolist() == [
        2019,
        2020,
        2021,
        2022,
    ] and velocity.time_bounds.shape == (4, 2)
    assert np.allclose(point.annual_v, [46, 42, 38, 34], atol=4), point.annual_v.values
    assert abs(point.v_trend + 4) < 1.6 and 0 < point.v_trend_error < 3, (
        point.v_trend.item()
    )  # m/yr per year
    assert (
        (point.annual_v_change_error > 0).all()
        and (point.annual_count > 0).all()
        and (point.annual_flags == 0).all()
    )
    assert abs(velocity.glacier_speed[-1] / velocity.glacier_speed[0] - 34 / 46) < 0.1
    assert (
        velocity.attrs["change"]
        and not velocity.attrs["verdict"]
        and "v_seasonal" in velocity
        and point.resolution > 0
    )

    annual = gdiv.annual_velocity(velocity)
    late = annual.sel(year=[2021, 2022]).gdiv.mean_over_time()
    assert abs(late.v.sel(centre(), method="nearest") - 36) < 3
    annual.gdiv.to_geotiff("years")
    with rasterio.open("years/v.tif") as file:
        assert np.allclose(next(file.sample([centre().values()])), [46, 42, 38, 34], atol=4), (
            "one band per year"
        )
    print(point.annual_v.values, point.v_trend.item())
