"""Plan a run without running it."""

import json
import subprocess
import sys

import numpy as np
import pytest
import rasterio
from affine import Affine
from local_archive import judge_from
from stac_server import StacServer

from gdiv.catalog import CatalogError
from gdiv.command import main
from gdiv.scenes.archive_cube import load_bands
from gdiv.study.runner.plan import format_plan, plan_run


def test_scenes_pairs_and_costs_are_reported_without_reading_or_writing(
    twin_folder, tmp_path, monkeypatch, use_catalog
):
    monkeypatch.chdir(tmp_path)
    with StacServer(twin_folder) as server:
        plan = plan_run("mer-de-glace", "full", f"earth-search@{server.url}")
        assert server.searches > 0 and server.bytes <= 2**14 * len(server.requested), "headers"
    usable = plan.scenes[plan.scenes.verdict == "use"]
    assert 5 < len(usable) <= len(plan.scenes)
    assert len(plan.pairs["training"]) > 0 and len(plan.pairs["validation"]) > 0
    assert plan.bytes_stored > plan.bytes_read > 0
    assert plan.training_seconds > plan.seconds > 0
    text = format_plan(plan)
    assert "training pairs: " in text and "MB to read and" in text
    assert "training: 20,000 steps" in text
    assert "unknown until pixels are read" in text
    assert not [path for path in tmp_path.rglob("*") if path.is_file()]


def test_a_twin_has_nothing_to_search(capsys):
    with pytest.raises(CatalogError, match="nothing to search"):
        plan_run("synthetic", "demo")
    assert main(["search", "synthetic", "--profile", "smoke"]) == 1
    assert "choose a source" in capsys.readouterr().err


def write_tiles(source, target, names, margin):
    """Copy assets into files with blocks of 512 pixels and a margin of mirrored ground, m."""
    items = json.loads((source / "items.json").read_text(encoding="utf-8"))["features"]
    for item in items:
        item["assets"] = {name: item["assets"][name] for name in names if name in item["assets"]}
        for asset in item["assets"].values():
            with rasterio.open(source / asset["href"]) as file:
                width = round(margin / file.res[0])
                pixels = np.pad(file.read(1), width, "reflect")
                transform = file.transform @ Affine.translation(-width, -width)
                profile = file.meta | dict(zip(("height", "width"), pixels.shape, strict=True))
            profile |= {"driver": "COG", "transform": transform, "overviews": "NONE"}
            (target / asset["href"]).parent.mkdir(exist_ok=True)
            with rasterio.open(target / asset["href"], "w", **profile) as written:
                written.write(pixels, 1)
            asset |= {"proj:transform": list(transform)[:6], "proj:shape": list(pixels.shape)}
    return items


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "margin"),
    [(("nir", "blue"), 0), (("nir", "scl", "red", "green", "blue"), 4000)],
    ids=["smaller than a block", "across four blocks"],
)
def test_the_bytes_to_read_are_those_that_the_server_counts(
    names, margin, glacier, twin, twin_folder, tmp_path, use_catalog
):
    """The plan has a server of its own, since GDAL caches headers within a process."""
    use_catalog(json.dumps({"glaciers": {"small": glacier.model_dump(exclude_defaults=True)}}))
    tiles = write_tiles(twin_folder, tmp_path, names, margin)
    with StacServer(tmp_path, items=tiles) as server:
        plan = plan_run("small", "full", server.url)
    with StacServer(tmp_path, items=tiles) as server:
        source, items, table = judge_from(server, glacier, twin)
        for band in {"nir", "red", "blue"}.intersection(names):
            load_bands(items, table.dropna(subset="offset"), source, twin["grid"], [band]).load()
    assert plan.bytes_read == pytest.approx(server.bytes, rel=0.3)


@pytest.mark.slow
def test_a_search_does_not_import_torch(twin_folder):
    arguments = ["search", "mer-de-glace", "--source", str(twin_folder / "items.json")]
    code = f"import sys, gdiv.command as c; sys.exit(c.main({arguments}) or 'torch' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True, capture_output=True)


def test_a_search_opens_no_file_for_which_the_user_pays(stac_items, tmp_path, use_catalog):
    item = json.loads(next(path for path in stac_items if "L1C" in path.name).read_text())
    lon, lat = (
        item["properties"]["proj:centroid"]["lon"],
        item["properties"]["proj:centroid"]["lat"],
    )
    entry = {
        "label": "Sea",
        "country": "none",
        "bbox": [lon - 0.01, lat - 0.01, lon + 0.01, lat + 0.01],
        "epsg": 32720,
        "season": {"start": "07-01", "end": "08-31"},
        "pairing": {"rule": "paper"},
        "years": {"train": [2024, 2025], "validation": [2024, 2025]},
        "speed": [0, 1],
    }
    with StacServer(tmp_path, items=[item]) as server:
        server.buckets.append("sentinel-s2-l1c")
        buckets = {"sentinel-s2-l1c": {"access": "requester-pays", "endpoint": server.url}}
        use_catalog(json.dumps({"glaciers": {"sea": entry}, "buckets": buckets}))
        plan = plan_run("sea", "full", f"earth-search-l1c@{server.url}")
    assert not server.requested and plan.bytes_read > 1e6
    assert "AWS bills you" in format_plan(plan) and "no scene of [2024]" in format_plan(plan)
