"""Guard the version of each method with the numbers of a small synthetic case.

`python bench/small_cases.py` records them. It refuses numbers that have changed while the version
and the settings have not.
"""

import platform
import sys
import tempfile
import warnings
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path
from typing import Any

import geopandas as gpd
import numpy as np
import pandas as pd
import rasterio
import shapely
import xarray as xr
from code_identity import digest
from kept_results import identify
from llvmlite import binding
from method_versions import ROOT
from threadpoolctl import threadpool_limits

import gdiv
from gdiv import paper
from gdiv.base.files import read_record
from gdiv.base.installation import versions
from gdiv.base.safe_writing import write_json
from gdiv.catalog import Chain
from gdiv.checks.stake_scores import score_stakes
from gdiv.maps.years import annual_velocity, is_stack
from gdiv.raft.pair_samples import cut_tiles
from gdiv.raft.paper_network import new_network
from gdiv.raft.training import Training, sequence_loss, training_config, valid_pixels
from gdiv.scenes.grid import study_grid
from gdiv.twin.rendering import render_acquisitions
from gdiv.twin.sample_pair import ACQUISITIONS, GLACIER
from gdiv.twin.tongues import Tongue
from gdiv.twin.truth import read_truth

__all__ = ["CASES", "find_faults", "is_exact", "main", "measure"]

RECORD = ROOT / "results" / "method_numbers.json"
#: Relative tolerances with the recorded arithmetic, and with other processors or packages.
SAME, OTHER = 1e-4, 0.05
TONGUE = Tongue(summers=3, scenes=3, standing=0.3, noise=0.4, snow=0.1)
#: Scenes of that tongue that are a year apart.
PAIR = [1, 4]
#: Steps of the training. More would amplify the rounding.
STEPS = 2
#: Side of the rendered part of the twin, pixels.
TWIN_SIDE = 128

Arrays = dict[str, Any]
_cube = cache(TONGUE.render)


def _maps(velocity: xr.Dataset) -> Arrays:
    """The residual shows a small change more clearly than the velocity does."""
    ice = velocity.where(_cube().glacier)
    vx, vy = TONGUE.truth(1)
    names = sorted({"vx", "vy", "v_error"} & set(ice))
    arrays = {name: ice[name] for name in names} | {"residual": np.hypot(ice.vx - vx, ice.vy - vy)}
    if is_stack(ice):
        arrays |= {f"annual_{name}": annual_velocity(ice)[name] for name in ("v", "v_error")}
    return arrays | ({"trusted": ice["flags"] == 0} if "flags" in ice else {})


def _paper() -> Arrays:
    steps = Chain(network="narrow", shifts=3)
    own = {"chain": steps, "tile": 64, "seed": 0}
    profile = gdiv.load_catalog().profiles["smoke"].model_copy(update=own)
    cube = _cube().isel(scene=PAIR).assign_coords(scene=["reference", "secondary"])
    cube = cube.assign(snow=cube.reflectance < 0).assign_attrs(spacing=TONGUE.pixel)
    pair = {end: end for end in cube.scene.values} | {"days": 365, "years": 1.0}
    pair |= {f"{end}_date": cube.time.sel(scene=end).values[()] for end in cube.scene.values}
    ice = cube.glacier.values
    images = paper.prepare_images(cube, ice, steps).compute()
    labels = paper.label_pairs(images, pd.DataFrame([pair]), steps).load()
    tiles = cut_tiles(images, labels, ice, profile)["train"]
    network = new_network(steps.network)
    config = training_config(STEPS, 2, 0, steps.network)
    options = {"validation": tiles.spread(2), "device": "cpu", "title": ""}
    training = Training(network, tiles.draw, config, **options)
    for batch, flow in training:
        refinements = training.predict(batch)
        training.update(sequence_loss(refinements, flow, valid_pixels(batch, flow)))
    return _maps(paper.average_pairs(labels).load()) | {"loss": training.history[-1]["validation"]}


def _joint() -> Arrays:
    labels = gdiv.label_frames(_cube())
    training = gdiv.JointTraining(labels, steps=STEPS, device="cpu", title="")
    velocity = gdiv.predict_frames(labels, training.run())
    return _maps(velocity) | {"loss": training.history[-1]["validation"]}


def _twin() -> Arrays:
    glacier = gdiv.load_catalog().glaciers[GLACIER]
    grid = study_grid(glacier.bbox, glacier.crs)
    top, left = ((length - TWIN_SIDE) // 2 for length in grid.shape)
    middle = grid[top : top + TWIN_SIDE, left : left + TWIN_SIDE]
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        render_acquisitions(glacier, middle, ACQUISITIONS, folder, 0)
        images = []
        for path in sorted(folder.glob("*/nir.tif")):
            with rasterio.open(path) as file:
                images.append(file.read(1).astype(float))
        truth = read_truth(folder)[["vx", "vy"]].load()
    return {"images": images, "change": np.diff(images, axis=0), **truth}


def _stakes() -> Arrays:
    vx, vy = (_cube().glacier.copy(data=part) for part in TONGUE.truth(1))
    velocity = xr.Dataset({"vx": vx, "vy": vy})
    points = gpd.points_from_xy(vx.x[30:150:20], vx.y[50:80:5], crs=_cube().crs)
    surveys = {"name": list("ABCDEF"), "start": "2017-08-01", "end": "2018-09-01"}
    stakes = gpd.GeoDataFrame(surveys | {"dx": 40.0, "dy": -8.0}, geometry=points)
    return score_stakes(gdiv.compare_with_stakes(velocity, stakes, crs=_cube().crs))


def _loading() -> Arrays:
    scenes = (10_000 * _cube().reflectance).astype("uint16").rio.write_crs(_cube().crs)
    ice = gpd.GeoSeries([shapely.box(*scenes.rio.bounds()).buffer(-300)], crs=_cube().crs)
    with tempfile.TemporaryDirectory() as folder:
        for scene in scenes[::3]:
            scene.rio.to_raster(f"{folder}/{scene.time.dt.date.item()}.tif")
        ice.to_file(f"{folder}/outline.geojson")
        cube = gdiv.open_stack(folder).load()
    return {"detail": cube.reflectance.diff("x"), "ice": cube.glacier, "ground": cube.stable}


#: The case of each method, under its name and the names of the others that the case needs.
CASES: dict[str, Callable[[], Arrays]] = {
    "tongues": lambda: {"detail": _cube().reflectance.diff("x"), "truth": TONGUE.truth(1)},
    "stack tongues": lambda: _maps(gdiv.velocity_from_stack(_cube())),
    "paper tongues": _paper,
    "joint tongues": _joint,
    "twin": _twin,
    "stakes tongues": _stakes,
    "loading tongues": _loading,
}


def _arithmetic() -> str:
    """Hash the processor and the packages, which decide the rounding."""
    features = binding.get_host_cpu_features().flatten()
    return digest(platform.system(), binding.get_host_cpu_name(), features, versions())


def is_exact() -> bool:
    """Check whether this machine rounds as the one that has recorded the numbers."""
    return read_record(RECORD).get("arithmetic") == _arithmetic()


@cache
def measure(case: str) -> dict[str, Any]:
    """Solve a case, and return its key with the mean magnitude of each result."""
    with (
        warnings.catch_warnings(action="ignore"),
        threadpool_limits(1),
    ):  # threads round differently
        arrays = {name: np.asarray(values, float) for name, values in CASES[case]().items()}
    means = {name: abs(np.nan_to_num(values)).mean() for name, values in arrays.items()}
    numbers = {name: float(f"{mean:.7g}") for name, mean in means.items() if mean}
    return {"key": identify(case), "numbers": numbers}


def find_faults(cases: Iterable[str] = CASES, is_recording: bool = False) -> list[str]:
    """State which cases need a higher version or a new record."""
    faults = []
    tolerance = SAME if is_exact() else OTHER
    for case in cases:
        now, before = measure(case), read_record(RECORD).get(case, {})
        method = case.split()[0]
        if now["key"] != before.get("key"):
            if not is_recording:  # an outdated record would let the next change pass
                faults.append(
                    f"{method} has a new version or setting; run: python bench/small_cases.py"
                )
            continue
        changed = [
            name
            for name, value in before["numbers"].items()
            if not np.isclose(now["numbers"].get(name, 0), value, tolerance)
        ]
        if changed:
            faults.append(
                f"the numbers of {method} have changed ({', '.join(changed)}); raise its version "
                "in bench/method_versions.py"
            )
    return faults


def main() -> None:
    """Run the command line."""
    if faults := find_faults(is_recording=True):
        sys.exit("\n".join(faults))
    write_json(RECORD, {"arithmetic": _arithmetic()} | {case: measure(case) for case in CASES})


if __name__ == "__main__":
    main()
