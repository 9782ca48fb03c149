"""docs/howto/export_products.md: --compare with a map in m/day that is 10 m/yr faster than the
truth.
"""

import contextlib
import json
import re
import tempfile
from pathlib import Path

import xarray as xr
from _command import command
from _synthetic import centre, true_speed, write_map, write_scenes

import gdiv

with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
    write_scenes("scenes", standing=0.2)
    write_map("theirs.tif", (true_speed() + 10) / 365.25, "m/day")
    text = command(
        "stack scenes --outline glacier.gpkg --compare theirs.tif --compare-period 2017/18 -o out"
    )
    comparison = json.loads(Path("out/summary.json").read_text("utf-8"))["comparison"]
    difference = re.search(r"([\d.]+) m/yr slower", comparison)
    assert difference and abs(float(difference[1]) - 10) < 3 and comparison in text, comparison
    page = Path("out/report.html").read_text("utf-8")
    assert "theirs.tif" in page and "2017/18" in page and len(page) < 10e6
    assert not re.search(r"""(src=|<link[^>]*href=)["']?(https?:)?//""", page), (
        "it needs no network"
    )

    command("export out --for netcdf")
    velocity = xr.load_dataset("out/velocity.nc", decode_coords="all")
    assert velocity.v.encoding["zlib"] and abs(velocity.v.sel(centre(), method="nearest") - 40) < 3

profile = velocity.gdiv.profile()
figure = gdiv.figures.plot_speed_along(profile, others={"theirs": profile.v.values + 10})
assert "theirs" in [line.get_label() for line in figure.axes[0].lines]
print(comparison)
