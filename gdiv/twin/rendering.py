"""Render a twin as Sentinel-2-like scenes, with their items and their truth.

Texture moves with the ice through a velocity field with a steady pattern, whose speed has a
seasonal cycle and a trend, so the displacement between two scenes is exact. The ice is surrounded
by stable walls with changing illumination and snow line. Each scene has its own geolocation errors,
weather, surface change, gain, stripes and noise; `gdiv.catalog.TwinConditions` sets the amplitudes.

The truth is stored beside the scenes, and only `gdiv.twin.truth` reads it.
"""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np
from dask.delayed import delayed
from odc.geo.geobox import GeoBox

from gdiv.base.files import read_record
from gdiv.base.parallel import run_tasks
from gdiv.base.safe_writing import write_json
from gdiv.catalog import Glacier
from gdiv.twin.acquisitions import (
    SHIFT_KEY,
    VERSION,
    Acquisition,
    Distortion,
    clock_of,
    draw_distortion,
    plan_acquisitions,
    require_description,
)
from gdiv.twin.imaging import image_world
from gdiv.twin.items import write_outline, write_scene, write_stakes
from gdiv.twin.truth import write_truth
from gdiv.twin.world import World

#: Maximum number of scenes rendered in parallel; each needs memory for all of its layers.
MAX_PARALLEL = 4
Distortions = dict[Acquisition, Distortion]


def render_twin(
    glacier: Glacier,
    geobox: GeoBox,
    usable: list[int],
    folder: Path,
    seed: int = 0,
    progress: Callable[[int, int], object] = lambda done, total: None,
) -> Path:
    """Render the scenes that a folder lacks, the outline, stakes and truth; return `items.json`.

    `usable` is as in `plan_acquisitions`. `progress` receives the numbers of finished and of all
    scenes. On a cluster, the workers need access to the folder.
    """
    folder = Path(folder)
    items_file = folder / "items.json"
    recipe_file = folder / "recipe.json"
    recipe = _describe_recipe(glacier, geobox, usable, seed)
    if is_rendered(glacier, geobox, usable, folder, seed):
        return items_file
    require_description(glacier)
    folder.mkdir(parents=True, exist_ok=True)
    # Remove the items first, so that an interrupted rendering is recognised as incomplete.
    items_file.unlink(missing_ok=True)
    progress_file = folder / "progress.json"
    interrupted = read_record(progress_file)
    items = interrupted["items"] if interrupted.get("recipe") == recipe else {}
    plan = plan_acquisitions(glacier, usable, seed)
    # The world is large, so it is built where the scenes are rendered.
    world = delayed(partial(_build_world, glacier, geobox, plan, seed))()
    distortions = delayed(partial(_draw_distortions, plan))(world, seed)
    inputs = (folder.absolute(), world, distortions)
    tasks = {
        acquisition.identifier: delayed(_render_scene)(*inputs, acquisition, seed)
        for acquisition in plan
        if acquisition.identifier not in items
    }
    truth = delayed(_write_companions)(*inputs)

    def record(identifier: str, item: dict[str, Any]) -> None:
        if identifier in tasks:
            items[identifier] = item
            write_json(progress_file, {"recipe": recipe, "items": items})
            progress(len(items), len(plan))

    progress(len(items), len(plan))
    run_tasks(tasks | {"truth": truth}, record, MAX_PARALLEL)
    features = [items[acquisition.identifier] for acquisition in plan]
    write_json(recipe_file, recipe)
    write_json(items_file, {"type": "FeatureCollection", "features": features})
    progress_file.unlink()
    return items_file


def is_rendered(
    glacier: Glacier, geobox: GeoBox, usable: list[int], folder: Path, seed: int
) -> bool:
    """Check whether a folder has all that `render_twin` would write."""
    recipe = _describe_recipe(glacier, geobox, usable, seed)
    return (folder / "items.json").exists() and read_record(folder / "recipe.json") == recipe


def _describe_recipe(
    glacier: Glacier, geobox: GeoBox, usable: list[int], seed: int
) -> dict[str, Any]:
    return {
        "synthetic": True,
        "version": VERSION,
        "glacier": glacier.model_dump(mode="json", exclude_defaults=True),
        "grid": str(geobox),
        "usable": usable,
        "seed": seed,
    }


def render_acquisitions(
    glacier: Glacier, geobox: GeoBox, plan: list[Acquisition], folder: Path, seed: int = 0
) -> None:
    """Render a few scenes, in order of date, with their truth, but without items or resumption."""
    world = _build_world(glacier, geobox, plan, seed)
    distortions = _draw_distortions(plan, world, seed)
    for acquisition in plan:
        _render_scene(folder, world, distortions, acquisition, seed)
    _write_companions(folder, world, distortions)


def _render_scene(
    folder: Path, world: World, distortions: Distortions, acquisition: Acquisition, seed: int
) -> dict[str, Any]:
    image = image_world(world, acquisition, distortions[acquisition], seed)
    return write_scene(folder, world.glacier, world.geobox, acquisition, image)


def _write_companions(folder: Path, world: World, distortions: Distortions) -> None:
    write_truth(folder, world, distortions)
    write_outline(folder, world)
    write_stakes(folder, world)


def _build_world(glacier: Glacier, geobox: GeoBox, plan: list[Acquisition], seed: int) -> World:
    """Build the world, with its reference date at the middle scene."""
    epoch = plan[len(plan) // 2].day
    clock = clock_of(glacier)
    longest = max(
        abs(clock.ice_years(epoch.toordinal(), acquisition.day.toordinal()))
        for acquisition in (plan[0], plan[-1])
    )
    return World(glacier, geobox, epoch, longest, seed)


def _draw_distortions(plan: list[Acquisition], world: World, seed: int) -> Distortions:
    rng = np.random.default_rng([seed, SHIFT_KEY])
    return {
        acquisition: draw_distortion(
            acquisition, world.conditions, world.geobox.height, world.spacing, rng
        )
        for acquisition in plan
    }
