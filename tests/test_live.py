"""``make live`` judges each service; here they are all on loopback."""

import runpy

import pyproj
import pytest
import yaml
from places import ROOT
from small_world import locate, write_scenes, write_world

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore::UserWarning")]
KEY = "16-00001"
DATES = [f"{year}-{day}" for year in range(2019, 2023) for day in ("06-01", "07-10", "08-20")]


@pytest.mark.parametrize(
    ("speed", "broken", "reached", "right"),
    [(40, {}, True, True), (80, {}, True, False), (40, {"nir": 403}, False, False)],
    ids=["right", "wrong", "down"],
)
def test_the_table_says_which_service_fails(
    small_world, use_catalog, capsys, speed, broken, reached, right
):
    small_world.items += write_scenes(small_world.folder, KEY, DATES, mistaken=False)
    small_world.broken = broken
    epsg, left, top = locate(KEY)
    lon, lat = pyproj.Transformer.from_crs(epsg, 4326, always_xy=True).transform(
        left + 560, top - 480
    )
    stake = {"name": "A", "lon": lon, "lat": lat, "source": "invented"}
    entry = {
        "label": "Zongo",
        "country": "Bolivia",
        "bbox": [lon - 0.02, lat - 0.02, lon + 0.02, lat + 0.02],
        "epsg": epsg,
        "season": {"start": "05-01", "end": "09-30"},
        "pairing": {"rule": "annual"},
        "years": {"train": [2020, 2021], "validation": [2021, 2022]},
        "speed": [0, 90],
        "stakes": [stake | {"speed": {2021: speed, 2022: speed}}],
    }
    catalog = yaml.safe_load(write_world(small_world)) | {"glaciers": {"zongo": entry}}
    catalog["services"] |= {"elevation": None, "itslive": None}
    use_catalog(yaml.safe_dump(catalog))
    assert runpy.run_path(ROOT / "archive" / "live.py")["main"](["zongo"]) == int(not right)
    printed = capsys.readouterr().out
    assert "3 in 2019, 3 in 2020, 3 in 2021, 3 in 2022" in printed
    rows = [line.split() for line in printed.splitlines()]
    table = {row[1]: (row[2], row[5]) for row in rows if row[:1] == ["zongo"]}
    fine = ("True", "True")
    assert table == {"inventory": fine, "search": fine, "scenes": (str(reached), str(right))}
