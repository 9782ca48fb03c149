"""docs/howto/export_products.md, stakes.md: the report of gdiv stack, and the files beside it."""

import contextlib
import json
import re
import tempfile
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import xarray as xr
from _command import command
from _synthetic import centre, write_scenes

import gdiv  # noqa: F401

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes")
    Path("poles.csv").write_text(
        "name,start,end,x,y,dx,dy,crs\nPole-7,2019-08-12,2020-08-12,340640,5089360,32,-24,EPSG:32632\n"
    )
    command("stack scenes --outline glacier.gpkg --stakes poles.csv -o out")
    out = Path("out")
    summary = json.loads((out / "summary.json").read_text("utf-8"))
    assert {"change", "notes", "stakes", "resolution", "held_out_score"} <= set(
        summary
    ) and not summary.get("verdict")
    speed, error = summary["glacier_speed"]["2021"]
    assert 27 < speed < 42 and error > 0
    assert (
        abs(pd.read_csv(out / "profile.csv").v.median() - 40) < 3
        and len(gpd.read_file(out / "centreline.geojson")) == 1
    )
    assert np.allclose(
        xr.open_zarr(out / "years.zarr").vx.sel(centre(), method="nearest"), [32, 32], atol=3
    )
    assert all(
        (out / each["href"]).exists()
        for each in json.loads((out / "item.json").read_text("utf-8"))["assets"].values()
    )
    assert all(
        (out / name).exists()
        for name in ("speed_in_time.png", "profile_in_time.png", "v_trend.tif", "v_seasonal.tif")
    )

    velocity = xr.open_zarr(out / "velocity.zarr", decode_coords="all")
    for path, word in (
        (out / "report.html", "Pole-7"),
        (velocity.gdiv.to_report("own.html", name="Own tongue"), "Own tongue"),
    ):
        page = path.read_text("utf-8")
        assert word in page and "m/yr" in page and "synthetic" in page.lower() and len(page) < 10e6
        assert not re.search(r"""(src=|<link[^>]*href=)["']?(https?:)?//""", page), (
            "it needs no network"
        )
