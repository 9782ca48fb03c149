"""docs/howto/region.md: the atlas of two glaciers that touch, from local files; the names of
its folders.
"""

import contextlib
import os
import tempfile
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import shapely
import xarray as xr
from _command import command
from _synthetic import CRS, centre, write_scenes

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    os.environ["XDG_CACHE_HOME"] = str(Path("cache").resolve())
    write_scenes("scenes")
    x, y = centre().values()
    ice, west = (
        gpd.read_file("glacier.gpkg").geometry[0],
        shapely.box(x - 1000, y - 1000, x, y + 1000),
    )
    gpd.GeoDataFrame(
        {"name": ["Upper", "Lower"]}, geometry=[ice & west, ice - west], crs=CRS
    ).to_file("region.gpkg")
    command("items scenes")
    command(
        "region region.gpkg --years 2019 2021 --only Upper,Lower "
        "--source scenes/items.json --matcher stack -o out --run"
    )

    table = pd.read_csv("out/summary.csv", index_col="glacier").loc[["upper", "lower"]]
    assert (
        list(table["name"]) == ["Upper", "Lower"]
        and (table.status == "done").all()
        and table.verdict.isna().all()
    )
    assert np.allclose(table.speed, 37.5, atol=5) and (table.flagged < 0.5).all(), table
    atlas = xr.open_zarr("out/atlas/velocity.zarr").load()
    for key, step in (("upper", -200), ("lower", 200)):
        for velocity in (atlas, xr.open_zarr(f"out/{key}/products/velocity.zarr").load()):
            point = velocity.sel(x=x + 0.8 * step, y=y - 0.6 * step, method="nearest")
            assert np.allclose([point.vx, point.vy], [32, -24], atol=3), (
                point.vx.item(),
                point.vy.item(),
            )
        assert xr.open_zarr(f"out/{key}/data/cube.zarr", consolidated=False).sizes["scene"] == 9
        assert Path(f"out/{key}/products/report.html").exists()
    assert (
        "Upper" in Path("out/atlas/index.html").read_text("utf-8")
        and Path("out/atlas/v.tif").exists()
    )
