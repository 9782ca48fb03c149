"""Calls in the form of version 0.1.0, on small synthetic inputs.

With that version's checkout first on the path, ``python tests/old_calls.py`` prints what they gave
then, ``tests/releases/results/0.1.0.json``. ``test_old_names.py`` compares today's results with it.
"""

import dataclasses
import json
import tempfile
from datetime import date
from pathlib import Path

import geopandas as gpd
import numpy as np
import pandas as pd
import pyproj
import rasterio
import shapely
import xarray as xr
from scipy import ndimage

import gdiv

EPSG = 32632
SIDE = 48
#: Start of the name of a result whose numbers have changed with a better method.
FORM_ONLY = "form of "


def summarise(value):
    """Reduce a result to its names, shapes, kinds of number and means."""
    if hasattr(value, "_asdict"):
        return summarise(value._asdict())
    if dataclasses.is_dataclass(value):
        return summarise(dataclasses.asdict(value))
    if isinstance(value, dict | xr.Dataset | pd.DataFrame):
        return {str(name): summarise(each) for name, each in value.items()}
    if isinstance(value, list | tuple):
        return [summarise(each) for each in value]
    if hasattr(value, "savefig"):
        return "figure"
    if not getattr(value, "shape", ()):
        is_number = isinstance(value, int | float | np.number) and np.isfinite(value)
        return float(f"{value:.5g}") if is_number else str(value)
    array = np.asarray(value.detach() if hasattr(value, "detach") else value)
    if array.dtype.kind not in "biuf":
        return [str(each)[:19] for each in array.ravel()[:4]]
    finite = np.abs(array[np.isfinite(array)].astype(float))
    kind = "integer" if array.dtype.kind in "iu" else array.dtype.kind
    return [f"{kind} {array.shape}", summarise(finite.sum() / max(array.size, 1))]


def make_images(side=96):
    """Make a texture, and the same texture two pixels further along the columns."""
    noise = np.random.default_rng(0).normal(size=(side, side + 2))
    texture = ndimage.gaussian_filter(noise, 1.5).astype(np.float32)
    return texture[:, 2:].copy(), texture[:, :-2].copy()


def call_matchers(folder):
    import torch

    from gdiv.flow import blocks, horn_schunck as solver, matchers

    images = make_images()
    tensors = [torch.from_numpy(np.stack([image, image])) for image in images]
    half = np.indices(images[0].shape)[0] < 48
    u, v = solver.horn_schunck(*images)
    settings = solver.Settings(3, 2, 10, 2.0, "sobel")
    return {
        "match": matchers.match("horn-schunck", *images, apart=half, back=True)._replace(v=0),
        "dis": matchers.match("dis", *images, None).u,
        "settings": [solver.Settings(), solver.PAPER, dataclasses.replace(settings, warps=1)],
        "levels": [settings.levels_of((40, 64)), settings.factors()],
        "solver": solver.horn_schunck(*images, settings, mask=half)[0],
        "batch": solver.horn_schunck(*tensors)[0],
        "pyramid": [level[1] for level in solver.coarse_to_fine(*images)],
        "blocks": blocks.horn_schunck_blocks(*images, block=64, halo=32, workers=1)[0],
        "agreement": matchers.agreement(*images, u / 2, v, sigma=2.0),
        "residual": matchers.there_and_back(u, v, -u / 2, v),
    }


def call_networks(folder):
    import torch

    from gdiv import maps
    from gdiv.flow import blocks, checkpoints, raft, renderer, tiles, train

    images = make_images(64)
    torch.manual_seed(0)
    network = raft.Raft(raft.RaftConfig(iterations=1))
    flow = torch.from_numpy(4 * np.stack(images))[None]
    came_from = renderer.invert(flow, iterations=3)
    ice = np.ones((64, 64), bool)
    splits = tiles.every_split([(0, 1)], ice, 16)
    labels = np.ones((1, 2, 64, 64), np.float32)
    samples = tiles.Samples(np.stack(images), [(0, 1)], labels, splits["space"], 16)
    few = samples.spread(2)
    config = train.TrainConfig(1, 2, bf16=False)
    attributes = xr.Dataset(coords={"years": [1.0]}, attrs={"spacing": 10.0})
    return {
        "answer": raft.answer(network, *images),
        "blocks": blocks.raft_blocks(network, *images, block=32, halo=8),
        "upsampling": network.upsampling.weights(torch.zeros(1, 32, 4, 4)).shape[1],
        "cells": raft.Upsampling(network.config)(torch.ones(1, 2, 4, 4), torch.ones(1, 32, 4, 4)),
        "inverse": [came_from, renderer.torn(flow, came_from, least=0.01)],
        "spline": renderer.read_spline(flow, at=renderer.pixels(8, 8) / 2),
        "splits": {name: [len(found), found[0]] for name, found in splits.items()},
        "turn": tiles.turn(flow[0], flow[0], 1, mirrored=True),
        "scores": [train.score(network, few), train.score_zero(few)],
        "tiles": maps.tile_comparison(network, few[:2], attributes, most=50),
        "history": train.train(network, samples.draw, few, config, folder / "state.safetensors"),
        "fingerprint": len(checkpoints.fingerprint(network)),
    }


def make_pairs():
    """Make the displacement of three pairs, a truth and the mask of the ice."""
    rng = np.random.default_rng(1)
    dates = np.array(["2020-08-01", "2021-08-01", "2022-08-01"], "datetime64[ns]")
    years = np.array([365, 365, 730]) / 365.25
    grid = {"y": 5086000 - 10.0 * np.arange(SIDE), "x": 339000 + 10.0 * np.arange(SIDE)}
    ice = np.indices((SIDE, SIDE))[0] < 32
    noise = ndimage.gaussian_filter(rng.normal(size=(2, 3, SIDE, SIDE)), (0, 0, 2, 2))
    u, v = (noise + np.multiply.outer([7, 1], years[:, None, None] * ice)).astype(np.float32)
    axes = ("pair", "y", "x")
    quality = rng.uniform(0.35, 1, u.shape).astype(np.float32)
    ground = dict.fromkeys(("bias_x", "bias_y", "nmad_x", "nmad_y"), ("pair", 0.1 * years))
    per_pair = {
        "years": years,
        "days": 365.25 * years,
        "reference_date": dates[[0, 1, 0]],
        "secondary_date": dates[[1, 2, 2]],
        "shift_x": 0.2 * years,
        "shift_y": 0 * years,
    }
    pairs = xr.Dataset(
        {"u": (axes, u), "v": (axes, v), "quality": (axes, quality)} | ground,
        grid | {name: ("pair", values) for name, values in per_pair.items()},
        {"spacing": 10.0, "reference_ids": ["a", "b", "a"], "secondary_ids": ["b", "c", "c"]},
    )
    speeds = {"vx": (axes[1:], 70.0 * ice), "vy": (axes[1:], -10.0 * ice)}
    return pairs, xr.Dataset(speeds, grid, {"spacing": 10.0}), ice


def make_stakes():
    """Make one stake on the ice."""
    table = {"name": ["one"], "year": [2021], "speed": [68.0]}
    return gpd.GeoDataFrame(table, geometry=[shapely.Point(339105, 5085895)], crs=EPSG)


def call_velocities(folder):
    from gdiv.velocity import annual, displacement, inversion, stakes, uncertainty, validation

    pairs, truth, ice = make_pairs()
    velocity = annual.to_velocity(pairs, least=0.4)
    mosaic = annual.mosaic(velocity, kind="median")
    other = annual.mosaic(velocity.isel(pair=[0]))
    own = uncertainty.repeat_error(other, mosaic, ice)
    errors = uncertainty.add_error(mosaic, ice, ~ice, other, own)
    motions = validation.true_pairs(truth, pairs)
    series = inversion.invert_network(velocity, smooth=0.3).compute()
    at_stakes = stakes.at_stakes(errors, make_stakes(), 2021, epsg=EPSG)
    scores = validation.compare_with_truth(mosaic, truth, ice)
    return {
        "velocity": velocity,
        "mosaic": mosaic,
        "weights": [annual.worth(velocity), annual.agreed(misses=own, worth=own + 1)],
        "rows": annual.rows_at_once(velocity),
        "fewer": annual.fewer_pairs(velocity, truth, ice, [1, 2], draws=2),
        "summary": displacement.summarise(pairs, ice),
        "repeat": own,
        FORM_ONLY + "errors": errors,
        "length": [uncertainty.correlation_length(mosaic - truth, ice, far) for far in (2, 20)],
        "mean": uncertainty.error_of_mean(own, 10.0, 50.0),
        "series": [series.vx, stakes.series_at_stakes(series, make_stakes(), EPSG)],
        "network": inversion.network(pairs.reference_date.values, pairs.secondary_date.values),
        "stakes": [at_stakes, stakes.PAPER],
        "truth": [scores["rmse"], scores["coverage"], validation.true_motion(truth, years=1.0)],
        "pairs": validation.score_pairs(pairs, motions, ice, ~ice),
        "closure": validation.closure(pairs, ice),
        "classes": validation.error_by_displacement(pairs, [(own, own)] * 3, ice, 1),
        "planted": validation.planted(truth, pairs).u,
        "ground": validation.off_ice(truth, ~ice),
        FORM_ONLY + "checks": validation.check_mosaic(errors, None, ice, ice & ~ice, at_stakes),
        "reliability": validation.reliability(errors, truth, ice).speed.unique().tolist(),
        "claims": [claim[:2] for claim in validation.CLAIMS],
    }


def call_products(folder):
    from gdiv import maps
    from gdiv.velocity import annual, centre_line, inversion, itslive, products, stakes, validation

    pairs, truth, ice = make_pairs()
    velocity = annual.to_velocity(pairs)
    mosaic = annual.mosaic(velocity)
    mosaic = mosaic.assign(dict.fromkeys(("vx_error", "vy_error", "v_error"), mosaic.spread_x + 1))
    dates = ("2020-08-01", "2022-08-01")
    product = products.velocity_product(mosaic, epsg=EPSG, title="", provenance={}, dates=dates)
    line = gpd.GeoSeries([shapely.LineString([(339050, 5085900), (339300, 5085800)])], crs=EPSG)
    profile = centre_line.placed(centre_line.along(mosaic, line), line)
    table = stakes.at_stakes(mosaic, make_stakes(), 2021, EPSG)
    points = products.write_points(table, make_stakes(), profile, folder / "points.gpkg")
    layers = products.write_cogs(product, folder)
    x, y = pyproj.Transformer.from_crs(EPSG, 3413, always_xy=True).transform(339240, 5085760)
    steps = 120.0 * np.arange(-4, 5)
    speeds = dict.fromkeys(("vx", "vy"), (("y", "x"), np.full((9, 9), 50.0)))
    theirs = xr.Dataset(
        speeds, {"y": y - steps, "x": x + steps}, {"crs": pyproj.CRS(3413).to_wkt()}
    )
    cells = itslive.on_cells(mosaic, theirs, EPSG, ice)
    series = inversion.invert_network(velocity, 0.3).compute()
    season = gdiv.load_catalog().glaciers["mer-de-glace"].season
    image = pairs.quality.values[0]
    wide = {"x": 10 * pairs.x, "y": 10 * pairs.y}  # the old scale bar needs a kilometre or two
    large = product.assign_coords(wide)
    return {
        "product": [product, product.rio.crs.to_epsg(), products.packing(product)["v"]],
        "cube": products.pair_cube(velocity, mosaic, ice, EPSG, {}).drop_vars("mapping"),
        "mapping": list(products.with_crs(truth, epsg=EPSG).coords),
        "files": [
            path.name for path in (*layers, products.write_item(product, layers, "a", folder))
        ],
        "profile": gpd.read_file(points, layer="profile").drop(columns="geometry"),
        "itslive": [cells, itslive.compare(cells)],
        "figures": [
            maps.comparison({"dis": large.v.values}, large, 80, image, {"dis": "note"}),
            maps.reliability(validation.reliability(mosaic, truth, ice)),
            maps.series(
                stakes.series_at_stakes(series, make_stakes(), EPSG), make_stakes(), season
            ),
            maps.stakes(table.assign(matcher="dis")),
            maps.speed_and_error(product=large, most=80, image=image),
            maps.displacement(
                pairs.isel(pair=0).assign_coords(wide), image, most=maps.reach(pairs)
            ),
        ],
    }


def call_imagery(folder):
    from gdiv.imagery.folder import write_items

    from gdiv.imagery import archive, coregistration, cube, grid, items, outlines, pairs, scenes
    from gdiv.velocity import displacement

    catalog = gdiv.load_catalog()
    glacier = catalog.glaciers["mer-de-glace"]
    place = {"crs": EPSG, "transform": rasterio.Affine(10, 0, 339000, 0, -10, 5086000)}
    for day, image in zip(("20200803", "20210808"), make_images(160), strict=True):
        path = folder / f"scene_{day}.tif"
        with rasterio.open(path, "w", "GTiff", 160, 160, 1, dtype="uint16", **place) as file:
            file.write((3000 + 2000 * image).astype("uint16"), 1)
    file = {"kind": "file", "path": str(write_items(folder))}
    source = catalog.sources["twin"].model_copy(update=file)
    found = archive.find_items(source, glacier, [2020, 2021])
    box = grid.grid_of_items(found, source.image, glacier)
    ice = gpd.GeoDataFrame(geometry=[shapely.box(339100, 5085700, 339300, 5085900)], crs=EPSG)
    ice.to_crs(4326).to_file(folder / "outline.geojson")
    outline = outlines.read_outline(place=folder / "outline.geojson", glacier=glacier, grid=box)
    masks = outlines.masks(outline, box)
    stable = masks.stable.values
    judged = scenes.judge_scenes(
        found, source, glacier, box, on_glacier=masks.glacier.values, beside=stable
    )
    loaded = cube.load_cube(found, judged[[*list(judged)[:9], "offset"]], source, box).compute()
    ids = loaded.attrs["scene_ids"]
    by_hand = xr.Dataset({name: loaded[name].variable for name in ("reflectance", "snow")})
    by_hand.attrs = {"scene_ids": ids, "spacing": 10.0}
    chosen = pairs.choose_pairs(scenes.as_stored(judged, ids), glacier, [2020, 2021], most=1)
    registered = coregistration.register(by_hand, chosen, masks)
    shifted = chosen.assign(shift_x=0.5, shift_y=0.0)
    matched = displacement.match_pairs(by_hand, shifted, stable, "dis", None, back=True).compute()
    fields = {"s2:processing_baseline": "05.00", "s2:mean_solar_zenith": 30, "proj:epsg": EPSG}
    fields |= {"datetime": "2022-08-01T10:00:00Z", "grid:code": "MGRS-32TLR"}
    item = {"id": "S2A_R108_T32TLR", "properties": fields, "assets": {}}
    readers = (items.moment_of, items.day_of, items.orbit_of, items.tile_of, items.sun_of)
    return {
        "item": [read(item) for read in (*readers, items.epsg_of)],
        "offset": [items.offset_fields(item, "nir"), items.offset_of(item, source)[0]],
        "grid": list(grid.study_grid(glacier.bbox, epsg=EPSG).shape),
        "masks": masks,
        "classes": cube.classify(np.arange(12), "scl"),
        "asset": cube.load_asset(found, source, "image", box),
        "picture": [cube.load_picture(found[0], source, box, ["image"] * n) for n in (1, 3)],
        "cube": [loaded, len(ids)],
        "pair": [pairs.read_pair(by_hand, chosen.iloc[0]), pairs.sobel(make_images()[0])],
        "registered": registered[["shift_x", "common", "verdict", "blocks"]],
        "matched": [matched.u, matched.attrs["reference_ids"] == ids[:1], "residual" in matched],
        "arrays": displacement.training_arrays(by_hand, matched, stable),
        "ground": coregistration.stable_ground(*make_images(8), np.eye(8, dtype=bool), least=8),
        "nmad": coregistration.nmad(np.arange(5.0), middle=0),
    }


def call_twin(folder):
    from gdiv.imagery import twin

    _, truth, ice = make_pairs()
    truth = truth.assign(
        relief=(("y", "x"), 1.0 * ice),
        shift=(("scene", "component"), [[0.1, 0.2], [-0.3, 0.0]]),
        relief_shift=("scene", [0.1, 1.0]),
        day=("scene", [737000, 737100]),
    ).assign_coords(scene=["a", "b"])
    planned = twin.acquisitions(gdiv.load_catalog().glaciers["mer-de-glace"], [2], 0)
    return {
        "displacement": twin.displacement(truth, "a", "b"),
        "plan": [planned[0], sorted({each.flavour for each in planned}), len(planned)],
        "orbit": twin.Acquisition(date(2020, 8, 1), "other-orbit", flavour="removed").orbit,
    }


def call_study(folder):
    from gdiv import catalog, claims, run, store

    study = gdiv.open_study("mer-de-glace", "smoke", "", str(folder))
    study.record("my.claim", 1.23456, "m", "a length")
    study.record("my.other", value=2, unit="1", meaning="a count")
    claims.record(folder, "my.third", 3, "1", "to forget")
    claims.forget(folder, ["my.third"])
    pairs, _, _ = make_pairs()
    point = make_stakes()[["geometry"]].assign(a=1)
    values = {"pairs": pairs, "table": pd.DataFrame({"a": [1]}), "point": point, "list": [1]}
    paths = [store.write_result(each, folder / name, EPSG, {}) for name, each in values.items()]
    read = [store.read_result(store.find_result(folder / name)) for name in values]
    text = catalog.CATALOG_FILE.read_text(encoding="utf-8")
    return {
        "claims": [study.claims_frame("my"), claims.table(claims.read(folder))],
        "stored": [[path.name for path in paths], read[0].u, read[0].attrs["reference_ids"]],
        "read": [read[1], read[2].a, read[3]],
        "catalog": catalog.read_catalog(text) == gdiv.load_catalog(),
        "schema": json.loads(catalog.json_schema())["title"],
        "notebooks": [path.name for path in run.notebooks("02")],
        FORM_ONLY + "published": gdiv.published()["mosaic.raft.coverage"]["value"],
        "bench": list(gdiv.published("bench-matchers")),
    }


CALLS = {name: function for name, function in globals().items() if name.startswith("call_")}

if __name__ == "__main__":
    results = []
    for title, call in CALLS.items():
        with tempfile.TemporaryDirectory() as scratch:
            called = summarise(call(Path(scratch)))
        lines = [f"  {json.dumps(name)}: {json.dumps(each)}" for name, each in called.items()]
        results.append(f' "{title}": {{\n' + ",\n".join(lines) + "\n }")
    print("{\n" + ",\n".join(results) + "\n}")
