"""Glacier velocity from satellite image pairs.

`gdiv.base.conventions` states signs, axes and units. Names are imported when they are first used,
so that ``import gdiv`` loads neither PyTorch nor Matplotlib.

Examples
--------
Compute a velocity map from two GeoTIFFs and an outline, generated here for illustration. The ice
moves three pixels of 10 m to the east within a year.

>>> import pathlib, tempfile
>>> import geopandas, numpy, rasterio, shapely
>>> from gdiv.images.textures import fractal_texture
>>> folder = pathlib.Path(tempfile.mkdtemp())
>>> first = 1000 + 100 * fractal_texture(256, 1.2, seed=1)
>>> second = first.copy()
>>> second[60:180, 63:183] = first[60:180, 60:180]
>>> transform = rasterio.transform.from_origin(340000, 5090000, 10, 10)
>>> grid = {"crs": "EPSG:32632", "transform": transform, "width": 256, "height": 256}
>>> for name, image in {"ref_20200801.tif": first, "sec_20210801.tif": second}.items():
...     with rasterio.open(folder / name, "w", "GTiff", count=1, dtype="float32", **grid) as file:
...         file.write(image, 1)
>>> ice = geopandas.GeoDataFrame(geometry=[shapely.box(340600, 5088200, 341830, 5089400)])
>>> ice.set_crs(32632).to_file(folder / "glacier.gpkg")
>>> files = folder / "ref_20200801.tif", folder / "sec_20210801.tif"

>>> import gdiv
>>> pair = gdiv.open_pair(*files, outline=folder / "glacier.gpkg")
>>> velocity = gdiv.velocity_from_pair(pair, matcher="raft")
>>> sorted(velocity.data_vars)
['flags', 'quality', 'residual', 'v', 'v_error', 'vx', 'vx_error', 'vy', 'vy_error']
>>> round(float(velocity.vx.where(pair.glacier).median()))
30
>>> [path.name for path in velocity.gdiv.to_geotiff(folder / "out")][:3]
['v.tif', 'vx.tif', 'vy.tif']
>>> velocity.gdiv.to_zarr(folder / "velocity.zarr").name
'velocity.zarr'
>>> figure = velocity.gdiv.plot()
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

from gdiv.base.installation import __version__
from gdiv.base.startup import prepare_process as _prepare_process
from gdiv.old_names import hook as _old_names

if TYPE_CHECKING:
    from gdiv.catalog import load_catalog as load_catalog
    from gdiv.figures.scenes import draw_outline as draw_outline
    from gdiv.flow.matching import match_images as match_images
    from gdiv.flow.raft.checkpoints import (
        load_weights as load_weights,
        save_weights as save_weights,
    )
    from gdiv.flow.raft.network import predict_flow as predict_flow
    from gdiv.flow.registry import (
        Matcher as Matcher,
        list_matchers as list_matchers,
        register_matcher as register_matcher,
    )
    from gdiv.flow.training.loop import train_network as train_network
    from gdiv.imagery.cube import load_cube as load_cube
    from gdiv.imagery.judging.verdicts import judge_scenes as judge_scenes
    from gdiv.imagery.local.pair import open_pair as open_pair
    from gdiv.imagery.local.stack import open_stack as open_stack
    from gdiv.imagery.masks import make_masks as make_masks
    from gdiv.imagery.outlines import read_outline as read_outline
    from gdiv.imagery.pairs import choose_pairs as choose_pairs
    from gdiv.imagery.registration import (
        measure_shift as measure_shift,
        register_pairs as register_pairs,
    )
    from gdiv.imagery.stac.archive import find_items as find_items
    from gdiv.study.opening import open_study as open_study
    from gdiv.study.published import load_published as load_published
    from gdiv.study.runner.run import run_study as run_study
    from gdiv.validation.benchmark.running import run_benchmark as run_benchmark
    from gdiv.validation.benchmark.suite import list_cases as list_cases, load_case as load_case
    from gdiv.validation.mosaics import compare_with_truth as compare_with_truth
    from gdiv.validation.stakes import compare_with_stakes as compare_with_stakes
    from gdiv.velocity.displacement import match_pairs as match_pairs
    from gdiv.velocity.mosaic import combine_pairs as combine_pairs, to_velocity as to_velocity
    from gdiv.velocity.pair import velocity_from_pair as velocity_from_pair
    from gdiv.velocity.stack.product import (
        annual_velocity as annual_velocity,
        velocity_from_stack as velocity_from_stack,
    )
    from gdiv.velocity.standard_errors import add_errors as add_errors
    from gdiv.velocity.time_series import invert_network as invert_network

#: Module that defines each public name, in order of task as on the API page.
_PUBLIC = {
    # Two images
    "open_pair": "gdiv.imagery.local.pair",
    "velocity_from_pair": "gdiv.velocity.pair",
    "match_images": "gdiv.flow.matching",
    "measure_shift": "gdiv.imagery.registration",
    # Many scenes at once
    "open_stack": "gdiv.imagery.local.stack",
    "velocity_from_stack": "gdiv.velocity.stack.product",
    "annual_velocity": "gdiv.velocity.stack.product",
    # Matchers
    "Matcher": "gdiv.flow.registry",
    "list_matchers": "gdiv.flow.registry",
    "register_matcher": "gdiv.flow.registry",
    # Scenes of a glacier
    "load_catalog": "gdiv.catalog",
    "find_items": "gdiv.imagery.stac.archive",
    "judge_scenes": "gdiv.imagery.judging.verdicts",
    "load_cube": "gdiv.imagery.cube",
    "draw_outline": "gdiv.figures.scenes",
    "read_outline": "gdiv.imagery.outlines",
    "make_masks": "gdiv.imagery.masks",
    "choose_pairs": "gdiv.imagery.pairs",
    "register_pairs": "gdiv.imagery.registration",
    # Velocity
    "match_pairs": "gdiv.velocity.displacement",
    "to_velocity": "gdiv.velocity.mosaic",
    "combine_pairs": "gdiv.velocity.mosaic",
    "add_errors": "gdiv.velocity.standard_errors",
    "invert_network": "gdiv.velocity.time_series",
    "compare_with_stakes": "gdiv.validation.stakes",
    "compare_with_truth": "gdiv.validation.mosaics",
    # Benchmark
    "list_cases": "gdiv.validation.benchmark.suite",
    "load_case": "gdiv.validation.benchmark.suite",
    "run_benchmark": "gdiv.validation.benchmark.running",
    # Training
    "load_weights": "gdiv.flow.raft.checkpoints",
    "save_weights": "gdiv.flow.raft.checkpoints",
    "train_network": "gdiv.flow.training.loop",
    "predict_flow": "gdiv.flow.raft.network",
    # The study
    "open_study": "gdiv.study.opening",
    "run_study": "gdiv.study.runner.run",
    "load_published": "gdiv.study.published",
}

_old_names.install()
import_module("gdiv.accessor")  # registers .gdiv of xarray datasets
_prepare_process()

__all__ = ["__version__", *_PUBLIC]


def __getattr__(name: str) -> Any:
    """Import a public name when it is first used."""
    if name not in _PUBLIC:
        return _old_names.find_attribute("gdiv", name)
    value = getattr(import_module(_PUBLIC[name]), name)
    globals()[name] = value
    return value


def __dir__() -> list[str]:
    """List the public names, imported or not."""
    return list(__all__)
