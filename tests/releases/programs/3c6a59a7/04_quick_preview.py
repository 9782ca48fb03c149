"""docs/howto/glacier_by_name.md: the plan, a preview and a mosaic to compare with, all from
127.0.0.1.
"""

import contextlib
import json
import re
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd
import xarray as xr
from _archive import Archive, write_archive
from _command import command
from _synthetic import centre, true_speed, write_map, write_scenes

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    dates = [
        f"{year}-{day}"
        for year in (2019, 2020, 2021)
        for day in ("07-10", "07-25", "08-12", "08-27", "09-11")
    ]
    write_archive(*write_scenes("scenes", 192, dates, half_width=60, standing=0.2))
    write_map("www/mosaic_11.tif", 0.5 * true_speed(192, 60), "m/yr")
    with Archive() as archive:
        archive.write_catalog(
            itslive={
                "mosaic": f"{archive.url}/mosaic_{{region}}.tif",
                "mosaic_period": "2014 to 2022",
            }
        )
        words = "glacier Straight --years 2019 2021 --catalog archive.yaml"
        plan = command(f"{words} --plan")
        assert "disk" in plan and "memory" in plan and not Path("straight-glacier").exists()
        command(f"{words} --quick")
        assert "mosaic_11.tif" in archive.files_read()

    out = Path("straight-glacier-preview")
    assert (pd.read_csv(out / "scenes_used.csv").verdict == "use").sum() == 12, (
        "four scenes a season"
    )
    velocity = xr.open_zarr(out / "velocity.zarr").load()
    point = velocity.sel(centre(192), method="nearest")
    assert velocity.x[1] - velocity.x[0] == 20 and velocity.attrs["preview"]
    assert np.allclose([point.vx, point.vy], [32, -24], atol=4), (point.vx.item(), point.vy.item())
    comparison = json.loads((out / "summary.json").read_text("utf-8"))["comparison"]
    difference = re.search(r"([\d.]+) m/yr faster", comparison)  # the mosaic has half the speed
    assert difference and abs(float(difference[1]) - 17) < 4 and "2014 to 2022" in comparison, (
        comparison
    )
    assert "preview" in (out / "report.html").read_text("utf-8").lower()
    print(point.v.item(), comparison)
